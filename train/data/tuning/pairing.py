"""Register each good file with its partner in `data.low`, choose the scale, and name the pairs that cannot be used."""

import functools
import logging
import statistics
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import numpy as np

from image_core.errors import RecipeError
from image_core.images import ImageArray
from osediff_video.files.suffixes import is_video
from train.data.reader import MOST_BAD_SHARE, Reader, UnusableFileError, count_frames, read_deep_image
from train.data.tuning.names import match_names
from train.data.tuning.registration import MismatchError, measure_tone_difference, register_frames
from train.data.tuning.resampling import Registration
from train.data.tuning.timing import register_videos
from train.settings.data import DataConfig

LEAST_FACTORS = {1: 0.9, 2: 1.4, 4: 3.4}
"""By scale. A good file is rather reduced than upscaled, which would make the ground truth soft."""

LEAST_SHARE = 0.85
"""Of those factors, for a pair in a set whose scale the others have decided."""

MOST_FACTOR = 4.55
"""On the axis with the smaller one: 4.5, and the rounding of sizes."""

NOTED_TONE_LEVELS = 3.0

CHECKED_PIXELS = 200e6
PAIR_PIXELS = 1e5
BAD_PAIR_PIXELS = 2e6
VIDEO_FRAMES = 16
LEAST_VIDEO_PIXELS = 4e5
"""Pairs are checked before the first step up to `CHECKED_PIXELS`. An image costs its pixels and a constant, and a video
as much as so many frames."""

THREADS = 4
log = logging.getLogger(__name__)


class Source(NamedTuple):
    """Hold a good file and its partner, if it has one.

    frames: the part of a video; None for an image. offset: the partner's number of a frame, less the good file's.
    registration: None without a partner, and for a pair that is registered only when it is read.
    """

    high: Path
    low: Path | None = None
    frames: range | None = None
    offset: int = 0
    registration: Registration | None = None

    def list_firsts(self, count: int) -> range:
        """Return the frames at which `count` consecutive ones can begin; of a shorter part, its first."""
        if self.frames is None:
            return range(1)
        return self.frames[: max(1, len(self.frames) - count + 1)]


class Pair(NamedTuple):
    """Hold a checked pair. tone_levels: how far its tones differ. pixels: of a good frame."""

    source: Source
    registration: Registration
    tone_levels: float
    pixels: int


class SwappedError(UnusableFileError):
    """Report a source that is larger than its ground truth."""


def find_pairs(data: DataConfig, highs: Sequence[Path], activity: Callable[[str], None]) -> tuple[list[Source], int]:
    """Return the usable pairs and their scale, and name the other files. Raises RecipeError if too many fail."""
    partners, errors = match_names(data, highs)
    outcomes = check_pairs(partners, activity)
    pairs = [outcome for outcome in outcomes.values() if isinstance(outcome, Pair)]
    scale = statistics.median_low(choose_scale(pair.registration) for pair in pairs) if pairs else 1
    sources = []
    for high, low in partners:
        outcome = outcomes.get(high)
        try:
            if isinstance(outcome, UnusableFileError):
                raise outcome
            if outcome:
                check_scale(high, low, outcome.registration, scale)
                sources.append(outcome.source)
            else:
                sources.append(Source(high, low, range(count_frames(high)) if is_video(high) else None))
        except UnusableFileError as error:
            errors.append(error)
    checked = [pair for pair in pairs if suits_scale(pair.registration, scale)]
    unchecked = len(partners) - len(outcomes)
    expected = len(checked) + unchecked * len(checked) / max(1, len(outcomes))
    if not checked or (data.most_bad is None and expected < (1 - MOST_BAD_SHARE) * len(highs)):
        raise RecipeError(describe_failure(errors, len(checked)))
    reader = Reader(data, len(highs))
    for unusable in errors:
        reader.skip(unusable)
    for note in describe_pairs(checked, scale, unchecked):
        log.error("note: %s", note)
    return sources, scale


def check_pairs(
    partners: Sequence[tuple[Path, Path]], activity: Callable[[str], None]
) -> dict[Path, Pair | UnusableFileError]:
    """Check a random choice of the pairs. It depends on the files alone, so that a run can resume."""
    shuffled = [partners[number] for number in np.random.default_rng(0).permutation(len(partners)).tolist()]
    outcomes: dict[Path, Pair | UnusableFileError] = {}
    work = 0.0
    threads = ThreadPoolExecutor(THREADS)
    try:
        for (high, _), checked in [(both, threads.submit(check_pair, *both)) for both in shuffled]:
            if work > CHECKED_PIXELS:
                break
            activity(f"checking pair {len(outcomes) + 1} of {len(partners)}")
            try:
                outcomes[high] = pair = checked.result()
                pixels = PAIR_PIXELS + pair.pixels
            except UnusableFileError as error:
                outcomes[high] = error.with_traceback(None)  # its frames hold both images
                pixels = BAD_PAIR_PIXELS
            work += VIDEO_FRAMES * max(pixels, LEAST_VIDEO_PIXELS) if is_video(high) else pixels
    finally:
        threads.shutdown(cancel_futures=True)
    return {high: outcomes[high] for high, _ in partners if high in outcomes}


def check_pair(high: Path, low: Path) -> Pair:
    """Raise UnusableFileError unless the files show the same picture."""
    if is_video(high):
        registration, frames, offset, (truth, image) = register_videos(high, low)
        check_factor(high, low, registration)
        source = Source(high, low, frames, offset, registration)
    else:
        truth = read_deep_image(high)
        image = read_deep_image(low)
        registration = register_images(high, low, truth, image)
        source = Source(high, low, registration=registration)
    return Pair(source, registration, measure_tone_difference(truth, image, registration), truth.size // 3)


def register_late(source: Source, scale: int) -> Source:
    """Return a part of a video pair that was not checked before training. Raises UnusableFileError."""
    assert source.low is not None
    assert source.frames is not None
    changed_ns = source.high.stat().st_mtime_ns, source.low.stat().st_mtime_ns
    whole = check_video_once(source.high, source.low, changed_ns)
    if isinstance(whole, str):
        raise UnusableFileError(whole, source.high)
    assert whole.frames is not None
    assert whole.registration is not None
    check_scale(source.high, source.low, whole.registration, scale)
    frames = range(max(source.frames.start, whole.frames.start), min(source.frames.stop, whole.frames.stop))
    if not frames:
        raise UnusableFileError(f"{source.low}: lacks frame {source.frames.start} of {source.high}", source.high)
    return whole._replace(frames=frames)


@functools.lru_cache(maxsize=4096)
def check_video_once(high: Path, low: Path, changed_ns: tuple[int, int]) -> Source | str:  # noqa: ARG001 - a key
    """Return the registered pair, or why it is none."""
    try:
        return check_pair(high, low).source
    except UnusableFileError as error:
        return str(error)


def register_images(high: Path, low: Path, truth: ImageArray, image: ImageArray) -> Registration:
    """Register the images of two files. Raises UnusableFileError."""
    try:
        registration = register_frames([(truth, image)])
    except MismatchError as error:
        cause = str(error)
    else:
        check_factor(high, low, registration)
        return registration
    raise UnusableFileError(f"{low}: {cause} {high}", high)


def check_factor(high: Path, low: Path, registration: Registration) -> None:
    if registration.factor < LEAST_FACTORS[1]:
        raise SwappedError(f"{low}: is larger than {high}, by a factor of {1 / registration.factor:.2f}", high)
    if min(span.factor for span in registration) > MOST_FACTOR:
        limit = "expected at most 4.5; reduce the good file"
        raise UnusableFileError(f"{low}: is {registration.factor:.2f} times smaller than {high}; {limit}", high)


def choose_scale(registration: Registration) -> int:
    return max(scale for scale, least in LEAST_FACTORS.items() if registration.factor >= least)


def suits_scale(registration: Registration, scale: int) -> bool:
    return registration.factor >= LEAST_SHARE * LEAST_FACTORS[scale]


def check_scale(high: Path, low: Path, registration: Registration, scale: int) -> None:
    if not suits_scale(registration, scale):
        problem = f"is only {registration.factor:.2f} times smaller than {high}, and most pairs are for x{scale}"
        raise UnusableFileError(f"{low}: {problem}", high)


def describe_pairs(pairs: Sequence[Pair], scale: int, unchecked: int) -> list[str]:
    notes = []
    if resampled := [pair for pair in pairs if not pair.registration.is_exact(scale)]:
        rows, columns = resampled[0].registration
        top, left = (round(span.locate(0), 1) + 0.0 for span in (rows, columns))
        notes.append(
            f"{len(resampled)} of {len(pairs)} good files are resampled to {scale} times their sources' size, such as "
            f"{resampled[0].source.high}: the factor is {columns.factor:.3f} across and {rows.factor:.3f} down, and "
            f"its source begins at x={left:g}, y={top:g}"
        )
    for source in (pair.source for pair in pairs if pair.source.offset):
        relation = "after" if source.offset < 0 else "before"
        notes.append(f"{source.low} starts {abs(source.offset)} frames {relation} {source.high}")
    if toned := [pair for pair in pairs if pair.tone_levels >= NOTED_TONE_LEVELS]:
        worst = max(toned, key=lambda pair: pair.tone_levels)
        notes.append(
            f"{len(toned)} of {len(pairs)} sources have other tones than their good files, such as {worst.source.low} "
            f"by {worst.tone_levels:.0f} of 255 code values; the model will learn to change tones too"
        )
    if unchecked:
        notes.append(f"{unchecked} more pairs are checked when training first reads them")
    return notes


def describe_failure(errors: Sequence[UnusableFileError], usable: int) -> str:
    if all(isinstance(error, SwappedError) for error in errors):
        return f"the good files and the sources seem to be swapped: {errors[0]}"
    if len(errors) == 1 and not usable:
        return str(errors[0])
    return f"{len(errors)} of {len(errors) + usable} pairs cannot be used; the first: {errors[0]}"
