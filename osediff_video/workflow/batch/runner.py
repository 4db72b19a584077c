"""Plan and run tasks one after another, with one model, so that a bad file does not stop the others."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from av import FFmpegError

from image_core.errors import OseDiffError, OutputError
from image_core.options.arguments import check_arguments
from image_core.reporting.activity import doing
from image_core.reporting.callbacks import passing_errors
from image_core.upscalers.interface import Upscaler
from osediff_video.files.target import TargetExistsError
from osediff_video.job.awake import staying_awake
from osediff_video.options.parsing import parse_size
from osediff_video.run.video import recall_result
from osediff_video.workflow.batch.hours import TimeIsUpError, parse_hours
from osediff_video.workflow.batch.listener import Listener
from osediff_video.workflow.batch.models import ModelCache
from osediff_video.workflow.batch.on_done import run_on_done
from osediff_video.workflow.batch.planning import Opened, check_task
from osediff_video.workflow.batch.records import Records, describe_replacement
from osediff_video.workflow.batch.task import MADE_EARLIER, MADE_NOW, Outcome, Task
from osediff_video.workflow.batch.verdicts import Verdicts
from osediff_video.workflow.batch.videos import VideoWork, judge_result

if TYPE_CHECKING:
    from osediff_video.workflow.batch.images import ImageWork

FILE_ERRORS = OseDiffError, OSError, MemoryError, FFmpegError
"""What one file can cause, without consequence for the others."""
MOST_PLANNED_AT_PAUSE = 10  # planning takes a second a video, and the hours are over


class Runner:
    """Plan and run tasks for a command, the web UI, or a program with its own queue.

    models: keeps the model between tasks; runners may share it.
    listener: receives messages, progress and outcomes.
    records: recognises earlier results; None uses the records in the user's state folder.
    only_below, between, on_done: as in `restore`.
    """

    @check_arguments
    def __init__(
        self,
        models: ModelCache | None = None,
        listener: Listener | None = None,
        *,
        records: Records | None = None,
        only_below: str | None = None,
        between: str | None = None,
        on_done: Sequence[str] | None = None,
    ) -> None:
        if only_below is not None:
            parse_size(only_below, 9, 16)
        self.models = models or ModelCache()
        self.listener = listener or Listener()
        self.verdicts = Verdicts(self.models, self.listener.show_message)
        self.records = records or Records()
        self.only_below = only_below
        self.hours = None if between is None else parse_hours(between)
        self.on_done = list(on_done or ())

    def load_model(self, task: Task) -> Upscaler:
        """Return the model of a task. Raises as `load_upscaler`."""
        task = self.verdicts.complete(task)
        self.verdicts.check(task)
        return self.models.load(task, self.listener.show_message)

    def check(self, task: Task) -> Outcome:
        """Return a task as planned, without details, if there is work to do; else as finished, skipped or failed."""
        return self._try_check(task, confirms=False)

    def confirm(self, task: Task) -> Outcome:
        """Do as `check`, and if the task is finished, update its companions and finish what a kill has left undone."""
        return self._try_check(task, confirms=True)

    @check_arguments
    def plan(self, task: Task, *, estimate: bool = True) -> Outcome:
        """Return what `run` would do. Nothing is written.

        task: what to plan.
        estimate: load the model to predict the time.
        """
        return self.complete_plan(self.check(task), estimate)

    def complete_plan(self, checked: Outcome, estimate: bool, opened: Opened | None = None) -> Outcome:
        """Add the details to what `check` returned, for a caller that has looked at the source meanwhile.

        checked: may have other settings and an image's `source_size` now.
        opened: the video and its notes. Trial encodes are then left to the job.
        """
        if checked.state != "planned":
            return checked
        task = checked.task
        try:
            with doing("planning"):
                if task.is_image:
                    planned = self._prepare_image(task).plan(estimate, checked.source_size)
                else:
                    planned = self._prepare_video(task).plan(estimate, opened)
        except FILE_ERRORS as error:
            return describe_failure(task, error)
        return replace(planned, reason=checked.reason)

    @check_arguments
    def run(self, task: Task) -> Outcome:
        """Make one result now, or resume it, and return the task as done, finished, skipped or failed.

        task: what to make.
        """
        checked = self.confirm(task)
        if checked.state != "planned":
            return checked
        task = checked.task
        with passing_errors(partial(self.listener.show_progress, task)) as progress:
            try:
                task.prepare_folder()
                outcome = (self._prepare_image(task) if task.is_image else self._prepare_video(task)).run(progress)
            except TargetExistsError as error:  # perhaps another run was quicker
                again = self.check(task)
                return again if again.state == MADE_EARLIER else describe_failure(task, error)
            except FILE_ERRORS as error:
                return describe_failure(task, error)
        return self.conclude(outcome)

    def conclude(self, outcome: Outcome) -> Outcome:
        """Run `on_done` on a new result. The task fails if that does."""
        if self.on_done and outcome.state == MADE_NOW:
            try:
                run_on_done(self.on_done, outcome.task.target)
            except OutputError as error:
                return replace(outcome, state="failed", reason=str(error), error=error)
        return outcome

    def select(self, tasks: Iterable[Task]) -> list[Task]:
        """Return the tasks that need work, and report the others at once."""
        selected = []
        for task in tasks:
            if (checked := self.confirm(task)).state == "planned":
                selected.append(checked.task)
            else:
                self._show(checked)
        return selected

    def plan_all(self, tasks: Iterable[Task]) -> None:
        """Report the plan of each task. Raises OseDiffError if the model cannot be loaded."""
        for task in tasks:
            self._report(self.plan(task))

    @check_arguments
    def run_all(self, tasks: Iterable[Task]) -> None:
        """Run tasks within the hours, and report each. Raises OseDiffError if the model cannot be loaded.

        tasks: may be endless.
        """
        waiting = deque(tasks if isinstance(tasks, Sequence) else ())
        with ExitStack() as awake:
            for task in tasks:
                self._report(self._run_in_hours(task, waiting, awake))
                if waiting:
                    waiting.popleft()

    def staying_awake(self) -> AbstractContextManager[None]:
        """Return a context that keeps the computer from sleeping between the tasks of a queue of your own."""
        return staying_awake(self.listener.show_message)

    def _report(self, outcome: Outcome) -> None:
        if self.models.error and outcome.error is self.models.error:  # every other file would fail too
            raise self.models.error
        self._show(outcome)

    def _show(self, outcome: Outcome) -> None:
        if outcome.state == MADE_EARLIER:  # a listener prints only the notes of new results
            for note in outcome.result.notes if outcome.result else outcome.notes:
                self.listener.show_message(f"note: {outcome.task.target}: {note}")
        self.listener.show_outcome(outcome)

    def _try_check(self, task: Task, confirms: bool) -> Outcome:
        try:
            return self._check(task, confirms)
        except FILE_ERRORS as error:
            return describe_failure(task, error)

    def _check(self, task: Task, confirms: bool) -> Outcome:
        reason = task.skip
        if self.only_below and not (reason or task.is_image):
            from osediff_video.workflow.batch.library import look

            reason = look(task.source, self.only_below)[1] or ""
        if reason:
            return Outcome(task, "skipped", reason)
        task = self.verdicts.complete(task)
        earlier = self.records.find(task, partial(self.load_model, task))
        if earlier is None:
            check_task(task)
            return Outcome(task, "planned")
        task = replace(task, target=earlier.target)
        if earlier.state == MADE_EARLIER:
            assert earlier.record is not None
            result = recall_result(task.target, earlier.record)
            if confirms:
                result = replace(result, notes=self.records.confirm(task, earlier.record) or result.notes)
            finished = Outcome(task, MADE_EARLIER, notes=result.notes)
            return finished if task.is_image else judge_result(finished, result)
        if earlier.state == "planned":
            task = replace(task, overwrite=True)
        if not task.overwrite:
            reason = f"{task.target}: {earlier.reason}" if earlier.state == "failed" else earlier.reason
            return Outcome(task, earlier.state, reason, is_blocked=True)
        check_task(task)
        return Outcome(task, "planned", describe_replacement(earlier))

    def _prepare_image(self, task: Task) -> "ImageWork":
        from osediff_video.workflow.batch.images import ImageWork

        return ImageWork(task, self.models, self.verdicts, self.records, self.listener)

    def _prepare_video(self, task: Task) -> VideoWork:
        return VideoWork(task, self.models, self.verdicts, self.records, self.listener, self.hours)

    def _run_in_hours(self, task: Task, waiting: Sequence[Task], awake: ExitStack) -> Outcome:
        while True:
            if self.hours and not self.hours.are_now() and self.check(task).state == "planned":
                seconds = self._estimate_all(waiting) if self.models.is_loaded else None
                self.models.release()  # others have the memory meanwhile
                self.listener.show_pause(self.hours, len(waiting), seconds)
                awake.close()
                self.hours.wait()
            if waiting:  # not for an endless source, which waits for files
                awake.enter_context(self.staying_awake())
            try:
                return self.run(task)
            except TimeIsUpError:
                task = replace(task, restart=False)

    def _estimate_all(self, tasks: Sequence[Task]) -> float | None:
        """Return the seconds of the tasks, from the plans of a few and the file sizes of all."""
        if all(task.planned_s for task in tasks):
            return sum(task.planned_s for task in tasks)
        some = list(tasks)[:MOST_PLANNED_AT_PAUSE]
        with suppress(OSError, ZeroDivisionError):
            share = sum(one.source.stat().st_size for one in some) / sum(one.source.stat().st_size for one in tasks)
            return sum(self.plan(replace(task, restart=False)).seconds for task in some) / share
        return None


def try_each(tasks: Iterable[Task], work: Callable[[Task], None], models: ModelCache) -> Iterator[Outcome]:
    """Do other work than a `Runner`'s on each task, and yield the failures. Raises what would fail every file."""
    for task in tasks:
        try:
            work(task)
        except FILE_ERRORS as error:
            if error is models.error:
                raise
            yield describe_failure(task, error)


def describe_failure(task: Task, error: Exception) -> Outcome:
    if isinstance(error, TargetExistsError):
        return Outcome(task, "failed", error.cause, is_blocked=True, error=error)
    reason = str(error)
    if isinstance(error, MemoryError):
        reason = f"{task.source}: not enough memory"
    elif isinstance(error, OSError) and error.strerror:
        reason = f"{error.filename or task.target}: {error.strerror}"
    return Outcome(task, "failed", reason, error=error)
