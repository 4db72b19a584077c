"""Write a sample of all that comes after the work before it: each other stream, tag and chapter, read again."""

import io
import itertools
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
from av.container import InputContainer, OutputContainer
from av.packet import Packet
from av.stream import Stream
from av.video.stream import VideoStream

from image_core.errors import OutputError
from osediff_video.media.accessors import get_stream
from osediff_video.media.audio_check import check_audio
from osediff_video.media.container import open_container, readable_packets
from osediff_video.media.cut import WHOLE, Cut
from osediff_video.media.payload import is_content, numbered
from osediff_video.media.stream_plan import UNDECODABLE, StreamPlan, accepts, plan_conversion
from osediff_video.media.streams import REFUSALS, OtherStreams
from osediff_video.media.writing.assemble import open_output
from osediff_video.media.writing.encoder_log import words_of
from osediff_video.media.yuv import black_frame
from osediff_video.types import VideoInfo

PLACES, PACKETS = (0, 0.25, 0.5, 0.75, 0.98), 200
"""Where a file is tried, in shares of its length, and how many packets are read there."""

SIDE = 64
"""Pixels of the image that stands for the video, which `try_encoder` tries."""


def rehearse(
    source: Path, streams: list[StreamPlan], container_format: str, info: VideoInfo, is_part: bool = False
) -> list[StreamPlan]:
    """Write a little from several places of the source's other streams, and verify it, as will be done in the end.

    is_part: those places may not be selected, so they are not verified. Returns the plans, without audio that nothing
    can decode, and with that converted which cannot be copied. Raises OutputError for what cannot be written.
    """
    written, sample = io.BytesIO(), Sample()
    others = None
    try:
        with open_output(written, container_format, info.time_base, 1 / info.frame_rate) as output:
            video = add_stand_in(output, info)
            with OtherStreams(source, streams, output, Cut(zero_s=info.zero_s), read=sample.read) as others:
                others.tag_video(video)
                output.start_encoding()
                mux_stand_in(output, video, info)
                others.mux_until(None)
                # by number they change places: attachments come last when read
                names = numbered(output.streams, others.filled)
                places = {index: names.get(remuxer.stream.index) for index, remuxer in others.remuxers.items()}
                made = set(names.values())
        written.seek(0)
        with av.open(written, "r", format=container_format) as result:
            packets = [packet for packet in result.demux() if is_content(packet)]
            held = set(numbered(result.streams, {get_stream(packet).index for packet in packets}).values())
            frame_s = next(((one.pts or 0) * one.time_base for one in packets if one.stream_index == 0), Fraction(0))
    except (av.FFmpegError, ValueError, OSError) as error:
        if isinstance(error, REFUSALS) and others is not None and (revised := others.convert_refused()):
            return rehearse(source, revised, container_format, info, is_part)
        raise OutputError(
            f"{source}: its streams cannot be kept together in {container_format} ({words_of(error)}); write to .mkv "
            "instead"
        ) from error
    for plan in streams:
        if places.get(plan.index) in made - held:
            raise OutputError(f"{source}: {container_format} does not take {plan.name}; write to .mkv instead")
    audio = [plan for plan in streams if plan.kind == "audio" and plan.index in sample.last_dts]
    if audio and not is_part and (wrong := find_wrong_track(source, streams, written, frame_s - info.begins_s)):
        if wrong.action != "copy":
            raise OutputError(f"{source}: {wrong.name} would not arrive whole and in sync; write to another container")
        converted = plan_conversion(wrong, container_format, "a copy would not be whole and in sync")
        return rehearse(source, [converted if plan is wrong else plan for plan in streams], container_format, info)
    silent = [plan for plan in audio if places.get(plan.index) not in made]
    return [without_sound(source, plan, container_format) if plan in silent else plan for plan in streams]


def find_wrong_track(
    source: Path, streams: list[StreamPlan], written: io.BytesIO, moved_s: Fraction
) -> StreamPlan | None:
    """Return the first audio track that fails verification in a sample. moved_s: as in `check_audio`."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "sample")
        path.write_bytes(written.getvalue())
        checks = check_audio(source, path, streams, WHOLE, (), moved_s, Sample().read)
    failed = {check.stream for check in checks if check.difference or check.excess_s > 0}
    return next((plan for plan in streams if plan.index in failed), None)


class Sample:
    """Read a few packets from several places of a file. last_dts: the last decoding time of each stream read."""

    def __init__(self) -> None:
        self.last_dts: dict[int, int] = {}

    def read(self, container: InputContainer, streams: Sequence[Stream]) -> Iterator[Packet]:
        """Yield packets of `streams`, each once, in order; a cover stands at the beginning."""
        wanted = {stream.index for stream in streams}
        for share in PLACES:
            if share:
                if not container.duration:
                    return
                with suppress(av.FFmpegError):  # then reading goes on where it was
                    container.seek(round((container.start_time or 0) + share * container.duration))
            # after a seek in MPEG-PS or -TS, audio begins with the rest of a frame, which MP4 refuses
            partial = {stream.index for stream in streams if share and stream.type == "audio"}
            # packets of the video count too: lines of text may be far apart
            for packet in itertools.islice(readable_packets(container, list(container.streams)), PACKETS):
                index, time = get_stream(packet).index, packet.dts if packet.dts is not None else packet.pts or 0
                if index in partial:
                    partial.remove(index)
                elif packet.size and index in wanted and time > self.last_dts.get(index, time - 1):
                    self.last_dts[index] = time
                    yield packet


def without_sound(source: Path, plan: StreamPlan, container_format: str) -> StreamPlan:
    """Return the plan of sound that cannot be decoded: left out, unless another container takes it as it is."""
    with open_container(source) as container:
        if container_format != "matroska" and accepts("matroska", container.streams[plan.index]):
            raise OutputError(f"{source}: {plan.name} cannot be decoded here; write to .mkv, which keeps it as it is")
    return replace(plan, action="drop", to="", reason=UNDECODABLE, remedy="")


def add_stand_in(output: OutputContainer, info: VideoInfo) -> VideoStream:
    """Add a stream with the clock of the video that is to be upscaled."""
    stream = output.add_stream("libvpx-vp9" if output.format.name == "webm" else "libx264", rate=info.frame_rate)
    assert isinstance(stream, VideoStream)
    stream.codec_context.width = stream.codec_context.height = SIDE
    stream.codec_context.time_base = info.time_base
    return stream


def mux_stand_in(output: OutputContainer, stream: VideoStream, info: VideoInfo) -> None:
    frame = black_frame(SIDE)
    frame.pts, frame.time_base = round((info.begins_s - info.zero_s) / info.time_base), info.time_base
    output.mux(stream.encode(frame))
    output.mux(stream.encode(None))
