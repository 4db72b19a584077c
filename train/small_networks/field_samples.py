"""Make, store and crop the deinterlacer's training samples: aligned fields, and the true missing lines."""

from collections.abc import Iterator, Sequence
from pathlib import Path

import cv2
import numpy as np
import torch
from numpy.random import Generator

from image_core.errors import RecipeError
from image_core.kernel.binding import Floats
from image_core.storage.files import replacing
from osediff_video.flow.estimate import halve_luma
from osediff_video.media.interlace.frames import Interpolator
from osediff_video.media.interlace.learned.alignment import Aligned, align_fields, estimate_motion, list_neighbours
from train.data.shots.compression import pick
from train.data.shots.footage import Frames, draw_footage, draw_weights
from train.data.shots.scenes import FRAMES
from train.small_networks.field_shots import FORMATS, add_fast_motion, draw_shot, record_shot, stack_planes

CROP_HEIGHT, CROP_WIDTH = 48, 96
CROPS = {"luma": 8, "chroma": 1}
"""Of each plane of a field."""

SHOT_FIELDS, PART_SHOTS, CALM_SHARE = 4, 50, 0.8
PLANE_VALUES, TARGET_VALUES = 7 * CROP_HEIGHT * CROP_WIDTH, CROP_HEIGHT // 2 * CROP_WIDTH
"""A sample is one row of float16: the planes, the target and the shifts."""


def load_samples(clips: Path, photos: Path, run: Path, shots: int) -> dict[str, list[np.ndarray]]:
    """Map the samples of each network, and make those that are missing. Raises RecipeError."""
    videos = sorted(path for path in clips.glob("*") if path.suffix.lower() in (".mp4", ".mkv", ".mov", ".webm"))
    images = sorted(path for path in photos.glob("*") if path.suffix.lower() in (".jpg", ".jpeg", ".png"))
    if not videos or not images:
        raise RecipeError(f"expected videos in {clips}, and JPEG or PNG images in {photos}")
    run.mkdir(parents=True, exist_ok=True)
    samples: dict[str, list[np.ndarray]] = {name: [] for name in CROPS}
    for first in range(0, shots, PART_SHOTS):
        numbers = range(first, min(shots, first + PART_SHOTS))
        paths = {name: run / f"{name}-{first}-{numbers.stop}.npy" for name in CROPS}
        if not all(path.is_file() for path in paths.values()):
            made: list[tuple[str, Floats]] = []
            for number in numbers:
                rng = np.random.default_rng(number)
                clip = draw_footage(videos[rng.choice(len(videos), p=draw_weights(videos))], FRAMES, rng)
                shot = draw_shot(clip, images, rng)
                made += make_samples(shot if number < CALM_SHARE * shots else add_fast_motion(shot, rng), rng)
            for name, path in paths.items():
                with replacing(path) as part:
                    np.save(part, torch.from_numpy(np.stack([row for of, row in made if of == name])).half().numpy())
        for name, path in paths.items():
            samples[name] += list(np.asarray(np.load(path, mmap_mode="r")))
    return samples


def make_samples(shot: Frames, rng: Generator) -> Iterator[tuple[str, Floats]]:
    """Yield samples of a progressive shot, each with the name of its network."""
    truth, frames = record_shot(shot, pick(FORMATS, rng), rng)
    bwdif, is_swapped = Interpolator(dict(enumerate(frames))), rng.random() < 0.025  # a wrong field order
    bobs = stack_planes([one for number in range(len(frames)) for one in bwdif(number, "bff" if is_swapped else "tff")])
    guides, chances = [halve_luma(luma) for luma in bobs[0]], np.array([1, 1, *[12] * (FRAMES - 4), 1, 1])
    for field in rng.choice(FRAMES, SHOT_FIELDS, replace=False, p=chances / chances.sum()).tolist():
        others, time = list_neighbours(field, range(FRAMES)), field ^ is_swapped
        motions = [estimate_motion(guides[field], guides[other]) for other in others]
        for name, bob, true in zip(("luma", "chroma", "chroma"), bobs, truth, strict=True):
            own, *neighbours = bob[[field, *others]].astype(np.float32)
            aligned, true = align_fields(own, neighbours, motions, bool(time % 2)), true[:, :: -1 if time % 2 else 1]
            # in a still picture any change of the recorded lines, even towards the ground truth, shows as twitter
            moves = cv2.dilate(np.ptp(true[max(0, time - 2) : time + 3], axis=0), np.ones((15, 15), np.uint8))
            target = np.where(moves, true[time], (aligned.planes[1] + aligned.planes[2]) / 2)[1::2]
            yield from ((name, crop_sample(aligned, target, rng)) for _ in range(CROPS[name]))


def crop_sample(aligned: Aligned, target: Floats, rng: Generator) -> Floats:
    """Crop at random, more often where bwdif is wrong. A narrow plane is mirrored to the crop's width."""
    planes, shifts = aligned
    if target.shape[1] < CROP_WIDTH:
        planes, shifts, target = (np.concatenate([one, one[..., ::-1]], -1) for one in (planes, shifts, target))
    rows, columns = CROP_HEIGHT // 4, CROP_WIDTH // 4
    most, crops = np.subtract(shifts.shape[1:], (rows, columns)), []
    for y, x in rng.integers(-2, most + 3, (rng.integers(1, 3), 2)).clip(0, most):
        scaled = (planes, 4, 4), (target, 2, 4), (shifts, 1, 1)
        crops.append([one[..., a * y : a * (y + rows), b * x : b * (x + columns)] for one, a, b in scaled])

    def measure_error(crop: list[Floats]) -> float:
        errors = crop[0][0, 1::2] - crop[1]
        return float(np.abs(errors).sum())

    hardest = max(crops, key=measure_error)
    return np.concatenate(hardest, None)


def join_samples(samples: Sequence[np.ndarray]) -> tuple[Aligned, Floats]:
    """Return samples side by side, as one wide field and its target."""
    parts = torch.from_numpy(np.stack(samples)).float().tensor_split([PLANE_VALUES, PLANE_VALUES + TARGET_VALUES], 1)
    shapes = (7, CROP_HEIGHT, -1), (CROP_HEIGHT // 2, -1), (4, CROP_HEIGHT // 4, -1)
    planes, target, shifts = (
        part.unflatten(1, shape).movedim(0, -2).flatten(-2).numpy() for part, shape in zip(parts, shapes, strict=True)
    )
    return Aligned(planes, shifts), target
