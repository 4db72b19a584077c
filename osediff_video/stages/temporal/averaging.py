"""Average planes along the optical flow between two key frames.

A sweep from each key frame carries a running mean from frame to frame, and the two means are joined.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from image_core.arrays.expression import Expression, read_plane
from image_core.arrays.filters import stretch
from image_core.images import Values
from osediff_video.flow.warp import Flow, resize_to_blocks, warp, warp_blocks
from osediff_video.stages.temporal.links import Link, Links

OWN_WEIGHT = 0.2
"""Times 1 - strength: the weight of a frame between key frames, which weigh 1. An equal mean would make streaks."""

MIN_WEIGHT = 1e-6


class Step(NamedTuple):
    """Carry a running mean on to the next frame. All is on the grid of `Link`.

    share: of the warped mean; the rest is the frame's own. weight: of the new mean.
    """

    flow: Flow
    share: Values
    weight: Values


class Sweeps(NamedTuple):
    """Hold the steps to each frame between two key frames. later_share: of the backward sweep, in forward order."""

    forward: list[Step]
    backward: list[Step]
    later_share: list[Values]


def plan_sweep(links: Sequence[Link], computed: Sequence[bool], strength: float) -> list[Step]:
    """Return the steps from a key frame, with weights that fall linearly to 0 at the next.

    links: from each frame to the one before it in the sweep. computed: whether the model has computed each.
    """
    memory = 1 - (1 - strength) ** 4
    own_weight = OWN_WEIGHT * (1 - strength)
    steps = []
    weight = np.ones_like(links[0].agreement)
    for place, (link, is_computed) in enumerate(zip(links, computed, strict=True)):
        remaining = len(links) - place
        decay = memory * remaining / (remaining + 1)
        carried = warp(weight, link.flow, cv2.INTER_LINEAR) * link.confidence * decay
        weight = carried + own_weight * is_computed
        # where the model has computed nothing, even torn detail is better than none
        share = carried / weight if is_computed else link.coverage
        steps.append(Step(link.flow, share, weight))
    return steps


def plan_sweeps(links: Sequence[Links], computed: Sequence[bool], strength: float) -> Sweeps:
    """Plan a group. links: of all its frames but the first. computed: for the frames between the key frames."""
    forward = plan_sweep([pair.to_previous for pair in links[:-1]], computed, strength)
    backward = plan_sweep([pair.from_previous for pair in links[:0:-1]], computed[::-1], strength)
    later_share = [
        (later.weight + MIN_WEIGHT) / (earlier.weight + later.weight + 2 * MIN_WEIGHT)
        for earlier, later in zip(forward, backward[::-1], strict=True)
    ]
    return Sweeps(forward, backward, later_share)


def mix_warped(mean: Values, own: Values, flow: Flow, share: Values) -> Values:
    """Return a plane of any size with a share of the warped mean."""
    change = warp_blocks(mean, resize_to_blocks([*cv2.split(flow), np.ones_like(share)], own.shape), own)
    # a share for each block would show as a grid
    return (read_mask(share, own) * change + own).compute(out=change)


def sweep_planes(planes: Sequence[Values], steps: Sequence[Step]) -> Iterator[Values]:
    mean = planes[0]
    for own, step in zip(planes[1:-1], steps, strict=True):
        mean = mix_warped(mean, own, step.flow, step.share)
        yield mean


def average_planes(planes: Sequence[Values], sweeps: Sweeps) -> Iterator[Values]:
    """Yield the mean for each plane but the first and the last."""
    backward = list(sweep_planes(planes[::-1], sweeps.backward))
    for earlier, share in zip(sweep_planes(planes, sweeps.forward), sweeps.later_share, strict=True):
        later = backward.pop()
        yield ((read_plane(later) - earlier) * read_mask(share, later) + earlier).compute(out=later)


def read_mask(mask: Values, plane: Values) -> Expression:
    return read_plane(mask) if mask.shape == plane.shape else stretch(mask, plane.shape)
