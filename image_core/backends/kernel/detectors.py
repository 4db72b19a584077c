"""Find small text and small faces in an array with the kernel. image_core/local_strength defines the networks."""

from functools import cache
from typing import Any

import numpy as np
from safetensors.numpy import load_file

from image_core.backends.kernel.array_layers import ArrayConv
from image_core.backends.kernel.binding import Binding, Floats
from image_core.backends.kernel.resampling import stretched
from image_core.backends.kernel.usable import shared_binding
from image_core.images import ImageArray, luma_of, to_tensor, white_of
from image_core.local_strength.settings import CELL_PX, FACES, FAINT, TEXT, Detector


def text_in(image: ImageArray) -> Floats:
    """Return where an image has small text: (H/4, W/4), rounded up, from 0 to 1."""
    if (binding := shared_binding()) is None:
        from image_core.local_strength.small_print import small_print

        return small_print(to_tensor([image]))[0, 0].numpy()
    odds = log_odds(TEXT, binding, luma_of(signed(image)))
    return share(TEXT, 0.5 + 0.5 * np.tanh(odds / 2))


def faces_in(image: ImageArray) -> Floats:
    """Do the same for small faces."""
    if (binding := shared_binding()) is None:
        from image_core.local_strength.small_faces import small_faces

        return small_faces(to_tensor([image]))[0, 0].numpy()
    luma = luma_of(values := signed(image))
    tints = ((values[..., channel] - luma) * (3 / (luma + 1.3)) for channel in (0, 2))
    return share(FACES, around(log_odds(FACES, binding, luma, *tints), np.maximum))


def share(detector: Detector, scores: Any) -> Floats:
    return ((scores - detector.doubtful) / (detector.sure - detector.doubtful)).clip(0, 1)


def signed(image: ImageArray) -> Floats:
    padded = np.pad(image, [(0, -side % CELL_PX) for side in image.shape[:2]] + [(0, 0)], "edge")
    return np.multiply(padded, 2 / white_of(image), dtype=np.float32) - 1


def log_odds(detector: Detector, binding: Binding, luma: Floats, *others: Floats) -> Floats:
    strokes, letters, *lines, odds = layers_of(detector, binding)
    detail = luma - nearby(luma)
    found = letters(np.maximum(strokes(np.dstack([detail / (nearby(np.abs(detail)) + FAINT), *others])), 0))
    for layer in lines:
        layer(np.maximum(found, 0), into=found)
    return odds(np.maximum(found, 0))[..., 0]


@cache
def layers_of(detector: Detector, binding: Binding) -> list[ArrayConv]:
    state = {key: value.astype(np.float32) for key, value in load_file(detector.weights).items()}
    lines = {f"lines.{number}": (1, reach) for number, reach in enumerate(detector.shape.reaches)}
    steps = {"strokes": (2, 1), "letters": (2, 1), **lines, "odds": (1, 1)}
    return [ArrayConv(binding, state[f"{name}.weight"], state[f"{name}.bias"], *steps[name]) for name in steps]


def nearby(plane: Floats) -> Floats:
    """Return the mean over three by three cells around each pixel."""
    rows = plane.reshape(-1, CELL_PX, plane.shape[1]).sum(1)
    cells = sum(rows[:, column::CELL_PX] for column in range(CELL_PX))
    return stretched(around(cells, np.add) / np.float32(9 * CELL_PX**2), plane.shape)


def around(cells: Any, combine: np.ufunc) -> Floats:
    padded = np.pad(cells, 1, "edge")
    rows = combine(combine(padded[:-2], padded[1:-1]), padded[2:])
    return combine(combine(rows[:, :-2], rows[:, 1:-1]), rows[:, 2:])
