"""Weave the pictures of interlaced HEVC, each of which is one field, into frames."""

from collections.abc import Iterable, Iterator
from typing import Literal

from av.video.frame import VideoFrame

from osediff_video.media.interlace.frames import buffer_arguments, chain, pulled, rows_of

Parity = Literal["tff", "bff"]


def find_parity(picture: VideoFrame, codec: str) -> Parity | None:
    """Return "tff" for a top field, "bff" for a bottom one, and None for a whole frame."""
    if codec != "hevc" or not picture.interlaced_frame:  # FFmpeg sets that flag only for its fields
        return None
    graph = chain(buffer_arguments(picture), ("select", r"eq(interlace_type,TOPFIRST)"))  # PyAV hides the flag
    graph.vpush(picture)
    return "tff" if any(pulled(graph)) else "bff"


def weave_pictures[Time](
    pictures: Iterable[tuple[VideoFrame, Time]], first: Parity
) -> Iterator[tuple[VideoFrame, Time]]:
    """Yield a frame for each pair of fields, at the time of the first. A field without a partner is doubled."""
    held: tuple[VideoFrame, Time] | None = None
    for picture, time in pictures:
        parity = find_parity(picture, "hevc")
        is_partner = held and parity not in (None, first) and buffer_arguments(held[0]) == buffer_arguments(picture)
        if held:
            yield weave(held[0], picture if is_partner else held[0], first), held[1]
        held = (picture, time) if parity == first else None
        if parity is None:
            yield picture, time
    if held:
        yield weave(held[0], held[0], first), held[1]


def weave(earlier: VideoFrame, later: VideoFrame, first: Parity) -> VideoFrame:
    frame = VideoFrame(earlier.width, 2 * earlier.height, earlier.format.name)
    for name in ("colorspace", "color_range", "color_primaries", "color_trc", "pts"):
        setattr(frame, name, getattr(earlier, name))
    frame.duration = 2 * earlier.duration
    for row, field in enumerate((earlier, later) if first == "tff" else (later, earlier)):
        for new, old in zip(map(rows_of, frame.planes), map(rows_of, field.planes), strict=True):
            size = min(new.shape[1], old.shape[1])
            new[row::2, :size] = old[:, :size]
    return frame
