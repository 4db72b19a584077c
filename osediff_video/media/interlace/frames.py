"""Make a frame of one field: woven with another, or interpolated by FFmpeg's bwdif, in the source's own format."""

from collections.abc import Iterator, Mapping

import av
import numpy as np
from av.filter import Graph
from av.video.frame import VideoFrame
from av.video.plane import VideoPlane
from numpy.typing import NDArray

from osediff_video.media.color import is_rgb


def buffer_arguments(frame: VideoFrame) -> str:
    """Describe a frame to a filter graph. Without matrix and range, a conversion in the graph would shift colours."""
    return (
        f"video_size={frame.width}x{frame.height}:pix_fmt={frame.format.name}:time_base=1/25:pixel_aspect=1/1"
        f":colorspace={int(frame.colorspace)}:range={int(frame.color_range)}"
    )


def chain(buffer: str, *filters: tuple[str, str]) -> Graph:
    """Return the filters for frames of one description: a graph does not survive a change of it."""
    graph = Graph()
    nodes = [graph.add(name, arguments) for name, arguments in (("buffer", buffer), *filters)]
    graph.link_nodes(*nodes, graph.add("buffersink")).configure()
    return graph


def pulled(graph: Graph) -> Iterator[VideoFrame]:
    """Yield the frames that a graph has ready."""
    while True:
        try:
            yield graph.vpull()
        except av.BlockingIOError, av.EOFError:
            return


class Interpolator:
    """Interpolate both fields of chosen frames. frames: by their numbers, with the neighbours of those.

    is_planar: the results stay in the planar format that bwdif has computed in.
    """

    def __init__(self, frames: Mapping[int, VideoFrame], is_planar: bool = False) -> None:
        self.frames, self.is_planar = frames, is_planar
        self.latest: tuple[int, str] | None = None
        self.graph = Graph()
        self.images: list[VideoFrame] = []

    def __call__(self, number: int, first: str) -> list[VideoFrame]:
        """Return the frames of both fields in turn. first: "tff", "bff", or "auto" for the frame's flag."""
        if self.latest == (number, first):
            return self.images
        if self.latest != (number - 1, first):
            self.graph = bwdif(self.frames[number], first, self.is_planar)
            for earlier in self.frames.keys() & {number - 1}:
                self.push(earlier)
            self.push(number)
        self.push(number + 1)
        self.latest = number, first
        self.images = [image for image in pulled(self.graph) if (image.pts or 0) // 2 == number]
        return self.images

    def push(self, number: int) -> None:
        frame = self.frames.get(number)
        if frame is not None:
            frame.pts = number
        self.graph.vpush(frame)


def bwdif(frame: VideoFrame, first: str, is_planar: bool) -> Graph:
    """Return a graph that doubles the rate of such frames, and keeps their format unless it has a palette."""
    name, parts = frame.format.name, frame.format.components
    planar = "gbrap" if any(part.is_alpha for part in parts) else "gbrp"
    before = [("format", planar + "16le" * (max(part.bits for part in parts) > 8))] if is_rgb(name) else []
    after = [] if is_planar or frame.format.has_palette else [("format", name)]
    return chain(buffer_arguments(frame), *before, ("bwdif", f"mode=send_field:deint=all:parity={first}"), *after)


def rows_of(plane: VideoPlane) -> NDArray[np.uint8]:
    """Return the bytes of a plane, (H, line size)."""
    size = abs(plane.line_size)
    rows = np.frombuffer(memoryview(plane), np.uint8, plane.height * size).reshape(plane.height, size)
    return rows[:: 1 if plane.line_size > 0 else -1]


def woven(top: VideoFrame, bottom: VideoFrame) -> VideoFrame:
    """Return a new frame of the top field of one and the bottom field of another."""
    frame = VideoFrame(top.width, top.height, top.format.name)
    frame.colorspace, frame.color_range = top.colorspace, top.color_range
    frame.color_primaries, frame.color_trc = top.color_primaries, top.color_trc
    for parity, source in enumerate((top, bottom)):
        for new, old in zip(map(rows_of, frame.planes), map(rows_of, source.planes), strict=True):
            size = min(new.shape[1], old.shape[1])
            new[parity::2, :size] = old[parity::2, :size]
    return frame


def patch(frame: VideoFrame, other: VideoFrame, region: NDArray[np.bool_]) -> None:
    """Copy a region of `other` into a frame that `woven` made. region: blocks that cover the frame."""
    for index, (new, old) in enumerate(zip(map(rows_of, frame.planes), map(rows_of, other.planes), strict=True)):
        plane, parts = frame.planes[index], frame.format.components
        bits = sum(-(-part.bits // 8) * 8 for part in parts if part.plane == index)
        size = plane.width * (bits if frame.format.is_planar else frame.format.padded_bits_per_pixel) // 8
        rows = np.arange(plane.height) * region.shape[0] // plane.height
        columns = np.arange(size) // 4 * 4 * region.shape[1] // size  # no sample is split
        np.copyto(new[:, :size], old[:, :size], where=region[rows][:, columns])
