"""Carry out a request by the public API, and say in lines how it ended."""

import math
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import osediff_video
from cli.units import clock, size_of
from cli.web_ui.request import NO_PRESET, Request
from osediff_video import (
    Listener,
    ModelCache,
    Progress,
    RestoreItem,
    Restorer,
    Result,
    Runner,
    Task,
    Upscaler,
    summarize,
)

MODELS = ModelCache()
"""Of the queue, which releases it when nothing waits."""


@dataclass(frozen=True)
class Outcome:
    """Hold how a request ended.

    ok: it was finished and verified. lines: the log. summary: the result in one line.
    span_s: time of its first frame in the source, and its length.
    """

    ok: bool
    lines: tuple[str, ...]
    summary: str = ""
    span_s: tuple[float, ...] = ()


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
    if request.restore_into:
        return carry_out_restore(request, progress)
    if request.is_image:
        return carry_out_image(request, progress, model or request.model, [])
    log = Log(progress)
    ended = Runner(MODELS, log).run(build_task(request, model))
    if not (ended.result and ended.plan):
        return describe_failure(ended)
    plan = ended.plan
    result = ended.result
    outcome = outcome_of(result, log.lines)
    if not outcome.ok:
        return replace(outcome, summary=str(result.faults if not result.complete else result.verification))
    if result.already_finished:
        return replace(outcome, summary=size_on_disk(result.target))
    summary = summarize(plan)
    damage = "; the source is damaged, see the log" * bool(result.faults)
    words = f"{summary.output}, {summary.codec}, {size_on_disk(result.target)}, took {clock(result.elapsed_s)}{damage}"
    rate = plan.info.frame_rate
    first = math.ceil((plan.options.start_s or 0) * rate)
    return replace(outcome, summary=words, span_s=(float(first / rate), float(result.frames / plan.encoder.rate)))


def carry_out_image(
    request: Request, progress: Callable[[Progress], None], model: str | Upscaler, told: list[str]
) -> Outcome:
    """Upscale one image; its progress is counted in hundredths. told: gets the messages."""
    ended = Runner(MODELS, Log(progress, told)).run(build_task(request, model))
    if ended.state == "finished":
        return Outcome(True, ("finished by an earlier run",), size_on_disk(ended.task.target))
    if ended.state != "done":
        return describe_failure(ended)
    summary = f"{ended.size[1]}x{ended.size[0]}, {size_of(ended.bytes)}, took {clock(ended.seconds)}"
    return Outcome(True, (*told, *ended.notes), summary)


def build_task(request: Request, model: str | Upscaler | None = None) -> Task:
    """Return a request without automatic choices as a task. Raises ValueError."""
    model = model or request.model
    options = request.image_options() if isinstance(model, str) else model.options
    paths = Path(request.source), Path(request.target)
    return Task(*paths, request.is_image, model, options, request.video_options(), request.encoding())


def describe_failure(ended: osediff_video.Outcome) -> Outcome:
    reason = ended.reason + "; enter another file name" * ended.is_blocked
    return Outcome(False, (reason,), reason)


def create_restorer(request: Request) -> Restorer:
    """Return a restorer with the settings that the user has chosen. Raises ValueError."""
    return Restorer(
        request.restore_into,
        settings={name: value for name, value in request.values().items() if name in request.chosen},
        preset=None if request.preset == NO_PRESET else request.preset,
        model=None if request.model == "auto" else request.model,
        models=MODELS,
    )


def carry_out_restore(request: Request, progress: Callable[[Progress], None]) -> Outcome:
    """Plan and restore one file, and bring the report up to date. Raises OseDiffError."""
    restorer = create_restorer(request)
    source = Path(request.source)
    target = Path(request.target)
    name = target.relative_to(request.restore_into).with_name(source.name).as_posix()
    found = RestoreItem(source, name, "photo" if request.is_image else "video", target)
    item = restorer.run(restorer.plan(found, estimate=False, quick=True), progress)
    if item.state not in ("done", "finished"):
        return Outcome(False, (item.summary,), item.summary)
    restorer.write_page()
    took = f"took {clock(item.seconds)}" if item.state == "done" else "finished earlier"
    span_s = float(request.start or 0), item.duration_s
    return Outcome(True, (item.summary, *item.notes), f"{size_of(item.bytes)}, {took}", span_s)


def size_on_disk(path: Path) -> str:
    """Return the size of a file, or of the frames in a folder, in words."""
    return size_of(sum(one.stat().st_size for one in (path.iterdir() if path.is_dir() else [path])))


def shortened(sentence: str) -> str:
    """Return which model ran, without what its card says of it; any other sentence as it is."""
    return sentence.partition(". ")[0] if sentence.startswith("model: ") else sentence


def outcome_of(result: Result, told: list[str]) -> Outcome:
    """Return the outcome of a job in words."""
    check = result.verification
    lines = ["finished by an earlier run" if result.already_finished else f"{result.frames} frames"]
    if not result.already_finished:
        lines[0] += f", {result.frames - result.resumed} of them made in {result.elapsed_s:.1f} s"
    lines += [str(check)] if check else []
    lines += [f"damage: {result.faults}"] if result.faults else []
    return Outcome(result.complete and (check is None or check.ok), (*lines, *result.notes, *told))
