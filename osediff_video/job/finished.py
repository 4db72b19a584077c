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

import platformdirs

from image_core.errors import OseDiffError
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.job.attributes import attach_record, read_attached
from osediff_video.job.identity import Identity, compute_signature, is_unchanged, stamp_of
from osediff_video.job.manifest import BEFORE_IT_EXISTED, Manifest, extract_weights
from osediff_video.media.probe import probe
from osediff_video.migrations.settings import former_fingerprints
from osediff_video.plan import VideoPlan

MOST_RECORDS = 10_000  # two for each result


@dataclass(frozen=True)
class Finished:
    """Describe a whole and verified result.

    frames: number of frames in it.
    source: identity of what it was made from.
    manifest: with what; 0.2.0 recorded a hash of the settings alone.
    signature: of the source, as `compute_signature` returns it; releases up to 0.8.0 recorded none.
    """

    frames: int
    source: Identity
    manifest: Manifest | str
    signature: str = ""

    def has_source(self, sources: Sequence[Path]) -> bool:
        """Return whether it was made of this content. Raises MediaError for a missing source."""
        if self.signature and (os.name == "nt" or stamp_of(sources) != self.source.stamp):
            with suppress(OSError):
                return compute_signature(sources) == self.signature
        return is_unchanged(sources, self.source)

    def is_of(self, plan: VideoPlan, manifest: Manifest) -> bool:
        """Return whether `plan` would make this very result again. Raises MediaError for a missing source."""
        if isinstance(self.manifest, str):
            former = manifest.as_released()
            found = {name: value for name, value in encoded_as(plan).items() if name in former.usual}
            hashes = former_fingerprints(former.settings, former.usual, former.former_model, BEFORE_IT_EXISTED, found)
            is_same = self.manifest in hashes
        else:
            changed = self.manifest.changed_settings(manifest)
            # the precision that "auto" takes depends on the machine and on the release
            is_same = all(name == "model" and in_any_precision(old, new) for name, old, new in changed)
        return is_same and self.has_source(plan.sources)


def in_any_precision(*models: str) -> bool:
    """Return whether the identities of models differ by their precision alone."""
    return len({re.sub(r" b?float\d+", "", extract_weights(model)) for model in models}) == 1


def encoded_as(plan: VideoPlan) -> dict[str, object]:
    """Return those settings of the finished result whose rules have changed since 0.2.0. Raises MediaError."""
    if not plan.is_video:
        return {}
    info = probe(plan.target)
    codec = "libx264" if info.codec == "h264" else plan.encoder.codec
    sizes = {"width": info.width, "height": info.height, "sample_aspect_ratio": str(info.sample_aspect_ratio)}
    return sizes | {"codec": codec, "pix_fmt": info.pix_fmt}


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
        manifest = Manifest(**values["manifest"]) if "manifest" in values else str(values["settings"])
        return Finished(values["frames"], Identity(**values["source"]), manifest, values.get("signature", ""))
    except (KeyError, TypeError, OSError, OseDiffError):
        return None
