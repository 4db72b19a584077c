"""Hash the settings of an image, by which an earlier result counts as finished."""

import hashlib
import json
from dataclasses import asdict, replace
from typing import TYPE_CHECKING, cast

from image_core.bundle import read_bundle
from image_core.models.catalogue import EMBEDDED, find_model
from image_core.models.identity import weights_digest
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.auto import AutoUpscaler
from osediff_video.migrations.weights import SHIPPED
from osediff_video.planning.presets import read_preset

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler


def settings_of(upscaler: "Upscaler", size: str | None, record: bool, preset: str | None = None) -> str:
    """Return the hash of what the user asked for.

    Defaults, the settings of a bundled preset and the weights of a bundled model are left out: a release may change
    them. preset: its name.
    """
    usual = asdict(read_preset(preset).image if preset else UpscaleOptions())
    options = asdict(replace(upscaler.options, batch=None))
    asked = {name: value for name, value in options.items() if value != usual[name]}
    model = bundled_names(upscaler)[:1] or upscaler.identity
    text = json.dumps([asked, preset, size, record, model], sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def bundled_names(upscaler: "Upscaler") -> list[str]:
    """Return the names of the bundled models that an upscaler may run; none for another model."""
    if upscaler.is_automatic:
        candidates = cast(AutoUpscaler, upscaler).candidates
        names = find_model(candidates.one_step, device=upscaler.device_type).path.name, candidates.compact
        return [name for name in names if name in SHIPPED]
    name, digest = [*upscaler.identity.split(" "), ""][:2]
    return [name] if name in SHIPPED and digest == weights_digest(read_bundle(EMBEDDED / name)) else []
