"""Write finished segments and all other streams of the source to one file, with exact times, whole or not at all."""

import itertools
import math
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from fractions import Fraction
from pathlib import Path
from typing import BinaryIO

import av
from av.container import OutputContainer
from av.packet import Packet
from av.stream import Disposition
from av.video.stream import VideoStream

from image_core.errors import MediaError, OutputError
from osediff_video.files.suffixes import CONTAINERS
from osediff_video.images.record import with_sentence
from osediff_video.media.audio_changes import Excerpt
from osediff_video.media.container import ffmpeg_name, open_container, reason
from osediff_video.media.cut import WHOLE, Cut
from osediff_video.media.demuxing.timeline import LONGEST_REORDERING
from osediff_video.media.file_metadata import MOVIES, read_file_metadata
from osediff_video.media.payload import PayloadDigest, Payloads, numbered
from osediff_video.media.projection import pack_for_matroska, pack_for_movie, resize_projection
from osediff_video.media.stream_plan import StreamPlan, name_for_apple
from osediff_video.media.streams import REFUSALS, OtherStreams
from osediff_video.media.writing.constant_rate import state_rate
from osediff_video.media.writing.movie_boxes import disable_subtitles, reserve_boxes, write_boxes
from osediff_video.media.writing.segment import Segment
from osediff_video.media.writing.video_fields import VideoFields, reserve_fields, write_fields
from osediff_video.metadata.movie import MovieMetadata
from osediff_video.metadata.xmp_geometry import resize_xmp, set_orientation
from osediff_video.types import Jump
from osediff_video.types.geometry import Projection

LARGEST_TIMESCALE = 2**31 - 1
"""In MP4, which counts durations with as many bits."""

NULL_PACKET = b"\x47\x1f\xff\x10".ljust(188, b"\xff")
LEAST_TS_PACKETS = 16
"""MPEG-TS has no header. FFmpeg recognises it by a run of packets, and takes fewer than 11 for MPEG-PS."""


@dataclass(frozen=True)
class Assembly:
    """List what to put together.

    rate: of the frames, a hint for time code tracks and MPEG-TS. alpha: the segments hold transparency.
    display_matrix: written instead of turned images. jumps: where the times of the source start again.
    timecode: of the first frame, where the file itself says none. made: what was done, for the comment of the file.
    sample_aspect_ratio: of the encoded frames. view_aspect: as in `VideoInfo`. is_constant: `rate` is exact.
    tags: of the file, in addition to the source's or in their place. factors: of the upscaling, across and down.
    projection: of the source.
    """

    segments: list[Segment]
    folder: Path
    time_base: Fraction
    rate: Fraction
    source: Path | None
    streams: list[StreamPlan]
    alpha: bool = False
    cut: Cut = WHOLE
    display_matrix: tuple[int, ...] | None = None
    jumps: tuple[Jump, ...] = ()
    timecode: str | None = None
    made: str | None = None
    sample_aspect_ratio: Fraction = Fraction(1)
    view_aspect: Fraction | None = None
    is_constant: bool = False
    tags: tuple[tuple[str, str], ...] = ()
    factors: tuple[float, float] = (1, 1)
    projection: Projection | None = None


@dataclass(frozen=True)
class Assembled:
    """Report what was put together.

    notes: what the user should know.
    payloads: digests of the encoded images and of the copied streams.
    streams: what has become of those of the source, which can differ from their plans.
    excerpts: as in `OtherStreams`.
    """

    notes: list[str]
    payloads: Payloads
    streams: list[StreamPlan] = field(default_factory=list)
    excerpts: dict[int, list[Excerpt]] = field(default_factory=dict)


def assemble(assembly: Assembly, part: Path, suffix: str) -> Assembled:
    """Write the file `part` in the format of `suffix`. Raises OutputError or MediaError; `part` is the caller's.

    Any packet may show that a stream cannot be written as planned. The file is then written again, since finding out in
    advance would cost every job a pass over its source.
    """
    others = None
    try:
        with ExitStack() as files:
            container_format = CONTAINERS[suffix.lower()]
            longest_s = longest_step(assembly.segments) * assembly.time_base
            output = files.enter_context(open_output(part, container_format, assembly.time_base, longest_s))
            first = files.enter_context(open_container(assembly.folder / "00000.mkv"))
            video = add_video_copy(output, first.streams.video[0], assembly)
            if assembly.source is not None:
                others = files.enter_context(
                    OtherStreams(assembly.source, assembly.streams, output, assembly.cut, assembly.jumps)
                )
                others.tag_video(video)
                if assembly.timecode:
                    video.metadata.setdefault("timecode", assembly.timecode)
            boxes = add_file_metadata(output, video, others, assembly)
            fields = add_video_fields(video, assembly) if container_format in ("matroska", "webm") else None
            output.start_encoding()
            payload = PayloadDigest(first.streams.video[0])
            for packet in video_packets(assembly, container_format in MOVIES):
                payload.update(packet)
                if others is not None and packet.dts is not None:
                    others.mux_until(packet.dts * assembly.time_base)
                packet.stream = video
                output.mux_one(packet)
            if others is not None:
                others.mux_until(None)
            payloads = {numbered(output.streams, {video.index})[video.index]: payload.hexdigest()}
            assembled = Assembled([], payloads)
            if others is not None:
                revised = list(map(others.revise, assembly.streams))
                assembled = Assembled(others.notes, payloads | others.payloads, revised, others.excerpts)
            subtitles = [stream.disposition & Disposition.default for stream in output.streams.subtitles]
        if others is not None and assembled.streams != assembly.streams:
            return assemble(replace(assembly, streams=assembled.streams), part, suffix)
        if boxes:
            write_boxes(part, boxes)
        if fields:
            write_fields(part, fields)
        if container_format in MOVIES and subtitles and not any(subtitles):
            disable_subtitles(part)
        if container_format == "mpegts":
            pad_transport_stream(part)
        return assembled
    except (av.FFmpegError, ValueError, OSError) as error:
        if isinstance(error, REFUSALS) and others is not None and (converted := others.convert_refused()):
            return assemble(replace(assembly, streams=converted), part, suffix)
        raise OutputError(
            f"{part}: joining the segments failed ({reason(error)}); all finished frames are kept: make room or "
            "choose another container and run again"
        ) from error


def pad_transport_stream(path: Path) -> None:
    """Append null packets to a very short file. Raises OSError."""
    if (missing := LEAST_TS_PACKETS - path.stat().st_size // len(NULL_PACKET)) > 0:
        with path.open("ab") as file:
            file.write(NULL_PACKET * missing)


def add_video_fields(video: VideoStream, assembly: Assembly) -> VideoFields | None:
    """Reserve room for what FFmpeg cannot be told of a Matroska track, and return that, if there is any."""
    projection = assembly.projection and resize_projection(assembly.projection, assembly.factors[0])
    if projection and projection.stereo:
        video.metadata.setdefault("stereo_mode", projection.stereo)
    fields = VideoFields(display_aspect(video, assembly), projection and pack_for_matroska(projection))
    if not any(fields):
        return None
    reserve_fields(video, fields)
    return fields


def display_aspect(video: VideoStream, assembly: Assembly) -> Fraction | None:
    """Return the display aspect ratio that Matroska has to state; None for square pixels."""
    if assembly.view_aspect or assembly.sample_aspect_ratio == 1:
        return assembly.view_aspect
    return assembly.sample_aspect_ratio * video.codec_context.width / video.codec_context.height


def add_file_metadata(
    output: OutputContainer, video: VideoStream, others: OtherStreams | None, assembly: Assembly
) -> MovieMetadata | None:
    """Complete the tags of the output, and return the boxes that are left for `write_boxes`, if any."""
    output.metadata.update(assembly.tags)
    if assembly.made:
        key = next((key for key in output.metadata if key.lower() == "comment"), "comment")
        output.metadata[key] = with_sentence(output.metadata.get(key, ""), assembly.made)
    if assembly.source is None or others is None or output.format.name not in MOVIES:
        return None
    boxes = read_file_metadata(assembly.source, others.container.format.name)
    if boxes.xmp:
        xmp = boxes.xmp if assembly.display_matrix else set_orientation(boxes.xmp, 1)
        boxes.xmp = resize_xmp(xmp, (video.codec_context.width, video.codec_context.height), assembly.factors)
    if assembly.projection:
        boxes.of_samples = pack_for_movie(resize_projection(assembly.projection, assembly.factors[0]))
    return boxes if reserve_boxes(output, boxes) else None


def longest_step(segments: list[Segment]) -> int:
    """Return for how long the image that stays longest is shown."""
    times = sorted(pts for segment in segments for pts in segment.order)
    return max(segments[-1].last_duration, *(after - before for before, after in itertools.pairwise(times)), 1)


def track_scale(time_base: Fraction, longest_s: Fraction) -> int:
    """Return the units a second in which MP4 counts times: the source's, or coarser ones where its numbers would end.

    An image may be decoded several images before it is shown, and that is counted too.
    """
    scale = time_base.denominator
    while scale * longest_s * LONGEST_REORDERING > LARGEST_TIMESCALE and scale > 1000:
        scale //= 10
    return scale


def open_output(
    file: Path | BinaryIO, container_format: str, time_base: Fraction, longest_s: Fraction
) -> OutputContainer:
    """Open a new file for the result, or one in memory to try it. longest_s: of an image."""
    options = {}
    if container_format in ("mp4", "mov"):
        # in these units nearly every time of the source is a whole number, edit lists included
        scale = track_scale(time_base, longest_s)
        options["video_track_timescale"] = str(scale)
        if isinstance(file, Path):
            options["movflags"] = "+faststart"
        movie = math.lcm(1000, scale)
        options["movie_timescale"] = str(movie if movie <= LARGEST_TIMESCALE else 1000)
    name = ffmpeg_name(file) if isinstance(file, Path) else file
    return av.open(name, "w", format=container_format, container_options=options)


def add_video_copy(output: OutputContainer, template: VideoStream, assembly: Assembly) -> VideoStream:
    video = output.add_stream_from_template(template, opaque=True)
    if assembly.is_constant and output.format.name == "mpegts":
        state_rate(video, template, assembly.rate)
    name_for_apple(video, output)
    video.time_base, video.codec_context.framerate = assembly.time_base, assembly.rate
    video.codec_context.sample_aspect_ratio = assembly.sample_aspect_ratio
    if assembly.alpha:
        video.metadata["alpha_mode"] = "1"  # VP9 keeps it in a second image beside the first, which players look for
    if assembly.display_matrix:
        video.set_display_matrix(assembly.display_matrix)
    return video


def video_packets(assembly: Assembly, is_movie: bool = False) -> Iterator[Packet]:
    """Yield the packets of all segments in a row, with new presentation and decoding times.

    Independently encoded segments cannot simply follow each other: with B-frames the decoding times of the second
    would begin before those of the first end. Decoding time i is the presentation time of frame i - delay, so that it
    grows and is never after the packet's own presentation.
    """
    segments, shift = assembly.segments, assembly.cut.shift_result(assembly.time_base)
    delay = max(segment.delay for segment in segments)
    times = sorted(pts - shift for segment in segments for pts in segment.order)
    ends = {a: b - a for a, b in itertools.pairwise(times)}
    ends[times[-1]] = segments[-1].last_duration
    lead = delay * (times[1] - times[0] if len(times) > 1 else 1)
    if is_movie and assembly.cut.is_part and len(times) > delay:
        # MP4 measures its length in decoding times, which must make up for the shortened frames at the two ends
        decoded_until = times[-1 - delay] + ends[segments[-1].order[-1] - shift]
        lead = max(delay, times[-1] + ends[times[-1]] - decoded_until)
    before = [times[0] - lead * number // delay for number in range(delay, 0, -1)]
    decode = iter(before + times)
    for segment in segments:
        path = segment.file(assembly.folder)
        with open_container(path, packets_only=True) as container:
            count = 0
            for packet in container.demux(container.streams.video[0]):
                if not packet.size:
                    continue
                if count == len(segment.order):
                    raise MediaError(f"{path}: holds more frames than its record; remove it and run again")
                packet.pts = segment.order[count] - shift
                packet.dts, packet.time_base = next(decode), assembly.time_base
                packet.duration = ends[packet.pts]
                count += 1
                yield packet
        if count != len(segment.order):
            raise MediaError(
                f"{path}: holds {count} frames, its record says {len(segment.order)}; remove it and run again"
            )
