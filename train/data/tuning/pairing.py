"""Find the partner of each good file in `data.low`, and name the pairs that cannot be trained on."""

import logging
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import numpy as np

from image_core.errors import RecipeError
from image_core.images import ImageArray
from osediff_video.suffixes import is_video
from train.data.clips import index_video
from train.data.files import find_low_files
from train.data.reader import Reader, UnusableFileError, blaming, count_frames, read_deep_frames, read_deep_image
from train.data.tuning.alignment import find_frame_offset, measure_alignment
from train.settings.data import SCALES, DataConfig

MOST_SHIFT_PX = 0.75
MOST_DEVIATION_PX = 0.4
NOTED_SHIFT_PX = 0.3
"""In pixels of the source: of any pair, of a pair from the median of all, and of that median.

Scalers and blurs shift by a fraction of a pixel, which a model can learn if all pairs agree.
"""

MOST_DISPLACED = 0.15
"""The share of a picture that may be elsewhere."""

LEAST_SIDE_PX = 16
CHECKED_PLACES = (0.2, 0.5, 0.9)
NEARBY_FRAMES = 2
"""A video pair is compared at these shares of its length, with so many frames on each side."""

THREADS = 4
log = logging.getLogger(__name__)


class Pair(NamedTuple):
    """Hold a checked pair. size: height and width of the source. shift: right and down; None for a flat picture."""

    high: Path
    low: Path
    scale: int
    size: tuple[int, int]
    shift: tuple[float, float] | None


class SwappedError(UnusableFileError):
    """Report a source that is larger than its ground truth."""


def find_pairs(data: DataConfig, highs: Sequence[Path], activity: Callable[[str], None]) -> list[Pair]:
    """Return the usable pairs, which have one scale, and name the other files. Raises RecipeError if too many fail."""
    partners, unmatched = match_names(data, highs)
    pairs = []
    errors = list(unmatched)
    threads = ThreadPoolExecutor(THREADS)
    try:
        for number, checked in enumerate([threads.submit(check_pair, *both) for both in partners], 1):
            activity(f"checking pair {number} of {len(partners)}")
            try:
                pairs.append(checked.result())
            except UnusableFileError as error:
                errors.append(error)
    finally:
        threads.shutdown(cancel_futures=True)
    check_one_scale(pairs)
    pairs, shifted = split_by_shift(pairs)
    errors += shifted
    if len(errors) > len(pairs):
        raise RecipeError(describe_failure(errors, len(pairs)))
    reader = Reader(data)
    for unusable in errors:
        reader.skip(unusable)
    return pairs


def match_names(data: DataConfig, highs: Sequence[Path]) -> tuple[list[tuple[Path, Path]], list[UnusableFileError]]:
    """Match files by their paths below the folders, whatever their endings and letter case."""
    lows = find_low_files(data)
    if len(highs) == 1 and Path(data.low).is_file():
        return [(highs[0], lows[0])], []
    roots = [Path(root).absolute() for root in (data.low, data.folder, data.clips) if root]
    by_name = defaultdict(list)
    for low in lows:
        by_name[make_key(low, roots)].append(low)
    partners = []
    errors = []
    for high in highs:
        candidates = by_name[make_key(high, roots)]
        candidates = [low for low in candidates if low.name == high.name] or candidates
        if len(candidates) == 1:
            partners.append((high, candidates[0]))
        else:
            problem = "several partners" if candidates else "no partner"
            errors.append(UnusableFileError(f"{high}: has {problem} of this name in {data.low}", high))
    if partners:
        note_unused(sorted({*lows} - {low for _, low in partners}))
    return partners, errors


def make_key(path: Path, roots: Sequence[Path]) -> tuple[str, bool]:
    path = path.absolute()
    root = next((root for root in roots if root in path.parents), path.parent)
    return path.relative_to(root).with_suffix("").as_posix().casefold(), is_video(path)


def note_unused(lows: Sequence[Path]) -> None:
    if lows:
        others = f", nor have {len(lows) - 1} other sources" if len(lows) > 1 else ""
        log.error("skipped: %s: has no partner among the good files%s", lows[0], others)


def check_pair(high: Path, low: Path) -> Pair:
    """Raise UnusableFileError unless the files show the same picture, at one of `SCALES`."""
    if not is_video(high):
        return compare_images(high, low, read_deep_image(high), read_deep_image(low))
    lengths = count_frames(high), count_frames(low)
    if abs(lengths[0] - lengths[1]) > NEARBY_FRAMES:
        raise UnusableFileError(f"{low}: has {lengths[1]} frames, but {high} has {lengths[0]}", high)
    for video in (high, low):
        with blaming(video):
            if not index_video(video).is_exact:
                advice = "copy it into Matroska with `ffmpeg -fflags +genpts`"
                raise UnusableFileError(f"{video}: has no timestamps to find its frames by; {advice}", high)
    found = [compare_frames(high, low, int(share * min(lengths)), min(lengths)) for share in CHECKED_PLACES]
    return next((pair for pair in found if pair.shift), found[0])


def compare_frames(high: Path, low: Path, number: int, length: int) -> Pair:
    nearby = range(max(0, number - NEARBY_FRAMES), min(length, number + NEARBY_FRAMES + 1))
    (truth,) = read_deep_frames(high, range(number, number + 1))
    sources = read_deep_frames(low, nearby)
    own = nearby.index(number)
    find_scale(high, low, truth, sources[own])
    if offset := find_frame_offset(truth, sources, own):
        match = f"its frame {number + offset} shows frame {number}"
        raise UnusableFileError(f"{low}: is out of step with {high}: {match}", high)
    return compare_images(high, low, truth, sources[own])


def compare_images(high: Path, low: Path, truth: ImageArray, source: ImageArray) -> Pair:
    scale = find_scale(high, low, truth, source)
    height, width = source.shape[:2]
    if min(height, width) < LEAST_SIDE_PX:
        raise UnusableFileError(f"{low}: {width}x{height} is smaller than {LEAST_SIDE_PX} pixels", high)
    alignment = measure_alignment(truth[: scale * height, : scale * width], source)
    if alignment is None:
        return Pair(high, low, scale, (height, width), None)
    if not alignment.is_related:
        raise UnusableFileError(f"{low}: shows another picture than {high}, or is out of step or shifted far", high)
    pair = Pair(high, low, scale, (height, width), alignment.shift)
    if max(map(abs, alignment.shift)) >= MOST_SHIFT_PX:
        raise describe_shift(pair)
    if alignment.displaced > MOST_DISPLACED:
        raise UnusableFileError(f"{low}: lines up with {high} only in parts; it is cropped or out of step", high)
    return pair


def find_scale(high: Path, low: Path, truth: ImageArray, source: ImageArray) -> int:
    """Return the factor between two sizes. The ground truth may have a remainder that the source has dropped."""
    height, width = truth.shape[:2]
    for scale in SCALES:
        if (height // scale, width // scale) == source.shape[:2]:
            return scale
    sizes = f"{low} is {source.shape[1]}x{source.shape[0]} and {high} is {width}x{height}"
    if source.shape[0] > height and source.shape[1] > width:
        raise SwappedError(f"{sizes}: the source is the larger one", high)
    if any((width // scale, height // scale) == source.shape[:2] for scale in SCALES):
        raise UnusableFileError(f"{sizes}: one is rotated, perhaps by an EXIF tag that the other lacks", high)
    raise UnusableFileError(f"{sizes}: expected a factor of 1, 2 or 4 on both sides; is one cropped?", high)


def check_one_scale(pairs: Sequence[Pair]) -> None:
    counts = Counter(pair.scale for pair in pairs)
    if len(counts) > 1:
        examples = {pair.scale: pair.low.name for pair in reversed(pairs)}
        found = ", and ".join(f"{count} at x{scale}, such as {examples[scale]}" for scale, count in counts.items())
        raise RecipeError(f"the pairs have mixed scales: {found}; a model learns one, so keep the pairs of one scale")


def split_by_shift(pairs: list[Pair]) -> tuple[list[Pair], list[UnusableFileError]]:
    """Return the pairs that are shifted as most are, and an error for each other one."""
    shifts = [pair.shift for pair in pairs if pair.shift]
    if not shifts:
        return pairs, []
    usual = np.median(shifts, axis=0)
    if np.abs(usual).max() >= NOTED_SHIFT_PX:
        log.error("warning: the sources lie %s; the model will learn to move them back", format_shift(*usual))
    odd = [pair for pair in pairs if pair.shift and np.abs(usual - pair.shift).max() >= MOST_DEVIATION_PX]
    return [pair for pair in pairs if pair not in odd], [describe_shift(pair) for pair in odd]


def describe_shift(pair: Pair) -> UnusableFileError:
    assert pair.shift is not None
    return UnusableFileError(f"{pair.low}: is shifted against {pair.high}, by {format_shift(*pair.shift)}", pair.high)


def format_shift(right: float, down: float) -> str:
    across = f"{abs(right):.1f} pixels {'right' if right >= 0 else 'left'}"
    return f"{across} and {abs(down):.1f} {'down' if down >= 0 else 'up'}"


def describe_failure(errors: Sequence[UnusableFileError], usable: int) -> str:
    if all(isinstance(error, SwappedError) for error in errors):
        return f"the good files and the sources seem to be swapped: {errors[0]}"
    return f"{len(errors)} of {len(errors) + usable} pairs cannot be used; the first: {errors[0]}"
