"""Plan the encoder before work starts: codec, pixel format, colour tags, and what cannot be kept."""

import os
import re
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path
from typing import TYPE_CHECKING

import av
from av.codec.codec import UnknownCodecError
from av.codec.context import Flags
from av.container import OutputContainer
from av.error import UnusedOptionWarning
from av.packet import Packet
from av.video.stream import VideoStream

from image_core.device.free_memory import free_ram
from image_core.device.processor import default_threads, processor_features
from image_core.errors import OutOfMemoryError, OutputError
from osediff_video.files.suffixes import FRAME_NAMES
from osediff_video.media.color import ColorConverter
from osediff_video.media.writing.captions import caption_codec, with_captions
from osediff_video.media.writing.encoder_log import words_of
from osediff_video.media.writing.encoder_priority import keeping_priority
from osediff_video.media.writing.encoder_threads import estimate_encoder_bytes, limit_threads, prepend_parameter
from osediff_video.media.writing.hardware import native_options
from osediff_video.media.writing.losses import extras_losses, frames_losses, unused_settings
from osediff_video.media.writing.pixel_formats import check_pix_fmt, choose_pix_fmt, format_losses
from osediff_video.media.writing.playback import level_option, playback_notes
from osediff_video.media.writing.samples import planes_of, rgb_of
from osediff_video.media.writing.tags import (
    adapt_to_tv,
    encoded_aspect,
    encoded_color,
    encoded_siting,
    light_options,
    matrix_name,
)
from osediff_video.media.writing.tv_limits import plan_tv_limits
from osediff_video.media.yuv import Repacker, depth_of, has_alpha, on_grid, planar_format, sampling_of
from osediff_video.options.encoding import HARDWARE_CRF, Encoding
from osediff_video.types import ColorTags, Frame, Light, Planes, Remark, VideoInfo
from osediff_video.types.color import BT709, PQ, RGB
from osediff_video.types.planes import LEFT, TOP_LEFT

if TYPE_CHECKING:
    from osediff_video.images.conversion import Background
    from osediff_video.images.frame_template import FrameTemplate

MOST_GIF_RATE = 50

X265_SIDES = range(16, 8193)
"""Sizes that x265 takes, in pixels."""
X265_CTU_PX = 64
"""Its default coding tree unit. In a narrower frame, it and CU-tree overrun buffers, which can abort the process."""

X265_CAPPED = "const-vbv=1"
"""Without it, the bits under a cap differ from run to run."""
X265_MAIN_TIER = ":high-tier=0"

EXTENDED = {"yuv4mpegpipe": {"strict": "-1"}}
"""Options of a container without which it takes less than programs read: y4m of 10 bits."""

HOLDS_ALPHA = {"prores_ks", "ffv1", "libvpx-vp9", "qtrle", "png", "gif"}

SDR = ColorTags(BT709, BT709, BT709, False)
KEEPS_HDR = "--codec x265 or av1 with --pix-fmt yuv420p10le keeps it"


@dataclass(frozen=True)
class EncoderPlan:
    """Hold everything that decides the encoded bits besides the images.

    codec: FFmpeg's name of the encoder.
    color: the tags of what is encoded.
    alpha: transparency is encoded too.
    notes: what the user should know.
    losses: those of them that say what is lost.
    frames: names of the frames where the result is a folder.
    siting: of the encoded chroma, as for 4:2:0.
    bitrate: bits a second; the segments of a job are then an `intermediate`, which is encoded as a whole at the end.
    tv: as in `Encoding`.
    source_color: of the frames that are handed over.
    background: on which transparent frames are put, where the result holds no transparency.
    template: of an image sequence. Its segments hold the finished files, for which no `codec` is used.
    """

    codec: str
    pix_fmt: str
    width: int
    height: int
    options: tuple[tuple[str, str], ...]
    color: ColorTags
    alpha: bool
    rate: Fraction
    time_base: Fraction
    sample_aspect_ratio: Fraction
    notes: tuple[str, ...] = ()
    losses: tuple[str, ...] = ()
    frames: str = FRAME_NAMES
    siting: tuple[float, float] = LEFT
    bitrate: int | None = None
    tv: bool = False
    source_color: ColorTags | None = None
    background: "Background | None" = None
    template: "FrameTemplate | None" = None

    @property
    def is_tone_mapped(self) -> bool:
        is_from_hdr = self.source_color is not None and self.source_color.is_hdr
        return is_from_hdr and not self.color.is_hdr and depth_of(self.pix_fmt) <= 8

    def convert_frame(self, frame: Frame) -> Frame:
        """Return a frame without the HDR and the transparency that the video cannot hold."""
        background = None if self.alpha or frame.alpha is None else self.background
        if background is None and not self.is_tone_mapped:
            return frame
        from osediff_video.images.conversion import convert_picture

        color = self.source_color or self.color
        image = convert_picture(rgb_of(frame), frame.alpha, color, background, keeps_color=not self.is_tone_mapped)
        return Frame(image, frame.pts, frame.duration, frame.alpha)

    def round_planes(self, frame: Frame) -> Planes | None:
        """Return the planes that are encoded, where the frame is; None if they have to be made of RGB."""
        is_transparent = frame.alpha is not None
        if (
            self.is_tone_mapped
            or (is_transparent and not self.alpha)
            or planar_format(self.pix_fmt, is_transparent) is None
        ):
            return None
        return self.convert_to_planes(frame)

    def convert_to_planes(self, frame: Frame) -> Planes:
        sampling = sampling_of(self.pix_fmt) or (2, 2)
        return planes_of(frame, depth_of(self.pix_fmt), self.color, sampling, on_grid(self.siting, sampling))

    @property
    def intermediate(self) -> EncoderPlan:
        """Return how segments are encoded: with a bitrate nearly lossless, since rate control needs the whole video."""
        if self.bitrate is None:
            return self
        pix_fmt = {"nv12": "yuv420p", "p010le": "yuv420p10le"}.get(self.pix_fmt, self.pix_fmt)
        fits_x264 = re.fullmatch(r"yuvj?4(20|22|44)p(10le)?", pix_fmt) and not (self.width % 2 or self.height % 2)
        codec, options = ("libx264", Encoding(crf=12, preset="veryfast").options_for("libx264"))
        options |= {"x264-params": own} if (own := repeatable(codec)) else {}
        codec, options = (codec, options) if fits_x264 else ("ffv1", {})
        return replace(self, codec=codec, pix_fmt=pix_fmt, options=tuple(options.items()), bitrate=None)


def plan_encoder(info: VideoInfo, width: int, height: int, encoding: Encoding, suffix: str) -> EncoderPlan:
    """Plan for output frames of `width` x `height` in a file with the suffix `suffix`. Raises OutputError."""
    hdr = info.color.is_hdr
    deep = info.bit_depth > 8 and (suffix == ".webm" or (width in X265_SIDES and height in X265_SIDES))
    codec = encoding.codec_for(suffix, alpha=info.alpha, hdr=hdr, deep=deep, side=max(width, height))
    if suffix in ("", ".gif"):
        # frames and GIF are made of RGB; a GIF at the end, of lossless segments
        info = replace(info, color=replace(info.color, matrix=RGB, guessed=False))
        codec, options = "ffv1", {}
        is_plain = info.bit_depth <= 8 and not (info.alpha or encoding.pix_fmt) and max(width, height) in X265_SIDES
        if suffix == ".gif" and is_plain:  # it reads its frames twice, and this takes a third of FFV1's time
            codec, options = "libx264rgb", {"qp": "0", "preset": "ultrafast"}
    else:
        check_codec(codec)
        options = encoding.options_for(codec)
        options |= level_option(codec, options, width, height, info.frame_rate)
    limits = plan_tv_limits(encoding, codec, width, height, info.frame_rate)
    options |= limits.options
    if codec == "libx264" and "maxrate" in options and "threads" not in encoding.options:
        options["threads"] = "1"  # under a cap, each thread goes by how far the others happen to be
    notes = [*unused_settings(encoding, suffix, codec), *limits.notes]
    losses: list[str] = []
    alpha = info.alpha and codec in HOLDS_ALPHA
    pix_fmt = encoding.pix_fmt or choose_pix_fmt(info, codec, alpha, width, height)
    check_pix_fmt(pix_fmt)
    alpha = alpha and has_alpha(pix_fmt)
    source_color = info.color
    if hdr and encoding.pix_fmt and info.bit_depth > 8 >= depth_of(pix_fmt) and suffix not in ("", ".gif"):
        losses.append(f"HDR is tone-mapped to SDR, with dimmer highlights: {pix_fmt} has only 8 bits; {KEEPS_HDR}")
        info = replace(info, color=SDR, bit_depth=8, light=Light())
    if suffix == ".gif" and alpha and info.container != "gif":
        notes.append("a GIF has no partial transparency: each pixel becomes opaque or clear; .webm keeps soft edges")
    if suffix not in ("", ".gif"):  # images are made of what is stored in RGB
        losses += format_losses(info, codec, pix_fmt)
    if suffix == "":
        losses += frames_losses(info, encoding.frames or FRAME_NAMES)
    if suffix in ("", ".gif"):
        from osediff_video.images.conversion import describe_colors

        picture_suffix = suffix or Path(encoding.frames or FRAME_NAMES).suffix.lower()
        if note := describe_colors(info.color, picture_suffix):
            (notes if picture_suffix == ".png" else losses).append(note)
    losses += extras_losses(info, codec, suffix)
    if suffix != ".gif":
        notes += playback_notes(encoding, codec, pix_fmt, width, height, info.frame_rate)
    if suffix == ".gif" and info.frame_rate > MOST_GIF_RATE:
        notes.append(f"a GIF shows at most {MOST_GIF_RATE} fps: extra frames are dropped")
    if info.color.guessed:
        standard = matrix_name(info.color.matrix)
        notes.append(Remark(f"the source names no colour standard: {standard} is assumed, as usual for its size"))
    if info.blank_alpha:
        notes.append(Remark("transparency is 0 everywhere, by which nothing would be seen: taken as unused"))
    if info.color.is_hdr:
        kind = "PQ" if info.color.transfer == PQ else "HLG"
        notes.append(Remark(f"HDR ({kind}): the image is restored in its own signal, not in linear light"))
    if info.light.mastering or info.light.content:
        hdr_options = light_options(info, codec, options)
        if hdr_options is None:
            losses.append(f"HDR10 mastering data cannot be written by {codec}; libx265 and libsvtav1 can")
        options |= hdr_options or {}
    if ours := repeatable(codec):
        ours += ":ctu=16:cutree=0" * (codec == "libx265" and width < X265_CTU_PX)
        key = f"{codec.removeprefix('lib')}-params"
        options = prepend_parameter(options, key, ours)  # what the user says comes last and holds
    color = encoded_color(info, codec, pix_fmt)
    return EncoderPlan(
        codec=codec,
        pix_fmt=pix_fmt,
        width=width,
        height=height,
        options=tuple(sorted(options.items())),
        color=adapt_to_tv(color, pix_fmt, width, height) if encoding.tv else color,
        alpha=alpha,
        rate=info.frame_rate,
        time_base=info.time_base,
        sample_aspect_ratio=encoded_aspect(info, height, width),
        notes=(*notes, *losses),
        losses=tuple(losses),
        frames=encoding.frames or FRAME_NAMES,
        siting=encoded_siting(info, codec),
        bitrate=encoding.bitrate_for(codec),
        tv=encoding.tv,
        source_color=source_color,
    )


def repeatable(codec: str) -> str:
    """Return the encoder's own parameters without which two runs may differ in bits; empty where there are none."""
    if codec == "libx265":
        return "log-level=none:frame-threads=3"  # frames at once decide bits, and would follow the number of cores
    if codec == "libx264" and "avx512f" in processor_features():
        return "asm=avx2"  # its AVX-512 code decides by memory that nobody wrote, at 720 x 576 and other common sizes
    return ""


def check_codec(codec: str) -> None:
    """Raise OutputError, with a suggestion, for a name that is no video encoder of this FFmpeg."""
    try:
        encoder = av.Codec(codec, "w")
    except UnknownCodecError:
        encoder = None
    if encoder is None or encoder.type != "video":
        raise OutputError(
            f"{codec}: no video encoder of this name here; x264, x265, av1, vp9, prores and ffv1 are (osediff-video "
            "doctor lists all)"
        )


@contextmanager
def naming_memory(plan: EncoderPlan) -> Iterator[None]:
    """Raise OutOfMemoryError for the failure of a software encoder that ran out of memory."""
    try:
        yield
    except av.FFmpegError as error:
        is_short = isinstance(error, MemoryError) or "alloc" in words_of(error).lower()
        if isinstance(error, av.ExternalError | av.InvalidDataError):  # x264 and x265 give no reason
            pixel_bytes = estimate_encoder_bytes(plan.codec, dict(plan.options), default_threads())
            is_short |= pixel_bytes * plan.width * plan.height > free_ram()
        if not is_short or plan.codec in HARDWARE_CRF:
            raise
        raise OutOfMemoryError(
            f"not enough memory for {plan.codec} at {plan.width} x {plan.height}; close other programs, raise the "
            "memory limit, or choose a smaller --size"
        ) from error


def add_video(container: OutputContainer, plan: EncoderPlan) -> VideoStream:
    """Add the planned video stream and open its encoder. Raises FFmpegError, ValueError or OverflowError."""
    # rate is a hint for rate control only; the frames' own times go into the file
    siting = {"chroma_sample_location": "topleft" if plan.siting == TOP_LEFT else "left"}
    pixel_rate = round(plan.width * plan.height * plan.rate)
    options = native_options(plan.codec, dict(plan.options), pixel_rate)
    options = limit_threads(plan.codec, options, default_threads())
    if plan.codec == "libx265" and "maxrate" in options:
        options = prepend_parameter(options, "x265-params", X265_CAPPED + X265_MAIN_TIER * plan.tv)
    stream = container.add_stream(plan.codec, rate=plan.rate, options=siting | options)
    assert isinstance(stream, VideoStream)
    context = stream.codec_context
    context.width, context.height, context.pix_fmt = plan.width, plan.height, plan.pix_fmt
    context.sample_aspect_ratio = plan.sample_aspect_ratio
    context.time_base = plan.time_base
    context.flags |= Flags.frame_duration
    context.colorspace, context.color_range = plan.color.matrix, 2 if plan.color.full_range else 1
    context.color_primaries, context.color_trc = plan.color.primaries, plan.color.transfer
    os.environ.setdefault("SVT_LOG", "1")  # SVT-AV1 greets on standard error otherwise
    unwarned = warnings.catch_warnings(action="ignore", category=UnusedOptionWarning)  # `try_encoder` reports them
    with keeping_priority(), naming_memory(plan), unwarned:
        context.open()
    return stream


def last_packets(stream: VideoStream) -> list[Packet]:
    """Flush an encoder. Of fewer than three frames x265 takes the decoding times from memory that it never wrote."""
    packets = stream.encode(None)
    times = [packet.pts or 0 for packet in packets]
    if stream.codec_context.name == "libx265" and len(packets) < 3 and times == sorted(times):
        for packet in packets:
            packet.dts = packet.pts
    return packets


class Encoder:
    """Turn frames into packets of one stream, with the frames' own times."""

    def __init__(self, stream: VideoStream, plan: EncoderPlan) -> None:
        self.stream, self.plan = stream, plan
        self.convert, self.repacker = ColorConverter(plan.color), Repacker()
        self.caption_codec = caption_codec(plan.codec)
        self.captions: dict[int, bytes] = {}  # of frames that the encoder still holds, by their times

    def converted(self, frame: Frame) -> av.VideoFrame:
        """Return a frame in the encoder's format; planes do not go through RGB."""
        plan = self.plan
        frame = plan.convert_frame(frame)
        alpha = frame.alpha if plan.alpha else None
        if planar_format(plan.pix_fmt, alpha is not None) is None:
            return self.convert.from_rgb(rgb_of(frame), plan.pix_fmt, alpha)
        planes = plan.convert_to_planes(frame)
        return self.repacker.frame(planes, plan.pix_fmt, alpha if has_alpha(plan.pix_fmt) else None)

    def encode(self, frame: Frame) -> list[Packet]:
        image = self.converted(frame)
        image.colorspace, image.color_range = self.plan.color.matrix, 2 if self.plan.color.full_range else 1
        image.pts, image.time_base, image.duration = frame.pts, self.plan.time_base, frame.duration
        # an encoder takes its tags from its settings, but for ProRes, which reads those of the frame
        image.color_primaries, image.color_trc = self.plan.color.primaries, self.plan.color.transfer
        if frame.captions and self.caption_codec:
            self.captions[frame.pts] = frame.captions
        with naming_memory(self.plan):
            return self.captioned(self.stream.encode(image))

    def flush(self) -> list[Packet]:
        with naming_memory(self.plan):
            return self.captioned(last_packets(self.stream))

    def captioned(self, packets: list[Packet]) -> list[Packet]:
        """Return the packets with the captions of their frames."""
        if self.caption_codec is None:
            return packets
        texts = [self.captions.pop(packet.pts, b"") if packet.pts is not None else b"" for packet in packets]
        return [
            with_captions(packet, text, self.caption_codec) if text else packet
            for packet, text in zip(packets, texts, strict=True)
        ]
