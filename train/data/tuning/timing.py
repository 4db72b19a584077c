"""Find which frame of a source video shows which of its ground truth, and register the two.

Frames are matched by number, not by time, so a film that PAL has sped up needs no preparation.
"""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray
from osediff_video.options.quoting import quote_argument
from train.data.clips import index_video, read_thumbnails
from train.data.reader import UnusableFileError, blaming, count_frames, read_deep_frames
from train.data.tuning.alignment import (
    CLEAR_GAIN,
    Match,
    blur,
    judge_match,
    measure_mismatch,
    resize_plane,
)
from train.data.tuning.borders import find_picture
from train.data.tuning.geometry import WHOLE, Edges
from train.data.tuning.registration import (
    MismatchError,
    is_blank,
    locate_source,
    make_views,
    overlay_views,
    register_frames,
)
from train.data.tuning.resampling import Registration

MOST_OFFSET_S = 10

SEARCHED_PLACES = (0.5, 0.25, 0.75)
SEARCHED_FRAMES = 32
"""So many good frames are sought in the source, at these shares of the length: the first may be a still picture."""

LEAST_SHARED_FRAMES = 6
SIGNATURE_SIZE = 24, 40
LEAST_LIKENESS = 0.5
OFFSET_PENALTY = 1e-4
"""The correlation of signatures from which frames may be the same. Of equal offsets, the penalty selects the least."""

CHECKED_PLACES = (0.05, 0.3, 0.5, 0.7, 0.95)
NEARBY_FRAMES = 2
"""The offset is then refined and checked at these shares of what both videos show, by so many frames on each side."""

TIMING_PIXELS = 20_000

Signatures = NDArray[np.float32]
"""(T, *SIGNATURE_SIZE)"""


class Guess(NamedTuple):
    """Hold a rough offset. likeness: the correlation there. is_mirrored: the mirrored source agrees much better."""

    offset: int
    likeness: float
    is_mirrored: bool


class Timing(NamedTuple):
    """Hold how two videos belong together: good frame n, one of `frames`, is frame n + offset of the source."""

    registration: Registration
    frames: range
    offset: int
    example: tuple[ImageArray, ImageArray]


class Place(NamedTuple):
    """Hold a good frame, and the source's frames around it by their offsets."""

    high: ImageArray
    lows: dict[int, ImageArray]


def register_videos(high: Path, low: Path) -> Timing:
    """Raise UnusableFileError unless the videos show the same frames, at most `MOST_OFFSET_S` apart."""
    for video in (high, low):
        check_timestamps(video, high)
    causes = []
    tried = set()
    guesses = []
    for place in SEARCHED_PLACES:
        guesses.append(guess := search_offset(high, low, place))
        if guess.offset not in tried and not guess.is_mirrored:
            tried.add(guess.offset)
            try:
                return refine_offset(high, low, guess.offset)
            except MismatchError as error:
                causes.append(error)
    raise UnusableFileError(f"{low}: {explain_failure(high, low, causes, guesses)}", high)


def check_timestamps(video: Path, high: Path) -> None:
    with blaming(video):
        if not index_video(video).is_exact:
            copy = quote_argument(str(video.with_name(f"{video.stem}-copy.mkv")))
            command = f"ffmpeg -fflags +genpts -i {quote_argument(str(video))} -map 0:v:0 -c copy {copy}"
            raise UnusableFileError(f"{video}: has no timestamps to find its frames by; replace it: {command}", high)


def explain_failure(high: Path, low: Path, errors: Sequence[MismatchError], guesses: Sequence[Guess]) -> str:
    if all(guess.is_mirrored for guess in guesses):
        return f"is mirrored against {high}"
    if errors[0].is_certain:
        return f"{errors[0]} {high}"
    is_alike = any(guess.likeness >= LEAST_LIKENESS for guess in guesses)
    high_rate, low_rate = (index_video(video).info.frame_rate for video in (high, low))
    if is_alike and not math.isclose(high_rate, low_rate, rel_tol=0.002):
        rates = f"{float(low_rate):.5g} and {float(high_rate):.5g} fps"
        return f"has another frame rate than {high} ({rates}), and other frames; use copies with the same frames"
    if is_alike:
        return f"is in step with {high} only in parts, as another cut is; cut both to a part that they share"
    return f"shows other pictures than {high}, or starts more than {MOST_OFFSET_S} s apart"


def search_offset(high: Path, low: Path, place: float) -> Guess:
    """Return the offset at which thumbnails around a place agree best."""
    high_length = count_frames(high)
    low_length = count_frames(low)
    reach = math.ceil(MOST_OFFSET_S * index_video(low).info.frame_rate)
    centre = int(place * min(high_length, low_length))
    beyond = max(0, min(high_length - low_length, reach - centre))  # a short source may start after the centre
    sought = range(max(0, centre - SEARCHED_FRAMES // 2), min(high_length, centre + SEARCHED_FRAMES // 2 + beyond))
    searched = range(max(0, sought.start - reach), min(low_length, sought.stop + reach))
    highs = read_signatures(high, sought)
    lows = read_signatures(low, searched)
    shift = searched.start - sought.start
    offset, likeness = match_signatures(highs, lows, shift)
    _, mirrored_likeness = match_signatures(highs, lows[:, :, ::-1], shift)
    return Guess(offset, likeness, is_mirrored=mirrored_likeness > (1 + likeness) / 2)


def match_signatures(highs: Signatures, lows: Signatures, shift: int) -> tuple[int, float]:
    """Return the best offset, and the correlation there. shift: the offset of the first frames."""
    pictures = correlate(highs, lows)
    scores = pictures + correlate(*(np.diff(frames, axis=0, prepend=frames[:1]) for frames in (highs, lows)))
    least = min(LEAST_SHARED_FRAMES, len(highs), len(lows))

    def score(diagonal: int) -> float:
        return float(scores.diagonal(diagonal).mean() - OFFSET_PENALTY * abs(diagonal + shift))

    best = max(range(least - len(highs), len(lows) - least + 1), key=score)
    return best + shift, float(pictures.diagonal(best).mean())


def read_signatures(video: Path, numbers: range) -> Signatures:
    """Return the coarse structure within the borders of each frame."""
    with blaming(video):
        thumbnails = read_thumbnails(video, numbers)
    picture = find_picture(np.max(thumbnails, axis=0))
    reduced = [resize_plane(thumbnail[picture], *SIGNATURE_SIZE) for thumbnail in thumbnails]
    return np.stack([blur(luma, 0.7) - blur(luma, 4) for luma in reduced])


def correlate(highs: Signatures, lows: Signatures) -> NDArray[np.float32]:
    flat = (frames.reshape(len(frames), -1) for frames in (highs, lows))
    first, second = (rows / (np.linalg.norm(rows, axis=1, keepdims=True) + 1) for rows in flat)
    return first @ second.T


def refine_offset(high: Path, low: Path, rough: int) -> Timing:
    """Find the exact offset and the registration together, since motion looks like a shift. Raises MismatchError."""
    offsets = sorted(range(rough - NEARBY_FRAMES, rough + NEARBY_FRAMES + 1), key=lambda offset: abs(offset - rough))
    inner = list_shared_frames(high, low, rough)[NEARBY_FRAMES:-NEARBY_FRAMES]
    if not inner:
        offsets = [rough]
        inner = list_shared_frames(high, low, rough)
    numbers = sorted({inner[int(share * len(inner))] for share in CHECKED_PLACES})
    places = [read_place(high, low, number, offsets) for number in numbers]
    places = [place for place in places if not any(map(is_blank, make_views(place.high, place.lows[rough])))] or places
    offset, edges = choose_offset(places, offsets)
    frames = [(place.high, place.lows[offset]) for place in places]
    registration = register_frames(frames)
    if edges is not None and any(is_out_of_step(place, offset, edges) for place in places):
        raise MismatchError("is out of step with", is_certain=False)
    return Timing(registration, list_shared_frames(high, low, offset), offset, frames[len(frames) // 2])


def list_shared_frames(high: Path, low: Path, offset: int) -> range:
    return range(max(0, -offset), min(count_frames(high), count_frames(low) - offset))


def read_place(high: Path, low: Path, number: int, offsets: Sequence[int]) -> Place:
    (truth,) = read_deep_frames(high, range(number, number + 1))
    sources = read_deep_frames(low, range(number + min(offsets), number + max(offsets) + 1))
    return Place(truth, dict(zip(sorted(offsets), sources, strict=True)))


def choose_offset(places: Sequence[Place], offsets: Sequence[int]) -> tuple[int, Edges | None]:
    """Return the first of the offsets, or a clearly better one, and its edges if the frames agree."""
    chosen: tuple[int, Edges | None] = offsets[0], None
    least = math.inf
    for offset in offsets:
        views = [make_views(place.high, place.lows[offset], TIMING_PIXELS) for place in places]
        match, fit, mismatch = locate_source(views)
        if fit and match != Match.NONE and is_clearly_less(mismatch, least, gain=1.1):
            chosen = offset, fit.edges
            least = mismatch
    return chosen


def is_out_of_step(place: Place, offset: int, edges: Edges) -> bool:
    mismatches = {own: compare_frames(place.high, low, edges) for own, low in place.lows.items()}
    return is_clearly_less(min(mismatches.values()), mismatches[offset])


def is_in_step(highs: NDArray[Any], lows: NDArray[Any]) -> bool:
    """Return whether the middle one of registered frames, (T, H, W, 3), shows the same moment in both."""
    middle = len(highs) // 2
    place = Place(highs[middle], dict(enumerate(lows)))
    views = make_views(place.high, lows[middle], TIMING_PIXELS)
    return judge_match(*overlay_views(*views, WHOLE)) == Match.WHOLE and not is_out_of_step(place, middle, WHOLE)


def compare_frames(high: ImageArray, low: ImageArray, edges: Edges) -> float:
    return measure_mismatch(*overlay_views(*make_views(high, low, TIMING_PIXELS), edges))


def is_clearly_less(mismatch: float, other: float, gain: float = CLEAR_GAIN) -> bool:
    return gain * mismatch + 1e-3 < other
