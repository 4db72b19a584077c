"""Every option takes effect or raises, at every entry point. The options are read from their dataclasses."""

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
    option_specs,
    upscale,
    upscale_frames,
    upscale_image,
)
from tests.support.community_models import compact, write_model
from tests.support.media_files import sample_image

pytestmark = pytest.mark.integration

SPECS = {spec.name: spec for spec in option_specs()}
ARGUMENTS = {UpscaleOptions: "options", VideoOptions: "video", Encoding: "encoding"}

VALUES = {
    "scale": 3, "prompt": "a cat", "negative_prompt": "blur", "tiny_decoder": "own", "prefilter": "x1.pth",
    "faces": "auto", "tile_px": 32, "tile_overlap_px": 8, "batch": 2, "strength": 0.5, "size": "72x48",
    "start_s": 0.05, "end_s": 0.05, "shots": "shots.toml", "uncertainty": "maps", "flow": "raft", "cuts": "cuts.txt",
    "fps": 12, "crop": "16x16+2+0", "aspect": "2:1", "interpolate": "2x", "slow_motion": 2, "chroma_shift": "2,0",
    "rotate": 90, "seed": 1, "fuse": False, "guard": False, "codec": "ffv1", "crf": 40, "preset": "ultrafast",
    "pix_fmt": "yuv444p", "options": {"qp": "40"}, "frames": "%03d.tif", "bitrate": "20k", "input_matrix": "bt709",
    "input_range": "full", "temporal": "off", "color_fix": "adain", "keep_names": False,
}  # fmt: skip
"""For options whose declaration does not tell another value that is worth trying."""

BESIDE = {
    "negative_prompt": {"guidance": 2},
    "tile_px": {"tile_overlap_px": 8},
    "tile_overlap_px": {"tile_px": 128},
    "fps": {"interpolate": 50},
    "latency_s": {"realtime": True},
}
"""What else has to be set, apart from what `ignored_if` declares."""

INVISIBLE = {
    "batch": "only speed and memory",
    "tile_px": "only memory",
    "tile_overlap_px": "only memory",
    "strict": "nothing is lost here",
    "allow_damaged": "nothing is damaged here",
    "audio": "the clip is silent",
    "keep_rotation": "the clip is upright",
    "deinterlacer": "the clip is progressive",
    "force_color": "the clip looks faded",
    "record": "frames carry no metadata",
    "max_zoom": "the clip needs less",
}
"""Options that leave these results as they are, and why. Each has tests of its own."""


def choose_value(spec):
    if spec.name in VALUES:
        return VALUES[spec.name]
    if spec.kind == "bool":
        return not spec.default
    if spec.kind == "choice":
        return next(choice for choice in spec.choices if choice != spec.default)
    assert spec.range, f"add a value of {spec.name} to VALUES"
    least, most = spec.range
    value = least + 0.8 * (most - least)
    return round(value) if spec.integer else value


def list_companions(spec):
    """Return the values without which an option is switched off."""
    off = [other for other, value in spec.ignored_if.items() if SPECS[other].default == value]
    return {other: choose_value(SPECS[other]) for other in off} | BESIDE.get(spec.name, {})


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
def load_model():
    return load_upscaler("fast")


@cache
def configure(model, options=None):
    """Return a model that was loaded with the options."""
    return load_upscaler(getattr(model, "name", model), options)


TAKE_ALL = {
    "video file": partial(write, upscale, "in.mkv", "out.mkv"),
    "image file, upscale": partial(write, upscale, "in.png", "out.png"),
}
SEQUENCE = {"image sequence": partial(write, upscale, "frames", "out")}
TAKE_VIDEO = {
    "arrays": lambda **given: list(upscale_frames(list(FRAMES), **given)),
    "tensors": partial(upscale_frames, TENSORS),
    "av frames, live": lambda **given: list(upscale_frames(decode("in.mkv"), max_delay_frames=99, **given)),
}
TAKE_IMAGE = {
    "image file": partial(write, upscale_image, "in.png", "out.png"),
    "bytes": lambda **given: upscale_image(Path("in.png").read_bytes(), **given),
    "array": partial(upscale_image, FRAMES[0]),
    "PIL image": partial(upscale_image, Image.fromarray(FRAMES[0])),
    "av frame": lambda **given: upscale_image(decode("in.mkv")[0], **given),
    "tensor, options of the model": lambda **given: upscale_image(TENSORS[0], model=configure(**given)),
    "the model alone": lambda **given: configure(**given)(TENSORS[0]),
}
ENTRY_POINTS = {
    UpscaleOptions: TAKE_ALL | TAKE_VIDEO | TAKE_IMAGE,
    VideoOptions: TAKE_ALL | SEQUENCE | TAKE_VIDEO,
    Encoding: TAKE_ALL | SEQUENCE,
}


def observe(call, model, values):
    """Return the result of a call and the stages that ran, since a repair leaves a sound picture as it is."""
    stages = []
    list_stages = osediff_video.chain.list_stages

    def record_stages(*arguments):
        found = list_stages(*arguments)
        stages.extend((type(stage), stage.lookahead) for stage in found)
        return found

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(osediff_video.chain, "list_stages", record_stages)
        return describe(call(model=model, **group(values))), stages


@cache
def observe_without(call, model, **values):
    return observe(call, model, values)


def test_every_field_is_an_option():
    names = [field.name for owner in ARGUMENTS for field in fields(owner)]
    assert sorted(names) == sorted([*SPECS, "from_preset"])
    assert SPECS.keys() >= {*VALUES, *BESIDE, *INVISIBLE}


@pytest.mark.parametrize("name", SPECS)
@pytest.mark.parametrize("is_loaded", [True, pytest.param(False, marks=pytest.mark.slow)], ids=["loaded", "named"])
def test_an_option_takes_effect_or_raises(is_loaded, name, folder, monkeypatch):
    monkeypatch.chdir(folder)
    model = load_model() if is_loaded else "fast"
    spec = SPECS[name]
    companions = list_companions(spec)
    values = companions | {name: choose_value(spec)}
    words = [word for one in values for word in (one, SPECS[one].flag)]
    ignoring = []
    for entry_point, call in ENTRY_POINTS[spec.owner].items():
        try:
            seen = observe(call, model, values)
        except (ValueError, OseDiffError) as error:
            assert any(word in str(error) for word in [*words, str(values[name])]), (entry_point, error)
        else:
            ignoring += [entry_point] if seen == observe_without(call, model, **companions) else []
    assert name in INVISIBLE or not ignoring
