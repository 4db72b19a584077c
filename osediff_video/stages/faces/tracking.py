"""Follow faces through a scene, smooth their landmarks, and fade their weights in and out."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import count
from typing import NamedTuple

import numpy as np

from image_core.images import ImageArray
from osediff_video.flow.windows import slide_frames
from osediff_video.stages.faces.alignment import Face
from osediff_video.types import Frame

FADE_FRAMES = 4
SMOOTHING_FRAMES = 1.5
"""More would let the landmarks lag behind a moving head."""

MAX_STEP = 0.8
"""A face's landmarks move by at most this in a frame, in eye distances."""


class Tracked(NamedTuple):
    """Hold a frame, its picture in 8 bits, and its faces by the number of their track."""

    frame: Frame
    image: ImageArray
    faces: Mapping[int, Face]


def link_faces(frames: Iterable[Tracked]) -> Iterator[Tracked]:
    """Give each face the number of the nearest one in the previous frame, or a new number."""
    numbers = count()
    previous: dict[int, Face] = {}
    for tracked in frames:
        faces = {}
        for face in tracked.faces.values():
            number = find_track(face, previous)
            if number is None:
                number = next(numbers)
            previous.pop(number, None)
            faces[number] = face
        previous = dict(faces)
        yield tracked._replace(faces=faces)


def find_track(face: Face, previous: Mapping[int, Face]) -> int | None:
    if not previous:
        return None
    steps = np.abs(np.array([one.landmarks for one in previous.values()]) - face.landmarks).mean(1)
    return list(previous)[steps.argmin()] if steps.min() < MAX_STEP * face.eye_distance else None


def smooth_tracks(frames: Iterator[Tracked]) -> Iterator[Tracked]:
    """Yield each frame with the smoothed faces that have any weight."""
    measured = ((tracked, tracked.faces) for tracked in frames)
    for tracked, window in slide_frames(measured, FADE_FRAMES, FADE_FRAMES):
        faces = {number: smooth_face(window, number) for number in tracked.faces}
        yield tracked._replace(faces={number: face for number, face in faces.items() if face.weight})


def smooth_face(window: Mapping[int, Mapping[int, Face]], number: int) -> Face:
    """Return a track's face in frame 0 of a window. A track fades where it ends, but not at the ends of the scene."""
    seen = {offset: faces[number] for offset, faces in window.items() if number in faces}
    nearest_gap = min((abs(offset) for offset in window if offset not in seen), default=FADE_FRAMES + 1)
    weight = np.mean([face.weight for face in seen.values()]) * nearest_gap / (FADE_FRAMES + 1)
    offsets = [offset for offset in seen if -offset in seen]  # a one-sided mean would lag
    shares = np.exp(-0.5 * np.square(np.array(offsets) / SMOOTHING_FRAMES))
    landmarks = np.average(np.stack([seen[offset].landmarks for offset in offsets]), 0, shares)
    return replace(seen[0], landmarks=landmarks, weight=float(weight))
