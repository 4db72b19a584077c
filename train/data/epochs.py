"""Order the training files in shuffled epochs. The order depends on the seed alone, so there is no state to save."""

import math
from collections.abc import Iterator
from functools import lru_cache

import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

SHUFFLE_STREAM = 1  # sets these random numbers apart from those of the item with the epoch's number
MOST_POSITIONS = 2**31


def choose_file(position: int, count: int, seed: int) -> int:
    """Return which of `count` files comes at `position`. Every epoch of `count` positions has each file once."""
    epoch, offset = divmod(position, count)
    return int(_shuffle(count, seed, epoch)[offset])


def draw_positions(first: int, rng: Generator) -> Iterator[int]:
    """Yield a position, and then random ones, to try in place of an unusable file."""
    yield first
    while True:
        yield int(rng.integers(MOST_POSITIONS))


def interleave(position: int, share: float) -> tuple[bool, int]:
    """Split a sequence evenly into two, of which the first gets `share` of the items.

    Returns whether the item at `position` goes to the first, and its position in the one that it goes to. A random
    split would leave gaps in the epochs of both.
    """
    before = math.floor(position * share)
    if math.floor((position + 1) * share) > before:
        return True, before
    return False, position - before


@lru_cache(maxsize=4)
def _shuffle(count: int, seed: int, epoch: int) -> NDArray[np.int64]:
    return np.random.default_rng((seed, epoch, SHUFFLE_STREAM)).permutation(count)
