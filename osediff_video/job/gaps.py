"""Remove the segments that lack frames of the source, so that they are encoded again."""

import copy
import itertools
from collections.abc import Sequence
from contextlib import closing
from fractions import Fraction

from image_core.errors import MediaError
from image_core.storage.reading import suppress_damage
from osediff_video.job.coverage import Gap, describe_gaps, find_gaps, list_times, read_source_times
from osediff_video.job.folder import Job, group_consecutive
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.writing.segment import Segment
from osediff_video.planning.plan import VideoPlan
from osediff_video.types import Faults

MOST_REREAD = 8
"""Gaps that are read again. Where none of them has readable frames, the cause lies in the file."""


def repair_earlier_job(plan: VideoPlan, job: Job) -> None:
    """Drop the gaps of a job that an earlier release began, with a note: a failed read may have skipped frames."""
    if not (job.is_of_earlier_release and job.segments) or job.indices is not None:
        return
    stored = read_source_times(plan, list_times(plan, job.segments[-1:])[-1])
    by_index = {segment.index: segment for segment in job.segments}
    consecutive = [[by_index[index] for index in run] for run in group_consecutive(by_index)]
    gaps = [gap for run in consecutive for gap in find_gaps(plan, stored, run, Faults(), has_end=False)]
    if drop_gaps(plan, job, gaps):
        job.notes.append(f"{describe_gaps(plan, gaps)}, as after a failed read: that part is computed again")


def drop_gaps(plan: VideoPlan, job: Job, gaps: Sequence[Gap]) -> bool:
    """Drop the segments that the gaps have spoilt, if their frames can be read now; return whether they can.

    Raises MediaError or OutputError.
    """
    first = next((number for number, gap in enumerate(gaps[:MOST_REREAD]) if is_readable(plan, gap)), None)
    if first is None:
        return False
    gaps = gaps[first:]
    if job.first_pass and any(reaches_next_segment(plan, job.segments, gap) for gap in gaps):
        job.drop_first_pass()  # it may have skipped the frames itself, and then has wrong bookmarks
    job.drop({index for gap in gaps for index in list_spoilt(job.segments, gap)})
    return True


def is_readable(plan: VideoPlan, gap: Gap) -> bool:
    """Return whether decoding the gap now gives more frames than the result was made of."""
    if not isinstance(plan.source, VideoSource):
        return True
    tick_s = plan.info.time_base
    with suppress_damage(MediaError), closing(copy.copy(plan.source).decoded(Fraction(gap.begin_s), 0)) as frames:
        within = itertools.takewhile(lambda frame: frame.pts * tick_s < gap.end_s, frames)
        return next(itertools.islice(within, gap.used, None), None) is not None
    return False


def reaches_next_segment(plan: VideoPlan, segments: Sequence[Segment], gap: Gap) -> bool:
    own = next(segment for segment in segments if segment.index == gap.segment)
    return bool(gap.end_s > list_times(plan, [own])[-1] or gap.used)


def list_spoilt(segments: Sequence[Segment], gap: Gap) -> list[int]:
    """Return the segment of a gap, the one that has looked ahead into it, and those that it has shifted.

    A shifted segment reaches into the first one that was read independently.
    """
    spoilt = [gap.segment - 1, gap.segment]
    for before, segment in itertools.pairwise(one for one in segments if one.index >= gap.segment):
        if min(segment.order) <= max(before.order):
            break
        spoilt.append(segment.index)
    return spoilt
