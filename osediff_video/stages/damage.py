"""Find the damage of a video for the automatic controls: once for all of it, and anew for scenes that are unlike it."""

import copy
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from functools import cached_property
from itertools import islice

from image_core.compact.estimator import DamageEstimator, typical
from image_core.controls import (
    SD_PIXELS,
    SLIGHT_IN_HD,
    SLIGHT_IN_IMAGES,
    TINY_PIXELS,
    Controls,
    beyond,
    chosen_controls,
    describe,
    is_automatic,
)
from image_core.device.processor import cores
from image_core.errors import MediaError
from image_core.options import UpscaleOptions
from image_core.upscalers.interface import Upscaler
from osediff_video.job.folder import Job
from osediff_video.media.reading.glimpse import glimpse
from osediff_video.media.reading.reader import VideoSource
from osediff_video.plan import VideoPlan
from osediff_video.prefetch import parallel_map
from osediff_video.shots.scenes import Scenes
from osediff_video.sources.folder import FolderSource
from osediff_video.stages.doubled_planes import network_input, planes_of
from osediff_video.suffixes import PIPE
from osediff_video.types import Frame, Source

PLACES, SECONDS_PER_PLACE = (3, 9), 5
"""A video is sampled in so many places, at least and at most."""

DIFFERENCE = 0.3
"""A scene gets its own estimate if an amount is further than this from the video's: one frame is a weak witness."""


class DamageTracker:
    """Mark frames with the damage of their scene, which is decided at its first frame and then holds.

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
    ) -> None:
        self.source, self.estimator, self.options, self.is_cascade = source, estimator, options, is_cascade
        self.carried, self.report, self.reported = carried, report, list[Controls]()

    @cached_property
    def surveyed(self) -> Controls | None:
        return survey(self.source, self.estimator)

    @cached_property
    def usual(self) -> Controls | None:
        found = notable(self.surveyed, self.source)
        self.announce(found, "found")
        return found

    def marked(self, frames: Iterator[Frame], first: int, start: int) -> Iterator[Frame]:
        """Yield the frames from number `first` on. Those before number `start` are context."""
        damage, held = self.carried(start) or self.usual, list[Frame]()
        position = first
        while frame := held.pop() if held else next(frames, None):
            if position >= start and (frame.cut or damage is None):
                held = list(islice(frames, 1))
                damage = self.of_scene(frame, held[0] if held and not held[0].cut else None)
            yield replace(frame, damage=damage)
            position += 1

    def of_scene(self, frame: Frame, following: Frame | None) -> Controls | None:
        usual, own = self.surveyed, estimate(self.estimator, frame, following)
        if own is None or (usual and max(abs(a - b) for a, b in zip(own, usual, strict=True)) <= DIFFERENCE + 1e-6):
            return self.usual
        own = notable(own, self.source)
        self.announce(own, f"found in the scene at {float(self.source.info.since_start(frame.pts)):.1f} s")
        return own

    def announce(self, found: Controls | None, what: str) -> None:
        """Report the video's damage, and that of the first scene that is treated otherwise."""
        if found is None or len(self.reported) >= 2:
            return
        if (chosen := chosen_controls(self.options, found, is_cascade=self.is_cascade)) not in self.reported:
            words = describe(self.options, found, is_cascade=self.is_cascade)
            self.report(f"{what}: {words}{'; more may follow' if self.reported else ''}")
            self.reported.append(chosen)


def tracker_for(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None = None) -> DamageTracker | None:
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

    return DamageTracker(
        plan.source, upscaler.estimator, upscaler.options, carried, upscaler.report, upscaler.is_cascade
    )


def find_damage(source: Source, estimator: DamageEstimator) -> Controls | None:
    """Return the damage of the whole file, also if only a part is upscaled: a preview then shows the same."""
    return notable(survey(source, estimator), source)


def notable(found: Controls | None, source: Source) -> Controls | None:
    pixels = source.info.height * source.info.width
    if pixels < TINY_PIXELS:
        return beyond(found, SLIGHT_IN_IMAGES)
    return beyond(found, SLIGHT_IN_HD) if pixels > SD_PIXELS else found


def survey(source: Source, estimator: DamageEstimator) -> Controls | None:
    return typical([estimate(estimator, *pair) for pair in sample_pairs(source)])


def estimate(estimator: DamageEstimator, frame: Frame, following: Frame | None = None) -> Controls | None:
    is_comparable = following is not None and planes_of(following).y.shape == planes_of(frame).y.shape
    ahead = network_input(planes_of(following))[0] if following and is_comparable else None
    return estimator(*network_input(planes_of(frame)), ahead)


def sample_pairs(source: Source) -> Iterator[list[Frame]]:
    """Yield one or two consecutive frames from evenly spread places; none of a non-seekable input."""
    info = source.info
    if info.path == PIPE or not isinstance(source, VideoSource | FolderSource):
        return
    duration_s = Fraction(info.duration_s or 0)
    count = min(max(PLACES[0], round(duration_s / SECONDS_PER_PLACE)), PLACES[1]) if duration_s else 1

    def read(place: int) -> list[Frame]:
        share = Fraction(2 * place + 1, 2 * count)
        with suppress(MediaError):  # the job reports it when it gets there
            if isinstance(source, VideoSource):
                return glimpse(source, info.begins_s + share * duration_s, 2)
            # a copy, since reading resets a source's count of faults
            return list(islice(copy.copy(source).frames(int(share * len(source.paths))), 2))
        return []

    # the first frame waits for this
    yield from filter(None, parallel_map(range(count), read, min(cores(), PLACES[0])))
