"""Prepare the video track of a result from a job's segments: one header, the asked bitrate, and an even clock."""

import math
import shutil
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

from image_core.errors import OutputError
from osediff_video.media.cut import Cut, measure_rounding
from osediff_video.media.writing.constant_rate import at_constant_rate, constant_rate
from osediff_video.media.writing.headers import share_header
from osediff_video.media.writing.reencode import PassProgress, reencode
from osediff_video.media.writing.segment import Segment
from osediff_video.planning.plan import VideoPlan
from osediff_video.types import MILLISECOND

WITH_PULLDOWN = ("mpeg2video", "h264", "vc1")
"""Codecs whose frames can be flagged to last three fields."""
MIXED = "the segments have different headers, as after an update of a hardware encoder's driver or on mixed GPUs"
VARYING = (
    "the frame rate varies, since video, 30p and edits within the film keep their frames; for an editor, "
    "--deinterlace fields gives a constant one"
)


@dataclass(frozen=True)
class Track:
    """Hold the encoded frames of a result with their final times. earlier_s: the most by which a frame has moved up."""

    segments: list[Segment]
    folder: Path
    time_base: Fraction
    rate: Fraction
    earlier_s: Fraction = Fraction(0)
    is_constant: bool = True


def video_track(
    plan: VideoPlan, folder: Path, segments: list[Segment], progress: PassProgress
) -> tuple[Track, list[str]]:
    """Return the track, and notes on it. Raises OutputError or MediaError; the segments stay."""
    is_mixed = plan.encoder.bitrate is None and not share_header(segments, folder)
    if plan.encoder.bitrate is None and not is_mixed:
        return evenly_timed(plan, segments, folder)
    if is_mixed and plan.options.strict:
        raise OutputError(f"{folder}: {MIXED}; without --strict they are encoded again, or use --restart")
    into = create_empty_folder(folder / "result.whole")
    whole, notes = reencode(segments, folder, plan.encoder, into, progress)
    track, remarks = evenly_timed(plan, [whole], into)
    return track, remarks + notes + [f"{MIXED}: they were encoded again as one"] * is_mixed


def clip_track(track: Track, cut: Cut) -> Track:
    """Return the track with its first frame beginning at the cut's start, and its last one shortened to the end."""
    finer = math.ceil(track.time_base / MILLISECOND)  # the clock of an AVI counts whole frames
    base = track.time_base / finer
    rounding = math.ceil(measure_rounding(track.rate) / base)
    given = sorted(pts for segment in track.segments for pts in segment.order)
    edges = [pts * finer for pts in (*given, given[-1] + track.segments[-1].last_duration)]
    clipped = edges.copy()
    if cut.start_s is not None and (start := cut.shift_result(base)) != edges[0]:
        clipped[0] = start
        for number in range(1, len(edges)):
            if edges[number] >= clipped[number - 1] + rounding:
                break
            clipped[number] = clipped[number - 1] + rounding  # an even clock or a user's stage has put it earlier
    if cut.end_s is not None and (end := round(cut.end_s * cut.slowdown / base)) < edges[-1] - rounding:
        clipped[-1] = max(end, clipped[-2] + rounding)
    if clipped == edges:
        return track
    times = dict(zip(given, clipped, strict=False))
    segments = [replace(segment, order=tuple(times[pts] for pts in segment.order)) for segment in track.segments]
    segments[-1] = replace(segments[-1], last_duration=clipped[-1] - clipped[-2])
    return replace(track, segments=segments, time_base=base)


def snap_cut(cut: Cut, track: Track) -> Cut:
    """Return the cut with the time of the first frame if its start differs only by rounding, so that it stays whole."""
    first_s = min(track.segments[0].order) * track.time_base / cut.slowdown
    is_near = cut.start_s is not None and abs(first_s - cut.start_s) <= measure_rounding(track.rate * cut.slowdown)
    return replace(cut, start_s=first_s) if is_near else cut


def create_empty_folder(folder: Path) -> Path:
    try:
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
    except OSError as error:
        raise OutputError(f"{folder}: cannot be written ({error})") from error
    return folder


def evenly_timed(plan: VideoPlan, segments: list[Segment], folder: Path) -> tuple[Track, list[str]]:
    """Return the track at a constant rate where the source has one, else with the source's times; and notes."""
    deinterlacer = getattr(plan.source, "deinterlace", None)
    info = replace(plan.info, time_base=plan.encoder.time_base, frame_rate=plan.encoder.rate)
    times = sorted(pts for segment in segments for pts in segment.order)
    tick_s = plan.info.time_base * plan.options.slowdown * (deinterlacer.finer if deinterlacer else 1)
    seconds = [(pts - times[0]) * float(info.time_base) for pts in times]
    rate = constant_rate(seconds, info.frame_rate, tick_s, info.codec in WITH_PULLDOWN)
    if rate is None:
        is_mixed = deinterlacer and deinterlacer.kind == "film" and len(times) > seconds[-1] * info.frame_rate + 2
        return Track(segments, folder, info.time_base, info.frame_rate, is_constant=False), [
            VARYING
        ] if is_mixed else []
    even, base = at_constant_rate(segments, info.time_base, rate)
    earlier_s = max(time_s - number / float(rate) for number, time_s in enumerate(seconds))
    is_rounded_again = plan.suffix in (".mkv", ".webm") and tick_s == MILLISECOND
    if is_rounded_again and constant_rate(seconds, info.frame_rate, tick_s, pulldown=False):
        return Track(segments, folder, info.time_base, rate), []
    return Track(even, folder, base, rate, Fraction(earlier_s).limit_denominator(1_000_000)), []
