"""Large images share memory only one after the other."""

import numpy as np
import pytest
import torch

from image_core.device.recycling import recycled


@pytest.mark.parametrize("view", [lambda array: array[1:].T, lambda array: torch.from_numpy(array)[1:]])
def test_memory_is_used_again_only_when_its_last_view_is_gone(view):
    first = recycled(3000, 2900)
    first[:] = 1
    address, kept = first.ctypes.data, view(first)
    del first
    second = recycled(3000, 2900)
    second[:] = 2
    assert (kept == 1).all()
    del kept
    other = np.empty((3000, 2900), np.float32)
    assert recycled(2900, 3000).ctypes.data == address != other.ctypes.data
    assert recycled(3, 4).shape == (3, 4)
