"""Bring a frame of any format to the 4:2:0 planes that the compact network reads, and its result to the output."""

from dataclasses import replace
from typing import cast

import numpy as np
import torch
from numpy.typing import NDArray
from torch.nn import functional as F

from image_core.color import fix_colors
from image_core.images import to_eight_bit
from image_core.options import UpscaleOptions
from image_core.places.degradation import degradation
from image_core.upscaler import Upscaler
from osediff_video.plan import VideoPlan
from osediff_video.restorers.resampling import Layout, layout, resampled
from osediff_video.types import ColorTags, Frame, Planes
from osediff_video.types.color import BT709
from osediff_video.types.planes import CENTER, TOP_LEFT, weighted_sum

Floats = NDArray[np.float32]

FOR_RGB = ColorTags(BT709, BT709, BT709, full_range=False)
"""How RGB frames are converted and converted back; 16 bits and no subsampling lose nothing."""


def planes_of(frame: Frame) -> Planes:
    return frame.planes or Planes.from_rgb(frame.image, 16, FOR_RGB, (1, 1), TOP_LEFT)


def unit_of(planes: Planes) -> int:
    """Return how many code values of these planes make one of 8 bits, which is what the network computes in."""
    return 1 << (planes.bit_depth - 8)


def lanczos(planes: Planes, index: int, target: Layout) -> Floats:
    """Return Y, U or V on another grid, in 8-bit code values."""
    plane, grid = (planes.y, planes.u, planes.v)[index], (planes.subsampling, planes.siting) if index else ()
    return np.divide(resampled(plane, layout(plane.shape, planes.y.shape, *grid), target), unit_of(planes), dtype="f4")


def network_input(planes: Planes) -> tuple[Floats, Floats]:
    """Return luma, padded to multiples of 4, and both chroma planes with centred siting."""
    size = planes.y.shape
    padded = [side + -side % 4 for side in size]
    cells = layout([side // 2 for side in padded], size, (2, 2), CENTER)
    return lanczos(planes, 0, layout(padded, size)), np.stack([lanczos(planes, index, cells) for index in (1, 2)])


def output_frame(frame: Frame, planes: Planes, luma: Floats, chroma: Floats, plan: VideoPlan, model: Upscaler) -> Frame:
    """Return a frame of the output size with the network's result for it. planes: its own, from `planes_of`."""
    size, doubled = (plan.height, plan.width), [2 * side for side in planes.y.shape]
    subsampled = min(planes.subsampling) >= 2
    subsampling, siting = ((2, 2), plan.encoder.siting) if subsampled else (planes.subsampling, planes.siting)
    chroma_shape = [-(-side // step) for side, step in zip(size, subsampling[::-1], strict=True)]
    targets = layout(size, size), *2 * [layout(chroma_shape, size, subsampling, siting)]

    results = [resampled(luma, layout(luma.shape, doubled), targets[0])]
    # the network's chroma would lose what 4:2:2 and 4:4:4 have; and flat chroma, as in black and white, stays flat
    if subsampled and (np.ptp(planes.u) or np.ptp(planes.v)):
        results += [resampled(plane, layout(plane.shape, doubled, (2, 2), CENTER), targets[1]) for plane in chroma]
    if model.options.strength < 1 or model.options.adaptive or model.options.keep_tones or model.color_fix != "none":
        share = share_of(planes, model.options)
        results = [
            adjusted(plane, lanczos(planes, index, targets[index]), share, subsampling if index else (1, 1), model)
            for index, plane in enumerate(results)
        ]
    results += [lanczos(planes, index, targets[index]) for index in range(len(results), 3)]

    y, u, v = (weighted_sum([plane], np.array([unit_of(planes)], float), 0, planes.bit_depth) for plane in results)
    made = Planes(y, u, v, planes.bit_depth, planes.color, subsampling, siting)
    if frame.planes is not None:
        return replace(frame, planes=made)
    return replace(frame, image=to_eight_bit(made.rgb) if frame.image.dtype == np.uint8 else made.rgb)


def share_of(planes: Planes, options: UpscaleOptions) -> torch.Tensor:
    """Return how much of the network's result is used: the strength, by place where it is adaptive."""
    share = torch.full((1, 1, 1, 1), float(options.strength))
    if not options.adaptive:
        return share
    grey = torch.from_numpy(planes.y / np.float32(127.5 * unit_of(planes)) - 1)
    return share * degradation(grey.expand(1, 3, -1, -1))


def adjusted(plane: Floats, reference: Floats, share: torch.Tensor, step: tuple[int, int], model: Upscaler) -> Floats:
    """Apply the strength and the colour fix to one plane. reference: its Lanczos. step: its subsampling."""
    result, plain = (torch.from_numpy(values)[None, None] / 127.5 - 1 for values in (plane, reference))
    result = torch.lerp(plain, result, F.interpolate(share, plane.shape, mode="bilinear"))
    if model.color_fix != "none" or model.options.keep_tones:
        # both are defined in luma pixels
        result, plain = (F.interpolate(values, scale_factor=step[::-1]) for values in (result, plain))
        result = F.avg_pool2d(fix_colors(result, plain, model.color_fix, None, model.options.keep_tones), step[::-1])
    return cast(Floats, ((result[0, 0] + 1) * 127.5).numpy())
