"""Plan what becomes of the audio, subtitles and other streams of a video."""

from dataclasses import replace
from pathlib import Path

from osediff_video.files.suffixes import CONTAINERS
from osediff_video.media.container import open_container
from osediff_video.media.image_subtitles import MOVERS
from osediff_video.media.recording import Recording
from osediff_video.media.slow_motion import plan_slowed
from osediff_video.media.stream_plan import (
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
        streams = rehearse(source, streams, container_format, info)
    notes += [str(stream) for stream in streams if (stream.kind, stream.action) == ("video", "copy")]
    return streams, [*recording.notes, *notes, *list_playback_notes(streams, container_format)]


def plan_without_audio_trials(source: Path, container_format: str, recording: Recording) -> list[StreamPlan]:
    """Do as `plan_streams` for the audio and the subtitles, without trying to copy audio that may be converted."""
    with open_container(source) as container:
        audio = [StreamPlan(stream.index, "audio", codec_name(stream), "copy") for stream in container.streams.audio]
        subtitles = [plan_stream(stream, container_format, False) for stream in container.streams.subtitles]
        return [*plan_file(container, container_format, recording), *audio, *subtitles]


def with_window(stream: StreamPlan, info: VideoInfo) -> StreamPlan:
    """Return the plan of a stream of image subtitles that have to follow a crop."""
    if info.window is None or stream.action != "copy" or stream.codec not in MOVERS:
        return stream
    return replace(stream, action="rewrite", reason="moved into the cropped picture", window=info.window)
