"""Measure how each picture of a sample differs from the pictures before and after it."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray
from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import warp
from osediff_video.planes.yuv import Floats
from osediff_video.shots.edits import is_unrelated

MOST_PICTURES = 12
CELLS = 8, 6
LUMA = np.array([0.299, 0.587, 0.114], np.float32)

REPEAT_SHARE = 0.3
"""A frame that changes by less than this share of a sample's larger changes repeats the picture before it."""
LEAST_TEXTURE = 1.5  # in 8-bit code values, as the next two
SPOT_CONTRAST = 12
BLACK = 8  # keeps ratios of dark pixels finite
SPOT_PER_NOISE = 10
"""A spot changes by this many times the mean change around it. The peaks of noise reach about 8."""
BORDER_PX = 12
FLIGHT = 0.1
"""A small object moves by up to this share of the long side from one picture to the next."""


class Light(NamedTuple):
    """Describe the change of light in a typical part of a picture.

    step: from the picture before. jump: from the mean of both neighbours. scatter: of the jump among the parts. These
    are in 8-bit code values. gain: the step as a log ratio. color: how much that differs among red, green and blue.
    """

    step: float
    jump: float
    scatter: float
    gain: float
    color: float


class Move(NamedTuple):
    """Describe the motion of a typical part, as x + iy in thousandths of the diagonal.

    jerk: the distance from the middle between both neighbours. scatter: of the jerk among the parts.
    """

    velocity: complex
    jerk: complex
    scatter: float


class Change(NamedTuple):
    """Describe one picture. spots: their number."""

    light: Light
    move: Move
    spots: int


def measure_changes(frames: Sequence[ImageArray]) -> list[Change]:
    """Return the changes of the pictures that continue a shot. A cut or the next slide is no flicker."""
    pictures = drop_repeats(frames)[:MOST_PICTURES]
    thumbnails = [make_thumbnail(picture) for picture in pictures]
    is_cut = [is_unrelated(*pair) for pair in pairwise(thumbnails)]
    triples = (pictures[first : first + 3] for first in range(len(pictures) - 2) if not any(is_cut[first : first + 2]))
    return [change for triple in triples if (change := measure_picture(*triple))]


def read_luma(image: NDArray[Any]) -> NDArray[Any]:
    return cv2.cvtColor(image, cv2.COLOR_RGB2GRAY)


def make_thumbnail(image: ImageArray) -> Floats:
    luma = cv2.resize(read_luma(image), None, fx=1 / 3, fy=1 / 3, interpolation=cv2.INTER_AREA)
    return luma.astype(np.float32)


def drop_repeats(frames: Sequence[ImageArray]) -> list[ImageArray]:
    """Keep one frame of each picture: transfers of film show a picture up to four times."""
    if len(frames) < 2:
        return list(frames)
    smooth = np.array([cv2.blur(read_luma(frame).astype(np.float32), (5, 5)) for frame in frames])
    changes = np.abs(np.diff(smooth, axis=0)).mean((1, 2))
    is_new = changes >= REPEAT_SHARE * np.quantile(changes, 0.8)
    return [frames[0], *(frames[index + 1] for index in np.flatnonzero(is_new).tolist())]


def measure_picture(before: ImageArray, picture: ImageArray, after: ImageArray) -> Change | None:
    # bars and clipped areas neither move nor flicker
    is_textured = average_cells(np.abs(cv2.Laplacian(read_luma(picture), cv2.CV_32F))) > LEAST_TEXTURE
    if not is_textured.any():
        return None
    backward = match_pictures(picture, before)
    forward = match_pictures(picture, after)
    aligned = (
        warp(before.astype(np.float32), backward, cv2.INTER_LINEAR),
        picture.astype(np.float32),
        warp(after.astype(np.float32), forward, cv2.INTER_LINEAR),
    )
    unit = np.hypot(*picture.shape[:2]) / 1000
    return Change(
        measure_light(*(average_cells(image)[is_textured] for image in aligned)),
        measure_move(*(average_cells(flow)[is_textured] / unit for flow in (backward, forward))),
        count_spots(*map(read_luma, aligned)),
    )


def measure_light(earlier: Floats, current: Floats, later: Floats) -> Light:
    """Compare the RGB of cells, (N, 3)."""
    jumps = (current - (earlier + later) / 2) @ LUMA
    gains = np.log((current + BLACK) / (earlier + BLACK))
    cells = (current - earlier) @ LUMA, jumps, np.abs(jumps - np.median(jumps)), gains @ LUMA, gains.std(1)
    return Light(*np.median(cells, axis=1).tolist())


def measure_move(backward: Floats, forward: Floats) -> Move:
    """Compare the flow of cells, (N, 2)."""
    velocity = np.median(forward - backward, axis=0) / 2
    jerks = (forward + backward) / 2
    jerk = np.median(jerks, axis=0)
    deviations = np.linalg.norm(jerks - jerk, axis=1)
    return Move(complex(*velocity), complex(*jerk), float(np.median(deviations)))


def match_pictures(picture: ImageArray, other: ImageArray) -> Floats:
    """Return the optical flow, (H, W, 2)."""
    smooth: list[NDArray[Any]] = [cv2.GaussianBlur(read_luma(one), (0, 0), 0.75) for one in (picture, other)]
    return np.dstack(list(estimate_flow(*smooth)))


def average_cells(values: NDArray[Any]) -> NDArray[Any]:
    return cv2.resize(values, CELLS, interpolation=cv2.INTER_AREA)


def count_spots(earlier: Floats, current: Floats, later: Floats) -> int:
    """Count the spots of one picture only. A small object that the flow misses makes one nearby in a neighbour too."""
    light = cv2.blur(current, (31, 31)) + BLACK
    earlier, later = ((one + BLACK) * light / (cv2.blur(one, (31, 31)) + BLACK) - BLACK for one in (earlier, later))
    # warping and codecs smooth the noise of the neighbours, so a picture's own noise would exceed it
    change = np.abs(current - (earlier + later) / 2)
    is_above_noise = change > SPOT_PER_NOISE * cv2.blur(change, (31, 31))
    spots = find_spots(current, earlier, later) * is_above_noise[..., None]
    if not spots.any():
        return 0
    others = find_spots(earlier, current, later) | find_spots(later, current, earlier)
    side = 2 * round(FLIGHT * max(current.shape)) + 1
    is_followed = cv2.dilate(others, np.ones((side, side), np.uint8))
    lone = (spots > is_followed).any(2)[BORDER_PX:-BORDER_PX, BORDER_PX:-BORDER_PX]  # at the border new things come in
    return int(cv2.connectedComponents(cv2.dilate(lone.astype(np.uint8), np.ones((5, 5), np.uint8)))[0]) - 1


def find_spots(picture: Floats, first: Floats, second: Floats) -> NDArray[np.uint8]:
    """Return masks, (H, W, 2), of the bright and the dark spots that two aligned pictures have nowhere near."""
    near = np.ones((15, 15), np.uint8)
    mismatch = cv2.blur(np.abs(first - second), near.shape)
    # warping softens fine detail, so a spot must also stand out from the texture under it
    texture = cv2.morphologyEx((first + second) / 2, cv2.MORPH_GRADIENT, np.ones((5, 5), np.uint8))
    least = np.maximum(3 * mismatch, 1.5 * texture)
    least = np.maximum(SPOT_CONTRAST, least)
    is_bright = picture > cv2.dilate(np.maximum(first, second), near) + least
    is_dark = picture < cv2.erode(np.minimum(first, second), near) - least
    return np.dstack([is_bright, is_dark]).astype(np.uint8)
