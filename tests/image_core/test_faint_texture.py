"""Faint texture that the restoration has removed from a video comes back."""

import numpy as np

from image_core.upscalers.faint_texture import find_texture, read_lumas


def test_faint_texture_comes_back_unless_the_source_is_noisy():
    source = np.random.default_rng(0).integers(98, 103, (32, 48, 1), np.uint8).repeat(3, 2)
    lumas = read_lumas(source, np.full((64, 96, 3), 100, np.uint8))
    kept, removed = (find_texture(*lumas, denoise).std() for denoise in (0.05, 0.4))
    assert 0.3 < kept < source.std() and removed == 0
