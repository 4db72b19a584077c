"""Decide as releases up to 0.2.0 did whether a video is deinterlaced, to finish what they began."""

from collections import deque
from contextlib import suppress
from pathlib import Path

import av
from av.filter import Graph
from av.video.frame import VideoFrame

from osediff_video.media.container import UnreadableError, open_container, readable_packets, video_stream
from osediff_video.media.interlace.frames import pulled

SAMPLE_FRAMES = 200


def is_flagged_and_combed(path: Path) -> bool:
    """Return whether the first frames are flagged as interlaced, look so, and repeat no field. Raises MediaError."""
    flagged = count = 0
    graph: Graph | None = None
    last: VideoFrame | None = None
    with open_container(path) as container:
        stream = video_stream(container, path)
        with suppress(av.FFmpegError, UnreadableError):  # damage is reported by the reader
            for frame in (frame for packet in readable_packets(container, [stream]) for frame in stream.decode(packet)):
                if graph is None:
                    graph = Graph()
                    nodes = graph.add_buffer(template=stream), graph.add("idet"), graph.add("buffersink")
                    graph.link_nodes(*nodes).configure()
                flagged, count = flagged + frame.interlaced_frame, count + 1
                graph.vpush(frame)
                last = next(iter(deque(pulled(graph), maxlen=1)), last)
                if count == SAMPLE_FRAMES:
                    break
    seen = {} if last is None else last.metadata
    combed, whole, repeated = (
        sum(float(seen.get(f"lavfi.idet.{key}", 0)) for key in keys)
        for keys in (
            ("multiple.tff", "multiple.bff"),
            ("multiple.progressive",),
            ("repeated.top", "repeated.bottom"),
        )
    )
    is_telecined = repeated > 0.15 * count and combed > 0
    return not is_telecined and flagged * 2 > count and combed >= whole
