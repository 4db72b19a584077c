"""Every option takes effect or raises, at every entry point. The values are in support/option_trials.py."""

from dataclasses import fields
from functools import cache, partial
from pathlib import Path
from tempfile import mkdtemp

import av
import numpy as np
import pytest
import torch
from PIL import Image

import osediff_video.chain
from image_core.errors import OseDiffError
from osediff_video import (
    Encoding,
    UpscaleOptions,
    VideoOptions,
    load_upscaler,
    upscale,
    upscale_frames,
    upscale_image,
)
from tests.support.community_models import compact, write_model
from tests.support.media_files import sample_image
from tests.support.option_trials import FIRST_TRIALS, SPECS

pytestmark = pytest.mark.integration

ARGUMENTS = {UpscaleOptions: "options", VideoOptions: "video", Encoding: "encoding"}


def group(values):
    """Return options by name as the arguments of a function."""
    owners = {SPECS[name].owner for name in values}
    own = {owner: {name: values[name] for name in values if SPECS[name].owner is owner} for owner in owners}
    return {ARGUMENTS[owner]: owner(**own[owner]) for owner in owners}


def make_frames():
    """Return a faded, noisy pan."""
    scene = sample_image(0, 32, 64) * np.array([0.6, 0.45, 0.4]) + [80, 60, 50]
    noise = np.random.default_rng(0).normal(0, 3, (3, 32, 48, 3))
    noise[1] = 0.9 * noise[0]  # a repeated picture, as a codec leaves it
    return (np.stack([scene[:, left : left + 48] for left in (0, 0, 1)]) + noise).astype(np.uint8)


FRAMES = make_frames()
TENSORS = torch.from_numpy(FRAMES).permute(0, 3, 1, 2)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("options")
    (folder / "frames").mkdir()
    with av.open(folder / "in.mkv", "w") as container:
        stream = container.add_stream("ffv1", 25, width=48, height=32, pix_fmt="yuv420p")
        for number, array in enumerate(FRAMES):
            Image.fromarray(array).save(folder / "frames" / f"shot.{1001 + number}.png")
            container.mux(stream.encode(av.VideoFrame.from_ndarray(array)))
        container.mux(stream.encode())
    Image.fromarray(FRAMES[0]).save(folder / "in.png")
    (folder / "shots.toml").write_text('[[shot]]\nstart = "0:00"\nstrength = 0.2')
    write_model(folder / "x1.pth", compact(1))
    (folder / "cuts.txt").write_text("0.08")
    return folder


def decode(path):
    with av.open(path) as container:
        return list(container.decode(video=0))


def describe(result):
    """Return all that a caller can see of a result."""
    if isinstance(result, av.VideoFrame):
        tags = result.format.name, result.colorspace, result.color_range, result.color_primaries
        return result.time, tags, describe(result.to_ndarray(format="yuv444p"))
    if isinstance(result, list):
        return [describe(one) for one in result]
    if isinstance(result, Path):
        has_old_date = result.stat().st_mtime <= Path("in.png").stat().st_mtime
        if result.is_dir():
            return has_old_date, [(path.name, path.read_bytes()) for path in sorted(result.glob("[!.]*"))]
        if result.suffix == ".png":
            return has_old_date, result.read_bytes()
        with av.open(result) as container:
            video = container.streams.video[0]
            facts = sorted(container.metadata), video.codec_context.name, video.sample_aspect_ratio
        return has_old_date, facts, describe(decode(result))
    return result if isinstance(result, bytes) else (np.shape(result), np.asarray(result).tobytes())


def write(function, source, name, **arguments):
    result = function(source, Path(mkdtemp(dir="."), name), **arguments)
    return getattr(result, "target", result)


@cache
def load_model(options=None):
    return load_upscaler("fast", options)


def by_name(call):
    return partial(call, model="fast")


def with_loaded_model(call):
    return lambda **given: call(model=load_model(), **given)


def upscale_arrays(**given):
    return list(upscale_frames(list(FRAMES), **given))


def upscale_live(**given):
    return list(upscale_frames(decode("in.mkv"), max_delay_frames=99, **given))


TAKE_ALL = {
    "video file, by name": by_name(partial(write, upscale, "in.mkv", "out.mkv")),
    "video file": with_loaded_model(partial(write, upscale, "in.mkv", "out.mkv")),
    "image file, upscale": with_loaded_model(partial(write, upscale, "in.png", "out.png")),
}
SEQUENCE = {"image sequence": with_loaded_model(partial(write, upscale, "frames", "out"))}
TAKE_VIDEO = {
    "arrays, by name": by_name(upscale_arrays),
    "tensors": with_loaded_model(partial(upscale_frames, TENSORS)),
    "av frames, live": with_loaded_model(upscale_live),
}
TAKE_IMAGE = {
    "image file": with_loaded_model(partial(write, upscale_image, "in.png", "out.png")),
    "bytes": with_loaded_model(lambda **given: upscale_image(Path("in.png").read_bytes(), **given)),
    "array": with_loaded_model(partial(upscale_image, FRAMES[0])),
    "PIL image, by name": by_name(partial(upscale_image, Image.fromarray(FRAMES[0]))),
    "av frame": with_loaded_model(lambda **given: upscale_image(decode("in.mkv")[0], **given)),
    "tensor, options of the model": lambda **given: upscale_image(TENSORS[0], model=load_model(**given)),
    "the model alone": lambda **given: load_model(**given)(TENSORS[0]),
}
ENTRY_POINTS = {
    UpscaleOptions: TAKE_ALL | TAKE_VIDEO | TAKE_IMAGE,
    VideoOptions: TAKE_ALL | SEQUENCE | TAKE_VIDEO,
    Encoding: TAKE_ALL | SEQUENCE,
}
"""Each function gets a model both by name and loaded."""


def observe(call, values):
    """Return the result of a call and the stages that ran, since a repair leaves a sound picture as it is."""
    stages = []
    list_stages = osediff_video.chain.list_stages

    def record_stages(*arguments):
        found = list_stages(*arguments)
        stages.extend((type(stage), stage.lookahead) for stage in found)
        return found

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(osediff_video.chain, "list_stages", record_stages)
        return describe(call(**group(values))), stages


@cache
def observe_without(call, **values):
    return observe(call, values)


def test_every_field_is_an_option():
    names = [field.name for owner in ARGUMENTS for field in fields(owner)]
    assert sorted(names) == sorted([*SPECS, "from_preset"])
    assert FIRST_TRIALS.keys() == SPECS.keys()


@pytest.mark.ci_cases(
    "prompt",
    "negative_prompt",
    "guidance",
    "lora_scale",
    "compile",
    "tiny_decoder",
    "prompt_mode",
    "restore_color",
    "draws",
    "seed",
    "pipe_format",
    "realtime",
    "latency_s",
    "detail_every",
    "pix_fmt",
)
@pytest.mark.parametrize("name", SPECS)
def test_an_option_takes_effect_or_raises(name, folder, monkeypatch):
    monkeypatch.chdir(folder)
    trial = FIRST_TRIALS[name]
    words = [word for one in trial.settings for word in (one, SPECS[one].flag)]
    ignoring = []
    for entry_point, call in ENTRY_POINTS[SPECS[name].owner].items():
        try:
            seen = observe(call, trial.settings)
        except (ValueError, OseDiffError) as error:
            assert any(word in str(error) for word in [*words, str(trial.value)]), (entry_point, error)
        else:
            if not trial.invisible and seen == observe_without(call, **trial.companions):
                ignoring.append(entry_point)
    assert not ignoring
