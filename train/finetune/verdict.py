"""Decide from the held-out scores whether fine-tuning has helped."""

from collections.abc import Sequence
from typing import Literal

import numpy as np

Outcome = Literal["helped", "below bicubic", "no clear difference", "worse"]

LEAST_SAMPLES = 3
LEAST_GAIN_DB = 0.2
"""In the median and in the mean. Less cannot be seen, and choosing the best of several checkpoints brings some."""

DECISIVE_DB = 1.0
"""Larger gains count as this in the test of consistency, so that a very large one does not weaken it."""

STUDENT_T = {3: 4.30, 4: 3.18, 5: 2.78, 6: 2.57, 7: 2.45, 8: 2.36, 10: 2.26, 12: 2.20}
"""The 95% confidence interval in standard errors, from so many samples on."""


def judge_gains(gains_db: Sequence[float], ssim_gain: float) -> Outcome:
    """Return "helped" if PSNR has clearly risen and the mean SSIM has not fallen."""
    if is_clear_gain(np.array(gains_db)) and ssim_gain >= 0:
        return "helped"
    return "worse" if is_clear_gain(-np.array(gains_db)) else "no clear difference"


def is_clear_gain(gains_db: np.ndarray) -> bool:
    count = len(gains_db)
    if count < LEAST_SAMPLES or min(np.median(gains_db), gains_db.mean()) < LEAST_GAIN_DB:
        return False
    limited = np.minimum(gains_db, DECISIVE_DB)
    errors = min(value for samples, value in STUDENT_T.items() if samples <= count)
    return bool(limited.mean() > errors * limited.std(ddof=1) / np.sqrt(count))
