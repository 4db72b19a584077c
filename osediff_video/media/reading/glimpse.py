"""Read a few consecutive frames from somewhere near a time, at a cost that does not depend on the file."""

import copy
from collections import deque
from collections.abc import Sequence
from contextlib import closing, suppress
from fractions import Fraction

import av

from osediff_video.media.container import open_container, video_stream
from osediff_video.media.interlace.stretch import TimedProgressive
from osediff_video.media.reading.aspects import Aspects
from osediff_video.media.reading.frame_converter import FrameConverter
from osediff_video.media.reading.reader import VideoSource
from osediff_video.types import Faults, Frame

LEAST_FRAMES, MOST_FRAMES = 5, 50
"""Decoded after the seek: a keyframe is not typical, and the frames just after it may lack their references."""


def glimpse(source: VideoSource, time_s: Fraction, count: int) -> list[Frame]:
    """Return up to `count` frames at a time of the video's clock, or before it if its keyframe is far away.

    Combed sections of a progressive video stay as they are. Raises MediaError.
    """
    own = copy.copy(source)
    own.faults, own.jumps, own.aspects = Faults(), [], Aspects()  # the job's stay as they are
    own.follows_combs = False
    found: Sequence[TimedProgressive] = ()
    with suppress(av.FFmpegError):  # a raw stream has no times to look for
        found = last_frames(own, time_s, count, seek=True)
    convert = FrameConverter(own.info, own.faults, False, own.aspects)
    return [convert(frame, pts or 0, own.usual_ticks) for frame, pts in found or last_frames(own, time_s, count, False)]


def last_frames(source: VideoSource, time_s: Fraction, count: int, seek: bool) -> Sequence[TimedProgressive]:
    info, last = source.info, deque[TimedProgressive](maxlen=count)
    with open_container(info.path) as container:
        if seek:
            container.seek(int(time_s * 1_000_000))
        with closing(source.decode(container, video_stream(container, info.path), sought=seek)) as decoded:
            for number, timed in enumerate(source.progressive(decoded), 1):
                last.append(timed)
                has_arrived = last[0][1] is not None and last[0][1] * info.time_base >= time_s
                if number >= (max(count, LEAST_FRAMES) if has_arrived else MOST_FRAMES):
                    break
    return last
