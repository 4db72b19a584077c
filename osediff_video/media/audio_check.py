"""Compare every audio track of a result with its source, by its start and by its amount."""

from collections.abc import Sequence
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

from osediff_video.media.audio_amount import MARGIN_S, Amount, TrackMeter, measure_tracks
from osediff_video.media.audio_offset import audio_offset, find_first_played, part_offset
from osediff_video.media.container import Reader, demux_over_damage, open_container, readable_packets
from osediff_video.media.cut import Cut
from osediff_video.media.stream_plan import StreamPlan
from osediff_video.types import Jump

SOUND_TOLERANCE_S = Fraction(3, 2000)
"""Containers that count milliseconds round a time on both ways, audio and first frame."""

HEARD_TOLERANCE_S = Fraction(1, 200)
"""Audio that was encoded anew or trimmed is compared by correlation; a listener notices ten times as much."""

SHORTER_S, LONGER_S = 0.05, 0.25
"""Encoders begin and end with whole frames, and decoders drop some of that."""


class TrackCheck(NamedTuple):
    """Report on one track.

    stream: its index in the source.
    offset_s: how much later it lies against the frames; None if that cannot be measured.
    difference: a phrase on a wrong amount or start.
    """

    stream: int
    offset_s: Fraction | None
    tolerance_s: Fraction
    difference: str | None

    @property
    def excess_s(self) -> Fraction:
        return -self.tolerance_s if self.offset_s is None else abs(self.offset_s) - self.tolerance_s


def check_audio(
    source: Path,
    target: Path,
    streams: Sequence[StreamPlan],
    cut: Cut,
    jumps: Sequence[Jump],
    moved_s: Fraction,
    read: Reader = readable_packets,
) -> list[TrackCheck]:
    """Return a report on each track that `target` should hold. Raises MediaError.

    moved_s: by which the frames were moved, after slow motion. read: gives what was written of the source.
    """
    plans = [plan for plan in streams if plan.kind == "audio" and plan.action in ("copy", "convert")]
    if not plans:
        return []
    expected = measure_tracks(source, {plan.index: plan.action == "copy" for plan in plans}, cut, jumps, read)
    places = pair_tracks(target, expected)
    is_copied = {places[plan.index]: plan.action == "copy" for plan in plans if plan.index in places}
    held = measure_tracks(target, is_copied, read=demux_over_damage, is_source=False)
    checks = []
    for number, plan in enumerate(plans, 1):
        place, meter = places.get(plan.index), expected[plan.index]
        found = Amount() if place is None else held[place].most
        is_exact = plan.action == "copy" and not cut.is_part
        offset_s = None
        if is_exact and found.begin_s is not None and meter.most.begin_s is not None:
            offset_s = found.begin_s - meter.most.begin_s - moved_s
        elif found.size and cut.slowdown == 1:  # stretched audio has another waveform
            offset_s = audio_moved(source, target, plan, moved_s, cut, place)
        difference = compare_amount(found, meter, plan, cut) or compare_start(found, meter, cut, moved_s)
        if plan.action == "copy" and found.size and not difference:
            played_s = find_first_played(target, place)
            difference = compare_played(played_s, find_first_played(source, plan.index), meter, moved_s)
        tolerance_s = SOUND_TOLERANCE_S if is_exact else HEARD_TOLERANCE_S
        checks.append(TrackCheck(plan.index, offset_s, tolerance_s, difference and f"audio {number} {difference}"))
    return checks


def pair_tracks(target: Path, expected: dict[int, TrackMeter]) -> dict[int, int]:
    """Return the index in `target` of each track of the source. MP4 has none for an empty one."""
    with open_container(target, packets_only=True) as container:
        places = [stream.index for stream in container.streams.audio]
    fullest = sorted(expected, key=lambda index: (-expected[index].least.size, -expected[index].most.size))
    return dict(zip(sorted(fullest[: len(places)]), places, strict=False))


def audio_moved(
    source: Path, target: Path, audio: StreamPlan, moved_s: Fraction, cut: Cut, place: int | None = None
) -> Fraction | None:
    """Return by how much a track is heard later against the frames. place: its index in `target`, or the first."""
    if cut.is_part:
        return part_offset(source, audio.index, target, moved_s, HEARD_TOLERANCE_S, cut.start_s, place)
    return audio_offset(source, audio.index, target, moved_s, SOUND_TOLERANCE_S, place)


def compare_amount(found: Amount, expected: TrackMeter, plan: StreamPlan, cut: Cut) -> str | None:
    least, most = expected.least.size, expected.most.size
    due = least if found.size < least else most
    if plan.action == "copy":
        return None if least <= found.size <= most else f"holds {found.size} bytes instead of {due}"
    if least - SHORTER_S <= found.size / cut.slowdown <= most + LONGER_S:
        return None
    return f"lasts {found.size:.2f} s instead of {due * cut.slowdown:.2f} s"


def compare_start(found: Amount, expected: TrackMeter, cut: Cut, moved_s: Fraction) -> str | None:
    """Return a phrase on a start that is far off, which correlation cannot tell of silent or stretched audio."""
    earliest_s, latest_s = expected.most.begin_s, expected.least.begin_s
    if found.begin_s is None or earliest_s is None or latest_s is None:
        return None
    if earliest_s - MARGIN_S <= (found.begin_s - moved_s) / cut.slowdown <= latest_s + MARGIN_S:
        return None
    return f"begins at {float(found.begin_s):.2f} s instead of {float(latest_s * cut.slowdown + moved_s):.2f} s"


def compare_played(
    played_s: Fraction | None, source_played_s: Fraction | None, expected: TrackMeter, moved_s: Fraction
) -> str | None:
    """Return a phrase on copied packets that players skip, because the result declares them the encoder's priming."""
    if played_s is None or source_played_s is None or expected.least.begin_s is None:
        return None
    skipped_s = played_s - moved_s - max(source_played_s, expected.least.begin_s)
    return f"is played without its first {float(skipped_s):.2f} s" if skipped_s > SHORTER_S else None
