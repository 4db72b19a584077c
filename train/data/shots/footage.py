"""Cut shots from training videos, at a size where their own compression no longer shows."""

import csv
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import av
import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.errors import RecipeError
from image_core.storage.text import read_text
from train.data.clips import index_video, read_converted
from train.data.reader import blaming, count_frames, draw_first_frame

Frames = NDArray[np.uint8]
"""(T, H, W, 3) YUV 4:4:4."""

MIN_FRAMES = 2
MAX_SHORT_SIDE = 720


def draw_weights(videos: Sequence[Path]) -> NDArray[np.float64]:
    """Return the probability of each video, so that a source with many videos does not prevail.

    Sources are read from the columns `file` and `source` of a clips.csv beside the videos, if there is one.
    """
    sources: dict[Path, str] = {}
    for table in {video.with_name("clips.csv") for video in videos}:
        if table.is_file():
            sources |= read_sources(table)
    names = [sources.get(video, str(video)) for video in videos]
    counts = Counter(names)
    weights = np.array([counts[name] ** -0.4 for name in names])
    return weights / weights.sum()


def read_sources(table: Path) -> dict[Path, str]:
    """Return the source of each video that a clips.csv names. Raises RecipeError."""
    try:
        rows = csv.DictReader(read_text(table).splitlines())
        return {table.with_name(row["file"]): row["source"] for row in rows}
    except (OSError, ValueError) as error:
        raise RecipeError(f"{table}: cannot read this table of videos ({error})") from error
    except KeyError as error:
        raise RecipeError(f"{table}: expected the columns file and source") from error


def draw_footage(video: Path, count: int, rng: Generator) -> Frames:
    """Return `count` frames from anywhere in a video, at half its size or less. Raises UnusableFileError.

    The last frame of a shorter video is repeated.
    """
    stride = 2 if rng.random() < 0.15 else 1
    span = min(stride * (count - 1) + 1, max(MIN_FRAMES, count_frames(video)))
    first = draw_first_frame(video, span, rng)
    with blaming(video):
        frames = read_converted(index_video(video), range(first, first + span, stride), reduce_frame)
    return np.stack(frames + frames[-1:] * (count - len(frames)))


def reduce_frame(frame: av.VideoFrame) -> NDArray[np.uint8]:
    scale = min(0.5, MAX_SHORT_SIDE / min(frame.width, frame.height))
    width = round(frame.width * scale)
    height = round(frame.height * scale)
    return cv2.merge(list(frame.to_ndarray(width=width, height=height, format="yuv444p", interpolation="LANCZOS")))


def cut_shot(frames: Frames, height: int, width: int, rng: Generator, zoom: float = 0.0) -> Frames:
    """Return `height` x `width` of footage from a random place, preferring detail.

    zoom: by how much they are reduced, as far as the video allows; 0 is by chance.
    """
    zoom = zoom or rng.choice([1.0, rng.uniform(1.0, 1.6), rng.uniform(0.6, 1.0)], p=[0.45, 0.35, 0.2])
    zoom = min(zoom, frames.shape[1] / height, frames.shape[2] / width)
    rows, columns = int(height * zoom), int(width * zoom)
    places = [(rng.integers(frames.shape[1] - rows + 1), rng.integers(frames.shape[2] - columns + 1)) for _ in range(2)]
    crops = [frames[:, top : top + rows, left : left + columns] for top, left in places]
    crop = max(crops, key=lambda part: cv2.Laplacian(np.ascontiguousarray(part[0, ..., 0]), cv2.CV_16S).std())
    return np.stack([resized(frame, height, width) for frame in crop])


def resized(image: NDArray[np.uint8], height: int, width: int) -> NDArray[np.uint8]:
    """Resize an image of three channels with FFmpeg's Lanczos, which filters when it reduces."""
    if image.shape[:2] == (height, width):
        return np.array(image)
    frame = av.VideoFrame.from_ndarray(np.stack(cv2.split(np.ascontiguousarray(image))), "yuv444p")
    return cv2.merge(list(frame.to_ndarray(width=width, height=height, interpolation="LANCZOS")))


def blurred(frames: Frames, sigma: float) -> Frames:
    return np.stack([cv2.GaussianBlur(frame, (0, 0), sigma) for frame in frames])
