"""Estimate the time of a job roughly, without running the chain. Its size is in `planning/rough_size.py`.

`benchmarks.estimates` compares both with real jobs.
"""

import copy
import math
import time
from collections.abc import Callable
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from image_core.arrays.placement import to_host
from image_core.device.processor import default_threads
from image_core.errors import MediaError
from image_core.images import factor_between, scaled_size
from image_core.options.controls import Controls, is_automatic
from image_core.upscalers.clips import Clip, ClipUpscaler
from image_core.upscalers.interface import Size, Upscaler
from image_core.upscalers.restored import RestoredUpscaler, get_first_stage
from osediff_video.files.suffixes import PIPE
from osediff_video.job.resume import predict_workload
from osediff_video.media.reading.glimpse import glimpse
from osediff_video.media.reading.reader import VideoSource
from osediff_video.pipeline import damage
from osediff_video.planning.method import resolve_temporal
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.processes.layout import SERIAL, estimate_speedup
from osediff_video.shots.overrides import choose_detail_every
from osediff_video.stages.deinterlace import uses_network

TRIAL_PX = 192
LARGE_TRIAL_PX = 256  # of the output, for a generative model on a CPU, which would take minutes for the usual trial
CLIP_TRIAL_PX = 384  # of the output, as the next
CPU_CLIP_TRIAL_PX = 96
TRIAL_LATENTS = 2
START_S = 1.0
DAMAGED = Controls(denoise=0.3)
TYPICAL_FRAME_S = Fraction(2, 5)  # the first keyframe is cleaner, and a later place takes longer to reach
VIDEO_SHARE = 0.8  # of an image's time: a video stays in YUV, and skips what does not move
ANCHOR_SHARE = 0.55  # of the frames that `--detail-every auto` computes: 0.3 with little motion, 0.8 with much

# Seconds on one core, for each pixel
OUTPUT_S = 0.1e-6  # of the output: resizing and encoding
FLOW_S = 0.15e-6  # of the source, as the next
DEINTERLACE_S = 0.5e-6
REPAIR_S = {"deflicker": 0.3e-6, "despot": 0.4e-6, "stabilize": 0.7e-6}
INTERPOLATE_S = 0.45e-6  # of a new frame


class ClipCost(NamedTuple):
    """Hold the seconds of a model that reads clips: for each pixel that it computes, and once for each call."""

    pixel_s: float
    call_s: float


class Estimator:
    """Predict times without a sample, from one small trial of each network on this machine."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self.clock = clock
        self.pixel_s: dict[object, float] = {}
        self.image_pixel_s: dict[object, float] = {}  # photographs share a few options, which are slow to apply
        self.clip_costs: dict[object, ClipCost] = {}

    def estimate_image(self, source_size: Size, size: Size, model: Upscaler) -> float:
        """Return the seconds of one image. model: as `for_factor` returns it."""
        last = model.model if isinstance(model, RestoredUpscaler) else model
        if isinstance(last, ClipUpscaler):  # beside which a prefilter takes no time
            return self._estimate_still(size, last)
        factor = factor_between(source_size, size)
        key = model.identity, model.options, round(factor)
        if key not in self.image_pixel_s:
            model = model.for_damage(DAMAGED, is_image=True)  # or it would report the damage of the trial's image
            self.image_pixel_s[key] = self._time_model(model, factor)
        model_s = math.prod(source_size) * self.image_pixel_s[key]
        return model_s + math.prod(size) * OUTPUT_S

    def estimate_video(self, plan: VideoPlan, model: Upscaler) -> float:
        """Return the seconds of a job. model: as `choose_job_model` returns it."""
        source_pixels = plan.info.height * plan.info.width
        other_s = estimate_other_stages(plan, model) * (SERIAL + (1 - SERIAL) / default_threads())
        frames = plan.info.frame_count_estimate or 0
        if isinstance(model, ClipUpscaler):
            return START_S + self._estimate_clips(plan, model, frames) + frames * other_s
        frame_s = source_pixels * self._time_networks(plan, model) * VIDEO_SHARE + other_s
        return START_S + frames * frame_s / estimate_speedup(plan, model, max(1, frames))

    def _estimate_still(self, size: Size, model: ClipUpscaler) -> float:
        cost = self._time_clip(model, latents=0)
        pixels = model.planner.count_pixels(size, model.scheduler.for_stills().workload_for(*size), model.options)
        return cost.call_s + pixels * cost.pixel_s + math.prod(size) * OUTPUT_S

    def _estimate_clips(self, plan: VideoPlan, model: ClipUpscaler, frames: int) -> float:
        """Return the seconds of the model for a video without scene changes."""
        from osediff_video.stages.clips import plan_grid

        workload = predict_workload(plan, model)
        grid = plan_grid(model, workload, plan.options)
        clips = max(1, math.ceil((frames - grid.overlap) / grid.stride))
        computed = frames + (clips - 1) * grid.overlap
        cost = self._time_clip(model, TRIAL_LATENTS)
        pixels = model.planner.count_pixels(plan.upscaled_size, workload, model.options)
        return clips * cost.call_s + computed * pixels * cost.pixel_s

    def _time_clip(self, model: ClipUpscaler, latents: int) -> ClipCost:
        """Time a small clip with so many latents after its first frame. Moving the weights is counted apart."""
        key = model.identity, latents
        if key not in self.clip_costs:
            model = copy.copy(model)
            model.overflowed = set()  # the trial's noise says nothing about the job
            model.report = lambda _: None
            side = CLIP_TRIAL_PX if model.is_on_gpu else CPU_CLIP_TRIAL_PX
            count = 1 + latents * model.planner.frames_per_latent
            frames = list(np.random.default_rng(0).integers(100, 130, (count, side, side, 3), np.uint8))
            size = side, side
            model.upscale_clip(Clip(frames[:1], size))  # the first call prepares the networks
            copied_s = model.copying_s
            started = self.clock()
            model.upscale_clip(Clip(frames, size))
            call_s = model.copying_s - copied_s
            computing_s = max(0.0, self.clock() - started - call_s)
            pixels = count * model.planner.count_pixels(size, model.scheduler.workload_for(*size), model.options)
            self.clip_costs[key] = ClipCost(computing_s / pixels, call_s)
        return self.clip_costs[key]

    def _time_networks(self, plan: VideoPlan, model: Upscaler) -> float:
        """Return the seconds of a video's networks for each source pixel."""
        model = model.for_damage(find_likely_damage(plan, model))
        first = get_first_stage(model)
        first_s = self._time_model(first, 2) if first else 0.0
        if not model.has_detail:
            return first_s
        factor = factor_between((plan.info.height, plan.info.width), plan.upscaled_size)
        every = choose_detail_every(resolve_temporal(plan, model).options, model)
        share = ANCHOR_SHARE if every == "auto" else 1 / every
        return first_s + share * max(0.0, self._time_model(model, factor) - first_s)

    def _time_model(self, model: Upscaler, factor: float) -> float:
        """Return the seconds that a model takes for each source pixel of a noisy image."""
        key = identify_networks(model), round(factor)
        if key not in self.pixel_s:
            side = round(LARGE_TRIAL_PX / factor) if model.generative and not model.is_on_gpu else TRIAL_PX
            image = np.random.default_rng(0).integers(100, 130, (side, side, 3), np.uint8)
            size = scaled_size(side, side, factor)
            to_host(model.upscale_arrays([image], size)[0])  # the first call prepares the network
            started = self.clock()
            to_host(model.upscale_arrays([image], size)[0])
            self.pixel_s[key] = (self.clock() - started) / side**2
        return self.pixel_s[key]


def identify_networks(model: Upscaler) -> object:
    """Return a key that is equal for models of equal speed: several bundles hold the same restoration network."""
    first = get_first_stage(model)
    if first is model and first.restoration and first.restores and not first.prefilter:
        return first.restoration.shape, type(first.runtime)
    return model.identity, model.has_detail, first and first.restores


def find_likely_damage(plan: VideoPlan, model: Upscaler) -> Controls | None:
    """Return the damage of one frame: the network for clean sources is more than twice as fast as the other."""
    if model.estimator is None or not is_automatic(model.options):
        return None
    if isinstance(plan.source, VideoSource) and plan.path != PIPE and not plan.source.deinterlace:
        with suppress(MediaError):  # the job reports it
            if pair := glimpse(plan.source, plan.info.begins_s + TYPICAL_FRAME_S, 2):
                return damage.estimate(model.estimator, pair) or DAMAGED
    return DAMAGED


def estimate_other_stages(plan: VideoPlan, model: Upscaler) -> float:
    """Return the seconds of one core for each source frame, without the model."""
    options = plan.options
    pixel_s = FLOW_S + sum(seconds for name, seconds in REPAIR_S.items() if getattr(options, name))
    if getattr(plan.source, "deinterlace", None) and uses_network(options, model.deinterlacer):
        pixel_s += DEINTERLACE_S
    written = float(options.slowdown * plan.encoder.rate / plan.info.frame_rate)
    output_s = written * OUTPUT_S + max(0, written - 1) * INTERPOLATE_S
    return plan.info.height * plan.info.width * pixel_s + plan.height * plan.width * output_s
