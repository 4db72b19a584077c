"""Read training files for every recipe: images, and frames from anywhere in a video, through one bounded cache.

A file that cannot be used is named and skipped. A failing disk is not: `ReadError` always passes.
"""

import logging
from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.errors import ImageError, MediaError, ReadError, RecipeError
from image_core.images import ImageArray, to_eight_bit
from osediff_video.images.image_file import read_image
from train.data.clips import index_video, make_rgb_converter, read_converted
from train.settings.data import DataConfig

MOST_DRAWS = 100
"""For one sample: it ends the search when fewer files exist than may be unusable, and all of them are."""

MOST_BAD = 20
MOST_BAD_SHARE = 0.5
"""Without `data.most_bad`, so many files may be unusable; of pairs and in fine-tuning, this share if that is more."""

UNSAFE_TAIL = 4
"""A video that was cut without encoding may lack frames between its last ones."""

log = logging.getLogger(__name__)


class UnusableFileError(RecipeError):
    """Report a training file that is damaged, too small or too short. The message names it."""

    def __init__(self, message: str, path: Path | None = None) -> None:
        super().__init__(message)
        self.path = path


@contextmanager
def blaming(path: Path) -> Iterator[None]:
    """Turn the errors of a damaged image or video into UnusableFileError."""
    try:
        yield
    except ReadError:
        raise
    except (ImageError, MediaError) as error:
        raise UnusableFileError(str(error), path) from error


def read_deep_image(path: Path) -> ImageArray:
    """Read (H, W, 3) RGB of 8 or 16 bits, upright, as `image` does. Raises UnusableFileError."""
    with blaming(path):
        return read_image(path).model_input


def read_training_image(path: Path) -> NDArray[np.uint8]:
    """Do as `read_deep_image` in 8 bits, which is what simulated JPEG and video encoders take."""
    return to_eight_bit(read_deep_image(path))


def read_deep_frames(path: Path, numbers: range) -> list[ImageArray]:
    """Read frames of a video as upright RGB, of 16 bits where it has more than 8. Raises UnusableFileError."""
    with blaming(path):
        index = index_video(path)
        return read_converted(index, numbers, make_rgb_converter(index.info, deep=index.info.bit_depth > 8))


def check_size(path: Path, height: int, width: int, crop_px: int) -> None:
    if min(height, width) < crop_px:
        raise UnusableFileError(f"{path}: {width} x {height} is smaller than crop_px {crop_px}", path)


def count_frames(path: Path) -> int:
    """Return the length of a video. Raises UnusableFileError."""
    with blaming(path):
        return len(index_video(path).times)


def draw_first_frame(path: Path, count: int, rng: Generator) -> int:
    """Draw where `count` consecutive frames begin, anywhere in a video. Raises UnusableFileError."""
    total = count_frames(path)
    if total < count:
        raise UnusableFileError(f"{path}: has {total} frames, {count} neighbours are wanted", path)
    return int(rng.integers(max(0, total - count - UNSAFE_TAIL) + 1))


class Cache:
    """Keep the most recently used arrays, up to `size_bytes`. Small sets stay, large ones pass through."""

    def __init__(self, size_bytes: int) -> None:
        self.size_bytes = size_bytes
        self.held_bytes = 0
        self.held: OrderedDict[Hashable, Sequence[ImageArray]] = OrderedDict()

    def __reduce__(self) -> tuple[type, tuple[int]]:
        return Cache, (self.size_bytes,)  # another process begins with an empty one

    def get[Arrays: Sequence[ImageArray]](self, key: Hashable, load: Callable[[], Arrays]) -> Arrays:
        if key in self.held:
            self.held.move_to_end(key)
            return self.held[key]  # type: ignore[return-value]
        arrays = self.held[key] = load()
        self.held_bytes += sum(array.nbytes for array in arrays)
        while self.held_bytes > self.size_bytes:
            _, oldest = self.held.popitem(last=False)
            self.held_bytes -= sum(array.nbytes for array in oldest)
        return arrays


class Reader:
    """Hold the cache of one process, and the unusable files that it has met.

    files: the size of a set of which a share may be unusable.
    """

    def __init__(self, data: DataConfig, files: int = 0) -> None:
        self.cache = Cache(data.cache_mb << 20)
        self.most_bad = max(MOST_BAD, int(MOST_BAD_SHARE * files)) if data.most_bad is None else data.most_bad
        self.bad: set[Path | None] = set()

    def read_image(self, path: Path) -> NDArray[np.uint8]:
        """Do as `read_training_image`, through the cache."""
        (image,) = self.cache.get(path, lambda: [read_training_image(path)])
        return image

    def skip(self, error: UnusableFileError) -> None:
        """Name an unusable file, once. Raises RecipeError when it is one too many."""
        if error.path not in self.bad:
            log.error("skipped: %s", error)  # the command hides the warnings of libraries
        self.bad.add(error.path)
        if len(self.bad) > self.most_bad:
            raise self.describe_too_many(error) from error

    def draw_usable[T](self, draw: Callable[[], T]) -> T:
        """Call `draw`, which chooses its files at random, until it meets no unusable one. Raises RecipeError.

        Known bad files are drawn like others: a video may be damaged in one place only, and a sample must not depend on
        the samples before it.
        """
        for _ in range(MOST_DRAWS):
            try:
                return draw()
            except UnusableFileError as error:
                self.skip(error)
                last = error
        raise self.describe_too_many(last) from last

    def describe_too_many(self, last: UnusableFileError) -> RecipeError:
        count = f"{len(self.bad)} so far; data.most_bad is {self.most_bad}"
        return RecipeError(f"too many unusable files ({count}); the last: {last}")
