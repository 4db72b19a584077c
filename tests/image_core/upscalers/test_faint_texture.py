"""Faint texture that the restoration has removed from a video comes back."""

import numpy as np

from image_core.upscalers.faint_texture import find_texture, read_lumas
from image_core.upscalers.interface import Request
from osediff_video import UpscaleOptions, load_upscaler
from tests.support.community_models import compact, write_model


def test_faint_texture_comes_back_unless_the_source_is_noisy():
    source = np.random.default_rng(0).integers(98, 103, (32, 48, 1), np.uint8).repeat(3, 2)
    lumas = read_lumas(source, np.full((64, 96, 3), 100, np.uint8))
    kept, removed = (find_texture(*lumas, denoise).std() for denoise in (0.05, 0.4))
    assert 0.3 < kept < source.std() and removed == 0


def test_a_chain_puts_it_where_the_source_had_it(tmp_path):
    model = write_model(tmp_path / "model.safetensors", compact())
    chain = load_upscaler(str(model), UpscaleOptions(prefilter="lite-x2", denoise=0.05))
    source = np.random.default_rng(0).integers(98, 103, (32, 48, 1), np.uint8).repeat(3, 2)
    start = np.full((64, 96, 3), 100, np.uint8)
    drawn = np.full((128, 192, 3), 100, np.uint8)
    result = chain.combine(Request(source, start=start, is_multi_frame=True, deep=True), drawn)
    reduced = result.reshape(32, 4, 48, 4, 3).mean((1, 3))
    assert reduced[source == 102].min() > reduced[source == 98].mean()
