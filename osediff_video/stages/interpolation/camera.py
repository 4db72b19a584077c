"""Estimate the motion of the whole picture. A local search cannot tell one bar of a fence from the next; this can."""

import cv2
import numpy as np

from osediff_video.flow.warp import get_positions
from osediff_video.stages.interpolation.grids import CELL_PX, Array

PEAKS, MODELS, STRIDE = 3, 2, 4
"""So many shifts and affine models compete. The models are fitted to every `STRIDE`th cell."""

MOST_ERROR, MOST_STRAIN = 8, 0.25
"""Errors count up to so many code values, so that area decides and not contrast. No camera distorts by more."""


def estimate_camera(first: Array, second: Array, flow: Array) -> Array:
    """Return the affine map, (2, 3), from one luma of half the working size to another. flow: between their cells."""
    trials = [np.eye(2, 3), *fit_models(flow), *find_shifts(first, second)]
    first, second = (cv2.GaussianBlur(luma, (3, 3), 0) for luma in (first, second))

    def measure_error(camera: Array) -> float:
        errors = cv2.absdiff(first, undo_camera(second, camera))
        return cv2.mean(cv2.threshold(errors, MOST_ERROR, 0, cv2.THRESH_TRUNC)[1])[0]

    return min(trials, key=measure_error)


def undo_camera(image: Array, camera: Array) -> Array:
    flags = cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP
    return cv2.warpAffine(image, camera, image.shape[1::-1], None, flags, cv2.BORDER_REPLICATE)


def add_camera(flow: Array, camera: Array) -> Array:
    """Return the flow of cells that move by `flow`, and then with the camera."""
    centres = locate_cells(flow)
    return 2 * (cv2.transform(centres + flow / 2, camera) - centres)


def locate_cells(flow: Array) -> Array:
    return get_positions(*flow.shape[:2]) * (CELL_PX / 2) + 0.5


def fit_models(flow: Array) -> list[Array]:
    """Return the affine maps that most cells follow, and most of the remaining ones."""
    starts, moves = (one[1::STRIDE, 1::STRIDE].reshape(-1, 2) for one in (locate_cells(flow), flow / 2))
    models: list[Array] = []
    while len(models) < MODELS and len(starts) > 8:
        model, follows = cv2.estimateAffine2D(starts, starts + moves, ransacReprojThreshold=0.4, maxIters=100)
        if model is None or not abs(model[:, :2] - np.eye(2)).max() < MOST_STRAIN:
            break
        models.append(model)
        starts, moves = (one[follows[:, 0] == 0] for one in (starts, moves))
    return models


def find_shifts(first: Array, second: Array) -> list[Array]:
    """Return the peaks of the phase correlation, in which a pattern's few frequencies have no more say than others."""
    window = cv2.createHanningWindow(first.shape[::-1], cv2.CV_32F)
    a, b = (cv2.dft(window * (luma - np.float32(luma.mean()))) for luma in (first, second))
    product = cv2.mulSpectrums(b, a, 0, conjB=True)
    magnitude = np.sqrt(abs(cv2.mulSpectrums(product, product, 0, conjB=True))) + 1e-3
    surface = np.fft.fftshift(cv2.idft(cv2.divSpectrums(product, magnitude, 0), flags=cv2.DFT_REAL_OUTPUT))
    shifts = []
    for _ in range(PEAKS):
        x, y = cv2.minMaxLoc(surface[1:-1, 1:-1])[3]
        peak = surface[y : y + 3, x : x + 3]
        offset = np.average(get_positions(3, 3).reshape(-1, 2), 0, peak.clip(1e-6).ravel())
        centre = np.array(first.shape[::-1]) // 2
        shift = offset + np.subtract((x, y), centre)
        shifts.append(np.column_stack([np.eye(2), shift]))
        peak[:] = 0
    return shifts
