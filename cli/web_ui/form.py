"""Describe the controls of the web UI. They follow from `option_specs`; only their order is decided here."""

import math
from dataclasses import dataclass, replace
from functools import cache
from typing import Literal

from osediff_video import OptionSpec, option_specs
from osediff_video.options.control_labels import CHOICES, CONTAINERS, EXAMPLES, HELP, IMAGE_FORMATS
from osediff_video.options.control_wording import label_option

PREFIX = "options."
"""Begins the name of a control whose value goes into `Request.options`."""

RESTORATION_CONTROLS = ("denoise", "deblur", "dehalo", "deblock", "strength")
OWN_CONTROLS = {
    **{name: name for name in (*RESTORATION_CONTROLS, "deinterlace", "crop", "prefilter", "codec", "crf")},
    "scale": "size", "size": "size", "temporal": "steadiness", "temporal_strength": "steadiness",
    "start_s": "start", "end_s": "end",
}  # fmt: skip
"""The options that have a field of their own in requests and stored queues, and the name of that field."""

UPSCALING, RESTORATION, PICTURE, OUTPUT = "Upscaling", "Restoration", "Picture", "Output"
GROUPS = {
    "Size and range": UPSCALING, "Model": UPSCALING, "Temporal consistency": RESTORATION, "Input": PICTURE,
    "Encoding": OUTPUT,
}  # fmt: skip
"""Groups of the command's help that are merged here; any other keeps its name."""


@dataclass(frozen=True)
class Control:
    """Describe one row of the settings.

    name: its key in a request. choices: value and label of each entry of a select.
    placeholder: of a text; a select that has one also takes typed text.
    range: minimum, maximum and step of a slider. auto: the slider has an Auto button.
    auto_value: what it holds then. neutral: where its thumb rests while no automatic value is known.
    rare: it is folded away. media: the only kind of source that it is shown for.
    """

    name: str
    label: str
    group: str
    kind: Literal["select", "slider", "checkbox", "text"] = "select"
    help: str = ""
    choices: tuple[tuple[str, str], ...] = ()
    placeholder: str = ""
    range: tuple[float, float, float] | None = None
    auto: bool = False
    auto_value: str = "auto"
    neutral: float | None = None
    rare: bool = False
    media: Literal["video", "image"] | None = None


@cache
def offered_options() -> dict[str, OptionSpec]:
    """Return the options that a request may set, by name. The others name files, or have no meaning in a browser."""
    return {spec.name: spec for spec in option_specs() if spec.web}


def control_name(option: str) -> str:
    return option if option == "model" else OWN_CONTROLS.get(option, PREFIX + option)


@cache
def form() -> dict[str, Control]:
    """Return all controls by name, in the order in which they are shown."""
    made = {name: control_of(spec) for name, spec in offered_options().items()}
    flicker_help = "Blends each frame with the previous one. Lower it if you see ghosting."
    first = [
        Control("preset", "Preset", "", help="Settings for one kind of source. Auto chooses for each file."),
        replace(made["size"], choices=tuple(CHOICES["size"].items()), media=None,
                help="Auto makes 1080p of smaller videos, and up to 4K of photographs."),
        Control("model", "Model", UPSCALING),
        replace(made["interpolate"], rare=False),
        replace(made["prefilter"], rare=True),
        # the web UI extends the strength for a model that takes more
        *(replace(made[name], range=(0, 1, 0.05)) for name in RESTORATION_CONTROLS),
        Control("steadiness", label_option("temporal"), RESTORATION, "slider", flicker_help,
                range=(0, 0.95, 0.05), rare=True, media="video"),
        replace(made["guard"], rare=True),
        replace(made["rotate"], placeholder=""),
        replace(made["crop"], choices=tuple(CHOICES["crop"].items())),
        *(made[name] for name in ("aspect", "deinterlace", "brightness", "white_balance")),
        replace(made["tint"], kind="slider", range=(-2, 2, 0.1), auto=True, auto_value="", neutral=0, placeholder=""),
        made["codec"],
        Control("container", "File type", OUTPUT, choices=tuple(CONTAINERS.items()), media="video"),
        Control("image_format", "Image type", OUTPUT, choices=tuple(IMAGE_FORMATS.items()), media="image"),
        Control("name", "File name", OUTPUT, "text"),
        replace(made["crf"], kind="slider", range=(0, 51, 1), auto=True, auto_value="", rare=True),
        *(made[name] for name in ("bitrate", "preset", "pix_fmt")),
        replace(made["strict"], rare=True),
    ]  # fmt: skip
    controls = {one.name: one for one in first}
    for name, control in made.items():
        if name not in OWN_CONTROLS:
            controls.setdefault(control.name, control)
    return controls


def control_of(spec: OptionSpec) -> Control:
    """Return the control that suits the type of an option."""
    group = GROUPS.get(spec.group, spec.group)
    media: Literal["video"] | None = None if spec.images else "video"
    label = label_option(spec.name)
    explanation = HELP.get(spec.name, spec.help)
    plain = Control(control_name(spec.name), label, group, help=explanation, rare=spec.rare, media=media)
    if spec.kind == "bool" and spec.optional:
        return replace(plain, choices=(("", "Auto"), ("true", "On"), ("false", "Off")))
    if spec.kind == "bool":
        return replace(plain, kind="checkbox")
    if steps := slider_range(spec):
        neutral = None if spec.default == "auto" else spec.default
        return replace(plain, kind="slider", range=steps, auto=spec.auto, neutral=neutral)
    unset = {unset_value(spec): spec.unset.capitalize() or "Default"} if spec.optional else {}
    labels = unset | {value: value.capitalize() for value in spec.choices if value not in unset}
    if spec.name in CHOICES:
        example = f"such as {EXAMPLES[spec.name]}" if spec.name in EXAMPLES else ""
        return replace(plain, choices=tuple((labels | CHOICES[spec.name]).items()), placeholder=example)
    if spec.kind == "number" or not spec.choices:
        return replace(plain, kind="text", placeholder=spec.unset)
    placeholder = "" if spec.kind == "choice" else spec.metavar or label
    return replace(plain, choices=tuple(labels.items()), placeholder=placeholder)


def unset_value(spec: OptionSpec) -> str:
    """Return how a control holds None. An empty text leaves the preset's value; the keyword overrides it."""
    return "none" if "none" in spec.choices and spec.name not in OWN_CONTROLS else ""


def slider_range(spec: OptionSpec) -> tuple[float, float, float] | None:
    """Return minimum, maximum and step; None for an option whose default or range a slider cannot show."""
    if spec.kind != "number" or spec.optional or spec.range is None or math.inf in map(abs, spec.range):
        return None
    least, most = spec.range
    step = 1 if spec.integer else 0.05 if most - least == 1 else 10.0 ** math.floor(math.log10(most - least) - 1.5)
    if spec.default != "auto" and abs(math.remainder(spec.default - least, step)) > 1e-9:
        return None
    margin = step * spec.exclusive
    return round(least + margin, 9), round(most - margin, 9), step
