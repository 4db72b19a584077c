"""The bundled restoration network removes damage and nothing else. Errors are in 8-bit code values."""

import av
import cv2
import numpy as np
import pytest
from PIL import Image

from osediff_video import Encoding, UpscaleOptions, VideoOptions, upscale, upscale_image
from osediff_video.metrics.image import luma, psnr
from tests.guards.conftest import bundled
from tests.guards.material import PORTABLE
from tests.guards.test_video import HEIGHT, WIDTH, filmed
from tests.support.tiny_compact import write_clip

pytestmark = pytest.mark.integration


def planes(path, **size):
    with av.open(str(path)) as container:
        frames = [frame.to_ndarray(format="yuv420p", **size) for frame in container.decode(video=0)]
    return np.stack(frames).astype(np.float32)


def restored(clip, folder, **controls):
    """The result and FFmpeg's Lanczos, as packed 4:2:0."""
    upscaler = bundled("lite-x2").upscaler.with_options(UpscaleOptions(2, **controls))
    video = VideoOptions(deinterlace="off")
    done = upscale(clip, folder / "out.mkv", model=upscaler, encoding=Encoding("ffv1"), video=video, overwrite=True)
    result = planes(done.target)
    return result, planes(clip, width=result.shape[2], height=result.shape[1] * 2 // 3, interpolation="LANCZOS")


def recorded(folder, images, noise=0.0, blur=0.0, sharpening=0.0, crf=16):
    """The damaged clip at half the size, and the luma of the ground truth."""
    rng, lows = np.random.default_rng(0), []
    for image in images:
        soft = cv2.GaussianBlur(image, (0, 0), 2 * blur) if blur else image
        low = np.float32(Image.fromarray(soft).resize((WIDTH // 2, HEIGHT // 2), Image.Resampling.BICUBIC))
        low += sharpening * (low - cv2.GaussianBlur(low, (0, 0), 1.2)) + rng.normal(0, noise, (*low.shape[:2], 1))
        lows.append(np.rint(low).clip(0, 255).astype(np.uint8))
    options = {"crf": str(crf), "threads": "1", **PORTABLE}
    truth = [av.VideoFrame.from_ndarray(image, "rgb24").to_ndarray(format="yuv420p")[:HEIGHT] for image in images]
    return write_clip(folder / "in.mkv", lows, codec="libx264", rate=25, options=options), np.float32(truth)


def error(frames, truth):
    return float(np.sqrt(np.mean((frames[:, :HEIGHT] - truth) ** 2)))


def flicker(frames):
    return float(frames[4:, : frames.shape[1] * 2 // 3].std(0).mean())


def wall(count):
    return [np.full((HEIGHT, WIDTH, 3), (120, 110, 100), np.uint8) for _ in range(count)]


DAMAGE = {"denoise": {"noise": 10}, "deblur": {"blur": 0.9}, "dehalo": {"sharpening": 1.5}, "deblock": {"crf": 34}}


@pytest.mark.slow
@pytest.mark.parametrize("control", DAMAGE)
def test_auto_comes_closer_to_the_truth_than_lanczos(tmp_path, control):
    clip, truth = recorded(tmp_path, filmed(8, 3), **DAMAGE[control])
    result, lanczos = restored(clip, tmp_path)
    assert error(result, truth) < error(lanczos, truth)


@pytest.mark.slow
@pytest.mark.parametrize(("control", "direction"), [("denoise", -1), ("deblur", 1), ("dehalo", -1)])
def test_more_of_a_control_moves_the_contrast_of_detail_further(tmp_path, control, direction):
    clip, _ = recorded(tmp_path, filmed(6, 3), **DAMAGE[control])
    others = {"denoise": 0, "deblur": 0, "dehalo": 0, "deblock": 0.3}
    results = [restored(clip, tmp_path, **others | {control: amount})[0][:, :HEIGHT] for amount in (0.1, 0.4, 0.7)]
    assert (direction * np.diff([np.abs(np.diff(result)).mean() for result in results]) > 0).all()


@pytest.mark.slow
def test_more_deblocking_keeps_less_of_the_codecs_error(tmp_path):
    clip, truth = recorded(tmp_path, filmed(6, 3), **DAMAGE["deblock"])
    pairs = (restored(clip, tmp_path, denoise=0, deblur=0, dehalo=0, deblock=amount) for amount in (0.1, 0.5, 0.9))
    kept = [np.mean(np.diff(ours[:, :HEIGHT] - truth) * np.diff(plain[:, :HEIGHT] - truth)) for ours, plain in pairs]
    assert (np.diff(kept) < 0).all()


@pytest.mark.slow
def test_noise_goes_and_brightness_and_colour_stay(tmp_path):
    result, lanczos = restored(recorded(tmp_path, filmed(1, 0) * 12, noise=10)[0], tmp_path)
    assert flicker(result) < 0.5 * flicker(lanczos)
    assert all(abs(plane.mean()) < 0.5 for plane in np.split(result - lanczos, [HEIGHT, HEIGHT * 5 // 4], 1))


@pytest.mark.slow
@pytest.mark.parametrize("blur", [0, 0.8])
def test_denoise_0_keeps_grain(tmp_path, blur, below):
    result, lanczos = restored(recorded(tmp_path, filmed(1, 0) * 12, noise=5, blur=blur)[0], tmp_path, denoise=0)
    kept = flicker(result) / flicker(lanczos)
    assert kept < 1.5
    below(1 - kept, 0.3)


@pytest.mark.slow
def test_snow_is_not_noise(tmp_path):
    images, places = wall(10), np.random.default_rng(1).integers(0, (WIDTH, HEIGHT), (60, 2))
    for time, image in enumerate(images):
        for number, place in enumerate(places):
            centre = (place + time * np.array([number % 5 - 2, 7 + number % 11])) % (WIDTH, HEIGHT)
            cv2.circle(image, centre.tolist(), 2, (200, 200, 200), -1, cv2.LINE_AA)
    clip, truth = recorded(tmp_path, images, noise=6)
    result, lanczos = (
        frames[:, :HEIGHT][truth > truth.min() + 60] - truth.min() for frames in restored(clip, tmp_path)
    )
    assert result.mean() > 0.9 * lanczos.mean()


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["gravel", "water"])
def test_fine_texture_is_not_noise(tmp_path, kind, below):
    """Gravel passes by; water changes its shape."""
    rng = np.random.default_rng(2)
    first, second = (cv2.GaussianBlur(rng.normal(0, 110, (HEIGHT, 2 * WIDTH)), (0, 0), 1.3) for _ in range(2))
    turn = 0.6 * (kind == "water")
    fields = ((np.cos(turn * n) * first + np.sin(turn * n) * second)[:, 3 * n :][:, :WIDTH] for n in range(8))
    clip, _ = recorded(tmp_path, [np.uint8((field[..., None] + (110, 120, 125)).clip(0, 255)) for field in fields])
    result, lanczos = (np.abs(np.diff(frames[:, :HEIGHT])).mean() for frames in restored(clip, tmp_path))
    below(1 - result / lanczos, 0.05)


@pytest.mark.slow
@pytest.mark.parametrize("noise", [0, 8])
def test_a_blurred_background_stays_blurred(tmp_path, noise, below):
    images = filmed(8, 3)
    for image in images:
        image[:, WIDTH // 3 :] = cv2.GaussianBlur(image, (0, 0), 3)[:, WIDTH // 3 :]
    clip, truth = recorded(tmp_path, images, noise=noise)
    result, true = (
        np.abs(np.diff(frames[:, :HEIGHT, WIDTH // 2 :], axis=1)).max(1).mean()  # the steepest edge of each column
        for frames in (restored(clip, tmp_path)[0], truth)
    )
    below(result / true, 1.15)


@pytest.mark.slow
def test_a_thin_line_stays_in_noise(tmp_path):
    images = wall(10)
    for image in images:
        cv2.line(image, (0, 30), (WIDTH, 90), (60, 55, 50), 1, cv2.LINE_AA)
    clip, truth = recorded(tmp_path, images, noise=8)
    result, lanczos = (
        truth.max() - frames[:, :HEIGHT][truth < truth.max() - 25] for frames in restored(clip, tmp_path)
    )
    assert result.mean() > 0.9 * lanczos.mean()


@pytest.mark.slow
def test_what_moves_leaves_no_ghost_on_a_wall(tmp_path):
    images = wall(10)
    for time, image in enumerate(images):
        image[40:90, 10 * time : 10 * time + 30] = 30
    clip, truth = recorded(tmp_path, images, noise=8)
    left_behind = (restored(clip, tmp_path)[0][:, :HEIGHT] - truth)[-1, 36:94, 4:84]
    assert np.abs(cv2.blur(left_behind, (5, 5))).max() < 4


@pytest.mark.slow
@pytest.mark.parametrize("count", [60, pytest.param(1000, marks=pytest.mark.slow)])
def test_a_noisy_still_shot_does_not_drift(tmp_path, count):
    clip, truth = recorded(tmp_path, filmed(1, 0) * count, noise=8)
    result, _ = restored(clip, tmp_path)
    assert error(result[-20:], truth[-20:]) < 1.03 * error(result[5:25], truth[5:25])


@pytest.mark.slow
def test_a_dark_noisy_clip(tmp_path, shared):
    result, lanczos = restored(shared / "cases/discs/dark_noise.mp4", tmp_path)
    assert flicker(result) < 0.5 * flicker(lanczos)


def test_a_jpeg_image(shared):
    low, truth = (Image.open(shared / "cases/discs" / name) for name in ("meadow_q50.jpg", "meadow_original.png"))
    result = upscale_image(np.array(low), model=bundled("lite-x2").upscaler)
    lanczos, truth = np.array(low.resize(truth.size, Image.Resampling.LANCZOS)), np.array(truth.convert("RGB"))
    assert psnr(luma(result), luma(truth)) > psnr(luma(lanczos), luma(truth))


@pytest.mark.slow
def test_a_sharpened_clip(tmp_path, shared):
    image = Image.open(shared / "cases/discs/meadow_original.png").convert("RGB")
    truth = av.VideoFrame.from_image(image).to_ndarray(format="yuv420p")[: image.height]
    results = restored(shared / "cases/discs/meadow_sharpened.mp4", tmp_path)
    after, before = (np.mean((frames[:, : image.height] - truth) ** 2) for frames in results)
    assert 10 * np.log10(after / before) < 0.5


@pytest.mark.slow
def test_scale_1_does_not_harm_sharp_compressed_video(tmp_path):
    images = filmed(6, 3)
    clip = write_clip(tmp_path / "in.mkv", images, codec="libx264", rate=25, options={"crf": "23", **PORTABLE})
    truth = planes(write_clip(tmp_path / "truth.mkv", images, rate=25))[:, :HEIGHT]
    result = upscale(clip, scale=1, encoding=Encoding("ffv1"), video=VideoOptions(deinterlace="off")).target
    assert 20 * np.log10(error(planes(result), truth) / error(planes(clip), truth)) < 0.1


@pytest.mark.slow
def test_the_guard_puts_back_no_colour_noise(tmp_path, shared):
    result, _ = restored(shared / "cases/motion/dim_noise.mp4", tmp_path)
    chroma = result[4:].reshape(len(result) - 4, 6, -1)[:, 4:]
    assert (np.linalg.norm(chroma - np.median(chroma, 0), axis=1) > 6).mean() < 0.0015
