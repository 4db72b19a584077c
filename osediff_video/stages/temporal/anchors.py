"""Choose the frames that the model computes for `--detail-every`, from what the temporal filter can reach."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from image_core.images import Values
from osediff_video.flow.warp import warp
from osediff_video.stages.temporal.links import ERROR_PX, NOISE_PX, Link, Links, smooth
from osediff_video.stages.upscale.anchors import Anchors, Between, mark_anchor
from osediff_video.stages.upscale.groups import Drawing
from osediff_video.types import Frame

MAX_ERROR = 24
"""The most by which any place may differ from both warped anchors, in 8-bit code values."""

PATCH_BLOCKS = 5
MAX_IN_PATCH = 0.8
MAX_IN_FRAME = 0.035
"""So much of any square of blocks, and of the whole frame, may be visible in neither anchor."""


class LinkedAnchors(Anchors):
    """Follow `LinkFrames`. With `auto`, a frame becomes an anchor if the anchors around it leave a patch uncovered."""

    matches_pictures = False

    def mark_drawings(self, drawings: Sequence[Drawing]) -> list[Frame]:
        last = len(drawings) - 1
        if self.adapts and last > 1:
            uncovered = find_uncovered([drawing[0].side[Links] for drawing in drawings[1:]])
            if uncovered:
                middle = uncovered[len(uncovered) // 2]
                return self.mark_drawings(drawings[: middle + 1]) + self.mark_drawings(drawings[middle:])
        skipped = [frame.with_side(Between(place / last)) for place in range(1, last) for frame in drawings[place]]
        return skipped + mark_anchor(drawings[-1])


class Reach(NamedTuple):
    """Say how well an anchor shows a frame.

    visible: from 0 to 1, where the chain of links is unbroken.
    error: of the warped source, in 8-bit code values. Small errors of the flow add up along that chain.
    """

    visible: Values
    error: Values


def find_uncovered(links: Sequence[Links]) -> list[int]:
    """Return the places of the frames between two anchors of which a visible part is in neither."""
    lumas = [links[0].previous_luma, *(pair.luma for pair in links)]
    earlier = trace_anchor([pair.to_previous for pair in links[:-1]], lumas)
    later = list(trace_anchor([pair.from_previous for pair in links[:0:-1]], lumas[::-1]))
    return [place for place, reach in enumerate(earlier, 1) if not is_covered(reach, later.pop())]


def trace_anchor(links: Sequence[Link], lumas: Sequence[Values]) -> Iterator[Reach]:
    """Yield the reach of the first frame into each of the next."""
    anchor = smooth(lumas[0], NOISE_PX)
    visible = np.ones_like(anchor)
    flow = np.zeros_like(links[0].flow)
    for link, luma in zip(links, lumas[1:], strict=False):
        visible = warp(visible, link.flow, cv2.INTER_LINEAR) * link.coverage * np.minimum(2 * link.rigidity, 1)
        flow = link.flow + warp(flow, link.flow, cv2.INTER_LINEAR)
        yield Reach(visible, smooth(np.abs(warp(anchor, flow) - smooth(luma, NOISE_PX)), ERROR_PX))


def is_covered(earlier: Reach, later: Reach) -> bool:
    hidden = 1 - np.maximum(earlier.visible, later.visible)
    in_patch = cv2.blur(hidden, (PATCH_BLOCKS, PATCH_BLOCKS), borderType=cv2.BORDER_REPLICATE).max()
    error = np.minimum(earlier.error, later.error).max()
    return bool(in_patch <= MAX_IN_PATCH and hidden.mean() <= MAX_IN_FRAME and error <= MAX_ERROR)
