"""Keep grain and noise as strong in a new frame as in its neighbours: a mixture of two has about half."""

import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from osediff_video.stages.interpolation.grids import CELL_PX, Array, displace_grid
from osediff_video.stages.interpolation.network import Layers

PATCH_PX, PATCHES = 12, 11
"""Grain is measured in a grid of so many patches a side, in the flattest third of them."""

VISIBLE, CHANGING = (0.6, 1.0), (0.7, 0.9)
"""It counts from these deviations in 8-bit code values, and from these shares of all fine contrast."""

DEVIATIONS, LARGEST_PX = 2.5, 7


def keep_noise(mixed: Array, ends: tuple[Array, Array], layers: Layers, nearer: int, unit: float) -> Array:
    """Give a mixed plane or image the noise of the nearer end. unit: its code values for one step of 255."""
    (height, width), (rows, columns) = mixed.shape[:2], layers.offsets.shape[2:]
    scales = np.array([width / columns, height / rows], np.float32)[:, None, None] / CELL_PX
    offsets = layers.offsets[:2] * scales
    if min(height, width) < PATCH_PX or not (limit := DEVIATIONS * unit * measure_noise(ends, offsets, unit)):
        return mixed
    places = displace_grid(cv2.resize(cv2.merge(list(offsets[nearer])), (width, height)), 1)
    noise = cv2.remap(ends[nearer], places, None, cv2.INTER_NEAREST, borderMode=cv2.BORDER_REFLECT) - mixed
    noise -= cv2.blur(noise, (LARGEST_PX, LARGEST_PX))
    return mixed + 2 * noise.clip(-limit, limit) - noise.clip(-2 * limit, 2 * limit)  # larger differences are edges


def measure_noise(ends: tuple[Array, Array], offsets: Array, unit: float) -> float:
    """Return the deviation of what changes from one plane to the other in flat places; 0 where it is not visible."""
    shares, fine = (np.indices((PATCHES, PATCHES)).reshape(2, -1).T + 0.5) / PATCHES, []
    cells = (shares * offsets.shape[2:]).astype(int).T
    for plane, offset in zip(ends, offsets, strict=True):
        windows = sliding_window_view(plane if plane.ndim == 2 else plane[..., 1], (PATCH_PX, PATCH_PX))
        last = np.subtract(windows.shape[:2], 1)
        corners = np.rint(shares * last) + offset[::-1, cells[0], cells[1]].T
        y, x = np.rint(corners).clip(0, last).astype(int).T
        patches = windows[y, x].T
        patches = np.ascontiguousarray(patches)  # NumPy is slow along short axes
        patches -= patches.mean(0)
        fine.append(patches - patches.mean(1, keepdims=True))
    first, second, difference = (np.square(one).mean((0, 1)) / unit**2 for one in (*fine, fine[0] - fine[1]))
    contrast, change = np.sqrt((first + second) / 2), np.sqrt(difference / 2)
    lit = np.flatnonzero(contrast > 0.1)  # not bars or clipped highlights
    if len(lit) < len(contrast) / 3:
        return 0
    flat = lit[contrast[lit].argsort(kind="stable")[: len(lit) // 3]]
    deviation, share = np.median(change[flat]), np.median(change[flat] / contrast[flat])
    return float(deviation * np.interp(deviation, VISIBLE, (0, 1)) * np.interp(share, CHANGING, (0, 1)))
