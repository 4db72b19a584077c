"""The faults that are added to a cascade's samples."""

import numpy as np
import pytest

from train.data.shots.distortions import wobbled


@pytest.mark.parametrize("seed", range(5))
def test_wobble_bends_an_edge_slightly_and_alike_in_every_frame(seed):
    frames = np.full((2, 160, 96, 3), 50, np.uint8)
    frames[:, :, 48:] = 200
    first, second = wobbled(frames, np.random.default_rng(seed))
    shifts = (first[..., 0] - frames[0, ..., 0].astype(float)).sum(1) / 150
    assert 0.15 < shifts.std() < 2 and np.abs(np.diff(shifts)).mean() < 0.5
    assert np.array_equal(first, second)
    assert (first[:, :40] == 50).all() and (first[:, 56:] == 200).all()
