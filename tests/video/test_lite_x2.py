"""The shipped compact models: when they are chosen, and that they beat Lanczos on ordinary and on awkward video."""

from pathlib import Path

import av
import cv2
import numpy as np
import pytest

from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale, upscale_frames, upscale_image
from osediff_video.metrics.vmaf import Vmaf
from tests.support.media_files import read
from tests.support.tiny_compact import pan, write_clip

SAMPLES = Path(__file__).parent.parent.parent / "samples"
MODELS = ["lite-x2", "lite-x2-faithful", "lite-x2-fast"]
HEIGHT, WIDTH = 128, 160


def model_of(result):
    with av.open(str(result.target)) as container:
        (comment,) = (value for key, value in container.metadata.items() if key.lower() == "comment")
    return next(word for word in comment.replace(",", " ").split() if word.startswith("lite"))


@pytest.mark.parametrize(
    ("asked", "expected"),
    [
        ({"scale": 1}, "lite-x2"),
        ({"scale": 3}, "lite-x2"),
        ({"scale": 4}, "lite"),
        ({"video": VideoOptions(size="36x24")}, "lite-x2"),
        ({"scale": 2, "video": VideoOptions(size="96x64")}, "lite"),
        ({"scale": 2, "video": VideoOptions(temporal="latent")}, "lite"),
        ({"options": UpscaleOptions(2, fast=True)}, "lite"),
        ({"scale": 2, "model": "auto-faithful"}, "lite-x2-faithful"),
        ({"scale": 4, "model": "auto-faithful"}, "lite-faithful"),
        ({"scale": 2, "model": "lite"}, "lite"),
    ],
    ids=str,
)
def test_the_factor_and_the_options_choose_the_model(tmp_path, asked, expected):
    assert model_of(upscale(write_clip(tmp_path / "in.mkv", pan(2, 16, 24)), **asked)) == expected


def test_a_loaded_automatic_model_serves_every_factor():
    upscaler, image = load_upscaler("auto", UpscaleOptions(2)), pan(1, 16, 16)
    assert upscaler.kernel == load_upscaler("lite-x2").kernel, "workers report it before a job resumes"
    for name, side in (("lite-x2", 32), ("lite", 64)):
        assert np.array_equal(upscaler(image, (side, side))[0], load_upscaler(name)(image, (side, side))[0])


def filmed(count, step):
    """Frames of a photograph that moves by `step` pixels; an odd step shows a halved video new detail."""
    photo = cv2.imread(str(SAMPLES / "camera.png"))[40:, 790:, ::-1]  # the original, of four panels
    return [np.ascontiguousarray(photo[n * step :, n * step :][:HEIGHT, :WIDTH]) for n in range(count)]


def gains_db(folder, images, model, crf=23, **video):
    """The gain in luma PSNR over FFmpeg's Lanczos, for each frame, after halving and H.264."""
    truth = [av.VideoFrame.from_ndarray(image, "rgb24").reformat(format="yuv420p") for image in images]
    halves = [frame.reformat(WIDTH // 2, HEIGHT // 2, interpolation="BICUBIC") for frame in truth]
    clip = write_clip(folder / "in.mkv", halves, codec="libx264", rate=25, options={"crf": str(crf)})
    with av.open(str(clip)) as container:
        plain = [f.to_ndarray(width=WIDTH, height=HEIGHT, interpolation="LANCZOS") for f in container.decode()]
    result = upscale(clip, model=model, encoding=Encoding("ffv1"), video=VideoOptions(**video), overwrite=True)
    lumas = [frame[:HEIGHT] for frame in plain], [frame.planes.y for frame in read(result.target)]
    true_luma = np.stack([frame.to_ndarray()[:HEIGHT] for frame in truth]).astype(float)
    before, after = (((np.stack(luma) - true_luma) ** 2).mean((1, 2)) + 0.25 for luma in lumas)
    return 10 * np.log10(before / after)


def awkward(kind):
    images = filmed(8, 3)
    if kind == "fade":
        return [(image * (1 - n / 9)).astype(np.uint8) for n, image in enumerate(images)]
    if kind == "flash":
        images[4] = cv2.add(images[4], (90, 90, 90, 0))
    if kind == "missed scene change":
        images[4:] = [np.ascontiguousarray(image[::-1, ::-1]) for image in images[4:]]
    if kind == "duplicates":
        images[1::2] = images[::2]
    for image in images:
        if kind == "subtitle":
            cv2.putText(image, "Subtitle", (4, 70), cv2.FONT_HERSHEY_SIMPLEX, 0.9, (255, 255, 255), 2, cv2.LINE_AA)
        if kind == "letterbox":
            image[:18] = image[-18:] = 0
    return images[:1] if kind == "one frame" else images


@pytest.mark.parametrize("model", MODELS)
@pytest.mark.parametrize(
    "kind", ["pan", "fade", "flash", "missed scene change", "duplicates", "subtitle", "letterbox", "one frame"]
)
def test_no_frame_is_worse_than_lanczos(tmp_path, model, kind):
    assert gains_db(tmp_path, awkward(kind), model, cuts="off").min() > -0.1  # a nearly black frame gains nothing


@pytest.mark.parametrize("model", MODELS)
def test_neighbours_add_detail_in_a_sharp_pan(tmp_path, model):
    """Of fine texture, which halving aliases and one frame cannot give back."""
    noise = np.random.default_rng(0).normal(0, 1, (HEIGHT + 10, WIDTH + 10))
    texture = 128 + 60 * cv2.GaussianBlur(noise, (0, 0), 0.8) + 200 * cv2.GaussianBlur(noise, (0, 0), 3)
    images = [np.dstack([texture[n // 2 :, n:][:HEIGHT, :WIDTH].clip(0, 255).astype(np.uint8)] * 3) for n in range(10)]
    with_them, without = (gains_db(tmp_path, images, model, 6, temporal=t)[4:].mean() for t in ("pixel", "off"))
    assert with_them > without + 0.3


@pytest.mark.parametrize("count", [100, pytest.param(2000, marks=pytest.mark.slow)])
@pytest.mark.parametrize("model", MODELS)
def test_a_still_shot_does_not_drift(tmp_path, model, count):
    """With a little noise: equal frames would only be repeated."""
    noise = np.random.default_rng(0).normal(0, 1.5, (count, HEIGHT, WIDTH, 1))
    gains = gains_db(tmp_path, list((filmed(1, 0)[0] + noise).clip(0, 255).astype(np.uint8)), model, 12)
    assert gains[10:].min() > gains[4:10].mean() - 0.3 > 0


@pytest.mark.parametrize("model", MODELS)
@pytest.mark.parametrize("level", [0, 60, 128, 255])
def test_flat_grey_stays_flat_grey(model, level):
    made = upscale_image(np.full((16, 16, 3), level, np.uint8), model=model)
    errors = np.abs(made.astype(int) - level)
    assert errors[4:-4, 4:-4].max() <= 1 and errors.max() <= 2 and not np.ptp(made, axis=2).any()


def test_vmaf_falls_with_blur_and_is_left_out_for_tiny_frames():
    def vmaf(sigma, side=HEIGHT):
        scores = Vmaf()
        for image in filmed(3, 2):
            luma = np.ascontiguousarray(image[:side, :, 1])
            scores.add(cv2.GaussianBlur(luma, (0, 0), sigma), luma)
        return scores.means().get("vmaf")

    assert vmaf(0.1) > 95 > vmaf(1) > vmaf(2) > 0 and vmaf(1, side=16) is None


def test_the_temporal_strength_sets_how_much_noise_flickers():
    noise = np.random.default_rng(0).normal(0, 3, (8, HEIGHT, WIDTH, 1))
    images, changes = list((filmed(1, 0)[0] + noise).clip(0, 255).astype(np.uint8)), []
    for strength in (0.2, 0.7, 0.95):
        made = list(upscale_frames(images, model="lite-x2", video=VideoOptions(temporal_strength=strength)))
        changes.append(np.abs(np.diff(np.stack(made).astype(int), axis=0)).mean())
    assert changes[0] > changes[1] > changes[2]
