"""Finish a generator's result: keep a share of its start, protect small text and faces, and fix its colours."""

from typing import NamedTuple

import numpy as np

from image_core.arrays.color import ColorStats, fix_colors
from image_core.arrays.placement import copy_array, get_device, make_contiguous, may_have_any, move
from image_core.arrays.steps import run_step
from image_core.images import ImageArray, Values
from image_core.networks.local_strength.detectors import find_fragile_detail
from image_core.networks.local_strength.structure import weigh_noise
from image_core.upscalers.arrays import pull_back, quantize, upsample
from image_core.upscalers.batch import Request


class Reference(NamedTuple):
    """Hold what a result is mixed and compared with.

    start: the upsampled input of the generator. start_share: how much of it the result gets; None is nothing.
    fragile: see `find_fragile_detail`. source: gives small text and colours, if the start does not.
    noisiness: of the source, from 0 to 1.
    """

    start: Values
    start_share: np.float32 | None
    fragile: Values | None
    source: ImageArray | None
    noisiness: float
    color_stats: ColorStats | None


def make_reference(request: Request, start: Values, protects_detail: bool) -> Reference:
    start_share = np.float32(1 - request.generator_share) if request.generator_share < 1 else None
    fragile = run_step(get_device(start), find_fragile_detail, request.image) if protects_detail else None
    has_redrawn_text = request.start is not None and not request.is_multi_frame
    source = request.image if has_redrawn_text else None
    return Reference(start, start_share, fragile, source, weigh_noise(request.noise), request.color_stats)


def finish_image(decoded: Values, reference: Reference, color_fix: str, keeps_tones: bool) -> Values:
    """Return a decoded image at the size of its start, with all corrections. Overwrites `decoded`."""
    start = reference.start
    size = len(start), start.shape[1]
    result = make_contiguous(decoded[: size[0], : size[1]])
    if reference.start_share is not None:
        pull_back(result, start, reference.start_share)
    fragile = reference.fragile if reference.fragile is not None and may_have_any(reference.fragile) else None
    is_fixed = color_fix != "none" or keeps_tones
    if fragile is None and not is_fixed:
        return result
    bicubic = start if reference.source is None else upsample(move(reference.source, get_device(start)), size)
    if fragile is not None:
        plain = bicubic
        if reference.noisiness:  # bicubic would be a patch of noise
            plain = copy_array(bicubic) if is_fixed else bicubic
            pull_back(plain, start, reference.noisiness)
        pull_back(result, plain, fragile)
    fix_colors(result, bicubic, color_fix, keeps_tones, reference.color_stats)
    return result


def finish_and_round(
    decoded: Values, reference: Reference, color_fix: str, keeps_tones: bool, white: int
) -> ImageArray:
    return quantize(finish_image(decoded, reference, color_fix, keeps_tones), white)
