"""Find the frame of five that 3:2 pulldown has added."""

from collections.abc import Sequence

from osediff_video.media.interlace.evidence import Evidence

CYCLE = 5
"""Telecine makes five frames of four."""
MARGIN = CYCLE
"""Frames to each side of a cycle that show its cadence too."""
DOUBT = 0.15


def repeated_frame(evidence: Evidence, cycle: Sequence[int]) -> int | None:
    """Return the frame of a cycle whose first field repeats the frame before; None where none does, as in 30p.

    Animation repeats more than one. Of those, one is taken that fits a cadence in which every drawing begins with a
    frame of the film; among equals the latest, so that neighbouring cycles agree.
    """
    near = [number for number in range(cycle[0] - MARGIN, cycle[-1] + MARGIN + 1) if number - 1 in evidence.luma]
    near = [number for number in near if number in evidence.luma]
    cuts = [link for number in near for link in (2 * number - 2, 2 * number - 1) if evidence.is_cut(link)]
    repeats = [number for number in cycle if not {2 * number - 2, 2 * number - 1} & set(cuts)]
    if not repeats:
        return None
    # film frames last three and two fields in turn, and the repeat is the third field
    misses = {number: sum((link - 2 * number) % CYCLE not in (0, 2) for link in cuts) for number in repeats}
    least, doubt = min(misses.values()), DOUBT * len(cuts)
    if least > max(1, doubt) and min(sum(link % 2 == parity for link in cuts) for parity in (0, 1)) == 0:
        return None  # pictures begin with every other field
    repeats = [number for number in repeats if misses[number] <= least + doubt]
    changes = [mean_change(evidence, [other for other in near if (other - number) % CYCLE == 0]) for number in cycle]
    change = dict(zip(cycle, changes, strict=True))
    enough = 1.5 * min(change[number] for number in repeats) + DOUBT * max(changes)
    return next(number for number in reversed(repeats) if change[number] <= enough)


def mean_change(evidence: Evidence, numbers: Sequence[int]) -> float:
    """Return how much the first fields of some frames differ from those before them, where they differ most."""
    changes = [float(evidence.change(number, evidence.first(number) == "bff").max()) ** 0.5 for number in numbers]
    return sum(changes) / max(1, len(changes))
