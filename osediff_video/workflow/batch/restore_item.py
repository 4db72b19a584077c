"""Describe the files of a restoration, from their discovery to their result."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

Kind = Literal["video", "photo", "other"]
State = Literal["found", "planned", "done", "finished", "skipped", "failed"]


@dataclass(frozen=True)
class RestoreItem:
    """Hold one source of `restore`, and what is done with it.

    source: its absolute path.
    name: its path below the folder that was named.
    kind: "video", "photo" or "other".
    target: path of the result; None where there is none to make.
    state: "found", or as in `Outcome`.
    summary: what is done, or why not, in one line.
    findings: what the source is and which repairs it gets, a few words each.
    preset, model, settings: as chosen; settings are by the names of `option_specs`, and override the preset.
    command: the words of the equivalent `upscale` or `image` command.
    suggestions: options that may help and are off, each with the reason.
    notes: sentences on what the result lacks.
    seconds, bytes: rough estimates; once it is done, the actual time and size.
    duration_s: length of a restored video.
    replaces: a sentence on the earlier result that it will replace.
    needs_overwrite: only an earlier result keeps it from being restored.
    redo: the words of the `restore` command for this file alone, with `--overwrite`; add a suggestion to it. Its
        output is the result itself if that has another name.
    is_named: the user has chosen the target, so a result under another name does not count.
    followed: names of the corrections that an earlier result has, such as "rotate". Leaving them out keeps it finished,
        and a result that replaces it has them too.
    is_damaged: as in `Outcome`.
    """

    source: Path
    name: str
    kind: Kind = "other"
    target: Path | None = None
    state: State = "found"
    summary: str = ""
    findings: tuple[str, ...] = ()
    preset: str | None = None
    model: str = ""
    settings: Mapping[str, Any] = field(default_factory=dict)
    command: tuple[str, ...] = ()
    suggestions: tuple[tuple[str, str], ...] = ()
    notes: tuple[str, ...] = ()
    seconds: float = 0.0
    bytes: int = 0
    duration_s: float = 0.0
    replaces: str = ""
    needs_overwrite: bool = False
    redo: tuple[str, ...] = ()
    is_named: bool = False
    followed: tuple[str, ...] = ()
    is_damaged: bool = False


@dataclass(frozen=True)
class RestoreResult:
    """Hold the plan or the outcome of `restore`.

    output: the folder of the results.
    items: every file, also those that were skipped or failed.
    free_bytes: on the output's disk before the work.
    page: the HTML report; None before the work, or if there is no result.
    """

    output: Path
    items: tuple[RestoreItem, ...]
    free_bytes: int
    page: Path | None = None
