"""Define the restoration controls, and choose their values from what was found in a source. Standard library only."""

import math
from bisect import bisect
from typing import Literal, NamedTuple, Protocol

from image_core.reporting.remarks import Remark

Control = float | Literal["auto"]


class Options(Protocol):
    """Have an attribute for each control, as `UpscaleOptions` does."""

    @property
    def deblock(self) -> Control: ...

    @property
    def scale(self) -> float: ...

    @property
    def strength(self) -> Control: ...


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
PLAIN_KINDS = ("noise", "blur", "halos", "compression artifacts")

DEGREE_LIMITS = 0.25, 0.5
"""The amounts from which damage is called medium and strong."""

JPEG_DEGREE_LIMITS = 0.65, 0.8
"""The same for an image's compression, which is estimated at about 0.5 even for JPEG quality 92."""

USING = "; using: "
"""Separates what was found from what is used, in a description."""

STEP = 0.05
"""Estimates are rounded to it, so that short flags repeat them exactly."""

LEAST_DENOISE = STEP
"""What auto chooses for a source without noise. 0 asks to keep grain, and so keeps some of a codec's noise too."""

DEBLOCK_ON_GRAIN = 0.15
"""The least for a damaged image whose grain is kept: with all controls at 0, the restoration network would not run."""

USUAL_DENOISE = 0.5
"""What auto is for a community model with this control: the default of realesr-general's authors."""

SOFT = 0.1, 0.2
NOISY = 0.0, 0.5
BLOCKY = 0.7, 1.0
"""The blur over which the source's share in a result rises, and the noise and compression over which it falls to 0."""


class Calibration(NamedTuple):
    """Map the damage that was found to the controls that give the best result.

    limits: each amount alone counts as clean up to its limit; several add up as a vector's components do.
    gains, offsets: of each control, as a linear function of its amount.
    blur_per_halos: so much of the blur is left for each unit of halos, which sharpening would strengthen.
    most_deblur: auto sharpens no more than this. Beyond it, the outlines of a soft film or tape turn hard.
    most_source_share: auto lowers the strength by so much for soft live action, to keep it looking photographed.
    image_row: the row that a model with this one for video takes for single images.
    """

    limits: Controls
    gains: Controls
    offsets: Controls
    most_deblur: float = 1.0
    most_source_share: float = 0.0
    blur_per_halos: float = 0.0
    image_row: str = "image"

    def is_clean(self, found: Controls) -> bool:
        return sum((amount / limit) ** 2 for amount, limit in zip(found, self.limits, strict=True)) <= 1

    def controls(self, found: Controls) -> Controls:
        found = found._replace(deblur=max(0.0, found.deblur - self.blur_per_halos * found.dehalo))
        lines = zip(found, self.gains, self.offsets, strict=True)
        chosen = round_controls(Controls(*(gain * amount + offset for amount, gain, offset in lines)))
        return chosen._replace(denoise=max(chosen.denoise, LEAST_DENOISE), deblur=min(chosen.deblur, self.most_deblur))

    def source_share(self, found: Controls) -> float:
        """Return the share of the resized source in a result of live action."""
        damage = max(position_in(found.denoise, NOISY), position_in(found.deblock, BLOCKY))
        return round_amount(self.most_source_share * position_in(found.deblur, SOFT) * (1 - damage))


CALIBRATIONS = {
    "x1": Calibration(
        limits=Controls(0.2, 0.45, math.inf, 0.57),
        gains=Controls(1.1, 2, 0, 1),
        offsets=Controls(-0.12, -0.55, 0, -0.1),
        most_deblur=0.6,
    ),
    "x2": Calibration(
        limits=Controls(0.15, 0.22, 0.125, 0.57),
        gains=Controls(0.9, 1.25, 0.8, 1),
        offsets=Controls(0, -0.05, 0.01, -0.1),
        most_deblur=0.6,
        blur_per_halos=0.33,
    ),
    "x4": Calibration(
        limits=Controls(0.1, 0.2, 0.2, 0.32),
        gains=Controls(1, 1.6, 1, 1),
        offsets=Controls(-0.05, 0, -0.15, -0.2),
        most_deblur=0.45,
        most_source_share=0.45,
        image_row="x4 image",
    ),
    "faithful": Calibration(
        limits=Controls(0.16, 0.3, 0.46, 0.62),
        gains=Controls(1, 1.5, 1.1, 1),
        offsets=Controls(-0.05, -0.1, -0.05, -0.1),
        most_deblur=0.35,
    ),
    "image": Calibration(
        limits=Controls(0.2, 0.22, math.inf, 0.62),
        gains=Controls(1.23, 1, 1, 1),
        offsets=Controls(0, 0, -0.05, -0.25),
        most_deblur=0.6,
    ),
    "x4 image": Calibration(
        limits=Controls(0.2, 0.22, math.inf, 0.62),
        gains=Controls(1.23, 0.7, 1, 1),
        offsets=Controls(0, 0, -0.05, -0.25),
        most_deblur=0.45,
    ),
}
"""Fitted by `benchmarks.calibration`: those for video to PSNR and LPIPS, the faithful one to PSNR alone.

The rows x2 and x4 were then adjusted with `benchmarks.harm --tuning` and `benchmarks.blind_sheets`: real footage
needs its slight blur removed, above all at x4. At x2, a gain replaces a fitted offset that left slight noise, and the
limit of compression lies above what `benchmarks.clean_video` finds. That of halos cannot: sharpened grass is estimated
no higher than some clean footage, and loses 2 dB without restoration.
x1 is set by hand: without upscaling only clear damage is worth a change, and a camera's halos do not grow.
The rows for images are set by hand too: strong grain has to go completely, but skin soon turns waxy, and sharpening
alone is the photographer's choice. At x4 an image gets less of it, since the generator sharpens too.
"""

USUAL_CALIBRATION = CALIBRATIONS["x2"]


def degree(amount: float, limits: tuple[float, float] = DEGREE_LIMITS) -> str:
    return ("slight", "medium", "strong")[bisect(limits, amount)]


def name_degrees(amounts: Controls, is_image: bool) -> list[str]:
    """Return a word for each amount."""
    *others, compression = amounts
    limits = JPEG_DEGREE_LIMITS if is_image else DEGREE_LIMITS
    return [*map(degree, others), degree(compression, limits)]


def position_in(amount: float, limits: tuple[float, float]) -> float:
    """Return 0 up to the first limit, rising to 1 at the second."""
    low, high = limits
    return min(max((amount - low) / (high - low), 0), 1)


def round_amount(amount: float) -> float:
    return round(STEP * round(min(max(amount, 0), 1) / STEP), 2)


def round_controls(estimate: Controls) -> Controls:
    return Controls(*map(round_amount, estimate))


def given_controls(options: Options) -> dict[str, float]:
    """Return the controls that are set to a number."""
    return {name: float(value) for name in Controls._fields if (value := getattr(options, name)) != "auto"}


def is_automatic(options: Options) -> bool:
    """Return whether any control depends on the source."""
    return len(given_controls(options)) < len(Controls._fields)


def choose_calibration(options: Options, is_image: bool, video: Calibration) -> Calibration:
    """Return the row for a source. Where grain is kept it is the faithful one: sharpening would amplify the grain.

    video: the model's row for a video that it upscales.
    """
    if given_controls(options).get("denoise") == 0:
        return CALIBRATIONS["faithful"]
    if is_image:
        return CALIBRATIONS[video.image_row]
    return CALIBRATIONS["x1"] if options.scale < 1.25 else video


def needs_damage(options: Options, video: Calibration) -> bool:
    """Return whether a control or the strength of a video depends on its damage."""
    has_share = options.strength == "auto" and choose_calibration(options, False, video).most_source_share > 0
    return has_share or is_automatic(options)


def chosen_controls(
    options: Options, found: Controls, is_image: bool = False, video: Calibration = USUAL_CALIBRATION
) -> Controls:
    """Return the options' numbers, and calibrated values for those at auto; all 0 if nothing calls for restoration."""
    return apply_calibration(choose_calibration(options, is_image, video), options, found, is_image)


def apply_calibration(calibration: Calibration, options: Options, found: Controls, is_image: bool) -> Controls:
    given = given_controls(options)
    left = found._replace(**given)
    if is_image:  # noise counts even if it is to stay: the network for clean sources would draw a grid into it
        left = left._replace(denoise=found.denoise)
    if not any(given.values()) and calibration.is_clean(left):
        return Controls()
    chosen = calibration.controls(found)
    if is_image and given.get("denoise") == 0:
        chosen = chosen._replace(deblock=max(chosen.deblock, DEBLOCK_ON_GRAIN))
    return chosen._replace(**given)


def choose_strength(options: Options, found: Controls, is_image: bool, video: Calibration, live_action: float) -> float:
    """Return the options' strength, or what auto stands for. live_action: 1, down to 0 for a drawing."""
    if options.strength != "auto":
        return options.strength
    return round(1 - live_action * choose_calibration(options, is_image, video).source_share(found), 2)


def describe(
    options: Options,
    found: Controls,
    is_image: bool = False,
    video: Calibration = USUAL_CALIBRATION,
    live_action: float = 1.0,
) -> str:
    """Return what was found and, after `USING`, the flags that repeat the choice, with why the two differ.

    Such as "noise 0.5 (strong), blur 0.1 (slight); using: --denoise 0.5 --deblur 0.3 ... (deblur is fixed)".
    """
    amounts = zip(KINDS, found, name_degrees(found, is_image), strict=True)
    words = ", ".join(f"{kind} {amount:g} ({word})" for kind, amount, word in amounts if amount)
    calibration = choose_calibration(options, is_image, video)
    if calibration.is_clean(found):
        words = f"a clean source, with {words}" if words else "a clean source"
    chosen, given = chosen_controls(options, found, is_image, video), given_controls(options)
    fixed = list(given) if options.strength == "auto" else [*given, "strength"]
    reasons = [f"{', '.join(fixed)} {'is' if len(fixed) == 1 else 'are'} fixed"] if fixed else []
    # LEAST_DENOISE in place of 0 needs no excuse
    estimate = found._replace(denoise=max(found.denoise, LEAST_DENOISE))._replace(**given)
    if any(chosen) and chosen != estimate:
        reasons.append("auto chooses the values that work best with this model")
    elif not any(chosen) and any(found._replace(**given)):
        reasons.append("too little damage to need repair")
    strength = choose_strength(options, found, is_image, video, live_action)
    if options.strength == "auto" and strength < 1:
        reasons.append("soft live action gets a lower strength")
    return f"{words}{USING}{chosen.flags} --strength {strength:g}" + (f" ({'; '.join(reasons)})" if reasons else "")


def describe_repairs(
    options: Options,
    found: Controls,
    is_image: bool = False,
    video: Calibration = USUAL_CALIBRATION,
    where: str = "",
    live_action: float = 1.0,
) -> Remark:
    """Return a job's message on damage; its brief form is like "repairing: strong noise, slight blur".

    where: the part of the video, such as " from 3.0 s on".
    """
    chosen = chosen_controls(options, found, is_image, video)
    amounts = found._replace(deblock=found.deblock or chosen.deblock)  # see DEBLOCK_ON_GRAIN
    amounts = amounts._replace(**given_controls(options))
    kinds = zip(name_degrees(amounts, is_image), PLAIN_KINDS, amounts, chosen, strict=True)
    repairs = ", ".join(f"{word} {kind}" for word, kind, amount, control in kinds if amount and control)
    is_clean = choose_calibration(options, is_image, video).is_clean(found)
    nothing = "nothing, the source looks clean" if is_clean else "nothing with these settings"
    details = describe(options, found, is_image, video, live_action)
    return Remark(f"found{where}: {details}", f"repairing{where}: {repairs or nothing}")
