"""Make training samples: crops of good images or videos, and what a bad camera would have made of them."""

import logging
import multiprocessing
import signal
from collections import abc
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from PIL import Image
from torch import Tensor
from torch.utils.data import DataLoader, Dataset

from image_core.errors import ReadError, RecipeError
from image_core.images import to_tensor
from train.data.clips import index_video, read_frames
from train.data.drawings import drawing
from train.data.encoders import Clip
from train.data.epochs import choose_file, draw_positions, interleave
from train.data.files import Sources, caption, find_sources
from train.data.pairs import VIDEO, VIDEO_FRAMES, check_mixture, draw_kind, frames_to_take, make_pair
from train.data.reader import (
    Reader,
    UnusableFileError,
    blaming,
    check_size,
    count_frames,
    draw_first_frame,
    read_training_image,
)
from train.data.stills import still_clip
from train.settings.data import DataConfig

HOLDOUT_SEED = 2026
HELD_OUT_PX = 512
log = logging.getLogger(__name__)


class Sample[Caption: (str, tuple[str, ...])](NamedTuple):
    """Hold one sample.

    low: the low quality enlarged again, high: the truth, both (T, 3, crop, crop) in [-1, 1], T = 1 for images.

    caption: what stands in a text file beside the image or video, else nothing. A batch is one too: (B, T, 3, crop,
    crop) and a tuple of captions.
    """

    low: Tensor
    high: Tensor
    caption: Caption


class Samples(Dataset[Sample[str]]):
    """Provide item n, which depends on files, seed and n alone. Raises RecipeError when too many files are unusable."""

    def __init__(self, sources: Sources, config: DataConfig, seed: int, length: int) -> None:
        self.sources, self.config, self.seed, self.length = sources, config, seed, length
        self.reader = Reader(config)

    def __len__(self) -> int:
        return self.length

    def __getitem__(self, index: int) -> Sample[str]:
        if not 0 <= index < self.length:
            raise IndexError(f"item {index} of {self.length}")
        rng = np.random.default_rng((self.seed, index))
        kind = draw_kind(self.config, rng)
        frames, crop_px = frames_to_take(kind, self.config), self.config.crop_px
        is_drawn, position = interleave(index, self.config.drawn)
        if is_drawn:
            words, clip = "", image_clip(drawing(2 * crop_px, rng), Path("a drawing"), frames, crop_px, rng)
        else:
            path, clip = self.draw(position, frames, rng)
            words = caption(path)
        clip = np.rot90(clip, int(rng.integers(4)), (1, 2)) if self.config.turns else clip
        clip = clip[:, :, ::-1] if rng.random() < 0.5 else clip
        clip = vary_colors(clip, rng) if self.config.tones else clip
        low, high = make_pair(np.ascontiguousarray(clip), kind, self.config.codec, rng, self.config.enlarge)
        # of the neighbours that a video needs, the last: it is what the encoder predicted from the others
        return Sample(low[-self.config.frames :], high[-self.config.frames :], words)

    def draw(self, position: int, frames: int, rng: Generator) -> tuple[Path, Clip]:
        """Cut a good clip of so many frames from the file at `position` of the shuffled epochs.

        In place of one that cannot be used, a random one of the same `rng`: the same on every machine.
        """
        images, videos = self.sources
        video_share = self.config.clip_share if images and videos else float(bool(videos))
        positions = draw_positions(position, rng)

        def cut_next() -> tuple[Path, Clip]:
            from_video, own_position = interleave(next(positions), video_share)
            files = videos if from_video else images
            path = files[choose_file(own_position, len(files), self.seed)]
            return path, self.cut_clip(path, from_video, frames, rng)

        return self.reader.draw_usable(cut_next)

    def cut_clip(self, path: Path, is_video: bool, frames: int, rng: Generator) -> Clip:
        """Cut a random clip from a file. Raises UnusableFileError."""
        crop_px = self.config.crop_px
        if is_video:
            clip = video_frames(path, frames, crop_px, rng)
            return random_crop(np.stack([fit_image(frame, self.config) for frame in clip]), crop_px, rng)
        return image_clip(fit_image(self.reader.read_image(path), self.config), path, frames, crop_px, rng)


def fit_image(image: NDArray[np.uint8], config: DataConfig) -> NDArray[np.uint8]:
    """Return the image that crops are cut from: with `data.whole`, shrunk to a shorter side of `crop_px`."""
    height, width = image.shape[:2]
    scale = config.crop_px / min(height, width)
    if not config.whole or scale >= 1:
        return image
    size = (round(width * scale), round(height * scale))
    return np.asarray(Image.fromarray(image).resize(size, Image.Resampling.LANCZOS))


def image_clip(image: NDArray[np.uint8], path: Path, frames: int, crop_px: int, rng: Generator) -> Clip:
    """Cut a random crop, or more frames of it by a moving camera. Raises RecipeError for an image that is too small."""
    check_size(path, image.shape[0], image.shape[1], crop_px)
    if frames > 1:
        return still_clip(image, frames, crop_px, rng)
    return random_crop(image[None], crop_px, rng)


def video_frames(path: Path, frames: int, crop_px: int, rng: Generator) -> Clip:
    """Read neighbouring frames from anywhere in a video. Raises UnusableFileError."""
    with blaming(path):
        info = index_video(path).info
        check_size(path, info.height, info.width, crop_px)
        return read_frames(path, draw_first_frame(path, frames, rng), frames)


def read_middle_frame(path: Path) -> NDArray[np.uint8]:
    with blaming(path):
        return read_frames(path, count_frames(path) // 2, 1)[0]


def random_crop(clip: Clip, size: int, rng: Generator) -> Clip:
    top, left = (int(rng.integers(side - size + 1)) for side in clip.shape[1:3])
    return clip[:, top : top + size, left : left + size]


def vary_colors(clip: Clip, rng: Generator) -> Clip:
    """Reorder the channels of half of the clips, and squeeze each channel of a quarter into a part of its range.

    What few photographs show, and videos do: the very dark and the very bright, the all but flat, strong colours.
    """
    if rng.random() < 0.5:
        clip = clip[..., rng.permutation(3)]
    if rng.random() < 0.25:
        low, high = np.sort(rng.uniform(0, 255, (2, 3)).astype(np.float32), axis=0)
        clip = np.rint(low + clip * ((high - low) / 255)).astype(np.uint8)
    return clip


def open_samples(config: DataConfig, seed: int, length: int) -> Samples:
    """Open the samples of all but what is held out. Raises RecipeError for empty folders and lists."""
    check_mixture(config)
    return Samples(find_sources(config)[0], config, seed, length)


def held_out(config: DataConfig) -> list[tuple[Tensor, Tensor]]:
    """Return low and high of each of `held_out_samples`."""
    return [(low, high) for low, high, _ in held_out_samples(config)]


def held_out_samples(config: DataConfig) -> list[Sample[str]]:
    """Return the last `holdout` images by name (middle frames of videos, where there are no images), with captions.

    Each (3, H, W) in [-1, 1]: the middle, sides at most 512 and multiples of 8, degraded with fixed seeds: the same on
    every call. Files that cannot be used are named and left out. Raises RecipeError when none is left.
    """
    if not config.holdout:
        return []
    samples = []
    for number, (path, image) in enumerate(middles(find_sources(config)[1], config)):
        rng = np.random.default_rng((HOLDOUT_SEED, number))
        kind = draw_kind(config, rng)
        still = np.repeat(image[None], VIDEO_FRAMES if kind == VIDEO else 1, axis=0)
        low, high = make_pair(still, kind, config.codec, rng)
        samples.append(Sample(low[-1], high[-1], caption(path)))
    return samples


def training_images(config: DataConfig, most: int = 256) -> list[Tensor]:
    """Return the middle of up to `most` training images, evenly spread over all, each (3, H, W) in [-1, 1].

    For what is measured on the material before training. Raises RecipeError when none can be used.
    """
    sources = find_sources(config)[0]
    spread = Sources(*(files[:: max(1, -(-len(files) // most))] for files in sources))
    return [to_tensor([image])[0] for _, image in middles(spread, config)]


def middles(sources: Sources, config: DataConfig) -> list[tuple[Path, NDArray[np.uint8]]]:
    """Return each file with the middle of its (middle) frame. Unusable ones are named; RecipeError if all are."""
    images = []
    for path in sources.images or sources.videos:
        try:
            image = read_training_image(path) if sources.images else read_middle_frame(path)
            check_size(path, image.shape[0], image.shape[1], config.crop_px)
        except UnusableFileError as error:
            log.error("skipped: %s", error)
            last = error
            continue
        image = fit_image(image, config)
        height, width = (min(side, HELD_OUT_PX) // 8 * 8 for side in image.shape[:2])
        top, left = (image.shape[0] - height) // 2, (image.shape[1] - width) // 2
        middle = image[top : top + height, left : left + width]
        images.append((path, np.ascontiguousarray(middle)))
    if not images:
        raise RecipeError(f"none of these {len(sources.images or sources.videos)} files can be used; the last: {last}")
    return images


def training_batches(
    samples: Dataset[Sample[str]],
    batch: int,
    first_step: int,
    workers: int,
    rank: int = 0,
    world: int = 1,
    pins: bool = False,
) -> abc.Generator[Sample[tuple[str, ...]]]:
    """Yield batches from step `first_step` on, in the order of the items: a resumed run reads what it would have read.

    Step s takes `batch * world` items from number s * batch * world on; process `rank` of `world` gets its share of
    them, so what a step sees does not depend on the number of processes. Ends before a step that would lack items.
    pins: the batches go to a CUDA device.
    """
    step = batch * world
    starts = range(first_step * step + rank * batch, len(samples) // step * step, step)  # type: ignore[arg-type]
    options: dict[str, Any] = {"multiprocessing_context": "spawn", "prefetch_factor": 4} if workers else {}
    loader = DataLoader(
        samples,
        batch_sampler=(list(range(start, start + batch)) for start in starts),
        num_workers=workers,
        worker_init_fn=_prepare_worker,
        pin_memory=pins,
        **options,
    )
    try:
        with iterating(loader) as batches:
            yield from batches
    except (RecipeError, ReadError) as error:
        # a worker sends its whole traceback as words
        message = str(error).rpartition(f"{type(error).__name__}: ")[2].strip()
        raise type(error)(message) from None


@contextmanager
def iterating(loader: DataLoader[Any]) -> abc.Iterator[abc.Iterator[Any]]:
    """Yield the batches, and end the workers. They ignore SIGTERM, so Python would wait for them forever at exit."""
    earlier = set(multiprocessing.active_children())
    with ExitStack() as stack:
        try:
            batches = iter(loader)
        finally:
            for worker in set(multiprocessing.active_children()) - earlier:
                stack.callback(worker.kill)
        if loader.num_workers:
            stack.callback(batches._shutdown_workers)  # type: ignore[attr-defined]
        yield batches


@contextmanager
def explaining_killed_workers() -> abc.Iterator[None]:
    """Raise RecipeError for a loader process that has died, which torch reports wherever the program is."""
    try:
        yield
    except RuntimeError as error:
        if not str(error).startswith("DataLoader worker"):
            raise
        raise RecipeError(
            "a loader process has ended, perhaps for lack of memory; lower data.workers or data.cache_mb, and run the "
            "same command again to resume"
        ) from error


def _prepare_worker(worker: int) -> None:  # noqa: ARG001 - the loader passes the number
    cv2.setNumThreads(1)
    torch.set_num_threads(1)
    # terminals and schedulers signal the whole group; the main process still needs its workers to finish the step
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)
