"""Measure flicker, dirt and shake in samples of a video."""

from collections.abc import Sequence
from itertools import chain
from statistics import median
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.device.processor import default_threads
from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import warp
from osediff_video.prefetch import parallel_map
from osediff_video.workflow.film_samples import Luma, Sample, shrink_image

MOST_PICTURES = 12
LEAST_TRIPLES = 4
CELLS = 8, 6

REPEAT_SHARE = 0.3
"""A frame that changes by less than this share of a sample's larger changes repeats the picture before it."""
LEAST_TEXTURE = 1.5  # in 8-bit code values, as the next
SPOT_CONTRAST = 12
MOST_GREY_SATURATION = 0.02
BORDER_PX = 12


class Evidence(NamedTuple):
    """Hold by how much a typical picture differs from its neighbours.

    flicker: in 8-bit code values. shake: in thousandths of the diagonal. spots, dark_spots: their number.
    """

    flicker: float = 0.0
    shake: float = 0.0
    spots: float = 0.0
    dark_spots: float = 0.0
    is_grey: bool = False


class Change(NamedTuple):
    """Describe one picture. step: of the brightness from the one before. jump: from the mean of both neighbours."""

    step: float
    jump: float
    shake: float
    spots: int
    dark_spots: int


def measure_samples(samples: Sequence[Sample]) -> Evidence:
    """Return the medians over all pictures, which a cut or a flash does not move; zeros for too few pictures."""
    changes = list(chain.from_iterable(parallel_map(samples, measure_changes, default_threads())))
    if len(changes) < LEAST_TRIPLES:
        return Evidence()
    typical = Change(*np.median(np.abs(changes), axis=0).tolist())
    flicker = max(typical.step, typical.jump)  # the one sees a slow pulse, the other single dark frames
    stills = (shrink_image(sample.still) for sample in samples)
    is_grey = all(still.std(axis=2).mean() < MOST_GREY_SATURATION * still.mean() for still in stills)
    return Evidence(flicker, typical.shake, typical.spots, typical.dark_spots, is_grey)


def measure_changes(sample: Sample) -> list[Change]:
    """Return how each picture of a sample differs from its neighbours, apart from a fade."""
    pictures = drop_repeats(sample.frames)[:MOST_PICTURES]
    found = list(filter(None, map(measure_picture, pictures, pictures[1:], pictures[2:])))
    fade = median(change.step for change in found) if found else 0
    return [change._replace(step=change.step - fade) for change in found]


def drop_repeats(frames: Sequence[Luma]) -> list[Luma]:
    """Keep one frame of each picture: transfers of film show a picture up to four times."""
    if len(frames) < 2:
        return list(frames)
    smooth = np.array([cv2.blur(frame.astype(np.float32), (5, 5)) for frame in frames])
    changes = np.abs(np.diff(smooth, axis=0)).mean((1, 2))
    is_new = changes >= REPEAT_SHARE * np.quantile(changes, 0.8)
    return [frames[0], *(frames[index + 1] for index in np.flatnonzero(is_new).tolist())]


def measure_picture(before: Luma, picture: Luma, after: Luma) -> Change | None:
    # bars and clipped areas neither move nor flicker
    is_textured = average_cells(np.abs(cv2.Laplacian(picture, cv2.CV_32F))) > LEAST_TEXTURE
    if not is_textured.any():
        return None
    backward = match_pictures(picture, before)
    forward = match_pictures(picture, after)
    current = picture.astype(np.float32)
    earlier = warp(before.astype(np.float32), backward, cv2.INTER_LINEAR)
    later = warp(after.astype(np.float32), forward, cv2.INTER_LINEAR)

    def find_typical(values: NDArray[Any]) -> Any:
        return np.median(average_cells(values)[is_textured], axis=0)

    velocity = find_typical(forward - backward) / 2
    jerk = find_typical(forward + backward) / 2
    # along the motion, a pan with dropped frames jerks too
    across = (jerk[0] * velocity[1] - jerk[1] * velocity[0]) / (np.hypot(*velocity) + 1e-6)
    return Change(
        find_typical(current - earlier),
        find_typical(current - (earlier + later) / 2),
        1000 * across / np.hypot(*picture.shape),
        *count_spots(earlier, current, later),
    )


def match_pictures(picture: Luma, other: Luma) -> NDArray[np.float32]:
    """Return the optical flow, (H, W, 2)."""
    smooth: list[Luma] = [cv2.GaussianBlur(one, (0, 0), 0.75) for one in (picture, other)]
    return np.dstack(list(estimate_flow(*smooth)))


def average_cells(values: Luma) -> Luma:
    return cv2.resize(values, CELLS, interpolation=cv2.INTER_AREA)


def count_spots(earlier: Luma, current: Luma, later: Luma) -> tuple[int, int]:
    """Count the spots that neither aligned neighbour has anywhere near, and the dark ones among them."""
    earlier = earlier + cv2.blur(current - earlier, (31, 31))
    later = later + cv2.blur(current - later, (31, 31))
    near = np.ones((15, 15), np.uint8)
    mismatch = cv2.blur(np.abs(earlier - later), near.shape)
    # warping softens fine detail, so a spot must also stand out from the texture under it
    texture = cv2.morphologyEx((earlier + later) / 2, cv2.MORPH_GRADIENT, np.ones((5, 5), np.uint8))
    least = np.maximum(SPOT_CONTRAST, np.maximum(3 * mismatch, 1.5 * texture))
    is_bright = current > cv2.dilate(np.maximum(earlier, later), near) + least
    is_dark = current < cv2.erode(np.minimum(earlier, later), near) - least
    return count_regions(is_bright | is_dark), count_regions(is_dark)


def count_regions(mask: NDArray[np.bool_]) -> int:
    inner = mask[BORDER_PX:-BORDER_PX, BORDER_PX:-BORDER_PX].astype(np.uint8)  # at the border new things come in
    return int(cv2.connectedComponents(cv2.dilate(inner, np.ones((5, 5), np.uint8)))[0]) - 1
