"""Upscale frames that a program holds or receives."""

from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import chain, islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypedDict, Unpack, overload

import numpy as np

from image_core.arrays.layouts import is_tensor
from image_core.arrays.placement import get_namespace
from image_core.device.workers import THREADS
from image_core.errors import MediaError
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.api.call import prepare_call
from osediff_video.api.delay import fit_delay
from osediff_video.api.errors import naming_arguments
from osediff_video.api.held import Held
from osediff_video.api.loading import Backend, Model
from osediff_video.api.no_effect import NEED_FILE, find_unused_by_frames
from osediff_video.api.presets import Arguments
from osediff_video.chain import build_pipeline
from osediff_video.files.suffixes import PIPE
from osediff_video.job.log import LOG, log_plan
from osediff_video.job.resume import choose_job_model, report_method
from osediff_video.options.encoding import Encoding
from osediff_video.options.parsing import exact_rate
from osediff_video.options.video import VideoOptions
from osediff_video.pipeline.pipeline import Pipeline
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import video_size
from osediff_video.planning.plan import VideoPlan, deciding_factor, plan_pipe
from osediff_video.planning.source import refuse_hdr
from osediff_video.prefetch import run_in_step
from osediff_video.sources.arrays import ArraySource
from osediff_video.sources.corrections import rotated_info
from osediff_video.sources.cropping import framed_images
from osediff_video.stage import Stage, checked_stages, compute_output_format
from osediff_video.types import Window
from osediff_video.types.color import RGB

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

    frames: images or batches of one type, or one tensor with all frames. Their size may change; the first one decides
        that of all results. Each is copied, so a buffer may be reused. Without `max_delay_frames`, all but the first
        are read in another thread.
    fps: frame rate, for settings in seconds; None is that of `video`, or what the duration of an `av.VideoFrame` gives.
    video: temporal settings. A ratio in `aspect` stretches the frames to it. Frames are not deinterlaced.
    max_delay_frames: the most frames that are read beyond the one whose result is due; None sets no limit.
    model, scale, options, device, precision, engine, report, stages, size, preset: as in `upscale`.

    Returns a generator of results, which `close()` stops; for one tensor, a tensor.
    Raises MediaError for a frame of another type than the first, and ValueError for an option that needs a file.
    """
    check_settings(frames, video, fps, max_delay_frames)
    given = Arguments(model, options, video or VideoOptions(), Encoding())
    items = iter([frames] if is_tensor(frames) else frames)
    first_items = list(islice(items, 1))
    call = prepare_call(given, scale, size, preset, Backend(device, precision, engine), report, *first_items)
    source = ArraySource(chain(first_items, items), choose_rate(fps, call.video), call.video)
    call.refuse(find_unused_by_frames(call.video, is_yuv=source.info.color.matrix != RGB))
    refuse_hdr("frames", source.info.color, call.options, call.video)
    video = select_frame_options(call.video)
    order = Order(PIPE, PIPE, call.options.scale, options=video, stages=checked_stages(stages))
    plan = plan_frames(source, order)
    upscaler = choose_job_model(plan, call.load_model(deciding_factor(plan), is_video=True))
    results = FrameJob(source, order, upscaler, max_delay_frames).start(plan)
    if not is_tensor(frames):
        return results
    first, *others = results  # an interpolated video has more frames than its batch
    return get_namespace(first).cat([first, *others]) if others and source.is_batched else first


def check_settings(
    frames: object, video: VideoOptions | None, fps: Fraction | float | None, max_delay: int | None
) -> None:
    if (not isinstance(frames, Iterable) and not hasattr(frames, "__getitem__")) or isinstance(frames, str | bytes):
        raise TypeError(f"frames: expected images or a tensor, got a {type(frames).__name__}; upscale takes a path")
    if isinstance(frames, np.ndarray) and frames.ndim == 3 and frames.shape[2] <= 4:
        raise TypeError(f"frames: got one image of the shape {frames.shape}; pass a list of them, or use upscale_image")
    if fps is not None and not 0 < fps <= MAX_FPS:
        raise ValueError(f"fps: expected a number above 0, up to {MAX_FPS}, got {fps}")
    if max_delay is not None and max_delay < 0:
        raise ValueError(f"max_delay_frames: expected 0 or more, got {max_delay}")
    if video and video.realtime:
        raise ValueError("video: realtime is for videos written to standard output; use max_delay_frames")


def choose_rate(fps: Fraction | float | None, video: VideoOptions) -> Fraction | None:
    if fps is not None:
        return exact_rate(Fraction(fps))
    return None if video.fps == VideoOptions.fps else video.fps


def select_frame_options(video: VideoOptions) -> VideoOptions:
    """Return the options without those of a preset that have to look through a file, as for a pipe."""
    unset: dict[str, Any] = {name: None for name, auto in NEED_FILE.items() if getattr(video, name) == auto}
    return replace(video, size=video.effective_size, deinterlace="off", pipe_format="y4m", **unset)


def plan_frames(arrays: ArraySource, order: Order, size: Size | None = None) -> VideoPlan:
    """Plan as for a pipe, which comes once too. What it would encode is not used. size: of the upscaled frames."""
    source = framed_images(arrays, order.options)
    size = size or video_size(source.info, replace(order, target=Path()))  # with square pixels: an array has no tag
    return plan_pipe(source, replace(order, options=replace(order.options, strict=False)), *size)


@dataclass(frozen=True)
class FrameJob:
    """Run a chain for each part of a source. With `max_delay`, no frame is read before it is needed."""

    source: ArraySource
    order: Order
    upscaler: Upscaler
    max_delay: int | None

    def start(self, plan: VideoPlan) -> Generator[Any]:
        """Build the first chain now, and return the generator of all results."""
        upscaler = self.upscaler
        pipeline = self.build_chain(plan)
        log_plan("frames", plan.source_format.size, "memory", (plan.height, plan.width), upscaler.name)
        report_method(pipeline.plan, upscaler)
        results = self.compute(pipeline) if self.max_delay is None else run_in_step(self.compute(pipeline))
        if upscaler.device_type != "cuda":
            return results
        from image_core.device.session import use_default_stream

        return use_default_stream(results, upscaler.planner.device)

    def build_chain(self, plan: VideoPlan) -> Pipeline:
        if self.max_delay is not None:
            plan = fit_delay(plan, self.upscaler, self.max_delay)
        return replace(build_pipeline(plan, self.upscaler), downloads=False)

    def compute(self, pipeline: Pipeline) -> Generator[Any]:
        size = pipeline.plan.upscaled_size
        window = pipeline.plan.info.window
        max_growth = min(result / side for result, side in zip(size, pipeline.plan.source_format.size, strict=True))
        # one frame at a time is ready soonest when all cores share it
        threads = None if self.max_delay is None else THREADS.cores()
        with naming_arguments(), self.upscaler.scheduler.running(*size, threads):
            yield from self.run_chain(pipeline)
            while self.source.following:
                self.source.begin_part(max_growth)
                yield from self.run_chain(self.build_chain(self.plan_part(size, window)))

    def run_chain(self, pipeline: Pipeline) -> Generator[Any]:
        output = compute_output_format(pipeline.stages, pipeline.plan.source_format)
        output = replace(output, time_base=output.time_base * self.order.options.slowdown)
        with closing(pipeline.frames()) as numbered:
            yield from self.source.give_results((frame for _, frame in numbered), output)

    def plan_part(self, size: Size, window: Window | None) -> VideoPlan:
        """Plan for frames of a new size. size, window: of the results and the crop of the first part."""
        source = self.source
        options = self.order.options
        height, width = source.first.size
        change = f"frame {source.start}: the size changes to {width} x {height}"
        if options.strict or options.uncertainty:
            raise MediaError(f"{change}; --strict and --uncertainty need one size")
        LOG.info("%s", change)
        if window:
            turned = rotated_info(source.info, options.rotate)
            options = replace(options, crop=str(window.on(turned.width, turned.height)))
        return plan_frames(source, replace(self.order, options=options), size)
