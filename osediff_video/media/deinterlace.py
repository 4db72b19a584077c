"""Deinterlace at single or double rate, or apply inverse telecine."""

import itertools
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any, Literal

import av
import numpy as np
from av.filter import Graph
from av.video.frame import VideoFrame

from osediff_video.media.reading.luma import LumaReader
from osediff_video.media.side_data import captions_of
from osediff_video.types import VideoInfo

Timed = tuple[VideoFrame, int | None]
"""A decoded frame and its presentation time."""

CYCLE = 5
"""Telecine makes five frames of four images of film."""

FILTERS = {
    "frames": (("bwdif", "mode=send_frame:deint=all:parity={first}"),),
    "fields": (("bwdif", "mode=send_field:deint=all:parity={first}"),),
    "film": (
        ("fieldmatch", "order={first}:combmatch=full"),
        ("bwdif", "mode=send_field:deint=interlaced:parity={first}"),
    ),
}
"""Each numbers its images from that of their frame times two, and the second of a frame one more."""


@dataclass(frozen=True)
class Deinterlacer:
    """Say how fields become images.

    kind: "frames" makes one image of each frame, "fields" one of each field; "film" puts fields of one moment together
    again, and makes one of each where none fit.
    first: the field that comes first: "tff" the top one, "bff" the bottom one, "auto" what the file says.
    repeats: one frame of five repeats another, as telecine makes them, and is left out.
    """

    kind: Literal["frames", "fields", "film"]
    first: Literal["tff", "bff", "auto"] = "auto"
    repeats: bool = False

    @property
    def rate(self) -> Fraction:
        """Return how many images there are for each frame, where what is expected comes."""
        return Fraction(2) if self.kind == "fields" else Fraction(CYCLE - 1, CYCLE) if self.repeats else Fraction(1)

    @property
    def finer(self) -> int:
        """Return how many parts of the source's units of time the times of the images are counted in."""
        return {"frames": 1, "fields": 2, "film": 4}[self.kind]


@dataclass
class Moment:
    """Hold what became of one frame. begin, end: when it is shown, and the next one; captions: of the frame."""

    number: int
    begin: int | None
    end: int | None
    captions: bytes
    images: list[VideoFrame] = field(default_factory=list)


def deinterlaced(frames: Iterator[Timed], method: Deinterlacer, info: VideoInfo) -> Iterator[Timed]:
    """Yield the images that `method` makes of frames, each with its time. info: of these images."""
    usual = round(method.rate / (info.frame_rate * info.time_base))
    runs = itertools.groupby(frames, lambda timed: buffer_arguments(timed[0]))
    moments = itertools.chain.from_iterable(woven(run, chain(method, buffer), usual) for buffer, run in runs)
    for stretch in without_repeats(moments, info, method.rate) if method.repeats else ([one] for one in moments):
        yield from timed([image for moment in stretch for image in moment.images], stretch, usual)


def woven(frames: Iterator[Timed], graph: Graph, usual: int) -> Iterator[Moment]:
    """Yield what the graph makes of each frame. usual: how long a frame is shown."""
    waiting, last = deque[Moment](), None

    def complete() -> Iterator[Moment]:
        for image in pulled(graph):
            assert image.pts is not None
            while waiting[0].number < image.pts // 2:
                yield waiting.popleft()
            waiting[0].images.append(image)

    for number, (frame, pts) in enumerate(frames):
        if waiting and pts is not None:
            waiting[-1].end = pts
        # a good frame that stands in for a damaged one must not repeat its text
        captions = b"" if frame is last else captions_of(frame)
        end = None if pts is None else pts + (frame.duration or usual)
        waiting.append(Moment(number, pts, end, captions))
        last, frame.pts = frame, number
        graph.vpush(frame)
        yield from complete()
    graph.vpush(None)
    yield from complete()
    yield from waiting


def timed(images: list[VideoFrame], stretch: list[Moment], usual: int) -> Iterator[Timed]:
    """Yield images spread evenly over the time of their frames, the first one with the captions of all."""
    begin, end, longest = stretch[0].begin, stretch[-1].end, 2 * usual * len(stretch)
    length = usual * len(stretch) if begin is None or end is None else end - begin
    if length <= 0 or (len(images) > 1 and length >= longest):  # the second field does not wait in a gap
        length = usual * len(stretch)
    for number, image in enumerate(images):
        image.opaque = b"".join(moment.captions for moment in stretch) if number == 0 else b""
        image.duration = length * (number + 1) // len(images) - length * number // len(images)
        yield image, None if begin is None else begin + length * number // len(images)


def without_repeats(moments: Iterable[Moment], info: VideoInfo, rate: Fraction) -> Iterator[list[Moment]]:
    """Yield frames in groups whose images are shown for equally long: of five the four that film was, others alone.

    The groups follow from the times, so that they are the same wherever reading begins.
    """
    luma = LumaReader()
    before: Any = None

    def group(moment: Moment) -> int:
        since_start_s = info.since_start(moment.begin or 0)
        return round(since_start_s * info.frame_rate / rate) // CYCLE

    for _, members in itertools.groupby(moments, group):
        five, changes = list(members), []
        for moment in five:
            now = luma(moment.images[0]).astype(np.float32)
            same_size = before is not None and before.shape == now.shape
            changes.append(np.abs(now - before).mean() if same_size else np.inf)
            before = now
        is_film = len(five) == CYCLE and sum(len(moment.images) > 1 for moment in five) <= 1
        if not is_film:  # video between film keeps all of its motion
            yield from ([moment] for moment in five)
            continue
        for moment in five:
            del moment.images[1:]
        five[int(np.argmin(changes))].images.clear()
        yield five


def buffer_arguments(frame: VideoFrame) -> str:
    """Describe a frame to a filter graph. Without matrix and range, a conversion in the graph would shift colours."""
    return (
        f"video_size={frame.width}x{frame.height}:pix_fmt={frame.format.name}:time_base=1/25:pixel_aspect=1/1"
        f":colorspace={int(frame.colorspace)}:range={int(frame.color_range)}"
    )


def chain(method: Deinterlacer, buffer: str) -> Graph:
    """Return the filters for frames of one description: a graph does not survive a change of it."""
    graph = Graph()
    source = graph.add("buffer", buffer)
    nodes = [graph.add(name, arguments.format(first=method.first)) for name, arguments in FILTERS[method.kind]]
    graph.link_nodes(source, *nodes, graph.add("buffersink")).configure()
    return graph


def pulled(graph: Graph) -> Iterator[VideoFrame]:
    """Yield the frames that a graph has ready."""
    while True:
        try:
            yield graph.vpull()
        except (av.BlockingIOError, av.EOFError):
            return
