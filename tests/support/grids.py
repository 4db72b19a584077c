"""Choose a small part of a grid of cases in which every two values still meet."""

from itertools import combinations


def list_pairs(case):
    values = [(name, repr(value)) for name, value in sorted(case.items())]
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
