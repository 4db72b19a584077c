"""Choose what is held out: whole files or scenes, so that validation sees nothing that was trained on."""

import logging
from collections.abc import Iterator, Sequence
from itertools import pairwise

import cv2
import numpy as np
from av.video.frame import VideoFrame
from numpy.typing import NDArray

from osediff_video.shots.edits import is_unrelated
from train.data.clips import index_video, read_converted
from train.data.reader import UnusableFileError, blaming, read_training_image
from train.data.tuning.sources import Source

SHARE = 0.1
MOST_SHARE = 1 / 3
"""So much is held out, and up to so much to complete a scene or a file."""

MOST_IMAGES = 12
LEAST_FRAMES = 8
MOST_FRAMES = 1500
"""Limits of `SHARE`."""

SEARCHED_FRAMES = 250
"""A scene change is sought so far on each side."""

THUMBNAIL_SIZE = 128, 72

Thumbnail = NDArray[np.float32]


def count_held_out_images(images: Sequence[Source]) -> int:
    """Return how many of the last images to hold out. Frames of one scene, which follow each other, stay together."""
    most = min(len(images) - 1, max(1, int(MOST_SHARE * len(images))))
    wanted = min(MOST_IMAGES, max(1, round(SHARE * len(images))))
    least = None
    for seen, ((_, later), (count, earlier)) in enumerate(pairwise(read_thumbnails(images[::-1])), 1):
        if seen < wanted:
            continue
        least = least or count
        if count > most or seen > 4 * MOST_IMAGES:
            break
        if is_unrelated(earlier, later):
            return count
    return least or most


def read_thumbnails(images: Sequence[Source]) -> Iterator[tuple[int, Thumbnail]]:
    """Yield the readable images with their numbers. Training names the others."""
    for number, source in enumerate(images):
        try:
            luma = cv2.cvtColor(read_training_image(source.high), cv2.COLOR_RGB2GRAY)
        except UnusableFileError:
            continue
        yield number, cv2.resize(luma, THUMBNAIL_SIZE, interpolation=cv2.INTER_AREA).astype(np.float32)


def choose_held_out_frames(videos: Sequence[Source]) -> list[Source]:
    """Return the last videos if they are a small part of all, else scenes from the middle of the longest."""
    lengths = [len(video.frames or ()) for video in videos]
    count = max(1, round(SHARE * len(videos)))
    if sum(lengths[-count:]) <= MOST_SHARE * sum(lengths):
        return list(videos[-count:])
    longest = videos[int(np.argmax(lengths))]
    return [longest._replace(frames=find_middle_scenes(longest, max(lengths)))]


def find_middle_scenes(video: Source, length: int) -> range:
    """Return frames in the middle, since a film ends in credits, extended to the nearest scene changes."""
    count = min(MOST_FRAMES, max(LEAST_FRAMES, round(SHARE * length)), max(1, length // 3))
    first = (length - count) // 2
    end = first + count
    reach = min(SEARCHED_FRAMES, int(MOST_SHARE * length) - count // 2)
    before = find_cuts(video, range(max(0, first - reach), min(length, first + 1)))
    after = find_cuts(video, range(end - 1, min(length, end + reach)))
    if not (before and after) and count < 2 * SEARCHED_FRAMES:
        logging.getLogger(__name__).error(
            "note: the held-out frames of %s share a scene with others, so the gain on new material may be smaller",
            video.high,
        )
    return range(max(before, default=first), min(after, default=end))


def find_cuts(video: Source, numbers: range) -> list[int]:
    """Return those of the frames that begin a scene."""
    if len(numbers) < 2:
        return []
    with blaming(video.high):
        thumbnails = read_converted(index_video(video.high), numbers, make_thumbnail)
    return [number for number, pair in zip(numbers[1:], pairwise(thumbnails), strict=True) if is_unrelated(*pair)]


def make_thumbnail(frame: VideoFrame) -> Thumbnail:
    width, height = THUMBNAIL_SIZE
    return frame.to_ndarray(width=width, height=height, format="gray", interpolation="AREA").astype(np.float32)
