"""What did not change is not computed again, and nothing that did change freezes, lags or shows a region's edge."""

from fractions import Fraction

import av
import cv2
import numpy as np
import pytest

from image_core.networks.compact.doubler import FrameInput
from image_core.upscalers.compact import CompactUpscaler
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from osediff_video.flow.duplicates import BLOCK, choose_active_regions
from osediff_video.stages.recurrent.regions import double_regions
from tests.osediff_video.flow.test_coarse_flow import moved, texture
from tests.support.media_files import write_video

pytestmark = pytest.mark.integration

SIZE, FRAMES = (144, 256), 24
BACKGROUND = np.stack([texture(*SIZE, seed) for seed in (0, 0, 1)], -1).clip(20, 235)


def pointer(number):
    corners = np.array([(0, 0), (0, 9), (6, 7)]) + np.array((40 + number, 60))
    return cv2.fillConvexPoly(BACKGROUND.copy(), corners, (0, 0, 0))


def subtitles(number):
    return cv2.putText(BACKGROUND.astype(np.uint8), "ab" if number < 17 else "ac", (100, 130), 0, 0.4, (255, 255, 255))


def snow(number):
    image = BACKGROUND.copy()
    for x, y in np.random.default_rng(0).integers(0, 256, (3, 2)):
        cv2.circle(image, (int(x), int(y + 3 * number) % SIZE[0]), 1, (255, 255, 255), -1)
    return image


def pan_behind_a_figure_on_twos(number):
    return cv2.circle(moved(BACKGROUND, 0.3 * number, 0), (30 + number // 2 * 16, 70), 25, (250, 250, 250), -1)


SCENES = {
    "threes": (lambda number: moved(BACKGROUND, number // 3 * 5, 0), 0.45),
    "pointer": (pointer, 0.6),
    "subtitles": (subtitles, 0.45),
    "snow": (snow, 1),
    "fade": (lambda number: BACKGROUND * (1 - 0.004 * number), 1),
    "pan": (lambda number: moved(BACKGROUND, 0.15 * number, 0), 1),
}
"""Each with the largest share of pixels that may be computed."""


@pytest.fixture(scope="module")
def model():
    return load_upscaler("lite-x2", UpscaleOptions(2, denoise=0, deblur=0, dehalo=0, deblock=0), device="cpu")


def source_of(scene, path, count=FRAMES, rate=25):
    images = [np.rint(scene(number)).clip(0, 255).astype(np.uint8) for number in range(count)]
    ticks = [12800 // rate * number for number in range(count)]
    options = {"crf": "20", "threads": "1"}  # x264 encodes differently with each number of threads
    return write_video(path, ticks, images=images, size=SIZE, options=options, rate=Fraction(rate))


def luma_of(source, model, name="out.mkv", reuse=True):
    video = VideoOptions(reuse=reuse, deinterlace="off")
    result = upscale(source, source.with_name(name), model=model, video=video, encoding=Encoding("ffv1"))
    with av.open(str(result.target)) as container:
        return np.stack(
            [frame.to_ndarray(format="yuv420p")[: 2 * SIZE[0]] for frame in container.decode(video=0)]
        ).astype(np.float32)


@pytest.mark.slow
@pytest.mark.parametrize("name", SCENES)
def test_less_is_computed_and_every_frame_is_as_without_reuse(tmp_path, monkeypatch, model, name):
    source, pixels, double = source_of(SCENES[name][0], tmp_path / "in.mp4"), [], CompactUpscaler.double
    whole = luma_of(source, model, "whole.mkv", reuse=False)

    def counted(upscaler, frame, size):
        pixels.append(frame.luma.size)
        return double(upscaler, frame, size)

    monkeypatch.setattr(CompactUpscaler, "double", counted)
    errors = luma_of(source, model) - whole
    assert sum(pixels) <= SCENES[name][1] * FRAMES * np.prod(SIZE)
    assert max(np.abs(cv2.blur(error, (5, 5))).max() for error in errors) < 4  # a late pointer or flake makes 20
    assert np.abs(errors.mean((1, 2))).max() < 0.15  # a fade that is one frame late makes 0.4


@pytest.mark.slow
def test_a_slow_pan_goes_on_while_a_drawing_is_held(tmp_path, model):
    frames = luma_of(source_of(pan_behind_a_figure_on_twos, tmp_path / "in.mp4"), model)
    assert np.abs(np.diff(frames[:, :60], axis=0)).mean((1, 2)).min() > 0.2


@pytest.mark.parametrize("seed", range(10))
def test_regions_cover_every_active_block_and_stay_in_the_frame(seed):
    draw = np.random.default_rng(seed)
    cells = 2 * draw.integers(60, 120, 2)
    active, covered = draw.random(-(-cells // BLOCK)) < 0.015, np.zeros(cells, bool)
    for outer, inner in choose_active_regions(active, cells):
        covered[inner] = True
        assert all(0 <= a.start <= b.start < b.stop <= a.stop <= n for a, b, n in zip(outer, inner, cells, strict=True))
    assert covered[::BLOCK, ::BLOCK][active].all()
    assert choose_active_regions(np.ones_like(active), cells) is None


def test_a_gpu_computes_the_whole_frame_once_for_all_regions():
    frame, shapes = FrameInput(np.zeros((16, 16)), np.zeros((2, 8, 8))), []

    def double(one):
        shapes.append(one.luma.shape)
        return np.ones((32, 32)), np.ones((2, 16, 16))

    regions = [(np.s_[0:3, 0:3], np.s_[0:2, 0:2]), (np.s_[4:8, 5:8], np.s_[5:8, 6:8])]
    luma, _ = double_regions(double, frame, regions, (np.zeros((32, 32)), np.zeros((2, 16, 16))), is_on_gpu=True)
    assert shapes == [(16, 16)] and luma.sum() == 160 and luma[:8, :8].all() and luma[20:, 24:].all()
