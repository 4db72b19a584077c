"""Bring the companions of a finished result up to date, by the steps of a first run."""

import tempfile
from dataclasses import replace
from functools import partial
from pathlib import Path

from osediff_video.files.target import name_edited
from osediff_video.job.companions.adapting import Adaptation, recall_shape
from osediff_video.job.companions.finding import get_stem
from osediff_video.job.companions.placing import Companions
from osediff_video.job.companions.wanted import Companion
from osediff_video.job.result_record import ResultRecord
from osediff_video.media.demuxing.restarts import has_restarts
from osediff_video.media.probe import probe
from osediff_video.media.reading.packet_times import read_packet_times
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.stream_plan import plan_streams
from osediff_video.media.writing.side_files import IN_FRAMES, extract_captions, extract_streams
from osediff_video.options.video import VideoOptions
from osediff_video.planning.other_streams import with_window


def update_companions(
    record: ResultRecord, source: Path, target: Path, options: VideoOptions
) -> tuple[ResultRecord, list[str]]:
    """Return the record of the result as it then is, and notes. Raises OseDiffError or OSError."""
    companions = Companions(target, source, finished=record)
    if not (companions.owners.of_source or record.companions):
        return record, []
    with tempfile.TemporaryDirectory() as scratch:
        adaptation = Adaptation(source, target, recall_shape(record, source, options), Path(scratch), options.strict)
        notes = add_extracted(companions, record, adaptation)
        companions.adapt_to(adaptation)
        notes += companions.make_way(record, name_edited(target), is_replacing=False)
        companions.write(target)
    return companions.add_to(record), notes


def add_extracted(companions: Companions, record: ResultRecord, adaptation: Adaptation) -> list[str]:
    """Add what the job took out of the source. Return a note on each file that is gone and cannot be made alone."""
    target = companions.target
    notes = []
    extracted = [(name, origin) for name, origin in record.origins.items() if not origin.path]
    for name, origin in sorted(extracted, key=lambda one: one[1].stream or 0):
        usual = get_stem(target) + origin.ending
        digest = record.companions[name]
        if origin.stream is not None:
            make = partial(extract_again, origin.stream, adaptation)
            companions.extracted.append(Companion(usual, digest, make, origin))
        elif (place := target.with_name(name)).exists():
            companions.extracted.append(Companion(name, digest, lambda: None, origin, present=place))
        elif not target.with_name(usual).exists():
            notes.append(f"{usual} is missing; it is written only together with {target.name}")
    return notes


def extract_again(index: int, adaptation: Adaptation) -> Path | None:
    """Write a stream of the source to a file. Raises MediaError or OutputError."""
    cut = adaptation.shape.cut
    info = probe(adaptation.source)
    folder = Path(tempfile.mkdtemp(dir=adaptation.scratch))
    if index == IN_FRAMES:
        files = extract_captions(VideoSource(info, start_s=cut.start_s, end_s=cut.end_s), cut, folder)
    else:
        stream = next(one for one in plan_streams(info.path, "gif") if one.index == index)
        stream = with_window(replace(stream, action="extract"), replace(info, window=adaptation.shape.window))
        jumps = read_packet_times(info).jumps if has_restarts(info) else ()
        files = extract_streams(info.path, [stream], cut, jumps, folder)
    return files[0].path if files else None
