"""Restore a face in a few anchor frames, and carry their detail to the frames between, as `Carry` does."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from image_core.images import ImageArray, Values
from osediff_video.flow.matching import Match, Smoothed, match_frames, smooth_planes
from osediff_video.flow.warp import resize_flow, warp
from osediff_video.planes.yuv import resize_plane
from osediff_video.stages.faces.alignment import RESTORER_PX, Face, crop_face
from osediff_video.stages.faces.detail import COARSE_PX, extract_face_detail, make_oval
from osediff_video.stages.temporal.carry import cross_fade
from osediff_video.stages.upscale.anchors import LONGEST_INTERVAL, Between

Restorer = Callable[[ImageArray], ImageArray]
"""Takes and returns an aligned face: 8-bit RGB, (512, 512, 3)."""

MAX_UNMATCHED = 0.05
"""If more of a face is found in neither anchor, it gets a third one in the middle."""

BLEND = 0.7
"""The weight of the previous frame's detail, which keeps the anchors from pulsing."""


@dataclass
class Sighting:
    """Hold a face in one frame. Reading `detail` makes it an anchor."""

    face: Face
    image: ImageArray
    restore: Restorer

    @cached_property
    def detail(self) -> Values:
        aligned = crop_face(self.image, self.face, RESTORER_PX)
        detail = extract_face_detail(aligned, self.restore(aligned))
        return resize_plane(detail, (self.face.detail_px, self.face.detail_px))

    @cached_property
    def smoothed(self) -> Smoothed:
        aligned = crop_face(self.image, self.face, COARSE_PX)
        return smooth_planes(cv2.split(cv2.cvtColor(aligned, cv2.COLOR_RGB2YCrCb)))


def list_details(track: Sequence[Sighting]) -> list[Values]:
    """Return the detail of each of consecutive sightings. The first and the last are anchors."""
    last = len(track) - 1
    if not last:
        return [track[0].detail]
    anchors = track[0], track[last]
    matched = [match_anchors(track[place], anchors, place / last) for place in range(1, last)]
    if last == LONGEST_INTERVAL and max(map(measure_unmatched, matched)) > MAX_UNMATCHED:
        middle = last // 2
        return list_details(track[: middle + 1]) + list_details(track[middle:])[1:]
    return [track[0].detail, *(mix_details(anchors, between) for between in matched), track[last].detail]


def match_anchors(own: Sighting, anchors: Sequence[Sighting], way: float) -> Between:
    return Between(way, tuple(match_frames(own.smoothed, anchor.smoothed) for anchor in anchors))


def measure_unmatched(between: Between) -> float:
    before, after = between.matches
    return float(np.average((1 - before.confidence - after.confidence).clip(0, 1), weights=make_oval()))


def mix_details(anchors: Sequence[Sighting], between: Between) -> Values:
    """Return the warped detail of both anchors. What neither shows, such as a blink, gets none."""
    side = max(len(anchor.detail) for anchor in anchors)
    mixed = np.zeros((side, side), np.float32)
    for anchor, (right, down, share) in zip(anchors, cross_fade(between), strict=True):
        flow = resize_flow(np.dstack([right, down]), side, side)
        mixed += cv2.resize(share, mixed.shape) * warp(resize_plane(anchor.detail, mixed.shape), flow)
    return mixed


def blend_detail(detail: Values, previous: Values, match: Match) -> Values:
    warped = warp(resize_plane(previous, detail.shape), resize_flow(match.flow, *detail.shape))
    return np.asarray(detail + BLEND * cv2.resize(match.confidence, detail.shape) * (warped - detail), np.float32)
