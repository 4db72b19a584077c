"""Upscale with an RGB network of a fixed scale: run it, resize to the output, apply the strength and the colour fix."""

from collections.abc import Callable
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING

from image_core.arrays.color import fix_colors
from image_core.arrays.filters import resample_bicubic
from image_core.arrays.placement import Device, copy_array, get_device, make_contiguous, make_zeros, move
from image_core.arrays.steps import run_without_graphs
from image_core.device.memory import SMALLEST_TILE_PX, Workload
from image_core.engines.interface import ImageNetwork, Progress
from image_core.errors import numbering_from
from image_core.images import ImageArray, Region, Values, scale_region
from image_core.networks.local_strength.degradation import map_strength
from image_core.upscalers.arrays import pull_back, quantize, upsample
from image_core.upscalers.interface import Batch, Prediction, Request, Size, Upscaler

if TYPE_CHECKING:
    from torch import Tensor

STRIP_PX = 1 << 25
"""Pixels of a network's result that are held at once, if it is reduced afterwards: 1080p at x4 is one strip."""

STRIP_MARGIN_PX = 32
"""Source rows above and below a strip that are computed and cut off."""


def upscale_directly(
    upscaler: Upscaler, batch: Batch, network: "Callable[[Tensor], Tensor]", scale: int
) -> list[Prediction]:
    """Implement `forward`. network: from (1, 3, H, W) in [0, 1] to the same, `scale` times as large, in float32."""
    from image_core.engines.torch import run_image_network

    run = partial(run_image_network, network, scale, upscaler.planner.device)
    return upscale_batch(upscaler, batch, ImageNetwork(run, scale))


def upscale_batch(upscaler: Upscaler, batch: Batch, network: ImageNetwork) -> list[Prediction]:
    """Implement `forward` with an engine's network."""

    def upscale(request: Request) -> ImageArray:
        if request.regions:
            return run_without_graphs(upscale_regions, upscaler, batch, network, request)
        return upscale_whole(upscaler, batch, network, request)

    return predict_each(batch, upscale)


def predict_each(batch: Batch, upscale: Callable[[Request], ImageArray]) -> list[Prediction]:
    """Upscale one request after another. Raises NotFiniteError with the index of the request."""
    predictions = []
    for index, request in enumerate(batch.requests):
        with numbering_from(index):
            predictions.append(Prediction(upscale(request)))
    return predictions


def upscale_whole(upscaler: Upscaler, batch: Batch, network: ImageNetwork, request: Request) -> ImageArray:
    source = read_source(request, upscaler.find_array_device(batch.size, batch.workload))
    tiles = choose_tiles(upscaler, batch.workload, network.scale)

    def run(image: Values, progress: Progress) -> Values:
        return network.run(image, *tiles, progress)

    height, width = (network.scale * side for side in source.shape[:2])
    if get_device(source) is None and height * width > STRIP_PX and batch.size[1] < width:
        result = run_in_strips(run, network.scale, source, batch.size[1], upscaler.progress)
    else:
        result = run(source, upscaler.progress)
    return finish_whole(upscaler, batch.size, request, result)


def run_in_strips(
    run: Callable[[Values, Progress], Values], scale: int, source: Values, width: int, progress: Progress
) -> Values:
    """Return a network's result with its rows resized to a width. A camera's photograph at x4 would take gigabytes."""
    count = -(-len(source) * source.shape[1] * scale**2 // STRIP_PX)
    edges = [len(source) * number // count for number in range(count + 1)]
    result = make_zeros((scale * len(source), width, 3), "float32", None)

    def advance(number: int, share: float) -> None:
        progress((number + share) / count)

    for number, (top, bottom) in enumerate(pairwise(edges)):
        above = min(top, STRIP_MARGIN_PX)
        strip = source[top - above : bottom + STRIP_MARGIN_PX]
        rows = result[scale * top : scale * bottom]
        kept = slice(scale * above, scale * above + len(rows))
        rows[...] = resample_bicubic(run(strip, partial(advance, number))[kept], rows.shape[:2])
    return result


def read_source(request: Request, device: Device) -> Values:
    return upsample(move(request.image, device), (len(request.image), request.image.shape[1]))


def choose_tiles(upscaler: Upscaler, workload: Workload, scale: int) -> tuple[int, int]:
    """Return the side and the overlap of tiles, in pixels of a network's input."""
    return (workload.tile_px or SMALLEST_TILE_PX) // scale, max(1, upscaler.options.tile_overlap_px // scale)


def finish_whole(upscaler: Upscaler, size: Size, request: Request, result: Values) -> ImageArray:
    """Resize a network's result to the output, and apply the strength and the colour fix."""
    image, options = request.image, upscaler.options
    if result.shape[:2] != size:
        result = resample_bicubic(result, size).clip(-1, 1)
    if upscaler.adjusts_output or options.base_strength < 1:
        result = make_contiguous(result)
        reference = upsample(move(image, get_device(result)), size)
        if options.adaptive or options.base_strength < 1:
            pull_back(result, reference, 1 - map_strength(image, options))
        fix_colors(result, reference, upscaler.color_fix, options.keep_tones, request.color_stats)
    return quantize(result, request.white)


def upscale_regions(upscaler: Upscaler, batch: Batch, network: ImageNetwork, request: Request) -> ImageArray:
    """Compute the request's regions alone; the rest is black."""
    size = request.image.shape[:2]
    device = upscaler.find_array_device(batch.size, batch.workload)
    result = make_zeros((*batch.size, 3), "uint16" if batch.white > 255 else "uint8", device)
    for region in request.regions:
        window = widen_region(region, size) if upscaler.is_on_gpu else region
        inner, outer = (scale_region(one, size, batch.size) for one in (region, window))
        crop = Request(copy_array(request.image[window]), deep=request.deep)
        made = upscale_whole(upscaler, Batch([crop], result[outer].shape[:2], batch.workload), network, crop)
        part = tuple(slice(a.start - b.start, a.stop - b.start) for a, b in zip(inner, outer, strict=True))
        result[inner] = move(made[part], device)
    return result


def widen_region(region: Region, size: Size) -> Region:
    """Grow each side to a multiple of a quarter of the image's: a GPU compiles or tunes for every new shape."""
    parts = []
    for part, side in zip(region, size, strict=True):
        quarter = 4 * -(-side // 16)
        length = min(side, -((part.start - part.stop) // quarter) * quarter)
        parts.append(slice(start := min(part.start, side - length), start + length))
    return parts[0], parts[1]
