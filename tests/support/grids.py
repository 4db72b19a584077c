"""Choose a small part of a grid of cases that keeps every value, or every pair of values."""

import random
from collections import Counter
from itertools import combinations, pairwise


def list_values(case):
    return [(name, repr(value)) for name, value in sorted(case.items())]


def list_pairs(case):
    values = list_values(case)
    return set(combinations(values, 2)) or set(values)


def choose_pairwise(cases):
    """Return the indices of such a part. cases: the parameters of each, by name."""
    pairs, chosen = [list_pairs(case) for case in cases], set()
    missing = set().union(*pairs)
    while missing:
        best = max(range(len(cases)), key=lambda index: len(pairs[index] & missing))
        chosen.add(best)
        missing -= pairs[best]
    return chosen


def choose_sample(cases, count):
    """Return the indices of `count` cases, and of more where a grid needs them to show every value of each parameter.

    A plain list, in which some parameter has another value in each case, keeps its count.
    """
    values = [set(list_values(case)) for case in cases]
    missing = set().union(*values)
    is_list = len(cases) in Counter(name for name, _ in missing).values()
    spread = spread_indices(len(cases), count)
    left = spread + [index for index in range(len(cases)) if index not in spread]
    chosen = set()
    while left and (len(chosen) < count or (missing and not is_list)):
        best = max(left, key=lambda index: len(values[index] & missing))
        left.remove(best)
        chosen.add(best)
        missing -= values[best]
    return chosen


def spread_indices(total, count):
    """Return 0, and a seeded draw from each further block of equal size. Equal steps would alias with a period."""
    draw = random.Random(0)
    edges = sorted({total * number // count for number in range(count + 1)})
    return [draw.randrange(start, stop) if start else 0 for start, stop in pairwise(edges)]
