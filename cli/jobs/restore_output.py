"""Print the plan, the progress and the outcome of `restore`, in words or as JSON events."""

import json
import os
from collections import Counter
from dataclasses import asdict
from typing import TYPE_CHECKING, Any

import click

from cli.jobs.progress import ImageProgress, JsonTeller, Teller
from cli.printing import say, write
from cli.quoting import join_arguments
from cli.units import clock, format_count, size_of
from cli.verbosity import create_reporter
from image_core.remarks import Remark

if TYPE_CHECKING:
    from osediff_video import Progress, RestoreItem, RestoreResult

STATES = {"done": "restored", "finished": "finished earlier", "skipped": "skipped", "failed": "failed"}


class Printer:
    """Print the plan on standard output, and the work on standard error."""

    def __init__(self, dry_run: bool) -> None:
        self.dry_run = dry_run
        self.total: int | None = None  # of files to work on, once the plan is complete
        self.names: list[str] = []  # of those files, in order
        self.ended = 0
        self.report = create_reporter()
        self.video: Teller | None = None
        self.photo: ImageProgress | None = None
        self.shown_notes: dict[str, tuple[str, ...]] = {}

    def show_item(self, item: "RestoreItem") -> None:
        if self.total is None:
            self.show_choice(item)
            return
        self.video = None
        self.photo = None
        self.ended += 1
        place = f"[{self.ended}/{self.total}] {item.name}"
        if item.state == "failed":
            say(f"{place}: failed: {item.summary}")
        elif item.state == "done":
            say(f"{place}: restored in {clock(max(1, item.seconds))}, {size_of(item.bytes)}")
            for note in item.notes:
                if note not in self.shown_notes[item.name]:
                    say(f"note: {note}")

    def show_message(self, message: str) -> None:
        """Print a job's message, with the name of the file unless it is about the model."""
        if self.ended >= len(self.names) or message.startswith("model: "):
            self.report(message)
            return
        prefix = f"{self.names[self.ended]}: "
        if isinstance(message, Remark):
            brief = prefix + message.brief if message.brief else ""
            self.report(Remark(prefix + message, brief))
        else:
            self.report(prefix + message)

    def show_choice(self, item: "RestoreItem") -> None:
        self.shown_notes[item.name] = item.notes
        if item.state == "finished":
            write(f"{item.name}: {STATES[item.state]}")
        elif item.state != "planned":
            write(f"{item.name}: {STATES[item.state]}: {item.summary}")
        else:
            write(f"{item.name}: {item.summary}")
            for option, reason in item.suggestions:
                write(f"    {reason}: {option} may help")
            for note in item.notes:
                write(f"    note: {note}")

    def show_plan(self, plan: "RestoreResult") -> None:
        self.names = [item.name for item in plan.items if item.state in ("planned", "finished")]
        self.total = len(self.names)
        waiting = list_waiting(plan)
        if not waiting:
            return
        kinds = Counter("video" if item.kind == "video" else "photograph" for item in waiting)
        files = " and ".join(format_count(count, kind) for kind, count in sorted(kinds.items(), reverse=True))
        seconds = sum(item.seconds for item in waiting)
        size = sum(item.bytes for item in waiting)
        write("")
        write(f"{files} -> {plan.output}")
        write(f"Expect roughly {format_duration(seconds)} and {size_of(size)}; {size_of(plan.free_bytes)} are free.")
        if size + max(item.bytes for item in waiting) > plan.free_bytes:  # a video is there twice while it is joined
            say("warning: the disk is probably too small; make room, or choose another with --output")
        if self.dry_run:
            show_commands(waiting)

    def show_progress(self, item: "RestoreItem", progress: "Progress") -> None:
        if item.kind == "video":
            self.video = self.video or Teller(item.source)
            self.video.progress(progress)
        else:
            self.photo = self.photo or ImageProgress(item.source)
            self.photo(progress.frames / 100)

    def show_result(self, result: "RestoreResult") -> None:
        counts = Counter[str](item.state for item in result.items)
        write(", ".join(f"{counts[state]} {words}" for state, words in STATES.items() if counts[state]))
        if result.page:
            write(f"Before and after: {result.page.as_uri()}")


class JsonPrinter(Printer):
    """Print one JSON object per line on standard output."""

    def show_item(self, item: "RestoreItem") -> None:
        self.video = None
        print_event("file", **asdict(item))

    def show_plan(self, plan: "RestoreResult") -> None:
        waiting = list_waiting(plan)
        print_event(
            "plan",
            output=plan.output,
            files=len(waiting),
            seconds=round(sum(item.seconds for item in waiting), 1),
            bytes=sum(item.bytes for item in waiting),
            free_bytes=plan.free_bytes,
        )

    def show_progress(self, item: "RestoreItem", progress: "Progress") -> None:
        if item.kind == "video":
            self.video = self.video or JsonTeller(item.source)
            self.video.progress(progress)

    def show_result(self, result: "RestoreResult") -> None:
        counts = {state: sum(item.state == state for item in result.items) for state in STATES}
        print_event("summary", page=result.page, **counts)


def print_event(event: str, **values: Any) -> None:
    click.echo(json.dumps({"event": event, **values}, default=str))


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


def format_duration(seconds: float) -> str:
    for unit, length_s in (("day", 86400), ("hour", 3600)):
        if seconds >= 2 * length_s:
            return format_count(round(seconds / length_s), unit)
    return format_count(max(1, round(seconds / 60)), "minute")
