"""Mark each frame with the correction that `auto` chooses for its brightness and white balance.

It depends only on the source within a few seconds of the frame, which a second decoder reads. So a job, a resumed
job, a trim and a preview all get the same, and nothing is stored.
"""

import math
from bisect import bisect_right
from collections import deque
from collections.abc import Generator, Iterator
from contextlib import closing
from dataclasses import dataclass, field, replace
from fractions import Fraction
from itertools import chain, islice

import numpy as np

from image_core.errors import ImageError, MediaError
from image_core.storage.reading import suppress_damage
from osediff_video.color.correction import Correction, describe_measured
from osediff_video.color.curves import Curves
from osediff_video.color.fading import Tones, sample_tones
from osediff_video.color.following import REACH, SAMPLES_PER_S, Light, Series, follow_light, measure_light
from osediff_video.files.suffixes import PIPE
from osediff_video.pipeline.fading import count_opening_frames
from osediff_video.planning.plan import VideoPlan, get_detected
from osediff_video.prefetch import prefetch
from osediff_video.shots.cuts import SETTLED
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.shots.scenes import Scenes
from osediff_video.sources.open import open_source
from osediff_video.types import Frame, VideoInfo

BLEND = 3
"""A frame's correction is blended from those of so many samples before it, and as many after it."""

REACH_S = Fraction(REACH + BLEND + 1, SAMPLES_PER_S)
MOST_DECODED = 2


@dataclass
class Sample:
    """Hold the colours of the frame at a tick, which counts the source's time in samples."""

    tick: int
    tones: Tones
    lights: dict[Curves, Light] = field(default_factory=dict)

    def measure(self, curves: Curves) -> Light:
        if curves not in self.lights:
            self.lights[curves] = measure_light(Tones(curves.map_colors(self.tones.pixels)))
        return self.lights[curves]


@dataclass
class Scene:
    """Hold the recent samples of a scene. Each stands for all ticks up to the next one."""

    start_s: Fraction
    samples: list[Sample] = field(default_factory=list)
    followed: dict[tuple[int, Curves], Series] = field(default_factory=dict)

    def find(self, tick: int) -> int:
        return max(0, bisect_right(self.samples, tick, key=lambda sample: sample.tick) - 1)

    def follow(self, tick: int, curves: Curves) -> Series:
        first = self.samples[0].tick
        last = self.samples[-1].tick
        tick = min(max(tick, first), last)
        if (tick, curves) not in self.followed:
            ticks = range(max(first, tick - REACH), min(last, tick + REACH) + 1)
            lights = [self.samples[self.find(one)].measure(curves) for one in ticks]
            self.followed[tick, curves] = follow_light(np.array(lights), tick - ticks.start)
        return self.followed[tick, curves]

    def forget(self, tick: int) -> None:
        """Drop what no moment from a tick on needs."""
        earliest = min(tick, self.samples[-1].tick) - BLEND
        del self.samples[: self.find(earliest - REACH)]
        self.followed = {key: value for key, value in self.followed.items() if key[0] >= earliest}


class LightTrack:
    """Take the frames of a video with their scene changes, and return the corrections of rising times."""

    def __init__(self, info: VideoInfo) -> None:
        self.info = info
        self.scenes = deque[Scene]()
        self.previous: Frame | None = None
        self.known_s: Fraction | float = -math.inf

    def add(self, frame: Frame) -> None:
        time_s = self.info.since_start(frame.pts)
        tick = math.floor(time_s * SAMPLES_PER_S)
        if self.previous is not None:
            samples = self.scenes[-1].samples
            if samples[-1].tick + 1 < tick:  # the frame before has stood still
                tones = sample_tones(self.previous.image, self.previous.alpha)
                samples += [Sample(samples[-1].tick + 1, tones), Sample(tick - 1, tones)]
        if frame.cut or not self.scenes:
            self.scenes.append(Scene(time_s))
        samples = self.scenes[-1].samples
        if not samples or samples[-1].tick < tick:
            samples.append(Sample(tick, sample_tones(frame.image, frame.alpha)))
        self.previous = frame
        self.known_s = time_s

    def read_for(self, time_s: Fraction, frames: Iterator[Frame]) -> None:
        """Add as many frames as the correction of a time depends on."""
        while self.known_s < time_s + REACH_S and (frame := next(frames, None)):
            self.add(frame)

    def get_correction(self, time_s: Fraction, curves: Curves, lag: float = 0) -> Correction:
        """Return what `auto` chooses. curves: those that precede the correction. lag: in samples."""
        while len(self.scenes) > 1 and self.scenes[1].start_s <= time_s:
            self.scenes.popleft()
        if not self.scenes:
            return Correction()
        scene = self.scenes[0]
        position = float(time_s * SAMPLES_PER_S) - lag
        ticks = range(math.floor(position) - BLEND + 1, math.floor(position) + BLEND + 1)
        weights = BLEND - np.abs(np.array(ticks) - position)
        blended = np.average([scene.follow(tick, curves) for tick in ticks], axis=0, weights=weights)
        scene.forget(math.floor(position))
        brightness, warmth, tint = (round(float(value), 2) for value in blended)
        return Correction(brightness, warmth, tint)


def read_around(plan: VideoPlan, time_s: Fraction) -> Generator[Frame]:
    """Yield the frames that decide the corrections from a time on, with their scene changes, whatever the trim."""
    options = plan.options
    end_s = options.end_s and options.end_s + 2 * REACH_S
    # a size lets an image sequence have frames of other sizes outside the trim
    lenient = replace(options, end_s=end_s, shots=None, strict=False, allow_damaged=True, size=options.size or "720p")
    start_s = time_s - REACH_S
    margin_s = Fraction(1)
    with suppress_damage(MediaError, ImageError):  # the job reports what it cannot read itself
        while True:
            is_whole = start_s <= margin_s
            part = replace(lenient, start_s=None if is_whole else start_s - margin_s)
            source, _ = open_source(plan.path, part, detected=get_detected(plan))
            frames = Scenes(part).with_cuts(source.frames(), source.info)
            settled = None if is_whole else next(islice(frames, SETTLED, None), None)
            if is_whole or (settled and source.info.since_start(settled.pts) <= start_s):
                break
            margin_s *= 4  # few frames, as in a screen recording: detection has not settled
        yield from filter(None, [settled])
        yield from frames


@dataclass(frozen=True)
class LightTracker:
    plan: VideoPlan
    scenes: SceneOverrides

    def mark_frames(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        follow = self.follow_stream if self.plan.info.path == PIPE else self.follow_file
        is_due = False
        for frame in follow(frames):
            is_due |= frame.index == 0
            if is_due and not sample_tones(frame.image, frame.alpha).is_flat:  # a video may begin in black
                is_due = False
                upscaler = self.scenes.get_scene(frame).upscaler
                for line in describe_measured(upscaler.options, frame.side[Correction], " at the start"):
                    upscaler.report(line)
            yield frame

    def follow_file(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        plan = self.plan
        track = LightTrack(plan.info)
        if (first := next(frames, None)) is None:
            return
        around = read_around(plan, plan.info.since_start(first.pts))
        with closing(prefetch(around, MOST_DECODED)) as ahead:
            for frame in chain([first], frames):
                track.read_for(plan.info.since_start(frame.pts), ahead)
                yield mark_frame(frame, track)

    def follow_stream(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        """Follow a source that can be read only once, by the few frames that may be held back."""
        plan = self.plan
        has_spent_delay = self.scenes.restores_color and plan.waits.color_frames is not None
        most_held = 0 if has_spent_delay else count_opening_frames(plan) - 1
        lag = max(0, BLEND - float(most_held / plan.info.frame_rate * SAMPLES_PER_S))
        track = LightTrack(plan.info)
        held = deque[Frame]()
        for frame in frames:
            track.add(frame)
            held.append(frame)
            if len(held) > most_held:
                yield mark_frame(held.popleft(), track, lag)
        for frame in held:
            yield mark_frame(frame, track, lag)


def mark_frame(frame: Frame, track: LightTrack, lag: float = 0) -> Frame:
    curves = frame.side.get(Curves, Curves())
    return frame.with_side(track.get_correction(track.info.since_start(frame.pts), curves, lag))


def create_light_tracker(plan: VideoPlan, scenes: SceneOverrides) -> LightTracker | None:
    """Return the tracker if any scene has an automatic brightness or white balance."""
    return LightTracker(plan, scenes) if scenes.measures_light else None
