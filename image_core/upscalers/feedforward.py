"""Upscale with a Compact or a SPAN that runs wholly on the kernel. Needs no torch."""

from collections.abc import Callable
from itertools import pairwise, product

import numpy as np

from image_core.backends.kernel.binding import Floats
from image_core.backends.kernel.feedforward import Feedforward
from image_core.backends.kernel.resampling import bicubic
from image_core.compact.images import adaptive_share, code_values
from image_core.device.memory import SMALLEST_TILE_PX
from image_core.upscalers.arrays import check_finite, fix_colors, pull_back, quantized, upsampled
from image_core.upscalers.interface import Batch, Prediction, Request, Upscaler


def upscale_on_kernel(model: Upscaler, network: Feedforward, batch: Batch, request: Request) -> Prediction:
    """Run the network, resize its result to the output, and apply the strength and the colour fix."""
    image, size, options = request.image, batch.size, model.options
    tile, overlap = (
        px // network.scale for px in (batch.workload.tile_px or SMALLEST_TILE_PX, options.tile_overlap_px)
    )
    result = in_tiles(network, upsampled(image, (len(image), image.shape[1])), tile, max(1, overlap), model.progress)
    check_finite(result)
    if result.shape[:2] != size:
        result = bicubic(result, size).clip(-1, 1)
    if options.strength < 1 or model.adjusts_output:
        reference = upsampled(image, size)
        share = np.float32(options.strength) * (adaptive_share(code_values(image), size) if options.adaptive else 1)
        pull_back(result, reference, np.broadcast_to(1 - share, size))
        fix_colors(result, reference, model.color_fix, options.keep_tones, request.color_stats)
    return Prediction(quantized(result, batch.white))


def in_tiles(network: Feedforward, image: Floats, tile: int, margin: int, progress: Callable[[float], None]) -> Floats:
    """Apply the network to equal tiles, each with a margin that is cut off. All sizes are in source pixels."""
    counts = [1 if side <= tile else -(-side // max(margin, tile - 2 * margin)) for side in image.shape[:2]]
    if counts == [1, 1]:
        result = network(image)
        progress(1.0)
        return result
    scale = network.scale
    result = np.empty((scale * len(image), scale * image.shape[1], 3), np.float32)
    spans = [pairwise(np.arange(count + 1) * side // count) for side, count in zip(image.shape, counts, strict=False)]
    for done, ((top, bottom), (left, right)) in enumerate(product(*spans), 1):
        above, before = min(top, margin), min(left, margin)
        made = network(image[top - above : bottom + margin, left - before : right + margin])
        place = result[scale * top : scale * bottom, scale * left : scale * right]
        place[...] = made[scale * above :, scale * before :][: len(place), : place.shape[1]]
        progress(done / (counts[0] * counts[1]))
    return result
