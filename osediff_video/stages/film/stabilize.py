"""Remove gate weave and hand shake: `--stabilize`.

`TrackCamera` plans a view of each frame before the model, where its long window costs little. `Stabilize` resamples the
result once.
"""

from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.media.writing.levels import replace_source
from osediff_video.options.video import VideoOptions
from osediff_video.planes.yuv import read_yuv
from osediff_video.stage import Stage
from osediff_video.stages.film.bars import choose_bars, measure_bars
from osediff_video.stages.film.overlays import Luma, Overlay, find_overlays, mask_overlays, move_beneath, reduce_luma
from osediff_video.stages.film.tracking import Texture, Track, read_texture, track_camera
from osediff_video.stages.film.view import View
from osediff_video.stages.film.window import USUAL_RATE, Window, count_frames, group_pictures, map_windows
from osediff_video.stages.pictures import count_longest_hold
from osediff_video.types import Frame, Planes
from osediff_video.types.frame import Samples

REACH_S = 0.5
SHORT_REACH = 0.35
"""The path is smoothed over so long on each side; over this share of it where that would need too much zoom."""

ZOOM_IN_S = 1.2
ZOOM_OUT_S = 3.6
"""The time that the zoom takes to rise before it is needed, and to fall afterwards."""

STEADY_PX = 0.15
STEADY_S = 0.04
"""A path gets no correction if its steps of this duration differ by less."""

OVERLAY_S = 0.16
"""Overlays are sought at this interval, and over so long on each side."""


class Step(NamedTuple):
    """Describe a picture.

    view: unmoved, with the bars of this picture. luma: from `reduce_luma`. is_searched: for overlays.
    track: None at both ends of a scene, and where the camera's motion is unsure.
    """

    view: View
    luma: Luma
    is_searched: bool
    track: Track | None = None


class Framing(NamedTuple):
    """Hold a view that is not zoomed yet, its overhang, and the overlays that were found in its picture."""

    view: View
    overhang: float
    overlays: list[Overlay]


class TrackCamera(Stage):
    """Follow `Motion`, and attach a `View` to each frame that must move.

    aspect: of the source's pixels. max_zoom: in percent.
    """

    restarts = uses_device = False

    def __init__(self, aspect: float = 1, rate: Fraction = USUAL_RATE, max_zoom: float = VideoOptions.max_zoom) -> None:
        self.aspect = aspect
        self.rate = rate
        self.most_overhang = 1 - 1 / (1 + max_zoom / 100)
        self.reach = count_frames(REACH_S, rate)
        self.zoom_in = count_frames(ZOOM_IN_S, rate)
        self.zoom_out = count_frames(ZOOM_OUT_S, rate)
        self.overlay_reach = count_frames(OVERLAY_S, rate)
        margin = 2 * count_longest_hold(rate)
        self.context = self.reach + self.zoom_out + margin
        self.lookahead = self.reach + self.zoom_in + margin

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        pictures = ((held, self.measure_picture(held)) for held in group_pictures(frames))
        steps = map_windows(pictures, add_track, 1, 1, in_pictures=True)
        framings = map_windows(steps, self.plan_framing, self.reach, self.reach)
        for held, (view, overlays) in map_windows(framings, self.add_zoom, self.zoom_out, self.zoom_in):
            if overlays:
                view = view._replace(pinned=mask_overlays(overlays, read_luma(held[0])))
            yield from (frame.with_side(view) if view.turn != 1 or view.shift else frame for frame in held)

    def measure_picture(self, held: list[Frame]) -> tuple[Step, Texture]:
        frame = held[0]
        view = View(1, 0, measure_bars(read_yuv(frame, frame.size)[0]), frame.size, self.aspect)
        is_searched = any(one.index % self.overlay_reach == 0 for one in held)
        return Step(view, read_luma(frame), is_searched), read_texture(frame)

    def plan_framing(self, window: Window[Step]) -> Framing:
        own = window.items[window.own]
        path_px = trace_path(window)[:, :2] * own.view.unit_px / (self.aspect, 1)
        view = own.view._replace(bars=choose_bars([step.view.bars for step in window.items], path_px))
        view, overhang = self.smooth_path(keep_tracked(window), view)
        return Framing(view, overhang, self.search_overlays(window, view) if own.is_searched and overhang else [])

    def smooth_path(self, window: Window[Step], still: View) -> tuple[View, float]:
        """Return the view from the smoothed path with its overhang. The lens's own zoom is left alone."""
        if len(window.items) < 3:
            return still, 0
        path = trace_path(window)
        short, long = (window.fit_line(path, window.weigh(share * self.reach)) for share in (SHORT_REACH, 1))
        most = self.most_overhang
        strain = move_view(still, long - short).measure_overhang() / (0.65 * most)
        move = short + (long - short) / (1 + strain**4) ** 0.25
        interval_s = np.diff(window.distances).mean() / float(self.rate)
        unrest_px = still.unit_px * np.abs(np.diff(path, 2, axis=0)).max() * max(1, STEADY_S / interval_s)
        move *= np.clip(unrest_px / STEADY_PX - 1, 0, 1)
        while (overhang := move_view(still, move).measure_overhang()) > most:
            move *= 0.99 * most / overhang
        return move_view(still, move), overhang

    def search_overlays(self, window: Window[Step], view: View) -> list[Overlay]:
        places = np.flatnonzero(np.abs(window.distances) <= self.overlay_reach)
        side = max(4, len(places) // 2)
        near = window.narrow(max(0, window.own - side), window.own + side)
        if len(near.items) <= side:
            return []
        path = trace_path(near)
        own = window.items[window.own].luma
        farthest = path[abs(path).sum(1).argmax()]
        moved = move_plane(own, move_view(view, farthest), cv2.INTER_LINEAR)
        return find_overlays([step.luma for step in near.items], own, moved)

    def add_zoom(self, window: Window[Framing]) -> tuple[View, list[Overlay]]:
        """Return the final view, and all overlays of the window: while the camera rests, they look like the scene."""
        weights = np.where(np.greater(window.distances, 0), window.weigh(self.zoom_in), window.weigh(self.zoom_out))
        overhang = float((weights * [framing.overhang for framing in window.items]).max())
        view = window.items[window.own].view
        overlays = [overlay for framing in window.items for overlay in framing.overlays]
        return view._replace(turn=view.turn * (1 - overhang)), overlays


class Stabilize(Stage):
    """Follow the stages that compare a result with its source. The source moves along, for those after it."""

    context, restarts, uses_device = 1, False, False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        view = None
        for frame in frames:
            previous, view = view, frame.side.get(View)
            if view:
                pixels = move_samples(frame.samples, view)
                original = pixels if frame.original is frame.pixels else move_source(frame.original, view)
                alpha = None if frame.alpha is None else move_plane(frame.alpha, view)
                frame = replace(replace_source(frame, original), pixels=pixels, alpha=alpha)
                frame = move_flow(frame, view, previous or view)
            yield frame


def read_luma(frame: Frame) -> Luma:
    return reduce_luma(frame.planes.y >> frame.planes.bit_depth - 8 if frame.planes else read_yuv(frame, frame.size)[0])


def add_track(window: Window[tuple[Step, Texture]]) -> Step:
    step = window.items[window.own][0]
    if len(window.items) < 3:
        return step
    previous, own, following = (texture for _, texture in window.items)
    return step._replace(track=track_camera(previous, own, following, step.view))


def keep_tracked(window: Window[Step]) -> Window[Step]:
    """Return the pictures that tracks connect with the present one. It is not moved if there are none."""
    gaps = [place for place, step in enumerate(window.items) if step.track is None]
    first = max((place for place in gaps if place < window.own), default=0)
    last = min((place for place in gaps if place > window.own), default=len(window.items) - 1)
    if window.own not in gaps:
        return window.narrow(first, last)
    return max(window.narrow(first, window.own), window.narrow(window.own, last), key=lambda side: len(side.items))


def trace_path(window: Window[Step]) -> NDArray[np.float64]:
    """Return the camera's position and angle at each picture against the present one, (N, 3)."""
    tracks = np.array([step.track or np.zeros((2, 3)) for step in window.items])
    arrivals, departures = tracks.swapaxes(0, 1)
    speeds = (departures - arrivals).cumsum(0)
    speeds += np.median(departures - speeds, axis=0)
    path = speeds.cumsum(0) - speeds
    return path - path[window.own]


def move_view(view: View, move: NDArray[np.float64]) -> View:
    right, down, angle = move
    return view._replace(turn=complex(np.exp(1j * angle)), shift=complex(right, down))


def move_flow(frame: Frame, view: View, previous: View) -> Frame:
    """Return the frame with the flow between the two views, for the user's stages."""
    if frame.flow is None or frame.flow_confidence is None:
        return frame
    points = view.locate(*(axis.astype(np.float32) + 0.5 for axis in np.indices(view.size, sparse=True)))
    change = ((view.turn - previous.turn) * points + (view.shift - previous.shift)) * view.unit_px
    flow = (move_plane(frame.flow, view) + np.dstack([change.real / view.aspect, change.imag])) / abs(previous.turn)
    return replace(frame, flow=flow, flow_confidence=move_plane(frame.flow_confidence, view).clip(0, 1))


def move_samples(samples: Samples, view: View) -> Samples:
    if not isinstance(samples, Planes):
        return move_plane(samples, view)
    deep = samples.converted(16, samples.color, *samples.grid)
    for_chroma = cv2.INTER_LINEAR if len(deep.y) >= 2 * view.size[0] else cv2.INTER_CUBIC  # upscaled, it is smooth
    u, v = (move_plane(plane, view, for_chroma) for plane in (deep.u, deep.v))
    return replace(deep, y=move_plane(deep.y, view), u=u, v=v)


def move_source(samples: Samples, view: View) -> Samples:
    """Do the same faster and softer, for what is only measured."""
    if not isinstance(samples, Planes):
        return move_plane(samples, view, cv2.INTER_LINEAR)
    y, u, v = (move_plane(plane, view, cv2.INTER_LINEAR) for plane in (samples.y, samples.u, samples.v))
    return replace(samples, y=y, u=u, v=v)


def move_plane(plane: NDArray[Any], view: View, interpolation: int = cv2.INTER_CUBIC) -> NDArray[Any]:
    """Resample the part between the bars of a plane or an image of any size."""
    if view.pinned is not None:
        return move_beneath(
            plane, view.pinned, lambda bare: move_plane(bare, view._replace(pinned=None), interpolation)
        )
    down, across = np.divide(plane.shape[:2], view.size)
    top, bottom, left, right = np.multiply(view.bars, (down, down, across, across)).astype(int)
    inner, result = np.s_[top : len(plane) - bottom, left : plane.shape[1] - right], plane.copy()
    first, turn = view.locate((top + 0.5) / down, (left + 0.5) / across), view.turn
    shift, ratio = (turn * first + view.shift - first) * view.unit_px, across / (down * view.aspect)
    matrix = [
        [turn.real, -turn.imag * ratio, shift.real * down * ratio],
        [turn.imag / ratio, turn.real, shift.imag * down],
    ]
    picture = plane[inner]
    flags, size = interpolation | cv2.WARP_INVERSE_MAP, picture.shape[1::-1]
    moved = cv2.warpAffine(picture, np.array(matrix), size, None, flags, cv2.BORDER_REPLICATE)
    result[inner] = moved
    return result
