"""Find small objects that both pictures show and a mixture of them does not."""

from typing import NamedTuple

import cv2
import numpy as np

from osediff_video.stages.interpolation.flows import Pair, measure_isolated_cost
from osediff_video.stages.interpolation.grids import Array, compare_pixels, displace_grid, double_image, sample_image
from osediff_video.stages.interpolation.network import Layers

OUTLINE, LEAST_COST, LEAST_AREA = 20, 16, 5
"""Of an object: its foreground and the cost of its flow, in code values; its pixels at half the working size."""

LEAST_SHOWN, REACH = 0.55, 80
"""An object is missing below this share. Its twin in the other picture lies within so many of those pixels."""


class Objects(NamedTuple):
    """Hold the label of each pixel, and for the missing objects their label, area, centre and mean picture values."""

    labels: Array
    numbers: Array
    areas: Array
    centres: Array
    colours: Array


def find_vanished(pair: Pair, layers: Layers, nearer: int) -> Array | None:
    """Return their mask in the nearer picture. What only one picture shows is occluded, or dirt."""
    pictures = pair.first, pair.second
    costs = [double_image(measure_isolated_cost(flows)) for flows in (pair.forward, pair.backward)]
    if min(cost.max() for cost in costs) < LEAST_COST:
        return None
    places = [displace_grid(double_image(cv2.merge(list(offset))), 1 / 2) for offset in layers.offsets]
    moved = [*map(sample_image, pictures * 2, places), *pictures]
    mixed, total = moved[0], layers.weights[0]
    for layer, weight in zip(moved[1:], layers.weights[1:], strict=True):
        mixed, total = cv2.blendLinear(mixed, layer, total, weight), total + weight
    own, other = (list_missing(moved[side::2], places[side::2], mixed, costs[side]) for side in (nearer, 1 - nearer))
    distances = abs(own.centres[:, None] - other.centres).max(2)
    differences = abs(own.colours[:, None] - other.colours) @ (1, 1.5, 1.5, 0)
    is_twin = (
        (distances < REACH)
        & (differences < own.colours[:, 3:] / 2)
        & (abs(np.log(own.areas[:, None] / other.areas)) < 1.5)
    )
    if not is_twin.any():
        return None
    mask = np.isin(own.labels, own.numbers[is_twin.any(1)]).astype(np.float32)
    return np.minimum(1, 2.5 * cv2.blur(mask, (3, 3)))


def list_missing(layers: list[Array], places: list[Array], mixed: Array, cost: Array) -> Objects:
    """List the objects of a picture that no layer carries into the mixture. layers: it at `places`, and unmoved."""
    *agreements, is_shown = (compare_pixels(layer, mixed) < cv2.extractChannel(layer, 3) // 2 for layer in layers)
    for agrees, place in zip(agreements, places, strict=True):
        x, y = np.rint(place[agrees]).clip(0, np.subtract(agrees.shape[::-1], 1)).astype(int).T
        is_shown[y, x] = True
    is_object = layers[-1][..., 3] >= OUTLINE
    count, labels, stats, centres = cv2.connectedComponentsWithStats(is_object.view(np.uint8))
    owners, values, areas = labels[is_object], layers[-1][is_object].T, stats[:, cv2.CC_STAT_AREA]
    shown, strong, *colours = (
        np.bincount(owners, one, count) / areas.clip(1)
        for one in (is_shown[is_object], cost[is_object] >= LEAST_COST, *values)
    )
    numbers = np.flatnonzero((shown < LEAST_SHOWN) & (strong > 0.3) & (areas >= LEAST_AREA))
    return Objects(labels, numbers, areas[numbers], centres[numbers], np.column_stack(colours)[numbers])
