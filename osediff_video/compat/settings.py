"""Fill in what earlier releases did not record of a job's settings."""

import hashlib
import json
import re
from collections.abc import Collection, Mapping
from typing import Any

from image_core.compat.jobs import predecessors
from osediff_video.compat.deinterlace import RECORDED

PROGRAMS = {1: "0.1.0", 3: "0.2.0"}
"""The releases that wrote the job formats without a version and without a list of defaulted settings."""

FORMER_DEFAULTS = {"temporal_strength": 0.6}
"""Defaults that changed while jobs had no such list."""

BEFORE_IT_EXISTED: dict[str, Any] = {"fuse": False}
"""Settings added since 0.2.0, each with the value that gives the former behaviour.

Every new field of `UpscaleOptions`, `VideoOptions` and `EncoderPlan` needs an entry, whatever its default is.
"""

COMPUTED_BEFORE: Mapping[str, Any] = {"spares_print": False, "light_unet": False}
"""The same for the parts of a computation that a resumed job keeps."""

FORMER_CRF = {"libx264": 16, "libx265": 18, "libsvtav1": 20, "libvpx-vp9": 20}
"""The default CRF up to 0.3.0, by codec."""


def defaulted(settings: Mapping[str, Any], defaults: Mapping[str, Any]) -> list[str]:
    """Guess from the values which settings and encoder options the user left at their defaults."""
    names = [name for name, value in (*defaults.items(), *FORMER_DEFAULTS.items()) if (name, value) in settings.items()]
    crf = f"{FORMER_CRF.get(settings['codec'], '')}"
    return names + [f"option {name}" for name, value in settings["options"] if name != "crf" or value == crf]


def former_fingerprints(settings: Mapping[str, Any], usual: Collection[str], model: str) -> set[str]:
    """Return the hashes by which 0.2.0 recorded a finished result with these settings, by any engine.

    usual: the defaulted settings. model: its identity in 0.2.0. Empty where the user asks for a newer option.
    """
    if any(settings[name] != value and name not in usual for name, value in BEFORE_IT_EXISTED.items()):
        return set()
    known = {name: value for name, value in settings.items() if name not in BEFORE_IT_EXISTED}
    defaults = {"level": None, "preset": None, "crf": f"{FORMER_CRF.get(known['codec'], '')}"}
    options = dict(known["options"]) | {name: value for name, value in defaults.items() if f"option {name}" in usual}
    known["options"] = [[name, value] for name, value in options.items() if value is not None]
    models = {model, re.sub(r" \S+ \d+(\.\d+)+$", "", model)}
    models |= {former for name in models for former in predecessors(name)}
    presets = ("auto", "on") if known["deinterlace"] in RECORDED.values() else (known["deinterlace"],)
    return {fingerprint(known | {"model": m, "deinterlace": d}) for m in models for d in presets}


def fingerprint(settings: Mapping[str, Any]) -> str:
    return hashlib.sha256(json.dumps(settings, sort_keys=True).encode()).hexdigest()
