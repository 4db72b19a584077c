"""Decide and check what will be done with one video, before the long work."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

from image_core.device.installation import require_torch
from image_core.errors import OutputError
from image_core.images import factor_between
from image_core.options.upscale import list_latent_flags
from image_core.reporting.activity import doing
from osediff_video.files.privacy import find_guards
from osediff_video.files.suffixes import CONTAINERS, HOLD_ROTATION, PIPE, ending
from osediff_video.files.target import check_target
from osediff_video.media.cut import Cut, select_cut
from osediff_video.media.demuxing.programme import find_programme
from osediff_video.media.file_metadata import list_animation_losses
from osediff_video.media.recording import NO_RECORDING, Recording, find_recording
from osediff_video.media.stream_plan import (
    StreamPlan,
    plan_sequence_streams,
    plan_streams,
)
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.encoder_check import choose_encoder, try_encoder
from osediff_video.media.writing.room import check_room
from osediff_video.media.writing.stdout import MUXER
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions, torch_settings
from osediff_video.planning.frame_template import list_frame_losses, plan_template
from osediff_video.planning.kept_names import resolve_frame_names
from osediff_video.planning.order import Order, Split
from osediff_video.planning.other_streams import plan_other_streams, with_window
from osediff_video.planning.output_format import after_stages, get_format, get_suffix, video_size
from osediff_video.planning.waits import Waits
from osediff_video.sources.animation import AnimationSource
from osediff_video.sources.background import plan_background
from osediff_video.sources.cropping import FramedSource
from osediff_video.sources.detected import Detected
from osediff_video.sources.open import open_source
from osediff_video.stage import Format, Stage
from osediff_video.stages import optional
from osediff_video.types import UPRIGHT, Remark, Source, VideoInfo

DEFAULT_ENCODING = Encoding()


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
    kept_names: the name of the result of each frame in the source's folder; empty if they are numbered from 1.
    replaceable_names: those that an earlier result of the source may have.
    scale, split: as they were asked for.
    is_private: the result and the unfinished work are closed to those who cannot read the source.
    copies_companions: the subtitles and other files beside the source follow it.
    starts_on_screen, keeps_profile: as in `Detected`.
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
    replaceable_names: tuple[str, ...] = ()
    scale: float = 1
    split: Split | None = None
    is_private: bool = False
    copies_companions: bool = True
    starts_on_screen: bool = True
    keeps_profile: bool = True
    waits: Waits = Waits()  # noqa: RUF009 - frozen

    @property
    def info(self) -> VideoInfo:
        return self.source.info

    @property
    def source_format(self) -> Format:
        """Return the format of the decoded frames."""
        return get_format(self.info)

    @property
    def cut(self) -> Cut:
        """Return the part of the source that is asked for."""
        return select_cut(self.info, self.options.start_s, self.options.end_s, self.options.slowdown)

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
        if not self.options.interpolates:
            return None
        return optional.Interpolation(self.options, self.source_format, self.segment_frames)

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


def get_detected(plan: VideoPlan) -> Detected:
    """Return how the source of a plan is deinterlaced and cropped."""
    deinterlacer = getattr(plan.source, "deinterlace", None)
    return Detected(deinterlacer, plan.info.window, True, plan.starts_on_screen, plan.keeps_profile)


def deciding_factor(plan: VideoPlan) -> float:
    """Return the upscale factor by which a model is chosen; infinite where only a one-step model will do."""
    if list_latent_flags(plan.options):
        return math.inf
    return factor_between((plan.info.height, plan.info.width), plan.upscaled_size)


@doing("analyzing the source")
def plan_video(order: Order, *, room: bool = True, creates_folder: bool = False, thorough: bool = False) -> VideoPlan:
    """Probe, choose and try everything. Raises MediaError or OutputError for what would fail later.

    room: the whole result has to fit on the disk. creates_folder: as in `check_target`.
    thorough: find every change of a transport stream's tables, as a job must; otherwise a large one is sampled.
    """
    order, names = resolve_frame_names(order)
    check_target(order.source, order.target, order.overwrite, order.encoding.frames, creates_folder, names.replaceable)
    for flag in torch_settings(order.options):
        require_torch(flag, "leave it out")
    if thorough:
        find_programme(order.source, thorough=True)
    order, opened, notes = open_for_target(order, names.suffix)
    if order.options.keep_names and not names.kept:
        notes.append("--keep-names: without effect, it is for an image sequence that is written as one")
    plan = plan_opened(opened, order, [*notes, *describe_rate(opened.info, order)], room=room)
    is_retimed = plan.is_retimed or plan.encoder.time_base != plan.info.time_base
    if names.kept and is_retimed and order.options.keep_names:
        raise OutputError(f"{order.source}: --keep-names has no names for new frames; leave it out, or keep the rate")
    return replace(plan, kept_names=() if is_retimed else names.kept, replaceable_names=names.replaceable)


def open_for_target(order: Order, frame_suffix: str | None) -> tuple[Order, Source, list[str]]:
    """Open the source, upright if the target cannot hold its rotation, and return the order as it then is."""
    if not order.options.keep_rotation or get_suffix(order) in HOLD_ROTATION:
        return order, *open_source(order.source, order.options, detected=order.detected, frame_suffix=frame_suffix)
    upright = replace(order, options=replace(order.options, keep_rotation=False))
    opened, notes = open_source(order.source, upright.options, detected=order.detected, frame_suffix=frame_suffix)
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
    order, names = resolve_frame_names(order)
    source, target, encoding, options = order.source, order.target, order.encoding, order.options
    info, notes = opened.info, list(notes)
    size = video_size(info, order)
    suffix = get_suffix(order)
    if options.interpolates:
        from osediff_video.stages.interpolation.timing import describe_pauses

        notes += describe_pauses(info.frame_rate)
    if target == PIPE:
        return plan_pipe(opened, order, *size, notes)
    if options.realtime:
        raise OutputError(f"{target}: a file can wait; --realtime is for standard output (--output -): leave it out")
    output, height, width = after_stages(info, order, *size)
    encoder = choose_encoder(
        output, width, height, replace(encoding, frames=names.pattern), suffix, CONTAINERS.get(suffix)
    )
    if not suffix:
        encoder = replace(encoder, template=plan_template(opened, order, output))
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
        streams = [with_window(stream, info) for stream in streams]
    unheld = list_animation_losses(info) if source.is_file() else []
    notes += unheld
    lost = [*(str(stream) for stream in streams if stream.lossy), *encoder.losses, *unheld, *list_frame_losses(opened)]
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
        scale=order.scale,
        split=order.split,
        is_private=order.has_private_result,
        copies_companions=order.copies_companions,
        starts_on_screen=order.detected is None or order.detected.starts_on_screen,
        keeps_profile=order.detected is None or order.detected.keeps_profile,
    )


def list_guards(plan: VideoPlan) -> list[Path]:
    """Return what limits the access to a job's work and result: what it replaces, and private sources."""
    closed = [plan.target, *plan.sources] if plan.is_private else [plan.target]
    return [plan.target, *(guard for path in closed for guard in find_guards(path, plan.target))]


def is_video(path: Path, opened: Source) -> bool:
    """Return whether there are other streams to carry over."""
    return path.is_file() and not isinstance(opened, AnimationSource | FramedSource)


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
    if options.pipe_format == "nut" and encoder.color.full_range and not encoder.codec.startswith("libx26"):
        lost = "the tag for full range is lost in NUT; --pipe-format matroska keeps it"
        encoder = replace(encoder, notes=(*encoder.notes, lost), losses=(*encoder.losses, lost))
    notes += encoder.notes
    notes += try_encoder(encoder, muxer, encoding)
    unheld = list_animation_losses(source.info) if source.info.path.is_file() else []
    notes += unheld
    if options.strict and (losses := [*encoder.losses, *unheld, *list_frame_losses(source)]):
        raise OutputError(f"standard output: with --strict nothing may be lost, but {'; '.join(losses)}")
    plan = VideoPlan(
        source, source.info.path, PIPE, height, width, encoder, (), tuple(notes), options, (source.info.path,)
    )
    return replace(plan, stages=order.stages, model_size=size)
