"""Recognize 3:2 pulldown by its repeated fields, which show also where too little moves for combs.

A top and a bottom field repeat in turn, two and three frames apart. Noise and a codec's frame types change both fields
of a frame alike, so only the difference between the two counts.
"""

from collections.abc import Callable
from typing import NamedTuple

CYCLE = 5
"""Telecine makes five frames of four."""
RUNS = ((0, 2, 5, 7), (2, 5, 7, 10))
"""Four repeats in a row, in frames after one that repeats its first field."""
SPAN = 8
"""The frames of a run lie no further apart."""
LEAST_BIAS = 0.1


class Pulldown(NamedTuple):
    """Hold where a frame lies in the cadence. place: 0 where its first field is a repeat, 2 where its second one is."""

    first: str
    place: int


def find_pulldown(number: int, bias: Callable[[int], float]) -> Pulldown | None:
    """Return the cadence of the clearest run of repeats around a frame; None without one, as at an edit.

    bias: of a frame; up to 1 where only its top field repeats the frame before, down to -1 for the bottom one.
    """
    best, found = LEAST_BIAS, None
    for run in RUNS:
        for start in range(number - run[-1], number - run[0] + 1):
            signed = [bias(start + step) * (-1 if step % CYCLE else 1) for step in run]
            if min(map(abs, signed)) < LEAST_BIAS or min(signed) < 0 < max(signed):
                continue
            between = [abs(bias(start + step)) for step in range(run[0], run[-1]) if step not in run]
            if (clarity := abs(sum(signed)) / len(run) - 2 * sum(between) / len(between)) > best:
                best, found = clarity, Pulldown("tff" if signed[0] > 0 else "bff", (number - start) % CYCLE)
    return found
