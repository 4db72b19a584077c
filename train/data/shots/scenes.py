"""Animate still images, and add what happens in real video: grain, fades, cuts, duplicates, subtitles, bars."""

from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from train.data.contours import patch
from train.data.shots.footage import Frames, blurred
from train.data.shots.graphics import subtitle

FRAMES, HEIGHT, WIDTH = 12, 256, 320
"""Size of the ground truth of a shot."""

BLACK = np.array([16, 128, 128], np.uint8)
TO_LIMITED_YUV = np.array(
    [[0.1826, 0.6142, 0.0620, 16], [-0.1006, -0.3386, 0.4392, 128], [0.4392, -0.3989, -0.0403, 128]]
)
"""BT.709."""


def to_yuv(rgb: NDArray[np.uint8], full_range: bool = False) -> NDArray[np.uint8]:
    if full_range:
        return cv2.cvtColor(rgb, cv2.COLOR_RGB2YCrCb)[..., [0, 2, 1]].copy()
    return cv2.transform(rgb, TO_LIMITED_YUV)


def to_rgb(frames: Frames) -> NDArray[np.uint8]:
    inverse = np.linalg.inv(np.vstack([TO_LIMITED_YUV, [0, 0, 0, 1]]))[:3]
    return np.stack([cv2.transform(frame, inverse) for frame in frames])


def filmed(
    image: NDArray[np.uint8], rng: Generator, still: float = 0.12, view_px: tuple[int, int] = (WIDTH, HEIGHT)
) -> Frames:
    """Film an image with a hand-held camera. still: probability of a tripod. view_px: width and height."""
    speed = 0.0 if rng.random() < still else float(rng.choice([0.3, 0.8, 2.0, 5.0]))
    velocity, turn, zoom = rng.normal(0, speed, 2), rng.normal(0, 0.03 * speed), rng.normal(0, 0.001 * speed)
    shake = rng.normal(0, speed * rng.choice([0.0, 0.25]), (FRAMES, 2)).cumsum(0)
    size = np.array(image.shape[1::-1])
    room = np.maximum(size - view_px, 0)
    centre = size / 2 + rng.uniform(-0.4, 0.4, 2) * room
    centre = np.rint(centre)
    frames = []
    for number, time in enumerate(np.arange(FRAMES) - FRAMES // 2):
        view = cv2.getRotationMatrix2D(tuple(centre), turn * time, 1 + zoom * time)
        view[:, 2] += velocity * time + shake[number] + np.divide(view_px, 2) - centre
        channels = [
            cv2.warpAffine(plane, view, view_px, flags=flags, borderMode=cv2.BORDER_REFLECT)
            for plane, flags in zip(cv2.split(image), (cv2.INTER_LANCZOS4, *[cv2.INTER_CUBIC] * 2), strict=True)
        ]
        frames.append(cv2.merge(channels))
    return np.stack(frames)


def with_foreground(frames: Frames, other: Frames, rng: Generator) -> Frames:
    """Show another shot through a moving polygon, for occlusions and motion boundaries."""
    mask, velocity = patch(WIDTH, rng).astype(np.float32), rng.normal(0, 2.5, 2)
    shifts = [np.hstack([np.eye(2), velocity[:, None] * time]) for time in range(FRAMES)]
    covers = [cv2.warpAffine(mask, shift, (WIDTH, HEIGHT)) for shift in shifts]
    return np.stack([mixed(*parts) for parts in zip(frames, other, covers, strict=True)])


def mixed(back: NDArray[np.uint8], front: NDArray[np.uint8], cover: NDArray[np.float32]) -> NDArray[np.uint8]:
    return cv2.blendLinear(back, front, 1 - cover, cover)


def with_events(frames: Frames, fonts: Sequence[Path], rng: Generator) -> Frames:
    """Apply each effect with a small probability. May change `frames`."""
    if rng.random() < 0.12:
        frames = with_defocus(frames, rng)
    if rng.random() < 0.1:
        frames = with_grain(frames, rng)
    return with_edits(frames, fonts, rng)


def with_defocus(frames: Frames, rng: Generator) -> Frames:
    sigma = rng.uniform(0.5, 1.6)
    return blurred(frames, sigma)


def with_edits(frames: Frames, fonts: Sequence[Path], rng: Generator) -> Frames:
    """Apply the effects that leave a shot sharp and clean. May change `frames`."""
    if rng.random() < 0.06:
        frames = with_light(frames, rng)
    if rng.random() < 0.06:  # animation on twos or threes, or a converted frame rate
        hold = int(rng.integers(2, 4))
        frames = frames[np.arange(FRAMES) // hold * hold]
    if rng.random() < 0.05:  # a scene change that was not detected
        cut = rng.integers(1, FRAMES)
        frames[cut:] = frames[cut:, ::-1, ::-1].copy()
    if rng.random() < 0.05:
        bar = int(rng.integers(8, 70))
        frames[:, :bar] = frames[:, -bar:] = BLACK
    if rng.random() < 0.12:
        layer = subtitle(HEIGHT, WIDTH, fonts, rng)
        text = to_yuv(layer[..., :3].copy())
        alpha = layer[..., 3]
        cover = np.divide(alpha, 255, dtype=np.float32)
        for number in range(max(0, int(rng.integers(-FRAMES, FRAMES))), FRAMES):
            frames[number] = mixed(frames[number], text, cover)
    if rng.random() < 0.05:
        frames[..., 1:] = 128
    return frames


def with_grain(frames: Frames, rng: Generator) -> Frames:
    """Add film grain or sensor noise to luma. It is part of the ground truth: the network learns to keep it."""
    size, strength = rng.uniform(0.3, 1.2), rng.uniform(1, 6)
    for frame in frames:
        grain = cv2.GaussianBlur(rng.standard_normal((HEIGHT, WIDTH), np.float32), (0, 0), size)
        frame[..., 0] = np.rint(frame[..., 0] + grain * (strength / grain.std())).clip(0, 255)
    return frames


def with_light(frames: Frames, rng: Generator) -> Frames:
    """Darken a shot, fade it, let it flicker or put a flash into it."""
    gains = [
        np.full(FRAMES, rng.uniform(0.2, 0.5)),
        np.linspace(1, rng.uniform(0, 0.7), FRAMES),
        rng.normal(1, 0.05, FRAMES),
        np.where(np.arange(FRAMES) == rng.integers(FRAMES), rng.uniform(1.3, 2.5), 1),
    ][rng.integers(4)]
    lit = BLACK + (frames.astype(np.float32) - BLACK) * gains.astype(np.float32)[:, None, None, None]
    return np.rint(lit).clip(0, 255).astype(np.uint8)
