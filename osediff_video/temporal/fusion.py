"""Compute a multi-frame super-resolution estimate of the luma, recursively over the frames of a scene.

The estimate of a shot's luma is carried along the motion and corrected by what it lacks to explain the new frame when
it is made small again: the back-projection of Irani and Peleg 1991, as a recursion, with filters that were learnt.
"""

from collections.abc import Sequence
from typing import NamedTuple

import torch
from torch import Tensor

from image_core.images import crop, pad_to_multiple
from image_core.kinds import Hold
from osediff_video.temporal.fusion_network import GATE_PX, REACH, REMEMBERED, FusionNetwork
from osediff_video.temporal.planes import by_area, moved, moved_into, resized

VERSION = "5"
"""Counted up when a change of the fusion or its weights changes images: an unfinished job says so when it goes on."""

MOST_PX = 1920 * 1088
"""How much the network looks at at once."""

MOST_SCALE = 4
"""Frames tell of nothing finer than this part of their pixels."""

TEXTURED_SCALE, TEXTURED_GAIN = 2, 2.5
"""The low-band hold acts only up to this scale, and more firmly: above it the estimate would erase texture."""

SETTLING = 0.9
"""Decay of the motion activity per frame. Below 0.5 the estimate fades to bicubic: static frames add no information,
and filtering the same detail again and again draws a pattern into it."""


class Estimate(NamedTuple):
    """Hold what is known of a shot.

    luma: (B, 1, H, W), 0 to 255. memory: the network's. activity: as in `Clues`, of late.
    shown: like luma; what is added to the plain enlargement for a model, which sharpens by itself. None is nothing.
    held: (B, 1, H/8, W/8), 0 to 1; how far the luma of that model's image gives way to this one. None is not at all.
    """

    luma: Tensor
    memory: Tensor
    activity: Tensor
    shown: Tensor | None = None
    held: Tensor | None = None


def initial_estimate(plain: Tensor) -> Estimate:
    """Return the estimate where a shot begins. plain: the luma of the frame, enlarged by itself."""
    batch, _, height, width = plain.shape
    memory = plain.new_zeros(batch, REMEMBERED, -(-height // GATE_PX), -(-width // GATE_PX))
    return Estimate(plain, memory, plain.new_zeros(()))


def carried(
    network: FusionNetwork,
    last: Estimate,
    plain: Tensor,
    motion: Tensor,
    levels: Tensor,
    signs: Tensor,
    activity: Tensor,
) -> Estimate:
    """Return the estimate after one more frame. motion, levels, signs, activity: its `Clues`, as planes."""
    height, width = plain.shape[2:]
    activity, motion = torch.maximum(activity, SETTLING * last.activity), motion.clone()
    motion[:, 2:] *= (2 * activity).clamp(max=1)
    luma, levels = moved_into(plain, last.luma, motion), levels.clone()
    levels[:, :1] -= by_area(luma, levels.shape[2:])
    known, shown, held, memory = in_bands(
        network,
        pad_to_multiple(luma - plain, GATE_PX),
        pad_to_multiple(resized(levels * motion[:, 3:], (-(-height // 2), -(-width // 2))), GATE_PX // 2),
        by_area(signs, last.memory.shape[2:]),
        moved(last.memory, motion, "bilinear"),
    )
    luma, trust = crop(known, height, width).add_(plain).clamp_(0, 255), by_area(motion[:, 3:], held.shape[2:])
    return Estimate(luma, memory, activity, crop(shown, height, width), held * trust)


def hold_for(hold: Hold, estimate: Estimate, source_size: Sequence[int]) -> tuple[Tensor, Tensor] | None:
    """Return the luma that a model's result is pulled towards, and how far; None where it is not."""
    if estimate.held is None or hold == "none":
        return None
    if hold == "full":
        return estimate.luma, estimate.held
    size = [min(side, TEXTURED_SCALE * low) for side, low in zip(estimate.luma.shape[2:], source_size, strict=True)]
    return by_area(estimate.luma, size), (TEXTURED_GAIN * estimate.held).clamp(max=1)


def towards(known: Tensor, held: Tensor, made: Tensor) -> Tensor:
    """Return by how much the luma that a model has made changes. known, held: see `hold_for`."""
    return (known - by_area(made, known.shape[2:])).mul_(resized(held, known.shape[2:]))


def in_bands(network: FusionNetwork, *given: Tensor) -> Sequence[Tensor]:
    """Return what the network makes of planes; of large ones some rows at a time, for their memory."""
    height, width = given[-1].shape[2:]
    rows, bands = max(REACH, MOST_PX // (width * GATE_PX**2)), []
    if height <= rows:
        return network(*given)

    def between(first: int, last: int, of: int, planes: Sequence[Tensor]) -> list[Tensor]:
        return [plane.unflatten(2, (of, -1))[:, :, first:last].flatten(2, 3) for plane in planes]

    for top in range(0, height, rows):
        first, last = max(0, top - REACH), min(height, top + rows + REACH)
        made = network(*between(first, last, height, given))
        bands.append(between(top - first, top - first + rows, last - first, made))
    return [torch.cat(parts, 2) for parts in zip(*bands, strict=True)]
