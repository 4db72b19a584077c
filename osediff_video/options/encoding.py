"""Define how a video is encoded. Imports only the standard library, so that `--help` is instant."""

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass

from image_core.options.given import RemembersArguments
from image_core.options.spec import ENCODING, check_options, documented, option

DEFAULT_CRF = {"libx264": 16, "libx265": 16, "libsvtav1": 20, "libvpx-vp9": 20}
"""Visually lossless, by codec."""

DEFAULT_PRESET = {"libx264": "faster", "libx265": "medium", "libsvtav1": "8"}
"""The fastest that reach a VMAF of 99 without a much larger file or banding; see docs/results.md."""

HARDWARE = ("nvenc", "qsv", "amf", "videotoolbox")
"""Short names of hardware encoders, in the order in which `ANY_HARDWARE` tries them."""

ANY_HARDWARE = "hardware"
HARDWARE_CRF = {f"{standard}_{api}": 18 for standard in ("h264", "hevc") for api in HARDWARE}
HARDWARE_CRF |= {f"av1_{api}": 18 for api in ("nvenc", "qsv", "amf")}
WIDEST_H264 = 4096
"""Where the H.264 encoders and decoders of graphics cards end."""

OTHER_QUALITY = {"b", "qp", "cq", "crf", "global_quality", "qp_i", "rc"}
"""Encoder options that set the quality themselves: with one of them there is no default CRF."""

BITRATES = range(1000, 2_000_000_001)
BITRATE = re.compile(r"(\d{1,10}(?:[.,]\d{1,6})?) ?([kmg]?)(?:bps|b(?:its?)?(?:/s)?)?", re.ASCII)
PREFIXES = {"": 1, "k": 10**3, "m": 10**6, "g": 10**9}
WITHOUT_BITRATE = re.compile(r"ffv1|ffvhuff|huffyuv|prores|rawvideo|qtrle|png|utvideo|magicyuv|dnxhd|v210|gif")
"""Encoders whose size follows from the pictures or from a profile."""

SAME_ON_ANY_MACHINE = {"libx264": {"threads": "4", "thread_type": "0"}}
"""Encoder options, by codec, that would otherwise follow the number of cores and decide bits with it.

Type 0 leaves x264 its frame threads; PyAV asks for slices, which take more time and bits. A thread holds 20 MB
at 1080p.
"""

SHORT_NAMES = {
    "x264": "libx264", "h264": "libx264", "avc": "libx264", "x265": "libx265", "h265": "libx265", "hevc": "libx265",
    "av1": "libsvtav1", "svtav1": "libsvtav1", "vp9": "libvpx-vp9", "prores": "prores_ks",
}  # fmt: skip
"""What people call encoders."""

ALPHA_CODEC = {".mov": "prores_ks", ".mkv": "ffv1", ".webm": "libvpx-vp9"}
"""The encoder that keeps transparency in each container that can."""


@documented
@dataclass(frozen=True)
class Encoding(RemembersArguments):
    """Hold the settings for encoding the result.

    Hardware encoders write H.264, or HEVC for HDR, more than 8 bits or 4096 pixels. In WebM the default codec is VP9,
    or AV1 for more than 8 bits.
    """

    # fmt: off
    codec: str | None = option(
        None, help="Video encoder: x264, x265, av1, vp9, prores, ffv1 or hardware. hardware is the first of nvenc, "
        "qsv, amf and videotoolbox that opens; these and FFmpeg's names work too. WebM defaults to vp9, or to av1 "
        "above 8 bits.",
        unset="x264; x265 for 10 bit; one with alpha if needed",
        group=ENCODING, short_help=True,
    )
    crf: float | None = option(
        None, help="Constant quality; lower is better and larger.", unset="x264, x265 16; av1 20",
        label="Quality (CRF)", group=ENCODING, short_help=True,
    )
    preset: str | None = option(
        None, help="Encoder speed preset, such as slow.", unset="x264 faster, x265 medium, av1 8",
        label="Encoder speed", group=ENCODING, rare=True,
    )
    pix_fmt: str | None = option(
        None, help="Pixel format of the output.", unset="the source's bit depth; av1 10",
        label="Pixel format", group=ENCODING, rare=True,
    )
    options: Mapping[str, str] = option(
        {}, help="Extra encoder options, by the encoder's own names.",
        flag="--encoder-option", group=ENCODING, rare=True, web=False,
    )
    frames: str | None = option(
        None, help="File name pattern of an image sequence, such as %06d.tif.", unset="frame_%08d.png",
        group=ENCODING, rare=True, web=False, commands=(), in_presets=False,
    )
    bitrate: str | int | None = option(
        None, help="Average video bitrate instead of --crf, such as 5M or 800k. The video is encoded as a whole at "
        "the end.", metavar="RATE", group=ENCODING, rare=True,
    )
    tv: bool = option(
        False, help="Encode for a TV: limited range, complete colour tags, the BT.709 matrix for HD that is not HDR, "
        "converted audio of at most 48 kHz, and a bitrate within the codec's level. The colours look the same.",
        label="For a TV", group=ENCODING, rare=True,
    )
    # fmt: on

    def __post_init__(self) -> None:
        check_options(self)
        if self.bitrate is not None:
            parse_bitrate(str(self.bitrate))

    def bitrate_for(self, codec: str) -> int | None:
        """Return the bits a second that the video has to have, by `bitrate` or by the encoder's option b."""
        if WITHOUT_BITRATE.match(codec):
            return None
        if self.bitrate is not None:
            return parse_bitrate(str(self.bitrate))
        is_cap = codec == "libvpx-vp9" and self.crf is not None  # its constrained quality
        with suppress(ValueError):  # FFmpeg reads more, and 0
            return None if is_cap or "crf" in self.options else parse_bitrate(self.options.get("b", ""))
        return None

    @property
    def wants_any_hardware(self) -> bool:
        """Return whether the encoder is the first hardware encoder that opens."""
        return (self.codec or "").lower() == ANY_HARDWARE

    def codec_for(
        self, suffix: str, *, alpha: bool = False, hdr: bool = False, deep: bool = False, side: int = 0
    ) -> str:
        """Return the encoder for a file with this suffix. side: the longer one, in pixels."""
        suffix = suffix.lower()
        if self.codec and self.codec.lower() in HARDWARE:
            is_deep = deep if self.pix_fmt is None else bool(re.search(r"p0?1[026]", self.pix_fmt))
            return f"{'hevc' if hdr or is_deep or side > WIDEST_H264 else 'h264'}_{self.codec.lower()}"
        if self.codec and not self.wants_any_hardware:
            return SHORT_NAMES.get(self.codec.lower(), self.codec)
        if suffix == ".gif":
            return "gif"
        if alpha and suffix in ALPHA_CODEC:
            return ALPHA_CODEC[suffix]
        if suffix == ".webm":
            return "libsvtav1" if deep else "libvpx-vp9"  # the VP9 that comes with PyAV has 8 bits only
        # hardly any hardware decodes 10-bit H.264; options without a codec, and a CRF above 51, are meant for x264
        is_for_x264 = bool(self.options) or (self.crf or 0) > 51
        is_deep = deep and not is_for_x264 and (self.pix_fmt is None or bool(re.search(r"1[02]", self.pix_fmt)))
        return "libx265" if hdr or is_deep else "libx264"

    def options_for(self, codec: str) -> dict[str, str]:
        """Return the options passed to FFmpeg's encoder."""
        bitrate = self.bitrate_for(codec)
        crf = None if bitrate or "qp" in self.options else self.crf
        if crf is None and not bitrate and not self.options.keys() & OTHER_QUALITY:
            crf = (DEFAULT_CRF | HARDWARE_CRF).get(codec)
        chosen = {"crf": None if crf is None else f"{crf:g}", "preset": self.preset or DEFAULT_PRESET.get(codec)}
        chosen["b"] = None if self.bitrate is None or not bitrate else str(bitrate)
        if codec in ("libx264", "libx265"):  # they ignore a highest rate without a buffer; this one holds a second
            chosen["bufsize"] = self.options.get("maxrate")
        given = {key: value for key, value in chosen.items() if value is not None}
        return {**SAME_ON_ANY_MACHINE.get(codec, {}), **given, **self.options}


def parse_bitrate(words: str) -> int:
    """Return the bits a second of "5M", "800k", "5 Mbps" or "2500 kbit/s". Raises ValueError."""
    match = BITRATE.fullmatch(words.strip().lower())
    if match is None or (re.search(r"B(/s|ps)", words) and not words.isupper()):
        raise ValueError(f"bitrate must be in bits a second, like 5M, 800k or 5 Mbps, got {words[:40]!r}")
    bits = round(float(match[1].replace(",", ".")) * PREFIXES[match[2]])
    if not match[2] and 0 < bits < 100 * BITRATES.start:
        raise ValueError(f"bitrate {words} needs its unit: {match[1]}k for kbit/s, {match[1]}M for Mbit/s")
    if bits not in BITRATES:
        raise ValueError(f"bitrate must be from 1k to 2G, got {words[:40]!r}")
    return bits
