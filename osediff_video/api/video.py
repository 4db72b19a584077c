"""Upscale a video, or an image sequence as a job that can be resumed."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.api.errors import naming_arguments
from osediff_video.api.folders import refuse_clips
from osediff_video.api.loading import (
    Backend,
    Model,
    adopt_module,
    as_path,
    choose_report,
    complete_options,
    leaves_scale_open,
    load_for_job,
    note_default_scale,
)
from osediff_video.api.presets import Arguments, apply_preset
from osediff_video.files.target import default_target
from osediff_video.job.default_scale import choose_scale
from osediff_video.job.resume import resumed_backend
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, deciding_factor
from osediff_video.planning.presets import read_preset
from osediff_video.run.video import Result, run_video
from osediff_video.sources.folder import is_sequence
from osediff_video.sources.names import resolved_label
from osediff_video.stage import Stage, checked_stages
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

    source: a video, an image sequence, or "-" for standard input; never changed. For a folder of videos, see
        `restore` and `list_videos`.
    target: a video, an image sequence, or "-" for standard output; None is beside the source, such as in_x4.mp4.
    model: what `load_upscaler` takes or returns.
    scale: output size / input size, 1 to 8; None is that of `options` if it is set there, or else the model's
        (4 for auto, 2 for lite-x2), lowered to what 4K players take.
    overwrite: replace an earlier result at the target. An edited result, or any other file, is moved aside.
    progress: called after every frame. An exception that it raises cancels the job and keeps the finished segments.
    options: settings for each image. Their scale is 4 unless set, even for an x2 model, which a note points out. A
        loaded model keeps its own scale and settings, except those that are set here.
    video: input and temporal settings.
    encoding: settings of the encoder.
    device: "auto", "cpu", "cuda", "cuda:1", "mps" or "xpu".
    precision: "auto", "fp32", "fp16", "bf16", or "mixed": the autoencoder in bf16, the UNet in fp32.
    engine: the backend: "torch" (on `device`), "kernel" (built in, on the CPU), "vulkan" (any GPU with a Vulkan
        driver), "onnxruntime" (ONNX files), or "auto": torch on a GPU that it supports, otherwise what `bench --tune`
        found fastest, else "vulkan" or "kernel" where they can be used.
    restart: discard the unfinished work of an earlier call.
    planned: called with the plan (size, encoder, streams, notes) before the work begins.
    report: called with messages about the model, the method and memory fallbacks.
    stages: filters of your own, which follow the model in this order.
    size: "auto", "1080p", "4k", a short side in pixels, or WIDTHxHEIGHT, in place of the scale.
    preset: a name such as "vhs", or a TOML file. It gives the model and every setting that is left at its default.

    Returns what was written and how it compares with the source. Interrupted at any moment, the same call resumes.
    """
    video = video or VideoOptions()
    encoding = encoding or Encoding()
    video = video if scale is None else replace(video, auto_size=False)
    video = video if size is None else replace(video, size=size)
    is_open = leaves_scale_open(model, scale, options)
    backend = Backend(device, precision, engine)
    tell = choose_report(model, report)
    model, options = adopt_module(model, options, backend, tell)
    if preset is not None:
        is_open = is_open and "scale" not in read_preset(Path(preset)).given
        model, options, video, encoding = apply_preset(preset, Arguments(model, options, video, encoding), scale)
    elif scale is None and not video.effective_size:
        note_default_scale(model, options, report)
    settings = complete_options(model, scale, options)
    origin = as_path(source, "source")

    def name_result(scale: float) -> Path:
        if target is not None:
            return as_path(target, "target")
        return default_target(origin, resolved_label(origin, video.size or f"x{scale:g}", video))

    order = Order(origin, name_result(settings.scale), settings.scale, encoding, video, overwrite, restart)
    refuse_clips(origin, order.target)
    if is_open:
        fitted = choose_scale(settings.scale, lambda factor: replace(order, target=name_result(factor), scale=factor))
        settings = replace(settings, scale=fitted)
    output = name_result(settings.scale)
    order = replace(
        order, target=output, scale=settings.scale, stages=checked_stages(stages), keeps_private=target is None
    )

    def load_model(plan: VideoPlan) -> Upscaler:
        factor = deciding_factor(plan)
        upscaler = load_for_job(model, settings, video, factor, backend, tell, source=origin, target=output)
        if video.fps != VideoOptions.fps and not is_sequence(origin):
            tell("note: fps: without effect, it is the rate of an image sequence; interpolate raises that of a video")
        asked = {"precision": precision, "engine": engine}
        if not isinstance(model, Upscaler) and (how := resumed_backend(order, upscaler, asked)):
            return load_upscaler(model, settings, device=device, report=tell, **(asked | how))  # type: ignore[arg-type]
        return upscaler

    def report_plan(plan: VideoPlan, _: Upscaler) -> None:
        if planned:
            planned(plan)

    return run_video(order, load_model, progress=progress or (lambda _: None), planned=report_plan)
