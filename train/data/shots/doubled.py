"""Make the shots that a cascade learns from: reduced by 2 to 4, encoded, then fused and doubled as in a job."""

from typing import NamedTuple, cast

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.backends.bicubic import resize_plane
from image_core.backends.kernel.conversion import quantize_with_kernel, to_tensor_with_kernel
from image_core.bundle import Bundle
from image_core.compact.on_torch import luma_doubler
from image_core.compact.rgb import with_doubled_detail
from image_core.compact.upscaler import CompactUpscaler
from image_core.errors import RecipeError
from image_core.images import ImageArray
from image_core.kinds import COMPACT, Fusion
from image_core.models.catalogue import find_model
from image_core.models.identity import weights_digest
from image_core.storage.files import replacing
from image_core.upscalers.by_name import load_upscaler
from osediff_video.temporal import fusion
from osediff_video.temporal.neighbours import fused_shot
from train.data.shots import scenes
from train.data.shots.compression import FILTERS, Yuv420, encoded, pick, scaled, subsampled
from train.data.shots.footage import Frames, blurred
from train.data.shots.pool import ShotPool
from train.data.shots.scenes import HEIGHT, WIDTH
from train.settings.data import DataConfig

KEPT_FRAMES = 8
"""The last ones of a shot: before them the fusion has little to remember."""

FACTORS = {4.0: 0.76, 3.2: 0.1, 8 / 3: 0.06, 2.0: 0.08}

FUSION = Fusion("crisp", "low-band")
"""Every cascade is trained to start from this head."""

TEXT_EVERY = 10
"""Every tenth shot is a page of text."""


class DoubledShot(NamedTuple):
    """Hold the ground truth and the generator's input, (T, H, W, 3) RGB, and on the source's grid the motion.

    motion: optical flow to the previous frame in pixels of the ground truth, right and down, and its confidence.
    """

    high: NDArray[np.uint8]
    start: NDArray[np.uint8]
    motion: NDArray[np.float16]


class DoubledPool:
    """Make each shot when it is first needed, as `ShotPool` does. Raises RecipeError."""

    def __init__(self, data: DataConfig, held_out: bool = False) -> None:
        self.scenes, self.bundle = ShotPool(data, held_out), find_doubler(data)
        networks = f"{weights_digest(self.bundle)}-{fusion.VERSION}"
        self.folder = self.scenes.folder.with_name(f"{self.scenes.folder.name}-{networks}")
        self.loaded: CompactUpscaler | None = None

    def __getstate__(self) -> dict[str, object]:
        return vars(self) | {"loaded": None}  # a loader process loads the kernel itself

    @property
    def model(self) -> CompactUpscaler:
        self.loaded = self.loaded or cast(CompactUpscaler, load_upscaler(str(self.bundle.path), device="cpu"))
        return self.loaded

    def __getitem__(self, number: int) -> DoubledShot:
        path = self.folder / f"{number:06d}.npy"
        if not path.is_file():
            shot = self.make(np.random.default_rng((*self.scenes.seed, number)), is_text(number))
            layout = [(name, array.dtype, array.shape) for name, array in shot._asdict().items()]
            self.folder.mkdir(parents=True, exist_ok=True)
            with replacing(path) as part:
                np.save(part, np.array([tuple(shot)], layout))
        stored = np.load(path, mmap_mode="r")[0]
        return DoubledShot(*(stored[name] for name in DoubledShot._fields))

    def make(self, rng: Generator, text: bool) -> DoubledShot:
        scene = self.scenes.text_scene(rng) if text else self.scenes.scene(rng)
        high = scenes.with_events(scene, self.scenes.fonts, rng)
        factor = float(rng.choice(list(FACTORS), p=list(FACTORS.values())))
        low = scaled(subsampled(softened(high, factor, rng)), pick(FILTERS, rng), factor)
        images = scenes.to_rgb(with_full_chroma(encoded(with_noise(low, rng), rng)))
        return self.shot_of(images, scenes.to_rgb(high[-KEPT_FRAMES:]))

    def shot_of(self, images: NDArray[np.uint8], high: NDArray[np.uint8]) -> DoubledShot:
        """Compute the starts and the optical flow of degraded frames as a job does."""
        steps, factor = fused_shot(images, HEIGHT, WIDTH, FUSION)[-KEPT_FRAMES:], WIDTH / images.shape[2]
        motion = np.zeros((KEPT_FRAMES, *images.shape[1:]), np.float16)
        for field, step in zip(motion, steps, strict=True):
            if step.motion is not None:
                field[:] = np.dstack([factor * step.motion.flow.clip(-WIDTH, WIDTH), step.motion.confidence])
        return DoubledShot(high, np.stack([self.start_of(step.frame.image, step.source) for step in steps]), motion)

    def start_of(self, image: ImageArray, upsampled: ImageArray) -> ImageArray:
        low, plain = (to_tensor_with_kernel([one]) for one in (image, upsampled))
        start = with_doubled_detail(luma_doubler(self.model.doubler), low, plain, resize_plane)
        return quantize_with_kernel(start, 255)[0].numpy()


def is_text(number: int) -> bool:
    return number % TEXT_EVERY == TEXT_EVERY - 1


def find_doubler(data: DataConfig) -> Bundle:
    """Return the compact model that a recipe names. Raises RecipeError for a model of another kind."""
    bundle = find_model(data.shots.doubler)
    if bundle.config.kind != COMPACT:
        raise RecipeError(f"data.shots.doubler: {data.shots.doubler} is not a compact model, such as lite-x2")
    return bundle


def softened(frames: Frames, factor: float, rng: Generator) -> Frames:
    """Blur some shots: much video is less sharp than its size allows."""
    if rng.random() > 0.35:
        return frames
    sigma = factor * rng.uniform(0.12, 0.55)
    return blurred(frames, sigma)


def with_noise(shot: Yuv420, rng: Generator) -> Yuv420:
    """Add sensor noise to some shots. Unlike grain, it is not part of the ground truth."""
    if rng.random() > 0.25:
        return shot
    return np.rint(shot + rng.normal(0, 6 ** rng.random(), shot.shape)).clip(0, 255).astype(np.uint8)


def with_full_chroma(shot: Yuv420) -> Frames:
    height, width = shot.shape[1] * 2 // 3, shot.shape[2]
    frames = []
    for frame in shot:
        halves = frame[height:].reshape(2, height // 2, width // 2)
        chroma = [cv2.resize(plane, (width, height), interpolation=cv2.INTER_CUBIC) for plane in halves]
        frames.append(cv2.merge([frame[:height], *chroma]))
    return np.stack(frames)
