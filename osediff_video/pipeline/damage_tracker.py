"""Follow the damage of a video over time, for the automatic controls.

Frames are judged in short groups, each by its sharpest frame. A scene starts from the damage of the whole video. An
amount then changes when several groups in a row call for it, and moves to its new value in the course of a group.
Blur alone also falls without that wait, in the group before a sharper one: too much sharpening does the most harm.
"""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

import numpy as np

from image_core.networks.compact.estimator import DamageEstimator, typical
from image_core.options.controls import (
    Calibration,
    Controls,
    choose_strength,
    chosen_controls,
    describe_repairs,
    needs_damage,
    round_controls,
)
from image_core.options.upscale import UpscaleOptions
from image_core.reporting.remarks import Remark
from image_core.upscalers.interface import Upscaler
from osediff_video.job.folder import Job
from osediff_video.pipeline.damage import OverallDamage, estimate_sharpest, survey_damage
from osediff_video.pipeline.lookahead import Lookahead
from osediff_video.pipeline.samples import PairRepair
from osediff_video.planning.plan import VideoPlan
from osediff_video.shots.scenes import Scenes
from osediff_video.types import Frame

GROUP_FRAMES = 8

LASTING_GROUPS = 3
"""A change is followed if it lasts for so many groups, or from two before a scene's end: no flash or jolt does."""

LEAST_CHANGE = 0.149
"""Three steps of an estimate. Smaller changes come from the content, and following them would show as pumping."""


@dataclass
class Group:
    """Hold consecutive frames of one scene and one segment."""

    frames: list[Frame]
    judge: Callable[[Sequence[Frame]], Controls | None]

    @property
    def cut(self) -> bool:
        return self.frames[0].cut or self.frames[0].index == 0

    @cached_property
    def found(self) -> Controls | None:
        return self.judge(self.frames)


@dataclass(eq=False)
class DamageTracker:
    """Mark frames with their damage.

    It depends on the damage of the group before and on later frames, so a job stores one for each segment.
    carried: returns the damage of the frame before a segment's first, by that frame's number, where it is stored.
    """

    plan: VideoPlan
    estimator: DamageEstimator
    options: UpscaleOptions
    carried: Callable[[int], Controls | None]
    report: Callable[[str], None]
    calibration: Calibration
    repair: PairRepair
    reported: list[tuple[Controls, float]] = field(default_factory=list, init=False)

    @cached_property
    def overall(self) -> OverallDamage:
        overall = survey_damage(self.plan.source, self.estimator, self.repair)
        self.announce(overall.usual, overall.live_action)
        return overall

    @property
    def usual(self) -> Controls | None:
        return self.overall.usual

    def marked(self, frames: Iterator[Frame], start: int) -> Iterator[Frame]:
        """Yield the frames from number `start` on, which is a segment boundary."""
        held = self.carried(start) or self.usual
        ahead = Lookahead(self.group_frames(frames))
        for group in ahead:
            is_new = group.cut or held is None
            first = (self.usual or group.found) if is_new else held
            if first is None:
                held = None
                yield from group.frames
                continue
            held = self.follow(first, ahead, is_new)
            if held != first or self.usual is None:
                self.announce(held, self.overall.live_action, self.describe_place(group))
            first = held if is_new else limit_blur(first, [group.found])
            for number, frame in enumerate(group.frames, 1):
                yield replace(frame, damage=interpolate_damage(first, held, number / len(group.frames)))

    def group_frames(self, frames: Iterator[Frame]) -> Iterator[Group]:
        """Yield groups that are the same whichever segment a run begins with."""
        length = self.plan.segment_frames
        group = list[Frame]()
        for frame in frames:
            if frame.cut and group:
                yield Group(group, self.judge)
                group = []
            group.append(frame)
            if (frame.index + 1) % length % GROUP_FRAMES == 0:
                yield Group(group, self.judge)
                group = []
        if group:
            yield Group(group, self.judge)

    def judge(self, frames: Sequence[Frame]) -> Controls | None:
        """Return what the model will see in a group. To repair each group first would take too long."""
        found = estimate_sharpest(self.estimator, frames)
        return found and round_controls(Controls(*np.add(found, self.overall.change_by_repair).tolist()))

    def follow(self, held: Controls, ahead: Lookahead[Group], is_new: bool) -> Controls:
        """Return the damage at the end of the present group. is_new: it begins a scene, which may be a short one."""
        soon = list_estimates(ahead.take(2))
        if adopt_changes(held, soon, self.usual) != held:  # only then are further frames decoded and held
            lasting = list_estimates(ahead.take(LASTING_GROUPS))
            if is_new or len(lasting) > 1:
                held = adopt_changes(held, lasting, self.usual)
        return limit_blur(held, soon)

    def describe_place(self, group: Group) -> str:
        time_s = float(self.plan.info.since_start(group.frames[0].pts))
        return f" in the scene at {time_s:.1f} s" if group.cut else f" from {time_s:.1f} s on"

    def announce(self, found: Controls | None, live_action: float, where: str = "") -> None:
        """Report the video's damage, and that of the first part that is treated otherwise."""
        if found is None or len(self.reported) >= 2:
            return
        controls = chosen_controls(self.options, found, video=self.calibration)
        strength = choose_strength(self.options, found, False, self.calibration, live_action)
        if (controls, strength) not in self.reported:
            message = describe_repairs(self.options, found, False, self.calibration, where, live_action)
            self.report(Remark(f"{message}; more may follow", message.brief) if self.reported else message)
            self.reported.append((controls, strength))


class LiveDamageTracker(DamageTracker):
    """Mark each frame as it arrives, by the groups before it. A scene begins with what its first two frames show."""

    def marked(self, frames: Iterator[Frame], start: int) -> Iterator[Frame]:  # noqa: ARG002 - it is never resumed
        before: Controls | None = None
        held: Controls | None = None
        group = list[Frame]()
        estimates = deque[Controls](maxlen=LASTING_GROUPS)
        for frame in frames:
            if frame.cut:
                group.clear()
                estimates.clear()
            group.append(frame)
            if not estimates and len(group) <= 2:
                before = held = self.judge(group) or held
            elif len(group) == GROUP_FRAMES:
                before = held
                if found := self.judge(group):
                    estimates.append(found)
                    held = limit_blur(adopt_changes(held or found, estimates, None), [found])
                    self.announce(held, self.overall.live_action)
                group.clear()
            share = (len(group) + 1) / GROUP_FRAMES
            yield replace(frame, damage=held and interpolate_damage(before or held, held, share))


def list_estimates(groups: Sequence[Group]) -> list[Controls]:
    return [group.found for group in groups if group.found]


def adopt_changes(held: Controls, estimates: Sequence[Controls], usual: Controls | None) -> Controls:
    """Change the amounts from which all estimates differ in one direction: to the video's own, if that is near."""
    middle = typical(estimates)
    if middle is None:
        return held
    differences = np.subtract(estimates, held)
    has_changed = (differences.min(0) > LEAST_CHANGE) | (differences.max(0) < -LEAST_CHANGE)
    from_usual = np.subtract(middle, usual or middle)
    is_usual = np.abs(from_usual) < LEAST_CHANGE
    changed = np.where(is_usual, usual or middle, middle)
    return Controls(*np.where(has_changed, changed, held).tolist())


def limit_blur(held: Controls, estimates: Sequence[Controls | None]) -> Controls:
    """Lower the blur to that of the sharpest estimate, if it is clearly sharper."""
    least = min((found.deblur for found in estimates if found), default=held.deblur)
    return held._replace(deblur=least) if held.deblur - least > LEAST_CHANGE else held


def interpolate_damage(first: Controls, last: Controls, share: float) -> Controls:
    return round_controls(Controls(*(start + share * (end - start) for start, end in zip(first, last, strict=True))))


def create_tracker(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None = None) -> DamageTracker | None:
    """Return what the automatic controls need, if any is on. Live video has no time for the restoration network."""
    options = [upscaler.options, *(shot.images(upscaler.options) for shot in scenes.shots)]
    is_needed = any(needs_damage(one, upscaler.calibration) for one in options)
    if upscaler.estimator is None or plan.options.realtime or not is_needed:
        return None

    def carried(start: int) -> Controls | None:
        if job is None:
            return None
        found = {segment.index: segment.damage for segment in job.segments}
        found |= dict(enumerate(job.first_pass.damage if job.first_pass else ()))
        return found.get(start // plan.segment_frames - 1)

    repair = PairRepair(plan.options, upscaler.deinterlacer)
    return (DamageTracker if plan.waits.damage else LiveDamageTracker)(
        plan, upscaler.estimator, upscaler.options, carried, upscaler.report, upscaler.calibration, repair
    )
