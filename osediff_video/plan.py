"""Decide and check what will be done with one video, before the long work."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

from image_core.device.installation import require_torch
from image_core.errors import OutputError, StageError
from image_core.images import factor_between, scaled_size
from image_core.options import MAX_SCALE, MIN_SCALE, list_latent_flags
from osediff_video.encoding import Encoding
from osediff_video.media.container import open_container
from osediff_video.media.file_metadata import list_animation_losses
from osediff_video.media.image_subtitles import MOVERS
from osediff_video.media.recording import NO_RECORDING, Recording, find_recording
from osediff_video.media.slow_motion import plan_slowed
from osediff_video.media.stream_plan import (
    StreamPlan,
    codec_name,
    limit_sample_rates,
    list_playback_notes,
    plan_audio,
    plan_cut_timecode,
    plan_file,
    plan_sequence_streams,
    plan_stream,
    plan_streams,
)
from osediff_video.media.writing.encoder import MOST_GIF_RATE, EncoderPlan
from osediff_video.media.writing.encoder_check import choose_encoder, try_encoder
from osediff_video.media.writing.pixel_formats import is_subsampled
from osediff_video.media.writing.rehearsal import rehearse
from osediff_video.media.writing.room import check_room
from osediff_video.media.writing.stdout import MUXER
from osediff_video.options import Order, VideoOptions, parse_size, torch_settings
from osediff_video.sources.animation import AnimationSource
from osediff_video.sources.background import plan_background
from osediff_video.sources.cropping import CroppedSource
from osediff_video.sources.kept_names import resolve_frame_names
from osediff_video.sources.open import open_source
from osediff_video.stage import Format, Stage, compute_output_format
from osediff_video.stages.interpolation.retiming import retime_format
from osediff_video.stages.interpolation.stage import Interpolation
from osediff_video.stages.interpolation.timing import PAUSE_S
from osediff_video.suffixes import CONTAINERS, PIPE, ending
from osediff_video.target import check_target
from osediff_video.types import UPRIGHT, Remark, Source, VideoInfo

DEFAULT_ENCODING = Encoding()
HOLD_ROTATION = (".mp4", ".m4v", ".mov", ".mkv", ".webm")


@dataclass(frozen=True)
class VideoPlan:
    """Hold what will be done with one video.

    source: opened, nothing decoded yet.
    path: what the user named, whose other streams are carried over.
    target: path of the result; its suffix selects the container.
    height, width: size of the output in pixels.
    encoder: the encoder settings.
    streams: every stream of the video and what happens to it.
    notes: what the user should know before and after.
    sources: paths that must not be written to.
    overwrite: an existing target may be replaced.
    encoding: what was asked of the encoder.
    restart: unfinished work is discarded.
    stages: the user's own, which follow the model.
    model_size: height and width of the model's result, where a later stage changes the size.
    recording: what a camcorder's stream says about when and where it was made.
    kept_names: with `--keep-names`, the name of the result of each frame in the source's folder.
    """

    source: Source
    path: Path
    target: Path
    height: int
    width: int
    encoder: EncoderPlan
    streams: tuple[StreamPlan, ...]
    notes: tuple[str, ...]
    options: VideoOptions
    sources: tuple[Path, ...]
    overwrite: bool = False
    encoding: Encoding = DEFAULT_ENCODING
    restart: bool = False
    stages: tuple[Stage, ...] = ()
    model_size: tuple[int, int] | None = None
    recording: Recording = NO_RECORDING
    kept_names: tuple[str, ...] = ()

    @property
    def info(self) -> VideoInfo:
        return self.source.info

    @property
    def source_format(self) -> Format:
        """Return the format of the decoded frames."""
        return get_format(self.info)

    @property
    def upscaled_size(self) -> tuple[int, int]:
        """Return height and width of the model's result."""
        return self.model_size or (self.height, self.width)

    @property
    def is_retimed(self) -> bool:
        """Return whether a stage changes the frames' times."""
        return self.encoder.rate != self.info.frame_rate or self.options.interpolates

    @property
    def interpolation(self) -> Stage | None:
        """Return the stage of `--interpolate` and `--slow-motion`, if one is set."""
        return (
            Interpolation(self.options, self.source_format, self.segment_frames) if self.options.interpolates else None
        )

    def output_frames(self, source_frames: int | None) -> int | None:
        """Return how many frames are made of a number of source frames; None for None."""
        return source_frames and round(source_frames * self.options.slowdown * self.encoder.rate / self.info.frame_rate)

    @property
    def source_frame_rate(self) -> Fraction:
        """Return the frame rate of the file; `info` describes the frames after deinterlacing."""
        deinterlacer = getattr(self.source, "deinterlace", None)
        return self.info.frame_rate / (deinterlacer.rate if deinterlacer else 1)

    @property
    def warnings(self) -> tuple[str, ...]:
        """Return the notes that are not routine."""
        return tuple(note for note in self.notes if not isinstance(note, Remark))

    @property
    def suffix(self) -> str:
        return ending(self.target, self.encoding.frames)

    @property
    def is_piped(self) -> bool:
        return self.target == PIPE

    @property
    def is_video(self) -> bool:
        """Return whether the result has a clock and other streams, unlike a folder or a GIF."""
        return self.suffix not in ("", ".gif")  # a pipe has no suffix

    @property
    def is_sequence(self) -> bool:
        """Return whether the result is a folder of frames."""
        return not (self.suffix or self.is_piped)

    @property
    def segment_frames(self) -> int:
        """Return the number of frames between two points of resumption: about four seconds."""
        return max(24, min(240, round(4 * self.info.frame_rate)))


def get_suffix(order: Order) -> str:
    return ending(order.target, order.encoding.frames)


def get_format(info: VideoInfo) -> Format:
    return Format(info.height, info.width, info.bit_depth, info.frame_rate, info.time_base)


def after_stages(info: VideoInfo, order: Order, height: int, width: int) -> tuple[VideoInfo, int, int]:
    """Return what the encoder is planned for, once the stages have followed the model. Raises StageError."""
    upscaled = replace(get_format(info), height=height, width=width)
    output = compute_output_format(order.stages, upscaled)
    if order.options.interpolates:
        output = interpolate_format(info, order, output)
    if order.options.realtime and output.frame_rate != info.frame_rate:
        raise StageError("--realtime cannot keep its deadlines with a stage that raises the frame rate")
    rate, count = Fraction(output.frame_rate), info.frame_count_estimate
    info = replace(
        info, bit_depth=output.bit_depth, frame_count_estimate=count and round(count * rate / info.frame_rate)
    )
    slowdown = order.options.slowdown  # the encoder takes the same timestamps in longer units
    return replace(info, frame_rate=rate / slowdown, time_base=output.time_base * slowdown), *output.size


def interpolate_format(info: VideoInfo, order: Order, before: Format) -> Format:
    """Return the format after `--interpolate`. Raises OutputError."""
    options = order.options
    asked = f"--interpolate {options.interpolate}" if options.interpolate else f"--slow-motion {options.slow_motion}"
    try:
        if (before.frame_rate, before.time_base, before.is_retimed) != (info.frame_rate, info.time_base, False):
            raise ValueError("one of your stages changes the timing too; leave one of them out")
        output = retime_format(before, options)
        if get_suffix(order) == ".gif" and (rate := output.frame_rate / options.slowdown) > MOST_GIF_RATE:
            raise ValueError(f"a GIF holds at most {MOST_GIF_RATE} fps, not {float(rate):g}")
    except ValueError as error:
        raise OutputError(f"{info.path}: {asked}: {error}") from error
    return output


def deciding_factor(plan: VideoPlan) -> float:
    """Return the upscale factor by which a model is chosen; infinite where only a one-step model will do."""
    if list_latent_flags(plan.options):
        return math.inf
    return factor_between((plan.info.height, plan.info.width), plan.upscaled_size)


def plan_video(order: Order, *, room: bool = True, creates_folder: bool = False) -> VideoPlan:
    """Probe, choose and try everything. Raises MediaError or OutputError for what would fail later.

    room: the whole result has to fit on the disk. creates_folder: as in `check_target`.
    """
    order, kept = resolve_frame_names(order)
    check_target(order.source, order.target, order.overwrite, order.encoding.frames, creates_folder, kept)
    for flag in torch_settings(order.options):
        require_torch(flag, "leave it out")
    order, opened, notes = open_for_target(order)
    if order.options.keep_names and not kept:
        notes.append("--keep-names: without effect, it is for an image sequence that is written as one")
    plan = plan_opened(opened, order, [*notes, *describe_rate(opened.info, order)], room=room)
    if kept and (plan.is_retimed or plan.encoder.time_base != plan.info.time_base):
        raise OutputError(f"{order.source}: --keep-names has no names for new frames; leave it out, or keep the rate")
    return replace(plan, kept_names=tuple(kept))


def open_for_target(order: Order) -> tuple[Order, Source, list[str]]:
    """Open the source, upright if the target cannot hold its rotation, and return the order as it then is."""
    if not order.options.keep_rotation or get_suffix(order) in HOLD_ROTATION:
        return order, *open_source(order.source, order.options)
    upright = replace(order, options=replace(order.options, keep_rotation=False))
    opened, notes = open_source(order.source, upright.options)
    notes.append("--keep-rotation: without effect, this output has no rotation tag; its frames are upright")
    return order if opened.info.orientation == UPRIGHT else upright, opened, notes


def describe_rate(info: VideoInfo, order: Order) -> list[str]:
    """Return a note if an image sequence becomes a video at the default frame rate."""
    is_timed = order.target == PIPE or get_suffix(order)
    if info.container != "folder" or not is_timed or order.options.fps != VideoOptions.fps:
        return []
    note = f"an image sequence has no frame rate: it is read at {VideoOptions.fps} fps; --fps sets another"
    return [Remark(note, f"note: {note}")]


def plan_opened(
    opened: Source,
    order: Order,
    notes: Sequence[str] = (),
    *,
    sources: Sequence[Path] = (),
    room: bool = True,
    trials: bool = True,
) -> VideoPlan:
    """Plan the upscaling of frames from `opened`, with all other streams from the source of the order.

    sources: everything that must not be touched, if that is not this source alone.
    trials: try the default encoder and the other streams, which a plan that is only shown can do without.

    Raises MediaError or OutputError.
    """
    order, _ = resolve_frame_names(order)
    source, target, encoding, options = order.source, order.target, order.encoding, order.options
    info, notes = opened.info, list(notes)
    size = video_size(info, order)
    suffix = get_suffix(order)
    if options.interpolates and 1 / info.frame_rate > PAUSE_S[1]:
        notes.append(f"interpolation repeats a frame that lasts over {PAUSE_S[1]:g} s, as a slide or a pause")
    if target == PIPE:
        return plan_pipe(opened, order, *size, notes)
    if options.realtime:
        raise OutputError(f"{target}: a file can wait; --realtime is for standard output (--output -): leave it out")
    output, height, width = after_stages(info, order, *size)
    encoder = choose_encoder(output, width, height, encoding, suffix, CONTAINERS.get(suffix))
    encoder = plan_background(encoder, opened, suffix)
    notes += encoder.notes
    streams: list[StreamPlan] = []
    recording = NO_RECORDING
    if is_video(source, opened):
        recording = find_recording(info, float(options.start_s or 0), float(options.end_s or math.inf))
    if suffix not in ("", ".gif"):
        if trials or encoding.codec:
            notes += try_encoder(encoder, CONTAINERS[suffix], encoding)
        if encoder.bitrate:
            notes.append(Remark("for a bitrate, frames are kept nearly lossless and encoded together at the end"))
        if source == PIPE:
            notes.append("only the video stream is read from a pipe; give the file itself to keep audio and subtitles")
        elif is_video(source, opened):
            streams, stream_notes = plan_other_streams(order, info, recording, trials)
            notes += stream_notes
    elif is_video(source, opened):
        streams = plan_streams(source, "gif", recording) if suffix else plan_sequence_streams(source, recording)
    unheld = list_animation_losses(info) if source.is_file() else []
    notes += unheld
    lost = [*(str(stream) for stream in streams if stream.lossy), *encoder.losses, *unheld]
    if options.strict and lost:
        raise OutputError(f"{target}: with --strict nothing may be lost, but {'; '.join(lost)}")
    if room:
        notes += check_room(encoder, output.frame_count_estimate or 0, target)
    return VideoPlan(
        opened,
        source,
        target,
        height,
        width,
        encoder,
        tuple(streams),
        tuple(notes),
        options,
        sources=tuple(sources) or (source,),
        overwrite=order.overwrite,
        encoding=encoding,
        restart=order.restart,
        stages=order.stages,
        model_size=None if size == (height, width) else size,
        recording=recording,
    )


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


def is_video(path: Path, opened: Source) -> bool:
    """Return whether there are other streams to carry over."""
    return path.is_file() and not isinstance(opened, AnimationSource | CroppedSource)


def plan_pipe(source: Source, order: Order, height: int, width: int, notes: Sequence[str] = ()) -> VideoPlan:
    """Plan output to standard output: lossless unless the user chose a codec, video only."""
    encoding, options, notes = order.encoding, order.options, list(notes)
    codec = "rawvideo" if options.pipe_format == "y4m" else encoding.codec or "ffv1"
    muxer = MUXER[options.pipe_format]
    size = height, width
    output, height, width = after_stages(source.info, order, *size)
    encoder = choose_encoder(output, width, height, replace(encoding, codec=codec), ".mkv", muxer)
    encoder = plan_background(encoder, source, ".mkv")
    if options.pipe_format == "y4m":
        encoder = replace(encoder, time_base=1 / encoder.rate)
        notes.append("y4m knows a frame rate but no times: a video of varying rate plays at its average")
    if options.pipe_format == "nut" and encoder.sample_aspect_ratio != 1 and not encoder.codec.startswith("libx26"):
        lost = f"the sample aspect ratio {encoder.sample_aspect_ratio} is lost in NUT; --pipe-format matroska keeps it"
        encoder = replace(encoder, notes=(*encoder.notes, lost), losses=(*encoder.losses, lost))
    notes += encoder.notes
    notes += try_encoder(encoder, muxer, encoding)
    unheld = list_animation_losses(source.info) if source.info.path.is_file() else []
    notes += unheld
    if options.strict and (losses := [*encoder.losses, *unheld]):
        raise OutputError(f"standard output: with --strict nothing may be lost, but {'; '.join(losses)}")
    plan = VideoPlan(
        source, source.info.path, PIPE, height, width, encoder, (), tuple(notes), options, (source.info.path,)
    )
    return replace(plan, stages=order.stages, model_size=size)


def video_size(info: VideoInfo, order: Order) -> tuple[int, int]:
    """Return height and width of the output frames. Raises OutputError as `output_size`.

    Image sequences and GIF get square pixels. A scale gives even sides where chroma is subsampled.
    """
    size, suffix, aspect = order.options.effective_size, get_suffix(order), info.sample_aspect_ratio
    is_pictures = order.target != PIPE and suffix in ("", ".gif")
    if is_pictures and size is None:
        return square_size(info.height, info.width, aspect, order.scale)
    is_short_side = is_pictures and size is not None and size.strip().isdigit()
    shape = square_size(info.height, info.width, aspect) if is_short_side else (info.height, info.width)
    height, width = output_size(*shape, order.scale, size, 1 if is_short_side else aspect)
    if size is None and order.target != PIPE and is_subsampled(info, order.encoding, suffix):
        return height + height % 2, width + width % 2
    return height, width


def square_size(height: int, width: int, aspect: Fraction, scale: float = 1) -> tuple[int, int]:
    """Return the scaled height and width at which pixels of this aspect ratio are square; no side shrinks for that."""
    return round(height * scale / min(float(aspect), 1)), round(width * scale * max(float(aspect), 1))


def output_size(
    height: int, width: int, scale: float, size: str | None = None, aspect: Fraction | int = 1
) -> tuple[int, int]:
    """Return height and width of the output for an input of this size and sample aspect ratio.

    size: as in `parse_size`, instead of `scale`. Raises OutputError when that is out of the model's range.
    """
    if size is None:
        return scaled_size(height, width, scale)
    target_height, target_width = parse_size(size, height, width, aspect)
    if (target_height, target_width) != parse_size(size, height, width) and target_height >= height:
        target_width = max(target_width, width)  # 480p of a 4:3 DVD: square pixels would lose columns
    factors = (target_height / height, target_width / width)
    if min(factors) < MIN_SCALE or max(factors) > MAX_SCALE:
        times = " to ".join(dict.fromkeys(f"{factor:.3g}" for factor in sorted(factors)))
        raise OutputError(
            f"--size {size} is {target_width} x {target_height}, {times} times the input of {width} x {height}; "
            f"expected {MIN_SCALE:g} to {MAX_SCALE:g} times: "
            f"choose a {'larger' if min(factors) < MIN_SCALE else 'smaller'} size, or --size auto"
        )
    return target_height, target_width
