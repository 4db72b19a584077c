"""Suggest `--deflicker` and `--stabilize` where samples of a video clearly flicker or shake."""

from collections.abc import Sequence

import numpy as np

from osediff_video.plan import VideoPlan
from osediff_video.runner.samples import read_samples, relate_frames
from osediff_video.stages.film import deflicker, stabilize
from osediff_video.stages.film.window import read_pictures
from osediff_video.types import Frame

FRAMES = 8

CLEAR_FLICKER, CLEAR_SHAKE = 1.5, 0.0015
"""The median change from one step to the next: of brightness in 8-bit code values, of the view in half diagonals."""


def advise_repairs(plan: VideoPlan) -> list[str]:
    """Return a sentence for each repair that would help and is off."""
    changes = [change for sample in read_samples(plan.source, FRAMES) for change in measure_unrest(sample)]
    flicker, shake = np.median(changes, 0) if len(changes) >= FRAMES else (0, 0)
    advice = {
        "the brightness flickers: try --deflicker, or --preset-file old-film": (
            flicker > CLEAR_FLICKER and not plan.options.deflicker
        ),
        "the picture shakes: try --stabilize": shake > CLEAR_SHAKE and not plan.options.stabilize,
    }
    return [sentence for sentence, applies in advice.items() if applies]


def measure_unrest(sample: Sequence[Frame]) -> list[tuple[float, float]]:
    frames = list(relate_frames(sample))
    lights = [
        step[0] @ deflicker.list_terms(exposure.small, 0).mean(1)
        for _, (exposure, step) in deflicker.measure_steps(frames)
    ]
    shifts = [step.shift for _, step in read_pictures(frames, stabilize.measure_step)]
    return list(zip(np.abs(np.diff(lights[1:])), np.abs(np.diff(shifts[1:])), strict=True))
