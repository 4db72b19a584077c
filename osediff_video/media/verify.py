"""Check a finished video: all frames present, each at its time, audio where it was, and copies as they were."""

from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

from osediff_video.media.accessors import get_stream
from osediff_video.media.audio_offset import audio_offset, audio_stream, part_offset
from osediff_video.media.container import open_container, readable_packets, ticks, video_stream
from osediff_video.media.cut import WHOLE, Cut
from osediff_video.media.payload import PayloadDigest, Payloads, is_content, numbered
from osediff_video.media.reading.edits import Edits
from osediff_video.media.stream_plan import StreamPlan

MATROSKA_TICK_S = Fraction(1, 1000)
TRANSPORT_TICK_S = Fraction(1, 90000)
SOUND_TOLERANCE_S = Fraction(3, 2000)
"""Containers that count milliseconds round a time on both ways, audio and first frame."""

HEARD_TOLERANCE_S = Fraction(1, 200)
"""Audio that was encoded anew or trimmed is compared by correlation; a listener notices ten times as much."""

IMAGES = ("video", 0)
"""The upscaled video is the first that is written."""


@dataclass(frozen=True)
class Verification:
    """Report how a written video compares with what it should be.

    frames_expected, frames_found: number of frames.
    largest_error_s: largest timestamp error of a frame.
    tolerance_s: largest error that counts as rounding.
    shift_s: by which the container moved all streams alike (Matroska when audio starts before zero, MPEG-TS always).
    sound_error_s: change of the time of the same audio against the first frame; None without comparable audio.
    sound_tolerance_s: largest such change that is none.
    same_images: the encoded images are those that were written.
    changed: copied streams that hold other packets than the source.
    differences: how the picture differs from the source in aspect ratio, colour description, times or levels.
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
) -> Verification:
    """Compare the presentation times in `target` with `expected_pts`, of the frames written, in `time_base`.

    streams: what became of those of `source`. payloads: digests of the encoded images and of the copied streams that
    must be there, see `PayloadDigest`. Reads packets, decodes little. Raises MediaError when a file does not open.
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
    audio = next((s for s in streams if s.kind == "audio" and s.action in ("copy", "convert")), None)
    audio_error = None
    if audio is not None and found and expected and cut.slowdown == 1:  # stretched audio has another waveform
        moved_s = found[0] - expected[0] - cut.shift(time_base) * time_base
        audio_error = audio_moved(source, target, audio, moved_s, cut)
        if audio_error is not None and abs(audio_error) <= tolerance:
            audio_error = Fraction(0)  # both times are rounded by the container
    is_heard = audio is not None and (audio.action == "convert" or cut.is_part)
    audio_tolerance = HEARD_TOLERANCE_S if is_heard else SOUND_TOLERANCE_S
    wrong = [name for name, payload in (payloads or {}).items() if held.get(name) != payload]
    changed = tuple(f"{kind} {number + 1}" for kind, number in wrong if (kind, number) != IMAGES)
    times = len(expected), len(found), error, tolerance, shift
    return Verification(*times, audio_error, IMAGES not in wrong, changed, audio_tolerance)


def audio_moved(source: Path, target: Path, audio: StreamPlan, moved_s: Fraction, cut: Cut = WHOLE) -> Fraction | None:
    """Return by how many seconds the audio came to lie later against the images, which moved by `moved_s`."""
    if cut.is_part:
        return part_offset(source, audio.index, target, moved_s, HEARD_TOLERANCE_S, cut.start_s)
    if audio.action == "convert":
        return audio_offset(source, audio.index, target, moved_s, SOUND_TOLERANCE_S)
    before, after = copied_audio(source, audio.index), copied_audio(target, None)
    return None if before is None or after is None else after - before - moved_s


def copied_audio(path: Path, index: int | None) -> Fraction | None:
    """Return the time of the first packet in seconds: the same in source and copy, whatever players skip of it."""
    edits = Edits()
    with open_container(path, packets_only=True) as container:
        stream = audio_stream(container, index)
        for packet in () if stream is None else readable_packets(container, [stream]):
            for first in edits.kept(packet) if packet.size and packet.pts is not None else ():
                return None if first.pts is None else first.pts * first.time_base
    return None


def _shift(pairs: Sequence[tuple[Fraction, Fraction]], tolerance: Fraction) -> Fraction:
    """Return the common delay of all frames, 0 where it is no more than a container's rounding."""
    if not pairs:
        return Fraction(0)
    middle = sorted(found - expected for found, expected in pairs)[len(pairs) // 2]
    return middle if abs(middle) > tolerance / 2 else Fraction(0)
