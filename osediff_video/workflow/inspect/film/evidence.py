"""Sum up flicker, dirt, shake and chroma delay over the samples of a video."""

from collections.abc import Iterable, Sequence
from statistics import fmean, median
from typing import NamedTuple

import numpy as np

from image_core.device.processor import default_threads
from osediff_video.color.chroma_delay import find_chroma_delay
from osediff_video.planes.picture import get_planes
from osediff_video.prefetch import parallel_map
from osediff_video.stages.film.lighting import LARGE_SWING, measure_swing
from osediff_video.workflow.inspect.film.changes import Change, Light, measure_changes
from osediff_video.workflow.inspect.film.look import Look, measure_look
from osediff_video.workflow.inspect.film.samples import Sample

LEAST_PICTURES = 4
SD_WIDTH_PX = 720  # a tape's delay is a time, so it grows with the capture's size
FASTEST = 10
"""In thousandths of the diagonal a picture. A faster pan changes the exposure, and its flow is too poor for spots."""
PANNING_SHARE = 0.2
"""With more than this share of fast pictures, an automatic exposure keeps following the view."""
COLOR_SHARE = 0.6
COLOR_NOISE = 0.005
"""Light is coloured if its colour changes by more than this share of its brightness, and more than by a codec."""
ZOOM_PER_DEVIATION = 0.45
"""Percent of zoom for each thousandth of the diagonal by which the camera leaves a straight path."""


class Run(NamedTuple):
    """Hold what was measured in one sample."""

    changes: list[Change]
    look: Look


class Signs(NamedTuple):
    """Hold what is typical of some pictures.

    flicker: in 8-bit code values. dirt: the share of the pictures with spots.
    shake: in thousandths of the diagonal. is_jittery: it is faster than a hand moves, like the weave of a film gate.
    zoom: in percent, what removing the shake needs in the worst sample. color_flicker: as `Light.color`.
    """

    flicker: float = 0.0
    dirt: float = 0.0
    shake: float = 0.0
    is_jittery: bool = False
    is_monochrome: bool = False
    is_drawn: bool = False
    zoom: float = 0.0
    color_flicker: float = 0.0


class Evidence(NamedTuple):
    """Hold the signs of a whole video and of each sample. chroma_delay: right and down, in pixels of SD."""

    whole: Signs
    parts: tuple[Signs, ...]
    chroma_delay: tuple[float, float]


def measure_samples(samples: Sequence[Sample]) -> Evidence:
    runs = list(parallel_map(samples, measure_run, default_threads()))
    right, down = find_chroma_delay([get_planes(sample.still) for sample in samples])
    enlargement = max([SD_WIDTH_PX, *(max(sample.still.size) for sample in samples)]) / SD_WIDTH_PX
    return collect_evidence(runs, (right / enlargement, down / enlargement))


def measure_run(sample: Sample) -> Run:
    return Run(measure_changes(sample.frames), measure_look(sample.frames[len(sample.frames) // 2]))


def collect_evidence(runs: Sequence[Run], chroma_delay: tuple[float, float]) -> Evidence:
    runs = [run for run in runs if run.changes]
    parts = tuple(find_signs([run]) for run in runs if len(run.changes) >= LEAST_PICTURES)
    return Evidence(find_signs(runs), parts, chroma_delay)


def find_signs(runs: Sequence[Run]) -> Signs:
    """Return medians over the pictures, which a flash does not move; no signs for too few pictures."""
    if sum(len(run.changes) for run in runs) < LEAST_PICTURES:
        return Signs()
    look = Look(*np.median([run.look for run in runs], axis=0).tolist())
    shake, is_jittery = measure_shake(runs)
    signs = Signs(shake=shake, is_jittery=is_jittery, is_monochrome=look.is_monochrome, is_drawn=look.is_drawn)
    signs = signs._replace(zoom=max(map(estimate_zoom, runs)))
    calm = [change for run in runs for change in select_calm(run)]
    if len(calm) < LEAST_PICTURES:
        return signs
    is_panning = len(calm) < (1 - PANNING_SHARE) * sum(len(run.changes) for run in runs)
    return signs._replace(
        flicker=measure_flicker(runs, is_panning),
        color_flicker=find_typical(change.light.color for change in calm),
        dirt=fmean(change.spots > 0 for change in calm),
    )


def estimate_zoom(run: Run) -> float:
    path = np.cumsum([0, *(change.move.velocity + change.move.jerk for change in run.changes)])
    steps = np.arange(len(path))
    straight = np.polyval(np.polyfit(steps, path, 1), steps)
    return ZOOM_PER_DEVIATION * float(np.abs(path - straight).max())


def select_calm(run: Run) -> list[Change]:
    return [change for change in run.changes if abs(change.move.velocity) < FASTEST]


def find_typical(values: Iterable[complex]) -> float:
    return median(abs(value) for value in values)


def measure_return(run: Run, is_panning: bool) -> float:
    """Return how far the light both rises and falls, in 8-bit code values.

    Flicker comes back. An automatic exposure moves one way, however unevenly, and turns only with a pan. So where the
    camera pans, the light must come back in both halves of the run.
    """
    steps = np.array([change.light.step for change in run.changes])
    parts = np.array_split(steps, 2 if is_panning else 1)
    return min(float(measure_swing(np.cumsum([0, *part]))) for part in parts)


def measure_flicker(runs: Sequence[Run], is_panning: bool) -> float:
    """Return the change of exposure apart from fades; 0 where it is uncertain, coloured, or too large to be a fault."""
    lights: list[Light] = []
    steps: list[float] = []
    jumps: list[float] = []
    swings = []
    for run in filter(select_calm, runs):
        own = [change.light for change in select_calm(run)]
        fade = median(light.step for light in own)
        most = measure_return(run, is_panning)
        lights += own
        steps += [min(abs(light.step - fade), most) for light in own]
        jumps += [min(abs(light.jump), most) for light in own]
        swings.append(np.ptp(np.cumsum([0, *(light.gain for light in own)])))
    # steps show a slow pulse, and jumps single dark frames
    flicker = max(median(steps), median(jumps))
    is_noise = flicker < find_typical(light.scatter for light in lights) / 2  # two standard errors of the median
    color = find_typical(light.color for light in lights)
    is_colored = color > max(COLOR_NOISE, COLOR_SHARE * find_typical(light.gain for light in lights))
    return 0.0 if is_noise or is_colored or median(swings) > LARGE_SWING else flicker


def measure_shake(runs: Sequence[Run]) -> tuple[float, bool]:
    """Return the shake of the whole picture, and whether it is jitter."""
    moves = [change.move for run in runs for change in run.changes]
    jerk = find_typical(move.jerk for move in moves)
    if jerk <= find_typical(move.scatter for move in moves):  # the subject moves, not the camera
        return 0.0, False
    # along the motion, a pan with dropped frames jerks too
    shake = find_typical((move.jerk * np.exp(-1j * np.angle(move.velocity))).imag for move in moves)
    sways: list[complex] = []
    for run in runs:
        velocities = np.array([change.move.velocity for change in run.changes])
        sways += list(velocities - velocities.mean())
    # the two are equal for an oscillation at a quarter of the frame rate
    return float(shake), bool(jerk > find_typical(sways))
