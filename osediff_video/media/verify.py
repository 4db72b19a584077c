"""Check a finished video: all frames present, each at its time, all audio where it was, and copies as they were."""

from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

from osediff_video.media.accessors import get_stream
from osediff_video.media.audio_check import SOUND_TOLERANCE_S, TrackCheck, check_audio
from osediff_video.media.container import open_container, ticks, video_stream
from osediff_video.media.cut import WHOLE, Cut
from osediff_video.media.payload import PayloadDigest, Payloads, is_content, numbered
from osediff_video.media.stream_plan import StreamPlan
from osediff_video.types import Jump

MATROSKA_TICK_S = Fraction(1, 1000)
TRANSPORT_TICK_S = Fraction(1, 90000)

IMAGES = ("video", 0)
"""The upscaled video is the first that is written."""


@dataclass(frozen=True)
class Verification:
    """Report how a written video compares with what it should be.

    frames_expected, frames_found: number of frames.
    largest_error_s: largest timestamp error of a frame.
    tolerance_s: largest error that counts as rounding.
    shift_s: by which the container moved all streams alike (Matroska when audio starts before zero, MPEG-TS always).
    sound_error_s: how far the worst track has moved against the first frame; None without comparable audio.
    sound_tolerance_s: largest such change that is none.
    same_images: the encoded images are those that were written.
    changed: copied streams that hold other packets than the source.
    differences: how it differs from the source in aspect ratio, colour description, times, levels or amount of audio.
    """

    frames_expected: int
    frames_found: int
    largest_error_s: Fraction
    tolerance_s: Fraction
    shift_s: Fraction
    sound_error_s: Fraction | None = None
    same_images: bool = True
    changed: tuple[str, ...] = ()
    sound_tolerance_s: Fraction = SOUND_TOLERANCE_S
    differences: tuple[str, ...] = ()

    @property
    def ok(self) -> bool:
        times = self.frames_expected == self.frames_found and self.largest_error_s <= self.tolerance_s
        audio = self.sound_error_s is None or abs(self.sound_error_s) <= self.sound_tolerance_s
        return times and audio and self.same_images and not self.changed and not self.differences

    def __str__(self) -> str:
        shift = f", all streams delayed alike by {float(self.shift_s) * 1000:.0f} ms" if self.shift_s else ""
        audio = "" if self.sound_error_s is None else f", audio offset {float(self.sound_error_s) * 1000:.3f} ms"
        changed = f", {' and '.join(self.changed)} not as in the source" if self.changed else ""
        verdict = "verified" if self.ok else "verification FAILED"
        return (
            f"{verdict}: {self.frames_found} of {self.frames_expected} frames, "
            f"largest timestamp error {float(self.largest_error_s) * 1000:.3f} ms{audio}{shift}"
            f"{'' if self.same_images else ', the encoded frames differ from the finished segments'}"
            f"{changed}{''.join(f', {difference}' for difference in self.differences)}"
        )


def verify(
    source: Path,
    time_base: Fraction,
    target: Path,
    expected_pts: Sequence[int],
    streams: Sequence[StreamPlan] = (),
    cut: Cut = WHOLE,
    payloads: Payloads | None = None,
    jumps: Sequence[Jump] = (),
) -> Verification:
    """Compare the presentation times in `target` with `expected_pts`, of the frames written, in `time_base`.

    streams: what became of those of `source`. payloads: digests of the encoded images and of the copied streams that
    must be there, see `PayloadDigest`. jumps: of the source's times. Decodes only converted audio. Raises MediaError.
    """
    with open_container(target, packets_only=True) as container:
        stream = video_stream(container, target)
        base = ticks(stream)
        compared = numbered(container.streams, range(len(container.streams))) if payloads else {}
        digests = {index: PayloadDigest(container.streams[index]) for index in compared}
        found, filled = [], set()
        for packet in container.demux([s for s in container.streams if s is stream or s.index in digests]):
            index = get_stream(packet).index
            if packet.size and index == stream.index and packet.pts is not None:
                found.append(packet.pts * base)
            if packet.size and index in digests:
                digests[index].update(packet)
            if is_content(packet):
                filled.add(index)
        found.sort()
        names = numbered(container.streams, filled & digests.keys())
        held = {name: digests[index].hexdigest() for index, name in names.items()}
        kind = container.format.name
    moves = "matroska" in kind or "mpegts" in kind
    tolerance = MATROSKA_TICK_S if "matroska" in kind else TRANSPORT_TICK_S if "mpegts" in kind else Fraction(0)
    if not moves and (time_base / base).denominator > 1:
        tolerance = base  # MP4 counts a still that lasts for long in coarser units
    expected = [pts * time_base for pts in expected_pts]
    pairs = list(zip(found, expected, strict=False))
    # Matroska knows no negative times: its muxer moves all streams together, to the millisecond
    shift = _shift(pairs, tolerance) if moves else Fraction(0)
    error = max((abs(f - e - shift) for f, e in pairs), default=Fraction(0))
    tracks = []
    if found and expected:
        moved_s = found[0] - expected[0] - cut.shift_result(time_base) * time_base
        tracks = check_audio(source, target, streams, cut, jumps, moved_s)
    measured = (track for track in tracks if track.offset_s is not None)
    worst = max(measured, key=lambda track: track.excess_s, default=TrackCheck(-1, None, SOUND_TOLERANCE_S, None))
    audio_error = worst.offset_s
    if audio_error is not None and abs(audio_error) <= tolerance:
        audio_error = Fraction(0)  # both times are rounded by the container
    differences = tuple(track.difference for track in tracks if track.difference)
    wrong = [name for name, payload in (payloads or {}).items() if held.get(name) != payload]
    changed = tuple(f"{kind} {number + 1}" for kind, number in wrong if (kind, number) != IMAGES)
    times = len(expected), len(found), error, tolerance, shift
    return Verification(*times, audio_error, IMAGES not in wrong, changed, worst.tolerance_s, differences)


def _shift(pairs: Sequence[tuple[Fraction, Fraction]], tolerance: Fraction) -> Fraction:
    """Return the common delay of all frames, 0 where it is no more than a container's rounding."""
    if not pairs:
        return Fraction(0)
    middle = sorted(found - expected for found, expected in pairs)[len(pairs) // 2]
    return middle if abs(middle) > tolerance / 2 else Fraction(0)
