"""Plan what becomes of the audio, subtitles and other streams of a video."""

from dataclasses import replace
from pathlib import Path

from image_core.errors import MediaError
from osediff_video.files.suffixes import CONTAINERS
from osediff_video.media.container import list_tracks, open_container
from osediff_video.media.image_subtitles import MOVERS
from osediff_video.media.recording import Recording
from osediff_video.media.slow_motion import plan_slowed
from osediff_video.media.stream_plan import (
    UNDECODABLE,
    StreamPlan,
    codec_name,
    limit_sample_rates,
    list_playback_notes,
    plan_audio,
    plan_cut_timecode,
    plan_file,
    plan_stream,
    plan_streams,
)
from osediff_video.media.writing.rehearsal import rehearse
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import get_suffix
from osediff_video.types import VideoInfo


def plan_other_streams(
    order: Order, info: VideoInfo, recording: Recording, trials: bool
) -> tuple[list[StreamPlan], list[str]]:
    """Return what becomes of each stream in a video file, and notes. Raises MediaError or OutputError."""
    source, options = order.source, order.options
    container_format = CONTAINERS[get_suffix(order)]
    is_converted = not trials and options.audio != "copy"
    streams = (plan_without_audio_trials if is_converted else plan_streams)(source, container_format, recording)
    if options.start_s:
        streams = plan_cut_timecode(source, streams)
    streams = [with_window(stream, info) for stream in streams]
    streams = [plan_slowed(stream, container_format, options.slowdown) for stream in streams]
    streams = [plan_audio(stream, options.audio, container_format) for stream in streams]
    notes: list[str] = []
    if order.encoding.tv:
        streams, notes = limit_sample_rates(source, streams, options.audio)
    if trials:
        streams = rehearse(source, streams, container_format, info, bool(options.start_s or options.end_s))
    if not options.allow_damaged:
        check_audio_is_kept(source, streams)
    notes += [str(stream) for stream in streams if (stream.kind, stream.action) == ("video", "copy")]
    return streams, [*recording.notes, *notes, *list_playback_notes(streams, container_format)]


def check_audio_is_kept(source: Path, streams: list[StreamPlan]) -> None:
    """Refuse a job whose result would be silent. A phone's spatial track may be lost beside its stereo one."""
    audio = [stream for stream in streams if stream.kind == "audio"]
    undecodable = [stream for stream in audio if stream.reason == UNDECODABLE]
    if undecodable and all(stream.action == "drop" for stream in audio):
        raise MediaError(
            f"{source}: the result would be silent, since {undecodable[0].name} can be neither copied nor decoded; "
            "add --allow-damaged to go on without it"
        )


def plan_without_audio_trials(source: Path, container_format: str, recording: Recording) -> list[StreamPlan]:
    """Do as `plan_streams` for the audio and the subtitles, without trying to copy audio that may be converted."""
    with open_container(source) as container:
        tracks = (stream for stream in list_tracks(container) if stream.type == "audio")
        audio = [StreamPlan(stream.index, "audio", codec_name(stream), "copy") for stream in tracks]
        subtitles = [plan_stream(stream, container_format, False) for stream in container.streams.subtitles]
        return [*plan_file(container, container_format, recording), *audio, *subtitles]


def with_window(stream: StreamPlan, info: VideoInfo) -> StreamPlan:
    """Return the plan of a stream after a crop: image subtitles follow it, and other pictures would undo it."""
    is_picture = stream.kind in ("cover", "video") and stream.action in ("copy", "attach")
    if is_picture and info.window and not info.window.of_bars:
        return replace(stream, action="drop", to="", reason="it may show what the crop removes", remedy="")
    if info.window is None or stream.action not in ("copy", "extract") or stream.codec not in MOVERS:
        return stream
    if stream.action == "extract":
        return replace(stream, window=info.window)
    return replace(stream, action="rewrite", reason="moved into the cropped picture", window=info.window)
