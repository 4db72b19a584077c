"""Choose the best chain whose results follow their frames by no more than a given number."""

from dataclasses import replace

from image_core.upscalers.interface import Upscaler
from osediff_video.chain import build_pipeline
from osediff_video.flow.duplicates import HELD_AHEAD
from osediff_video.options.specs import list_scene_options
from osediff_video.pipeline.damage_tracker import GROUP_FRAMES, LASTING_GROUPS
from osediff_video.pipeline.pipeline import Pipeline
from osediff_video.planning.method import resolve_temporal
from osediff_video.planning.plan import VideoPlan
from osediff_video.planning.waits import NO_WAITS, Waits
from osediff_video.shots.edits import LIVE_LOOKAHEAD, count_reach
from osediff_video.shots.overrides import choose_detail_every
from osediff_video.stages.recurrent.stage import LONGEST_HOLD, Restore
from osediff_video.stages.temporal.live import LiveFilter
from osediff_video.stages.upscale.anchors import LONGEST_INTERVAL

KEY_FRAME_DELAY = LONGEST_INTERVAL - 1
REUSE_DELAY = HELD_AHEAD + LONGEST_HOLD - 1
"""Beyond the next frame."""
DAMAGE_DELAY = LASTING_GROUPS * GROUP_FRAMES - 1


class Budget:
    """Count the frames of delay that are left."""

    def __init__(self, frames: int) -> None:
        self.frames = frames

    def spend(self, frames: int) -> bool:
        """Take all of these frames or none, and return whether they were there."""
        if frames > self.frames:
            return False
        self.frames -= frames
        return True

    def spend_up_to(self, frames: int) -> int:
        taken = min(frames, self.frames)
        self.frames -= taken
        return taken


def fit_delay(plan: VideoPlan, model: Upscaler, max_frames: int) -> VideoPlan:
    """Return the plan with the waits that fit, the most useful first. Raises ValueError if its options need more."""
    plan = resolve_temporal(plan, model)
    options = plan.options
    causal = replace(options, reuse=False, detail_every=options.detail_every or 1)
    least = build_pipeline(replace(plan, options=causal, waits=NO_WAITS), model.with_callbacks(lambda _: None))
    check_fits(least, max_frames)

    is_recurrent = any(isinstance(stage, Restore) and stage.is_recurrent for stage in least.stages)
    skips_frames = model.has_detail and choose_detail_every(options, model) != causal.detail_every
    is_filtered = any(isinstance(stage, LiveFilter) for stage in least.stages)
    finds_cuts = least.analysis.scenes.marks_cuts and options.cuts == "auto"
    reach = count_reach(plan.info.frame_rate) if finds_cuts else 0

    budget = Budget(max_frames - least.lookahead_frames)
    next_frame = is_recurrent and budget.spend(1)
    key_frame = (skips_frames or is_filtered) and budget.spend(KEY_FRAME_DELAY)
    cut_frames = budget.spend_up_to(min(reach, LIVE_LOOKAHEAD))
    reuse = options.reuse and next_frame and budget.spend(REUSE_DELAY)
    cut_frames += budget.spend_up_to(reach - cut_frames)
    damage = least.analysis.damage is not None and budget.spend(DAMAGE_DELAY)
    waits = Waits(next_frame, key_frame, damage, cut_frames, color_frames=budget.frames)
    return replace(plan, options=replace(options if key_frame else causal, reuse=reuse), waits=waits)


def check_fits(least: Pipeline, max_frames: int) -> None:
    if least.lookahead_frames > max_frames:
        options = [spec.name for spec in list_scene_options(least.plan.options)]
        options += ["detail_every"] if least.plan.options.detail_every != 1 else []
        own = [stage.name for stage in least.plan.stages if stage.lookahead]
        names = ", ".join([*options, *own] or [stage.name for stage in least.stages if stage.lookahead])
        raise ValueError(
            f"max_delay_frames: these settings need {least.lookahead_frames}, got {max_frames}; raise it, or leave out "
            f"what waits for later frames: {names}"
        )
