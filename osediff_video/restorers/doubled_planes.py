"""Bring a frame of any format to the 4:2:0 planes that the compact network reads, and its result to the output."""

from dataclasses import replace
from typing import cast

import numpy as np
import torch
from numpy.typing import NDArray
from torch.nn import functional as F

from image_core.color import fix_colors
from image_core.images import to_eight_bit
from image_core.places.degradation import degradation
from image_core.upscaler import Upscaler
from osediff_video.plan import VideoPlan
from osediff_video.restorers.resampling import layout, resampled
from osediff_video.types import ColorTags, Frame, Planes
from osediff_video.types.color import BT709
from osediff_video.types.planes import CENTER, TOP_LEFT, weighted_sum

Floats = NDArray[np.float32]

FOR_RGB = ColorTags(BT709, BT709, BT709, full_range=False)
"""How RGB frames are converted and converted back; 16 bits and no subsampling lose nothing."""


def planes_of(frame: Frame) -> Planes:
    return frame.planes or Planes.from_rgb(frame.image, 16, FOR_RGB, (1, 1), TOP_LEFT)


def network_input(planes: Planes) -> tuple[Floats, Floats]:
    """Return luma, padded to multiples of 4, and both chroma planes with centred siting, in 8-bit code values."""
    size, unit = planes.y.shape, np.float32(1 << (planes.bit_depth - 8))
    luma = np.pad(planes.y, [(0, -side % 4) for side in size], "edge") / unit
    source = layout(planes.u.shape, size, planes.subsampling, planes.siting)
    target = layout([side // 2 for side in luma.shape], size, (2, 2), CENTER)
    return luma, np.stack([resampled(plane, source, target) for plane in (planes.u, planes.v)]) / unit


def output_frame(frame: Frame, planes: Planes, luma: Floats, chroma: Floats, plan: VideoPlan, model: Upscaler) -> Frame:
    """Return a frame of the output size with the network's result for it. planes: its own, from `planes_of`."""
    size, doubled, unit = (plan.height, plan.width), [2 * side for side in planes.y.shape], 1 << (planes.bit_depth - 8)
    # the network's chroma would lose what 4:2:2 and 4:4:4 have; and what is flat, as in black and white, stays so
    restores_chroma = min(planes.subsampling) >= 2 and bool(np.ptp(planes.u) or np.ptp(planes.v))
    subsampling, siting = planes.subsampling, planes.siting
    if min(subsampling) >= 2:
        subsampling, siting = (2, 2), plan.encoder.siting
    luma_layout = layout(size, size)
    chroma_layout = layout(
        [-(-side // step) for side, step in zip(size, subsampling[::-1], strict=True)], size, subsampling, siting
    )

    def lanczos(index: int) -> Floats:
        plane = (planes.y, planes.u, planes.v)[index]
        grid = (planes.subsampling, planes.siting) if index else ()
        return (
            resampled(plane, layout(plane.shape, planes.y.shape, *grid), chroma_layout if index else luma_layout) / unit
        )

    results = [resampled(luma, layout(luma.shape, doubled), luma_layout)]
    if restores_chroma:
        results += [resampled(plane, layout(plane.shape, doubled, (2, 2), CENTER), chroma_layout) for plane in chroma]
    options = model.options
    if options.strength < 1 or options.adaptive or options.keep_tones or model.color_fix != "none":
        share = torch.tensor(options.strength).view(1, 1, 1, 1)
        if options.adaptive:
            share = share * degradation(torch.from_numpy(planes.y / np.float32(127.5 * unit) - 1).expand(1, 3, -1, -1))
        results = [
            adjusted(plane, lanczos(index), share, subsampling if index else (1, 1), model)
            for index, plane in enumerate(results)
        ]
    results += [lanczos(index) for index in range(len(results), 3)]
    y, u, v = (weighted_sum([plane], np.array([unit], float), 0, planes.bit_depth) for plane in results)
    made = Planes(y, u, v, planes.bit_depth, planes.color, subsampling, siting)
    if frame.planes is not None:
        return replace(frame, planes=made)
    return replace(frame, image=to_eight_bit(made.rgb) if frame.image.dtype == np.uint8 else made.rgb)


def adjusted(plane: Floats, reference: Floats, share: torch.Tensor, step: tuple[int, int], model: Upscaler) -> Floats:
    """Apply the strength and the colour fix to one plane. reference: its Lanczos. step: its subsampling."""
    result, plain = (torch.from_numpy(values)[None, None] / 127.5 - 1 for values in (plane, reference))
    result = torch.lerp(plain, result, F.interpolate(share, plane.shape, mode="bilinear"))
    if model.color_fix != "none" or model.options.keep_tones:
        # both are defined in luma pixels
        result, plain = (F.interpolate(values, scale_factor=step[::-1]) for values in (result, plain))
        result = F.avg_pool2d(fix_colors(result, plain, model.color_fix, None, model.options.keep_tones), step[::-1])
    return cast(Floats, ((result[0, 0] + 1) * 127.5).numpy())
