"""Record in a result the weights and options that it was measured with, and tell whether they are still today's."""

import hashlib
from dataclasses import fields
from pathlib import Path
from typing import Any, Literal

from image_core.models.catalogue import EMBEDDED, find_model
from image_core.models.identity import weights_digest
from image_core.networks.compact.weights import ESTIMATOR_FILE
from image_core.options.upscale import UpscaleOptions
from image_core.storage.files import sha256
from osediff_video.job.manifest import DEFAULTS, UNDECISIVE
from osediff_video.migrations.settings import BEFORE_IT_EXISTED

ROOT = Path(__file__).parents[2]
KEY, EXTERNAL = "measured_with", "external"
AUXILIARY = {
    "small_faces": ROOT / "image_core/networks/local_strength/small_faces.safetensors",
    "small_print": ROOT / "image_core/networks/local_strength/small_print.safetensors",
    "estimator": ESTIMATOR_FILE,
    "photo_estimator": ROOT / "image_core/networks/compact/photo_estimator.safetensors",
}
"""Networks that are no part of a model's identity."""

ESTIMATORS = {"video": "estimator", "image": "photo_estimator"}

IGNORED = UNDECISIVE | {"scale", "draws", "fps", "pipe_format", "deinterlacer"}
"""Options whose defaults shape no stored result: the sources are progressive files, and are not cropped."""

ON_A_CPU = {"temporal": "pixel", "strength": 1.0}
"""What automatic defaults stand for where the results are measured. Stamps hold the strength before auto lowers it."""

Scope = Literal["video", "image"]


def stamp(model: str | Path | None, scope: Scope | None = "video", **options: object) -> dict[str, Any]:
    """Return what a benchmark adds to a row.

    model: None for a baseline such as bicubic. scope: whether this program ran it on video or on single images; None
    if another program ran it. options: those that the benchmark set.
    """
    if model is None:
        return {KEY: {"weights": {}, "options": options}}
    names = [str(model) if is_bundled(str(model)) else Path(model).stem]
    if is_bundled(names[0]) and find_model(names[0]).config.kind != "compact":
        names += ["small_faces", "small_print"]
    if is_bundled(names[0]) and scope:
        names.append(ESTIMATORS[scope])
    used = {"scope": scope, "defaults": defaults(scope)} if scope else {}
    return {KEY: {"weights": {name: digest(name) for name in names}, "options": options, **used}}


def outdated(row: dict[str, Any]) -> list[str]:
    """Describe each weight and default that has changed since a row was measured."""
    if KEY not in row:
        return [f"has no {KEY}"]
    used = row[KEY]
    before = used["weights"] | used.get("defaults", {})
    now = {name: digest(name) for name in used["weights"]} | (defaults(used["scope"]) if "scope" in used else {})
    changed = sorted(name for name in before.keys() | now.keys() if before.get(name) != now.get(name))
    return [f"{name} was {before.get(name, 'off')}, is {now.get(name, 'off')}" for name in changed]


def is_bundled(name: str) -> bool:
    return name in {folder.name for folder in EMBEDDED.iterdir()}


def digest(name: str) -> str:
    """Return a hash of a network of this repository; for a bundle, with the settings that it brings."""
    if name in AUXILIARY:
        return sha256(AUXILIARY[name])[:16]
    if not is_bundled(name):
        return EXTERNAL
    bundle = find_model(name)
    facts = weights_digest(bundle), bundle.config.defaults, "none", "faithful"  # as in the stored stamps
    return hashlib.sha256(repr(facts).encode()).hexdigest()[:16]


def defaults(scope: Scope) -> dict[str, Any]:
    """Return the defaults that are switched on. So a new option outdates no result until it is on by default."""
    names = DEFAULTS.keys() if scope == "video" else {field.name for field in fields(UpscaleOptions)}
    return {
        name: value
        for name, value in (DEFAULTS | ON_A_CPU).items()
        if name in names - IGNORED and (value or None) != (BEFORE_IT_EXISTED.get(name) or None)
    }
