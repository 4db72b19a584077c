"""Find small text and small faces, which a model would redraw, with two networks of a few thousand weights.

Text is letters of up to 8 pixels, faces are upright and 6 to 16 pixels across. train/small_networks trains both.
"""

from collections.abc import Callable
from functools import cache, partial, reduce
from itertools import pairwise
from operator import add
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from safetensors.numpy import load_file

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import resample_bicubic, stretch_mask
from image_core.arrays.placement import Device, get_device, get_namespace, get_rows, make_zeros, move, pad_edge, stack
from image_core.images import ImageArray, Values, compute_luma, peak
from image_core.kernel.array_layers import ArrayConv
from image_core.kernel.binding import Binding
from image_core.kernel.usable import shared_binding

CELL_PX, WIDTH, FAINT = 4, 16, 0.03

LEFT_ON_TEXT, LEFT_ON_FACES = 0.0, 0.25
"""How much of the model's result remains there. On text, even a tenth costs legibility."""


class Detector(NamedTuple):
    """Describe a network.

    planes: how many it reads. reaches: the dilation of each later layer. doubtful, sure: the scores from which a
    finding counts at all, and in full.
    """

    weights: Path
    planes: int
    reaches: tuple[int, ...]
    doubtful: float
    sure: float


TEXT = Detector(Path(__file__).with_name("small_print.safetensors"), 1, (1, 2, 1, 2), 0.6, 0.9)
"""Its scores are probabilities."""

FACES = Detector(Path(__file__).with_name("small_faces.safetensors"), 3, (1, 1, 1), -1.0, 1.0)
"""Its scores are log-odds: far apart, or a face would blink in a video."""

LARGER_FACES = FACES._replace(doubtful=-4.0, sure=-1.5)
FACE_ZOOMS = (1, 0.7, 0.5, 0.35)


def find_fragile_detail(image: ImageArray) -> Values:
    """Return how much of a model's result to take back: (H/4, W/4), rounded up, from 0 to 1."""
    return get_namespace(image).maximum((1 - LEFT_ON_TEXT) * find_text(image), (1 - LEFT_ON_FACES) * find_faces(image))


def find_text(image: ImageArray) -> Values:
    """Return where an image has small text: (H/4, W/4), rounded up, from 0 to 1."""
    odds = compute_log_odds(TEXT, extract_features(compute_luma(normalize(image))))
    return scale_scores(TEXT, 0.5 + 0.5 * get_namespace(odds).tanh(odds / 2))


def find_faces(image: ImageArray) -> Values:
    """Do the same for small faces."""
    odds = compute_log_odds(FACES, extract_face_features(normalize(image)))
    return scale_scores(FACES, combine_neighbours(odds, get_namespace(odds).maximum))


def find_larger_faces(image: ImageArray) -> Values:
    """Do the same for faces of up to about 40 pixels, on reduced copies.

    A face shows at two neighbouring sizes and a false one rarely does, so their scores are averaged.
    """
    values = normalize(image)
    cells = [side // CELL_PX for side in values.shape[:2]]
    if min(cells) < 3:  # no room for such a face
        return make_zeros(cells, "float32", get_device(values))
    scores = []
    for zoom in FACE_ZOOMS:
        height, width = (CELL_PX * round(zoom * count) for count in cells)
        reduced = resample_bicubic(values, (height, width)).clip(-1, 1)
        scores.append(stretch_mask(compute_log_odds(FACES, extract_face_features(reduced)), cells))
    maximum = get_namespace(values).maximum
    agreed = reduce(maximum, ((one + other) / 2 for one, other in pairwise(scores)))
    return scale_scores(LARGER_FACES, combine_neighbours(agreed, maximum))


def extract_features(luma: Values, *others: Values) -> Values:
    """Return a network's input, (H, W, planes). luma: in [-1, 1]. Pale print looks like black on white in it."""
    detail = luma - average_nearby(luma)
    return stack([detail / (average_nearby(abs(detail)) + FAINT), *others], -1)


def extract_face_features(values: Values) -> Values:
    """Add tints, which are nearly the same in light and shade. values: RGB in [-1, 1]."""
    luma = compute_luma(values)
    return extract_features(luma, *((values[..., channel] - luma) * (3 / (luma + 1.3)) for channel in (0, 2)))


def scale_scores(detector: Detector, scores: Any) -> Values:
    return ((scores - detector.doubtful) / (detector.sure - detector.doubtful)).clip(0, 1)


def normalize(image: ImageArray) -> Values:
    values = (read_plane(get_rows(image)) * (2 / peak(image)) - 1).compute().reshape(image.shape)
    return pad_edge(pad_edge(values, 0, 0, -len(image) % CELL_PX), 1, 0, -image.shape[1] % CELL_PX)


def compute_log_odds(detector: Detector, features: Values) -> Values:
    strokes, letters, *lines, odds = load_layers(detector, shared_binding(), get_device(features))
    found = letters(strokes(features).clip(0))
    for layer in lines:
        layer(found.clip(0), into=found)
    return odds(found.clip(0))[..., 0]


@cache
def load_layers(detector: Detector, binding: Binding | None, device: Device = None) -> list[Any]:
    state = {key: move(value.astype(np.float32), device) for key, value in load_file(detector.weights).items()}
    lines = {f"lines.{number}": (1, reach) for number, reach in enumerate(detector.reaches)}
    steps = {"strokes": (2, 1), "letters": (2, 1), **lines, "odds": (1, 1)}
    layers = [(state[f"{name}.weight"], state[f"{name}.bias"], *steps[name]) for name in steps]
    if device is None:
        return [ArrayConv(binding, *layer) for layer in layers]
    from image_core.arrays.on_torch import convolve

    return [partial(convolve, *layer) for layer in layers]


def average_nearby(plane: Values) -> Values:
    """Return the mean over three by three cells around each pixel."""
    rows = plane.reshape(-1, CELL_PX, plane.shape[1]).sum(1)
    cells = sum(rows[:, column::CELL_PX] for column in range(CELL_PX))
    return stretch_mask(combine_neighbours(cells, add) / np.float32(9 * CELL_PX**2), plane.shape)


def combine_neighbours(cells: Any, combine: Callable[[Any, Any], Any]) -> Values:
    padded = pad_edge(pad_edge(cells, 0, 1, 1), 1, 1, 1)
    rows = combine(combine(padded[:-2], padded[1:-1]), padded[2:])
    return combine(combine(rows[:, :-2], rows[:, 1:-1]), rows[:, 2:])
