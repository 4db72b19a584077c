"""Upscale frames that a program holds or receives."""

import warnings
from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import closing
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypedDict, Unpack, overload

import numpy as np

from image_core.arrays.layouts import is_tensor
from image_core.arrays.placement import get_namespace
from image_core.device.workers import THREADS
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from image_core.upscalers.interface import Upscaler
from osediff_video.api.delay import fit_delay
from osediff_video.api.errors import naming_arguments
from osediff_video.api.held import Held
from osediff_video.api.loading import (
    Backend,
    Model,
    adopt_module,
    choose_report,
    complete_options,
    load_for_job,
    note_default_scale,
)
from osediff_video.api.presets import Arguments, apply_preset_in_memory
from osediff_video.chain import build_pipeline
from osediff_video.files.suffixes import PIPE
from osediff_video.job.log import log_plan
from osediff_video.job.resume import choose_job_model, report_method
from osediff_video.options.encoding import Encoding
from osediff_video.options.parsing import AUTO_ASPECT, AUTO_CROP, exact_rate
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import video_size
from osediff_video.planning.plan import VideoPlan, deciding_factor, plan_pipe
from osediff_video.prefetch import run_in_step
from osediff_video.sources.arrays import ArraySource
from osediff_video.sources.cropping import framed_images
from osediff_video.stage import Stage, checked_stages, compute_output_format

if TYPE_CHECKING:
    from torch import Tensor

MAX_FPS = 1000


class FrameSettings(TypedDict, total=False):
    """Name the keyword arguments of `upscale_frames` for type checkers."""

    model: Model
    scale: float | None
    fps: Fraction | float | None
    options: UpscaleOptions | None
    video: VideoOptions | None
    device: str
    precision: Precision
    engine: Engine
    report: Callable[[str], None] | None
    stages: Sequence[Stage]
    size: str | int | None
    preset: AnyPath | None
    max_delay_frames: int | None


@overload
def upscale_frames(frames: "Tensor", **settings: Unpack[FrameSettings]) -> "Tensor": ...
@overload
def upscale_frames(frames: Iterable[Held], **settings: Unpack[FrameSettings]) -> Generator[Held]: ...
@check_arguments
@naming_arguments()
def upscale_frames(
    frames: Any,
    *,
    model: Model = "auto",
    scale: float | None = None,
    fps: Fraction | float | None = None,
    options: UpscaleOptions | None = None,
    video: VideoOptions | None = None,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    report: Callable[[str], None] | None = None,
    stages: Sequence[Stage] = (),
    size: str | int | None = None,
    preset: AnyPath | None = None,
    max_delay_frames: int | None = None,
) -> Any:
    """Upscale frames as they arrive, with temporal consistency; memory does not depend on their number.

    frames: images or batches of one size and type, or one tensor with all frames. Each is copied, so a buffer may be
        reused. Without `max_delay_frames`, all but the first are read in another thread.
    fps: frame rate, for settings in seconds; None is 25, or what the duration of an `av.VideoFrame` gives.
    video: temporal settings. A ratio in `aspect` stretches the frames to it. Frames are not deinterlaced.
    max_delay_frames: the most frames that are read beyond the one whose result is due; None sets no limit.
    model, scale, options, device, precision, engine, report, stages, size, preset: as in `upscale`.

    Returns a generator of results, which `close()` stops; for one tensor, a tensor.
    Raises MediaError for a frame that is not like the first.
    """
    video = video or VideoOptions()
    video = video if size is None else replace(video, size=size)
    check_settings(frames, video, fps, max_delay_frames)
    source = ArraySource([frames] if is_tensor(frames) else frames, None if fps is None else exact_rate(Fraction(fps)))
    backend = Backend(device, precision, engine).beside(source.like)
    tell = choose_report(model, report)
    model, options = adopt_module(model, options, backend, tell)
    if preset is not None:
        model, options, video, _ = apply_preset_in_memory(preset, Arguments(model, options, video, Encoding()), scale)
    elif scale is None and not video.size:
        note_default_scale(model, options, report)
    settings = complete_options(model, scale, options)
    plan = plan_frames(source, settings.scale, video, checked_stages(stages))
    upscaler = choose_job_model(plan, load_for_job(model, settings, video, deciding_factor(plan), backend, tell))
    if max_delay_frames is not None:
        plan = fit_delay(plan, upscaler, max_delay_frames)
    results = start_chain(source, plan, upscaler, is_live=max_delay_frames is not None)
    if not is_tensor(frames):
        return results
    first, *others = results  # an interpolated video has more frames than its batch
    return get_namespace(first).cat([first, *others]) if others and source.is_batched else first


def check_settings(frames: object, video: VideoOptions, fps: Fraction | float | None, max_delay: int | None) -> None:
    if (not isinstance(frames, Iterable) and not hasattr(frames, "__getitem__")) or isinstance(frames, str | bytes):
        raise TypeError(f"frames: expected images or a tensor, got a {type(frames).__name__}; upscale takes a path")
    if isinstance(frames, np.ndarray) and frames.ndim == 3 and frames.shape[2] <= 4:
        raise TypeError(f"frames: got one image of the shape {frames.shape}; pass a list of them, or use upscale_image")
    if video.deinterlace not in ("auto", "off"):
        warnings.warn("deinterlace has no effect on frames in memory; pass the file to upscale", stacklevel=3)
    if video.start_s or video.end_s is not None:
        warnings.warn("start_s and end_s have no effect on frames in memory; pass only those frames", stacklevel=3)
    if fps is not None and not 0 < fps <= MAX_FPS:
        raise ValueError(f"fps: expected a number above 0, up to {MAX_FPS}, got {fps}")
    if max_delay is not None and max_delay < 0:
        raise ValueError(f"max_delay_frames: expected 0 or more, got {max_delay}")
    if video.realtime:
        raise ValueError("video: realtime is for videos written to standard output; use max_delay_frames")
    if video.crop == AUTO_CROP:
        raise ValueError('video: crop "auto" has to look through a file first; for frames, give the part as WxH+X+Y')


def plan_frames(arrays: ArraySource, scale: float, video: VideoOptions, stages: tuple[Stage, ...]) -> VideoPlan:
    """Plan as for a pipe, which comes once too. What it would encode is not used."""
    source = framed_images(arrays, replace(video, aspect=None) if video.aspect == AUTO_ASPECT else video)
    as_images = Order(PIPE, Path(), scale, options=replace(video, auto_size=False))
    height, width = video_size(source.info, as_images)  # with square pixels, since an array has no tag
    order = Order(PIPE, PIPE, scale, options=replace(video, pipe_format="y4m"), stages=stages)
    return plan_pipe(source, order, height, width)


def start_chain(source: ArraySource, plan: VideoPlan, upscaler: Upscaler, is_live: bool) -> Generator[Any]:
    """Build the chain now, and return the generator that runs it. is_live: no frame is read before it is needed."""
    log_plan("frames", plan.source_format.size, "memory", (plan.height, plan.width), upscaler.name)
    report_method(plan, upscaler)
    pipeline = replace(build_pipeline(plan, upscaler), downloads=False)
    output = compute_output_format(pipeline.stages, plan.source_format)

    def compute() -> Generator[Any]:
        # one frame at a time is ready soonest when all cores share it
        workers = upscaler.scheduler.running(*plan.upscaled_size, THREADS.cores() if is_live else None)
        with naming_arguments(), workers, closing(pipeline.frames()) as numbered:
            yield from source.give_results((frame for _, frame in numbered), output)

    results = run_in_step(compute()) if is_live else compute()
    if upscaler.device_type != "cuda":
        return results
    from image_core.device.session import use_default_stream

    return use_default_stream(results, upscaler.planner.device)
