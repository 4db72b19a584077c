"""Write videos to standard output: `-` as the target."""

import sys
import time
from collections.abc import Callable, Iterable

import av

from image_core.errors import OutputError
from osediff_video.media.container import reason
from osediff_video.media.writing.encoder import EXTENDED, Encoder, EncoderPlan, add_video
from osediff_video.types import Frame

MUXER = {"matroska": "matroska", "nut": "nut", "y4m": "yuv4mpegpipe"}

BUFFER_BYTES = 1 << 22
"""Each full buffer is a call into Python, which has to wait for the other threads."""


class PipeOut:
    """Give FFmpeg standard output to write to; everything else printed there goes elsewhere."""

    def __init__(self) -> None:
        self.error: OSError | None = None
        self.waited_s = 0.0

    def write(self, data: bytes) -> int:
        began = time.monotonic()
        try:
            sys.stdout.buffer.write(data)
        except OSError as error:
            self.error = error  # PyAV raises one of its own in its place
            raise
        self.waited_s += time.monotonic() - began
        return len(data)


def write_pipe(
    frames: Iterable[Frame], plan: EncoderPlan, pipe_format: str, waited: Callable[[int, float], None] | None = None
) -> int:
    """Encode frames to standard output; return their number. Raises OutputError when the reader goes away.

    waited: called with the position of each frame and the seconds that the reader took to accept it.
    """
    count = 0
    muxer = MUXER[pipe_format]
    pipe = PipeOut()
    try:
        with av.open(
            pipe, "w", format=muxer, container_options=EXTENDED.get(muxer, {}), buffer_size=BUFFER_BYTES
        ) as container:
            encoder = Encoder(add_video(container, plan), plan)
            for count, frame in enumerate(frames, 1):
                before_s = pipe.waited_s
                container.mux(encoder.encode(frame))
                if waited is not None:
                    waited(count - 1, pipe.waited_s - before_s)
            container.mux(encoder.flush())
        sys.stdout.buffer.flush()
    except (av.FFmpegError, OSError, ValueError) as error:
        cause = pipe.error or error
        what = (
            "the reader closed the pipe" if isinstance(cause, BrokenPipeError) else f"writing failed ({reason(cause)})"
        )
        raise OutputError(f"standard output: {what} after {count} frames") from error
    return count
