"""No bundled model makes an image worse than bicubic does. Errors are in 8-bit code values."""

from functools import cache

import cv2
import numpy as np
import pytest

from benchmarks.support.artifact_metrics import halos
from osediff_video import upscale_image
from osediff_video.metrics.image import gradient, grid, luma, psnr, ssim
from tests.guards import material
from tests.guards.material import BAR_PX, bicubic, mean_error, small

pytestmark = pytest.mark.integration

DETAILED = ["text", "line_art", "scene", "face"]
COLOURS = {"purple": (120, 40, 200), "red": (255, 0, 0), "green": (0, 255, 0), "blue": (0, 0, 255)}


@cache
def upscaled(model, name):
    """Return the model's result, bicubic and the ground truth."""
    truth = getattr(material, name)()
    low = small(truth, model.scale)
    return model(low), bicubic(low, model.scale), truth


@pytest.mark.parametrize("name", DETAILED)
def test_sharper_than_bicubic(model, name):
    result, resized, _ = map(luma, upscaled(model, name))
    assert gradient(result) > gradient(resized)


@pytest.mark.parametrize("measure", [psnr, ssim])
@pytest.mark.parametrize("name", DETAILED)
def test_closer_than_bicubic(model, name, measure, below):
    result, resized, truth = map(luma, upscaled(model, name))
    below(measure(resized, truth) - measure(result, truth), 0)


@pytest.mark.parametrize("name", DETAILED)
def test_no_grid(model, name, below):
    """The measure also counts edges of the image itself, so the ground truth's value is allowed too."""
    result, resized, truth = map(luma, upscaled(model, name))
    below(grid(result), max(grid(resized), grid(truth)))


@pytest.mark.parametrize("name", DETAILED)
def test_no_halos(model, name):
    result, _, truth = upscaled(model, name)
    assert halos(result, truth) < 2.5


def test_a_portrait(model, shared, below):
    truth = cv2.imread(str(shared / "data/val/kodak24/kodim15.png"), cv2.IMREAD_COLOR_RGB)[40:424, 160:544]
    low = small(truth, model.scale)
    image = model(low)
    result, resized, reference = luma(image), luma(bicubic(low, model.scale)), luma(truth)
    assert psnr(result, reference) > psnr(resized, reference) and ssim(result, reference) > ssim(resized, reference)
    assert halos(image, truth) < 1
    below(grid(result), max(grid(resized), grid(reference)))


@pytest.mark.parametrize("name", ["dark", "ramp"])
def test_smooth_images_keep_their_tones(model, name):
    """Half a code value is the error of rounding."""
    result, resized, truth = upscaled(model, name)
    assert mean_error(result, truth) < mean_error(resized, truth) + 0.5
    assert np.abs(result.mean((0, 1)) - resized.mean((0, 1))).max() < 0.5


@pytest.mark.parametrize("name", COLOURS)
def test_flat_colours_stay_flat(model, name):
    """On average within one code value; the maximum lies at the border."""
    difference = np.abs(model(np.full((24, 40, 3), COLOURS[name], np.uint8)).astype(int) - COLOURS[name])
    assert difference.mean() < 1 and difference.max() <= 8


@pytest.mark.parametrize("part", ["middle", "border"])
def test_flat_grey_stays_flat(model, part, below):
    """One code value is the error of rounding."""
    levels = (0, 8, 60, 128, 250, 255)
    errors = np.stack([np.abs(model(np.full((16, 16, 3), v, np.uint8)).astype(int) - v) for v in levels])
    margin = 2 * model.scale
    below((errors[:, margin:-margin, margin:-margin] if part == "middle" else errors).max(), 2)


def test_grey_gets_no_colour(model):
    """Through `upscale_image`, as users get it."""
    grey = small(material.scene())[..., :1].repeat(3, 2)
    assert not np.ptp(upscale_image(grey, model=model.upscaler), axis=2).any()


def noise(kind):
    rng = np.random.default_rng(0)
    weak = np.clip(np.rint(128 + rng.normal(0, 8, (64, 64, 3))), 0, 255).astype(np.uint8)
    return weak if kind == "weak" else rng.integers(0, 256, (64, 64, 3), dtype=np.uint8)


@pytest.mark.parametrize("kind", ["weak", "full"])
def test_noise_is_not_amplified(model, kind):
    """Bicubic keeps four fifths of white noise, so 1.25 times that is the source's own. At x4 weak noise must fall."""
    low = noise(kind)
    result, resized = model(low), bicubic(low, model.scale)
    assert result.std() < (1 if kind == "weak" and model.scale == 4 else 1.25) * resized.std()
    assert np.abs(result.mean((0, 1)) - resized.mean((0, 1))).max() < 6


@pytest.mark.parametrize("kind", ["weak", "full"])
def test_no_grid_in_noise(model, kind, below):
    below(grid(luma(model(noise(kind)))), grid(luma(bicubic(noise(kind), model.scale))))


def round_trip_excess(model, low):
    """Return how much further from the source the downscaled result is than downscaled bicubic."""
    own, plain = (mean_error(small(image, model.scale), low) for image in (model(low), bicubic(low, model.scale)))
    return own - plain


def test_nothing_is_drawn_over_a_sharp_source(model):
    low = np.concatenate([material.text()[:64, :128], material.line_art()[96:160, 64:192]])
    assert round_trip_excess(model, low) < 1


def test_tiny_images(model):
    for height, width in ((1, 1), (2, 9), (8, 8)):
        assert round_trip_excess(model, small(material.scene())[20 : 20 + height, 20 : 20 + width]) < 3


@pytest.mark.ci_cases("lite-x2", "lite-x2-faithful", "lite-x2-fast", "lite-x2-small")
def test_a_wide_image_is_alike_everywhere(model):
    period = 64 * model.scale
    result = model(np.tile(small(material.scene())[:24], (1, 63, 1))[:, :4000])
    periods = result[:, 4 * period : 58 * period].reshape(len(result), -1, period, 3).astype(int)
    assert np.abs(periods - periods[:, :1]).mean() < 1


@pytest.mark.parametrize("name", ["blocks", "grain", "subtitles", "screen", "letterbox"])
def test_degraded_frames_are_no_worse_than_bicubic(model, name, below):
    """Restoration may cost half a dB, since PSNR favours blur."""
    truth, low = getattr(material, name)(model.scale)
    result, resized = model(low), bicubic(low, model.scale)
    assert psnr(luma(result), luma(truth)) > psnr(luma(resized), luma(truth)) - 0.5
    assert np.abs(result.mean((0, 1)) - resized.mean((0, 1))).max() < 3
    below(ssim(luma(resized), luma(truth)) - ssim(luma(result), luma(truth)), 0.02)


def test_black_bars_stay_black(model, below):
    _, low = material.letterbox(model.scale)
    difference, away = np.abs(luma(model(low)) - luma(bicubic(low, model.scale))), BAR_PX - 2 * model.scale
    below(max(difference[:away].max(), difference[-away:].max()), 4)


def test_the_edge_of_a_black_bar_stays_in_place(model):
    truth, low = material.letterbox(model.scale)
    own, plain = (np.abs(luma(image) - luma(truth)) for image in (model(low), bicubic(low, model.scale)))
    for rows in (slice(0, 2 * BAR_PX), slice(-2 * BAR_PX, None)):
        assert own[rows].mean() < 1.1 * plain[rows].mean()


def test_combing_is_not_strengthened(model):
    def combing(image):
        return np.abs(image[1:-1] - (image[:-2] + image[2:]) / 2).mean()

    _, low = material.combs(model.scale)
    assert combing(small(luma(model(low)), model.scale)) < 1.2 * combing(luma(low))
