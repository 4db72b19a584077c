"""Carry out a request by the public API, and say in lines how it ended."""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from cli.units import clock, size_of
from cli.web_ui.request import NO_PRESET, Request
from osediff_video import (
    Progress,
    RestoreItem,
    Restorer,
    Result,
    Upscaler,
    VideoPlan,
    load_upscaler,
    probe,
    summarize,
    upscale,
    upscale_image,
)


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


def carry_out(request: Request, progress: Callable[[Progress], None], model: str | Upscaler | None = None) -> Outcome:
    """Upscale what is asked for. Raises OseDiffError, and what `progress` raises.

    model: in place of the request's own.
    """
    if request.restore_into:
        return carry_out_restore(request, progress)
    told: list[str] = []
    model = model or request.model
    if request.is_image:
        return carry_out_image(request, progress, model, told)
    plans: list[VideoPlan] = []
    result = upscale(
        request.source,
        request.target,
        model=model,
        progress=progress,
        options=None if isinstance(model, Upscaler) else request.image_options(),
        video=request.video_options(),
        encoding=request.encoding(),
        planned=plans.append,
        report=lambda sentence: told.append(shortened(sentence)),
    )
    outcome = outcome_of(result, told)
    if not outcome.ok:
        return replace(outcome, summary=str(result.faults if not result.complete else result.verification))
    if not plans:  # finished by an earlier run
        return replace(outcome, summary=size_on_disk(result.target))
    summary, damage = summarize(plans[0]), "; the source is damaged, see the log" * bool(result.faults)
    words = f"{summary.output}, {summary.codec}, {size_on_disk(result.target)}, took {clock(result.elapsed_s)}{damage}"
    rate = plans[0].info.frame_rate
    first = math.ceil((plans[0].options.start_s or 0) * rate)
    return replace(outcome, summary=words, span_s=(float(first / rate), float(result.frames / plans[0].encoder.rate)))


def create_restorer(request: Request) -> Restorer:
    """Return a restorer with the settings that the user has chosen. Raises ValueError."""
    return Restorer(
        request.restore_into,
        settings={name: value for name, value in request.values().items() if name in request.chosen},
        preset=None if request.preset == NO_PRESET else request.preset,
        model=None if request.model == "auto" else request.model,
    )


def carry_out_restore(request: Request, progress: Callable[[Progress], None]) -> Outcome:
    """Plan and restore one file, and bring the report up to date. Raises OseDiffError."""
    restorer = create_restorer(request)
    source = Path(request.source)
    found = RestoreItem(source, source.name, "photo" if request.is_image else "video", Path(request.target))
    item = restorer.run(restorer.plan(found, estimate=False, quick=True), progress)
    if item.state not in ("done", "finished"):
        reason = item.summary.replace("add --overwrite to replace it", "delete it, or change the output folder")
        return Outcome(False, (reason,), reason)
    restorer.write_page()
    took = f"took {clock(item.seconds)}" if item.state == "done" else "finished earlier"
    span_s = float(request.start or 0), item.duration_s
    return Outcome(True, (item.summary, *item.notes), f"{size_of(item.bytes)}, {took}", span_s)


def carry_out_image(
    request: Request, progress: Callable[[Progress], None], model: str | Upscaler, told: list[str]
) -> Outcome:
    """Upscale one image; its progress is counted in hundredths. Raises OseDiffError."""
    started = time.monotonic()
    upscaler = (
        model
        if isinstance(model, Upscaler)
        else load_upscaler(model, request.image_options(), report=lambda line: told.append(shortened(line)))
    )
    upscaler.progress = lambda share: progress(Progress(round(100 * share), 100, time.monotonic() - started))
    size = None if request.scale else request.size
    plan = probe(request.source, request.target, scale=upscaler.options.scale, size=size)
    target = upscale_image(request.source, request.target, model=upscaler, size=size, report=told.append)
    summary = f"{plan.width}x{plan.height}, {size_on_disk(target)}, took {clock(time.monotonic() - started)}"
    return Outcome(True, tuple(told), summary)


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
