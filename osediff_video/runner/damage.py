"""Find the damage of a video for the automatic controls: of all of it, of unlike scenes, and as its noise changes."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import cached_property
from itertools import islice, takewhile
from operator import le
from statistics import median

from image_core.compact.estimator import GRID, DamageEstimator, typical
from image_core.controls import Controls, chosen_controls, describe_repairs, is_automatic
from image_core.options import UpscaleOptions
from image_core.remarks import Remark
from image_core.upscalers.interface import Upscaler
from osediff_video.job.folder import Job
from osediff_video.plan import VideoPlan
from osediff_video.planes.picture import convert_for_network, get_planes
from osediff_video.runner.samples import PairRepair, read_samples
from osediff_video.shots.scenes import Scenes
from osediff_video.types import Frame, Source

DIFFERENCE = 0.3
"""A scene gets its own estimate if an amount is further than this from the video's: one frame is a weak witness."""

TINY_PIXELS, ERROR_IF_TINY = 15_000, Controls(denoise=0.1, deblur=0.2, dehalo=0.4, deblock=0.55)
"""On the few patches of a smaller frame, the picture itself can pass for so much damage."""

CHECK_FRAMES, CHECK_GRID = 8, (2, 3)
"""The noise is checked at this interval, on few patches of unrepaired frames."""

NOISE_CHANGE, CONFIRMING = 0.15, (0, 3, 9)
"""It is followed once it differs so much, in one direction, so many frames after a check: no flash or keyframe does."""


class Lookahead:
    """Iterate over frames, and decode later ones only when they are asked for."""

    def __init__(self, frames: Iterator[Frame]) -> None:
        self.frames, self.held = frames, deque[Frame]()

    def __iter__(self) -> Iterator[Frame]:
        while self.read(1):
            yield self.held[0]
            self.held.popleft()

    def read(self, count: int) -> list[Frame]:
        self.held.extend(islice(self.frames, max(0, count - len(self.held))))
        return list(islice(self.held, count))

    def take(self, count: int, offset: int = 0) -> list[Frame]:
        """Return `count` frames from so many after the present one; the last ones, or fewer, if the scene ends."""
        present, *later = self.read(offset + count)
        return [present, *takewhile(lambda frame: not frame.cut, later)][-count:]


class DamageTracker:
    """Mark frames with their damage. It is decided at a scene's first frame; after that only the noise changes.

    A frame's damage depends on that of the frame before it and on later frames, so a job stores one for each segment.
    carried: returns the damage of the frame before a segment's first, by that frame's number, where it is stored.
    """

    def __init__(
        self,
        source: Source,
        estimator: DamageEstimator,
        options: UpscaleOptions,
        carried: Callable[[int], Controls | None] = lambda _: None,
        report: Callable[[str], None] = lambda _: None,
        is_cascade: bool = False,
        repair: PairRepair | None = None,
    ) -> None:
        self.source, self.estimator, self.options, self.is_cascade = source, estimator, options, is_cascade
        self.carried, self.report, self.reported = carried, report, list[Controls]()
        self.repair = repair or PairRepair()

    @cached_property
    def usual(self) -> Controls | None:
        found = find_damage(self.source, self.estimator, self.repair)
        self.announce(found)
        return found

    def marked(self, frames: Iterator[Frame], start: int) -> Iterator[Frame]:
        """Yield the frames from number `start` on, which is a segment boundary."""
        damage, ahead = self.carried(start) or self.usual, Lookahead(frames)
        for frame in ahead:
            if frame.cut or damage is None:
                damage = self.of_scene(self.repair(ahead.take(self.repair.frames)))
            if damage and (frame.cut or frame.index % CHECK_FRAMES == 0):
                damage = self.followed(damage, ahead)
            yield replace(frame, damage=damage)

    def of_scene(self, pair: list[Frame]) -> Controls | None:
        usual, own = self.usual, estimate(self.estimator, pair)
        if own is None or (usual and max(abs(a - b) for a, b in zip(own, usual, strict=True)) <= DIFFERENCE + 1e-6):
            return usual
        self.announce(own, f" in the scene at {self.time_of(pair[0])}")
        return own

    def followed(self, damage: Controls, ahead: Lookahead) -> Controls:
        """Return the damage with the present noise, if that has changed and stays so."""
        changes = list[float]()
        for offset, grid in ((0, CHECK_GRID), *((offset, GRID) for offset in CONFIRMING)):
            pair = self.repair(ahead.take(self.repair.frames, offset)) if changes else ahead.take(2)
            found = estimate(self.estimator, pair, grid) if len(pair) == 2 else None
            changes.append(round(found.denoise - damage.denoise, 2) if found else 0)
            if min(changes) < NOISE_CHANGE and max(changes) > -NOISE_CHANGE:
                return damage
        damage = damage._replace(denoise=round(damage.denoise + median(changes[1:]), 2))
        self.announce(damage, f" from {self.time_of(ahead.take(1)[0])} on")
        return damage

    def time_of(self, frame: Frame) -> str:
        return f"{float(self.source.info.since_start(frame.pts)):.1f} s"

    def announce(self, found: Controls | None, where: str = "") -> None:
        """Report the video's damage, and that of the first part that is treated otherwise."""
        if found is None or len(self.reported) >= 2:
            return
        if (chosen := chosen_controls(self.options, found, is_cascade=self.is_cascade)) not in self.reported:
            message = describe_repairs(self.options, found, is_cascade=self.is_cascade, where=where)
            self.report(Remark(f"{message}; more may follow", message.brief) if self.reported else message)
            self.reported.append(chosen)


def create_tracker(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None = None) -> DamageTracker | None:
    """Return what the automatic controls need, if any is on. Live video has no time for the restoration network."""
    options = [upscaler.options, *(shot.images(upscaler.options) for shot in scenes.shots)]
    if upscaler.estimator is None or plan.options.realtime or not any(map(is_automatic, options)):
        return None

    def carried(start: int) -> Controls | None:
        if job is None:
            return None
        found = {segment.index: segment.damage for segment in job.segments}
        found |= dict(enumerate(job.first_pass.damage if job.first_pass else ()))
        return found.get(start // plan.segment_frames - 1)

    repair = PairRepair(plan.options, scenes.shots, upscaler.deinterlacer)
    return DamageTracker(
        plan.source, upscaler.estimator, upscaler.options, carried, upscaler.report, upscaler.is_cascade, repair
    )


def find_damage(source: Source, estimator: DamageEstimator, repair: PairRepair | None = None) -> Controls | None:
    """Return the damage of the whole file, also if only a part is upscaled: a preview then shows the same."""
    repair = repair or PairRepair()
    return typical([estimate(estimator, repair(sample)) for sample in read_samples(source, repair.frames)])


def estimate(estimator: DamageEstimator, pair: list[Frame], grid: tuple[int, int] = GRID) -> Controls | None:
    """Return the damage of the first of one or two consecutive frames."""
    (luma, chroma), *later = (convert_for_network(get_planes(frame)) for frame in pair)
    found = estimator(luma, chroma, next((ahead for ahead, _ in later if ahead.shape == luma.shape), None), grid)
    if found and luma.size < TINY_PIXELS and all(map(le, found, ERROR_IF_TINY)):
        return Controls()
    return found
