"""Recognize 3:2 pulldown by its repeated fields, which show also where too little moves for combs.

A top and a bottom field repeat in turn, two and three frames apart. Noise and a codec's frame types change both fields
of a frame alike, so only the difference between the two counts.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

CYCLE = 5
"""Telecine makes five frames of four."""
RUNS = ((0, 2, 5, 7), (2, 5, 7, 10))
"""Four repeats in a row, in frames after one that repeats its first field."""
SPAN = 8
"""The frames of a run lie no further apart."""
LEAST_BIAS = 0.1

SLOW_FILM = (0.255, 0.38)
"""Pictures for each field: from 16 fps in 60i to 18 fps in 50i. 3:2 pulldown has 0.4, and 0.2 on twos."""
LEAST_RHYTHM = 0.35
"""The share of the changes' variance that the rhythm of such film has."""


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


def is_slow_film(changes: Sequence[float]) -> bool:
    """Return whether a new picture comes about every third field. At 18 fps that repeats in five frames, as 3:2 does.

    changes: the energy by which each field, in the order of display, differs from the last one of its parity.
    """
    levels = np.log1p(changes)
    levels -= levels.mean()
    powers = np.square(np.abs(np.fft.rfft(levels, 512)))
    rates = np.fft.rfftfreq(512)
    powers[rates < 0.1] = 0  # motion that comes and goes
    share = 2 * powers.max() / len(levels) / (np.square(levels).sum() + 0.1)
    return bool(share > LEAST_RHYTHM and SLOW_FILM[0] < rates[powers.argmax()] < SLOW_FILM[1])
