"""Report what a running job does: one line that rewrites itself, plain lines when piped, or events in JSON."""

import json
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from humanize import naturalsize

from cli.activity import clear_activity, obey_interrupt
from cli.jobs.headline import bytes_of, hints, size_warning
from cli.printing import has_terminal, printable, show_progress
from cli.units import clock, format_count
from cli.verbosity import create_reporter
from image_core.reporting.remarks import Remark, add_prefix
from osediff_video.planning.order import Split
from osediff_video.workflow.batch.listener import QUICK_IMAGE_S, Listener
from osediff_video.workflow.batch.task import Outcome, Task

if TYPE_CHECKING:
    from osediff_video.planning.plan import VideoPlan
    from osediff_video.run.video import Result
    from osediff_video.types.progress import Progress
    from osediff_video.workflow.inspect.summary import Summary


class ImageProgress:
    """Show how far one image is, and about how long it will take; nothing for what is done in two seconds."""

    def __init__(self, source: Path) -> None:
        self.source = source
        self.last_s = 0.0
        self.shown = False

    def __call__(self, progress: "Progress") -> None:
        """Show the progress of an image, whose frames are percent."""
        interval_s = 0.2 if has_terminal() else 10
        if not progress.eta_s or progress.elapsed_s < max(QUICK_IMAGE_S, self.last_s + interval_s):
            return
        self.last_s = progress.elapsed_s
        self.shown = True
        show_progress(f"{printable(self.source.name)}: {progress.frames}%, about {clock(progress.eta_s)} left")

    def end(self) -> None:
        """Erase the line, which is out of date."""
        if self.shown:
            clear_activity()


class VideoPrinter(Listener):
    """Report on one video in words on standard error."""

    def __init__(self, source: Path) -> None:
        import psutil

        self.source, self.process, self.last = source, psutil.Process(), 0.0
        self.workers, self.listed = list[psutil.Process](), 0.0
        self.reported: tuple[str, ...] = ()
        self.output, self.has_warned = "", False
        self.report = create_reporter()
        self.started = time.monotonic()

    def show_size(self, planned: Outcome) -> None:
        """Print the warning about an output above 4K, once."""
        if planned.plan and not self.has_warned:
            for warning in size_warning(planned.plan):
                self.show_message(f"warning: {warning}")
        self.has_warned = True

    def print_headline(self, planned: Outcome) -> "Summary":
        """Print what goes in and what comes out, with the model if it is known."""
        from osediff_video.workflow.inspect.summary import summarize

        assert planned.plan is not None
        self.show_size(planned)
        summary = summarize(planned.plan)
        self.show_message(f"{summary}, {planned.model}" if planned.model else str(summary))
        return summary

    def show_start(self, planned: Outcome) -> None:
        summary = self.print_headline(planned)
        plan = planned.plan
        assert plan is not None
        self.output, self.reported = summary.output, plan.notes
        for advice in hints(plan, summary):
            self.show_message(f"hint: {advice}")
        for stream in plan.streams:
            if stream.action not in ("copy", "upscale"):
                self.print_note(str(stream) if stream.lossy or stream.action == "extract" else Remark(str(stream)))
        for note in plan.notes:
            self.print_note(note)

    def print_note(self, note: str) -> None:
        self.show_message(add_prefix("note: ", note))

    def show_progress(self, task: Task, progress: "Progress") -> None:  # noqa: ARG002 - it has only one
        if self.is_due(progress, 0.2 if has_terminal() else 10):
            show_progress(self.progress_line(progress))

    def is_due(self, progress: "Progress", interval_s: float) -> bool:
        """Return whether to report now: at intervals, and for the first and the last file of an image sequence."""
        obey_interrupt()
        now = time.monotonic()
        is_milestone = progress.written in (1, progress.frames) and progress.written > 0
        if self.last and now - self.last < interval_s and not is_milestone:
            return False
        self.last = now
        return True

    def progress_line(self, progress: "Progress") -> str:
        eta = f", {clock(progress.eta_s)} left" if progress.eta_s is not None else ""
        if progress.activity:
            return f"{printable(self.source.name)}: {self.describe_activity(progress)}{eta}"
        if progress.written:
            count = f"{progress.written} of {progress.frames} ({progress.written / progress.frames:.0%})"
            return f"{printable(self.source.name)}: writing frame {count}{eta}"
        if progress.final_pass:
            share = progress.encoded / progress.frames
            return f"{printable(self.source.name)}: final encode, pass {progress.final_pass} ({share:.0%})"
        expected = progress.total and max(progress.total, progress.frames)  # the total is an estimate
        total = f" of {expected} ({progress.frames / expected:.0%})" if expected else ""
        size = f", file ~{naturalsize(progress.estimated_bytes)}" if progress.estimated_bytes else ""
        rate = f"{progress.fps:.2f} fps{eta}{size}, RAM {naturalsize(self.measure_memory())}"
        return f"{printable(self.source.name)}: frame {progress.frames}{total}, {rate}"

    def describe_activity(self, progress: "Progress") -> str:
        """Return the activity with a clock, which moves while the numbers do not."""
        activity = progress.activity.replace(": ", ", ")  # a long line is cut at its last colon
        total = f" of {max(progress.total, progress.frames)}" if progress.total else ""
        return f"frame {progress.frames}{total}, {activity}, {clock(time.monotonic() - self.started)} so far"

    def measure_memory(self) -> int:
        """Return the bytes of RAM of this process and its workers."""
        import psutil

        if (now := time.monotonic()) - self.listed > 5:  # it reads every process of the system
            self.workers, self.listed = self.process.children(recursive=True), now
        total = self.process.memory_info().rss
        for worker in self.workers:
            with suppress(psutil.Error):  # it has just ended
                total += worker.memory_info().rss
        return total

    def show_outcome(self, outcome: Outcome) -> None:
        if outcome.result and outcome.result.segments is not None:
            self.print_split(outcome.task, outcome.result, outcome.result.segments)
        elif outcome.result:
            self.print_result(outcome.result)
            self.print_ending(outcome)
        for note in outcome.notes:
            self.print_note(f"{self.source}: {note}")

    def print_ending(self, outcome: Outcome) -> None:
        """Say what has become of an output that counts as failed."""
        if outcome.is_damaged:
            self.show_message(f"{self.source}: video is lost. What could be read is kept; --allow-damaged accepts it")
        elif outcome.state == "failed" and not outcome.error:
            self.show_message(f"{outcome.task.target}: not written, since the check failed; its segments are kept")

    def print_result(self, result: "Result") -> None:
        self.end()
        if result.faults:
            self.show_message(f"damage: {result.faults}")
        if result.already_finished:
            self.show_message(f"{result.target}: {result.frames} frames, finished by an earlier run; nothing to do")
            return
        fresh = result.frames - result.resumed
        before = f" ({result.resumed} from an earlier run)" if result.resumed else ""
        rate = f"{fresh / result.elapsed_s:.2f} fps" if fresh else "assembled"
        if result.in_time:
            self.show_message(str(result.in_time))
        for note in result.notes[len(self.reported) :]:
            self.print_note(note)
        if check := result.verification:
            self.show_message(Remark(str(check)) if check.ok else str(check))
        size = bytes_of(result.target)
        shown_size = naturalsize(size) if size else ""
        made = ", ".join(filter(None, (self.output, shown_size, f"{result.frames} frames{before}")))
        took = f"{result.elapsed_s:.1f} s" if result.elapsed_s < 60 else clock(result.elapsed_s)
        self.show_message(f"{result.target}: {made} in {took} ({rate})")

    def print_split(self, task: Task, result: "Result", segments: range) -> None:
        self.end()
        numbers = f"{segments[0]}-{segments[-1]}"
        if task.split == Split():
            finished = f", {result.finished_segments} of them finished" if result.finished_segments else ""
            count = format_count(len(segments), "segment")
            self.show_message(f"{task.place}: {result.frames} frames in {count}, {numbers}{finished}")
        else:
            before = f" ({result.resumed} from an earlier run)" if result.resumed else ""
            frames = f"{result.frames} frames{before}"
            self.show_message(f"{result.target}: segments {numbers}, {frames} in {result.elapsed_s:.1f} s")

    def print_failure(self, message: str) -> None:
        self.end()
        self.show_message(f"{self.source}: {message}" if str(self.source) not in message else message)

    def show_message(self, message: str) -> None:
        self.report(message)

    def end(self) -> None:
        """Erase the line of progress, which is out of date."""
        if self.last:
            clear_activity()
        self.last = 0.0


class JsonVideoPrinter(VideoPrinter):
    """Report on one video in events on standard output, one JSON object per line."""

    last_activity = 0.0

    def event(self, name: str, **values: Any) -> None:
        try:
            click.echo(json.dumps({"event": name, "source": str(self.source), **values}, default=str))
        except BrokenPipeError as error:  # the program that started the job has gone
            raise click.ClickException("standard output was closed; run the same command again to resume") from error

    def show_size(self, planned: Outcome) -> None:
        """Say nothing: the plan has the size."""

    def show_start(self, planned: Outcome) -> None:
        assert planned.plan is not None
        self.event("plan", **plan_facts(planned.plan))

    def show_progress(self, task: Task, progress: "Progress") -> None:  # noqa: ARG002 - it has only one
        if progress.activity:
            self.show_activity(progress)
            return
        if not self.is_due(progress, 1):
            return
        self.event(
            "progress",
            frames=progress.frames,
            total=progress.total,
            resumed=progress.resumed,
            fps=round(progress.fps, 3),
            eta_s=None if progress.eta_s is None else round(progress.eta_s, 1),
            memory_mb=round(self.measure_memory() / 2**20, 1),
            estimated_bytes=progress.estimated_bytes,
            final_pass=progress.final_pass,
            encoded=progress.encoded,
            written=progress.written,
        )

    def show_activity(self, progress: "Progress") -> None:
        """Print an event of its own, since programs expect a finished frame in each of progress."""
        now = time.monotonic()
        if now - self.last_activity >= 1:
            self.last_activity = now
            self.event("activity", activity=progress.activity, frames=progress.frames, total=progress.total)

    def print_result(self, result: "Result") -> None:
        check = result.verification
        faults = result.faults
        self.event(
            "done",
            target=str(result.target),
            bytes=bytes_of(result.target),
            frames=result.frames,
            resumed=result.resumed,
            already_finished=result.already_finished,
            elapsed_s=round(result.elapsed_s, 3),
            notes=list(result.notes),
            complete=result.complete,
            damage={
                "repeated": len(faults.repeated),
                "lost": len(faults.lost),
                "concealed": faults.concealed,
                "corrupt_s": faults.corrupt_s,
                "moved": faults.moved,
                "joined": len(faults.joined),
                "changes": faults.changes,
                "cut_short": faults.cut_short,
            },
            verified=None if check is None else check.ok,
            largest_time_error_ms=None if check is None else round(float(check.largest_error_s) * 1000, 6),
            sound_error_ms=None
            if check is None or check.sound_error_s is None
            else round(float(check.sound_error_s) * 1000, 6),
        )

    def print_split(self, task: Task, result: "Result", segments: range) -> None:
        facts = {"folder": result.target, "frames": result.frames}
        if task.split == Split():
            self.event("planned", target=task.place, **facts, segments=len(segments), finished=result.finished_segments)
        else:
            facts |= {"resumed": result.resumed, "elapsed_s": result.elapsed_s}
            self.event("segments", first=segments[0], last=segments[-1], **facts)

    def print_ending(self, outcome: Outcome) -> None:
        """Say nothing: the event `done` has the facts."""

    def print_failure(self, message: str) -> None:
        self.event("error", message=message)

    def show_message(self, message: str) -> None:
        self.event("note", message=message)


def create_video_printer(source: Path, as_json: bool) -> VideoPrinter:
    return JsonVideoPrinter(source) if as_json else VideoPrinter(source)


def plan_facts(plan: "VideoPlan") -> dict[str, Any]:
    """Return the plan in JSON's types, for `probe` and `--json`."""
    info, encoder = plan.info, plan.encoder
    return {
        "target": str(plan.target),
        "input": {
            "width": info.width,
            "height": info.height,
            "codec": info.codec,
            "pix_fmt": info.pix_fmt,
            "bit_depth": info.bit_depth,
            "frames_estimate": info.frame_count_estimate,
            "duration_s": info.duration_s,
            "begins_s": float(info.begins_s),
            "frame_rate": str(plan.source_frame_rate),
            "time_base": str(info.time_base),
            "interlaced": info.interlaced,
            "alpha": info.alpha,
            "sample_aspect_ratio": str(info.sample_aspect_ratio),
        },
        "output": {
            "width": plan.width,
            "height": plan.height,
            "frame_rate": str(plan.encoder.rate),
            "codec": encoder.codec,
            "pix_fmt": encoder.pix_fmt,
            "options": dict(encoder.options),
            "alpha": encoder.alpha,
            "sample_aspect_ratio": str(encoder.sample_aspect_ratio),
        },
        "streams": [{key: value for key, value in vars(one).items() if key != "window"} for one in plan.streams],
        "notes": list(plan.notes),
    }
