"""Compare an image job with the earlier result at its target, and write a new result with its record."""

import hashlib
import json
from collections.abc import Callable
from pathlib import Path
from typing import cast

from image_core.bundle import read_bundle
from image_core.errors import ImageError
from image_core.models.catalogue import EMBEDDED, find_model
from image_core.models.identity import weights_digest
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.auto import AutoUpscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.images.image_file import ImageFile, writing_beside
from osediff_video.job.content import describe_source
from osediff_video.job.ending import CompleteRecord, place_result
from osediff_video.job.result_record import ResultRecord, Verdict
from osediff_video.migrations.weights import SHIPPED
from osediff_video.planning.presets import read_preset
from osediff_video.sources.identity import hash_files, stamp_of

DEFAULTS = UpscaleOptions()


def compare_image(record: ResultRecord, source: Path, settings: str, has_user_code: bool) -> Verdict:
    """Do as `ResultRecord.compare`. settings: from `hash_settings`; empty if no result has them."""
    return record.compare([source], bool(settings) and record.settings == settings, has_user_code)


def begin_image_record(source: Path) -> ResultRecord:
    """Return a record with the source as it is before it is read. Raises MediaError or OSError."""
    return ResultRecord(describe_source([source], hash_files([source])), source.name)


def check_unchanged(source: Path, record: ResultRecord) -> None:
    """Raise ImageError if a source is no longer as `begin_image_record` found it."""
    if stamp_of([source]) != record.source.stamp:
        raise ImageError(f"{source}: changed during the work; run the same command again when it is complete")


def place_image(
    target: Path,
    image: ImageFile,
    overwrite: bool,
    record: ResultRecord | None = None,
    *,
    prepare: Callable[[Path], list[str]] = lambda _: [],
    complete: CompleteRecord | None = None,
) -> list[str]:
    """Write a result, and return notes on that. Raises OutputError.

    record: without one it never counts as finished. prepare: gets the file before its rename, and returns notes.
    """
    with writing_beside(target, image) as part:
        notes = prepare(part)
        record = record or ResultRecord()
        return notes + place_result(part, target, record, overwrite=overwrite, notes=notes, complete=complete)


def hash_settings(upscaler: Upscaler, size: str | None, record: bool, preset: str | None = None) -> str:
    """Return the hash of what the user asked for.

    Defaults, the settings of a bundled preset and the weights of a bundled model are left out: a release may change
    them. preset: its name.
    """
    usual = vars(read_preset(preset).image if preset else DEFAULTS)
    options = vars(upscaler.options) | {"batch": None}
    asked = {name: value for name, value in options.items() if value != usual[name]}
    model = bundled_names(upscaler)[:1] or upscaler.identity
    text = json.dumps([asked, preset, size, record, model], sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def bundled_names(upscaler: Upscaler) -> list[str]:
    """Return the names of the bundled models that an upscaler may run; none for another model."""
    if upscaler.is_automatic:
        candidates = cast(AutoUpscaler, upscaler).candidates
        names = find_model(candidates.one_step, device=upscaler.device_type).path.name, candidates.compact
        return [name for name in names if name in SHIPPED]
    name, digest = [*upscaler.identity.split(" "), ""][:2]
    return [name] if name in SHIPPED and digest == weights_digest(read_bundle(EMBEDDED / name)) else []
