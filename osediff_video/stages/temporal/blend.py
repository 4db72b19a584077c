"""Blend each result with the previous one along the flow, for models that invent little; see `BlendProfile`."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import stretch
from image_core.arrays.placement import get_device, get_namespace
from image_core.arrays.steps import run_step
from image_core.images import with_depth
from image_core.upscalers.arrays import restore_tones
from image_core.upscalers.traits import BlendProfile
from osediff_video.flow.matching import Match
from osediff_video.flow.warp import measure_length, resize_to_blocks, warp, warp_blocks
from osediff_video.opencv import blur_box, blur_gaussian, find_median, measure_range, merge_planes, resize, split_image
from osediff_video.options.video import VideoOptions
from osediff_video.planes.picture import Picture
from osediff_video.planes.yuv import Floats, resize_plane
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.motion import get_match, get_movement
from osediff_video.types import Frame, Plane, Planes

STILL_CHANGE, STILL_FLOW_PX, STILL_SIGMA_PX = 2.0, 0.5, 2.0
"""A place of the source is still below this change in 8-bit code values, in the mean around it, and this flow."""

STILL_TAPS = 17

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
    """Hold the last frame. blended: the planes that are blended, before rounding. source: its luma, blended alike."""

    blended: list[Floats]
    source: Floats


class Blend(Stage):
    """Blend after `Carry` or `Restore`. A repeated frame repeats the result. Also applies `keep_tones`."""

    uses_device = False
    is_asynchronous = True
    context, uses_flow = 11, True
    """At the default strength, what is older weighs 0.7^11, less than 2 %."""

    def __init__(self, scenes: SceneOverrides) -> None:
        self.scenes = scenes

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        state = None
        for frame in frames:
            picture: Picture = frame.side.get(Picture) or frame.pixels  # type: ignore[assignment]
            if state is None or not get_movement(frame).is_repeated:
                result, state = self.blend_frame(frame, picture, state)
                pixels: Any = result.rgb if picture.is_rgb else result
                if self.scenes.at(frame).upscaler.options.keep_tones:
                    pixels = restore_tones(result.rgb, with_depth(picture.read_source_rgb(), np.uint16))
            side = {kind: data for kind, data in frame.side.items() if kind is not Picture}
            yield replace(frame, pixels=pixels, side=side)

    def blend_frame(self, frame: Frame, picture: Picture, last: State | None) -> tuple[Planes, State]:
        scene = self.scenes.at(frame)
        profile = scene.upscaler.blend
        planes = picture.convert_result(frame)
        own = (planes.y, planes.u, planes.v)[: 3 if profile.chroma else 1]
        source = picture.read_source_luma()
        match = get_match(frame) if last else None
        if last is None or match is None:
            unsettled = source + UNSETTLED * (frame.cut or frame.index == 0)
            return planes, State([read_plane(plane).compute() for plane in own], unsettled)
        device = get_device(planes.y, *last.blended)
        strength = scene.options.temporal_strength
        rounded, state = run_step(device, blend_planes, own, source, last, match, profile, strength)
        changed: Any = dict(zip("yuv", rounded, strict=False))
        return replace(planes, **changed), state


def blend_planes(
    planes: Sequence[Plane], source: Floats, last: State, match: Match, profile: BlendProfile, strength: float
) -> tuple[list[Plane], State]:
    """Return the planes with the last frame mixed in, and the next state. Overwrites the source's luma."""
    if profile.holds_still:  # not for invented texture, which would jump at the next segment
        match = hold_still(match, abs(source - last.source), strength)
        source += match.confidence * (warp(last.source, match.flow) - source)
    else:
        weight = 1 - (1 - strength) ** profile.gain
        match = Match(match.flow, weight * match.confidence)
    pairs = zip(planes, last.blended, strict=True)
    blended = [blend_plane(read_plane(own).compute(), previous, match, profile) for own, previous in pairs]
    return [read_plane(plane).compute(16) for plane in blended], State(blended, source)


def hold_still(match: Match, difference: Floats, strength: float) -> Match:
    """Return the flow with the weight of the previous result, which is kept where the source is still.

    difference: of the source from its own blend, not from the previous frame, so that slow changes add up.
    """
    xp = get_namespace(difference)
    change = blur_gaussian(difference, STILL_TAPS, STILL_SIGMA_PX) / STILL_CHANGE
    speed = measure_length(*split_image(match.flow)) / STILL_FLOW_PX
    still = xp.exp(-xp.square(change) - xp.square(speed))
    moving = 1 - still
    kept = min(1, strength / VideoOptions.temporal_strength)
    return Match(match.flow * merge_planes([moving, moving]), still * kept + moving * strength * match.confidence)


def limit_lag(lag: Floats) -> Floats:
    """Return the largest weight that keeps no ghost. lag: the previous result less this one, at the source's size."""
    sizes = abs(blur_gaussian(lag, 3) - find_median(lag[::4, ::4]))
    return (LEAST_LAG + LAG_PER_FLICKER * find_median(sizes[::4, ::4])) / (sizes + 1)


def drop_vanished(weight: Floats, lag: Floats, own: Floats) -> Floats:
    """Lower the weight where the lag has more contrast than the result: a thin line has left, hidden by noise."""
    old, new = (read_plane(measure_range(plane, 3)) for plane in (lag, own))
    return ((old * -1 / (new + FAINT_CONTRAST) + 2).clip(0, 1) * weight).compute()


def blend_plane(own: Floats, previous: Floats, match: Match, profile: BlendProfile) -> Floats:
    """Mix the warped previous plane into `own`, both in 16-bit code values.

    match: its confidence is the weight.
    """
    xp = get_namespace(own)
    weight = blur_box(match.confidence)
    change = warp_blocks(previous, resize_to_blocks([*split_image(match.flow), xp.ones_like(weight)], own.shape), own)
    cells = [-(-side // LIGHT_PX) for side in weight.shape]
    lag, reduced = (resize(plane, weight.shape) for plane in (change, own))
    light = resize_plane(weight * lag, cells) / (resize_plane(weight, cells) + 1e-3)
    excess = stretch(light - light.clip(-LIGHT_LIMIT, LIGHT_LIMIT), own.shape)
    weight = drop_vanished(weight, lag, reduced)
    if profile.holds_still:
        weight = xp.minimum(weight, limit_lag(lag))
    # a weight for each block would show as a grid
    kept = (read_plane(change) - excess) * stretch(xp.minimum(weight, match.confidence), own.shape)
    return (kept.clip(-256 * profile.limit, 256 * profile.limit) + own).compute(out=change)
