"""Decide from the evidence which repairs a video gets, and which are only suggested.

A repair removes content, so it needs strong evidence. Each sign of film has a harmless cause too: a lamp flickers,
birds and snow make spots, a time lapse jitters, and a night camera is monochrome.
"""

from typing import NamedTuple

from osediff_video.options.parsing import AUTO_SHIFT
from osediff_video.options.video import VideoOptions
from osediff_video.planning.plan import VideoPlan
from osediff_video.workflow.inspect.film.evidence import Evidence, Signs, measure_samples
from osediff_video.workflow.inspect.film.samples import sample_source

FAINT_FLICKER = 0.6  # a codec alone causes up to about 0.5
CLEAR_FLICKER = 0.9
COLOR_FLICKER = 0.008, 0.05  # a codec causes less, and the lights of a party more
CLEAR_DIRT = 0.4
FAINT_SHAKE = 0.1
CLEAR_SHAKE = 0.3
MOST_AUTO_ZOOM = 3.0
"""In percent. Stabilization cuts away picture, so anything more is only suggested."""
CLEAR_DELAY_PX = 1.0
NEAR_MISS = 0.4
"""This share of the flicker or dirt that makes a sign is enough for a suggestion."""

ADVICE = {
    "deflicker": ("--deflicker", "the brightness seems to flicker"),
    "despot": ("--despot", "spots may be dirt, if this is film"),
    "stabilize": ("--stabilize", "the picture shakes"),
    "chroma_shift": (f"--chroma-shift {AUTO_SHIFT}", "the colour lies beside its edges"),
}
"""The option and the reason for each repair."""


class Verdict(NamedTuple):
    """Hold the repairs, by the names of their options, that the evidence calls for and that it leaves in doubt."""

    is_film: bool
    needed: frozenset[str]
    doubtful: frozenset[str]
    has_color_flicker: bool = False

    def advise(self, options: VideoOptions) -> dict[str, tuple[str, str]]:
        """Return the option and the reason for each repair that may help and is off."""
        advice = dict(ADVICE)
        if self.has_color_flicker:
            advice["deflicker"] = "--deflicker", "the colour seems to flicker"
        if self.is_film:
            advice["despot"] = "--despot", "the film may have dirt"
        wanted = self.needed | self.doubtful
        return {name: words for name, words in advice.items() if name in wanted and not getattr(options, name)}


def count_signs(signs: Signs, flicker_share: float = 1, dirt_share: float = 1) -> int:
    """Count the independent signs of film. The shares of the usual flicker and dirt are enough."""
    flickers = signs.flicker > flicker_share * FAINT_FLICKER
    is_dirty = signs.dirt >= dirt_share * CLEAR_DIRT
    weaves = signs.is_jittery and signs.shake > FAINT_SHAKE
    if not flickers and not is_dirty:
        return 0
    return sum((flickers, is_dirty, weaves, signs.is_monochrome))


def shows_film(signs: Signs) -> bool:
    return count_signs(signs) >= (2 if signs.flicker > CLEAR_FLICKER else 3)


def resembles_film(signs: Signs) -> bool:
    """Return whether two signs nearly show film. Flicker that a codec can cause needs two others."""
    return count_signs(signs, dirt_share=NEAR_MISS) >= 2 or count_signs(signs, NEAR_MISS, NEAR_MISS) >= 3


def find_needed(evidence: Evidence, is_film: bool) -> dict[str, bool]:
    signs = evidence.whole
    if is_film:
        return {
            "deflicker": signs.flicker > FAINT_FLICKER,
            "despot": signs.dirt >= CLEAR_DIRT,
            "stabilize": signs.shake > FAINT_SHAKE and signs.zoom <= MOST_AUTO_ZOOM,
        }
    if signs.is_drawn:  # whatever flashes, flies or shakes may be drawn so
        return {}
    return {"deflicker": signs.flicker > CLEAR_FLICKER}


def has_color_flicker(signs: Signs) -> bool:
    least, most = COLOR_FLICKER
    return least < signs.color_flicker < most and signs.flicker <= FAINT_FLICKER


def find_plausible(evidence: Evidence) -> dict[str, bool]:
    signs = evidence.whole
    has_film = any(map(shows_film, (signs, *evidence.parts)))
    if signs.is_drawn and not has_film:
        return {}
    may_be_film = has_film or resembles_film(signs)
    return {
        "deflicker": may_be_film or signs.flicker > FAINT_FLICKER or has_color_flicker(signs),
        "despot": may_be_film or signs.dirt >= CLEAR_DIRT,
        "stabilize": signs.shake > (FAINT_SHAKE if may_be_film else CLEAR_SHAKE),
    }


def judge_evidence(evidence: Evidence) -> Verdict:
    is_film = shows_film(evidence.whole) and not evidence.whole.is_drawn
    repairs = find_needed(evidence, is_film) | {"chroma_shift": max(evidence.chroma_delay) >= CLEAR_DELAY_PX}
    needed = frozenset(name for name, is_needed in repairs.items() if is_needed)
    plausible = frozenset(name for name, may_help in find_plausible(evidence).items() if may_help)
    return Verdict(is_film, needed, plausible - needed, has_color_flicker(evidence.whole))


def advise_repairs(plan: VideoPlan) -> list[str]:
    """Return a sentence for each repair that may help and is off."""
    evidence = measure_samples(sample_source(plan.source))
    verdict = judge_evidence(evidence)
    hints = {name: f"{reason}: try {option}" for name, (option, reason) in verdict.advise(plan.options).items()}
    if evidence.whole.dirt == 0:  # the preset for film, which is named below, removes dirt too
        hints.pop("despot", None)
    if verdict.is_film and "deflicker" in hints:
        hints["deflicker"] += ", or --preset-file old-film"
    return list(hints.values())
