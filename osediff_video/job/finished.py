"""Record finished results, so that running the same command again does not repeat the work."""

import hashlib
import json
import os
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any

import platformdirs

from image_core.errors import OseDiffError
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.files.suffixes import HOLD_ROTATION
from osediff_video.job.attributes import attach_record, read_attached
from osediff_video.job.identity import Identity, compute_signature, is_unchanged, stamp_of
from osediff_video.job.manifest import Manifest, extract_weights
from osediff_video.migrations.settings import migrate_manifest
from osediff_video.planning.plan import VideoPlan

MOST_RECORDS = 10_000  # two for each result

UNKNOWN_SETTINGS = "an earlier release made it, and its settings cannot be compared; --overwrite makes it again"

TIMING = {"rate", "time_base", "segment_frames"}
"""What follows from the source and the options, by detection that a release may improve."""


@dataclass(frozen=True)
class Finished:
    """Describe a whole and verified result.

    frames: number of frames in it.
    source: identity of what it was made from.
    manifest: with what, as it is stored; None where only a hash of that is.
    signature: of the source, as `compute_signature` returns it; empty where none is stored.
    """

    frames: int
    source: Identity
    manifest: dict[str, Any] | None
    signature: str = ""

    def has_source(self, sources: Sequence[Path]) -> bool:
        """Return whether it was made of this content. Raises MediaError for a missing source."""
        if self.signature and (os.name == "nt" or stamp_of(sources) != self.source.stamp):
            with suppress(OSError):
                return compute_signature(sources) == self.signature
        return is_unchanged(sources, self.source)

    def read_manifest(self, now: Manifest | None = None) -> Manifest | None:
        """Return the manifest in today's form. now: as in `read_record`."""
        if self.manifest is None:
            return None
        now = now or Manifest({}, {})
        values, _ = migrate_manifest(self.manifest, now.settings, now.digests)
        return Manifest(values["settings"], values["computation"], tuple(values["usual"]))

    def is_of(self, plan: VideoPlan, manifest: Manifest) -> bool:
        """Return whether it is the result of `plan`, as far as is recorded. Raises MediaError for a missing source."""
        stored = self.read_manifest(manifest)
        ignored = TIMING if plan.suffix in HOLD_ROTATION else TIMING | {"keep_rotation"}
        for name, old, new in stored.changed_settings(manifest) if stored else ():
            # the precision that "auto" takes depends on the machine and on the release
            if name not in ignored and not (name == "model" and in_any_precision(old, new)):
                return False
        return self.has_source(plan.sources)


def in_any_precision(*models: str) -> bool:
    """Return whether the identities of models differ by their precision alone."""
    return len({re.sub(r" b?float\d+", "", extract_weights(model)) for model in models}) == 1


def record_file(target: Path) -> Path:
    """Return where the record of `target` lies: in the user's folder of program states."""
    return locate_record(hashlib.sha256(str(target.absolute()).encode(errors="surrogateescape")).hexdigest())


def locate_record(key: str) -> Path:
    return platformdirs.user_state_path("osediff", appauthor=False) / "finished" / f"{key}.json"


def record_finished(target: Path, result: Finished) -> None:
    """Record a result by its path, by its content for copies, and in itself for where the state folder is missing."""
    file = record_file(target)
    with suppress(OSError, OseDiffError):
        content = compute_signature([target])
        attach_record(target, {"content": content} | asdict(result))  # before the stamp, which it changes
        file.parent.mkdir(parents=True, exist_ok=True)
        facts = {"target": str(target.absolute()), "stamp": stamp_of([target]), "content": content}
        values = json.loads(json.dumps(facts | asdict(result)))
        write_sealed(file, values)
        write_sealed(locate_record(content), values)
        records = sorted(file.parent.glob("*.json"), key=lambda path: path.stat().st_mtime)
        for old in records[:-MOST_RECORDS]:
            old.unlink(missing_ok=True)


def is_made_of(target: Path, source: Path) -> bool:
    """Return whether `target` is a finished result of `source` as it is now, whatever the settings."""
    finished = find_finished(target)
    return finished is not None and finished.has_source([source])


@lru_cache(8)  # a job asks several times, and a folder of frames is read whole
def read_signature(target: Path, stamp: str) -> str:  # noqa: ARG001 - part of the key
    return compute_signature([target])


def find_finished(target: Path) -> Finished | None:
    """Return the record of `target` if the file holds what was written there, or anywhere else."""
    if not target.exists() or target.is_symlink():
        return None
    try:
        values = read_sealed(record_file(target)) or {}
        if values.get("stamp") != (stamp := stamp_of([target])):
            content = read_signature(target, stamp)
            if values.get("content") != content:
                values = read_sealed(locate_record(content)) or read_attached(target, content)
        source = Identity(**values["source"])
        return Finished(values["frames"], source, values.get("manifest"), values.get("signature", ""))
    except (KeyError, TypeError, OSError, OseDiffError):
        return None
