"""Fill in what earlier releases did not record of a job's settings."""

import hashlib
import itertools
import json
import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from image_core.migrations.jobs import predecessors
from osediff_video.migrations.deinterlace import FORMER_ANIMATION

PROGRAMS = {1: "0.1.0", 3: "0.2.0"}
"""The releases that wrote the job formats without a version and without a list of defaulted settings."""

FORMER_DEFAULTS = {"temporal_strength": 0.6}
"""Defaults that changed while jobs had no such list."""

OPTIONS_IN_0_2_0 = frozenset({
    "scale", "prompt", "color_fix", "negative_prompt", "guidance", "strength", "adaptive", "lora_scale", "keep_tones",
    "tile_px", "tile_overlap_px", "compile", "fast", "prompt_mode", "size", "start_s", "end_s", "deinterlace",
    "keep_rotation", "temporal", "temporal_strength", "shots", "uncertainty", "draws", "seed", "flow", "cuts", "fps",
    "pipe_format", "realtime", "codec", "crf", "preset", "pix_fmt", "options", "frames",
})  # fmt: skip
"""What that release recorded; it never grows. A later option states the former behaviour in its field, as `before`."""

OPTIONS_OF_0_2_0 = {"libx264": {"threads": "8"}}
"""What that release passed to an encoder unasked, besides the CRF and the encoder's own parameter string."""

DTYPES = ("float32", "float16", "bfloat16")

FORMER_CRF = {"libx264": 16, "libx265": 18, "libsvtav1": 20, "libvpx-vp9": 20}
"""The default CRF up to 0.3.0, by codec."""


def guess_defaulted(settings: Mapping[str, Any], defaults: Mapping[str, Any]) -> list[str]:
    """Guess from the values which settings and encoder options the user left at their defaults."""
    names = [name for name, value in (*defaults.items(), *FORMER_DEFAULTS.items()) if (name, value) in settings.items()]
    crf = f"{FORMER_CRF.get(settings['codec'], '')}"
    return names + [f"option {name}" for name, value in settings["options"] if name != "crf" or value == crf]


def former_fingerprints(
    settings: Mapping[str, Any],
    usual: Collection[str],
    model: str,
    added: Mapping[str, Any],
    found: Mapping[str, Any] | None = None,
) -> set[str]:
    """Return the hashes by which 0.2.0 recorded a finished result with these settings, by any engine and precision.

    usual: the defaulted settings. model: its identity in 0.2.0. found: defaulted settings as the result has them.
    added: the later settings, each with its former value. Empty where the user asks for a newer option.
    """
    if any(settings.get(name, value) != value and name not in usual for name, value in added.items()):
        return set()
    known = {name: value for name, value in settings.items() if name not in added}
    models = {model, re.sub(r" \S+ \d+(\.\d+)+$", "", model)}
    models |= {former for name in models for former in predecessors(name)}
    models |= {other for name in models for other in vary_precision(name)}
    choices = {name: [known[name], value] for name, value in (found or {}).items() if known[name] != value}
    choices["model"] = list(models)
    if known["deinterlace"] in ("found", "auto"):  # the presets for tapes and discs said "on", animation "off"
        is_animation = known.get("temporal_strength") == FORMER_ANIMATION["temporal_strength"]
        choices["deinterlace"] = ["auto", "on", *["off"] * is_animation]
    variants = (known | dict(zip(choices, values, strict=True)) for values in itertools.product(*choices.values()))
    return {fingerprint(one | {"options": options}) for one in variants for options in former_options(one, usual)}


def vary_precision(model: str) -> Iterator[str]:
    """Yield a model's identity in each precision; a second type is the autoencoder's. "auto" went by the machine."""
    for types in (*itertools.permutations(DTYPES, 1), *itertools.permutations(DTYPES, 2)):
        yield re.sub(r"( b?float\d+)+", " " + " ".join(types), model)


def former_options(settings: Mapping[str, Any], usual: Collection[str]) -> Iterator[list[list[str]]]:
    """Yield the encoder options that 0.2.0 may have had for these settings."""
    codec, present = settings["codec"], dict(settings["options"])
    asked = {name: value for name, value in present.items() if f"option {name}" not in usual}
    crf = {"crf": f"{FORMER_CRF[codec]}"} if "option crf" in usual and codec in FORMER_CRF else {}
    key = f"{codec.removeprefix('lib')}-params"
    for own in ({}, {key: present.get(key, "asm=avx2")}):
        yield [list(pair) for pair in sorted((OPTIONS_OF_0_2_0.get(codec, {}) | crf | own | asked).items())]


def fingerprint(settings: Mapping[str, Any]) -> str:
    return hashlib.sha256(json.dumps(settings, sort_keys=True).encode()).hexdigest()
