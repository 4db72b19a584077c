"""Describe one file of a batch, and what became of it. Imports no heavy library."""

from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

from image_core.options.arguments import check_argument
from image_core.options.upscale import AsPublished, Draws, UpscaleOptions
from osediff_video.files.suffixes import split_pattern
from osediff_video.files.target import create_folder
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order, Split

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler
    from osediff_video.planning.plan import VideoPlan
    from osediff_video.run.video import Result

State = Literal["planned", "done", "finished", "skipped", "failed"]
MADE_NOW: Final = "done"
MADE_EARLIER: Final = "finished"


@dataclass(frozen=True)
class Task:
    """Hold what a `Runner` is to make of one source.

    source, target, model, options, encoding, overwrite, restart: as in `upscale`. A loaded model has its own
        options, and `options` gives only the scale.
    is_image: the source is one image. The model "auto" is then chosen as in `upscale_image`.
    video: as in `upscale`; an image uses `size`, `record`, `strict` and `keep_date`.
    creates_folder: create the target's folder if it is missing.
    copies_subtitles: the subtitles and other companions of the source follow it.
    accepts_damage: as `allow_damaged` of `video`.
    as_published: as in `upscale_image`.
    uncertainty: where the map of an image's uncertainty goes, and its draws.
    skip: a reason to leave the source alone.
    planned_s: the estimate of its plan, which the job reports until it has measured its rate.
    derived: names of options that a program has chosen, and the user has not; the model's objections are not raised.
    split: what `plan` or `--segments` does of the job; None is all of it.
    keeps_private: the result and new folders are closed to those who cannot read the source.
    """

    source: Path
    target: Path
    is_image: bool = False
    model: "str | Upscaler" = "auto"
    options: UpscaleOptions = field(default_factory=UpscaleOptions)
    video: VideoOptions = field(default_factory=VideoOptions)
    encoding: Encoding = field(default_factory=Encoding)
    overwrite: bool = False
    restart: bool = False
    creates_folder: bool = False
    copies_subtitles: bool = True
    accepts_damage: bool = False
    as_published: AsPublished | None = None
    uncertainty: tuple[Path, Draws] | None = None
    skip: str = ""
    planned_s: float = 0.0
    derived: frozenset[str] = frozenset()
    split: Split | None = None
    keeps_private: bool = False

    def __post_init__(self) -> None:
        for name in ("source", "target", "options", "video", "encoding"):
            check_argument(name, getattr(self, name), Task.__annotations__[name])

    @property
    def has_size(self) -> bool:
        """Return whether a size is asked for, so that the upscale factor depends on the source."""
        return bool(self.video.size if self.is_image else self.video.effective_size)

    @property
    def place(self) -> Path:
        """Return the file or folder that is written: of frames such as out/%06d.png, their folder."""
        return self.target if self.is_image else split_pattern(self.target)[0]

    @property
    def order(self) -> Order:
        """Return the task as its job takes it."""
        video = replace(self.video, uncertainty=str(self.uncertainty[0])) if self.uncertainty else self.video
        order = Order(self.source, self.target, self.options.scale, self.encoding, video, self.overwrite, self.restart)
        return replace(
            order,
            split=self.split,
            keeps_private=self.keeps_private,
            copies_companions=self.copies_subtitles,
            has_default_model="model" in self.derived,
        )

    def prepare_folder(self) -> None:
        """Create the target's folder if the task says so. Raises OutputError."""
        if self.creates_folder:
            create_folder(self.place.parent, self.source.absolute().parent if self.keeps_private else None)


@dataclass(frozen=True)
class Outcome:
    """Hold the plan of a task, or what became of it.

    task: with the target that it really has.
    state: "planned", `MADE_NOW` ("done"), `MADE_EARLIER` ("finished"), "skipped" or "failed".
    reason: why it is skipped or failed, in one line; for another state, what happens to an earlier result.
    is_blocked: it needs `overwrite`. The reason then leaves the advice to the caller.
    error: what made it fail.
    model: name of the model that runs.
    source_size, size: height and width of the source and of the result.
    notes: sentences on what the result lacks.
    seconds, bytes: estimates; once it is done, the actual time and size.
    plan, result: those of a video.
    peak_bytes: the most disk space that making an image sequence takes, if the plan has estimates; otherwise 0.
    is_damaged: it has failed only because its source is damaged. What could be read is at the target.
    """

    task: Task
    state: State
    reason: str = ""
    is_blocked: bool = False
    error: Exception | None = None
    model: str = ""
    source_size: tuple[int, int] = (0, 0)
    size: tuple[int, int] = (0, 0)
    notes: tuple[str, ...] = ()
    seconds: float = 0.0
    bytes: int = 0
    plan: "VideoPlan | None" = None
    result: "Result | None" = None
    peak_bytes: int = 0
    is_damaged: bool = False

    @property
    def has_result(self) -> bool:
        """Return whether the task's result is at its target."""
        return self.state in (MADE_NOW, MADE_EARLIER) or self.is_damaged
