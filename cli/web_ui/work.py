"""Carry out a request by the public API, and say in lines how it ended."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

from humanize import naturalsize

import osediff_video
from cli.units import clock
from cli.web_ui.request import NO_PRESET, Request
from osediff_video import (
    MADE_EARLIER,
    MADE_NOW,
    Listener,
    ModelCache,
    OtherJobError,
    Progress,
    RestoreItem,
    Restorer,
    Result,
    Runner,
    Task,
    Upscaler,
    summarize,
)
from osediff_video.options.model_labels import label_model

MODELS = ModelCache()
"""Of the queue, which releases it when nothing waits."""

OTHER_JOB = 'has unfinished work that does not fit this job. Choose its settings again to finish it, or "Start over".'


@dataclass(frozen=True)
class Outcome:
    """Hold how a request ended.

    ok: it was finished and verified. lines: the log. summary: the result in one line.
    span_s: time of its first frame in the source, and its length.
    target: where the result is, if an earlier one was renamed.
    has_other_job: other unfinished work of the result is in the way.
    has_damaged_source: it failed only because video is lost; the result holds what could be read.
    """

    ok: bool
    lines: tuple[str, ...]
    summary: str = ""
    span_s: tuple[float, ...] = ()
    target: Path | None = None
    has_other_job: bool = False
    has_damaged_source: bool = False


Work = Callable[[Request, Callable[[Progress], None]], Outcome]


@dataclass
class Log(Listener):
    """Collect the messages of a job, and pass its progress on."""

    progress: Callable[[Progress], None]
    lines: list[str] = field(default_factory=list)

    def show_message(self, message: str) -> None:
        self.lines.append(shortened(message))

    def show_progress(self, task: Task, progress: Progress) -> None:  # noqa: ARG002 - there is only one
        self.progress(progress)


def carry_out(request: Request, progress: Callable[[Progress], None], model: str | Upscaler | None = None) -> Outcome:
    """Upscale what is asked for. Raises what `progress` raises.

    model: in place of the request's own.
    """
    log = Log(progress)
    if request.restore_into:
        return carry_out_restore(request, log)
    return describe_outcome(Runner(MODELS, log).run(build_task(request, model)), log.lines)


def build_task(request: Request, model: str | Upscaler | None = None) -> Task:
    """Return a request without automatic choices as a task. Raises ValueError."""
    model = model or request.model
    options = request.image_options() if isinstance(model, str) else model.options
    paths = Path(request.source), Path(request.target)
    task = Task(*paths, request.is_image, model, options, request.video_options(), request.encoding())
    return replace(task, planned_s=request.seconds, keeps_private=request.keeps_private)


def create_restorer(request: Request, models: ModelCache | None = None, redoes: bool = False) -> Restorer:
    """Return a restorer with the settings that the user has chosen. Raises ValueError.

    redoes: it plans as if there were no earlier work.
    """
    return Restorer(
        request.restore_into,
        settings={name: value for name, value in request.values().items() if name in request.chosen},
        preset=None if request.preset == NO_PRESET else request.preset,
        model=None if request.model == "auto" else request.model,
        overwrite=request.overwrite or redoes,
        restart=redoes,
        models=models,
        keeps_private=request.keeps_private,
        keeps_corrections=request.keeps_corrections,
    )


def build_item(request: Request) -> RestoreItem:
    """Return a request of Restore as `find_sources` would."""
    source = Path(request.source)
    target = Path(request.target)
    name = target.relative_to(request.restore_into).with_name(source.name).as_posix()
    return RestoreItem(source, name, "photo" if request.is_image else "video", target, is_named=request.is_named)


def carry_out_restore(request: Request, log: Log) -> Outcome:
    """Plan and restore one file. Raises OseDiffError."""
    restorer = create_restorer(request)
    item = restorer.plan(build_item(request), estimate=False, quick=True)
    outcome = Outcome(True, (), "finished earlier")
    if item.state == "planned":
        task = restorer.build_task(replace(item, seconds=request.seconds))
        ended = Runner(MODELS, log, records=restorer.records).run(task)
        outcome = describe_outcome(ended, log.lines)
        if outcome.has_other_job:
            return outcome
        item = restorer.finish(ended)
    else:
        item = restorer.run(item)
    span_s = outcome.span_s or (float(request.start or 0), item.duration_s)
    if item.is_damaged:
        return Outcome(False, (item.summary, *log.lines), item.summary, span_s, item.target, has_damaged_source=True)
    if item.state not in (MADE_NOW, MADE_EARLIER):
        return Outcome(False, (item.summary, *log.lines), item.summary)
    lines = dict.fromkeys(filter(None, (item.summary, item.replaces, *outcome.lines, *item.notes)))
    return Outcome(True, tuple(lines), outcome.summary, span_s, item.target)


def describe_outcome(ended: osediff_video.Outcome, told: list[str]) -> Outcome:
    """Return what became of a task in words. told: its messages."""
    if isinstance(ended.error, OtherJobError):
        return Outcome(False, (ended.reason,), OTHER_JOB, has_other_job=True)
    lines = (*describe_result(ended.result), *told) if ended.result else tuple(told)
    if ended.state not in (MADE_NOW, MADE_EARLIER):
        reason = ended.reason.removeprefix(f"{ended.task.source}: ") if ended.result else ended.reason
        reason += "; enter another file name" * ended.is_blocked
        return Outcome(False, lines if ended.result else (reason,), reason, has_damaged_source=ended.is_damaged)
    size = size_on_disk(ended.task.target)
    if ended.state == MADE_EARLIER:
        return Outcome(True, lines, f"{size}, finished earlier")
    model = ended.task.model
    made = f"{size}, {label_model(model if isinstance(model, str) else model.name)}, took {clock(ended.seconds)}"
    if not (ended.plan and ended.result):
        return Outcome(True, (*lines, *ended.notes), f"{ended.size[1]}x{ended.size[0]}, {made}")
    plan = ended.plan
    summary = summarize(plan)
    damage = "; the source is damaged, see the log" * bool(ended.result.faults)
    span_s = float(plan.options.start_s or 0), float(ended.result.frames / plan.encoder.rate)
    line = f"{summary.output}, {summary.codec}, {made}{damage}"
    return Outcome(True, (*lines, *ended.notes), line, span_s)


def size_on_disk(path: Path) -> str:
    """Return the size of a file, or of the frames in a folder, in words."""
    return naturalsize(sum(one.stat().st_size for one in (path.iterdir() if path.is_dir() else [path])))


def shortened(sentence: str) -> str:
    """Return which model ran, by its label and without what its card says of it; any other sentence as it is."""
    if not sentence.startswith("model: "):
        return sentence
    name, *backend = sentence.removeprefix("model: ").partition(". ")[0].split(" ")
    return " ".join(["model:", label_model(name), *backend])


def describe_result(result: Result) -> list[str]:
    """Return the lines of the log about a result."""
    check = result.verification
    lines = ["finished by an earlier run" if result.already_finished else f"{result.frames} frames"]
    if not result.already_finished:
        lines[0] += f", {result.frames - result.resumed} of them made in {result.elapsed_s:.1f} s"
    lines += [str(check)] if check else []
    lines += [f"damage: {result.faults}"] if result.faults else []
    return [*lines, *result.notes]
