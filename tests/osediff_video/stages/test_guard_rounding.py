"""Rounding in the model, as by half precision, should move the guard's correction by less than a code value."""

import numpy as np
import pytest

from osediff_video.stages.guard.residual import FOUND, FREQUENT, RARE, compute_share

ROUNDING = 0.01
"""In deviations of the noise: about what half precision does to those of lite-x2-small."""

CONTENT = 10
"""In code values: the difference that the guard puts back in full."""

COUNTS_PEAKS = pytest.mark.xfail(
    strict=True,
    raises=AssertionError,
    reason="the threshold follows a count of peaks, and in a tiny frame one peak moves it by a quarter of a deviation",
)


@pytest.mark.parametrize("size", [pytest.param((48, 64), marks=COUNTS_PEAKS), (240, 320), (480, 640)], ids=str)
def test_a_peak_at_the_threshold_does_not_change_the_correction_elsewhere(size):
    deviations = np.zeros((size[0] // 2, size[1] // 2), np.float32)
    deviations.flat[: round(deviations.size * (RARE + FREQUENT) / 2)] = 5
    shares = []
    for peak in (FOUND - ROUNDING / 2, FOUND + ROUNDING / 2):
        deviations[-1, -1] = peak
        shares.append(compute_share(deviations, np.zeros(size, np.float32)).compute())
    assert 0 < shares[0].max() < 1
    assert CONTENT * np.abs(shares[1] - shares[0]).max() < 1
