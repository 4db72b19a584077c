"""Lay the options of one call over those of a loaded model or a preset. Standard library only."""

from dataclasses import replace
from typing import Any

from image_core.options.given import select_given
from image_core.options.upscale import UpscaleOptions

FIXED_AT_LOAD = "prefilter", "lora_scale", "tiny_decoder", "prompt_mode", "compile"
"""The options that decide which networks are loaded, and how."""


def has_default_scale(options: UpscaleOptions) -> bool:
    """Return whether nobody has set the scale. A 4 that was set is another object than the default."""
    return options.scale is UpscaleOptions.scale


def override[Options: Any](base: Options, own: Options) -> Options:
    """Return `base` with the fields that are set in `own`."""
    return replace(base, **select_given(own))
