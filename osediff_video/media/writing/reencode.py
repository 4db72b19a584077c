"""Encode the segments of a job again, as one stream: for a bitrate, or where they cannot share a header."""

import gc
import itertools
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from image_core.errors import MediaError, OutputError
from osediff_video.media.container import open_container
from osediff_video.media.probe import probe
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.encoder_check import HIGHEST_BITRATE, TWO_PASSES, try_encoder
from osediff_video.media.writing.segment import Segment, SegmentWriter
from osediff_video.types.geometry import UPRIGHT, Orientation

STATISTICS = "statistics"
"""Name of the file between two passes."""

CLOSE, PROMISED, MOST_ATTEMPTS = 0.06, 0.1, 4
"""A bitrate that misses by more than the first share is corrected; by more than the second, it is reported."""

PassProgress = Callable[[int, int], None]
"""Called with the number of a pass, from 1, and the frames that it has encoded."""


def reencode(
    segments: Sequence[Segment], folder: Path, plan: EncoderPlan, into: Path, progress: PassProgress
) -> tuple[Segment, list[str]]:
    """Write the frames of the segments in `folder` as segment 0 of `into`; return it, and what to say of its bitrate.

    Raises OutputError or MediaError.
    """
    wanted, passes = plan.bitrate, itertools.count(1)

    def encoded(**more: str) -> Segment:
        whole = encode(segments, folder, with_options(plan, more), into, partial(progress, next(passes)))
        gc.collect()  # an encoder writes its statistics when it is freed
        return whole

    if wanted is None:
        return encoded(), []
    second: dict[str, str] = {}
    if plan.codec in TWO_PASSES:
        statistics, flags = {TWO_PASSES[plan.codec]: str(into / STATISTICS)}, dict(plan.options).get("flags", "")
        encoded(**statistics, flags=f"{flags}+pass1")
        second = statistics | {"flags": f"{flags}+pass2"}
        if not opens(with_options(plan, second)):
            second = {}  # a second pass refuses a rate that it cannot reach; a single pass comes as close as it can
    whole, found = corrected(lambda bits: encoded(**second, b=str(bits)), wanted, into, plan)
    for path in into.glob(f"{STATISTICS}*"):  # makes room for the result
        with suppress(OSError):
            path.unlink()
    why = "the picture needs no more" if found < wanted else "the encoder goes no lower"
    missed = f"the video has {found / 1000:.0f} kbit/s instead of {wanted / 1000:.0f}: {why}"
    return whole, [missed] if abs(found / wanted - 1) > PROMISED else []


def corrected(encoded: Callable[[int], Segment], wanted: int, into: Path, plan: EncoderPlan) -> tuple[Segment, float]:
    """Encode at a bitrate, and again while it is missed; return the last attempt that succeeded, and its bitrate."""
    whole = encoded(wanted)
    asked, before, found = float(wanted), 0.0, bitrate_of(whole, into, plan)
    for _ in range(MOST_ATTEMPTS - 1):
        asked *= min(max(wanted / found, 0.5), 2)
        is_at_limit = abs(found - before) < 0.01 * found or asked > HIGHEST_BITRATE.get(plan.codec, asked)
        if abs(found / wanted - 1) <= CLOSE or is_at_limit:
            break
        try:
            whole = encoded(round(asked))
        except OutputError:  # the encoder refuses the corrected rate, or the disk is full
            if not whole.is_intact(into):
                raise
            break
        before, found = found, bitrate_of(whole, into, plan)
    return whole, found


def with_options(plan: EncoderPlan, options: Mapping[str, str]) -> EncoderPlan:
    """Return the plan of one pass of the final encode."""
    return replace(plan, options=tuple({**dict(plan.options), **options}.items()), bitrate=None)


def opens(plan: EncoderPlan) -> bool:
    """Return whether the encoder accepts its settings."""
    try:
        try_encoder(plan, "matroska")
    except OutputError:
        return False
    return True


def encode(
    segments: Sequence[Segment],
    folder: Path,
    plan: EncoderPlan,
    into: Path,
    progress: Callable[[int], None],
    orientation: Orientation = UPRIGHT,
) -> Segment:
    """Make one pass over all frames, and rotate them. progress: called with the number of those that are encoded."""
    writer = SegmentWriter(into, 0, replace(plan, source_color=None))  # the segments are converted already
    try:
        times = sorted(pts for segment in segments for pts in segment.order)
        ends = dict(zip(times, [*times[1:], times[-1] + segments[-1].last_duration], strict=True))
        for segment in segments:
            count = writer.count
            info = replace(probe(segment.file(folder)), orientation=orientation, width=plan.width, height=plan.height)
            frames = VideoSource(info).frames()
            for pts, frame in zip(sorted(segment.order), frames, strict=False):
                writer.write(replace(frame, pts=pts, duration=ends[pts] - pts))
                progress(writer.count)
            if writer.count - count != len(segment.order):
                raise MediaError(f"{segment.file(folder)}: not all of its frames decode; remove it and run again")
        return writer.finish()
    except BaseException:
        writer.discard()
        raise


def bitrate_of(segment: Segment, folder: Path, plan: EncoderPlan) -> float:
    """Return the bits a second of the encoded frames, without what Matroska adds."""
    with open_container(segment.file(folder), packets_only=True) as container:
        size = sum(packet.size for packet in container.demux(video=0))
    return 8 * size / float((max(segment.order) - min(segment.order) + max(1, segment.last_duration)) * plan.time_base)
