"""Choose the restorer for a model."""

from typing import cast

from image_core.compact.upscaler import CompactUpscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.job.folder import Job
from osediff_video.plan import VideoPlan
from osediff_video.restorers import Restorer
from osediff_video.restorers.live_recurrent import LiveRecurrentRestorer
from osediff_video.restorers.plain import PlainRestorer
from osediff_video.restorers.prefiltered import PrefilteredRestorer
from osediff_video.restorers.recurrent import RecurrentRestorer
from osediff_video.shots.overrides import fuses
from osediff_video.shots.scenes import Scenes


def restorer_for(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None = None) -> Restorer:
    """Return what runs `upscaler` on the planned video. Raises MediaError or CheckpointError for unusable options."""
    restorer = model_restorer(plan, upscaler, scenes, job)
    return restorer if upscaler.prefilter is None else PrefilteredRestorer(plan, upscaler.prefilter, restorer)


def model_restorer(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None) -> Restorer:
    options = plan.options
    single_frames = options.fuse is False and options.temporal != "off"
    if upscaler.is_recurrent and not single_frames:
        compact = cast(CompactUpscaler, upscaler)
        if options.realtime or not compact.stays_on_gpu:
            return (LiveRecurrentRestorer if options.realtime else RecurrentRestorer)(plan, compact, scenes)
        from osediff_video.restorers.recurrent_on_gpu import GpuRecurrentRestorer

        return GpuRecurrentRestorer(plan, compact, scenes)
    if not (upscaler.uses_torch or upscaler.is_recurrent):
        return PlainRestorer(plan, upscaler)
    # the others import torch
    from image_core.upscalers.restoring_cascade import RestoringCascade
    from osediff_video.restorers.cascade import CascadeRestorer
    from osediff_video.restorers.framewise import FramewiseRestorer
    from osediff_video.restorers.one_step import OneStepRestorer

    if isinstance(upscaler, RestoringCascade) and fuses(options, upscaler):
        return CascadeRestorer(plan, upscaler, scenes, job)
    if not (upscaler.has_latent or options.fuse or options.uncertainty):
        return FramewiseRestorer(plan, upscaler, scenes, job)
    return OneStepRestorer(plan, upscaler, scenes, job)  # which refuses those two options without a latent
