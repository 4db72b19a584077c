"""Compare what a viewer gets from a finished video with its source: shape, colour description, times and levels.

Both files are read anew, and the source without deinterlacing, so that a fault of ours is not on both sides.
"""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction

import numpy as np

from osediff_video.media.reading.packet_times import PacketTimes
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.levels import SAMPLED, cells_for, levels, saturation
from osediff_video.media.writing.segment import Segment
from osediff_video.media.yuv import sampling_of
from osediff_video.types import Frame, Source, VideoInfo
from osediff_video.types.color import BT2020, HLG, PQ, RGB, SRGB, UNSAID

ASPECT_TOLERANCE = 0.015
TIME_TOLERANCE_S = Fraction(1, 10)
"""A frame has the time of a packet, but the last packet may be a second field or a picture that is not shown."""

LEVEL_TOLERANCE = 3.0
"""In 8-bit code values, beyond what the model changed on purpose, for an encoder at CRF 23 or better."""

MANY_SEGMENTS = 8
"""From here on levels are compared at three places, not only at the start."""


def tag_differences(source: VideoInfo, result: VideoInfo) -> Iterator[str]:
    """Yield a phrase for each difference in aspect ratio and colour description."""
    before, after = source.display_aspect, result.display_aspect
    if source.view_aspect and result.view_aspect:
        before, after = source.view_aspect, result.view_aspect
    if abs(after / before - 1) > ASPECT_TOLERANCE:
        yield f"display aspect ratio {float(after):.3f} instead of {float(before):.3f}"
    for name, needed in (("primaries", (BT2020,)), ("transfer", (PQ, HLG))):
        was, now = getattr(source.color, name), getattr(result.color, name)
        is_free = was in (0, UNSAID, 3) or (name, source.color.matrix, was) == ("transfer", RGB, SRGB)
        if was != now and not is_free and (now != UNSAID or was in needed):
            yield f"colour {name} {now} instead of {was} (ITU-T H.273)"


def time_differences(
    source: VideoSource, stored: PacketTimes, segments: Sequence[Segment], is_whole: bool, is_retimed: bool = False
) -> Iterator[str]:
    """Yield a phrase if frames are not shown at the source's times; nothing for a source without a continuous clock.

    is_whole: the source was read to its end. is_retimed: frames have times of their own; only the end is compared.
    """
    if stored.untimed or stored.restarts or not stored.packets:
        return
    known = np.sort(stored.packets)
    times = np.array(sorted(pts for segment in segments for pts in segment.order)) * float(source.info.time_base)
    after = np.searchsorted(known, times)
    distance = np.minimum(*(np.abs(known[np.clip(index, 0, len(known) - 1)] - times) for index in (after - 1, after)))
    tolerance_s = reach_s(source) if source.deinterlace or is_retimed else TIME_TOLERANCE_S
    if distance.max() > tolerance_s and not is_retimed:
        at_s = times[distance.argmax()] - float(source.info.begins_s)
        yield f"the frame at {at_s:.2f} s is {distance.max():.2f} s from any frame of the source"
    elif is_whole and known[-1] - times[-1] > tolerance_s:
        yield f"the last frame comes {known[-1] - times[-1]:.2f} s earlier than in the source"


def reach_s(source: VideoSource) -> Fraction:
    """Return how far from a frame of the source one that is made of it may lie."""
    return (4 if source.deinterlace else 2) / source.info.frame_rate


def level_differences(
    source: Source,
    result: VideoInfo,
    segments: Sequence[Segment],
    encoder: EncoderPlan,
    moved_s: Fraction,
    segment_frames: int,
    slowdown: Fraction = Fraction(1),
) -> Iterator[str]:
    """Yield a phrase for the first place whose frames differ in luma or chroma.

    segments: with the encoder's times. moved_s: result's clock - source's. segment_frames: of the source.
    """
    if sampling_of(encoder.pix_fmt) is None:  # grey of a coloured source has no right luma in another matrix
        return
    if encoder.is_tone_mapped:  # a segment's change by the model was measured in HDR
        return
    count, base = len(segments), source.info.time_base * slowdown
    unslowed = replace(encoder, rate=encoder.rate * slowdown)
    for index in (0,) if count < MANY_SEGMENTS else (count // 4, count // 2, 3 * count // 4):
        segment, position = segments[index], index * segment_frames
        if segment.change is None:  # made by an earlier release
            continue
        times = [round(pts * encoder.time_base / base) for pts in sorted(segment.order)[: SAMPLED[-1] + 1]]
        start_s = min(segment.order) * encoder.time_base + moved_s - Fraction(1, 1000) if index else None
        shown = itertools.compress(
            zip(times, VideoSource(result, start_s=start_s).frames(), strict=False),
            (number in SAMPLED for number in range(len(times))),
        )
        if phrase := compare_cell_means(source, source_frames(source, position, times), list(shown), segment, unslowed):
            yield f"{phrase} at {float(source.info.since_start(times[0])):.2f} s"
            return


def source_frames(source: Source, position: int, times: Sequence[int]) -> Iterator[Frame]:
    """Yield the frames of the source around these times, of which the first is frame number `position`."""
    if not isinstance(source, VideoSource):
        return itertools.islice(source.frames(position), len(times))
    start_s, end_s = (pts * source.info.time_base for pts in (times[0], times[-1]))
    reach = reach_s(source)
    return VideoSource(source.info, start_s=start_s - reach, end_s=end_s + reach, starts_on_screen=True).frames()


def compare_cell_means(
    source: Source, before: Iterator[Frame], after: list[tuple[int, Frame]], segment: Segment, encoder: EncoderPlan
) -> str | None:
    """Return how most of the frames `after` leave the range of the source's frames and fields near their times."""
    info = source.info
    cells = cells_for(info.height, info.width)
    reach = 0.0 if encoder.rate == info.frame_rate else float(2 / (info.frame_rate * info.time_base))
    fields = [slice(None)]
    if isinstance(source, VideoSource):
        reach = float(reach_s(source) / info.time_base)
        fields += [slice(0, None, 2), slice(1, None, 2)] if source.deinterlace and info.height > 8 else []
    known = []
    is_grey = segment.is_grey
    needed = (frame for frame in before if any(abs(frame.pts - pts) <= reach for pts, _ in after))
    for frame in map(encoder.convert_frame, needed):
        seen = Frame(frame.image) if encoder.color.matrix == RGB else frame
        known += [(frame.pts, levels(seen, cells, rows)) for rows in fields]
        if frame.planes is None and sampling_of(encoder.pix_fmt):  # subsampling moves chroma between small cells
            known.append((frame.pts, levels(Frame(planes=encoder.convert_to_planes(frame)), cells)))
        is_grey = is_grey and saturation(frame) == 0
    errors = []
    for pts, frame in after:
        if near := [values for time, values in known if abs(time - pts) <= reach]:
            found = levels(frame, cells)
            lowest, highest = np.min(near, axis=0), np.max(near, axis=0)
            excess = found - np.clip(found, lowest, highest)
            errors.append(np.abs(excess).mean(axis=0))
    if not errors:
        return None
    luma, *chroma = np.median(errors, axis=0) - (segment.change or 0)
    if luma > level_tolerance(encoder):
        return f"luma off by {luma:.0f} code values"
    if max(chroma) > level_tolerance(encoder):
        return f"chroma off by {max(chroma):.0f} code values"
    if is_grey and max(saturation(frame) for _, frame in after) > level_tolerance(encoder):
        return "colour in black-and-white video"
    return None


def level_tolerance(encoder: EncoderPlan) -> float:
    """Return the tolerance, which doubles with every 6 steps of CRF or QP; a bit rate is taken for a low quality."""
    options = dict(encoder.options)
    quality = next((options[name] for name in ("crf", "qp", "cq") if name in options), "41" if "b" in options else "0")
    try:
        return float(LEVEL_TOLERANCE * 2 ** (max(0, float(quality) - 23) / 6))
    except ValueError:
        return LEVEL_TOLERANCE
