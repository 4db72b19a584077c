"""Cut the training samples of a cascade from its shots: short sequences, and single degraded images."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F
from torch.utils.data import Dataset

from image_core.autoencoder import LATENT_PX
from image_core.errors import RecipeError
from image_core.images import resize_bicubic
from train.data.contours import contour_page
from train.data.damage import KINDS, MATERIALS, damage, jpeg
from train.data.pairs import draw_kind
from train.data.samples import Sample
from train.data.shots.doubled import KEPT_FRAMES, DoubledPool, DoubledShot, is_text
from train.data.shots.faces import read_faces, tiled_faces
from train.data.shots.restored import RestoredPool
from train.data.shots.scenes import HEIGHT, WIDTH
from train.data.shots.softness import defocus_pair, reachable
from train.settings.data import DataConfig

TEXT = "text"
"""The caption of a page of text."""

HELD_OUT_SHOTS = 48
MARGIN_PX = 24
"""Around the crop of a single image, so that the compact network sees no border."""

FACES, FACE_SHARE, FACE_KINDS = "faces", 0.1, ("clean", "camera", "video")
LINES, LINE_SHARE, LINE_KINDS = "lines", 0.18, ("clean", "clean", "video")

SINGLE_FRAME_SHARE = 0.25
"""Of the video samples: one frame without fusion, as at a scene change or in a screenshot."""

PHOTOGRAPHED, MAX_ZOOM = ("camera", "soft"), 1.7
"""Their ground truth is enlarged: a camera's own pixels are softer than those of the reduced training images."""

Arrays = tuple[NDArray[Any], NDArray[Any], NDArray[Any]]
"""The upsampled start, the motion and the ground truth, each (T, H, W, 3)."""

Captioned = tuple[str, Arrays]

DEFOCUSED_SHARE, DEFOCUS_PX = 0.12, (1, 3)
"""Of damaged samples, whose start and ground truth get the same blur."""

STILL_USES, STILL_PERIOD = 4, 2048
"""A single image costs as much to make as to train on, so it returns, mirrored anew, after this many samples."""


class DoubledSamples(Dataset[Sample[str]]):
    """Provide `length` samples, each a function of the seed and its number. Raises RecipeError.

    low: (T, 6, H, W): the upsampled start in [-1, 1], the optical flow to the previous frame, and its confidence.
    Shorter sequences are padded with zeros in front. high: the last two frames, (2, 3, H, W) in [-1, 1].
    caption: the kind of degradation, `TEXT`, `LINES` or `FACES`.
    """

    def __init__(self, data: DataConfig, seed: int, length: int, held_out: bool = False) -> None:
        for kind in data.mixture.keys() - KINDS:
            raise RecipeError(f"data.mixture: unknown degradation {kind!r}; there are {', '.join(KINDS)}")
        self.pool = (RestoredPool if data.shots.damaged else DoubledPool)(data, held_out)
        self.data, self.seed, self.length = data, seed, length
        self.shots = min(HELD_OUT_SHOTS, data.shots.count) if held_out else data.shots.count
        self.heads = read_faces(Path(data.folder), Path(data.shots.faces)) if data.shots.faces and not held_out else []
        self.stills: dict[int, tuple[tuple[int, int], Captioned | None]] = {}

    def __len__(self) -> int:
        return self.length

    def __getitem__(self, number: int) -> Sample[str]:
        rng, data = np.random.default_rng((self.seed, number)), self.data
        caption, arrays = self.repeated_still(number) or self.drawn_sequence(rng)
        if data.shots.damaged:
            arrays = soften_sample(arrays, caption, rng)
        start, motion, high = (torch.tensor(array).permute(0, 3, 1, 2) for array in arrays)
        start, motion, high = augment_sample(start, motion, high, rng, keeps_colors=caption == FACES)
        low = torch.cat([start / 127.5 - 1, motion], 1)
        return Sample(pad_planes(low, data.frames), pad_planes(high[-2:] / 127.5 - 1, 2), caption)

    def repeated_still(self, number: int) -> Captioned | None:
        """Return the single image of a sample, or None if the sample is a sequence."""
        key = number // (STILL_USES * STILL_PERIOD), number % STILL_PERIOD
        if key[1] not in self.stills or self.stills[key[1]][0] != key:
            self.stills[key[1]] = key, self.drawn_still(np.random.default_rng((self.seed, *key, 1)))
        return self.stills[key[1]][1]

    def drawn_still(self, rng: Generator) -> Captioned | None:
        kind, side = draw_kind(self.data, rng), self.data.crop_px + 2 * MARGIN_PX
        if self.heads and rng.random() < FACE_SHARE:
            return FACES, self.still(tiled_faces(self.heads, side, rng), str(rng.choice(FACE_KINDS)), rng)
        if rng.random() < LINE_SHARE:
            return LINES, self.still(contour_page(side, rng), str(rng.choice(LINE_KINDS)), rng)
        if kind == "video" and rng.random() > SINGLE_FRAME_SHARE:
            return None
        index = int(rng.integers(self.shots))
        return TEXT if is_text(index) else kind, self.still(make_still(self.pool[index], side, kind, rng), kind, rng)

    def drawn_sequence(self, rng: Generator) -> Captioned:
        index = int(rng.integers(self.shots))
        return TEXT if is_text(index) else "video", sequence(self.pool[index], self.data, rng)

    def still(self, high: NDArray[np.uint8], kind: str, rng: Generator) -> Arrays:
        scale = 2 if kind in MATERIALS and rng.random() < 0.12 else 4
        low = damage(high, kind, scale, rng)
        if kind == "clean" and rng.random() < 0.5:  # as images on the web
            low = jpeg(low, (60, 97), rng)
        start = self.pool.make_start(low, (len(high), high.shape[1]))
        inner = np.s_[None, MARGIN_PX:-MARGIN_PX, MARGIN_PX:-MARGIN_PX]
        return start[inner], np.zeros(high.shape, np.float32)[inner], high[inner]


def soften_sample(arrays: Arrays, caption: str, rng: Generator) -> Arrays:
    """Limit the sharpness of the ground truth, except that of text and drawings, and defocus some samples."""
    start, motion, high = arrays
    if caption not in (TEXT, LINES):
        high = reachable(start, high)
    if rng.random() < DEFOCUSED_SHARE:
        start, high = defocus_pair(start, high, float(np.exp(rng.uniform(*np.log(DEFOCUS_PX)))))
    return start, motion, high


def make_still(shot: DoubledShot, side: int, kind: str, rng: Generator) -> NDArray[np.uint8]:
    frame, zoom = shot.high[rng.integers(KEPT_FRAMES)], rng.uniform(1, MAX_ZOOM) if kind in PHOTOGRAPHED else 1
    part = np.array(frame[draw_crop(frame, round(side / zoom), 1, rng)])
    return np.asarray(resize_bicubic(part, side, side), np.uint8)


def sequence(shot: DoubledShot, data: DataConfig, rng: Generator) -> Arrays:
    """Return at least two frames, if `data.frames` allows it, of which the first has no predecessor."""
    count = int(rng.integers(min(2, data.frames), data.frames + 1))
    first = int(rng.integers(KEPT_FRAMES - count + 1))
    high, starts, motions = (array[first : first + count] for array in shot)
    crop = draw_crop(high[-1], data.crop_px, LATENT_PX, rng)
    motion = np.stack([cv2.resize(field.astype(np.float32), (WIDTH, HEIGHT))[crop] for field in motions])
    columns, rows = np.moveaxis(motion[..., :2], -1, 0) + np.indices(motion.shape[1:3], np.float32)[::-1, None]
    motion[..., 2] *= (np.minimum(columns, rows) >= 0) & (np.maximum(columns, rows) <= data.crop_px - 1)
    motion[0] = 0
    return starts[:, crop[0], crop[1]], motion, high[:, crop[0], crop[1]]


def draw_crop(image: NDArray[np.uint8], side: int, grid: int, rng: Generator) -> tuple[slice, slice]:
    """Draw a square whose corner is a multiple of `grid`, preferring detail."""
    corners = rng.integers((np.array(image.shape[:2]) - side) // grid + 1, size=(rng.integers(1, 3), 2)) * grid
    crops = [(slice(top, top + side), slice(left, left + side)) for top, left in corners]
    return max(crops, key=lambda crop: np.diff(image[crop][::2, ::2, 1].astype(np.int16)).std())


def augment_sample(
    start: Tensor, motion: Tensor, high: Tensor, rng: Generator, keeps_colors: bool
) -> tuple[Tensor, Tensor, Tensor]:
    """Mirror, transpose and swap red with blue, each by chance."""
    for axis in (2, 3):
        if rng.random() < 0.5:
            start, motion, high = start.flip(axis), motion.flip(axis), high.flip(axis)
            motion[:, 3 - axis] *= -1
    if rng.random() < 0.3:
        start, motion, high = start.mT, motion.mT[:, [1, 0, 2]], high.mT
    if rng.random() < 0.2 and not keeps_colors:
        start, high = start.flip(1), high.flip(1)
    return start, motion, high


def pad_planes(frames: Tensor, count: int) -> Tensor:
    return F.pad(frames, (0, 0, 0, 0, 0, 0, count - len(frames), 0))


def held_out_doubled(
    data: DataConfig, progress: Callable[[int, int], None] = lambda *_: None
) -> list[tuple[Tensor, Tensor]]:
    """Return low and high of samples of the held-out photographs and videos."""
    samples = DoubledSamples(data, 0, 2 * min(HELD_OUT_SHOTS, data.shots.count), held_out=True)
    pairs = []
    for number in range(len(samples)):
        progress(number, len(samples))
        pairs.append(samples[number][:2])
    return pairs
