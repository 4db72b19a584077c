"""Interpolate a field again with the learned deinterlacer, for those who ask.

Reading gives bwdif's frames, which serve seeking, thumbnails, and the detection of scene changes and damage. The
network takes far longer, so it runs only on frames that reach a result.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

from av.video.frame import VideoFrame
from numpy.typing import NDArray

from osediff_video.media.color import is_rgb
from osediff_video.media.interlace.frames import Interpolator, buffer_arguments, chain, woven
from osediff_video.media.yuv import samples
from osediff_video.types import Frame

if TYPE_CHECKING:
    from osediff_video.media.interlace.learned.network import FieldNetworks


class Progressive(NamedTuple):
    """Hold a progressive frame. refine: makes it again with the networks; None if no line of it is interpolated."""

    frame: VideoFrame
    refine: "Callable[[FieldNetworks], VideoFrame] | None" = None


class Interpolated(NamedTuple):
    """Mark a frame with lines from bwdif. refine: returns it with those of the learned deinterlacer, in any thread."""

    refine: "Callable[[FieldNetworks], Frame]"


def refine_field(
    frames: Mapping[int, VideoFrame], field: int, first: str, rough: VideoFrame, networks: "FieldNetworks"
) -> VideoFrame:
    """Return the frame of a field. Any thread may call this: it changes no argument.

    frames: by their numbers, up to two on each side. field: two for each frame. first, rough: bwdif's field order and
    result.
    """
    from osediff_video.media.interlace.learned.alignment import list_neighbours

    number, copies = field // 2, {number: woven(frame, frame) for number, frame in frames.items()}
    is_bottom = field % 2 != (first == "bff")
    if first == "auto":  # bwdif has followed a flag of the frame that PyAV does not show
        before, after = (one.to_ndarray(format="gray16le") for one in (copies[number], woven(rough, rough)))
        if not (changed := before != after).any():
            return rough
        is_bottom = bool(changed[::2].sum() > changed[1::2].sum())
    fields = [field, *list_neighbours(field, range(2 * min(frames), 2 * max(frames) + 2))]
    bwdif, order = Interpolator(copies, is_planar=True), "bff" if is_bottom != field % 2 else "tff"
    bobs = {one: bwdif(one // 2, order)[one % 2] for one in sorted(fields)}
    result = bobs[field]
    planes = [view_samples(bobs[one]) for one in fields]
    networks.fill_lines(planes, is_bottom, result.format.components[0].bits, is_rgb(result.format.name))
    if result.format.name == rough.format.name:
        return result
    graph = chain(buffer_arguments(result), ("format", rough.format.name))
    graph.vpush(result)
    result = graph.vpull()
    return woven(result, copies[number]) if is_bottom else woven(copies[number], result)


def view_samples(frame: VideoFrame) -> list[NDArray[Any]]:
    """Return the planes of a planar frame."""
    return [samples(plane, frame.format.components[0].bits) for plane in frame.planes]
