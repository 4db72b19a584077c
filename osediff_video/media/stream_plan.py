"""Decide, by trial and before work starts, what happens to every stream besides the one that is upscaled."""

import io
import re
from dataclasses import dataclass, replace
from pathlib import Path

import av
from av.audio.codeccontext import AudioCodecContext
from av.container import InputContainer, OutputContainer
from av.stream import Disposition, Stream
from av.video.stream import VideoStream

from image_core.errors import OutputError
from image_core.storage.reading import open_input
from osediff_video.images.record import CREDENTIALS, CREDENTIALS_NAME
from osediff_video.media.accessors import get_context
from osediff_video.media.container import (
    FILE,
    find_leaders,
    find_start_byte,
    get_programme,
    list_tracks,
    open_container,
    video_stream,
)
from osediff_video.media.file_metadata import list_metadata_losses, read_file_metadata
from osediff_video.media.file_tags import lost_tags
from osediff_video.media.matroska import unread_features
from osediff_video.media.recording import NO_RECORDING, Recording
from osediff_video.types import Window

TEXT_SUBTITLE = {"mp4": "mov_text", "mov": "mov_text", "matroska": "srt", "webm": "webvtt"}
"""The text format that each container takes."""

AUDIO_CODECS = {"mp4": "aac", "mov": "aac", "mpegts": "aac", "webm": "libopus", "matroska": "flac"}
"""What sound is re-encoded to where it cannot be copied."""

TRANSPORT_STREAM = {
    "video": {"mpeg1video", "mpeg2video", "mpeg4", "h264", "hevc", "vc1"},
    "audio": {"mp2", "mp3", "aac", "aac_latm", "ac3", "eac3", "dca", "opus", "libopus"},
    "subtitle": {"dvbsub", "dvb_subtitle", "dvb_teletext", "libzvbi_teletextdec"},
    "data": {"scte_35", "timed_id3", "klv"},
}
"""Decoders of what a transport stream can hold. FFmpeg's muxer takes anything, as private data nobody can read."""

UNUSUAL_IN_MP4 = {"opus": "Opus", "libopus": "Opus", "flac": "FLAC", "dca": "DTS", "truehd": "TrueHD"}
"""Audio that MP4 holds, by the name of its decoder, but that not every player of MP4 decodes."""

TV_SAMPLE_RATE = 48000
UNDECODABLE = "it cannot be decoded; is it damaged, or of a codec that FFmpeg lacks?"

HEAD_BYTES = 1 << 20
"""Of a file, in which its Content Credentials begin."""

OF_THE_FILE = {CREDENTIALS_NAME: CREDENTIALS_NAME, "chapters": "the list of chapters", "tags": "some metadata"}

COVER_MIME = {"mjpeg": "image/jpeg", "png": "image/png", "bmp": "image/bmp", "gif": "image/gif", "webp": "image/webp"}


@dataclass(frozen=True)
class StreamPlan:
    """Describe one stream of the source and what happens to it; index -1 is of the file itself: chapters, tags.

    action: "upscale", "copy", "convert" (to the codec `to`), "attach" (a cover as an attachment), "rewrite" (its
    content is written from elsewhere), "unpack" (MP4 subtitles as plain text), "extract" (to a file beside the
    result) or "drop".
    reason, remedy: why not a plain copy, and what would keep it.
    window: the crop that image subtitles are rewritten for. sample_rate, layout: of converted audio, if not those
    with which the source begins.
    """

    index: int
    kind: str
    codec: str
    action: str
    to: str = ""
    reason: str = ""
    remedy: str = ""
    window: Window | None = None
    sample_rate: int | None = None
    layout: str | None = None

    @property
    def lossy(self) -> bool:
        return self.action in ("convert", "drop")

    def __str__(self) -> str:
        return f"{self.name} {self.fate}"

    @property
    def name(self) -> str:
        """Return what the stream is, in words."""
        if self.index < 0:
            return OF_THE_FILE.get(self.kind, f"the {self.kind}")
        return f"stream {self.index} ({self.kind}, {self.codec or 'unknown codec'})"

    @property
    def fate(self) -> str:
        """Return what happens to the stream, and why, in words."""
        done = {
            "upscale": "is upscaled",
            "copy": "is copied",
            "drop": "is left out",
            "convert": f"becomes {self.to}",
            "unpack": f"becomes {self.to}",
            "attach": "becomes an attachment",
            "rewrite": "is kept",
            "extract": "is written beside the result",
        }[self.action]
        return done + f": {self.reason}" * bool(self.reason) + f"; {self.remedy}" * bool(self.remedy)


def plan_streams(path: Path, container_format: str, recording: Recording = NO_RECORDING) -> list[StreamPlan]:
    """Decide for every stream of the video `path` and a target of FFmpeg's `container_format`. Raises MediaError."""
    with open_container(path) as container:
        video = video_stream(container, path)
        titles = bool(container.chapters())
        return plan_file(container, container_format, recording) + [
            StreamPlan(stream.index, "video", codec_name(stream), "upscale")
            if stream is video
            else plan_stream(stream, container_format, titles)
            for stream in list_tracks(container)
        ]


def plan_sequence_streams(path: Path, recording: Recording = NO_RECORDING) -> list[StreamPlan]:
    """Do as `plan_streams` for an image sequence, which loses what a GIF does."""
    reason = "an image sequence holds frames only"
    return [
        plan if plan.action == "upscale" else replace(plan, reason=reason)
        for plan in plan_streams(path, "gif", recording)
    ]


def plan_audio(plan: StreamPlan, audio: str, container_format: str) -> StreamPlan:
    """Return the plan of a stream under `VideoOptions.audio`. Raises OutputError."""
    if audio == "copy" or plan.kind != "audio" or plan.action in ("drop", "extract"):
        return plan
    if plan.codec == audio and plan.action == "copy":
        return plan
    if container_format == "webm":
        raise OutputError(f"--audio {audio}: WebM does not hold it; write to .mp4 or .mkv")
    return replace(plan, action="convert", to=audio, reason="every player decodes that", remedy="")


def limit_sample_rates(path: Path, streams: list[StreamPlan], audio: str) -> tuple[list[StreamPlan], list[str]]:
    """Return the plans with audio that a TV decodes, and notes on audio that is copied all the same.

    audio: as in `VideoOptions`. Raises MediaError.
    """
    with open_container(path) as container:
        rates = {one.index: one.codec_context.sample_rate for one in container.streams.audio if has_parameters(one)}
    plans, notes = [], []
    for plan in streams:
        is_too_high = rates.get(plan.index, 0) > TV_SAMPLE_RATE
        if is_too_high and plan.action == "copy" and audio == "copy":
            notes.append(f"{plan.name} keeps its {rates[plan.index]} Hz, which some TVs do not play; use --audio aac")
        elif is_too_high and plan.action == "copy":
            plan = replace(plan, action="convert", to=audio, reason="TVs play at most 48 kHz")
        plans.append(replace(plan, sample_rate=TV_SAMPLE_RATE) if is_too_high and plan.action == "convert" else plan)
    return plans, notes


def list_playback_notes(streams: list[StreamPlan], container_format: str) -> list[str]:
    """Return warnings on audio that is copied into an MP4 where it may stay silent."""
    copied = (plan for plan in streams if plan.action == "copy" and container_format == "mp4")
    return [
        f"{plan.name} is copied, but some players and TVs do not play {name} in MP4; --audio aac converts it"
        for plan in copied
        if (name := UNUSUAL_IN_MP4.get(plan.codec))
    ]


def plan_file(container: InputContainer, target: str, recording: Recording) -> list[StreamPlan]:
    """Return what of the file itself, besides its streams, is left out."""
    lost = []
    path = Path(container.name.removeprefix(FILE))
    if "matroska" in container.format.name:
        lost += [StreamPlan(-1, name, "", "drop", "", result) for name, result in unread_features(path)]
    with open_input(path) as file:
        if CREDENTIALS in file.read(HEAD_BYTES):
            lost.append(StreamPlan(-1, CREDENTIALS_NAME, "", "drop", "", "it vouches for the file as it was"))
    if (programme := get_programme(container)) and programme.others:
        name = f"{'programmes' if len(programme.others) > 1 else 'programme'} {', '.join(map(str, programme.others))}"
        reason = f"the capture holds several, and programme {programme.table.number} is the first with video"
        lost.append(StreamPlan(-1, f"content of {name}", "", "drop", "", reason))
    if container.chapters() and target in ("mpegts", "gif"):
        lost.append(StreamPlan(-1, "chapters", "", "drop", "", f"{target} holds none", "write to .mkv or .mp4"))
    lost += [StreamPlan(-1, name, "", "drop", "", why) for name, why in recording.losses]
    metadata = read_file_metadata(path, container.format.name)
    lost += [
        StreamPlan(-1, name, "", "drop", "", why, remedy)
        for name, why, remedy in list_metadata_losses(metadata, target)
    ]
    if tags := lost_tags(container.metadata | dict(recording.tags), container.format.name, target):
        lost.append(
            StreamPlan(-1, "tags", "", "drop", "", f"{target} does not hold {', '.join(tags)}", "write to .mkv")
        )
    return lost


def plan_cut_timecode(path: Path, streams: list[StreamPlan]) -> list[StreamPlan]:
    """Return the plans for a part that begins later than the video, without its timecode. Raises MediaError."""
    reason = "the cut begins at another timecode than the video"
    if any(plan.kind == "timecode" for plan in streams):
        return [replace(plan, action="drop", reason=reason) if plan.kind == "timecode" else plan for plan in streams]
    with open_container(path, packets_only=True) as container:
        keys = [*container.metadata, *video_stream(container, path).metadata]
    is_tagged = "timecode" in map(str.lower, keys)  # as in Matroska, MXF and DV
    return [*streams, StreamPlan(-1, "timecode", "", "drop", "", reason)] if is_tagged else streams


def plan_stream(stream: Stream, target: str, has_chapters: bool) -> StreamPlan:
    kind, codec = kind_of(stream), codec_name(stream)

    def planned(action: str, to: str = "", reason: str = "", remedy: str = "") -> StreamPlan:
        return StreamPlan(stream.index, kind, codec, action, to, reason, remedy)

    remedy = "write to .mkv to keep it" if target != "matroska" and accepts("matroska", stream) else ""
    if codec == "dvd_nav_packet":
        return planned("rewrite", reason="a disc's index, in place of which the result has its own")
    if target == "gif" and kind in ("audio", "subtitle") and plan_stream(stream, "matroska", False).action != "drop":
        return planned("extract", reason="GIF holds video only")
    if target == "gif":
        return planned("drop", reason="GIF holds video only", remedy="write to .mkv or .mp4")
    if kind == "chapter titles" and has_chapters and target != "mpegts":
        return planned("rewrite", reason="rewritten from the chapters")
    if kind == "timecode" and target in ("mp4", "mov", "matroska"):
        return planned("rewrite", reason="as a tag" if target == "matroska" else "rewritten from the video's tag")
    if kind == "cover" and target == "matroska" and codec in COVER_MIME:
        return planned("attach", to=COVER_MIME[codec])
    if kind == "cover" and target != "mp4":
        return planned("drop", reason=f"{target} holds no cover image", remedy="write to .mkv or .mp4 to keep it")
    if kind == "attachment" and target != "matroska":  # WebM's muxer takes them and writes none
        return planned("drop", reason=f"{target} holds no attachments", remedy=remedy)
    if kind == "audio" and (converted := plan_changing_audio(stream, target)):
        return converted
    if accepts(target, stream):
        return planned("copy", reason="at its old size: only one video is upscaled" if kind == "video" else "")
    if kind == "subtitle" and target in TEXT_SUBTITLE and is_text(stream):
        return planned("convert", TEXT_SUBTITLE[target], f"{target} does not hold {codec}; styles may be lost", remedy)
    if kind == "subtitle" and target != "matroska" and plan_stream(stream, "matroska", False).action != "drop":
        return planned("extract", reason=f"{target} does not hold it")
    if kind == "audio" and stream.codec_context is None:
        return planned("drop", reason=UNDECODABLE)
    if kind == "audio" and not has_parameters(stream):
        return planned("drop", reason="its sample rate or channels cannot be known; is it damaged?")
    if kind == "audio" and target in AUDIO_CODECS:
        remedy = remedy and f"for an archive rather than a TV, {remedy}"
        return planned("convert", AUDIO_CODECS[target], f"{target} does not hold {codec}", remedy)
    if stream.codec_context is None and kind in ("video", "subtitle"):
        return planned("drop", reason="FFmpeg does not know what it is")
    what = "this timed metadata, such as a camera's GPS track or sensor readings" if kind == "data" else "it"
    return planned("drop", reason=f"{target} does not hold {what}", remedy=remedy)


def choose_audio_codec(plan: StreamPlan, container_format: str) -> str:
    """Return the codec for audio that has to be encoded again, though the container would hold it."""
    is_lossless = container_format == "mov" and plan.codec.startswith(("pcm_", "alac"))
    return "pcm_s24le" if is_lossless else AUDIO_CODECS[container_format]


def plan_conversion(plan: StreamPlan, container_format: str, reason: str) -> StreamPlan:
    return replace(plan, action="convert", to=choose_audio_codec(plan, container_format), reason=reason, remedy="")


def plan_changing_audio(stream: Stream, target: str) -> StreamPlan | None:
    """Return the conversion of a track that no header of the source describes; None for other audio."""
    assert isinstance(stream.container, InputContainer)
    is_known = has_parameters(stream)
    if stream.index in find_leaders(stream.container):
        reason = "its codec changes"
    elif not is_known and stream.codec_context and (find_start_byte(stream) or 0) > HEAD_BYTES:
        reason = "it begins late"
    else:
        return None
    plan = StreamPlan(stream.index, "audio", codec_name(stream), "convert", AUDIO_CODECS[target], reason)
    return plan if is_known else replace(plan, sample_rate=TV_SAMPLE_RATE, layout="stereo")


def has_parameters(stream: Stream) -> bool:
    context = stream.codec_context
    return isinstance(context, AudioCodecContext) and bool(context.sample_rate and context.channels)


def kind_of(stream: Stream) -> str:
    if stream.type == "video" and stream.disposition & Disposition.attached_pic:
        return "cover"
    in_mov, is_gopro = (
        stream.container.format.name.startswith("mov"),
        "GoPro" in stream.metadata.get("handler_name", ""),
    )
    if stream.type == "data" and codec_name(stream) == "bin_data" and in_mov and not is_gopro:
        return "chapter titles"  # QuickTime keeps them as a text track of its own
    if stream.type == "data" and "timecode" in stream.metadata:
        return "timecode"
    return stream.type


def codec_name(stream: Stream) -> str:
    context = stream.codec_context
    # what FFmpeg does not know has neither codec nor name
    name = context.name if context is not None else getattr(stream, "name", None) or ""
    return name.removesuffix("float")  # MP3 has two decoders


def is_text(stream: Stream) -> bool:
    return codec_name(stream) in ("srt", "subrip", "ass", "ssa", "mov_text", "webvtt", "text", "sami", "microdvd")


def accepts(container_format: str, stream: Stream) -> bool:
    """Return whether the format can hold this stream, by writing a header with it alone into memory."""
    if container_format == "mpegts" and codec_name(stream) not in TRANSPORT_STREAM.get(stream.type, set()):
        return False
    if container_format == "mp4" and codec_name(stream).startswith(("pcm_", "vorbis")):
        return False  # FFmpeg writes them, by ISO 23003-5 and by no standard: many players stay silent
    if codec_name(stream) == "tta":
        return False  # its decoder takes the number of samples from the duration of the file, which is another one here
    written = io.BytesIO()
    try:
        with av.open(written, "w", format=container_format) as trial:
            added = add_copy(trial, stream)
            trial.start_encoding()
            if stream.type in ("audio", "data"):  # some headers are taken that no packet, or no end, may follow
                mux_first_packet(trial, added, stream)
        return stream.type != "data" or is_readable(written, stream)
    except av.FFmpegError, ValueError, TypeError:
        return False


def is_readable(written: io.BytesIO, stream: Stream) -> bool:
    """Return whether the trial holds data of the kind of `stream`, and not bytes that nobody knows the meaning of."""
    if not codec_name(stream):
        return False
    written.seek(0)
    with av.open(written) as container:
        return [(copy.type, codec_name(copy)) for copy in container.streams] == [(stream.type, codec_name(stream))]


def mux_first_packet(output: OutputContainer, target: Stream, stream: Stream) -> None:
    with open_container(Path(stream.container.name.removeprefix(FILE))) as source:
        packet = next((p for p in source.demux(source.streams[stream.index]) if p.size), None)
        if packet is not None:
            packet.stream = target
            output.mux_one(packet)


def add_copy(output: OutputContainer, stream: Stream) -> Stream:
    """Add a stream to `output` that takes the packets of `stream` as they are."""
    if stream.type == "attachment":
        name = stream.metadata.get("filename", f"attachment_{stream.index}")
        return add_attachment(output, name, stream.mimetype or "application/octet-stream", stream.data)  # type: ignore[attr-defined]
    # opaque: a video stream's parameters exactly as they are, no encoder is ever opened
    added = output.add_stream_from_template(stream, opaque=True if stream.type == "video" else None)
    if isinstance(added, VideoStream):
        name_for_apple(added, output)
    elif codec_name(stream) == "dvdsub":
        get_context(added).extradata = with_canvas(stream)
    return added


def add_attachment(output: OutputContainer, name: str, mimetype: str, data: bytes) -> Stream:
    """Attach a file. Its name and type are set as tags, because PyAV's arguments must be valid UTF-8."""
    added = output.add_attachment("", "", data)
    added.metadata.update(filename=name, mimetype=mimetype)
    return added


def with_canvas(stream: Stream) -> bytes:
    """Return the header of DVD subtitles with the size they are drawn for; players would assume the upscaled one."""
    header = (get_context(stream).extradata or b"").rstrip(b"\0")
    if re.search(rb"^size:", header, re.MULTILINE):
        return header
    assert isinstance(stream.container, InputContainer)
    video = video_stream(stream.container, Path())
    return f"size: {video.codec_context.width}x{video.codec_context.height}\n".encode() + header


def name_for_apple(stream: VideoStream, output: OutputContainer) -> None:
    """Name HEVC "hvc1" in MP4 and MOV, with its parameters in the header: Apple's players know no "hev1"."""
    if stream.codec_context.name in ("hevc", "libx265") and output.format.name in ("mp4", "mov"):
        stream.codec_context.codec_tag = "hvc1"
