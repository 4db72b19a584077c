"""Identify the images that releases up to 0.4.0 made: they recorded a hash of all options and of the weights."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from typing import Any

from image_core.migrations.jobs import SHIPPED
from osediff_video.migrations.presets import RELEASED_PRESETS

FORMER_OPTIONS: dict[str, Any] = {
    "scale": 4.0, "prompt": None, "color_fix": "auto", "negative_prompt": None, "guidance": 1.0, "strength": 1.0,
    "adaptive": False, "lora_scale": 1.0, "keep_tones": False, "batch": None, "tile_px": None, "tile_overlap_px": 64,
    "compile": False, "fast": False, "tiny_decoder": None, "prompt_mode": "auto",
}  # fmt: skip
FORMER_BACKENDS = ("float32", "bfloat16", "float16")


def former_hashes(
    asked: Mapping[str, Any], preset: str | None, size: str | None, record: bool, identity: str, bundled: Iterable[str]
) -> set[str]:
    """Return what a release may have recorded for the same command.

    asked: the options that are neither defaults nor the preset's. identity: of the model now. bundled: the names of
    the bundled models that the command may have meant.
    """
    if asked.keys() - FORMER_OPTIONS.keys():
        return set()
    given = RELEASED_PRESETS.get(preset or "", {}) | dict(asked)
    options = {name: given.get(name, default) for name, default in FORMER_OPTIONS.items()}
    backends = (*FORMER_BACKENDS, identity.split(" ", 2)[-1])
    models = {f"{name} {digest} {backend}" for name in bundled for digest in SHIPPED[name] for backend in backends}
    records = (json.dumps([options, size, record, model]) for model in {identity, *models})
    return {hashlib.sha256(text.encode()).hexdigest()[:16] for text in records}
