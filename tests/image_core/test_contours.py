"""In a video, a cascade's generator counts on clear contours only."""

import numpy as np

from image_core.images import resize_bicubic
from image_core.upscalers.arrays import upsample
from image_core.upscalers.contours import LEAST_SHARE, keep_contours


def mix(source, restored, denoise, change):
    """Return what is added to the start, in 8-bit code values, if the generator adds `change` everywhere."""
    start = upsample(restored, (128, 192))
    keep_contours(source, restored, denoise, result := start + change / 127.5, start)
    return 127.5 * (result - start)[..., 0]


def test_an_edge_gets_all_and_irregular_texture_little():
    source = np.full((32, 48, 3), 60, np.uint8)
    source[:, 10:] = 160
    source[:, 28:] = np.random.default_rng(0).integers(120, 200, (32, 20, 1))
    share = mix(source, resize_bicubic(source, 64, 96), 1, 10) / 10
    assert share[:, 38:42].min() > 0.99 and np.allclose(share[:, 70:80], LEAST_SHARE, atol=0.01)
    assert share[:, 120:].mean() < 0.45


def test_faint_texture_comes_back_unless_the_source_is_noisy():
    source = np.random.default_rng(0).integers(98, 103, (32, 48, 1), np.uint8).repeat(3, 2)
    kept, removed = (mix(source, np.full((64, 96, 3), 100, np.uint8), denoise, 0).std() for denoise in (0.05, 0.4))
    assert 0.3 < kept < source.std() and removed == 0
