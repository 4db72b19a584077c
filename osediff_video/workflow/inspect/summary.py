"""Describe a plan in a few words: the formats that go in and come out, and the preset that fits the source."""

from dataclasses import dataclass
from fractions import Fraction

from image_core.options.arguments import check_arguments
from osediff_video.media.probe import probe
from osediff_video.media.reading.reader import VideoSource
from osediff_video.planning.plan import VideoPlan
from osediff_video.sources.aspect import has_unknown_aspect, sd_aspects
from osediff_video.sources.cropping import has_wide_bars
from osediff_video.types import VideoInfo

CODEC_NAMES = {
    "264": "H.264", "265": "HEVC", "hevc": "HEVC", "av1": "AV1", "vp9": "VP9", "prores": "ProRes", "ffv1": "FFV1",
    "mpeg2": "MPEG-2", "mpeg4": "MPEG-4", "rawvideo": "uncompressed",
}  # fmt: skip
"""Common names of codecs, by a part of FFmpeg's name of an encoder or decoder."""

USUAL_ASPECTS = ((4, 3), (16, 9), (3, 4), (9, 16))
TALLEST_SD = 576
CAPTURE_CODECS = ("dvvideo", "huffyuv", "ffvhuff", "utvideo", "lagarith")
LOSSLESS_CODECS = (*CAPTURE_CODECS, "ffv1", "magicyuv", "rawvideo", "v210")
"""With these, the frame size of SD tells a capture too: AVI has no flag for interlacing."""


@dataclass(frozen=True)
class Summary:
    """Hold a plan in words; `str` gives one line, such as "720x480 (16:9) -> 1920x1080, H.264".

    source, output: resolutions, with the display aspect ratio where pixels are not square.
    source_codec, codec: common names of the codecs; for an image sequence, the image format.
    above_4k: the output has more pixels than 4096x2160.
    preset: name of the preset that fits the source; None where nothing was detected.
    detected: what the source looks like, where a preset fits.
    has_bars: black bars were found, and no crop was asked for.
    likely_aspect: for an SD source without an aspect ratio tag, the `aspect` that it most likely needs, such as "4:3".
    new_rate: the output's frames per second, where they are interpolated.
    slow_motion: how many times as long the output is, where it is slowed down.
    """

    source: str
    output: str
    source_codec: str
    codec: str
    above_4k: bool
    preset: str | None = None
    detected: str = ""
    has_bars: bool = False
    likely_aspect: str | None = None
    new_rate: Fraction | None = None
    slow_motion: str | None = None

    def __str__(self) -> str:
        rate = f" at {float(self.new_rate):.5g} fps" if self.new_rate else ""
        rate += f", {self.slow_motion} times as long" if self.slow_motion else ""
        return f"{self.source} -> {self.output}{rate}, {self.codec}"


@check_arguments
def summarize(plan: VideoPlan) -> Summary:
    """Describe what a plan will make of its source.

    plan: as `probe` returns it for a video.
    """
    info, encoder = plan.info, plan.encoder
    codec = codec_name(encoder.codec)
    if not (plan.is_video or plan.is_piped):
        codec = "GIF" if plan.suffix else f"{encoder.frames.rpartition('.')[2].upper()} sequence"
    file_type = "" if plan.path.is_dir() else plan.path.suffix[1:].upper()
    return Summary(
        resolution(info.width, info.height, info.sample_aspect_ratio),
        resolution(plan.width, plan.height, encoder.sample_aspect_ratio),
        codec_name(info.codec) or file_type or "image sequence",
        codec,
        is_above_4k(plan),
        *fitting_preset(info),
        has_bars(plan),
        likely_aspect(plan),
        encoder.rate if plan.is_retimed else None,
        plan.options.slow_motion if plan.options.slowdown > 1 else None,
    )


def is_above_4k(plan: VideoPlan) -> bool:
    return plan.width * plan.height > 4096 * 2160


def has_bars(plan: VideoPlan) -> bool:
    """Return whether an uncropped video file has black bars."""
    is_file = isinstance(plan.source, VideoSource) and plan.path.is_file()
    return is_file and plan.options.crop is None and has_wide_bars(plan.info)


def likely_aspect(plan: VideoPlan) -> str | None:
    """Return the usual aspect ratio of an untagged SD source, upright."""
    info = plan.info
    if not has_unknown_aspect(info):
        return None
    usual = sd_aspects(probe(plan.path) if info.display_matrix and plan.path.is_file() else info)
    return usual[0] if usual else None


def resolution(width: int, height: int, pixel_aspect: Fraction = Fraction(1)) -> str:
    """Return "1920x1080", or "720x480 (16:9)" where pixels are not square."""
    if pixel_aspect == 1:
        return f"{width}x{height}"
    aspect = float(width * pixel_aspect / height)
    # BT.601 frames are 2 to 3 % wider than the 4:3 or 16:9 that they go by
    usual = [f"{across}:{down}" for across, down in USUAL_ASPECTS if abs(aspect * down / across - 1) < 0.03]
    return f"{width}x{height} ({usual[0] if usual else f'{aspect:.2f}:1'})"


def codec_name(codec: str) -> str:
    """Return the common name of a codec, or FFmpeg's where it has none."""
    return next((name for part, name in CODEC_NAMES.items() if part in codec), codec)


def fitting_preset(info: VideoInfo) -> tuple[str | None, str]:
    """Return the preset that suits the source, and what the source looks like."""
    height = info.window.height if info.window else info.height
    if height <= TALLEST_SD and info.codec == "mpeg2video":
        return "dvd", "a DVD or an SD broadcast"
    is_flagged = height <= TALLEST_SD and info.interlaced and info.codec in CAPTURE_CODECS
    if is_flagged or (info.codec in LOSSLESS_CODECS and sd_aspects(info)):
        return "vhs", "a tape capture"
    if info.is_from_phone:
        return "phone", "a phone video"
    return None, ""
