"""Keep a video for a TV within the bitrate and the buffer of its H.264 or HEVC level.

Each segment is encoded alone, and begins with its buffer 90% full, whatever the previous one left. The cap therefore
stays below the level's bitrate: the difference refills that buffer within 2.25 s, and a segment lasts about four.
"""

from collections.abc import Mapping
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

from osediff_video.media.writing.pixel_formats import is_delivery_codec
from osediff_video.media.writing.playback import count_blocks, find_h264_level
from osediff_video.options.encoding import Encoding, parse_bitrate

H264_MBIT = {2.0: 2, 2.1: 4, 2.2: 4, 3.0: 10, 3.1: 14, 3.2: 20, 4.0: 20, 4.1: 50, 4.2: 50}
"""The bitrates that every profile allows, by level (H.264, table A-1). Each buffer holds at least a second of it."""

HEVC_MBIT = {2_228_224 * 60: 20, 8_912_896 * 60: 40}
"""Those of levels 4.1 and 5.1 in the Main tier, by their pixels a second (H.265, annex A)."""

MOST_MBIT = 60
"""What 4K TVs take, though the higher levels allow more."""

RATE_SHARE = 0.8
BUFFER_S = 0.5
"""Of the level's bitrate."""


class TvLimits(NamedTuple):
    """Hold the options to add to the encoder's, and a sentence for each limit that cannot be kept."""

    options: Mapping[str, str]
    notes: tuple[str, ...] = ()


def plan_tv_limits(encoding: Encoding, codec: str, width: int, height: int, rate: Fraction) -> TvLimits:
    """Return the limits of `--tv`. What the user has set wins."""
    if not (encoding.tv and is_delivery_codec(codec)):
        return TvLimits({})
    if codec not in ("libx264", "libx265"):
        return TvLimits({}, (f"--tv cannot limit the bitrate of {codec}, so a TV may stall; x264 and x265 keep to it",))
    if codec == "libx264":
        level = encoding.options.get("level") or find_h264_level(count_blocks(width, height), rate)
        bitrate = find_h264_bitrate(level)
        options = {"level": level} if level else {}
    else:
        bitrate = find_hevc_bitrate(width * height, rate)
        options = {}
    cap = round(RATE_SHARE * bitrate)
    if setting := find_conflict(encoding, codec, cap):
        return TvLimits({}, (f"with {setting}, --tv cannot keep to {cap / 1e6:g} Mbit/s, so a TV may stall",))
    maxrate = read_bits(encoding.options.get("maxrate", str(cap)))
    options |= {"maxrate": str(maxrate), "bufsize": str(min(maxrate, round(BUFFER_S * bitrate)))}
    return TvLimits({name: value for name, value in options.items() if name not in encoding.options})


def find_h264_bitrate(level: str | None) -> int:
    """Return the bits a second for a level such as 4.1 or 41."""
    number = float("inf")
    with suppress(ValueError):  # the encoder names what is wrong with it
        number = float(level or "inf")
    number = number / 10 if number >= 10 else number
    return 10**6 * H264_MBIT.get(number, MOST_MBIT)


def find_hevc_bitrate(pixels: int, rate: Fraction) -> int:
    """Return the bits a second of the level that x265 will choose."""
    speed = pixels * max(float(rate), 60)  # each level's largest frame plays at 60 fps
    return 10**6 * next((mbit for most, mbit in HEVC_MBIT.items() if speed <= most), MOST_MBIT)


def find_conflict(encoding: Encoding, codec: str, cap: int) -> str | None:
    """Return the user's setting that rules out a cap, or exceeds it."""
    if "qp" in encoding.options:
        return "a constant qp"
    if codec == "libx264" and encoding.crf is not None and encoding.crf < 1:
        return "lossless encoding"
    if (encoding.bitrate_for(codec) or 0) > cap:
        return "this bitrate"
    for name, most in (("maxrate", cap), ("bufsize", cap / RATE_SHARE * BUFFER_S)):
        if name in encoding.options and read_bits(encoding.options[name]) > most:
            return f"this {name}"
    return None


def read_bits(text: str) -> int:
    """Return the value of an encoder option. One that only FFmpeg reads counts as too large."""
    try:
        return parse_bitrate(text)
    except ValueError:
        return 10**12
