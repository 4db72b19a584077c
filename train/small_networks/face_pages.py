"""Make crowds of a few faces, each time mixed, bent and lit anew, damage them, and say where their middles are."""

import itertools
from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator

from image_core.networks.local_strength.detectors import CELL_PX
from osediff_video.flow.warp import get_positions
from train.small_networks.backgrounds import Values, draw_scene, in_levels
from train.small_networks.print_pages import EITHER, FINER, NO, PAGE_PX, SIDE_PX, YES, Bytes, damage_page, draw_ground

HEAD_PX, FACE_PX = 128, 56
"""Side of a head with what is around it, and width of the face in its middle."""

WIDTHS_PX, MIDDLE_PX = (6, 17), 2.9
"""Of faces on a page; how near to the middle of one that of a cell has to be."""


def head_at(image: Bytes, x: float, y: float, width: float) -> Values:
    """Cut a head out of an image. x, y, width: the middle of its face and how wide that is, in pixels."""
    side = max(1, round(width * HEAD_PX / FACE_PX))
    part = cv2.getRectSubPix(image, (side, side), (x, y))
    how = cv2.INTER_AREA if side > HEAD_PX else cv2.INTER_CUBIC
    return cv2.resize(part, (HEAD_PX, HEAD_PX), interpolation=how).astype(np.float32)


def draw_crowd(heads: Sequence[Values], others: Sequence[Path], rng: Generator) -> tuple[Bytes, Bytes]:
    """Return a page, (SIDE_PX, SIDE_PX, 3), and of each cell whether it is a face's middle. others: images without."""
    page, stranger = (draw_nobody(others, rng) for _ in range(2))
    if rng.random() < 0.5:
        page = relit(page, rng)
    cells = (get_positions(SIDE_PX // CELL_PX, SIDE_PX // CELL_PX) + 0.5) * CELL_PX
    labels, crowded = np.full(cells.shape[:2], NO, np.uint8), rng.random() < 0.7
    for top, left in itertools.product(range(0, PAGE_PX * crowded, HEAD_PX), repeat=2):
        place, is_face = np.s_[top : top + HEAD_PX, left : left + HEAD_PX], rng.random() < 0.75
        # other things are pasted too, or the seam would be what tells a face
        thing = draw_head(heads, rng) if is_face else stranger[place]
        width, middle = np.exp(rng.uniform(*np.log(WIDTHS_PX))), HEAD_PX / 2 + rng.uniform(-16, 16, 2)
        paste(page[place], relit(thing, rng), middle.astype(np.float32), FINER * width, rng)
        if is_face:
            away = np.linalg.norm(cells - np.add(middle, (left, top)) / FINER, axis=2)
            labels[away < MIDDLE_PX + width / 6], labels[away < MIDDLE_PX] = EITHER, YES
    if rng.random() < 0.15:
        page[:] = cv2.cvtColor(page, cv2.COLOR_RGB2GRAY)[..., None]
    return damage_page(in_levels(page), rng), labels


def draw_nobody(others: Sequence[Path], rng: Generator) -> Values:
    """Return photographs, a drawing, or blots, in which faces are seen most easily: (PAGE_PX, PAGE_PX, 3)."""
    kind = rng.random()
    if kind < 0.15:
        blots = sum(rng.random() * waves(PAGE_PX, round(8 * 10 ** rng.random()), 1, rng) for _ in range(2))
        colour = rng.uniform(60, 170) * (1 + rng.choice((0, 0.1, 0.3)) * np.array([1, rng.normal(0, 0.5), -1]))
        return np.clip(colour * (1 + 0.5 * blots), 0, 255).astype(np.float32)
    if kind < 0.25:
        return draw_ground(others, rng).astype(np.float32)
    return cv2.resize(draw_scene(others, rng), (PAGE_PX, PAGE_PX))


def draw_head(heads: Sequence[Values], rng: Generator) -> Values:
    """Return a head of nobody: here more of one, there more of another."""
    one, other = (heads[number][:, :: rng.choice((1, -1))] for number in rng.integers(len(heads), size=2).tolist())
    inner = np.s_[HEAD_PX // 3 : -HEAD_PX // 3, HEAD_PX // 3 : -HEAD_PX // 3]
    other = other * (one[inner].mean((0, 1)) + 1) / (other[inner].mean((0, 1)) + 1)
    share = (rng.uniform(-0.3, 0.5) + 0.3 * waves(HEAD_PX, 4, 1, rng)).clip(0, 1)
    return one + share * (other - one)


def relit(image: Values, rng: Generator) -> Values:
    """Return a square image in an uneven light of another colour."""
    grey = cv2.cvtColor(image, cv2.COLOR_RGB2GRAY)[..., None]
    tinted = (grey + rng.uniform(0.4, 1.2) * (image - grey)).clip(0, 255) / 255
    light = np.exp(0.15 * waves(len(image), 4, 1, rng) + rng.normal(rng.normal(0.05, 0.2), 0.05, 3).astype(np.float32))
    return (255 * light * tinted ** rng.lognormal(-0.1, 0.25)).clip(0, 255)


def paste(ground: Values, head: Values, middle: Values, width_px: float, rng: Generator) -> None:
    """Put a head on a ground of its size: tilted, bent, and with more or less of what was around it."""
    turn = cv2.getRotationMatrix2D((0, 0), rng.normal(0, 9), FACE_PX / width_px)[:, :2] * rng.normal(1, 0.06, 2)
    at = ((get_positions(HEAD_PX, HEAD_PX) - middle) @ turn).astype(np.float32) + 1.5 * waves(HEAD_PX, 6, 2, rng)
    away = np.hypot(at[..., :1], 0.8 * at[..., 1:]) / FACE_PX + 0.05 * waves(HEAD_PX, 8, 1, rng)
    cover = 1 - ((away - rng.uniform(0.45, 0.9)) / rng.uniform(0.1, 1.2)).clip(0, 1)
    ground += cover * (cv2.remap(head, at + HEAD_PX / 2, None, cv2.INTER_LINEAR, None, cv2.BORDER_REFLECT) - ground)


def waves(side_px: int, knots: int, planes: int, rng: Generator) -> Values:
    """Return smooth planes of about unit variance, (side_px, side_px, planes)."""
    coarse = rng.standard_normal((knots, knots, planes), np.float32)
    return np.atleast_3d(cv2.resize(coarse, (side_px, side_px), interpolation=cv2.INTER_CUBIC))
