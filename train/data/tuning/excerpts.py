"""Decode excerpts of a user's files, and cut crops from them. One excerpt serves many crops: decoding costs more."""

import math
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.images import ImageArray, to_eight_bit
from osediff_video.media.reading.bars import find_bars
from train.data.epochs import choose_file, draw_positions
from train.data.reader import Reader, UnusableFileError, check_size, read_deep_frames, read_deep_image
from train.data.tuning.pairing import Source, check_scale, register_images, register_late
from train.data.tuning.resampling import Registration
from train.data.tuning.sources import Material
from train.data.tuning.timing import is_in_step
from train.settings.data import DataConfig

DeepClip = NDArray[Any]
"""(T, H, W, 3) RGB of 8 or 16 bits."""

WINDOW = 32
EXCERPT_BYTES = 14 << 20
"""So many excerpts of at most this size are in use at one time. They fit into the default `data.cache_mb`."""

FIRST_EXCERPTS = 4
"""The window grows from so many, so that the first step does not wait for all."""

STRETCH_FRAMES = 48
"""In an epoch, a video counts as one image for so many frames."""

EXCERPT_STREAM = 2  # sets these random numbers apart from those of samples and epochs

BLOCK_PX = 8
"""Parts begin at its multiples, so that a codec's blocks lie as they do in a whole frame."""


class Excerpt(NamedTuple):
    """Hold consecutive frames. low: of a pair; else it is empty."""

    high: DeepClip
    low: DeepClip

    def crop(self, top: int, left: int, height: int, width: int, scale: int) -> Excerpt:
        """Return a part, which is given in pixels of the source."""
        high = self.high[:, scale * top : scale * (top + height), scale * left : scale * (left + width)]
        return Excerpt(high, self.low[:, top : top + height, left : left + width])

    def get_size(self, scale: int) -> tuple[int, int]:
        """Return the height and width of the source."""
        return self.high.shape[1] // scale, self.high.shape[2] // scale


class Excerpts:
    """Provide the crop of each sample, which depends on the files, the seed and the sample's number alone."""

    def __init__(self, material: Material, data: DataConfig, seed: int, frames: int) -> None:
        self.data = data
        self.seed = seed
        self.frames = frames
        self.scale = material.scale
        self.reader = Reader(data, len(material.training))
        self.stretches = [(source, firsts) for source in material.training for firsts in list_stretches(source, frames)]

    def draw_crop(self, number: int, rng: Generator) -> tuple[Source, Excerpt]:
        """Return a square of `data.crop_px`. Raises RecipeError when too many files are unusable."""
        position = number
        if self.data.reuse > 1:
            end = number // self.data.reuse + FIRST_EXCERPTS
            position = int(rng.integers(max(0, end - WINDOW), end))
        own_rng = np.random.default_rng((self.seed, position, EXCERPT_STREAM))
        positions = draw_positions(position, own_rng)
        source, excerpt = self.reader.draw_usable(lambda: self.get_excerpt(next(positions)))
        return source, cut_crop(excerpt, self.data.crop_px // self.scale, self.scale, rng)

    def get_excerpt(self, position: int) -> tuple[Source, Excerpt]:
        source, firsts = self.stretches[choose_file(position, len(self.stretches), self.seed)]

        def decode() -> Excerpt:
            rng = np.random.default_rng((self.seed, position, EXCERPT_STREAM + 1))
            whole = read_excerpt(source, int(rng.choice(firsts)), self.frames, self.scale)
            height, width = whole.get_size(self.scale)
            check_size(source.high, self.scale * height, self.scale * width, self.data.crop_px)
            return limit_excerpt(whole, self.data.crop_px // self.scale, self.scale, rng)

        return source, self.reader.cache.get(position, decode)


def list_stretches(source: Source, frames: int) -> list[range]:
    """Return the frames at which an excerpt may begin, in stretches."""
    firsts = source.list_firsts(frames)
    count = math.ceil(len(firsts) / STRETCH_FRAMES)
    return [firsts[len(firsts) * part // count : len(firsts) * (part + 1) // count] for part in range(count)]


def read_excerpt(source: Source, first: int, frames: int, scale: int) -> Excerpt:
    """Read up to so many frames, registered and without a video's black bars. Raises UnusableFileError."""
    if source.frames and source.low and source.registration is None:
        source = register_late(source, scale)
        firsts = source.list_firsts(frames)
        first = firsts[(first - firsts.start) % len(firsts)]  # the source may start later, or end earlier
    if source.frames is None:
        return read_still(source, scale)
    numbers = range(first, min(first + frames, source.frames.stop))
    highs = read_deep_frames(source.high, numbers)
    if source.low is None or source.registration is None:
        return remove_bars(make_unpaired(highs, scale), scale)
    lows = read_deep_frames(source.low, range(numbers.start + source.offset, numbers.stop + source.offset))
    registration = Registration(*(span.align(BLOCK_PX) for span in source.registration))
    excerpt = make_paired(highs, lows, registration, scale)
    if not is_in_step(excerpt.high, excerpt.low):  # another cut may differ between the places that were checked
        problem = f"the parts that differ from {source.high}, such as its frame {first}"
        raise UnusableFileError(f"{source.low}: {problem}", source.high)
    return remove_bars(excerpt, scale)


def read_still(source: Source, scale: int) -> Excerpt:
    high = read_deep_image(source.high)
    if source.low is None:
        return make_unpaired([high], scale)
    low = read_deep_image(source.low)
    registration = source.registration or register_images(source.high, source.low, high, low)
    check_scale(source.high, source.low, registration, scale)
    return make_paired([high], [low], registration, scale)


def make_unpaired(highs: list[ImageArray], scale: int) -> Excerpt:
    high = np.stack(highs)
    excerpt = Excerpt(high, high[:0])
    return excerpt.crop(0, 0, *excerpt.get_size(scale), scale)


def make_paired(highs: list[ImageArray], lows: list[ImageArray], registration: Registration, scale: int) -> Excerpt:
    high = np.stack([registration.resample_truth(frame, scale) for frame in highs])
    return Excerpt(high, np.stack([registration.crop_source(frame) for frame in lows]))


def remove_bars(excerpt: Excerpt, scale: int) -> Excerpt:
    height, width = excerpt.get_size(scale)
    luma = cv2.cvtColor(to_eight_bit(excerpt.high[0]), cv2.COLOR_RGB2GRAY)
    bars = find_bars([np.asarray(luma, np.uint8)], is_plain=True)
    margins = bars.top, bars.left, bars.bottom, bars.right
    top, left, bottom, right = (math.ceil(margin / scale / BLOCK_PX) * BLOCK_PX for margin in margins)
    return excerpt.crop(top, left, max(0, height - top - bottom), max(0, width - left - right), scale)


def limit_excerpt(excerpt: Excerpt, least_px: int, scale: int, rng: Generator) -> Excerpt:
    """Return a copy of at most `EXCERPT_BYTES`, from a random place."""
    size = excerpt.get_size(scale)
    share = min(1, math.sqrt(EXCERPT_BYTES / (excerpt.high.nbytes + excerpt.low.nbytes)))
    height, width = (max(least_px, int(share * side)) for side in size)
    top = int(rng.integers(size[0] - height + 1)) // BLOCK_PX * BLOCK_PX
    left = int(rng.integers(size[1] - width + 1)) // BLOCK_PX * BLOCK_PX
    part = excerpt.crop(top, left, height, width, scale)
    return Excerpt(part.high.copy(), part.low.copy())


def cut_crop(excerpt: Excerpt, side: int, scale: int, rng: Generator) -> Excerpt:
    """Cut a random square of `side` pixels of the source, preferring detail."""
    limits = np.array(excerpt.get_size(scale)) - side
    grid = BLOCK_PX if rng.random() < 0.5 else 1
    # reaching beyond the borders draws them as often as other places
    corners = rng.integers(-side // 4, limits + side // 4 + 1, (rng.integers(1, 3), 2)) // grid * grid
    crops = [excerpt.crop(top, left, side, side, scale) for top, left in corners.clip(0, limits)]
    return max(crops, key=measure_detail)


def cut_centre(excerpt: Excerpt, side: int, scale: int) -> Excerpt:
    """Cut the middle, with sides of at most `side` pixels of the source that are multiples of `BLOCK_PX`."""
    size = excerpt.get_size(scale)
    height, width = (min(side, length) // BLOCK_PX * BLOCK_PX for length in size)
    top = (size[0] - height) // (2 * BLOCK_PX) * BLOCK_PX
    left = (size[1] - width) // (2 * BLOCK_PX) * BLOCK_PX
    return excerpt.crop(top, left, height, width, scale)


def measure_detail(excerpt: Excerpt) -> float:
    return float(np.diff(excerpt.high[0, ::2, ::2].sum(2, dtype=np.float32)).std())
