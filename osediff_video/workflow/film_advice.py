"""Decide from the evidence which of `--deflicker`, `--despot` and `--stabilize` would help a video."""

from osediff_video.plan import VideoPlan
from osediff_video.workflow.film_evidence import Evidence, measure_samples
from osediff_video.workflow.film_samples import sample_source

CLEAR_FLICKER = 0.9
CLEAR_SHAKE = 0.3
CLEAR_DARK_SPOTS = 2
SHARE_FOR_FILM = 0.3
"""Where a source is film, so much of the clear flicker or shake is enough."""

ADVICE = {
    "deflicker": "the brightness flickers: try --deflicker, or --preset-file old-film",
    "despot": "the film has dirt: try --despot",
    "stabilize": "the picture shakes: try --stabilize",
}


def is_film(evidence: Evidence) -> bool:
    """Return whether a source is a transfer of film. Bright spots alone may be snow, and flicker alone a lamp."""
    if evidence.dark_spots >= CLEAR_DARK_SPOTS:
        return True
    return evidence.flicker > CLEAR_FLICKER and (evidence.spots > 0 or evidence.is_grey)


def choose_repairs(evidence: Evidence) -> dict[str, bool]:
    """Return whether each repair would help, by the name of its option."""
    share = SHARE_FOR_FILM if is_film(evidence) else 1
    return {
        "deflicker": evidence.flicker > share * CLEAR_FLICKER,
        "despot": is_film(evidence),
        "stabilize": evidence.shake > share * CLEAR_SHAKE,
    }


def advise_repairs(plan: VideoPlan) -> list[str]:
    """Return a sentence for each repair that would help and is off."""
    evidence = measure_samples(sample_source(plan.source))
    repairs = choose_repairs(evidence)
    repairs["despot"] &= evidence.spots > 0  # the advice on flicker names the preset for film already
    return [ADVICE[name] for name, helps in repairs.items() if helps and not getattr(plan.options, name)]
