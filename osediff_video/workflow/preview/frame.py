"""Upscale one frame of a video without encoding it, to show the effect of a setting quickly."""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from fractions import Fraction

from image_core.errors import MediaError
from image_core.images import ImageArray, resize_bicubic, to_eight_bit
from image_core.options.arguments import check_arguments
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import build_pipeline
from osediff_video.images.conversion import choose_background, convert_picture
from osediff_video.job.resume import choose_job_model
from osediff_video.media.writing.samples import rgb_of
from osediff_video.options.parsing import to_fraction
from osediff_video.options.video import VideoOptions
from osediff_video.planning.plan import VideoPlan
from osediff_video.planning.resolve import resolve_job
from osediff_video.sources.open import open_source
from osediff_video.stage import Stage
from osediff_video.stages.clips import Clips
from osediff_video.stages.temporal.filter import TemporalFilter
from osediff_video.types import Frame
from osediff_video.workflow.preview.still import around

READ_S = Fraction(1, 2)
"""The damage of a frame is estimated with the frames after it."""


class FirstFrame(Stage):
    """Keep the first source frame: seeking to it again would take as long as upscaling it."""

    frame: Frame | None = None

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            self.frame = self.frame or frame
            yield frame


@check_arguments
def preview_frame(plan: VideoPlan, model: Upscaler, at_s: float | Fraction) -> tuple[ImageArray, ImageArray]:
    """Return one frame of a planned video before and after upscaling. Nothing is written.

    plan: as `probe` returns it.
    model: as `load_upscaler` returns it.
    at_s: seconds from the first frame.

    Returns two (H, W, 3) RGB images of uint8 in the size of the output; the source is resized with bicubic, and HDR is
    tone-mapped. The frame is treated as the first of a scene, so earlier frames add nothing to it. Raises an
    `OseDiffError` for everything that `upscale` refuses.
    """
    at_s = to_fraction(at_s)
    # no later frame is upscaled, and both images show the same view
    alone = replace(plan.options, interpolate=None, slow_motion=None, detail_every=1, uncertainty=None, stabilize=False)
    model = choose_job_model(plan, model, before={})
    resolve_job(model, video=alone, source=plan.path).accept()
    try:
        source, result = upscale_first_frame(plan, model, replace(alone, start_s=at_s, end_s=at_s + READ_S))
    except MediaError:  # the time at which the video ends shows its last frame
        last_s = Fraction(around(plan.path, at_s)[2])
        source, result = upscale_first_frame(plan, model, replace(alone, start_s=last_s, end_s=last_s + READ_S))
    color = plan.info.color
    background = None if source.alpha is None else choose_background([(source.image, source.alpha)], color)
    before = to_eight_bit(convert_picture(source.image, source.alpha, color, background))
    after = to_eight_bit(convert_picture(rgb_of(result), result.alpha, color, background))
    return resize_bicubic(before, *after.shape[:2]), after


def upscale_first_frame(plan: VideoPlan, model: Upscaler, part: VideoOptions) -> tuple[Frame, Frame]:
    """Return the first frame of a part of the video, and its result. Raises OseDiffError."""
    plan, first = replace(plan, source=open_source(plan.path, part)[0], options=part), FirstFrame()
    with model.scheduler.running(*plan.upscaled_size):
        pipeline = build_pipeline(plan, model)
        for stage in pipeline.stages:
            if isinstance(stage, TemporalFilter | Clips):  # the frame is a scene by itself
                stage.lookahead = 0
        with closing(replace(pipeline, stages=[first, *pipeline.stages]).frames(0, 1)) as results:
            _, result = next(results)
    assert first.frame is not None
    return first.frame, result
