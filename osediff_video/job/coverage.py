"""Find the frames of the source that no segment holds, from timestamps alone."""

import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from osediff_video.files.suffixes import PIPE
from osediff_video.media.cut import measure_rounding
from osediff_video.media.demuxing.timeline import FIELD_PICTURES, LONGEST_REORDERING
from osediff_video.media.reading.packet_times import PacketTimes, read_packet_times
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.writing.segment import Segment
from osediff_video.planning.plan import VideoPlan
from osediff_video.sources.animation import AnimationSource
from osediff_video.sources.cropping import FramedSource
from osediff_video.sources.frame_list import is_sequence
from osediff_video.sources.open import as_sequence
from osediff_video.stage import compute_output_format
from osediff_video.types import Faults

Seconds = NDArray[np.float64]

ROUNDING_S = 1e-6
LONGEST_FIELD_S = 0.025
"""A packet this close to a frame may be its second field, if it is also about halfway to the next frame."""


@dataclass(frozen=True)
class Gap:
    """Describe a stretch of the source that has more frames than the result was made of.

    begin_s, end_s: on the source's clock. used: frames in it that the result was made of. missing: the others.
    segment: number of the segment in or after which it begins.
    """

    begin_s: float
    end_s: float
    used: int
    missing: int
    segment: int


def read_source_times(plan: VideoPlan, until_s: float = math.inf) -> PacketTimes:
    """Return the times of the source's frames; none of a pipe or a comparison. Raises MediaError."""
    source = plan.source.whole if isinstance(plan.source, FramedSource) else plan.source
    if sequence := as_sequence(source):
        numbers = range(sequence.first, sequence.first + len(sequence.paths))
        return PacketTimes(frames=[float(number * source.info.time_base) for number in numbers])
    if isinstance(source, AnimationSource):
        return PacketTimes(frames=[start / 1000 for start in source.starts_ms])
    if isinstance(source, VideoSource) and plan.path != PIPE:
        return read_packet_times(source.info, min(until_s, select_range(plan)[1]))
    return PacketTimes()


def select_range(plan: VideoPlan) -> tuple[float, float]:
    """Return `--start` and `--end` on the source's clock."""
    start_s, end_s = plan.options.start_s, plan.options.end_s
    return (
        -math.inf if start_s is None else float(start_s + plan.info.begins_s),
        math.inf if end_s is None else float(end_s + plan.info.begins_s),
    )


def list_times(plan: VideoPlan, segments: Sequence[Segment]) -> Seconds:
    """Return the sorted times of the segments' frames on the source's clock."""
    tick_s = float(plan.encoder.time_base / plan.options.slowdown)
    return np.sort([pts for segment in segments for pts in segment.order]) * tick_s


def find_gaps(
    plan: VideoPlan, stored: PacketTimes, segments: Sequence[Segment], faults: Faults, has_end: bool
) -> list[Gap]:
    """Return the gaps within consecutive segments, in order. Frames that `faults` reports leave none.

    has_end: the last segment should reach the end of the chosen range.
    """
    if stored.restarts and plan.options.start_s:  # reading began after a seek, perhaps on another clock
        return []
    first_s, last_s = list_times(plan, segments)[[0, -1]]
    start_s, end_s = select_range(plan)
    times = np.unique(stored.frames)
    is_late = first_s > start_s + float(measure_rounding(plan.info.frame_rate)) + ROUNDING_S
    if is_late and plan.options.start_s and plan.starts_on_screen:
        start_s = times[times <= start_s].max(initial=-math.inf)  # the frame on screen
    if stored.first_s is not None:
        start_s = max(start_s, min(stored.first_s, first_s))
    has_end = has_end and not faults.cut_short
    times = times[times >= (first_s if segments[0].index else start_s)]
    times = times[times < (end_s if has_end else last_s)]
    times = times[measure_distances(times, np.sort(faults.lost) * float(plan.info.time_base)) > ROUNDING_S]
    if is_retimed(plan):
        return list(compare_counts(plan, times, segments))
    if stored.untimed and not stored.packets:
        return list(compare_totals(plan, stored.untimed, segments)) if has_end and not faults else []
    gaps = list(compare_times(plan, times, segments))
    return gaps if sum(gap.missing for gap in gaps) > faults.moved else []


def collect_faults(plan: VideoPlan) -> Faults:
    """Return the faults of the whole range that this process has read to its end.

    A video is read from before its first fault in every run, but an image sequence only from where the job resumed.
    """
    if plan.options.allow_damaged and is_sequence(plan.path):
        for _ in plan.source.frames():
            pass
    return plan.source.faults


def add_gaps(plan: VideoPlan, faults: Faults, gaps: list[Gap]) -> tuple[Faults, list[Gap]]:
    """Count the gaps of a damaged source as lost video; return the faults, and the gaps that are our own."""
    if not (faults.is_partial or faults.corrupt_s):
        return faults, gaps
    lost_s = sum(gap.missing for gap in gaps) / plan.info.frame_rate
    return replace(faults, lost_s=faults.lost_s + float(lost_s)), []


def is_retimed(plan: VideoPlan) -> bool:
    return plan.is_retimed or compute_output_format(plan.stages, plan.source_format).is_retimed


def may_have_field_packets(plan: VideoPlan) -> bool:
    is_interlaced = plan.info.interlaced or getattr(plan.source, "deinterlace", None) is not None
    return is_interlaced and plan.info.codec in FIELD_PICTURES


def measure_distances(times: Seconds, others: Seconds) -> Seconds:
    """Return how far each time is from the nearest of the sorted others."""
    padded = np.concatenate([[-math.inf], others, [math.inf]])
    after = np.searchsorted(padded, times)
    since_last, until_next = times - padded[after - 1], padded[after] - times
    return np.minimum(since_last, until_next)


def compare_times(plan: VideoPlan, times: Seconds, segments: Sequence[Segment]) -> Iterator[Gap]:
    """Yield the runs of source frames with no result frame at their time."""
    results = list_times(plan, segments)
    tolerance_s = choose_tolerance(plan, results)
    missing = times[measure_distances(times, results) > tolerance_s]
    starts = [list_times(plan, [segment])[0] for segment in segments]
    for _, members in itertools.groupby(missing, results.searchsorted):
        run = list(members)
        segment = segments[max(0, np.searchsorted(starts, run[0]) - 1)]
        yield Gap(run[0] - tolerance_s / 2, run[-1] + tolerance_s / 2, 0, len(run), segment.index)


def choose_tolerance(plan: VideoPlan, results: Seconds) -> float:
    """Return how far from a packet its result frame may lie."""
    step_s = float(np.median(np.diff(results))) if len(results) > 1 else math.inf
    deinterlacer = getattr(plan.source, "deinterlace", None)
    if deinterlacer and deinterlacer.repeats:  # inverse telecine spreads four frames over the time of five
        return float(1 / plan.info.frame_rate)
    if plan.info.first_field:
        return 0.6 * step_s
    if plan.info.codec in FIELD_PICTURES:  # a progressive video may have interlaced sections
        return min(0.6 * step_s, LONGEST_FIELD_S)
    return ROUNDING_S


def compare_counts(plan: VideoPlan, times: Seconds, segments: Sequence[Segment]) -> Iterator[Gap]:
    """Yield the segments that span more source frames than they were made of. For frames with times of their own."""
    deinterlacer = getattr(plan.source, "deinterlace", None)
    rate = float(deinterlacer.rate) if deinterlacer else 1.0
    if may_have_field_packets(plan):
        times = drop_second_fields(times)
    # new frames have rounded times, and may each stand for several of the source
    slack = 2 * max(1.0, rate, float(plan.info.frame_rate / plan.encoder.rate / plan.options.slowdown))
    for segment in segments:
        first_s, last_s = list_times(plan, [segment])[[0, -1]]
        spanned = times[np.searchsorted(times, first_s) : np.searchsorted(times, last_s, "right")]
        used = segment.source_frames or plan.segment_frames
        if (surplus := len(spanned) * rate - used) > slack:
            yield Gap(spanned[0] - ROUNDING_S, spanned[-1] + ROUNDING_S, used, round(surplus), segment.index)


def drop_second_fields(times: Seconds) -> Seconds:
    frames = list(times[:1])
    for time_s in times[1:]:
        if time_s - frames[-1] > LONGEST_FIELD_S:
            frames.append(time_s)
    return np.array(frames)


def compare_totals(plan: VideoPlan, packets: int, segments: Sequence[Segment]) -> Iterator[Gap]:
    """Yield a gap over the whole of a raw stream that has more frames than its result."""
    if plan.options.start_s or plan.options.end_s or may_have_field_packets(plan):
        return
    used = sum(len(segment.order) for segment in segments)
    if packets - used > LONGEST_REORDERING:  # so many may lead an open GOP, which cannot be told without times
        yield Gap(0, math.inf, used, packets - used, 0)


def describe_gaps(plan: VideoPlan, gaps: Sequence[Gap]) -> str:
    """Return a phrase on the missing frames."""
    count = sum(gap.missing for gap in gaps)
    at_s = max(0, gaps[0].begin_s - float(plan.info.begins_s))
    return f"{count} of the source's frames {'is' if count == 1 else 'are'} missing, from {at_s:.2f} s on"
