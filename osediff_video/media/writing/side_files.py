"""Write the audio and the subtitles that a result cannot hold to files beside it."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

import av
from av.container import OutputContainer
from av.packet import Packet

from image_core.errors import OutputError
from osediff_video.media.container import ffmpeg_name, open_container, reason
from osediff_video.media.cut import Cut
from osediff_video.media.image_subtitles import MOVERS
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.slow_motion import plan_slowed
from osediff_video.media.stream_plan import StreamPlan, add_copy, codec_name, plan_stream
from osediff_video.media.streams import OtherStreams
from osediff_video.types import MILLISECOND, Jump, Window

FORMATS = {
    "ass": ("ass", ".ass"),
    "ssa": ("ass", ".ass"),
    "webvtt": ("webvtt", ".vtt"),
    "srt": ("srt", ".srt"),
    "subrip": ("srt", ".srt"),
    "pgssub": ("sup", ".sup"),
}
"""FFmpeg's muxer and the suffix for each codec that has a file type of its own. Matroska holds the others."""

LANGUAGE = re.compile(r"[A-Za-z]{2,3}(-[A-Za-z0-9]{2,8})?")
"""A language tag that is safe in a file name."""

IN_FRAMES = -1
"""Stands for the index of closed captions, which have no stream."""


@dataclass(frozen=True)
class SideFile:
    """Hold a file that waits for its place. ending: of its name, such as ".rus.srt". content: in words.

    stream: its index in the source, or `IN_FRAMES`.
    """

    path: Path
    ending: str
    content: str
    stream: int | None = None


def extract_streams(
    source: Path, streams: Sequence[StreamPlan], cut: Cut, jumps: Sequence[Jump], folder: Path
) -> list[SideFile]:
    """Write each stream that is planned for it to a file in a folder, with the times of the result.

    The source is read once for all. Empty streams get no file. Raises MediaError or OutputError.
    """
    extracted = [plan for plan in streams if plan.action == "extract"]
    if not extracted:
        return []
    collected = folder / "streams.mkv"
    try:
        with open_container(source) as container:
            plans = [plan_in_matroska(plan, container.streams[plan.index], cut) for plan in extracted]
        # a line before zero would make the muxer delay all lines
        filled = collect_streams(source, plans, replace(cut, start_s=cut.shift_s), jumps, collected)
        files = {index: split_off(collected, index, extracted[index].name) for index in sorted(filled)}
        return [replace(file, stream=extracted[index].index) for index, file in files.items()]
    except (av.FFmpegError, ValueError, OSError) as error:
        raise OutputError(f"{source}: {extracted[0].name} cannot be written to a file ({reason(error)})") from error


def rewrite_file(path: Path, cut: Cut, window: Window | None, folder: Path) -> Path | None:
    """Write a file of audio or subtitles for a trim and a crop; None if nothing is left. Raises OseDiffError."""
    collected = folder / "streams.mkv"
    try:
        with open_container(path) as container:
            streams = [stream for stream in container.streams if stream.type in ("audio", "subtitle")]
            plans = [plan_slowed(plan_stream(one, "matroska", False), "matroska", cut.slowdown) for one in streams]
        if any(plan.action not in ("copy", "convert") for plan in plans):
            raise ValueError("Matroska cannot hold it")
        plans = [
            replace(one, action="rewrite", window=window) if window and one.codec in MOVERS else one for one in plans
        ]
        if not collect_streams(path, plans, replace(cut, start_s=cut.shift_s), (), collected):
            return None
        return split_off(collected, 0, "").path if path.suffix.lower() == ".sup" else collected
    except (av.FFmpegError, ValueError) as error:
        raise OutputError(f"it cannot be adapted to the result: {reason(error)}") from error


def plan_in_matroska(plan: StreamPlan, stream: av.stream.Stream, cut: Cut) -> StreamPlan:
    if plan.codec == "mov_text":
        return replace(plan, action="unpack", to="srt")
    if plan.window:
        return replace(plan, action="rewrite")
    return plan_slowed(plan_stream(stream, "matroska", False), "matroska", cut.slowdown)


def collect_streams(source: Path, plans: list[StreamPlan], cut: Cut, jumps: Sequence[Jump], path: Path) -> set[int]:
    """Write streams to one Matroska file, and return the numbers of those with content."""
    with open_output(path, "matroska") as output, OtherStreams(source, plans, output, cut, jumps) as others:
        others.mux_until(None)
        revised = [others.revise(plan) if plan.kind == "audio" else plan for plan in plans]
    return others.filled if revised == plans else collect_streams(source, revised, cut, jumps, path)


def split_off(collected: Path, index: int, content: str) -> SideFile:
    with av.open(ffmpeg_name(collected)) as container:
        stream = container.streams[index]
        muxer, suffix = FORMATS.get(codec_name(stream), ("matroska", ".mka" if stream.type == "audio" else ".mks"))
        path = collected.with_name(f"{index}{suffix}")
        with open_output(path, muxer) as output:
            copy = add_copy(output, stream)
            copy.metadata.update(stream.metadata)
            for packet in container.demux(stream):
                if packet.size:
                    packet.stream = copy
                    output.mux_one(packet)
        language = stream.metadata.get("language", "")
    return SideFile(path, f".{language}{suffix}" if LANGUAGE.fullmatch(language) else suffix, content)


def extract_captions(source: VideoSource, cut: Cut, folder: Path) -> list[SideFile]:
    """Write the closed captions of a video as Scenarist captions. Raises MediaError or OutputError."""
    path = folder / "captions.scc"
    try:
        with open_output(path, "scc") as output:
            stream = output.add_mux_stream("eia_608")
            for frame in VideoSource(source.info, start_s=source.start_s, end_s=source.end_s).frames():
                if frame.captions:
                    packet = Packet(frame.captions)
                    packet.stream = stream
                    packet.time_base = MILLISECOND
                    time_s = max(Fraction(0), frame.pts * source.info.time_base - cut.shift_s) * cut.slowdown
                    packet.pts = packet.dts = round(time_s / MILLISECOND)
                    output.mux_one(packet)
    except (av.FFmpegError, ValueError, OSError) as error:
        raise OutputError(f"{source.info.path}: its captions cannot be written to a file ({reason(error)})") from error
    return [SideFile(path, ".scc", "the text of the closed captions", IN_FRAMES)] if path.exists() else []


def open_output(path: Path, muxer: str) -> OutputContainer:
    """Open a file whose bytes follow from its content alone, so that a repeat recognises it."""
    options = {"fflags": "+bitexact"}
    return av.open(ffmpeg_name(path), "w", format=muxer, container_options=options)
