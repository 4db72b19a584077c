"""The Python API is as its annotations and its manual say."""

import inspect
import os
import subprocess
import sys
from dataclasses import fields
from fractions import Fraction
from pathlib import Path
from typing import Any, NewType, Protocol, TypeVar

import numpy as np
import pytest
from numpy.typing import ArrayLike, NDArray
from PIL import Image

import osediff_video
from image_core.errors import MediaError
from image_core.options.arguments import check_argument
from osediff_video import AsPublished, Encoding, Listener, Runner, Task, UpscaleOptions, VideoOptions
from tests.support.media_files import sample_image, write_video
from tests.test_docs import DOCS, ROOT, blocks, read

PUBLIC = [getattr(osediff_video, name) for name in osediff_video.__all__]
CALLABLES = [*filter(inspect.isfunction, PUBLIC), Runner, osediff_video.Restorer, osediff_video.ModelCache]


@pytest.fixture
def sources(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "in.mkv", [0, 40, 80], time_base=Fraction(1, 1000), last_duration=40)
    Image.fromarray(sample_image(0)).save("in.png")


@pytest.mark.parametrize("function", CALLABLES, ids=lambda function: function.__name__)
def test_a_wrong_type_names_the_argument(function):
    for name in inspect.signature(function).parameters:
        with pytest.raises((TypeError, ValueError), match=rf"^{name}(:| must)"):
            function(**{name: object()})


@pytest.mark.parametrize("owner", [UpscaleOptions, VideoOptions, Encoding, AsPublished])
@pytest.mark.parametrize("wrong", [object(), [1], b"1"], ids=type)
def test_a_wrong_type_names_the_field(owner, wrong):
    for name in (field.name for field in fields(owner) if field.name != "from_preset"):
        with pytest.raises((TypeError, ValueError), match=rf"^{name}(:| must)"):
            owner(**{name: wrong})


@pytest.mark.parametrize("given", [{"overwrite": "no"}, {"scale": "2"}, {"scale": True}, {"size": 1.5}], ids=str)
def test_a_word_is_no_switch_and_no_number(given):
    with pytest.raises(TypeError, match=f"^{next(iter(given))}: expected"):
        osediff_video.upscale("in.mkv", **given)


class Sized(Protocol):
    size: int


@pytest.mark.parametrize(
    "annotation", [NDArray[np.uint8], ArrayLike, NewType("Pixels", np.ndarray), TypeVar("T"), Sized, Any]
)
def test_no_form_of_a_librarys_annotation_refuses_a_valid_argument(annotation):
    check_argument("source", np.zeros((8, 8), np.uint8), annotation)
    check_argument("source", Path("in.png"), annotation | Path)


def test_tasks_and_methods_name_a_wrong_type_too():
    for name, call in (
        ("source", lambda: Task("in.mkv", Path("out.mkv"))),
        ("task", lambda: Runner().run("in.mkv")),
        ("item", lambda: osediff_video.Restorer("out").plan("in.mkv")),
    ):
        with pytest.raises(TypeError, match=f"^{name}: expected"):
            call()


def test_fields_take_every_type_that_they_are_annotated_with():
    assert Encoding(bitrate=2_000_000).bitrate_for("libx264") == 2_000_000
    assert UpscaleOptions(prefilter=Path("a.pth"), faces=True) == UpscaleOptions(prefilter="a.pth", faces="auto")
    given = VideoOptions(size=720, start_s=0.04, fps=12.5, interpolate=60, slow_motion=2, shots=Path("a.toml"))
    assert given == VideoOptions(
        size="720", start_s="0.04", fps="25/2", interpolate="60", slow_motion="2", shots="a.toml"
    )


def test_an_excluded_bound_is_named_as_such():
    with pytest.raises(ValueError, match="temporal_strength must be above 0 and below 1, got 1"):
        VideoOptions(temporal_strength=1)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.usefixtures("sources")
def test_numbers_and_paths_are_taken_as_annotated():
    lite = ROOT / "image_core/weights/lite-x2-fast"
    video = VideoOptions(start_s=0.04, end_s="0:01")
    result = osediff_video.upscale("in.mkv", model=lite, size=96, overwrite=np.True_, video=video)
    assert (result.target.name, result.frames) == ("in_96.mkv", 2)
    assert min(osediff_video.upscale_image(sample_image(0), model=lite, size=96).shape[:2]) == 96
    assert osediff_video.probe("in.png", model=lite, scale=np.float32(3)).height == 3 * len(sample_image(0))


class Forward(Listener):
    def __init__(self, progress):
        self.progress = progress

    def show_progress(self, _, progress):
        self.progress(progress)


def restore_one(progress):
    restorer = osediff_video.Restorer("out", model="none")
    restorer.run(restorer.plan(osediff_video.find_sources("in.mkv", "out")[0]), progress)


STOPPED = {
    "upscale": lambda stop: osediff_video.upscale("in.mkv", model="none", progress=stop),
    "last pass": lambda stop: osediff_video.upscale(
        "in.mkv", "out/%d.png", model="none", progress=lambda state: state.written and stop()
    ),
    "preview": lambda stop: osediff_video.preview("in.mkv", ".", model="none", at_s=0, progress=stop),
    "restore": lambda stop: osediff_video.restore("in.mkv", "out", model="none", progress=stop),
    "restore a photograph": lambda stop: osediff_video.restore("in.png", "out", model="fast", progress=stop),
    "Restorer": restore_one,
    "Runner": lambda stop: Runner(listener=Forward(stop)).run_all([Task(Path("in.mkv"), Path("o.mkv"), model="none")]),
}


@pytest.mark.ci_cases("preview")
@pytest.mark.integration
@pytest.mark.usefixtures("sources")
@pytest.mark.parametrize("call", STOPPED.values(), ids=STOPPED)
def test_an_exception_in_progress_stops_every_function_and_arrives_unchanged(call):
    for error in (TimeoutError("enough"), MediaError("enough"), ValueError("enough")):

        def stop(*_, error=error):
            raise error

        with pytest.raises(type(error)) as raised:
            call(stop)
        assert raised.value is error


TYPED = """
from pathlib import Path
import numpy as np
from osediff_video import UpscaleOptions, VideoOptions, upscale, upscale_image
upscale("in.mp4", model=Path("mine"), size=1080, video=VideoOptions(start_s=1.5, end_s="1:00", fps=24))
upscale_image("in.png", strict=True).name
upscale_image(np.zeros((8, 8, 3), np.uint8), device="cpu", options=UpscaleOptions(faces=True)).shape
import torch
from osediff_video import OSEDiffPipeline, upscale_frames
upscale_image(torch.zeros(3, 8, 8)).is_cuda, upscale_image(b"").hex(), upscale_frames(torch.zeros(1, 3, 8, 8)).is_cuda
pipe = OSEDiffPipeline.from_pretrained("lite")
pipe([]).images[0].mode, pipe([], output_type="pt", scale=2).images.is_cuda
pipe([], output_type="np").images.is_cuda  # type: ignore[attr-defined]
VideoOptions(start_s=[])  # type: ignore[arg-type]
"""


@pytest.mark.integration
def test_the_manuals_examples_pass_mypy(tmp_path):
    pytest.importorskip("mypy")
    pages = [ROOT / "README.md", *sorted(DOCS.glob("*.md"))]
    examples = {f"{page.stem}_{n}": code for page in pages for n, code in enumerate(blocks(read(page), "python"))}
    for name, code in (examples | {"typed": TYPED}).items():
        # an inline setting, so that the cache of the project's own run stays valid
        (tmp_path / f"{name}.py").write_text(f"# mypy: allow-untyped-defs\n{code}", encoding="utf-8")
    command = [sys.executable, "-m", "mypy", *map(str, tmp_path.iterdir())]
    done = subprocess.run(command, cwd=ROOT, env=os.environ | {"NO_COLOR": "1"}, capture_output=True, text=True)
    assert len(examples) > 10 and done.returncode == 0, done.stdout
