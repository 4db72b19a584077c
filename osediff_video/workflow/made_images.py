"""Remember which images were made, so that the same command goes on where it stopped."""

import hashlib
import json
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import asdict, replace
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, cast

import platformdirs

from image_core.bundle import read_bundle
from image_core.compat.jobs import SHIPPED, find_former_model
from image_core.models.catalogue import EMBEDDED, find_model
from image_core.models.identity import weights_digest
from image_core.options import UpscaleOptions, with_defaults
from image_core.storage.files import sha256
from image_core.upscalers.auto import AutoUpscaler
from osediff_video.compat.made_images import former_hashes
from osediff_video.job.attributes import attach_record, read_attached
from osediff_video.job.identity import stamp_of
from osediff_video.workflow.presets import read_preset

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler

BUCKET_DIGITS = 2  # of a hash: each of 256 journals stays short


def find_made_image(source: Path, target: Path) -> set[str] | None:
    """Return the settings with which the target was made of this source; None if it is no known result."""
    content = sha256(target)
    entries = read_entries(content)
    if not entries and (attached := read_attached(target, content)):
        entries = [[attached["source"], attached["settings"]]]
    if entries:
        source_hash = sha256(source)
        return {entry[-1] for entry in entries if entry[:1] == [source_hash]}
    facts = read_former_journal(target.parent).get(target.name)
    if not facts or facts[0] != stamp_of([target]):
        return None
    return set(facts[2:]) if facts[1:2] == [stamp_of([source])] else set()


def is_edited_image(target: Path) -> bool:
    """Return whether a result was written to this path, and something else is there now."""
    if read_entries(sha256(target)):
        return False
    facts = read_former_journal(target.parent).get(target.name)
    return bool(read_entries(hash_path(target))) or bool(facts and facts[0] != stamp_of([target]))


def record_image(source: Path, target: Path, written: Path, settings: str) -> None:
    """Remember a result by its content, by its path, and in itself for where the state folder is missing."""
    with suppress(OSError):
        record = {"content": sha256(written), "source": sha256(source), "settings": settings}
        attach_record(written, record)
        for key, *facts in (list(record.values()), [hash_path(target)]):
            journal = locate_journal(key[:BUCKET_DIGITS])
            journal.parent.mkdir(parents=True, exist_ok=True)
            with journal.open("a", encoding="utf-8") as lines:
                lines.write("\n" + json.dumps([key, *facts]))  # a line that was cut off stays on its own


def read_entries(key: str) -> list[list[str]]:
    return [facts for name, *facts in read_journal(locate_journal(key[:BUCKET_DIGITS])) if name == key]


@lru_cache(8)  # no longer written to
def read_former_journal(folder: Path) -> dict[str, list[str]]:
    """Return what releases up to 0.8.0 recorded by name: the stamps of the result and its source, and the settings."""
    return {name: facts for name, *facts in read_journal(locate_journal(hash_path(folder)))}


def read_journal(path: Path) -> Iterator[list[str]]:
    with suppress(OSError):
        for line in path.read_text(encoding="utf-8", errors="replace").splitlines():
            with suppress(ValueError):
                if isinstance(entry := json.loads(line), list) and entry:
                    yield entry


def hash_path(path: Path) -> str:
    return hashlib.sha256(str(path.absolute()).encode(errors="surrogateescape")).hexdigest()


def locate_journal(name: str) -> Path:
    return platformdirs.user_state_path("osediff", appauthor=False) / "images" / f"{name}.jsonl"


def settings_of(upscaler: "Upscaler", size: str | None, record: bool, preset: str | None = None) -> list[str]:
    """Return the hash of what the user asked for, and after it those by which releases knew the same.

    Defaults, the settings of a bundled preset and the weights of a bundled model are left out: a release may change
    them. preset: its name.
    """
    hashes = hash_settings(upscaler.options, bundled_names(upscaler), upscaler.identity, size, record, preset)
    if former := find_former_model(upscaler):
        options = with_defaults(upscaler.options, find_model(former).config.defaults)
        hashes += hash_settings(options, [former], upscaler.identity, size, record, preset)
    return hashes


def hash_settings(
    settings: UpscaleOptions, names: list[str], identity: str, size: str | None, record: bool, preset: str | None
) -> list[str]:
    usual = asdict(read_preset(preset).image if preset else UpscaleOptions())
    options = asdict(replace(settings, batch=None))
    asked = {name: value for name, value in options.items() if value != usual[name]}
    text = json.dumps([asked, preset, size, record, names[:1] or identity], sort_keys=True)
    former = former_hashes(asked, preset, size, record, identity, names)
    return [hashlib.sha256(text.encode()).hexdigest()[:16], *former]


def bundled_names(upscaler: "Upscaler") -> list[str]:
    """Return the names of the bundled models that an upscaler may run; none for another model."""
    if upscaler.is_automatic:
        candidates = cast(AutoUpscaler, upscaler).candidates
        names = find_model(candidates.one_step, device=upscaler.device_type).path.name, candidates.compact
        return [name for name in names if name in SHIPPED]
    name, digest = [*upscaler.identity.split(" "), ""][:2]
    return [name] if name in SHIPPED and digest == weights_digest(read_bundle(EMBEDDED / name)) else []
