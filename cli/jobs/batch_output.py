"""Print the events of the batch runner for `upscale`, `image` and `watch`, and their plans."""

import json
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import click
from humanize import naturalsize

from cli.jobs.batch import explain_failure, raise_failure
from cli.jobs.best_hint import suggest_best_once
from cli.jobs.image_size import list_size_warnings
from cli.jobs.progress import ImageProgress, VideoPrinter, create_video_printer
from cli.printing import say, write
from cli.units import clock, format_count, format_duration
from cli.verbosity import create_reporter
from image_core.reporting.remarks import add_prefix
from osediff_video.workflow.batch.listener import Listener
from osediff_video.workflow.batch.task import MADE_EARLIER, MADE_NOW, Outcome, Task

if TYPE_CHECKING:
    from osediff_video.types.progress import Progress
    from osediff_video.workflow.batch.hours import Hours

FINISHED = "finished before"
MOST_NAMES = 5


class Cost(NamedTuple):
    """Hold the estimates for one file. peak_bytes: 0 where there is none."""

    seconds: float
    bytes: int
    peak_bytes: int = 0

    @property
    def work_bytes(self) -> int:
        """Return the space that is needed only during the work: a video is there twice while it is joined."""
        return self.peak_bytes - self.bytes if self.peak_bytes else self.bytes


class Printer(Listener):
    """Report on each file on standard error, or in JSON, and count the outcomes.

    is_alone: the command has one file, whose failure is the command's.
    """

    def __init__(self, as_json: bool = False, is_alone: bool = False) -> None:
        self.as_json = as_json
        self.is_alone = is_alone
        self.report = create_reporter()
        self.task: Task | None = None  # in work
        self.video: VideoPrinter | None = None
        self.image: ImageProgress | None = None
        self.done = 0
        self.skipped = Counter[str]()
        self.failed: list[str] = []

    def show_message(self, message: str) -> None:
        self.report(message)

    def show_size(self, planned: Outcome) -> None:
        self.task = task = planned.task
        if task.is_image:
            for warning in list_size_warnings(planned.source_size, planned.size, task.video.size):
                say(f"warning: {task.source}: {warning}")
            return
        self.video = create_video_printer(task.source, self.as_json)
        self.video.show_size(planned)

    def show_start(self, planned: Outcome) -> None:
        if planned.plan and self.video:
            self.video.show_start(planned)
        else:
            self.image = ImageProgress(planned.task.source)

    def show_progress(self, task: Task, progress: "Progress") -> None:
        if self.video:
            self.video.show_progress(task, progress)
        elif self.image:
            self.image(progress)

    def show_pause(self, hours: "Hours", left: int, seconds: float | None) -> None:
        has_worked = self.done or self.failed or self.task
        self.end_line()
        if has_worked:
            about = f", about {clock(seconds)} of work" if seconds else ""
            self.show_summary(f"{left} left for the next time{about}" if left else "")
        say(f"waiting: --between {hours}")

    def show_outcome(self, outcome: Outcome) -> None:
        task = outcome.task
        video = self.video or create_video_printer(task.source, self.as_json)
        self.end_line()
        self.count(outcome)
        if not task.is_image:
            video.show_outcome(outcome)
        elif outcome.bytes:
            self.show_image(outcome)
        if outcome.state == "failed" and (outcome.error or not outcome.result):
            if self.is_alone and outcome.error and not self.as_json:
                raise_failure(outcome)
            self.show_failure(task, explain_failure(outcome))
        elif outcome.state == "skipped":
            self.show_skipped(outcome)
        elif outcome.state == MADE_EARLIER and task.is_image:
            self.show_finished_image(task)
        elif outcome.state == MADE_NOW and not (self.as_json or task.split or task.is_image):
            suggest_best_once(outcome.model)

    def show_image(self, outcome: Outcome) -> None:
        task = outcome.task
        for note in outcome.notes:
            self.report(add_prefix(f"note: {task.source}: ", note))
        say(f"{task.source} -> {task.target} ({outcome.size[1]}x{outcome.size[0]})")

    def show_finished_image(self, task: Task) -> None:
        say(f"{task.target}: finished by an earlier run; nothing to do")

    def show_failure(self, task: Task, message: str) -> None:
        create_video_printer(task.source, self.as_json).print_failure(message)

    def show_skipped(self, outcome: Outcome) -> None:
        """Say nothing: the summary counts them."""

    def show_summary(self, waiting: str = "") -> None:
        """Say in one line what became of all."""
        reasons = ", ".join(f"{count} {reason}" for reason, count in self.skipped.items())
        names = ", ".join(self.failed[:MOST_NAMES]) + ", ..." * (len(self.failed) > MOST_NAMES)
        parts = [
            f"{self.done} done",
            f"{self.skipped.total()} left out ({reasons})" if reasons else "",
            f"{len(self.failed)} failed ({names})" if self.failed else "",
            waiting,
        ]
        say(f"summary: {', '.join(filter(None, parts))}")

    def count(self, outcome: Outcome) -> None:
        if outcome.state == "failed":
            self.failed.append(outcome.task.source.name)
        elif outcome.state == MADE_NOW:
            self.done += 1
        elif outcome.state != "planned":
            self.skipped[FINISHED if outcome.state == MADE_EARLIER else outcome.reason] += 1

    def end_line(self) -> None:
        """End the line of progress, and forget the file in work."""
        if shown := self.video or self.image:
            shown.end()
        self.task = self.video = self.image = None


class WatchPrinter(Printer):
    def show_skipped(self, outcome: Outcome) -> None:
        say(f"{outcome.task.source}: left out, {outcome.reason}")


class ImagePrinter(Printer):
    """Print one line or JSON object for each image."""

    def show_image(self, outcome: Outcome) -> None:
        if not self.as_json:
            super().show_image(outcome)
            return
        height, width = outcome.size
        task = outcome.task
        print_json(
            {"source": task.source, "target": task.target, "width": width, "height": height, "notes": outcome.notes}
        )

    def show_finished_image(self, task: Task) -> None:
        if self.as_json:
            print_json({"source": task.source, "target": task.target, "already_finished": True})
        elif self.is_alone:
            super().show_finished_image(task)

    def show_failure(self, task: Task, message: str) -> None:
        if self.as_json:
            print_json({"source": task.source, "error": message})
        else:
            say(f"Error: {message}")

    def show_summary(self, waiting: str = "") -> None:  # noqa: ARG002 - images never wait
        if self.is_alone:
            return
        total = self.done + self.skipped.total() + len(self.failed)
        if self.skipped[FINISHED]:
            say(f"{self.skipped[FINISHED]} of {total} images were finished by an earlier run")
        if self.failed:
            say(f"{len(self.failed)} of {total} images failed")


class PlanPrinter(Printer):
    """Print what `--dry-run` finds, on standard output."""

    def __init__(self, as_json: bool) -> None:
        super().__init__(as_json)
        self.costs: list[Cost] = []
        self.folder = Path()

    def show_outcome(self, outcome: Outcome) -> None:
        self.count(outcome)
        task = outcome.task
        notes = outcome.plan.warnings if outcome.plan else outcome.notes
        height, width = outcome.size
        cost = Cost(outcome.seconds, outcome.bytes, outcome.peak_bytes)
        if outcome.state == "planned":
            self.costs.append(cost)
            self.folder = task.place.parent
        if self.as_json:
            facts: dict[str, Any] = {"source": task.source, "target": task.target, "state": outcome.state}
            facts |= {"model": outcome.model, "width": width, "height": height}
            facts |= {"seconds": round(outcome.seconds, 1), "bytes": outcome.bytes}
            facts |= {"peak_bytes": cost.bytes + cost.work_bytes}
            print_json({"event": "file", **facts, "reason": explain_failure(outcome), "notes": notes})
        elif outcome.state == "planned":
            sizes = f"{outcome.source_size[1]}x{outcome.source_size[0]} -> {width}x{height}"
            write(f"{task.source} -> {task.target}: {sizes}, {outcome.model}")
            for line in filter(None, [outcome.reason, *(f"note: {note}" for note in notes)]):
                write(f"    {line}")
        elif outcome.state == MADE_EARLIER:
            write(f"{task.source}: finished earlier")
        else:
            write(f"{task.source}: {outcome.state}: {explain_failure(outcome).removeprefix(f'{task.source}: ')}")

    def show_summary(self, waiting: str = "") -> None:  # noqa: ARG002 - a plan never waits
        from osediff_video.planning.room import measure_free_bytes

        free_bytes = measure_free_bytes(self.folder)
        if self.as_json:
            print_json({"event": "plan", **sum_costs(self.costs, free_bytes)})
        elif self.costs:
            write("")
            write(f"{format_count(len(self.costs), 'file')} to make")
            show_costs(self.costs, free_bytes)


def sum_costs(costs: Sequence[Cost], free_bytes: int) -> dict[str, Any]:
    """Return the totals of a plan."""
    size = sum(cost.bytes for cost in costs)
    return {
        "files": len(costs),
        "seconds": round(sum(cost.seconds for cost in costs), 1),
        "bytes": size,
        "peak_bytes": size + max((cost.work_bytes for cost in costs), default=0),
        "free_bytes": free_bytes,
    }


def show_costs(costs: Sequence[Cost], free_bytes: int) -> None:
    total = sum_costs(costs, free_bytes)
    duration = format_duration(total["seconds"])
    size = naturalsize(total["bytes"])
    if any(cost.peak_bytes for cost in costs):
        size = f"up to {naturalsize(total['peak_bytes'])} on the disk, of which {size} remain"
    write(f"Expect roughly {duration} and {size}; {naturalsize(free_bytes)} are free.")
    if total["peak_bytes"] > free_bytes:
        say("warning: the disk is probably too small; make room, or choose another with --output")


def print_json(values: dict[str, Any]) -> None:
    click.echo(json.dumps(values, default=str))
