"""Recognize film of 16 to 20 fps in interlaced video, where a picture lasts about three fields.

At 18 fps in 60i the pattern repeats every five frames, as 3:2 pulldown does, but it has three pictures, not four.
"""

from collections.abc import Sequence

import numpy as np

from osediff_video.media.interlace.evidence import ORDERED, Evidence

PICTURES_PER_FIELD = (0.255, 0.38)
"""From 16 fps in 60i to 18 fps in 50i. 3:2 pulldown has 0.4, and 0.2 for animation on twos."""

LEAST_RHYTHM = 0.35
"""The share of the variance of the fields' changes that the film's rate explains."""

AGREEMENT = 0.7
"""Film has one field order. A scrolling dither can have its rhythm, but its frames vote for both orders."""

REPEAT = 0.25
"""A repeated field has at most this share of the change of its neighbours."""

NEAR = 12
"""Frames on each side in which that rhythm is sought."""


def find_slow_film(evidence: Evidence, numbers: Sequence[int]) -> str | None:
    """Return the field order if consecutive frames show such film, else None."""
    if len(numbers) < NEAR:
        return None
    votes = [evidence.order_vote(number) for number in numbers]
    vote = np.mean(votes)
    if abs(vote) < ORDERED:  # in the wrong order, other cadences have this rhythm
        return None
    if abs(vote) < AGREEMENT * np.abs(votes).mean():
        return None
    first = "tff" if vote > 0 else "bff"
    levels = np.log1p([measure_change(evidence, 2 * number + place, first) for number in numbers for place in (0, 1)])
    rates = np.fft.rfftfreq(512)
    powers = np.square(np.abs(np.fft.rfft(levels - levels.mean(), 512) / len(levels)))
    powers[rates < 0.1] = 0  # motion that comes and goes
    variance = 2 * powers.sum() * len(levels) / 512
    least, most = PICTURES_PER_FIELD
    is_rhythmic = 2 * powers.max() > LEAST_RHYTHM * (variance + 0.1)
    return first if is_rhythmic and least < rates[powers.argmax()] < most else None


def measure_change(evidence: Evidence, field: int, first: str) -> float:
    """Return how a field differs from the last one of its parity. A speck of dust counts: it may be all that does."""
    number, place = divmod(field, 2)
    if not {number - 1, number} <= evidence.luma.keys():
        return np.inf
    return float(np.sqrt(np.square(evidence.change(number, place ^ (first == "bff"))).mean()))


def pair_film_fields(evidence: Evidence, number: int) -> list[tuple[int, int]] | None:
    """Return for both fields of a frame the frames with its picture's top and bottom field; None outside such film."""
    near = [other for other, _ in evidence.around(number, NEAR)]
    first = find_slow_film(evidence, near[1:])
    if first is None:
        return None
    pairs = []
    for place in (0, 1):
        partner = choose_partner(evidence, 2 * number + place, first)
        if partner is None:
            return None
        pairs.append((number, partner) if place == (first == "bff") else (partner, number))
    return pairs


def choose_partner(evidence: Evidence, field: int, first: str) -> int | None:
    """Return the frame with a neighbouring field of the same picture. A repeated field encloses one of its picture."""
    earlier, before, across, after, later = (measure_change(evidence, field + step, first) for step in range(-1, 4))
    least = min(before, across, after)
    previous = (field - 1) // 2
    following = (field + 1) // 2
    if least < REPEAT * max(filter(np.isfinite, (before, across, after)), default=0):
        return {before: previous, after: following, across: field // 2}[least]
    if min(earlier, later) < REPEAT * least:  # a picture of two fields, beside one of three
        return following if earlier < later else previous
    return None
