"""Mark each frame with the curves that undo the fading of its scene."""

import math
from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import pairwise

from osediff_video.color.brightness import keep_brightness
from osediff_video.color.curves import HARDLY, Curves
from osediff_video.color.fading import Tones, pool_tones, sample_tones
from osediff_video.color.reel import Reel
from osediff_video.job.folder import Job
from osediff_video.pipeline.lookahead import Lookahead
from osediff_video.pipeline.samples import read_samples
from osediff_video.planning.plan import VideoPlan
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.types import Frame

OPENING_S = 2
OPENING_PIXELS = 100e6
OPENING_SAMPLES = 6
"""A scene is judged by so many frames of its opening, which is long enough for most fade-ins to end."""

FULLY_LIT = 0.95


class FadingTracker:
    """Choose curves at a scene's first frame. A job stores them with each segment, for the next one to go on with."""

    def __init__(self, plan: VideoPlan, scenes: SceneOverrides, job: Job | None = None) -> None:
        self.plan = plan
        self.scenes = scenes
        self.job = job
        self.has_reported = False
        self.opening_frames = count_opening_frames(plan)

    @cached_property
    def reel(self) -> Reel:
        return Reel([sample_tones(frame.image, frame.alpha) for (frame,) in read_samples(self.plan.source, 1)])

    def mark_frames(self, frames: Iterator[Frame], start: int) -> Iterator[Frame]:
        """Yield the frames from number `start` on, which is a segment boundary."""
        curves = self.find_stored(start // self.plan.segment_frames - 1)
        ahead = Lookahead(frames)
        for frame in ahead:
            if frame.cut or curves is None:
                curves = self.choose_curves(ahead.take(self.opening_frames))
            yield frame.with_side(curves)

    def find_stored(self, segment: int) -> Curves | None:
        if self.job is None:
            return None
        stored = {one.index: one.curves for one in self.job.segments}
        if self.job.first_pass:
            stored |= dict(enumerate(self.job.first_pass.curves))
        return stored.get(segment)

    def choose_curves(self, opening: Sequence[Frame]) -> Curves:
        options = self.scenes.get_scene(opening[0]).upscaler.options
        if not options.restore_color:
            return Curves()
        tones = sample_opening(opening, self.reel.usual)
        curves = keep_brightness(self.reel.choose_curves(tones, options.force_color), tones)
        is_declined = curves.amount < HARDLY and not options.force_color
        if is_declined and not tones.is_flat and not self.has_reported:
            self.has_reported = True
            self.scenes.usual.upscaler.report(
                "note: --restore-color: a scene does not look faded, and keeps all or most of its colours; "
                "add --force-color to correct every scene"
            )
        return curves._replace(amount=options.restore_color * curves.amount)


def count_opening_frames(plan: VideoPlan) -> int:
    """Return how many frames may be held to judge the first of them."""
    fitting = OPENING_PIXELS / (plan.info.height * plan.info.width)
    allowed = math.inf if plan.waits.color_frames is None else 1 + plan.waits.color_frames
    return max(1, int(min(OPENING_S * float(plan.info.frame_rate), fitting, allowed)))


def sample_opening(frames: Sequence[Frame], usual: Curves | None) -> Tones:
    """Return the tones of a scene when it is fully lit. usual: the reel's curves."""
    step = max(1, len(frames) // OPENING_SAMPLES)
    samples = [sample_tones(frame.image, frame.alpha) for frame in frames[::-step]]
    whites = [float(sample.white.max()) for sample in samples]
    if usual and len(whites) > 2 and all(earlier < FULLY_LIT * later for later, earlier in pairwise(whites[:4])):
        return Tones(samples[0].pixels * max(1, max(usual.white) / whites[0]))  # it is still fading in
    # the second brightest, since one may show a flash
    lit = min(sorted(whites)[-2:])
    return pool_tones([sample for sample in samples if sample.white.max() >= FULLY_LIT * lit])


def create_fading_tracker(plan: VideoPlan, scenes: SceneOverrides, job: Job | None = None) -> FadingTracker | None:
    """Return the tracker if any scene has `restore_color`."""
    return FadingTracker(plan, scenes, job) if scenes.restores_color else None
