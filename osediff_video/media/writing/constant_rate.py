"""Restore the constant frame rate that a source's clock could only approximate; editors refuse a variable one."""

import math
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction

import av
import numpy as np
from av.bitstream import BitStreamFilterContext
from av.video.stream import VideoStream

from osediff_video.media.writing.segment import Segment

NTSC = Fraction(1000, 1001)
STANDARD_RATES = [rate * factor for rate in (12, 15, 24, 30, 48, 60, 90, 120, 240) for factor in (NTSC, Fraction(1))]
FILM, FIELD_S = 24 * NTSC, 1 / (60 * NTSC)
ROUNDING_TICKS = 1.3
"""Rounded times scatter by one tick, those that are spread between rounded ones by a little more."""
COARSEST_TICK_S, LEAST_SCALE = Fraction(1, 500), 10_000


def constant_rate(times_s: Sequence[float], stated: Fraction, tick_s: Fraction, pulldown: bool) -> Fraction | None:
    """Return the rate whose frames these times are but for rounding; None where it varies.

    stated: by the source. tick_s: of its clock. pulldown: film may be flagged to last two and three fields in turn.
    """
    times, rounding_s = np.array(times_s), ROUNDING_TICKS * float(min(tick_s, COARSEST_TICK_S))

    def scatter_s(rate: Fraction) -> float:
        offsets = times - np.arange(len(times)) / float(rate)
        return float(np.ptp(offsets))

    near = sorted((rate for rate in STANDARD_RATES if abs(rate / stated - 1) < 0.02), key=lambda r: abs(r - stated))
    rates = [stated, *near] if stated.denominator == 1 else [*near, stated]
    found = next((rate for rate in rates if len(times) > 2 and scatter_s(rate) <= rounding_s), None)
    steps = np.diff(times)[:, None]
    # 2.5 fields are the frames of a part whose pulldown was in the pictures
    errors = steps - np.array([2, 2.5, 3]) * float(FIELD_S)
    are_fields = (np.abs(errors).min(1) <= max(rounding_s, 1e-4)).all()
    is_pulled_down = pulldown and len(times) > 4 and are_fields and scatter_s(FILM) <= FIELD_S + rounding_s
    return found or (FILM if is_pulled_down else None)


def at_constant_rate(
    segments: Sequence[Segment], time_base: Fraction, rate: Fraction
) -> tuple[list[Segment], Fraction]:
    """Return the segments with evenly spaced times from their first one on, and the time base of those."""
    times = sorted(pts for segment in segments for pts in segment.order)
    is_exact = (1 / (rate * time_base)).denominator == 1
    base = time_base if is_exact else Fraction(1, rate.numerator * math.ceil(LEAST_SCALE / rate.numerator))
    first, step = round(times[0] * time_base / base), int(1 / (rate * base))
    even = {pts: first + number * step for number, pts in enumerate(times)}
    result = [replace(segment, order=tuple(even[pts] for pts in segment.order)) for segment in segments]
    last = round(segments[-1].last_duration * time_base / base)
    result[-1] = replace(result[-1], last_duration=step if last < 1.5 * step else last)  # a final still stays
    return result, base


def state_rate(video: VideoStream, template: VideoStream, rate: Fraction) -> None:
    """Put a constant frame rate into the H.264 header of a copy of `template`, in place of the encoder's clock.

    MPEG-TS states a rate nowhere else.
    """
    record = template.codec_context.extradata or b""
    if template.codec_context.name != "h264" or record[:1] != b"\1":
        return
    with suppress(av.FFmpegError):
        BitStreamFilterContext(f"h264_metadata=tick_rate={2 * rate}", template, video)
        # the filter returns start codes, but the packets need the record of ISO 14496-15, which begins with the SPS
        sps = with_fixed_rate((video.codec_context.extradata or b"").split(b"\0\0\0\1")[1], 2 * rate)
        rest = record[8 + int.from_bytes(record[6:8]) :]
        video.codec_context.extradata = record[:6] + len(sps).to_bytes(2) + sps + rest


def with_fixed_rate(sps: bytes, ticks: Fraction) -> bytes:
    """Set fixed_frame_rate_flag, which follows the tick rate (H.264, E.1.1); FFmpeg's filter fails to."""
    payload = sps.replace(b"\0\0\3", b"\0\0")
    timing = f"{ticks.denominator:032b}{ticks.numerator:032b}"
    bits = f"{int.from_bytes(payload):0{8 * len(payload)}b}".replace(timing + "0", timing + "1", 1)
    return re.sub(b"\0\0(?=[\0-\3])", b"\0\0\3", int(bits, 2).to_bytes(len(payload)))
