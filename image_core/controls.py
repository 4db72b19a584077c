"""Define the restoration controls, and choose their values from what was found in a source. Standard library only."""

from typing import TYPE_CHECKING, Literal, NamedTuple

if TYPE_CHECKING:
    from image_core.options import UpscaleOptions

Control = float | Literal["auto"]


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

STEP = 0.05
"""Estimates are rounded to it, so that short flags repeat them exactly."""

VISIBLE = Controls(denoise=0.1, deblur=0.15, dehalo=0.15, deblock=0.1)
"""Smaller estimates count as 0."""

ORDINARY_COMPRESSION = 0.55
"""Up to this, and without other damage, a source counts as clean: the network for clean sources removes as much."""


def degree(amount: float) -> str:
    return "slight" if amount < 0.25 else "medium" if amount < 0.5 else "strong"


def rounded(estimate: Controls) -> Controls:
    steps = (round(STEP * round(min(amount, 1) / STEP), 2) for amount in estimate)
    return Controls(*(amount if amount >= least else 0.0 for amount, least in zip(steps, VISIBLE, strict=True)))


def given_controls(options: "UpscaleOptions") -> dict[str, float]:
    """Return the controls that are set to a number."""
    return {name: float(value) for name in Controls._fields if (value := getattr(options, name)) != "auto"}


def is_automatic(options: "UpscaleOptions") -> bool:
    """Return whether any control depends on the source."""
    return len(given_controls(options)) < len(Controls._fields)


def chosen_controls(options: "UpscaleOptions", found: Controls) -> Controls:
    """Return the options' numbers, and for those at auto what was found."""
    chosen = found._replace(**given_controls(options))
    if options.deblock == "auto" and not any(chosen[:3]) and chosen.deblock <= ORDINARY_COMPRESSION:
        return Controls()
    return chosen


def describe(options: "UpscaleOptions", found: Controls) -> str:
    """Return the damage in words, such as "noise strong, blur slight", and the flags that repeat the choice."""
    visible = chosen_controls(type(options)(), found)
    words = [f"{kind} {degree(amount)}" for kind, amount in zip(KINDS, visible, strict=True) if amount]
    return f"{', '.join(words) or 'a clean source'} ({chosen_controls(options, found).flags})"
