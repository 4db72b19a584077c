"""Estimate the damage of frames and of a whole video, for the automatic controls."""

from collections.abc import Sequence
from operator import le
from typing import NamedTuple

import cv2
import numpy as np

from image_core.networks.compact.estimator import DamageEstimator, typical
from image_core.networks.compact.patches import GRID
from image_core.options.controls import Controls
from osediff_video.pipeline.samples import PairRepair, read_samples
from osediff_video.planes.picture import convert_for_network, get_planes, get_unit
from osediff_video.planes.yuv import read_yuv
from osediff_video.stages.live_action import LiveActionMeter
from osediff_video.types import Frame, Source

TINY_PIXELS, ERROR_IF_TINY = 15_000, Controls(denoise=0.1, deblur=0.2, dehalo=0.5, deblock=0.6)
"""On the few patches of a smaller frame, the picture itself can pass for so much damage."""

SMALL_PIXELS = 150_000
SMALL_GRID = 2, 3
"""In a smaller frame, the whole grid would take a noticeable share of the job's time if it ran again and again."""


class OverallDamage(NamedTuple):
    """Hold the damage of a file as the model will see it, and by how much deinterlacing and film repair changed it.

    live_action: of its typical frame; 1, down to 0 for a drawing.
    """

    usual: Controls | None
    change_by_repair: Controls = Controls()
    live_action: float = 1.0


def find_damage(source: Source, estimator: DamageEstimator) -> Controls | None:
    return survey_damage(source, estimator, PairRepair()).usual


def survey_damage(source: Source, estimator: DamageEstimator, repair: PairRepair) -> OverallDamage:
    """Return the damage of the whole file, also if only a part is upscaled: a preview then shows the same."""
    before = []
    after = []
    live_action = []
    for sample in read_samples(source, repair.frames):
        pair = repair(sample)
        after.append(estimate(estimator, pair))
        before.append(after[-1] if pair[0] is sample[0] else estimate(estimator, sample[:2]))
        live_action.append(LiveActionMeter().measure(read_yuv(pair[0], pair[0].size)[0]))
    usual = typical(after)
    unrepaired = typical(before)
    if usual is None or unrepaired is None:
        return OverallDamage(usual)
    return OverallDamage(usual, Controls(*np.subtract(usual, unrepaired).tolist()), float(np.median(live_action)))


def estimate(estimator: DamageEstimator, pair: list[Frame], grid: tuple[int, int] = GRID) -> Controls | None:
    """Return the damage of the first of one or two neighbouring frames."""
    (luma, chroma), *later = (convert_for_network(get_planes(frame)) for frame in pair)
    found = estimator(luma, chroma, next((ahead for ahead, _ in later if ahead.shape == luma.shape), None), grid)
    if found and luma.size < TINY_PIXELS and all(map(le, found, ERROR_IF_TINY)):
        return Controls()
    return found


def estimate_sharpest(estimator: DamageEstimator, frames: Sequence[Frame]) -> Controls | None:
    """Return the damage of the sharpest of some consecutive frames."""
    number = int(np.argmax([measure_sharpness(frame) for frame in frames]))
    pair = list(frames[number : number + 2]) if number + 1 < len(frames) else list(frames[:-3:-1])
    height, width = pair[0].size
    return estimate(estimator, pair, SMALL_GRID if height * width < SMALL_PIXELS else GRID)


def measure_sharpness(frame: Frame) -> float:
    """Return the energy of the finest detail of luma, or of green. Integers are alike on every CPU."""
    if frame.planes is None:
        samples = cv2.convertScaleAbs(frame.image[..., 1], alpha=1 / 256 ** (frame.image.itemsize - 1))
    else:
        samples = cv2.convertScaleAbs(frame.planes.y, alpha=1 / get_unit(frame.planes))
    return cv2.norm(cv2.Laplacian(samples, cv2.CV_16S), cv2.NORM_L2SQR)
