"""Print the plan, the progress and the outcome of `restore`, in words or as JSON events."""

import os
from collections import Counter
from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from humanize import naturalsize

from cli.jobs.batch_output import Cost, print_json, show_costs, sum_costs
from cli.jobs.progress import ImageProgress, JsonVideoPrinter, VideoPrinter
from cli.jobs.restore_hints import format_hints, shorten_command
from cli.printing import say, write
from cli.units import clock, format_count
from cli.verbosity import create_reporter
from image_core.models.catalogue import advise_best
from image_core.reporting.remarks import Remark
from osediff_video.options.quoting import join_arguments
from osediff_video.workflow.batch.listener import Listener
from osediff_video.workflow.batch.task import MADE_EARLIER, MADE_NOW, Task
from osediff_video.workflow.restore.settings import DEFAULT_MODEL, MODEL, Settings

if TYPE_CHECKING:
    from osediff_video import Progress, RestoreItem, RestoreResult

STATES = {MADE_NOW: "restored", MADE_EARLIER: "finished earlier", "skipped": "skipped", "failed": "failed"}


class RestorePrinter(Listener):
    """Print the plan on standard output, and the work on standard error."""

    def __init__(self, dry_run: bool) -> None:
        self.dry_run = dry_run
        self.waiting: list[RestoreItem] | None = None  # once the plan is complete
        self.ended = 0
        self.report = create_reporter()
        self.video: VideoPrinter | None = None
        self.photo: ImageProgress | None = None

    def show_item(self, item: "RestoreItem") -> None:
        if self.waiting is None:
            self.show_choice(item)
            return
        planned = self.get_current()
        if planned is None or planned.source != item.source:  # finished earlier
            if item.state == "failed" and not item.is_damaged:  # the plan has said that
                say(f"{item.name}: failed: {item.summary}")
            return
        self.video = None
        self.photo = None
        self.ended += 1
        place = f"[{self.ended}/{len(self.waiting)}] {item.name}"
        if item.state == MADE_NOW:
            say(f"{place}: restored in {clock(max(1, item.seconds))}, {naturalsize(item.bytes)}")
            for note in item.notes:
                if note not in planned.notes:
                    say(f"note: {note}")
        else:
            say(f"{place}: {describe_state(item)}")

    def get_current(self) -> "RestoreItem | None":
        return self.waiting[self.ended] if self.waiting and self.ended < len(self.waiting) else None

    def show_message(self, message: str) -> None:
        """Print a job's message, with the name of the file unless it is about the model."""
        current = self.get_current()
        if current is None or message.startswith(("model: ", "waiting: ")):
            self.report(message)
            return
        prefix = f"{current.name}: "
        if isinstance(message, Remark):
            brief = prefix + message.brief if message.brief else ""
            self.report(Remark(prefix + message, brief))
        else:
            self.report(prefix + message)

    def show_choice(self, item: "RestoreItem") -> None:
        if item.state != "planned":
            write(f"{item.name}: {describe_state(item)}")
            for note in item.notes:
                if item.state == MADE_EARLIER and note.startswith("the source is damaged"):
                    write(f"    note: {note}")
            return
        write(f"{item.name}: {item.summary}")
        if item.replaces:
            write(f"    {item.replaces}")
        if kept := list_kept(item):
            write(f"    keeps {join_arguments(kept)} from the earlier result")
        for note in item.notes:
            write(f"    note: {note}")

    def show_plan(self, plan: "RestoreResult") -> None:
        self.waiting = waiting = list_waiting(plan)
        if not waiting:
            return
        kinds = Counter("video" if item.kind == "video" else "photograph" for item in waiting)
        files = " and ".join(format_count(count, kind) for kind, count in sorted(kinds.items(), reverse=True))
        replaced = sum(bool(item.replaces) for item in waiting)
        write("")
        write(f"{files} -> {plan.output}" + f", replacing {format_count(replaced, 'earlier result')}" * bool(replaced))
        show_costs([Cost(item.seconds, item.bytes) for item in waiting], plan.free_bytes)
        if any(item.model == DEFAULT_MODEL for item in waiting):
            write(f"For more detail, which takes longer, {advise_best()}")
        if hints := list(format_hints(waiting)):
            write("")
            for line in hints:
                write(line)
        if self.dry_run:
            show_commands(waiting)

    def show_progress(self, task: Task, progress: "Progress") -> None:
        if not task.is_image:
            self.video = self.video or VideoPrinter(task.source)
            self.video.show_progress(task, progress)
        else:
            self.photo = self.photo or ImageProgress(task.source)
            self.photo(progress)

    def show_result(self, result: "RestoreResult") -> None:
        counts = Counter[str](item.state for item in result.items)
        write(", ".join(f"{counts[state]} {words}" for state, words in STATES.items() if counts[state]))
        if result.page:
            write(f"Before and after: {result.page.as_uri()}")


class JsonRestorePrinter(RestorePrinter):
    """Print one JSON object per line on standard output."""

    def show_item(self, item: "RestoreItem") -> None:
        self.video = None
        print_event("file", **asdict(item))

    def show_plan(self, plan: "RestoreResult") -> None:
        costs = [Cost(item.seconds, item.bytes) for item in list_waiting(plan)]
        print_event("plan", output=plan.output, **sum_costs(costs, plan.free_bytes))

    def show_progress(self, task: Task, progress: "Progress") -> None:
        if not task.is_image:
            self.video = self.video or JsonVideoPrinter(task.source)
            self.video.show_progress(task, progress)

    def show_result(self, result: "RestoreResult") -> None:
        counts = {state: sum(item.state == state for item in result.items) for state in STATES}
        print_event("summary", page=result.page, **counts)


def print_event(event: str, **values: Any) -> None:
    print_json({"event": event, **values})


def describe_state(item: "RestoreItem") -> str:
    """Return why a file is not restored, and the command that replaces only its result if that is what it takes."""
    if item.state == MADE_EARLIER:
        return STATES[item.state]
    advice = f"; to replace it: {join_arguments(shorten_command(item.redo))}" if item.needs_overwrite else ""
    return f"{STATES[item.state]}: {item.summary}{advice}"


def list_kept(item: "RestoreItem") -> list[str]:
    """Return the words of the options that a planned file has from its earlier result."""
    kept = {name: item.settings[name] for name in item.followed if name != MODEL}
    return Settings(model=item.model if MODEL in item.followed else None, values=kept).list_given()


def list_waiting(plan: "RestoreResult") -> "list[RestoreItem]":
    return [item for item in plan.items if item.state == "planned"]


def show_commands(items: "list[RestoreItem]") -> None:
    write("")
    write("Equivalent commands:")
    make_folder = ["mkdir"] if os.name == "nt" else ["mkdir", "-p"]
    for folder in sorted({item.target.parent for item in items if item.target}):
        if not folder.is_dir():
            write(join_arguments([*make_folder, str(folder)]))
    for item in items:
        write(join_arguments(item.command))
