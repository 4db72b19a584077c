"""Suggest `--deflicker` and `--stabilize` where samples of a video clearly flicker or shake."""

from collections.abc import Sequence

import numpy as np

from osediff_video.plan import VideoPlan
from osediff_video.runner.samples import read_samples, relate_frames
from osediff_video.stages.film import deflicker, stabilize
from osediff_video.stages.film.window import group_pictures
from osediff_video.types import Frame

FRAMES = 8

CLEAR_FLICKER, CLEAR_SHAKE = 1.5, 0.0015
"""The median change from one step to the next: of brightness in 8-bit code values, of the view in half diagonals."""


def advise_repairs(plan: VideoPlan) -> list[str]:
    """Return a sentence for each repair that would help and is off."""
    samples = list(map(measure_unrest, read_samples(plan.source, FRAMES)))
    changes = ([change for sample in samples for change in sample[kind]] for kind in (0, 1))
    flicker, shake = (np.median(one) if len(one) >= FRAMES // 2 else 0 for one in changes)
    advice = {
        "the brightness flickers: try --deflicker, or --preset-file old-film": (
            flicker > CLEAR_FLICKER and not plan.options.deflicker
        ),
        "the picture shakes: try --stabilize": shake > CLEAR_SHAKE and not plan.options.stabilize,
    }
    return [sentence for sentence, applies in advice.items() if applies]


def measure_unrest(sample: Sequence[Frame]) -> list[list[float]]:
    """Return the changes from step to step, of the brightness and of the view."""
    frames = list(relate_frames(sample))
    lights = [
        step[0] @ deflicker.list_terms(exposure.small, 0).mean(1)
        for _, (exposure, step) in deflicker.measure_steps(frames)
    ]
    shifts = [stabilize.measure_step(held[0]).shift for held in group_pictures(frames)]
    return [np.abs(np.diff(steps[1:])).tolist() for steps in (lights, shifts)]
