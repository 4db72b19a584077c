"""Run recipes with a `[data.pool]`. Their pairs were once stored in advance, and are now made as they are needed."""

import logging
from dataclasses import replace

import cv2
import numpy as np

from image_core.errors import RecipeError
from image_core.images import resize_bicubic, to_tensor
from train.data.contours import contour_page, with_contours
from train.data.damage import KINDS, MATERIALS, damage, jpeg
from train.data.files import find_sources
from train.data.samples import Sample, Samples, random_crop, vary_colors
from train.settings.data import DataConfig

NOTE = "note: the pool of pairs is retired; they are made during training, without fused or interlaced frames"
LEAST_SIDE_PX = 128
"""Of what is degraded: encoders refuse tiny frames."""


class PoolSamples(Samples):
    """Degrade photographs, pages and overlays in the shares of `data.pool`. Raises RecipeError."""

    def __init__(self, data: DataConfig, seed: int, length: int) -> None:
        for kind in data.pool.mixture.keys() - KINDS:
            raise RecipeError(f"data.pool.mixture: unknown kind {kind!r}; expected {', '.join(KINDS)}")
        logging.getLogger(__name__).error(NOTE)  # the command hides the warnings of libraries
        self.crop_px = data.crop_px
        super().__init__(find_sources(data)[0], replace(data, crop_px=max(data.crop_px, LEAST_SIDE_PX)), seed, length)

    def __getitem__(self, index: int) -> Sample[str]:
        rng, pool, side = np.random.default_rng((self.seed, index)), self.config.pool, self.config.crop_px
        share = rng.random()
        high = contour_page(side, rng, pool.lattices) if share < pool.page_share else self.draw(index, 1, rng)[1][0]
        if 0 <= share - pool.page_share < pool.overlay_share:
            high = with_contours(np.array(high), rng, int(rng.integers(1, 5)), pool.lattices)
        high = np.rot90(high[:, :: rng.choice((1, -1))], int(rng.integers(4)))
        high = np.ascontiguousarray(vary_colors(high, rng) if pool.recoloured or pool.squeezed else high)
        kind = str(rng.choice(list(pool.mixture), p=list(pool.mixture.values())))
        scale = 2 if kind in MATERIALS and rng.random() < pool.half else 4
        is_drawn = share < pool.page_share + pool.overlay_share
        if rng.random() < (pool.stored if is_drawn else pool.untouched):
            low = np.asarray(cv2.resize(high, (side // scale,) * 2, interpolation=cv2.INTER_AREA), np.uint8)
            low = jpeg(low, (65, 98), rng) if is_drawn else low
        else:
            low = damage(high, kind, scale, rng)
        pair = random_crop(np.stack([resize_bicubic(low, side, side), high]).astype(np.uint8), self.crop_px, rng)
        start, truth = to_tensor(list(pair)).split(1)
        return Sample(start, truth, "")


if __name__ == "__main__":
    print(NOTE)
