"""Decode training videos once, at a size where their own compression no longer shows, and cut shots from them."""

import csv
from collections import Counter
from collections.abc import Sequence
from itertools import islice
from pathlib import Path

import av
import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.errors import RecipeError
from image_core.storage.files import replacing

Frames = NDArray[np.uint8]
"""(T, H, W, 3) YUV 4:4:4."""

MAX_FRAMES, MAX_SHORT_SIDE = 72, 720
UNSAFE_TAIL = 4  # a video that was cut without encoding may lack frames between its last ones


def draw_weights(videos: Sequence[Path]) -> NDArray[np.float64]:
    """Return the probability of each video, so that a source with many videos does not prevail.

    Sources are read from the columns `file` and `source` of a clips.csv beside the videos, if there is one.
    """
    sources: dict[Path, str] = {}
    for table in {video.with_name("clips.csv") for video in videos}:
        if table.is_file():
            with table.open(encoding="utf-8-sig", newline="") as file:
                sources |= {table.with_name(row["file"]): row["source"] for row in csv.DictReader(file)}
    names = [sources.get(video, str(video)) for video in videos]
    counts = Counter(names)
    weights = np.array([counts[name] ** -0.4 for name in names])
    return weights / weights.sum()


def reduced(video: Path, cache: Path) -> Frames:
    """Return the first frames of a video at half its size or less, mapped from the folder `cache`."""
    path = cache / f"{video.stem}-{video.stat().st_size}.npy"
    if not path.is_file():
        frames = decode_reduced(video)
        cache.mkdir(parents=True, exist_ok=True)
        with replacing(path) as part:
            np.save(part, frames)
    return np.load(path, mmap_mode="r")


def decode_reduced(video: Path) -> Frames:
    """Decode the first frames of a video at half its size or less. Raises RecipeError."""
    try:
        with av.open(str(video)) as container:
            stream = container.streams.video[0]
            stream.codec_context.thread_count = 1
            scale = min(0.5, MAX_SHORT_SIDE / min(stream.width, stream.height))
            width, height = round(stream.width * scale), round(stream.height * scale)
            planes = [
                frame.to_ndarray(width=width, height=height, format="yuv444p", interpolation="LANCZOS")
                for frame in islice(container.decode(stream), MAX_FRAMES + UNSAFE_TAIL)
            ]
    except (av.FFmpegError, IndexError) as error:
        raise RecipeError(f"{video}: cannot be decoded ({error}); remove it from data.clips") from error
    if len(planes) <= UNSAFE_TAIL:
        raise RecipeError(f"{video}: has only {len(planes)} frames; remove it from data.clips")
    return np.stack([cv2.merge(list(frame)) for frame in planes[:-UNSAFE_TAIL]])


def cut_shot(frames: Frames, count: int, height: int, width: int, rng: Generator, zoom: float = 0.0) -> Frames:
    """Return `count` frames of `height` x `width` from a random time and place, preferring detail.

    zoom: by how much they are reduced, as far as the video allows; 0 is by chance.
    """
    stride = 2 if rng.random() < 0.15 else 1
    first = rng.integers(max(1, len(frames) - stride * (count - 1)))
    times = np.minimum(first + stride * np.arange(count), len(frames) - 1)
    zoom = zoom or rng.choice([1.0, rng.uniform(1.0, 1.6), rng.uniform(0.6, 1.0)], p=[0.45, 0.35, 0.2])
    zoom = min(zoom, frames.shape[1] / height, frames.shape[2] / width)
    rows, columns = int(height * zoom), int(width * zoom)
    places = [(rng.integers(frames.shape[1] - rows + 1), rng.integers(frames.shape[2] - columns + 1)) for _ in range(2)]
    crops = [frames[:, top : top + rows, left : left + columns] for top, left in places]
    crop = max(crops, key=lambda part: cv2.Laplacian(np.ascontiguousarray(part[first, ..., 0]), cv2.CV_16S).std())
    return np.stack([resized(crop[time], height, width) for time in times])


def resized(image: NDArray[np.uint8], height: int, width: int) -> NDArray[np.uint8]:
    """Resize an image of three channels with FFmpeg's Lanczos, which filters when it reduces."""
    if image.shape[:2] == (height, width):
        return np.array(image)
    frame = av.VideoFrame.from_ndarray(np.stack(cv2.split(np.ascontiguousarray(image))), "yuv444p")
    return cv2.merge(list(frame.to_ndarray(width=width, height=height, interpolation="LANCZOS")))


def blurred(frames: Frames, sigma: float) -> Frames:
    return np.stack([cv2.GaussianBlur(frame, (0, 0), sigma) for frame in frames])
