"""Remove gate weave and hand shake: `--stabilize`.

`TrackCamera` plans a view of each frame before the model, where its long window costs little. `Stabilize` resamples the
result once. Points are complex numbers, x + iy, from the frame's centre, in half diagonals of the displayed picture.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.media.writing.levels import replace_source
from osediff_video.planes.yuv import read_yuv, resize_plane
from osediff_video.stage import Stage
from osediff_video.stages.film.overlays import Luma, Overlay, find_overlays, mask_overlays, move_beneath, reduce_luma
from osediff_video.stages.film.window import MARGIN, Window, group_pictures, map_windows, read_flow
from osediff_video.types import Frame, Planes
from osediff_video.types.frame import Samples

MOST_ZOOM = 1.15

REACH, SHORT_REACH = 10, 4
"""Frames on each side over which the path is smoothed; the second where the first would need too much zoom."""

ZOOM_IN, ZOOM_OUT = 36, 90
"""Frames that the zoom takes to rise before it is needed, and to fall afterwards."""

CELLS, LEAST_TEXTURE, LEAST_CELLS, TRIALS = 600, 1.0, 0.04, 48
"""The flow is read in so many cells; those with this gradient both ways count, if they are this share of all."""

STILL_PX, STILL_SHARE, STEADY_PX = 0.12, 0.35, 0.15
"""The camera stands still if this share of the cells moves less. A path that needs no larger correction gets none."""

BRIGHTEST_BLACK, BLACK_NOISE, UNKNOWN = 16, 6, -1
"""Of a bar, in 8-bit code values. Its size is unknown where the picture beside it is dark."""

OVERLAY_PICTURES = 4
"""Overlays are sought every so many frames, in so many pictures on each side."""

Box = tuple[int, ...]
"""The black bars at the top, bottom, left and right, in source pixels."""


class View(NamedTuple):
    """Show the point `turn * z + shift` at z, between the bars. size: the source's. aspect: of its pixels.

    pinned: the mask of subtitles and date stamps, which do not move.
    """

    turn: complex
    shift: complex
    bars: Box
    size: tuple[int, int]
    aspect: float
    pinned: Luma | None = None

    @property
    def unit_px(self) -> float:
        return float(np.hypot(self.size[0], self.size[1] * self.aspect)) / 2

    def locate(self, rows: Any, columns: Any) -> Any:
        """Return points. rows, columns: in source pixels from the top left corner."""
        return ((columns - self.size[1] / 2) * self.aspect + 1j * (rows - self.size[0] / 2)) / self.unit_px

    def measure_overhang(self) -> float:
        """Return the share by which the view must shrink to show no border."""
        (top, bottom, left, right), (height, width) = self.bars, self.size
        corners = self.locate(np.array([[top], [height - bottom]]), np.array([left, width - right])).ravel()
        turned = (corners * self.turn).view(float)
        return max(0.0, float((1 - (corners - self.shift).view(float) / turned).max()))


class Step(NamedTuple):
    """Hold a picture's `measure_step` and `reduce_luma`. is_searched: for overlays."""

    view: View
    luma: Luma
    is_searched: bool


class TrackCamera(Stage):
    """Follow `Motion`, and attach a `View` to each frame that must move. aspect: of the source's pixels."""

    context, lookahead = REACH + ZOOM_OUT + MARGIN, REACH + ZOOM_IN + MARGIN
    restarts = uses_device = False

    def __init__(self, aspect: float = 1) -> None:
        self.aspect = aspect

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        steps = ((held, self.measure_picture(held)) for held in group_pictures(frames))
        for held, (view, overlays) in map_windows(
            map_windows(steps, plan_view, REACH, REACH), add_zoom, ZOOM_OUT, ZOOM_IN
        ):
            if overlays:
                view = view._replace(pinned=mask_overlays(overlays, read_luma(held[0])))
            yield from (frame.with_side(view) if view.turn != 1 or view.shift else frame for frame in held)

    def measure_picture(self, held: list[Frame]) -> Step:
        is_searched = any(frame.index % OVERLAY_PICTURES == 0 for frame in held)
        return Step(measure_step(held[0], self.aspect), read_luma(held[0]), is_searched)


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


def measure_step(frame: Frame, aspect: float = 1) -> View:
    """Return where the background of a frame was in the previous one."""
    flow, luma = read_flow(frame), read_yuv(frame, frame.size)[0]
    is_lit = luma > np.clip(np.quantile(luma[::4, ::4], 0.02), 0, BRIGHTEST_BLACK) + BLACK_NOISE
    rows, columns = is_lit[:, ::4].mean(1), is_lit[::4].mean(0)
    bars = measure_bar(rows), measure_bar(rows[::-1]), measure_bar(columns), measure_bar(columns[::-1])
    still, side = View(1, 0, bars, frame.size, aspect), max(2, round((flow.size / 2 / CELLS) ** 0.5))
    texture = cv2.cornerMinEigenVal(cv2.GaussianBlur(resize_plane(luma, flow.shape[:2]), (5, 5), 1), 7)
    top, bottom, left, right = np.array(bars) // 2 + 4
    x, y = np.meshgrid(np.arange(left, flow.shape[1] - right, side), np.arange(top, len(flow) - bottom, side))
    is_textured = texture[y, x] > 4 * LEAST_TEXTURE**2
    if is_textured.sum() < max(8, LEAST_CELLS * y.size):
        return still
    y, x = y[is_textured], x[is_textured]
    points, (across, down) = still.locate(2 * y + 1, 2 * x + 1), 2 * flow[y, x].T.astype(float)
    turn, shift = fit_background(points, across * aspect + 1j * down, still.unit_px / 400)
    return still._replace(turn=1 + turn / still.unit_px, shift=shift / still.unit_px)


def measure_bar(lit: NDArray[np.float64]) -> int:
    """Return the lines of a bar, with any subtitle in it, or `UNKNOWN`. lit: the share of each line, inwards."""
    black = np.flatnonzero(lit[: len(lit) * 2 // 5] < 0.02)
    if not len(black) or black[0] > 2:
        return 0
    return int(black[-1]) + 1 if lit[black[-1] :][:5].max() > 0.3 else UNKNOWN


def choose_bar(found: Sequence[int]) -> int:
    """Return the bar on which a window agrees. The edge of a night sky moves with the picture, and is none."""
    known = np.sort([lines for lines in found if lines != UNKNOWN] or [0])
    usual = int(known[len(known) // 2])
    return usual if np.mean(np.abs(known - usual) <= 1) > 0.8 else 0


def fit_background(points: Any, moves: Any, tolerance_px: float) -> tuple[complex, complex]:
    """Return the a and b for which most moves, in pixels, are a * point + b. Subjects are mostly in the middle."""
    trust = 0.3 + np.abs(points)
    if np.average(np.abs(moves) < STILL_PX, weights=trust) > STILL_SHARE:
        return 0, 0
    first = np.arange(TRIALS) * len(points) // TRIALS
    second = (first + len(points) * 2 // 5) % len(points)
    turns = (moves[first] - moves[second]) / (points[first] - points[second])
    trials = np.abs(moves - moves[first, None] - turns[:, None] * (points - points[first, None]))
    errors = trials[(trust / (1 + np.square(trials / tolerance_px))).sum(1).argmax()]
    for _ in range(5):
        weights = trust / (1 + np.square(errors / (8 * np.sort(errors)[len(errors) * 3 // 10] + 0.05))) ** 2
        weights /= weights.sum()
        centre, move = (weights * points).sum(), (weights * moves).sum()
        levers = weights * (points - centre).conj()
        turn = (levers * (moves - move)).sum() / ((levers * (points - centre)).real.sum() + 1e-3)
        errors = np.abs(moves - move - turn * (points - centre))
    return complex(turn), complex(move - turn * centre)


def plan_view(window: Window[Step]) -> tuple[View, float, list[Overlay]]:
    view, overhang = smooth_path(Window([step.view for step in window.items], window.own, window.distances))
    own, near = (
        window.items[window.own],
        window.items[max(0, window.own - OVERLAY_PICTURES) :][: 2 * OVERLAY_PICTURES + 1],
    )
    if not (own.is_searched and overhang and len(near) > OVERLAY_PICTURES):
        return view, overhang, []
    path = np.cumsum([(step.view.turn - 1, step.view.shift) for step in near], 0)
    path -= path[min(window.own, OVERLAY_PICTURES)]
    turn, shift = path[abs(path).sum(1).argmax()]
    moved = move_plane(own.luma, view._replace(turn=1 + turn, shift=shift), cv2.INTER_LINEAR)
    return view, overhang, find_overlays([step.luma for step in near], own.luma, moved)


def smooth_path(window: Window[View]) -> tuple[View, float]:
    """Return the view from the smoothed path, not yet zoomed, with its overhang. The lens's own zoom is left alone."""
    steps = np.array([(step.shift.real, step.shift.imag, np.angle(step.turn)) for step in window.items])
    steps[0] = 0
    path, own = steps.cumsum(0), window.items[window.own]
    own = own._replace(bars=tuple(map(choose_bar, zip(*(step.bars for step in window.items), strict=True))))
    short, long = (window.fit_line(path - path[window.own], window.weigh(one)) for one in (SHORT_REACH, REACH))

    def make_view(move: NDArray[np.float64]) -> View:
        return own._replace(turn=complex(np.exp(1j * move[2])), shift=complex(move[0], move[1]))

    most = 1 - 1 / MOST_ZOOM
    move = short + (long - short) / (1 + (make_view(long - short).measure_overhang() / (0.65 * most)) ** 4) ** 0.25
    unrest_px = own.unit_px * np.abs(np.diff(steps[1:], axis=0)).max(initial=0)
    move *= np.clip(unrest_px / STEADY_PX - 1, 0, 1)
    while (overhang := make_view(move).measure_overhang()) > most:
        move *= 0.99 * most / overhang
    return make_view(move), overhang


def add_zoom(window: Window[tuple[View, float, list[Overlay]]]) -> tuple[View, list[Overlay]]:
    """Return the final view, and all overlays of the window: while the camera rests, they look like the scene."""
    weights = np.where(np.greater(window.distances, 0), window.weigh(ZOOM_IN), window.weigh(ZOOM_OUT))
    view, overhangs = window.items[window.own][0], [overhang for _, overhang, _ in window.items]
    overlays = [overlay for *_, found in window.items for overlay in found]
    return view._replace(turn=view.turn * (1 - float((weights * overhangs).max()))), overlays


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
    flags, size = interpolation | cv2.WARP_INVERSE_MAP, plane[inner].shape[1::-1]
    result[inner] = cv2.warpAffine(plane[inner], np.array(matrix), size, None, flags, cv2.BORDER_REPLICATE)
    return result
