"""What goes in comes out: tensors, floats, frames of PyAV, bytes and open files."""

import io
import json
import subprocess
import sys
from fractions import Fraction
from functools import partial

import av
import numpy as np
import pytest
import torch
from PIL import Image

from osediff_video import (
    Encoding,
    ImageError,
    MediaError,
    OSEDiffPipeline,
    OutputError,
    UpscaleOptions,
    VideoOptions,
    load_upscaler,
    read_frame,
    upscale,
    upscale_frames,
    upscale_image,
)
from tests.support.devices import DEVICES
from tests.support.media_files import sample_image, write_video
from tests.support.train_recipes import ENVIRONMENT
from tests.test_docs import DOCS, blocks, read

ARRAYS = np.stack([sample_image(number, 16, 24) for number in range(3)])
TENSORS = torch.from_numpy(ARRAYS).permute(0, 3, 1, 2).contiguous()
HELD = {
    "uint8": TENSORS,
    "uint16": (TENSORS.int() * 257).to(torch.uint16),
    "int64": TENSORS.long(),
    "float32": (TENSORS / 255).requires_grad_(),
    "bfloat16": (TENSORS / 255).bfloat16(),
    "float array": ARRAYS / 255,
    "half array": (ARRAYS / 255).astype(np.float16),
}


@pytest.fixture(scope="module")
def model():
    return load_upscaler("fast", device="cpu")


def to_code_values(held):
    values = held.movedim(-3, -1).double().numpy() if isinstance(held, torch.Tensor) else held.astype(float)
    return values * (255 if "float" in str(held.dtype) else 1 / 257 if "uint16" in str(held.dtype) else 1)


@pytest.mark.parametrize("name", HELD)
def test_images_come_back_in_their_layout_and_type(model, name):
    batch = HELD[name]
    expected = np.stack([upscale_image(array, model=model) for array in ARRAYS])
    for call in (model, lambda held: upscale_image(held, model=model)):
        results = call(batch)
        assert (type(results), results.dtype) == (type(batch), batch.dtype)
        error = np.abs(to_code_values(results) - expected)
        assert error.max() == 0 if name in ("uint8", "int64") else error.mean() < 0.6
        assert np.array_equal(to_code_values(call(batch[1])), to_code_values(results[1]))
    assert [one.dtype for one in model(list(batch))] == [batch.dtype] * 3


@pytest.mark.parametrize("channels", [1, 4])
def test_tensors_of_grey_and_with_alpha_give_the_pixels_of_arrays(model, channels):
    array = np.dstack([ARRAYS[0], ARRAYS[1]])[..., :channels].copy()
    result = upscale_image(torch.from_numpy(array).permute(2, 0, 1), model=model)
    assert np.array_equal(result.permute(1, 2, 0), upscale_image(array, model=model))


@pytest.mark.parametrize(
    ("held", "words"),
    [
        (TENSORS.float(), "0 to 1"),
        (TENSORS / 127.5 - 1, "0 to 1"),
        (TENSORS.int() * 257, "0 to 255"),
        (TENSORS > 0, "bool"),
        (TENSORS * float("nan"), "NaN"),
        (torch.zeros(3, 16, 24, 5), "H, W"),
        (TENSORS[0, 0], "H, W"),
        (TENSORS[:0], "batch|shape"),
    ],
)
def test_other_tensors_are_refused_with_what_is_expected(model, held, words):
    with pytest.raises(MediaError, match=words):
        upscale_image(held, model=model)
    with pytest.raises(ValueError, match=words):
        model(held)


@pytest.mark.slow
@pytest.mark.integration
def test_tensors_with_their_channels_last_come_back_so(model):
    batch = TENSORS / 255
    for call in (model, partial(upscale_image, model=model), partial(upscale_frames, model=model)):
        assert torch.equal(call(batch.movedim(1, -1)), call(batch).movedim(1, -1))
        assert torch.equal(call(batch[0].movedim(0, -1)), call(batch[0]).movedim(0, -1))
    assert upscale_image(torch.rand(16, 24, 4), model=model).shape == (32, 48, 4)
    assert upscale_image(torch.rand(3, 24, 3), model=model).shape == (3, 48, 6)  # either is possible


@pytest.mark.slow
@pytest.mark.integration
def test_tensors_of_frames_give_the_pixels_of_arrays(model):
    expected = torch.from_numpy(np.stack(list(upscale_frames(ARRAYS, model=model)))).permute(0, 3, 1, 2)
    assert torch.equal(upscale_frames(TENSORS, model=model), expected)
    assert torch.equal(torch.stack(list(upscale_frames(iter(TENSORS), model=model))), expected)
    batches = list(upscale_frames(TENSORS.split(2), model=model))
    assert [len(batch) for batch in batches] == [2, 1]
    assert torch.equal(torch.cat(batches), expected)
    assert upscale_frames(TENSORS[0], model=model).shape == (3, 32, 48)
    floats = upscale_frames(TENSORS / 255, model=model)
    assert floats.dtype == torch.float32 and (255 * floats - expected).abs().mean() < 0.6
    assert len(upscale_frames(TENSORS, model="none", video=VideoOptions(interpolate="2x"))) == 6


@pytest.mark.parametrize("device", DEVICES)
@pytest.mark.parametrize(
    "names",
    [
        pytest.param(["lite-x2"], marks=pytest.mark.integration, id="compact"),
        pytest.param(["lite", "fast", "module", "pipeline"], marks=pytest.mark.slow, id="others"),
    ],
)
@pytest.mark.slow
def test_the_result_of_a_cuda_tensor_never_visits_the_host(device, names):
    command = [sys.executable, "-m", "tests.support.held_tensors", device, *names]
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=1800)
    assert not done.returncode, done.stderr[-3000:]
    for case, found in json.loads(done.stdout.splitlines()[-1]).items():
        assert found["device"] == "cuda" and found["is_equal"], case
        assert found["largest_download"] < 0.25, case  # of one plane of the result, which is what x2 would have


@pytest.mark.slow
@pytest.mark.integration
def test_the_manuals_example_reads_and_writes_with_torchcodec(tmp_path, monkeypatch):
    decoders = pytest.importorskip("torchcodec.decoders")
    (tmp_path / "samples").mkdir()
    write_video(tmp_path / "samples" / "clip.mp4", [512 * number for number in range(5)], size=(32, 48))
    monkeypatch.chdir(tmp_path)
    exec(next(code for code in blocks(read(DOCS / "python.md"), "python") if "torchcodec" in code), {})
    source, result = (decoders.VideoDecoder(name)[:] for name in ("samples/clip.mp4", "tensors_x2.mp4"))
    assert result.shape == (5, 3, 64, 96)
    assert decode("tensors_x2.mp4")[0].colorspace == 6  # BT.601, with which it was converted
    assert (torch.nn.functional.avg_pool2d(result.float(), 2) - source).abs().mean() < 8


def make_av_frames(pix_fmt, times=(9000, 12000, 18000)):
    frames = [av.VideoFrame.from_ndarray(array).reformat(format=pix_fmt) for array in ARRAYS]
    for frame, pts in zip(frames, times, strict=True):
        frame.time_base = Fraction(1, 90000)
        frame.pts = pts
        frame.duration = 3000
    return frames


def describe(frame):
    return frame.format.name, frame.pts, frame.time_base, frame.duration, frame.colorspace, frame.color_range


@pytest.mark.integration
@pytest.mark.parametrize(
    "pix_fmt", ["yuv420p", "yuvj422p", "nv12", "yuyv422", "p010le", "yuva420p", "gray", "bgr24", "rgba"]
)
def test_frames_of_pyav_keep_their_format_and_time(model, pix_fmt):
    frames = make_av_frames(pix_fmt)
    results = [*upscale_frames(frames, model=model), upscale_image(frames[0], model=model)]
    for frame, result in zip([*frames, frames[0]], results, strict=True):
        assert describe(result) == describe(frame) and (result.width, result.height) == (48, 32)
        reduced = result.to_ndarray(format="rgb24").reshape(16, 2, 24, 2, 3).mean((1, 3))
        assert np.abs(reduced - frame.to_ndarray(format="rgb24")).mean() < 6


def decode(path):
    with av.open(path) as container:
        return list(container.decode(video=0))


def show(frame):
    return frame.to_ndarray(format="rgb24", src_colorspace=frame.colorspace, src_color_range=frame.color_range) * 1.0


@pytest.mark.integration
@pytest.mark.parametrize(
    ("turn", "pix_fmt", "settings"),
    [
        ({"degrees": 90}, "yuv420p", {}),
        ({"degrees": 270}, "yuv422p", {"crop": "12x20+2+2"}),
        ({"degrees": 180, "hflip": True}, "bgr0", {"rotate": 90}),
        ({"degrees": 0}, "yuv420p", {"input_range": "full", "input_matrix": "bt709"}),
    ],
)
def test_frames_of_pyav_are_read_as_their_file_is(turn, pix_fmt, settings, tmp_path):
    source = tmp_path / "in.mkv"
    with av.open(source, "w") as container:
        stream = container.add_stream("ffv1", 25, width=24, height=16, pix_fmt=pix_fmt)
        stream.set_display_rotation(**turn)
        container.mux([*stream.encode(av.VideoFrame.from_ndarray(ARRAYS[0])), *stream.encode()])
    arguments = {"model": "none", "scale": 1, "video": VideoOptions(**settings)}
    expected = read_frame(upscale(source, tmp_path / "out.mkv", encoding=Encoding("ffv1"), **arguments).target)
    [result] = upscale_frames(decode(source), **arguments)
    assert result.rotation == 0 and np.abs(show(result) - expected).mean() < 3
    if not settings:
        assert np.abs(show(upscale_image(*decode(source), model="none", scale=1)) - expected).mean() < 3


def test_hdr_frames_refuse_the_corrections_that_hdr_files_refuse():
    frame = make_av_frames("yuv420p10le")[0]
    frame.color_trc = 16
    for function, source in ((upscale_image, frame), (upscale_frames, [frame])):
        with pytest.raises(MediaError, match="HDR"):
            function(source, model="none", options=UpscaleOptions(brightness=1))


@pytest.mark.integration
def test_slow_motion_stretches_the_times_of_frames():
    frames = make_av_frames("yuv420p", (9000, 12000, 15000))
    slowed = upscale_frames(frames, model="none", video=VideoOptions(slow_motion=2))
    assert [frame.pts * frame.time_base for frame in slowed] == [Fraction(3 + step, 30) for step in range(6)]


@pytest.mark.integration
def test_float_frames_of_pyav_stay_floats(model):
    assert [frame.format.name for frame in upscale_frames(make_av_frames("gbrpf32le"), model=model)] == [
        "gbrpf32le"
    ] * 3


@pytest.mark.integration
def test_an_interpolated_batch_holds_the_results_of_its_own_frames():
    batches = upscale_frames([TENSORS, TENSORS[:1], TENSORS[1:]], model="none", video=VideoOptions(interpolate="2x"))
    assert [len(batch) for batch in batches] == [6, 2, 4]


def test_big_endian_samples_keep_their_values_and_type(model):
    native = ARRAYS[0].astype(np.uint16) * 250
    result = model(native.astype(">u2"))
    assert result.dtype == ">u2"
    assert np.array_equal(result, model(native))


def test_what_would_be_misread_is_named(model):
    with pytest.raises(ValueError, match="one size"):
        model([ARRAYS[0], ARRAYS[1, :8]])
    with pytest.raises(TypeError, match="upscale_image"):
        upscale_frames(ARRAYS[0], model=model)


@pytest.mark.integration
def test_frames_of_pyav_keep_missing_and_repeated_times_and_new_frames_lie_between():
    for times in ([None] * 3, [5, 5, None]):
        assert [frame.pts for frame in upscale_frames(make_av_frames("yuv420p", times), model="none")] == times
    frames = make_av_frames("yuv420p", (9000, 12000, 15000))
    doubled = upscale_frames(frames, model="none", video=VideoOptions(interpolate="2x"))
    assert [frame.pts * frame.time_base for frame in doubled] == [Fraction(6 + step, 60) for step in range(6)]


@pytest.mark.parametrize("kind", ["PNG", "JPEG", "WEBP", "TIFF", "BMP", "AVIF", "GIF"])
def test_bytes_and_open_files_give_the_file_that_a_path_gives(model, kind, tmp_path):
    source = tmp_path / f"in.{kind.lower()}"
    Image.fromarray(ARRAYS[0]).save(source)
    target = tmp_path / ("out.png" if kind == "GIF" else f"out.{kind.lower()}")
    expected = upscale_image(source, target, model=model).read_bytes()
    assert upscale_image(source.read_bytes(), model=model) == expected
    with source.open("rb") as file:
        assert upscale_image(file, model=model).read() == expected


def test_what_bytes_lack_or_would_lose_is_named(model):
    with pytest.raises(ImageError, match=r"^source: not a readable image"):
        upscale_image(b"text", model=model)
    with pytest.raises(TypeError, match='"rb"'):
        upscale_image(io.StringIO("text"), model=model)
    pages = io.BytesIO()
    Image.fromarray(ARRAYS[0]).save(pages, "TIFF", append_images=[Image.fromarray(ARRAYS[1])])
    with pytest.raises(OutputError, match="first page"):
        upscale_image(pages.getvalue(), model=model, strict=True)


@pytest.mark.parametrize("kind", ["GIF", "PNG", "WEBP", "AVIF"])
def test_the_lost_frames_of_an_animation_are_named_and_refused_by_strict(model, kind):
    file = io.BytesIO()
    Image.fromarray(ARRAYS[0]).save(file, kind, save_all=True, append_images=[Image.fromarray(ARRAYS[1])])
    for source in (file.getvalue(), Image.open(file)):
        said = []
        upscale_image(source, model=model, report=said.append)
        assert any("pass a path" in line for line in said)
        with pytest.raises(OutputError, match="frame"):
            upscale_image(source, model=model, strict=True)


@pytest.mark.slow
@pytest.mark.integration
def test_a_pipeline_is_a_model_with_its_present_weights(tmp_path):
    pipe = OSEDiffPipeline.from_pretrained("lite")
    source = write_video(tmp_path / "in.mkv", [0, 512], size=(16, 24))
    arguments = {"model": pipe, "encoding": Encoding("ffv1")}
    before = upscale_image(ARRAYS[0], model=pipe)
    assert np.array_equal(
        before, upscale_image(ARRAYS[0], model="lite", engine="torch", device="cpu", precision="fp32")
    )
    assert upscale(source, **arguments).model == "lite"
    assert upscale(source, **arguments).already_finished
    with torch.no_grad():
        for parameter in pipe.generator.parameters():
            parameter.mul_(1.02)
    assert not np.array_equal(upscale_image(ARRAYS[0], model=pipe), before)
    with pytest.raises(OutputError):
        upscale(source, **arguments)
