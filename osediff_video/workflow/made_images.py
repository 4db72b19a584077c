"""Remember which images of a folder were made, so that the same command goes on where it stopped."""

import hashlib
import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING, cast

import platformdirs

from image_core.bundle import read_bundle
from image_core.compat.jobs import SHIPPED, find_former_model
from image_core.errors import MediaError, OutputError
from image_core.models.catalogue import EMBEDDED, find_model
from image_core.models.identity import weights_digest
from image_core.options import UpscaleOptions, with_defaults
from image_core.upscalers.auto import AutoUpscaler
from osediff_video.compat.made_images import former_hashes
from osediff_video.job.identity import stamp_of
from osediff_video.workflow.presets import read_preset

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler

Facts = list[str]
"""Stamps of the result and of its source, and the settings."""


class Made:
    """Hold what earlier runs made in some folders, and add to it.

    Each folder has a journal among the user's program states. A machine without one remembers nothing.
    """

    def __init__(self, folders: Iterable[Path]) -> None:
        self.found: dict[Path, Facts] = {}
        for folder in folders:
            with suppress(OSError):
                for line in journal(folder).read_text(encoding="utf-8", errors="replace").splitlines():
                    with suppress(ValueError, TypeError):  # a line that a failure of power cut off
                        name, *facts = json.loads(line)
                        self.found[folder / name] = facts

    def holds(self, target: Path) -> bool:
        """Return whether an earlier run made what stands at `target`."""
        return target in self.found and target.is_file() and self.found[target][:1] == [stamp_of([target])]

    def check(self, target: Path, source: Path, settings: Sequence[str]) -> None:
        """Refuse a result of another source or other settings. settings: see `settings_of`. Raises OutputError."""
        if self.found[target][1:] not in [[stamp_of([source]), one] for one in settings]:
            raise OutputError(
                f"{target}: already exists, made of another source or with other settings; add --overwrite to replace "
                "it"
            )

    def add(self, target: Path, source: Path, settings: Sequence[str]) -> None:
        """Remember a result."""
        with suppress(OSError, MediaError):
            file = journal(target.parent)
            file.parent.mkdir(parents=True, exist_ok=True)
            with file.open("a", encoding="utf-8") as lines:
                lines.write(json.dumps([target.name, stamp_of([target]), stamp_of([source]), settings[0]]) + "\n")


def journal(folder: Path) -> Path:
    """Return where the results in a folder are listed."""
    name = hashlib.sha256(str(folder.absolute()).encode(errors="surrogateescape")).hexdigest()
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
