"""Measure the audio offset between two files by cross-correlation, which sees through encoder delay."""

import itertools
from collections.abc import Iterable, Iterator
from contextlib import suppress
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
from av.audio.resampler import AudioResampler
from av.audio.stream import AudioStream
from av.container import InputContainer
from av.packet import Packet
from numpy.typing import NDArray

from osediff_video.media.container import open_container, readable_packets
from osediff_video.media.reading.audio_decoder import AudioDecoder, describe_form
from osediff_video.media.reading.steady_clock import SteadyClock

SAMPLE_RATE = 8000
"""In Hz: offsets are resolved to an eighth of a millisecond."""

LENGTH_S, BEFORE_S, FARTHEST_S = 4, Fraction(1, 2), 120
"""Length of the excerpt, its lead before the end of the first silence, and how far that end is looked for."""

SEEK_MARGIN_S = 2

SILENCE = 0.01
"""Threshold, as a fraction of full scale."""

MAX_LAG = SAMPLE_RATE
NEAR_PEAK = 0.95
"""Fraction of the peak that counts as a match too: a steady tone correlates with itself a period later."""

MIN_CORRELATION = 0.5

ROUNDING_S = Fraction(3, 2000)
"""By how much Matroska's milliseconds move a frame."""

Piece = tuple[Fraction, NDArray[np.float32]]
"""Mono samples, and the time of the first one in seconds."""


def audio_offset(
    source: Path, index: int | None, target: Path, moved_s: Fraction, tolerance_s: Fraction, place: int | None = None
) -> Fraction | None:
    """Return by how many seconds the audio of `target` lags that of `source`, beyond the intended `moved_s`.

    index, place: of the stream in `source` and in `target`; None is the first. Returns None for silent or uncorrelated
    audio.
    """
    begin_s = first_audible(source, index)
    if begin_s is None:
        return None
    before = excerpt(source, index, begin_s - BEFORE_S)
    offset_s = lag(before, excerpt(target, place, begin_s - BEFORE_S + moved_s), tolerance_s)
    return offset_s and beyond_strays(offset_s, stamped_samples(source, index), begin_s)


def part_offset(
    source: Path,
    index: int,
    target: Path,
    moved_s: Fraction,
    tolerance_s: Fraction,
    start_s: Fraction | None = None,
    place: int | None = None,
) -> Fraction | None:
    """Return the same for a `target` that holds a part of `source`, by the first audio of that part.

    start_s: where the part begins in the source; None is its beginning.
    """
    begin_s = first_audible(target, place)
    if begin_s is None:
        return None
    from_s = None if start_s is None else start_s - SEEK_MARGIN_S
    before, after = excerpt(source, index, begin_s - moved_s, from_s), excerpt(target, place, begin_s)
    before[len(np.trim_zeros(after, "b")) :] = 0
    offset_s = lag(before, after, tolerance_s)
    return offset_s and beyond_strays(offset_s, stamped_samples(source, index, from_s), begin_s - moved_s)


def beyond_strays(offset_s: Fraction, pieces: Iterable[Piece], begin_s: Fraction) -> Fraction:
    """Return what is left of an offset beyond the range in which the source's timestamps stray from its samples.

    Those of phones and screen recorders stray by several milliseconds, and those of browsers by a hundred. A player
    may begin at any of them.
    """
    stamped = list(itertools.takewhile(lambda piece: piece[0] <= begin_s + LENGTH_S, pieces))
    strays = [stamp_s - time_s for (stamp_s, _), (time_s, _) in zip(stamped, gapless(stamped), strict=True)]
    range_s = max(strays, default=Fraction(0)) - min(strays, default=Fraction(0))
    return offset_s if range_s <= ROUNDING_S else offset_s - max(-range_s, min(offset_s, range_s))


def find_first_played(path: Path, index: int | None) -> Fraction | None:
    """Return the time of the first sample that a decoder does not skip; None if it gives none."""
    return next((time_s for time_s, _ in stamped_samples(path, index)), None)


def first_audible(path: Path, index: int | None) -> Fraction | None:
    pieces = gapless(stamped_samples(path, index))
    return next((time_s for time_s, samples in pieces if np.abs(samples).max() > SILENCE), None)


def lag(before: NDArray[np.float32], after: NDArray[np.float32], tolerance_s: Fraction) -> Fraction | None:
    """Return by how many seconds the second excerpt lags the first; None where they are not alike."""
    is_compared = ~np.logical_or.accumulate(np.isnan(before + after))
    before = np.where(is_compared, before, 0)
    after = np.where(is_compared, after, 0)
    correlation = np.fft.irfft(np.fft.rfft(after, 2 * len(after)) * np.conj(np.fft.rfft(before, 2 * len(before))))
    correlation = np.concatenate([correlation[-MAX_LAG:], correlation[: MAX_LAG + 1]])  # lags from -1 s to 1 s
    best = int(correlation.argmax())
    if correlation[best] <= MIN_CORRELATION * np.linalg.norm(before) * np.linalg.norm(after):
        return None
    near = round(tolerance_s * SAMPLE_RATE)
    close = MAX_LAG - near + int(correlation[MAX_LAG - near : MAX_LAG + near + 1].argmax())
    return Fraction((close if correlation[close] >= NEAR_PEAK * correlation[best] else best) - MAX_LAG, SAMPLE_RATE)


def excerpt(path: Path, index: int | None, begin_s: Fraction, from_s: Fraction | None = None) -> NDArray[np.float32]:
    """Return the samples from `begin_s` on, with silence where there are none. from_s: where to seek to."""
    result = np.zeros(LENGTH_S * SAMPLE_RATE, np.float32)
    for time_s, samples in gapless(stamped_samples(path, index, from_s)):
        at = round((time_s - begin_s) * SAMPLE_RATE)
        if at >= len(result):
            break
        part = samples[max(0, -at) : len(result) - at]
        result[max(0, at) : max(0, at) + len(part)] = part
    return result


def audio_stream(container: InputContainer, index: int | None) -> AudioStream | None:
    """Return the stream of this index, or the first audio stream."""
    return next((s for s in container.streams.audio if index in (None, s.index) and s.codec_context is not None), None)


def gapless(pieces: Iterable[Piece]) -> Iterator[Piece]:
    """Yield the pieces at the times at which they are played: each follows the one before, unless there is a gap."""
    clock = SteadyClock[NDArray[np.float32]](SAMPLE_RATE)
    settled = (
        one for stamp_s, samples in pieces for one in clock.add(round(stamp_s * SAMPLE_RATE), len(samples), samples)
    )
    for time, samples in itertools.chain(settled, clock.flush()):
        yield Fraction(time, SAMPLE_RATE), samples


def stamped_samples(path: Path, index: int | None, from_s: Fraction | None = None) -> Iterator[Piece]:
    """Yield the audio downmixed to mono, each frame with its timestamp; damaged packets are skipped."""
    with open_container(path) as container:
        stream = audio_stream(container, index)
        first_s = Fraction(container.start_time or 0, 1_000_000)
        if from_s is not None and from_s > first_s:
            first_s = from_s
            with suppress(av.FFmpegError):  # then it is read from the beginning
                container.seek(round(from_s * 1_000_000))
        for time_s, samples in downmix(readable_packets(container, [stream])) if stream else ():
            if time_s > FARTHEST_S + first_s:
                return
            yield time_s, samples


def downmix(packets: Iterable[Packet]) -> Iterator[Piece]:
    """Yield mono pieces; NaN after a change of form, where joined recordings overlap and are checked apart."""
    decoder = AudioDecoder()
    frames = (frame for packet in packets for frame in decoder.decode(packet))
    for changes, (_, run) in enumerate(itertools.groupby(frames, describe_form)):
        resampler = AudioResampler("flt", "mono", SAMPLE_RATE, threads=1)  # which takes frames of one form only
        for frame in run:
            with suppress(av.FFmpegError, ValueError):
                for piece in resampler.resample(frame):
                    if piece is not None and piece.pts is not None and piece.time_base is not None:
                        samples = piece.to_ndarray()[0]
                        yield (
                            piece.pts * piece.time_base,
                            np.full_like(samples, np.nan) if changes else samples,
                        )
