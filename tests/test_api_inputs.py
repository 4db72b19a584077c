"""Python takes what its users hold: PIL images, grey and RGBA arrays, presets and folders."""

import pickle
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch
from PIL import Image, ImageCms

from osediff_video import (
    Encoding,
    MediaError,
    PresetError,
    UpscaleOptions,
    VideoOptions,
    load_upscaler,
    preview,
    probe,
    read_preset,
    upscale,
    upscale_frames,
    upscale_image,
)
from tests.support.media_files import sample_image, write_video
from tests.support.recorded_calls import invoke

RGB = sample_image(0, 16, 24)
ALPHA = np.repeat(np.uint8([[0, 255, 128]]), 8, axis=1).repeat(16, axis=0)
ARRAYS = {
    "grey": RGB[..., 1],
    "grey and alpha": np.dstack([RGB[..., 1], ALPHA]),
    "RGB": RGB,
    "RGBA": np.dstack([RGB, ALPHA]),
    "deep grey": RGB[..., 1].astype(np.uint16) * 257,
}


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def model():
    return load_upscaler("fast", device="cpu")


@pytest.fixture
def clip():
    return write_video(Path("in.mkv"), [0, 512, 1024])


@pytest.mark.parametrize("array", ARRAYS.values(), ids=ARRAYS)
def test_an_array_and_a_pil_image_give_the_pixels_of_their_file(model, array):
    image = Image.fromarray(array)
    image.save("in.png")
    with Image.open(upscale_image("in.png", model=model)) as written:
        expected = np.asarray(written)
    result = upscale_image(array, model=model)
    assert (result.shape, result.dtype) == ((32, 48, *array.shape[2:]), array.dtype)
    assert np.array_equal(result, expected)
    with Image.open("in.png") as opened:
        pil_result = upscale_image(opened, model=model)
    assert pil_result.mode == image.mode
    assert np.array_equal(pil_result, expected)


def test_a_single_channel_stays_an_axis(model):
    assert upscale_image(RGB[..., :1], model=model).shape == (32, 48, 1)


@pytest.mark.parametrize(
    ("mode", "result_mode"), [("P", "RGB"), ("PA", "RGBA"), ("1", "L"), ("CMYK", "RGB"), ("YCbCr", "RGB")]
)
def test_other_modes_of_pil_are_converted(model, mode, result_mode):
    image = Image.new("RGB", (24, 16), "white").convert(mode)
    result = upscale_image(image, model=model)
    assert (result.mode, result.size) == (result_mode, (48, 32))
    assert np.asarray(result).min() > 245


def test_a_pil_image_keeps_its_profile_and_orientation(model):
    profile = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    exif = Image.Exif()
    exif[0x112] = 6
    Image.fromarray(RGB).save("in.jpg", icc_profile=profile, exif=exif)
    with Image.open("in.jpg") as opened:
        result = upscale_image(opened, model=model)
    assert (result.size, result.info["icc_profile"], result.getexif()[0x112]) == ((48, 32), profile, 6)


@pytest.mark.parametrize("array", [RGB.transpose(2, 0, 1), RGB[None, None], RGB[:0]], ids=np.shape)
def test_other_arrays_are_refused_with_what_is_taken(model, array):
    with pytest.raises(MediaError, match=r"^source: has shape .* RGBA"):
        upscale_image(array, model=model)


@pytest.mark.integration
@pytest.mark.parametrize("frame", [*ARRAYS.values(), Image.fromarray(ARRAYS["RGBA"])], ids=[*ARRAYS, "PIL"])
def test_frames_come_back_as_they_were_given(frame):
    results = list(upscale_frames([frame] * 2, model="none", scale=1))
    assert [type(result) for result in results] == [type(frame)] * 2
    assert np.shape(results[1]) == np.shape(frame)
    assert np.array_equal(np.asarray(results[1])[ALPHA > 0], np.asarray(frame)[ALPHA > 0])


@pytest.mark.integration
def test_the_alpha_of_frames_is_upscaled(model):
    [result] = upscale_frames([ARRAYS["RGBA"]], model=model)
    assert result[16, [4, 24, 44], 3].tolist() == [0, 255, 128]


@pytest.mark.parametrize(
    ("arguments", "width"),
    [
        ({"options": UpscaleOptions(denoise=0.3)}, 48),
        ({"options": pickle.loads(pickle.dumps(UpscaleOptions(denoise=0.3)))}, 48),
        ({"options": UpscaleOptions(4.0)}, 96),
        ({"options": UpscaleOptions(), "scale": 3}, 72),
        ({"options": UpscaleOptions(), "size": 48}, 72),
        ({"options": UpscaleOptions(), "model": "lite"}, 96),
    ],
)
def test_the_scale_is_the_models_unless_it_is_set(arguments, width):
    assert upscale_image(RGB, **{"model": "fast"} | arguments).shape[1] == width


@pytest.mark.slow
@pytest.mark.integration
def test_every_function_takes_the_models_scale(clip):
    arguments = {"model": "fast", "options": UpscaleOptions(denoise=0.3)}
    assert load_upscaler(**arguments)(RGB).shape[1] == 48
    assert next(upscale_frames([RGB], **arguments)).shape[1] == 48
    assert probe(clip, **arguments).target.name == upscale(clip, **arguments).target.name == "in_x2.mkv"


@pytest.mark.integration
def test_the_options_of_a_preset_need_not_take_effect():
    preset = read_preset("vhs")
    given = {"model": "none", "options": preset.image}
    assert next(upscale_frames([RGB], video=replace(preset.video, temporal="off"), **given)).shape[2] == 3
    with pytest.raises(ValueError, match="keep_date has no effect"):
        upscale_frames([RGB], video=replace(preset.video, keep_date=True), **given)


def test_a_scale_beside_a_size_is_refused(model):
    with pytest.raises(ValueError, match="scale has no effect"):
        upscale_image(RGB, model=model, scale=2, size=48)


@pytest.mark.parametrize("backend", [{"device": "cuda"}, {"precision": "bf16"}, {"engine": "torch"}])
def test_a_loaded_model_refuses_another_backend(model, clip, backend):
    for function, source in ((upscale_image, RGB), (upscale_frames, [RGB]), (upscale, clip)):
        with pytest.raises(ValueError, match=f"{next(iter(backend))}=.* loaded model"):
            function(source, model=model, **backend)


def test_a_loaded_model_takes_the_backend_that_it_runs_with():
    model = load_upscaler(options=UpscaleOptions(2), device="cpu", precision="fp32").with_changes(UpscaleOptions(3))
    assert upscale_image(RGB, model=model, device=torch.device("cpu"), precision="fp32").shape[1] == 72


@pytest.mark.integration
def test_a_default_that_is_named_overrides_a_preset(model):
    Path("own.toml").write_text("[image]\nsaturation = 0\n[video]\nrotate = 90")
    assert next(upscale_frames([RGB], model=model, preset="own.toml")).shape == (48, 32, 3)
    named = {"options": UpscaleOptions(saturation=1.0), "video": VideoOptions(rotate=None)}
    for own in (model, "fast"):
        [result] = upscale_frames([RGB], model=own, preset="own.toml", **named)
        assert np.array_equal(result, *upscale_frames([RGB], model=own))


def test_upscale_takes_a_single_image_as_upscale_image_does(model):
    Image.fromarray(ARRAYS["RGBA"]).save("in.png")
    seen = []
    result = upscale("in.png", model=model, video=VideoOptions(rotate=90), progress=seen.append)
    assert (result.target.name, result.frames, result.width, result.height) == ("in_x2.png", 1, 32, 48)
    assert result.model == model.name and result.complete and seen[-1].frames == seen[-1].total == 1
    assert result.target.read_bytes() == upscale_image("in.png", "other.png", model=model, rotate=90).read_bytes()
    assert upscale("in.png", "other.png", model=model, video=VideoOptions(rotate=90)).already_finished


@pytest.mark.ci_cases("web---model none --size 96 --end 0.05-arguments3")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("preset", "words", "arguments"),
    [
        ("archive", "", {}),
        ("vhs", "--model none --scale 1 --crf 30", {"model": "none", "scale": 1, "encoding": Encoding(crf=30)}),
        ("vhs", "--model none --scale 4", {"model": "none", "options": UpscaleOptions(4)}),
        ("web", "--model none --size 96 --end 0.05", {"model": "none", "size": 96, "video": VideoOptions(end_s=0.05)}),
        ("own.toml", "", {}),
    ],
)
def test_a_preset_makes_the_result_of_the_command(clip, preset, words, arguments):
    Path("own.toml").write_text('model = "fast"\n[encoding]\ncrf = 25')
    result = upscale(clip, preset=preset, **arguments)
    output = invoke("upscale", clip, "--preset-file", preset, *words.split(), code=0)
    assert f"{result.target}: " in output
    assert "finished by an earlier run" in output


@pytest.mark.slow
@pytest.mark.integration
def test_a_preset_applies_to_a_loaded_model(clip, model):
    Path("own.toml").write_text("[image]\ndenoise = 0.5")
    upscale(clip, model=model, preset=Path("own.toml"))
    assert upscale(clip, model="fast", options=UpscaleOptions(2, denoise=0.5)).already_finished


def test_the_public_loader_can_be_sent_to_another_process():
    assert pickle.loads(pickle.dumps(load_upscaler)) is load_upscaler


def test_an_unknown_preset_is_refused(clip):
    with pytest.raises(PresetError, match="'vhs'"):
        upscale(clip, preset="vsh")


def write_folder(images, clips):
    Path("Family").mkdir()
    for number, image in enumerate(images):
        Image.fromarray(image).save(f"Family/{number}.png")
    for number in range(clips):
        write_video(Path(f"Family/clip{number}.mp4"), [0, 512])


@pytest.mark.parametrize(
    ("images", "clips"), [([], 1), ([RGB], 1), ([RGB, RGB], 3), ([RGB, RGB[:8]], 1), ([RGB, 255 - RGB], 1)]
)
def test_a_folder_of_clips_is_no_image_sequence(images, clips):
    write_folder(images, clips)
    for call in (upscale, probe, lambda folder: preview(folder, ".")):
        with pytest.raises(MediaError, match=r"folder of videos.*restore"):
            call("Family")


def test_the_folder_of_a_dvd_keeps_its_own_advice():
    Path("VIDEO_TS").mkdir()
    for name in ("VIDEO_TS.IFO", "VTS_01_1.VOB"):
        Path("VIDEO_TS", name).write_bytes(b"\0")
    with pytest.raises(MediaError, match="DVD"):
        upscale("VIDEO_TS", "out.mp4")


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(("images", "clips"), [([RGB] * 3, 1), ([RGB, 255 - RGB], 0)])
def test_frames_beside_a_video_are_still_a_sequence(images, clips):
    write_folder(images, clips)
    for name in ("first.mp4", "second.mp4"):
        assert upscale("Family", f"Family/{name}", model="none", scale=1).frames == len(images)
