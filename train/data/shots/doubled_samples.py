"""Cut the training samples of a cascade: short sequences from its shots, and crops of single images."""

from collections.abc import Callable
from typing import NamedTuple

import cv2
import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from torch import Tensor
from torch.utils.data import Dataset

from image_core.errors import RecipeError
from image_core.images import Region, Values, with_depth
from image_core.upscalers.arrays import upsample
from train.data.damage import KINDS
from train.data.samples import Sample
from train.data.shots.cache import DoubledShot
from train.data.shots.doubled import DoubledPool
from train.data.shots.restored import RestoredPool
from train.data.shots.stills import SINGLE_FRAME_SHARE, StillPool
from train.settings.data import DataConfig

HELD_OUT_SHOTS = 48
STILLS_PER_SHOT = 10

SHARPENED_SIGMA_PX = 1.5
SHARPENED_WINDOW = np.ones((5, 5), np.uint8)


class Crops(NamedTuple):
    """Hold the same square of consecutive frames, each array (T, H, W, 3). The images are RGB in [-1, 1]."""

    start: Values
    motion: Values
    high: Values


class DoubledSamples(Dataset[Sample[str]]):
    """Provide `length` samples, each a function of the seed and its number. Raises RecipeError.

    low: (T, 6, H, W): the upsampled start in [-1, 1], the optical flow to the previous frame, and its confidence.
    Shorter sequences are padded with zeros in front. high: the last two frames, (2, 3, H, W) in [-1, 1].
    """

    def __init__(self, data: DataConfig, seed: int, length: int, held_out: bool = False) -> None:
        for kind in data.mixture.keys() - KINDS:
            raise RecipeError(f"data.mixture: unknown degradation {kind!r}; there are {', '.join(KINDS)}")
        self.pool = (RestoredPool if data.shots.damaged else DoubledPool)(data, held_out)
        self.stills = StillPool(data, self.pool)
        self.data = data
        self.seed = seed
        self.length = length
        self.shots = min(HELD_OUT_SHOTS, data.shots.count) if held_out else data.shots.count
        self.sharpen = 0.0 if held_out else data.shots.sharpen
        self.unrestored = 0 if held_out else data.shots.unrestored

    def __len__(self) -> int:
        return self.length

    def __getitem__(self, number: int) -> Sample[str]:
        rng = np.random.default_rng((self.seed, number))
        if rng.random() < self.data.mixture.get("video", 0) * (1 - SINGLE_FRAME_SHARE):
            shot = draw_sequence(self.pool[int(rng.integers(self.shots))], self.data.frames, rng)
        else:
            shot = self.stills[int(rng.integers(STILLS_PER_SHOT * self.shots))]
        if number < self.unrestored:
            shot = shot._replace(start=np.asarray(with_depth(shot.source, np.uint16), np.uint16))
        crops = augment_crops(cut_crops(shot, self.data.crop_px, self.sharpen, rng), rng)
        low = stack_planes([crops.start, crops.motion], self.data.frames)
        return Sample(low, stack_planes([crops.high[-2:]], 2), "")


def draw_sequence(shot: DoubledShot, most_frames: int, rng: Generator) -> DoubledShot:
    """Return at least two consecutive frames, if `most_frames` allows it."""
    count = int(rng.integers(min(2, most_frames), most_frames + 1))
    first = int(rng.integers(len(shot.high) - count + 1))
    return DoubledShot._make(array[first : first + count] for array in shot)


def cut_crops(shot: DoubledShot, side: int, sharpen: float, rng: Generator) -> Crops:
    """Cut a random square from a shot. Its first frame has no predecessor."""
    height, width = shot.high.shape[1:3]
    region = draw_region(shot.high[-1], side, rng)
    start = np.stack([upsample(frame, (height, width))[region] for frame in shot.start])
    motion = np.zeros(start.shape, np.float32)
    for time in range(1, len(motion)):
        motion[time] = cv2.resize(shot.motion[time].astype(np.float32), (width, height))[region]
        motion[time, ..., 2] *= find_inside(motion[time, ..., :2])
    high = np.stack([sharpen_edges(frame[region] / np.float32(127.5) - 1, sharpen) for frame in shot.high])
    return Crops(start, motion, high)


def draw_region(image: NDArray[np.uint8], side: int, rng: Generator) -> Region:
    """Draw a square, preferring detail. It may begin at any pixel, since a job's scale may be any number."""
    corners = rng.integers(np.array(image.shape[:2]) - side + 1, size=(rng.integers(1, 3), 2))
    regions = [(slice(top, top + side), slice(left, left + side)) for top, left in corners]

    def measure_detail(region: Region) -> float:
        green = image[region][::2, ::2, 1].astype(np.int16)
        return float(np.diff(green).std())

    return max(regions, key=measure_detail)


def find_inside(flow: Values) -> NDArray[np.bool_]:
    """Return where the optical flow of a square, (H, W, 2), points into that square."""
    places = np.arange(len(flow), dtype=np.float32)
    columns = flow[..., 0] + places
    rows = flow[..., 1] + places[:, None]
    return (np.minimum(columns, rows) >= 0) & (np.maximum(columns, rows) <= len(flow) - 1)


def sharpen_edges(image: Values, amount: float) -> Values:
    """Apply an unsharp mask that stays within the range of the nearby pixels, so that edges get no halos."""
    if not amount:
        return image
    blurred = cv2.GaussianBlur(image, (0, 0), SHARPENED_SIGMA_PX)
    sharpened = cv2.addWeighted(image, 1 + amount, blurred, -amount, 0)
    darkest = cv2.erode(image, SHARPENED_WINDOW)
    brightest = cv2.dilate(image, SHARPENED_WINDOW)
    return np.asarray(cv2.min(cv2.max(sharpened, darkest), brightest), np.float32)


def augment_crops(crops: Crops, rng: Generator) -> Crops:
    """Mirror, transpose and swap red with blue, each by chance. Changes the optical flow in place."""
    for axis in (1, 2):
        if rng.random() < 0.5:
            crops = Crops(*(np.flip(frames, axis) for frames in crops))
            crops.motion[..., 2 - axis] *= -1
    if rng.random() < 0.3:
        crops = Crops(*(frames.swapaxes(1, 2) for frames in crops))
        crops = crops._replace(motion=crops.motion[..., [1, 0, 2]])
    if rng.random() < 0.2:
        crops = crops._replace(start=crops.start[..., ::-1], high=crops.high[..., ::-1])
    return crops


def stack_planes(parts: list[Values], count: int) -> Tensor:
    """Return the channels of all parts as (count, C, H, W), with frames of zeros in front."""
    frames, height, width, _ = parts[0].shape
    planes = np.zeros((count, len(parts), 3, height, width), np.float32)
    for number, part in enumerate(parts):
        planes[count - frames :, number] = part.transpose(0, 3, 1, 2)
    return torch.from_numpy(planes).flatten(1, 2)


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
