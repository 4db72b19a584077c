"""Images moved along a motion and mixed into others, with the kernel and without."""

import tracemalloc

import cv2
import numpy as np
import pytest

from image_core.images import strips
from osediff_video.temporal import moving
from osediff_video.temporal.blend import PixelBlend
from osediff_video.temporal.flow import Motion, resize_motion, warp

HALF = PixelBlend.of(0.7, generative=False)


@pytest.mark.parametrize("with_kernel", [True, False])
@pytest.mark.parametrize("channels", [(), (3,)])
def test_an_image_is_moved_and_mixed_as_a_whole_would_be(monkeypatch, with_kernel, channels):
    """Over the edges, from a coarse motion, in strips that nobody sees, and without a second image in memory."""
    if not with_kernel:
        monkeypatch.setattr(moving, "shared_binding", lambda: None)
    elif moving.shared_binding() is None:
        pytest.skip("no library was built for this processor")
    draw, size, coarse = np.random.default_rng(3), (751, 1333), (188, 333)
    noise = (draw.uniform(0, 255, (*size, *channels)).astype(np.float32) for _ in range(2))
    other, image = (cv2.GaussianBlur(one, (0, 0), 1.5) for one in noise)
    motion = Motion(draw.normal(0, 9, (*coarse, 2)).astype(np.float32), draw.random(coarse).astype(np.float32))
    large, mixed = resize_motion(motion, *size), np.empty_like(image)
    share = np.float32(0.6) * large.confidence
    whole = cv2.blendLinear(other, warp(image, large.flow), 1 - share, share)
    course = moving.WarpMixer(motion, *size, 0.6)
    tracemalloc.start()
    for rows in strips(*size):
        course.mix(image, other[rows], rows, mixed[rows])
    most = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert np.abs(mixed - whole).max() < 0.05
    assert most < 0.5 * image.nbytes


@pytest.mark.parametrize("with_kernel", [True, False])
def test_a_mixture_stays_within_its_limit(monkeypatch, with_kernel):
    if not with_kernel:
        monkeypatch.setattr(moving, "shared_binding", lambda: None)
    other, image = np.random.default_rng(3).uniform(0, 255, (2, 24, 70, 3)).astype(np.float32)
    motion = Motion(np.full((24, 70, 2), 0.3, np.float32), np.ones((24, 70), np.float32))
    free, limited = np.empty((2, *image.shape), np.float32)
    moving.WarpMixer(motion, 24, 70, 0.6).mix(image, other, slice(0, 24), free)
    moving.WarpMixer(motion, 24, 70, 0.6, limit=20).mix(image, other, slice(0, 24), limited)
    assert np.abs(free - other).max() > 100
    assert np.allclose(limited, np.clip(free, other - 20, other + 20), atol=1e-3)


def test_images_may_lie_in_memory_in_any_order():
    draw = np.random.default_rng(3)
    current, previous = draw.integers(0, 256, (2, 40, 60, 3), np.uint8)
    still = Motion(np.zeros((10, 15, 2), np.float32), np.ones((10, 15), np.float32))
    expected = HALF.mixed(current, previous.astype(np.float32), still)
    turned = (np.asfortranarray(image) for image in (current, previous.astype(np.float32)))
    assert np.array_equal(HALF.mixed(*turned, still), expected)


@pytest.mark.parametrize("far", [np.nan, np.inf, -np.inf, 1e30, -1e30])
def test_a_motion_that_leads_nowhere_reads_nothing_beside_the_image(far):
    image = np.full((9, 11, 3), 7, np.float32)
    flow, result = np.full((9, 11, 2), far, np.float32), np.empty_like(image)
    course = moving.WarpMixer(Motion(flow, np.ones((9, 11), np.float32)), 9, 11)
    course.mix(image, image, slice(0, 9), result)
    assert np.allclose(result, 7)
