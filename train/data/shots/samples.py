"""Cut training samples from shots: crops that follow the motion, mirrored, transposed and recoloured."""

from collections.abc import Callable

import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F
from torch.utils.data import Dataset

from image_core.options.controls import LEAST_DENOISE
from train.data.samples import Sample
from train.data.shots.compression import Yuv420
from train.data.shots.damaged_pool import DamagedPool
from train.data.shots.fragile_pool import FragilePool
from train.data.shots.pool import Shot, ShotPool
from train.data.shots.scenes import FRAMES, HEIGHT, WIDTH
from train.settings.data import DataConfig

HELD_OUT_SHOTS = 64
ALIASED_SHARE = 0.12
"""Of samples that are halved by area and not compressed: there the neighbouring frames have most to add."""


class ShotSamples(Dataset[Sample[str]]):
    """Provide `length` samples, each a function of the seed and its number. Raises RecipeError.

    A sample lies on half the source's grid; `unpack` names its channels. low: (T + 1, 9, h, w), since the last frame
    looks ahead too; damaged shots have four more channels, their controls. high: (T, 24, h, w); with
    `data.shots.fragile` four more, the mask.
    """

    def __init__(self, data: DataConfig, seed: int, length: int) -> None:
        self.pool, self.data, self.seed, self.length = open_pool(data), data, seed, length
        self.fragile = FragilePool(data) if data.shots.fragile else None

    def __len__(self) -> int:
        return self.length

    def __getitem__(self, number: int) -> Sample[str]:
        rng = np.random.default_rng((self.seed, number))
        pool = self.fragile if self.fragile and rng.random() < self.data.shots.fragile else self.pool
        shot = pool.draw(number / self.length, rng)
        times = draw_times(self.data.frames + 1, rng)
        low, high, flow = tracked_crop(shot, times, self.data.crop_px // 4, rng)
        if shot.controls is None and shot.mask is None and rng.random() < ALIASED_SHARE:
            low = [F.avg_pool2d(plane, 2).round() for plane in high]
        if self.fragile and shot.mask is None:
            high.append(torch.zeros_like(low[0]))
        visible = rng.random(len(times)) > np.where(np.arange(len(times)) == 1, 0.45, 0.05)  # images have no next frame
        frames = augmented(low, high, flow, rng, transposes=shot.controls is None)  # tape smears along its lines
        controls = None if shot.controls is None else told(shot, misjudged(shot.controls, rng))
        return Sample(*pack(*frames, torch.from_numpy(visible), controls), "")


def open_pool(data: DataConfig, held_out: bool = False) -> ShotPool:
    return (DamagedPool if data.shots.damaged else ShotPool)(data, held_out)


def misjudged(controls: NDArray[np.float32], rng: Generator) -> NDArray[np.float32]:
    """Add errors like an estimator's, so that the network also looks at the picture."""
    errors = controls * rng.normal(0, (0.12, 0.12, 0.25, 0.12)) + rng.normal(0, (0.04, 0.04, 0.05, 0.08))
    return np.clip(controls + errors, 0, 1).astype(np.float32)


def told(shot: Shot, controls: NDArray[np.float32]) -> NDArray[np.float32]:
    """Return the controls with a `denoise` of 0 for a shot whose ground truth is grainy or soft, and for no other."""
    assert shot.controls is not None
    denoise = 0 if keeps_grain(shot.is_measurable, shot.controls[0]) else max(controls[0], LEAST_DENOISE)
    others = controls[1:]
    return np.array([denoise, *others], np.float32)


def keeps_grain(is_measurable: bool, noise: float) -> bool:
    """Return whether a shot's ground truth is grainy or soft, and its source has no further noise."""
    return not is_measurable and noise == 0


def held_out_shots(
    data: DataConfig, progress: Callable[[int, int], None] = lambda *_: None
) -> list[tuple[Tensor, Tensor]]:
    """Return low and high of whole shots of the held-out photographs and videos."""
    pool, visible = open_pool(data, held_out=True), torch.ones(FRAMES, dtype=torch.bool)
    total = min(HELD_OUT_SHOTS, data.shots.count)

    def packed(number: int) -> tuple[Tensor, Tensor]:
        progress(number, total)
        shot = pool[number]
        low, high = (tensors(*planes(frames)) for frames in (shot.low, shot.high))
        controls = None if shot.controls is None else told(shot, shot.controls)
        return pack(low, high, tensors(shot.flow)[0], visible, controls)

    return [packed(number) for number in range(total)]


def draw_times(count: int, rng: Generator) -> NDArray[np.int64]:
    """Draw consecutive frame numbers. More than a shot has run back and forth."""
    first = rng.integers(max(1, FRAMES - count + 1))
    return FRAMES - 1 - np.abs((first + np.arange(count)) % (2 * FRAMES - 2) - (FRAMES - 1))


def planes(frames: Yuv420) -> tuple[NDArray[np.uint8], NDArray[np.uint8]]:
    """Return views of luma, (T, 1, H, W), and chroma, (T, 2, H / 2, W / 2)."""
    count, height, width = len(frames), frames.shape[1] * 2 // 3, frames.shape[2]
    return frames[:, None, :height], frames[:, height:].reshape(count, 2, height // 2, width // 2)


def tensors(*arrays: NDArray[np.generic]) -> list[Tensor]:
    return [torch.from_numpy(array.astype(np.float32)) for array in arrays]


def tracked_crop(
    shot: Shot, times: NDArray[np.int64], side: int, rng: Generator
) -> tuple[list[Tensor], list[Tensor], Tensor]:
    """Return the planes of low and high, and the flow, in a square of `side` cells that moves with its content.

    A fixed crop would lose most of the previous frame in a fast pan, which a whole frame does not.
    A shot's mask is a third plane of high.
    """
    limit = np.array([WIDTH // 4 - side, HEIGHT // 4 - side])
    grid = 2 if rng.random() < 0.85 else 1  # a codec's blocks are aligned with the coarse level, unless it was cropped
    sources = (*planes(shot.low), *planes(shot.high), *([] if shot.mask is None else [shot.mask]))

    def cut(array: NDArray[np.generic], corner: NDArray[np.int64]) -> NDArray[np.generic]:
        scale = array.shape[-1] * 4 // WIDTH
        left, top = corner * scale
        return array[:, top : top + side * scale, left : left + side * scale]

    def measure_detail(corner: NDArray[np.int64]) -> float:
        crop = cut(sources[0][times[0]], corner).astype(np.int16)
        return float(np.diff(crop).std())

    candidates = rng.integers(0, limit + 1, (rng.integers(1, 3), 2))
    place = max(candidates, key=measure_detail)
    crops, corner = [], place // grid * grid
    for before, time in zip((times[0], *times), times, strict=False):
        field, sign = shot.flow[max(before, time)], int(time - before)
        place = (place - sign * cut(field, corner)[:, ::3, ::3].astype(np.float32).mean((1, 2))).clip(0, limit)
        last, corner = corner, place.astype(int) // grid * grid
        flow = sign * cut(field, corner).astype(np.float32) + (corner - last)[:, None, None]
        crops.append((*(cut(source[time], corner) for source in sources), flow))
    stacks = tensors(*map(np.stack, zip(*crops, strict=True)))
    return stacks[:2], stacks[2:-1], stacks[-1]


def augmented(
    low: list[Tensor], high: list[Tensor], flow: Tensor, rng: Generator, transposes: bool = True
) -> tuple[list[Tensor], list[Tensor], Tensor]:
    """Mirror, transpose, change the hue and invert, each by chance. All of them commute with an encoder, nearly."""
    images = [*low, *high]
    for axis, signs in ((3, [-1, 1]), (2, [1, -1])):
        if rng.random() < 0.5:
            images, flow = [image.flip(axis) for image in images], flow.flip(axis) * torch.tensor(signs).view(2, 1, 1)
    if transposes and rng.random() < 0.3:
        images, flow = [image.mT for image in images], flow.mT.flip(1)
    if rng.random() < 0.2:
        images[1::2] = [chroma.flip(1) for chroma in images[1::2]]
    if rng.random() < 0.15:
        images[1::2] = [256 - chroma for chroma in images[1::2]]
    if rng.random() < 0.08:
        images[:4:2] = [255 - luma for luma in images[:4:2]]
    return images[:2], images[2:], flow


def pack(
    low: list[Tensor], high: list[Tensor], flow: Tensor, visible: Tensor, controls: NDArray[np.float32] | None = None
) -> tuple[Tensor, Tensor]:
    """Put everything on one grid. visible: whether the frame before may look ahead to this one, (T + 1,)."""
    flags = visible.view(-1, 1, 1, 1).expand_as(flow[:, :1])
    more = [] if controls is None else [torch.tensor(controls).view(1, -1, 1, 1).expand(len(flow), -1, *flow.shape[2:])]
    packed = torch.cat([F.pixel_unshuffle(low[0], 2), low[1], flow, flags, *more], 1)
    return packed, torch.cat([F.pixel_unshuffle(plane[:-1], plane.shape[-1] // flow.shape[-1]) for plane in high], 1)


def unpack_low(low: Tensor) -> tuple[Tensor, Tensor, Tensor, Tensor]:
    """Return luma, chroma, the flow to the previous frame, and `visible` as (..., 1, 1, 1)."""
    luma, chroma, flow, visible = low[..., :9, :, :].split([4, 2, 2, 1], -3)
    return F.pixel_shuffle(luma, 2), chroma, flow, visible[..., :1, :1] > 0


def unpack_controls(low: Tensor) -> Tensor:
    """Return the controls of a batch of sequences, (B, 4); (B, 0) for shots that are not damaged."""
    return low[:, 0, 9:, 0, 0]


def unpack_high(high: Tensor) -> tuple[Tensor, Tensor]:
    """Return luma and chroma of the ground truth."""
    luma, chroma = high[..., :24, :, :].split([16, 8], -3)
    return F.pixel_shuffle(luma, 4), F.pixel_shuffle(chroma, 2)


def unpack_mask(high: Tensor) -> Tensor:
    """Return where the ground truth's luma shows fragile content."""
    return F.pixel_shuffle(high[..., 24:, :, :], 2).repeat_interleave(2, -1).repeat_interleave(2, -2) > 0
