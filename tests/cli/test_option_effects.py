"""Options change what a command writes. That each reaches the library is tested in test_options.py."""

import functools
import json
import operator
import os
from fractions import Fraction

import av
import click
import numpy as np
import pytest
from PIL import Image

from cli.main import cli
from osediff_video import Encoding, UpscaleOptions, upscale, upscale_image
from osediff_video.media.probe import probe
from tests.cli.test_cli import run
from tests.support.media_files import read, sample_image, write_video
from tests.support.option_trials import TRIALS, list_words

pytestmark = pytest.mark.integration

CASES = {
    f"{job}-{trial.id}": (job, list_words(trial.companions), trial.words)
    for trial in TRIALS
    for job in trial.changes.split()
}
"""The job, the words that both runs get, and those that one adds."""
CASES["image-tile_px=128"] = ("image", ["--model", "lite", "--scale", "8"], ["--tile", "128"])
CASES["image-precision=bf16"] = ("image", [], ["--precision", "bf16"])


@pytest.fixture(scope="module")
def photo(tmp_path_factory):
    path = tmp_path_factory.mktemp("photo") / "in.png"
    Image.fromarray(np.random.default_rng(5).integers(0, 256, (24, 40, 3), dtype=np.uint8)).save(path)
    return path


def by_command(photo, target, model, *words):
    run("image", photo, "-o", target, "--model", model, "--overwrite", *words)
    return np.asarray(Image.open(target))


@pytest.mark.slow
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


@pytest.mark.slow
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


def write_noisy(path, size):
    """Write a clip that every blend changes."""
    noise = np.random.default_rng(1).integers(-20, 20, (6, *size, 3))
    images = [np.clip(sample_image(n, *size) + noise[n], 0, 255).astype(np.uint8) for n in range(6)]
    times = [40 * n for n in range(6)]
    return write_video(path, times, time_base=Fraction(1, 1000), images=images, size=size, last_duration=40)


@pytest.fixture(scope="module")
def clips(tmp_path_factory):
    """A small clip for the model, and one that is large enough for x264 to give the same bits each time."""
    folder = tmp_path_factory.mktemp("clips")
    return {"video": write_noisy(folder / "small.mkv", (32, 48)), "file": write_noisy(folder / "large.mkv", (96, 256))}


@pytest.fixture(scope="module")
def made_with(photo, tiny_bundle, clips, tmp_path_factory):
    """Returns what the command makes of a job's source with some words, each once. Of two flags, the last counts."""
    usual = {"video": ["--model", "lite", "--codec", "ffv1"], "file": ["--model", "none"]}

    @functools.cache
    def make(job, *words):
        folder = tmp_path_factory.mktemp("made")
        if job == "image":
            return by_command(photo, folder / "a.png", tiny_bundle.path, "--precision", "fp32", "--scale", 2, *words)
        run("upscale", clips[job], "-o", folder / "a.mkv", "--scale", 1, *usual[job], *words)
        return packets(folder / "a.mkv")

    return make


@pytest.mark.ci_cases("image-guidance=3", "image-precision=bf16")
@pytest.mark.parametrize(("job", "common", "added"), CASES.values(), ids=CASES)
def test_an_option_changes_the_result(job, common, added, made_with):
    is_equal = np.array_equal if job == "image" else operator.eq
    assert not is_equal(made_with(job, *common, *added), made_with(job, *common))


@pytest.mark.slow
def test_crop_and_keep_date_arrive(here):
    os.utime(here / "in.mkv", (1e9, 1e9))
    words = ["upscale", "in.mkv", "--scale", 2, "--model", "lite-x2-fast", "--crop", "16X8+2+2", "--keep-date"]
    assert "16x8 -> 32x16" in run(*words) and (here / "in_x2.mkv").stat().st_mtime == 1e9
    assert "nothing to do" in run(*words)


@pytest.mark.slow
def test_the_library_has_the_commands_defaults(clips, made_with, tmp_path):
    upscale(clips["video"], tmp_path / "a.mkv", model="lite", scale=1, encoding=Encoding("ffv1"))
    assert packets(tmp_path / "a.mkv") == made_with("video")
    upscale(clips["file"], tmp_path / "b.mkv", model="none", scale=1)
    assert packets(tmp_path / "b.mkv") == made_with("file")
    assert UpscaleOptions() == UpscaleOptions(**{
        one.name: one.default for one in cli.get_command(click.Context(cli), "upscale").params
        if one.name in UpscaleOptions.__dataclass_fields__ and one.name != "scale" and one.default is not None
        and not callable(one.default) and "Sentinel" not in type(one.default).__name__
    })  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize("rate", ["10", "30000/1001"])
def test_the_rate_of_a_folder_arrives(rate, tmp_path):
    (tmp_path / "frames").mkdir()
    for number in range(3):
        Image.fromarray(sample_image(number)).save(tmp_path / "frames" / f"{number}.png")
    run("upscale", tmp_path / "frames", "-o", tmp_path / "out.mov", "--scale", "1", "--fps", rate)
    times = [frame.pts * probe(tmp_path / "out.mov").time_base for frame in read(tmp_path / "out.mov")]
    assert times == [n / Fraction(rate) for n in range(3)]
