"""Choose what is held out: whole files or scenes, so that validation sees nothing that was trained on."""

import logging
from collections.abc import Iterator, Sequence
from itertools import pairwise

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.shots.edits import is_unrelated
from train.data.clips import THUMBNAIL_SIZE, read_thumbnails
from train.data.reader import UnusableFileError, blaming, read_training_image
from train.data.tuning.pairing import Source
from train.finetune.verdict import LEAST_SAMPLES

SHARE = 0.1
MOST_SHARE = 1 / 3
"""So much is held out, and up to so much to complete a scene or a file."""

LEAST_IMAGES = 6
MOST_IMAGES = 12
LEAST_FRAMES = 20
MOST_FRAMES = 1500
"""Limits of `SHARE`. A verdict needs several samples."""

SEARCHED_FRAMES = 250
"""A scene change is sought so far on each side."""

Thumbnail = NDArray[np.float32]


def count_held_out_images(images: Sequence[Source]) -> int:
    """Return how many of the last images to hold out. Frames of one scene, which follow each other, stay together."""
    most = min(len(images) - 1, max(1, int(MOST_SHARE * len(images))))
    wanted = min(most, MOST_IMAGES, max(LEAST_IMAGES, round(SHARE * len(images))))
    least = None
    whole_scenes = None
    for seen, ((_, later), (count, earlier)) in enumerate(pairwise(reduce_images(images[::-1])), 1):
        if seen >= wanted:
            least = least or count
        if count > most or seen > 4 * MOST_IMAGES:
            break
        if seen >= min(wanted, LEAST_SAMPLES) and is_unrelated(earlier, later):
            whole_scenes = count
            if seen >= wanted:
                break
    return whole_scenes or least or most


def reduce_images(images: Sequence[Source]) -> Iterator[tuple[int, Thumbnail]]:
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
    while sum(lengths[-count:]) < LEAST_FRAMES and sum(lengths[-count - 1 :]) <= MOST_SHARE * sum(lengths):
        count += 1
    if sum(lengths[-count:]) <= MOST_SHARE * sum(lengths):
        return list(videos[-count:])
    longest = videos[int(np.argmax(lengths))]
    return [longest._replace(frames=find_middle_scenes(longest))]


def find_middle_scenes(video: Source) -> range:
    """Return frames in the middle, since a film ends in credits, extended to the nearest scene changes."""
    frames = video.frames or range(0)
    length = len(frames)
    count = min(MOST_FRAMES, max(LEAST_FRAMES, round(SHARE * length)), max(1, length // 3))
    first = frames.start + (length - count) // 2
    end = first + count
    reach = min(SEARCHED_FRAMES, int(MOST_SHARE * length) - count // 2)
    before = find_cuts(video, range(max(frames.start, first - reach), min(frames.stop, first + 1)))
    after = find_cuts(video, range(end - 1, min(frames.stop, end + reach)))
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
        thumbnails = read_thumbnails(video.high, numbers)
    return [number for number, pair in zip(numbers[1:], pairwise(thumbnails), strict=True) if is_unrelated(*pair)]
