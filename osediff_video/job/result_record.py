"""Define the record of a result, and compare it with a job that has the same target."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from osediff_video.job.content import Content
from osediff_video.sources.identity import files_of
from osediff_video.types import Faults

Verdict = Literal["finished", "outdated", "other source", "other settings"]
"""What an unedited result is to a job. An outdated one is replaced without `overwrite`."""

LEAST_OVERLAP = 0.4  # two recordings of one name, as on two DVDs, share at most their titles
UNKNOWN_SETTINGS = "an earlier release made it, and its settings cannot be compared; --overwrite makes it again"


@dataclass(frozen=True)
class Restored:
    """Hold what `restore` was asked, and what its report shows. No path leads above the folder that was named.

    target: relative to the output folder. source_path: relative to the folder that was named.
    fingerprint: hash of the options that the user gave. options: their words; None if they were not recorded.
    corrections: those of the options that stay with the file, by name.
    model: as asked, and the network that it stood for. model_name, preset, settings: as they were chosen.
    The rest is as in `RestoreItem`.
    """

    target: str
    source_path: str
    fingerprint: str
    options: list[str] | None
    corrections: dict[str, Any]
    model: str
    model_name: str
    preset: str | None
    settings: dict[str, Any]
    summary: str
    findings: list[str]
    suggestions: list[list[str]]
    notes: list[str]
    duration_s: float
    is_hdr: bool = False


@dataclass(frozen=True)
class Origin:
    """Say what a companion was made of.

    path: of its original, from the source's folder; empty if it was taken out of the source itself.
    stamp: the size and the dates of the original. stream, ending: as in `SideFile`, if it has no original.
    """

    path: str = ""
    stamp: str = ""
    stream: int | None = None
    ending: str = ""


@dataclass(frozen=True)
class ResultRecord:
    """Describe a verified video or image.

    settings: the manifest of a video, or the hash of an image's settings. An empty text equals no job's.
    has_unknown_settings: they cannot be compared, so the result counts with any.
    has_user_code: a user's own stage or model made it.
    faults: the damage of its source.
    companions: the SHA-256 of each file that was written beside it, by name.
    namesakes: those that have the name of their original, which a result that is moved may come to lie beside.
    origins: of the companions, by name. shape: what they are adapted to, as `Shape.to_json` returns it.
    """

    source: Content = field(default_factory=Content)
    source_name: str = ""
    result: Content = field(default_factory=Content)
    settings: dict[str, Any] | str = ""
    has_unknown_settings: bool = False
    has_user_code: bool = False
    frames: int = 0
    faults: Faults = field(default_factory=Faults)
    restored: Restored | None = None
    companions: dict[str, str] = field(default_factory=dict)
    namesakes: list[str] = field(default_factory=list)
    origins: dict[str, Origin] = field(default_factory=dict)
    shape: dict[str, Any] | None = None

    @property
    def notes(self) -> tuple[str, ...]:
        """Return what a job that finds it finished has to say."""
        return (UNKNOWN_SETTINGS,) if self.has_unknown_settings else ()

    def has_source(self, sources: Sequence[Path]) -> bool:
        """Return whether it was made of this content. Raises MediaError or OSError."""
        # a repaired copy may have the size and the date of the damaged one
        return self.source.matches(sources, exact=bool(self.faults))

    def is_of_partial_copy(self, sources: Sequence[Path]) -> bool:
        """Return whether it was made of a damaged or unfinished copy of a changed source. Raises OSError."""
        if sources[0].name != self.source_name:
            return False
        has_grown = sum(path.stat().st_size for path in files_of(sources)) > self.source.size
        if not (self.faults.is_partial or self.faults.corrupt_s or self.faults.concealed):
            return has_grown and self.source.measure_overlap(sources) == 1
        # without blocks nothing is known; `make_way` then keeps the result
        return not self.source.blocks or self.source.measure_overlap(sources) >= LEAST_OVERLAP

    def compare(self, sources: Sequence[Path], has_settings: bool, has_user_code: bool = False) -> Verdict:
        """Return what the result is to a job. Raises MediaError or OSError.

        has_settings: the job asks for what was recorded. has_user_code: it runs code that may have been edited since.
        """
        if not self.has_source(sources):
            return "outdated" if self.is_of_partial_copy(sources) else "other source"
        if has_user_code and (has_settings or self.has_user_code):
            return "outdated"
        return "finished" if has_settings or self.has_unknown_settings else "other settings"


def parse_record(values: dict[str, Any]) -> ResultRecord:
    """Return a record from what `asdict` made of it. Raises KeyError or TypeError."""
    parts: dict[str, Any] = {
        "source": Content(**values.get("source", {})),
        "result": Content(**values["result"]),
        "origins": {name: Origin(**origin) for name, origin in values.get("origins", {}).items()},
        "faults": Faults(**values.get("faults", {})),
        "restored": Restored(**values["restored"]) if values.get("restored") else None,
    }
    return ResultRecord(**values | parts)
