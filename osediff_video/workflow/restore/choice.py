"""Hold what was found in one file and chosen for it, and put that into words."""

from collections.abc import Iterable
from dataclasses import dataclass

from osediff_video.plan import VideoPlan
from osediff_video.workflow.restore.settings import SPECS, Settings

LOOK_STEPS = {
    "restore_color": "restore colour", "faces": "restore faces", "chroma_shift": "align colour",
    "dedot": "remove dot crawl", "crop": "crop", "interpolate": "raise the frame rate",
}  # fmt: skip


@dataclass(frozen=True)
class Choice:
    """Hold the settings of one file. Sizes are height and width; plan and frames are those of a video."""

    settings: Settings
    kind: str
    source_size: tuple[int, int]
    size: tuple[int, int]
    steps: tuple[str, ...] = ()
    suggestions: tuple[tuple[str, str], ...] = ()
    notes: tuple[str, ...] = ()
    plan: VideoPlan | None = None
    frames: int = 1

    def list_steps(self) -> list[str]:
        """Return the repairs, with those that only the user turns on."""
        values = self.settings.values
        asked = [name for name in LOOK_STEPS if values.get(name) and (self.plan or SPECS[name].images)]
        words = dict(LOOK_STEPS)
        if values.get("chroma_shift") == "auto":  # only the job measures it
            words["chroma_shift"] += " if it is shifted"
        return [*self.steps, *(words[name] for name in asked)]

    def describe(self) -> str:
        """Return a line such as "tape, 720x480: deinterlace, clean up, upscale to 1440x1080"."""
        steps = self.list_steps()
        if self.settings.model_name != "none":
            steps.append("clean up")
        steps.append("keep the size" if self.size == self.source_size else f"upscale to {format_size(self.size)}")
        return f"{self.kind}, {format_size(self.source_size)}: {', '.join(steps)}"


def format_size(size: tuple[int, int]) -> str:
    return f"{size[1]}x{size[0]}"


def drop_decided(suggestions: Iterable[tuple[str, str]], asked: Settings) -> tuple[tuple[str, str], ...]:
    """Return the suggestions about options that the user has not set."""
    decided = {spec.flag for name, spec in SPECS.items() if asked.names(name)}
    return tuple((words, reason) for words, reason in suggestions if words.split()[0] not in decided)
