"""Upscale a video, or an image sequence as a job that can be resumed."""

import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from image_core.reporting.callbacks import passing_errors
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.api.call import Call, prepare_call
from osediff_video.api.errors import naming_arguments
from osediff_video.api.folders import refuse_clips
from osediff_video.api.image import ImageCall, ImageProgress, select_image_options
from osediff_video.api.loading import Backend, Model, as_path
from osediff_video.api.no_effect import find_unused_by_image, find_unused_by_video
from osediff_video.api.presets import Arguments
from osediff_video.files.target import default_target
from osediff_video.job.default_scale import choose_scale
from osediff_video.job.resume import resumed_backend
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, deciding_factor
from osediff_video.run.video import Result, run_video
from osediff_video.sources.animation import is_single_image
from osediff_video.sources.names import resolved_label
from osediff_video.stage import Stage, checked_stages
from osediff_video.types import Faults
from osediff_video.types.progress import Progress


@check_arguments
@naming_arguments()
def upscale(
    source: AnyPath,
    target: AnyPath | None = None,
    *,
    model: Model = "auto",
    scale: float | None = None,
    overwrite: bool = False,
    progress: Callable[[Progress], None] | None = None,
    options: UpscaleOptions | None = None,
    video: VideoOptions | None = None,
    encoding: Encoding | None = None,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    restart: bool = False,
    planned: Callable[[VideoPlan], None] | None = None,
    report: Callable[[str], None] | None = None,
    stages: Sequence[Stage] = (),
    size: str | int | None = None,
    preset: AnyPath | None = None,
) -> Result:
    """Upscale a video or an image sequence and keep every frame, timestamp and stream.

    source: a video, an image sequence, or "-" for standard input; never changed. A single image is upscaled as by
        `upscale_image`. For a folder of videos, see `restore` and `list_videos`.
    target: a video, an image sequence, or "-" for standard output; None is beside the source, such as in_x4.mp4.
    model: what `load_upscaler` takes or returns.
    scale: output size / input size, 1 to 8; None is that of `options` if it is set there, or else the model's
        (4 for auto, 2 for lite-x2), lowered to what 4K players take.
    overwrite: replace an earlier result at the target. An edited result, or any other file, is moved aside.
    progress: called after every frame. An exception that it raises cancels the job and keeps the finished segments.
    options: settings for each image. A loaded model keeps its own, except those that are set here.
    video: input and temporal settings.
    encoding: settings of the encoder.
    device: "auto", "cpu", "cuda", "cuda:1", "mps" or "xpu". A loaded model keeps its device, precision and engine.
    precision: "auto", "fp32", "fp16", "bf16", or "mixed": the autoencoder in bf16, the UNet in fp32.
    engine: the backend: "torch" (on `device`), "kernel" (built in, on the CPU), "vulkan" (any GPU with a Vulkan
        driver), "onnxruntime" (ONNX files), or "auto": torch on a GPU that it supports, otherwise what `bench --tune`
        found fastest, else "vulkan" or "kernel" where they can be used.
    restart: discard the unfinished work of an earlier call.
    planned: called with the plan (size, encoder, streams, notes) before the work begins.
    report: called with messages about the model, the method and memory fallbacks.
    stages: filters of your own, which follow the model in this order.
    size: "auto", "1080p", "4k", a short side in pixels, or WIDTHxHEIGHT, in place of the scale.
    preset: a name such as "vhs", or a TOML file. It gives the model and every setting that is not set here.

    Returns what was written and how it compares with the source. Interrupted at any moment, the same call resumes.
    Raises ValueError for an option that cannot take effect.
    """
    origin = as_path(source, "source")
    given = Arguments(model, options, video or VideoOptions(), encoding or Encoding())
    call = prepare_call(given, scale, size, preset, Backend(device, precision, engine), report)
    if is_single_image(origin):
        if planned:
            raise ValueError("planned has no effect: the source is a single image, whose plan probe returns")
        return upscale_single_image(call, origin, target, overwrite, checked_stages(stages), progress)

    def build_order(factor: float) -> Order:
        if target is None:
            output = default_target(origin, resolved_label(origin, call.video.size or f"x{factor:g}", call.video))
        else:
            output = as_path(target, "target")
        return Order(origin, output, factor, call.encoding, call.video, overwrite, restart)

    order = build_order(call.options.scale)
    refuse_clips(origin, order.target)
    call.refuse(find_unused_by_video(order))
    if call.is_scale_open:
        order = build_order(choose_scale(order.scale, build_order))
        call = replace(call, options=replace(call.options, scale=order.scale))
    order = replace(order, stages=checked_stages(stages), keeps_private=target is None)

    def load_model(plan: VideoPlan) -> Upscaler:
        upscaler = call.load_model(deciding_factor(plan), is_video=True, source=origin, target=order.target)
        asked = {"precision": precision, "engine": engine}
        if not isinstance(call.model, Upscaler) and (how := resumed_backend(order, upscaler, asked)):
            resumed: dict[str, Any] = asked | how
            return load_upscaler(call.model, call.options, device=device, report=call.report, **resumed)
        return upscaler

    def report_plan(plan: VideoPlan, _: Upscaler) -> None:
        if planned:
            planned(plan)

    return run_video(order, load_model, progress=progress or (lambda _: None), planned=report_plan)


def upscale_single_image(
    call: Call,
    source: Path,
    target: AnyPath | None,
    overwrite: bool,
    stages: tuple[Stage, ...],
    progress: Callable[[Progress], None] | None,
) -> Result:
    """Do as `upscale_image`, and describe the result as a video of one frame."""
    call.refuse(find_unused_by_image())
    call = replace(call, video=select_image_options(call.video))
    started = time.monotonic()

    def report_share(share: float) -> None:
        if progress:
            progress(Progress(int(share), 1, time.monotonic() - started))

    with passing_errors(report_share) as advance:
        work = ImageCall(call, stages, None, ImageProgress(advance) if progress else None)
        output, made = work.upscale_file(source, target, overwrite)
        advance(1.0)
    height, width = work.result_size
    is_earlier = made.image is None
    return Result(
        output, 1, int(is_earlier), time.monotonic() - started, made.notes, Faults(), None, is_earlier,
        model=work.model_name, height=height, width=width,
    )  # fmt: skip
