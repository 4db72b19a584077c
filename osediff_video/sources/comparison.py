"""Combine two versions of the same images in one: side by side, split by a line, or wiped."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import cast

import cv2
import numpy as np

from image_core.errors import MediaError
from image_core.images import to_eight_bit
from osediff_video.options.specs import Layout
from osediff_video.options.video import VideoOptions
from osediff_video.sources.background import find_background
from osediff_video.sources.open import open_source
from osediff_video.types import MILLISECOND, Bookmark, Faults, Frame, ImageArray, Jump, Planes, Source, VideoInfo
from osediff_video.types.planes import CENTER

WIDEST_PX = 3840
WIPE_S = 4.0
LINE_PX = 2
HIGHER_RATE = 1.03

WITHOUT_ANALYSIS = VideoOptions(temporal="off")
"""The options of the job that writes a comparison: no stage needs its scene changes."""


def common_size(first: tuple[int, int], second: tuple[int, int], layout: Layout) -> tuple[int, int]:
    """Return height and width at which both are shown: the larger's, even, shrunk if the whole is too wide."""
    height, width = max(first, second)
    shown = width * (2 if layout == "side" else 1)
    factor = min(1.0, WIDEST_PX / shown)
    return max(2, round(height * factor / 2) * 2), max(2, round(width * factor / 2) * 2)


def compose(first: ImageArray, second: ImageArray, layout: Layout, time_s: float = 0.0) -> ImageArray:
    """Combine two images: (H, 2 W, 3) side by side, else (H, W, 3); uint8 unless both are deeper.

    time_s: moves the line of a wipe.
    """
    height, width = common_size(first.shape[:2], second.shape[:2], layout)
    is_deep = first.dtype == second.dtype == np.uint16
    left, right = (fitted(image if is_deep else to_eight_bit(image), height, width) for image in (first, second))
    edge = find_edge(layout, time_s, width)
    return join(left, right, edge, np.iinfo(left.dtype).max)


def compose_planes(first: Planes, second: Planes, layout: Layout, time_s: float, bit_depth: int) -> Planes:
    """Do as `compose` without the detour through RGB, in the colours of the second. See `has_half_chroma`."""
    height, width = common_size(first.y.shape, second.y.shape, layout)
    left, right = (planes.converted(bit_depth, second.color, second.subsampling, CENTER) for planes in (first, second))
    edge = find_edge(layout, time_s, width // 2)
    white, grey = (second.color.coding(bit_depth) @ np.ones(4))[:2].round()
    y = join(fitted(left.y, height, width), fitted(right.y, height, width), edge and 2 * edge, white)
    half = height // 2, width // 2
    u = join(fitted(left.u, *half), fitted(right.u, *half), edge, grey)
    v = join(fitted(left.v, *half), fitted(right.v, *half), edge, grey)
    return replace(right, y=y, u=u, v=v)


def has_half_chroma(planes: Planes) -> bool:
    """Return whether a picture is 4:2:0 with even sides, so that its planes cover the same area."""
    return planes.y.shape == (2 * len(planes.u), 2 * planes.u.shape[1])


def find_edge(layout: Layout, time_s: float, width: int) -> int | None:
    """Return the column at which the second picture begins; None where both are shown whole."""
    if layout == "side":
        return None
    share = 0.5 if layout == "split" else 0.5 - 0.5 * math.cos(2 * math.pi * time_s / WIPE_S)
    return round(share * width)


def join(left: ImageArray, right: ImageArray, edge: int | None, line_value: float) -> ImageArray:
    if edge is None:
        return cast(ImageArray, np.concatenate([left, right], axis=1))
    result = right.copy()
    result[:, :edge] = left[:, :edge]
    result[:, max(0, edge - LINE_PX // 2) : edge + LINE_PX // 2] = line_value
    return result


def fitted(image: ImageArray, height: int, width: int) -> ImageArray:
    if image.shape[:2] == (height, width):
        return image
    smaller = image.shape[0] > height
    return cast(
        ImageArray, cv2.resize(image, (width, height), interpolation=cv2.INTER_AREA if smaller else cv2.INTER_CUBIC)
    )


class Comparison:
    """Read two sources as one, paired frame by frame, with the times of the second. Ends with the shorter one.

    Where the second has more frames at a higher rate, or was not deinterlaced to double rate as the first is, each of
    its frames is paired with what the first shows at that time.
    slowdown: of the second. start_s: the time on the first one's clock at which the second begins.
    """

    def __init__(
        self,
        first: Source,
        second: Source,
        layout: Layout,
        slowdown: Fraction = Fraction(1),
        start_s: Fraction | None = None,
    ) -> None:
        self.start_s = start_s
        self.first, self.second, self.layout, self.slowdown = first, second, layout, slowdown
        a, b = first.info, second.info
        counts = a.frame_count_estimate or 0, b.frame_count_estimate or math.inf  # an image sequence has any rate
        is_interpolated = b.frame_rate * slowdown > HIGHER_RATE * a.frame_rate and counts[1] > HIGHER_RATE * counts[0]
        is_single_rate = a.frame_rate == 2 * b.frame_rate * slowdown and counts[0] > HIGHER_RATE * counts[1]
        self.pairs_by_time = is_interpolated or is_single_rate
        transparent = next((source for source in (first, second) if source.info.alpha), None)
        self.background = None if transparent is None else find_background(transparent)
        height, width = common_size((a.height, a.width), (b.height, b.width), layout)
        self.info: VideoInfo = replace(
            b,
            height=height,
            width=width * (2 if layout == "side" else 1),
            bit_depth=min(a.bit_depth, b.bit_depth),
            alpha=False,
        )

    @property
    def faults(self) -> Faults:
        """Return the faults of both sources."""
        return self.first.faults + self.second.faults

    @property
    def jumps(self) -> Sequence[Jump]:
        """Return where the times of the second source start again, whose sound is carried over."""
        return self.second.jumps

    @property
    def last_sign(self) -> float:
        """Return the older last sign of the two sources."""
        return min(self.first.last_sign, self.second.last_sign)

    def frames(self, skip: int = 0, bookmark: Bookmark | None = None) -> Iterator[Frame]:  # noqa: ARG002 - no need here
        if self.pairs_by_time:
            pairs: Iterator[tuple[Frame, Frame]] = islice(self.paired_by_time(), skip, None)
        else:
            pairs = zip(self.first.frames(skip), self.second.frames(skip), strict=False)
        for a, b in pairs:
            yield Frame(pixels=self.combine(a, b), pts=b.pts, duration=b.duration)

    def combine(self, a: Frame, b: Frame) -> ImageArray | Planes:
        time_s = float(b.pts * self.info.time_base)
        if (
            a.planes
            and b.planes
            and has_half_chroma(a.planes)
            and has_half_chroma(b.planes)
            and self.background is None
        ):
            return compose_planes(a.planes, b.planes, self.layout, time_s, self.info.bit_depth)
        return compose(self.flatten(a), self.flatten(b), self.layout, time_s)

    def flatten(self, frame: Frame) -> ImageArray:
        from osediff_video.images.conversion import convert_picture

        return convert_picture(frame.image, frame.alpha, self.info.color, self.background, keeps_color=True)

    def paired_by_time(self) -> Iterator[tuple[Frame, Frame]]:
        firsts, shown, left_s = self.first.frames(), None, Fraction(0)
        for frame in self.second.frames():
            while shown is None or left_s <= MILLISECOND:
                if (shown := next(firsts, None)) is None:
                    return
                tick_s = self.first.info.time_base
                passed_s = Fraction(0) if self.start_s is None else max(Fraction(0), self.start_s - shown.pts * tick_s)
                left_s += (shown.duration * tick_s - passed_s) * self.slowdown
            yield shown, frame
            left_s -= frame.duration * self.second.info.time_base


def open_comparison(first: Path, second: Path, layout: Layout, first_part: VideoOptions | None = None) -> Comparison:
    """Open both sources. first_part: which part of the first video is shown. Raises MediaError."""
    if first == second:
        raise MediaError(f"{first}: compared with itself; name two files")
    part, shown = first_part or VideoOptions(), open_source(second, VideoOptions())[0]
    source = open_source(first, part)[0]
    start_s = part.start_s + source.info.begins_s if part.start_s else None
    return Comparison(source, shown, layout, part.slowdown, start_s)
