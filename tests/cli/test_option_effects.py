"""Options change what a command writes. That each reaches the library is tested in test_options.py."""

import functools
import json
import os
from fractions import Fraction

import av
import click
import numpy as np
import pytest
from PIL import Image

from cli.main import cli
from osediff_video import UpscaleOptions, upscale, upscale_image
from osediff_video.media.probe import probe
from tests.cli.test_cli import run
from tests.support.media_files import read, sample_image, write_video

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def photo(tmp_path_factory):
    path = tmp_path_factory.mktemp("photo") / "in.png"
    Image.fromarray(np.random.default_rng(5).integers(0, 256, (24, 40, 3), dtype=np.uint8)).save(path)
    return path


def by_command(photo, target, model, *words):
    run("image", photo, "-o", target, "--model", model, "--overwrite", *words)
    return np.asarray(Image.open(target))


@pytest.fixture(scope="module")
def made_with(photo, tiny_bundle, tmp_path_factory):
    """Returns what the command makes of the photo with some words, each once."""
    target = tmp_path_factory.mktemp("made") / "b.png"
    return functools.cache(lambda *words: by_command(photo, target, tiny_bundle.path, *words))


@pytest.mark.parametrize(
    "words",
    ["--scale 3", "--strength 0.4", "--adaptive", "--guidance 3", "--guidance 3 + --negative-prompt blurry",
     "--lora-scale 0.2", "--color-fix none", "--keep-tones", "--prompt cat", "--model lite --scale 8 + --tile 128",
     "--precision bf16"],
)  # fmt: skip
@pytest.mark.sample(6)
def test_an_option_changes_the_image(words, made_with):
    common, _, added = words.rpartition(" + ")
    base = ["--precision", "fp32", "--scale", "2", *common.split()]  # click takes the last of two
    assert not np.array_equal(made_with(*base, *added.split()), made_with(*base))


def test_what_decides_no_pixel_of_an_image_arrives(photo, tiny_bundle, tmp_path):
    model, target = tiny_bundle.path, tmp_path / "a.png"
    plain = by_command(photo, target, model)
    assert np.array_equal(plain, by_command(photo, target, model, "--batch", "1", "--device", "cpu"))
    assert "nothing to do" in run("image", photo, "-o", target, "--model", model)
    assert "other settings" in run("image", photo, "-o", target, "--model", model, "--scale", 3, code=1)
    assert "batch" in run("image", photo, "-o", target, "--model", model, "--batch", "0", code=2)
    assert "'cuda:7' cannot be used" in run("image", photo, "-o", tmp_path / "x.png", "--device", "cuda:7", code=1)
    assert "tag" in run("image", photo, "-o", tmp_path / "x.png", "--model", model, "--prompt-mode", "tags", code=1)
    words = ["--model", model, "--engine", "vulkan"]
    assert "architecture" in run("image", photo, "-o", tmp_path / "x.png", *words, code=1)
    facts = json.loads(run("image", photo, "-o", tmp_path / "j.png", "--model", model, "--json").splitlines()[-1])
    assert facts["target"] == str(tmp_path / "j.png")
    sized = by_command(photo, tmp_path / "s.png", model, "--size", "100x90")
    expected = upscale_image(np.asarray(Image.open(photo)), model=str(model), size="100x90")
    assert sized.shape == (90, 100, 3) and np.array_equal(sized, expected)
    other = by_command(photo, tmp_path / "o.png", "lite")
    assert other.shape == plain.shape and not np.array_equal(other, plain)


def test_maps_of_uncertainty_depend_on_draws_and_seed(photo, tiny_bundle, tmp_path):
    maps = {}
    for label, words in {"plain": [], "draws": ["--draws", "3"], "seed": ["--seed", "9"], "again": []}.items():
        words = ["--uncertainty", tmp_path / f"{label}.png", "--scale", "2", "--draws", "2", *words]
        by_command(photo, tmp_path / "a.png", tiny_bundle.path, *words)
        maps[label] = np.asarray(Image.open(tmp_path / f"{label}.png"))
    assert np.array_equal(maps["plain"], maps["again"])
    assert all(not np.array_equal(maps["plain"], maps[label]) for label in ("draws", "seed"))


def packets(path):
    with av.open(str(path)) as container:
        return [(packet.pts, packet.is_keyframe, bytes(packet)) for packet in container.demux(video=0) if packet.size]


@pytest.fixture(scope="module")
def moving(tmp_path_factory):
    """A clip with noise, that every blend changes, and large enough for an encoder that decides the same again."""
    draw = np.random.default_rng(1)
    images = [np.clip(sample_image(n, 96, 256) + draw.integers(-20, 20, (96, 256, 3)), 0, 255).astype(np.uint8)
              for n in range(6)]  # fmt: skip
    path = tmp_path_factory.mktemp("moving") / "in.mkv"
    return write_video(path, [40 * n for n in range(6)], time_base=Fraction(1, 1000), images=images,
                       size=(96, 256), last_duration=40)  # fmt: skip


@pytest.fixture(scope="module")
def unchanged(moving, tmp_path_factory):
    target = tmp_path_factory.mktemp("plain") / "out.mkv"
    run("upscale", moving, "-o", target, "--model", "lite", "--scale", "1")
    return packets(target)


@pytest.mark.parametrize(
    "words",
    ["--start 0.1", "--end 0.2", "--temporal off", "--temporal-strength 0.2", "--size 300x100", "--scale 1.5",
     "--strength 0.3", "--adaptive", "--color-fix adain", "--keep-tones", "--codec x265", "--crf 40",
     "--preset ultrafast", "--pix-fmt yuv444p", "--encoder-option g=2"],
)  # fmt: skip
@pytest.mark.sample(3)
def test_an_option_changes_the_video(words, moving, unchanged, tmp_path):
    run("upscale", moving, "-o", tmp_path / "a.mkv", "--model", "lite", "--scale", "1", *words.split())
    assert packets(tmp_path / "a.mkv") != unchanged


def test_crop_and_keep_date_arrive(here):
    os.utime(here / "in.mkv", (1e9, 1e9))
    words = ["upscale", "in.mkv", "--scale", 2, "--model", "lite-x2-fast", "--crop", "16X8+2+2", "--keep-date"]
    assert "16x8 -> 32x16" in run(*words) and (here / "in_x2.mkv").stat().st_mtime == 1e9
    assert "nothing to do" in run(*words)


def test_the_library_has_the_commands_defaults(moving, unchanged, tmp_path):
    upscale(moving, tmp_path / "b.mkv", model="lite", scale=1)
    assert packets(tmp_path / "b.mkv") == unchanged
    assert UpscaleOptions() == UpscaleOptions(**{
        one.name: one.default for one in cli.get_command(click.Context(cli), "upscale").params
        if one.name in UpscaleOptions.__dataclass_fields__ and one.name != "scale" and one.default is not None
        and not callable(one.default) and "Sentinel" not in type(one.default).__name__
    })  # fmt: skip


@pytest.mark.parametrize("rate", ["10", "30000/1001"])
def test_the_rate_of_a_folder_arrives(rate, tmp_path):
    (tmp_path / "frames").mkdir()
    for number in range(3):
        Image.fromarray(sample_image(number)).save(tmp_path / "frames" / f"{number}.png")
    run("upscale", tmp_path / "frames", "-o", tmp_path / "out.mov", "--scale", "1", "--fps", rate)
    times = [frame.pts * probe(tmp_path / "out.mov").time_base for frame in read(tmp_path / "out.mov")]
    assert times == [n / Fraction(rate) for n in range(3)]
