"""Blend each result with the previous one along the flow, for models that invent little; see `BlendProfile`."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

import cv2
import numpy as np

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import stretch
from image_core.arrays.placement import gather, move_together
from image_core.images import with_depth
from image_core.upscalers.arrays import restore_tones
from image_core.upscalers.traits import BlendProfile
from osediff_video.flow.matching import SQUARE, Match
from osediff_video.flow.warp import measure_length, resize_to_blocks, warp, warp_blocks
from osediff_video.opencv import resize
from osediff_video.options.video import VideoOptions
from osediff_video.planes.picture import Picture
from osediff_video.planes.yuv import Floats, resize_plane
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.motion import get_match, get_movement
from osediff_video.types import Frame, Planes

STILL_CHANGE, STILL_FLOW_PX, STILL_SIGMA_PX = 2.0, 0.5, 2.0
"""A place of the source is still below this change in 8-bit code values, in the mean around it, and this flow."""

UNSETTLED = 12.0
"""The change with which a scene begins. It fades slowly: the noise of its first frame is carried to the next anchor."""

LIGHT_PX, LIGHT_LIMIT = 8, 128
"""The mean of such a square of the source changes by at most this in 16-bit code values, so a fade does not lag."""

LEAST_LAG, LAG_PER_FLICKER = 64, 4
"""A held result differs from the new one by at most this in 16-bit code values, and so many times the frame's median
difference. What stands out more is no flicker but content that has left, such as the end of a fade."""

FAINT_CONTRAST = 256
"""Flicker has at most the local contrast of the result, and so much more in 16-bit code values."""


@dataclass(frozen=True)
class State:
    """Hold the last frame.

    result: its planes. blended: those that are blended, before rounding. source: its luma, blended in the same way.
    """

    result: Planes
    blended: list[Floats]
    source: Floats


class Blend(Stage):
    """Blend after `Carry` or `Restore`. A repeated frame repeats the result. Also applies `keep_tones`."""

    uses_device = False
    context, uses_flow = 11, True
    """At the default strength, what is older weighs 0.7^11, less than 2 %."""

    def __init__(self, scenes: SceneOverrides) -> None:
        self.scenes = scenes

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        state = None
        for frame in frames:
            picture: Picture = frame.side.get(Picture) or frame.pixels  # type: ignore[assignment]
            if state is None or not get_movement(frame).is_repeated:
                state = self.blend_frame(frame, picture, state)
                pixels: Any = state.result.rgb if picture.is_rgb else state.result
                if self.scenes.at(frame).upscaler.options.keep_tones:
                    pixels = restore_tones(state.result.rgb, with_depth(picture.read_source_rgb(), np.uint16))
            side = {kind: data for kind, data in frame.side.items() if kind is not Picture}
            yield replace(frame, pixels=pixels, side=side)

    def blend_frame(self, frame: Frame, picture: Picture, last: State | None) -> State:
        scene, match = self.scenes.at(frame), get_match(frame) if last else None
        profile, strength = scene.upscaler.blend, scene.options.temporal_strength
        planes, source = picture.convert_result(frame), picture.read_source_luma()
        blended = [
            read_plane(plane).compute() for plane in (planes.y, planes.u, planes.v)[: 3 if profile.chroma else 1]
        ]
        if last is None or match is None:
            return State(planes, blended, source + UNSETTLED * (frame.cut or frame.index == 0))
        weight = np.float32(1 - (1 - strength) ** profile.gain)
        if profile.holds_still:  # not for invented texture, which would jump at the next segment
            match = hold_still(match, np.abs(source - last.source), strength)
            source += match.confidence * (warp(last.source, match.flow) - source)
        else:
            match = Match(match.flow, weight * match.confidence)
        blended = [blend_plane(*pair, match, profile) for pair in zip(blended, last.blended, strict=True)]
        rounded: Any = dict(zip("yuv", (read_plane(plane).compute(16) for plane in blended), strict=False))
        return State(replace(planes, **rounded), blended, source)


def hold_still(match: Match, difference: Floats, strength: float) -> Match:
    """Return the flow with the weight of the previous result, which is kept where the source is still.

    difference: of the source from its own blend, not from the previous frame, so that slow changes add up.
    """
    flow, change = match.flow, cv2.GaussianBlur(difference, (0, 0), STILL_SIGMA_PX)
    still = np.exp(-np.square(change / STILL_CHANGE) - np.square(measure_length(*cv2.split(flow)) / STILL_FLOW_PX))
    kept = min(1, strength / VideoOptions.temporal_strength)
    return Match(flow * cv2.merge(2 * [1 - still]), still * kept + (1 - still) * strength * match.confidence)


def limit_lag(lag: Floats) -> Floats:
    """Return the largest weight that keeps no ghost. lag: the previous result less this one, at the source's size."""
    sizes = np.abs(cv2.GaussianBlur(lag, (3, 3), 0) - np.median(lag[::4, ::4]))
    return (LEAST_LAG + LAG_PER_FLICKER * float(np.median(sizes[::4, ::4]))) / (sizes + 1)


def drop_vanished(weight: Floats, lag: Floats, own: Floats) -> Floats:
    """Lower the weight where the lag has more contrast than the result: a thin line has left, hidden by noise."""
    old, new = (read_plane(cv2.morphologyEx(plane, cv2.MORPH_GRADIENT, SQUARE)) for plane in (lag, own))
    return ((old * -1 / (new + FAINT_CONTRAST) + 2).clip(0, 1) * weight).compute()


def blend_plane(own: Floats, previous: Floats, match: Match, profile: BlendProfile) -> Floats:
    """Mix the warped previous plane into `own`, both in 16-bit code values.

    match: its confidence is the weight.
    """
    weight = cv2.blur(match.confidence, (3, 3))
    change = warp_blocks(previous, resize_to_blocks([*cv2.split(match.flow), np.ones_like(weight)], own.shape), own)
    cells = [-(-side // LIGHT_PX) for side in weight.shape]
    lag, reduced = move_together([resize(plane, weight.shape) for plane in gather(change, own)], None)
    light = resize_plane(weight * lag, cells) / (resize_plane(weight, cells) + 1e-3)
    excess = stretch(light - light.clip(-LIGHT_LIMIT, LIGHT_LIMIT), own.shape)
    weight = drop_vanished(weight, lag, reduced)
    if profile.holds_still:
        weight = np.minimum(weight, limit_lag(lag))
    # a weight for each block would show as a grid
    kept = (read_plane(change) - excess) * stretch(np.minimum(weight, match.confidence), own.shape)
    return (kept.clip(-256 * profile.limit, 256 * profile.limit) + own).compute(out=change)
