"""Define the restoration controls, and choose their values from what was found in a source. Standard library only."""

from typing import Literal, NamedTuple, Protocol

Control = float | Literal["auto"]


class Options(Protocol):
    """Have an attribute for each control, as `UpscaleOptions` does."""

    @property
    def deblock(self) -> Control: ...


class Controls(NamedTuple):
    """Hold an amount for each kind of damage, from 0 to 1: as it was found, or as it is to be removed."""

    denoise: float = 0.0
    deblur: float = 0.0
    dehalo: float = 0.0
    deblock: float = 0.0

    @property
    def flags(self) -> str:
        return " ".join(f"--{name} {amount:g}" for name, amount in self._asdict().items())


KINDS = ("noise", "blur", "halos", "compression")

USING = "; using: "
"""Separates what was found from what is used, in a description."""

STEP = 0.05
"""Estimates are rounded to it, so that short flags repeat them exactly."""

LEAST_DENOISE = STEP
"""What auto chooses for a source without noise. 0 asks to keep grain, and so keeps some of a codec's noise too."""

USUAL_DENOISE = 0.5
"""What auto is for a community model with this control: the default of realesr-general's authors."""

VISIBLE = Controls(denoise=0.15, deblur=0.1, dehalo=0.1, deblock=0.1)
"""Smaller estimates are within the estimator's error: alone, they do not make a source count as damaged."""

ORDINARY_COMPRESSION = 0.45
"""Up to this, and without other damage, a source counts as clean: the network for clean sources removes as much."""

LEFT_BY_CASCADE = Controls(denoise=0.05, dehalo=0.2, deblock=0.1)
"""What auto removes less than it finds in a video at x4, where faces would look waxy and a faint halo is contrast."""

SD_PIXELS, TINY_PIXELS = 500_000, 15_000
SLIGHT_IN_HD = Controls(denoise=0.2, deblur=0.4, dehalo=0.3, deblock=0.7)
SLIGHT_IN_IMAGES = Controls(denoise=0.1, deblur=0.2, dehalo=0.4, deblock=0.55)
"""Up to these, larger videos and images count as clean: most are a little soft, grainy or sharpened by nature.

A tiny video is judged like an image, since its few patches tell as little.
"""


def beyond(found: Controls | None, slight: Controls) -> Controls | None:
    """Return what was found, or only ordinary compression if no amount is more than slight."""
    if found is None or any(amount > limit for amount, limit in zip(found, slight, strict=True)):
        return found
    return Controls(deblock=min(found.deblock, ORDINARY_COMPRESSION))


def degree(amount: float) -> str:
    return "slight" if amount < 0.25 else "medium" if amount < 0.5 else "strong"


def rounded(estimate: Controls) -> Controls:
    return Controls(*(round(STEP * round(min(max(amount, 0), 1) / STEP), 2) for amount in estimate))


def given_controls(options: Options) -> dict[str, float]:
    """Return the controls that are set to a number."""
    return {name: float(value) for name in Controls._fields if (value := getattr(options, name)) != "auto"}


def is_automatic(options: Options) -> bool:
    """Return whether any control depends on the source."""
    return len(given_controls(options)) < len(Controls._fields)


def chosen_controls(options: Options, found: Controls, is_image: bool = False, is_cascade: bool = False) -> Controls:
    """Return the options' numbers, and for those at auto what was found; all 0 if nothing calls for restoration."""
    given = given_controls(options)
    if not any(given.values()) and is_clean(found._replace(**given)):
        return Controls()
    # sharpening amplifies noise, halos and kept grain, and in a single image the artifacts of compression too
    keeps_grain = given.get("denoise") == 0
    is_delicate = is_image or keeps_grain or visible(found).keys() & {"noise", "halos"}
    chosen = found if is_delicate or is_clean(found) else crisper(found)
    if is_cascade and not is_image and not is_clean(found):
        chosen = for_cascade(found, sharpens=not keeps_grain)
    return chosen._replace(denoise=max(chosen.denoise, LEAST_DENOISE))._replace(**given)


def crisper(found: Controls) -> Controls:
    """Sharpen more and smooth less than the damage asks: without noise to amplify, that wins blind comparisons.

    Up to a blur of 0.1 nothing is added, or a sharp source that is only compressed would end up worse than Lanczos.
    """
    deblur = max(found.deblur, min(2 * found.deblur - 0.1, 0.15 + 0.75 * found.deblur))
    return rounded(Controls(found.denoise, deblur, 0, found.deblock - 0.1))


def for_cascade(found: Controls, sharpens: bool) -> Controls:
    """Smooth less than the damage asks, and sharpen a soft source more: the generator leaves soft edges soft."""
    less = Controls(*(amount - left for amount, left in zip(found, LEFT_BY_CASCADE, strict=True)))
    return rounded(less._replace(deblur=found.deblur + sharpens * min(found.deblur, 0.1)))


def is_clean(amounts: Controls) -> bool:
    return visible(amounts).keys() <= {"compression"} and amounts.deblock <= ORDINARY_COMPRESSION


def visible(amounts: Controls) -> dict[str, float]:
    return {kind: amount for kind, amount, least in zip(KINDS, amounts, VISIBLE, strict=True) if amount >= least}


def describe(options: Options, found: Controls, is_image: bool = False, is_cascade: bool = False) -> str:
    """Return what was found and, after `USING`, the flags that repeat the choice, with why the two differ.

    Such as "noise 0.5 (strong), blur 0.1 (slight); using: --denoise 0.5 --deblur 0.3 ... (deblur is fixed)".
    """
    amounts = zip(KINDS, found, strict=True)
    words = ", ".join(f"{kind} {amount:g} ({degree(amount)})" for kind, amount in amounts if amount)
    if is_clean(found):
        words = f"a clean source, with {words}" if words else "a clean source"
    chosen, given = chosen_controls(options, found, is_image, is_cascade), given_controls(options)
    reasons = [f"{', '.join(given)} {'is' if len(given) == 1 else 'are'} fixed"] if given else []
    # LEAST_DENOISE in place of 0 needs no excuse
    estimate = found._replace(denoise=max(found.denoise, LEAST_DENOISE))._replace(**given)
    if any(chosen) and chosen != estimate:
        reasons.append(f"{'at x4' if is_cascade else 'without noise'}, auto smooths less and may sharpen more")
    elif not any(chosen) and any(found._replace(**given)):
        reasons.append("too little damage for the restoration network")
    return f"{words}{USING}{chosen.flags}" + (f" ({'; '.join(reasons)})" if reasons else "")
