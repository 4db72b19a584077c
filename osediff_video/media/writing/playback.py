"""Keep H.264 within what hardware decoders play, and warn where the requested settings do not."""

import math
from fractions import Fraction

from osediff_video.media.writing.pixel_formats import is_delivery_codec, is_playable, needs_full_chroma
from osediff_video.options.encoding import WIDEST_H264, Encoding

H264_LEVELS = {"4.1": (8192, 245_760), "4.2": (8704, 522_240), "5.1": (36_864, 983_040), "5.2": (36_864, 2_073_600)}
"""The levels of HD and 4K players, with macroblocks per frame and per second (H.264, table A-1)."""

TV_RATE = 60

MANY_REFERENCES = ("slow", "slower", "veryslow", "placebo")
"""Presets of x264 whose reference frames raise the level, to 5.0 and more for 1080p, unless one is given."""


def count_blocks(width: int, height: int) -> int:
    return math.ceil(width / 16) * math.ceil(height / 16)


def find_h264_level(blocks: int, rate: Fraction) -> str | None:
    """Return the lowest of the players' levels that holds frames of so many macroblocks at a rate."""
    fitting = (name for name, (size, speed) in H264_LEVELS.items() if blocks <= size and blocks * rate <= speed)
    return next(fitting, None)


def level_option(codec: str, options: dict[str, str], width: int, height: int, rate: Fraction) -> dict[str, str]:
    """Return the option that limits x264 to the level that the size and the frame rate need, where it would not."""
    if codec != "libx264" or options.get("preset") not in MANY_REFERENCES or options.keys() & {"level", "refs"}:
        return {}
    level = find_h264_level(count_blocks(width, height), rate)
    return {"level": level} if level else {}


def playback_notes(encoding: Encoding, codec: str, pix_fmt: str, width: int, height: int, rate: Fraction) -> list[str]:
    """Return a sentence for each reason why many players will not show the result, or not well."""
    notes = []
    if encoding.pix_fmt is None and needs_full_chroma(codec, width, height):
        notes.append(
            f"{width} x {height} is odd: encoded as 4:4:4; many players show 4:2:0 only, which needs even sizes"
        )
    elif is_delivery_codec(codec) and not is_playable(codec, pix_fmt):
        notes.append(describe_unplayable(codec, pix_fmt))
    if codec == "libx264" and encoding.codec is None and max(width, height) > WIDEST_H264:
        notes.append(
            f"{width} x {height}: many players decode H.264 up to {WIDEST_H264} pixels a side only; choose a "
            "smaller --size, or --codec x265 for an 8K player"
        )
    elif codec == "libx264" and encoding.codec is None and count_blocks(width, height) * rate > H264_LEVELS["5.2"][1]:
        notes.append(f"{width} x {height} at {float(rate):g} fps is beyond most H.264 players; use --codec x265")
    elif encoding.tv and "264" in codec and find_h264_level(count_blocks(width, height), rate) in ("5.2", None):
        notes.append(
            f"{width} x {height} at {float(rate):g} fps is beyond H.264 level 5.1, where many TVs end; use --codec "
            "x265 for HEVC"
        )
    if encoding.tv and round(rate) > TV_RATE:
        notes.append(f"{float(rate):g} fps: many TVs play at most {TV_RATE} fps, and stutter or refuse this video")
    if codec == "libsvtav1" and (encoding.preset or "").isdigit() and int(encoding.preset or 0) >= 10:
        notes.append(f"--preset {encoding.preset}: SVT-AV1 warns of visible artifacts from preset 10 on")
    return notes


def describe_unplayable(codec: str, pix_fmt: str) -> str:
    """Return a warning about a pixel format that players refuse, with the options for one that they take."""
    if is_playable("libx265", pix_fmt):
        return "few TVs, phones and browsers play 10-bit H.264: use --codec x265 or --pix-fmt yuv420p"
    return f"few TVs, phones and browsers play {codec} in {pix_fmt}: leave out --pix-fmt for 4:2:0"
