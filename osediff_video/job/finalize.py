"""Turn finished segments into the result, check it, and let it appear by one rename."""

import errno
import math
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

from image_core.errors import OutputError
from image_core.reporting.activity import announce, doing
from image_core.storage.files import flush_to_disk, sync_folder
from image_core.storage.permissions import restrict
from image_core.storage.reading import RETRIED
from osediff_video.files.suffixes import PIPE
from osediff_video.files.target import create_folder
from osediff_video.images.record import describe
from osediff_video.job.companions.placing import Companions
from osediff_video.job.content import describe_source
from osediff_video.job.coverage import Gap, add_gaps, collect_faults, describe_gaps, find_gaps, read_source_times
from osediff_video.job.ending import CompleteRecord, copy_date, place_result
from osediff_video.job.folder import Job
from osediff_video.job.gaps import drop_gaps
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.track import Track, clip_track, snap_cut, video_track
from osediff_video.media.appearance import level_differences, reach_s, tag_differences, time_differences
from osediff_video.media.audio_changes import list_audio_differences
from osediff_video.media.cut import Cut
from osediff_video.media.demuxing.restarts import has_restarts
from osediff_video.media.file_tags import timecode_at
from osediff_video.media.probe import as_coded, probe
from osediff_video.media.reading.packet_times import PacketTimes, read_packet_times
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.side_data import CAPTIONS
from osediff_video.media.stream_plan import StreamPlan
from osediff_video.media.verify import Verification, verify
from osediff_video.media.writing.assemble import Assembled, Assembly, assemble
from osediff_video.media.writing.headers import decoding_differences
from osediff_video.media.writing.losses import holds_captions
from osediff_video.media.writing.reencode import PassProgress
from osediff_video.media.writing.segment import Segment
from osediff_video.media.writing.side_files import extract_captions, extract_streams
from osediff_video.planning.plan import VideoPlan, list_guards
from osediff_video.sources.comparison import Comparison
from osediff_video.sources.identity import files_of
from osediff_video.types import Faults, Jump, number_of

SIDE_FOLDER = "beside"
LOSSY_AUDIO = ("aac", "libopus")


def count(segments: list[Segment]) -> int:
    """Return the number of frames in segments."""
    return sum(len(segment.order) for segment in segments)


class Ending(NamedTuple):
    """Hold where the output of a job is, how it compares with the source, and notes and faults to report."""

    path: Path
    verification: Verification | None
    notes: list[str]
    faults: Faults


@doing("checking the frames")
def finish_job(plan: VideoPlan, job: Job, progress: PassProgress, complete: CompleteRecord | None) -> Ending:
    """Make the result of all segments of a job. If it is verified, it gets its name and the job is removed.

    progress: of the final encode, where there is one. Raises OutputError or MediaError; the work stays.
    """
    faults = job.first_pass.faults if job.first_pass else collect_faults(plan)
    jumps = collect_jumps(plan, job)
    job.check_sources()  # before its other streams are read, and once more when they are
    segments = job.segments
    stored = read_source_times(plan)
    gaps = find_gaps(plan, stored, segments, faults, has_end=True)
    if drop_gaps(plan, job, gaps):
        raise OutputError(
            f"{plan.target}: {describe_gaps(plan, gaps)}, though the source holds them; the segments concerned were "
            "removed. Check the disk, then run the job again to compute them"
        )
    faults, gaps = add_gaps(plan, faults, gaps)
    cut = plan.cut
    made = describe(job.manifest.settings["model"], plan.info.height, plan.height) if plan.options.record else None
    part = job.folder / f"result{plan.suffix}"
    notes = combing_notes(plan)
    if plan.is_video:
        track, track_notes = video_track(plan, job.folder, segments, progress)
        cut = snap_cut(cut, track)
        track = clip_track(track, cut)
        announce("writing the result")
        assembled = join_segments(assembly_of(plan, track, cut, jumps, made), part, plan)
        job.check_sources()  # the verification reads the same streams again
        announce("verifying the result")
        streams = assembled.streams
        notes += [*track_notes, *assembled.notes, *describe_revisions(plan, streams)]
        check = verify_result(plan, part, assembled, track, segments, cut, jumps, faults, stored)
    else:
        export_images(plan, job.folder, segments, part, made, progress)
        check = None
        streams = list(plan.streams)
    if gaps:
        check = report_gaps(check, count(segments), plan, gaps)
    notes += copy_date(plan.path, part) if plan.options.keep_date else []
    notes += describe_retries(plan)
    companions = gather_companions(plan, streams, jumps, part)
    job.check_sources()
    if check is not None and not check.ok:
        return Ending(part, check, notes, faults)
    guards = list_guards(plan)
    for path in (part, *part.glob("*")):
        restrict(path, guards)
    notes += rename_to_target(plan, part, job, faults, notes, complete, companions)
    try:
        job.remove()
    except OutputError as error:  # the result is in place
        notes.append(str(error))
    return Ending(plan.target, check, notes, faults)


def collect_jumps(plan: VideoPlan, job: Job) -> tuple[Jump, ...]:
    """Return where the source's clock starts again; also after `--end`, or later audio would fall into the trim."""
    if plan.options.end_s is not None and isinstance(plan.source, VideoSource) and has_restarts(plan.source.info):
        return tuple(read_packet_times(plan.source.info).jumps)
    return job.first_pass.jumps if job.first_pass else tuple(plan.source.jumps)  # others may have read the source


def join_segments(assembly: Assembly, part: Path, plan: VideoPlan) -> Assembled:
    """Do as `assemble`, and name a limit on the size of files, against which making room does not help."""
    try:
        return assemble(assembly, part, plan.suffix)
    except OutputError as error:
        if getattr(error.__cause__, "errno", None) != errno.EFBIG:
            raise
        raise OutputError(
            f"{plan.target}: is too large for this file system (FAT32 holds 4 GB); move {part.parent.name} to another "
            "disk, and run the command with its output there"
        ) from error


def describe_revisions(plan: VideoPlan, streams: list[StreamPlan]) -> list[str]:
    """Return a note on each stream that was not written as planned. Raises OutputError for a loss with `strict`."""
    revised = [now for before, now in zip(plan.streams, streams, strict=True) if now.action != before.action]
    if plan.options.strict and (lossy := [stream for stream in revised if stream.to in LOSSY_AUDIO]):
        raise OutputError(
            f"{plan.target}: with --strict nothing may be lost, but {lossy[0]}; all finished frames are kept: run the "
            "command again with an output in .mkv, or without --strict"
        )
    return list(map(str, revised))


def gather_companions(plan: VideoPlan, streams: list[StreamPlan], jumps: tuple[Jump, ...], part: Path) -> Companions:
    """Return the source's companions, and what the result cannot hold. Raises OutputError or MediaError."""
    folder = part.with_name(SIDE_FOLDER)
    create_folder(folder)
    companions = Companions(plan.target, plan.path)
    with doing("writing what goes beside the result"):
        files = extract_streams(plan.path, streams, plan.cut, jumps, folder)
        has_captions = CAPTIONS in plan.info.extras and not holds_captions(plan.encoder.codec, plan.suffix)
        if has_captions and isinstance(plan.source, VideoSource):
            files += extract_captions(plan.source, plan.cut, folder)
        for file in files:
            companions.add(file.path, file.ending, file.content, file.stream)
        if plan.copies_companions:
            companions.follow(part, plan.cut, plan.options, folder, plan.info.window)
    return companions


def export_images(
    plan: VideoPlan, folder: Path, segments: list[Segment], part: Path, made: str | None, progress: PassProgress
) -> None:
    """Decode the segments to a GIF or a folder of frames. made: what was done. Raises OutputError or MediaError."""
    from osediff_video.media.gif_tags import gif_tags, with_record
    from osediff_video.media.writing.export import export_gif
    from osediff_video.media.writing.frames import export_folder

    if plan.suffix:
        track = clip_track(Track(segments, folder, plan.encoder.time_base, plan.encoder.rate), plan.cut)
        encoder = replace(plan.encoder, time_base=track.time_base)
        export_gif(folder, track.segments, encoder, part, with_record(gif_tags(plan.path), made), progress)
    else:
        export_folder(folder, segments, plan.encoder, part, plan.kept_names, progress)


def assembly_of(plan: VideoPlan, track: Track, cut: Cut, jumps: tuple[Jump, ...], made: str | None) -> Assembly:
    """Return what a video is put together from. made: what was done, as the result will say."""
    return Assembly(
        segments=track.segments,
        folder=track.folder,
        time_base=track.time_base,
        rate=track.rate,
        source=plan.path if plan.streams else None,
        streams=list(plan.streams),
        alpha=plan.encoder.alpha,
        cut=cut,
        display_matrix=plan.info.display_matrix if plan.options.keep_rotation else None,
        jumps=jumps,
        timecode=plan.info.timecode and timecode_at(plan.info.timecode, plan.info.frame_rate, plan.encoder.rate),
        made=made,
        sample_aspect_ratio=plan.encoder.sample_aspect_ratio,
        view_aspect=plan.info.view_aspect,
        is_constant=track.is_constant,
        tags=plan.recording.tags,
        factors=(plan.width / plan.info.width, plan.height / plan.info.height),
        projection=plan.info.projection,
    )


def verify_result(
    plan: VideoPlan,
    part: Path,
    assembled: Assembled,
    track: Track,
    segments: list[Segment],
    cut: Cut,
    jumps: tuple[Jump, ...],
    faults: Faults,
    stored: PacketTimes,
) -> Verification:
    """Compare the video `part` with what was encoded, and with the source.

    segments: of the job, with the source's times. stored: of the source. Raises OutputError where images differ.
    """
    shift = cut.shift_result(track.time_base)
    times = sorted(pts - shift for segment in track.segments for pts in segment.order)
    check = verify(plan.path, track.time_base, part, times, assembled.streams, cut, assembled.payloads, jumps)
    if not check.same_images:
        raise OutputError(
            f"{part}: holds other frames than were encoded; the disk or the memory of this machine may be faulty. All "
            "finished segments are kept: run the same command again"
        )
    source, result = plan.source, probe(part, samples_size=False)
    result = as_coded(result) if plan.options.keep_rotation else result
    expected = replace(plan.info, color=plan.encoder.color) if plan.encoder.is_tone_mapped else plan.info
    differences = [*tag_differences(expected, result), *decoding_differences(part, track.segments, track.folder)]
    differences += list_audio_differences(part, assembled.excerpts, check.shift_s)
    finer = plan.info.time_base * cut.slowdown / plan.encoder.time_base
    coarse = (
        [replace(one, order=tuple(round(pts / finer) for pts in one.order)) for one in segments]
        if finer != 1
        else segments
    )
    if plan.path != PIPE and isinstance(source, VideoSource) and not faults.moved:
        is_whole = not faults.is_partial and cut.end_s is None
        differences += time_differences(source, stored, coarse, is_whole, plan.is_retimed)
        if not faults:
            differences += end_differences(source, stored, track, cut)
    # a damaged source need not decode the same way twice, and a comparison has no levels of its own to keep
    if plan.path != PIPE and check.ok and not faults and not isinstance(source, Comparison):
        moved_s = check.shift_s - shift * track.time_base - track.earlier_s
        differences += level_differences(
            source, result, segments, plan.encoder, moved_s, plan.segment_frames, cut.slowdown
        )
    return replace(check, differences=(*check.differences, *differences))


def end_differences(source: VideoSource, stored: PacketTimes, track: Track, cut: Cut) -> Iterator[str]:
    """Yield a phrase if the video does not last until the end that was asked for, although the source does."""
    if cut.end_s is None or stored.restarts or max(stored.frames, default=-math.inf) < cut.end_s:
        return
    last = track.segments[-1]
    early_s = cut.end_s - (max(last.order) + last.last_duration) * track.time_base / cut.slowdown
    if abs(early_s) > reach_s(source):
        yield f"the video ends {abs(float(early_s)):.2f} s {'before' if early_s > 0 else 'after'} --end"


def report_gaps(check: Verification | None, frames: int, plan: VideoPlan, gaps: list[Gap]) -> Verification:
    """Return the verification, failed for missing frames. check: None for images, which have no timestamps."""
    check = check or Verification(frames, frames, Fraction(0), Fraction(0), Fraction(0))
    missing = plan.output_frames(sum(gap.missing for gap in gaps)) or 0
    differences = (describe_gaps(plan, gaps), *check.differences)
    return replace(check, frames_expected=check.frames_expected + missing, differences=differences)


def describe_retries(plan: VideoPlan) -> list[str]:
    """Return a note if reading the source has failed at times, as on a disk that is about to break."""
    failures = sum(RETRIED.pop(path, 0) for path in files_of(plan.sources)) if RETRIED else 0
    if not failures:
        return []
    return [f"{number_of('read', failures)} of the source failed at first; nothing is lost, but check the disk"]


def combing_notes(plan: VideoPlan) -> list[str]:
    """Return where this run has deinterlaced a video that was planned as progressive."""
    if not isinstance(plan.source, VideoSource) or plan.source.combed is None:
        return []
    first_s, last_s = (float(plan.info.since_start(pts)) for pts in plan.source.combed)
    return [f"interlaced parts between {first_s:.2f} and {last_s:.2f} s were deinterlaced at single rate"]


def rename_to_target(
    plan: VideoPlan,
    part: Path,
    job: Job,
    faults: Faults,
    notes: list[str],
    complete: CompleteRecord | None,
    companions: Companions,
) -> list[str]:
    """Do as `place_result` with the record of a job. Raises OutputError or MediaError; the work stays."""
    kept = f"the work is kept in {part.parent}"
    try:
        if part.is_file():  # the segments are removed next; frames are flushed as they are written
            flush_to_disk(part)
        record = ResultRecord(
            describe_source(plan.sources, job.identity.result().sha256),
            plan.sources[0].name,
            settings=job.manifest.stored_values(),
            has_user_code=job.manifest.has_user_code,
            frames=count(job.segments),
            faults=faults,
        )
        moved = place_result(
            part,
            plan.target,
            record,
            overwrite=plan.overwrite,
            notes=[*plan.notes, *notes],
            complete=complete,
            names=plan.encoder.frames,
            kept_names=plan.replaceable_names,
            companions=companions,
        )
    except OutputError as error:
        raise OutputError(f"{error}; {kept}") from error
    except OSError as error:
        raise OutputError(f"{part}: writing failed ({error.strerror}); {kept}") from error
    with suppress(OSError):  # the content is on the disk, under one name or the other
        sync_folder(plan.target.parent)
    return moved
