"""Divide a stream of frames into groups between key frames, and a group into drawings."""

from collections.abc import Iterator, Sequence

from osediff_video.stages.motion import get_movement
from osediff_video.types import Frame

Drawing = list[Frame]
"""Consecutive frames with the same picture."""


def group_frames(frames: Iterator[Frame], interval: int) -> Iterator[list[Frame]]:
    """Yield the first frame of each scene alone, then the frames from one key frame to the next, with both."""
    group: list[Frame] = []
    for frame in frames:
        begins = frame.cut or not group
        if begins and len(group) > 1:
            yield group
        group = [frame] if begins else [*group, frame]
        if begins or frame.index % interval == 0:  # by number, so that a resumed job has the same groups
            yield group
            group = [frame]
    if len(group) > 1:
        yield group


def split_drawings(group: Sequence[Frame]) -> list[Drawing]:
    drawings: list[Drawing] = []
    for frame in group:
        if drawings and get_movement(frame).is_repeated:
            drawings[-1].append(frame)
        else:
            drawings.append([frame])
    return drawings
