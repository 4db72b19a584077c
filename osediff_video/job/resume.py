"""Resume a job with the model, backend and defaults that it started with, even where they have changed since."""

import math
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import fields, replace
from fractions import Fraction
from pathlib import Path
from typing import Any

from image_core.device.memory import Workload
from image_core.kernel.choice import NO_KERNEL
from image_core.kinds import CONTROLS
from image_core.options.upscale import UpscaleOptions
from image_core.reporting.remarks import Remark
from image_core.upscalers.choice import is_partner
from image_core.upscalers.clips import ClipUpscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.files.suffixes import PIPE, split_pattern
from osediff_video.job.begin import find_earlier
from osediff_video.job.encoder_pace import lift_thread_limit
from osediff_video.job.folder import Job
from osediff_video.job.gaps import repair_earlier_job
from osediff_video.job.manifest import DEFAULTS, Manifest, read_result_manifest
from osediff_video.job.other_container import read_unfinished
from osediff_video.job.result_record import ResultRecord
from osediff_video.options.video import VideoOptions
from osediff_video.planning.method import describe_method
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, deciding_factor
from osediff_video.types import ColorTags

PRECISIONS = {"float32": "fp32", "float16": "fp16", "bfloat16": "bf16", "float32 bfloat16": "mixed"}
"""Any other pair of types is chosen only by "auto"."""


@contextmanager
def running_job(plan: VideoPlan, upscaler: Upscaler, job: Job) -> Iterator[tuple[VideoPlan, Upscaler]]:
    """Start the workers, and yield the plan and the model with the defaults that the job started with.

    Threads and tiles are the job's too, whatever is free now: they decide how sums are rounded.
    """
    manifest, computation = job.manifest, job.manifest.computation
    images, video = (job_defaults(options, manifest, job.of_preset) for options in (upscaler.options, plan.options))
    images = {name: value for name, value in images.items() if name not in CONTROLS or name in upscaler.controls}
    with upscaler.scheduler.running(*plan.upscaled_size, computation["threads"]):
        if "maxrate" in dict(plan.encoder.options) and "maxrate" not in dict(manifest.settings["options"]):
            upscaler.report("note: this job began without the bitrate cap of --tv, and stays so; --restart adds it")
        plan = replace(with_job_encoder(plan, manifest), options=replace(plan.options, **video))
        plan = lift_thread_limit(plan, upscaler.is_on_gpu, upscaler.report)
        upscaler = upscaler.with_options(replace(upscaler.options, **images)) if images else upscaler
        upscaler.scheduler.use_workload(*plan.upscaled_size, Workload(**computation["workload"]))
        repair_earlier_job(plan, job)
        report_method(plan, upscaler)
        yield plan, upscaler


def report_method(plan: VideoPlan, model: Upscaler) -> None:
    """Report how a job that is starting computes."""
    if model.capabilities.has_network:
        method = describe_method(plan, model)
        model.report(Remark(method, method))
    if isinstance(model, ClipUpscaler):
        from osediff_video.stages.clips import describe_clips

        workload = model.scheduler.workload_for(*plan.upscaled_size)
        for note in describe_clips(model, plan.upscaled_size, workload, plan.options):
            model.report(f"note: {note}")


def predict_workload(plan: VideoPlan, model: Upscaler) -> Workload:
    """Return the workload that a job would have: that of its unfinished work, or what fits now."""
    if not (plan.restart or plan.is_piped or plan.path == PIPE):
        record = read_unfinished(plan.target)
        if record and record.manifest.settings["model"] == model.identity and "workload" in record.manifest.computation:
            return Workload(**record.manifest.computation["workload"])
    return model.scheduler.workload_for(*plan.upscaled_size)


def with_job_encoder(plan: VideoPlan, manifest: Manifest) -> VideoPlan:
    """Return the plan with the size and the encoder of the job's finished segments."""
    settings = manifest.settings
    encoder = replace(
        plan.encoder,
        options=tuple((name, value) for name, value in settings["options"]),
        color=ColorTags(**settings["color"]),
        sample_aspect_ratio=Fraction(settings["sample_aspect_ratio"]),
        bitrate=settings["bitrate"],
        **{name: settings[name] for name in ("codec", "pix_fmt", "width", "height")},
    )
    return replace(plan, encoder=encoder, width=encoder.width, height=encoder.height)


def job_defaults(
    options: UpscaleOptions | VideoOptions, manifest: Manifest, of_preset: Collection[str] = ()
) -> dict[str, Any]:
    """Return the settings that are at their default or their preset's here, and differed when the job began."""
    found: dict[str, Any] = {}
    for field in fields(options):
        if field.name not in manifest.settings:  # it does not decide the result
            continue
        value = manifest.settings[field.name]
        present = getattr(options, field.name)
        has_new_default = field.name in manifest.usual and present == field.default and value != DEFAULTS[field.name]
        if has_new_default or (field.name in of_preset and present != value):
            found[field.name] = Fraction(value) if isinstance(field.default, Fraction) else value
    return found


def backend_in(model: str) -> dict[str, str]:
    """Return the precision and the engine in `Upscaler.identity`; nothing for what is no such model."""
    main = model.partition(" after ")[0]  # without its prefilters
    match = re.search(r" [0-9a-f]{16} ([a-z]+\d+(?: b?float\d+)?)\b(?:.* ([a-z][\w-]*) \d+(?:\.\d+)+)?$", main)
    if match is None:
        return {}
    return {"precision": PRECISIONS.get(match[1], "auto"), "engine": match[2] or "torch"}


def resumed_backend(order: Order, upscaler: Upscaler, asked: Mapping[str, str]) -> dict[str, str]:
    """Return the precision and the engine that an order was started or finished with, as far as they differ.

    asked: what the user says of them; only "auto" gives way, so that a release may choose otherwise for new work.
    """
    before = recorded_backend(order)
    return backend_changes(before, recorded_model(upscaler, before) if before else upscaler, asked)


def recorded_model(upscaler: Upscaler, before: Mapping[str, str]) -> Upscaler:
    """Return the model that an automatic name stood for in earlier work. before: from `read_recorded_model`."""
    return upscaler.for_factor(1.0 if is_partner(before["model"]) else math.inf)


def recorded_backend(order: Order) -> dict[str, str]:
    """Return what `read_recorded_model` does of the work that an order goes on with."""
    if order.restart or order.source == PIPE:
        return {}
    return read_recorded_model(split_pattern(order.target)[0], find_earlier(order))


def read_recorded_model(target: Path, finished: ResultRecord | None) -> dict[str, str]:
    """Return the model, device, kernel, precision and engine of earlier work for a target, as far as it is recorded."""
    if finished is not None:
        manifest = read_result_manifest(finished.settings)
    else:
        record = read_unfinished(target)
        manifest = record.manifest if record else None
    if manifest is None:
        return {}
    model = manifest.settings["model"]
    machine = {name: value for name, value in manifest.computation.items() if name in ("device", "kernel")}
    return {"model": model.partition(" ")[0], **machine, **backend_in(model)}


def choose_job_model(
    plan: VideoPlan, upscaler: Upscaler, finished: ResultRecord | None = None, before: Mapping[str, str] | None = None
) -> Upscaler:
    """Return the model that an automatic name stands for with this video; earlier work keeps the one it began with.

    before: what `read_recorded_model` returns, where that work lies on another machine.
    """
    if not upscaler.is_automatic:
        return upscaler
    if before is None:
        before = {} if plan.restart or PIPE in (plan.path, plan.target) else read_recorded_model(plan.target, finished)
    return recorded_model(upscaler, before) if before else upscaler.for_factor(deciding_factor(plan))


def backend_changes(before: Mapping[str, str], upscaler: Upscaler, asked: Mapping[str, str]) -> dict[str, str]:
    """Return what `resumed_backend` does. before: as `recorded_backend` returns it."""
    if "device" not in before or before["device"] != upscaler.device_type:
        return {}
    now, kernel = backend_in(upscaler.identity), before.get("kernel")
    if upscaler.uses_vulkan and kernel and kernel[0].isdecimal() and asked["engine"] == "auto":
        is_exact = asked["precision"] == "auto" and not kernel.endswith("int16")
        return {"engine": "kernel"} | ({"precision": "fp32"} if is_exact else {})  # a GPU has come since
    if kernel and kernel.endswith("half"):  # Vulkan's, which says nothing about the precision on a CPU
        return {}
    if now and kernel and upscaler.kernel.endswith("int16") and not kernel.endswith("int16"):  # no identity tells it
        now |= {"precision": "int16"} | ({"engine": "kernel"} if kernel == NO_KERNEL else {})
    return {name: before[name] for name in now if asked[name] == "auto" and before.get(name, now[name]) != now[name]}
