"""Hold what was found in one file and chosen for it, and put that into words."""

from collections.abc import Iterable
from dataclasses import dataclass

from image_core.models.catalogue import BEST
from osediff_video.options.parsing import AUTO_SHIFT
from osediff_video.options.specs import list_stage_options
from osediff_video.workflow.batch.planning import Opened
from osediff_video.workflow.batch.task import Outcome
from osediff_video.workflow.restore.settings import MODEL, MODEL_FLAG, SPECS, Settings


@dataclass(frozen=True)
class Choice:
    """Hold the settings of one file. source_size: height and width of a photograph. opened: a video."""

    settings: Settings
    kind: str
    source_size: tuple[int, int] = (0, 0)
    opened: Opened | None = None
    steps: tuple[str, ...] = ()
    suggestions: tuple[tuple[str, str], ...] = ()
    notes: tuple[str, ...] = ()

    def list_steps(self) -> list[str]:
        """Return the steps, with those of the stages that are turned on."""
        settings = self.settings
        video = settings.video
        steps = [*self.steps, "crop"] if video.crop else list(self.steps)
        steps += ["rotate"] if video.rotate else []
        for spec in (spec for spec in list_stage_options(video, settings.image) if self.opened or spec.images):
            is_measured = spec.name == "chroma_shift" and video.chroma_shift == AUTO_SHIFT  # only by the job
            steps.append(f"{spec.stage} if it is shifted" if is_measured else spec.stage)
        return steps

    def describe(self, planned: Outcome) -> str:
        """Return a line such as "tape, 720x480: deinterlace, clean up, upscale to 1440x1080"."""
        steps = self.list_steps()
        if self.settings.model_name == BEST:
            steps.append(f"clean up with the model {BEST}")
        elif self.settings.model_name != "none":
            steps.append("clean up")
        size = planned.size
        steps.append("keep the size" if size == planned.source_size else f"upscale to {format_size(size)}")
        return f"{self.kind}, {format_size(planned.source_size)}: {', '.join(steps)}"


def format_size(size: tuple[int, int]) -> str:
    return f"{size[1]}x{size[0]}"


def drop_decided(suggestions: Iterable[tuple[str, str]], asked: Settings) -> tuple[tuple[str, str], ...]:
    """Return the suggestions about options that the user has not set."""
    decided = {spec.flag for name, spec in SPECS.items() if asked.names(name)}
    if asked.names(MODEL):
        decided.add(MODEL_FLAG)
    if asked.video.rotate:  # a suggested crop describes the picture before it is turned
        decided.add(SPECS["crop"].flag)
    return tuple((words, reason) for words, reason in suggestions if words.split()[0] not in decided)
