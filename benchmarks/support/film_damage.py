"""Draw dirt and flicker on luma, (T, H, W) in limited range, and measure flicker and shake without our optical flow."""

from itertools import pairwise

import cv2
import numpy as np


def draw_dirt(frames: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Add specks, blotches, hairs and dropouts, dark and bright, about one for 10,000 pixels."""
    result, size = frames.astype(np.float32), frames.shape[:0:-1]
    for frame in result:
        for kind in rng.choice(4, rng.poisson(frame.size / 10_000), p=(0.55, 0.25, 0.12, 0.08)):
            mask, place = np.zeros(frame.shape, np.uint8), rng.integers(size)
            if kind < 2:
                axes = rng.integers(1, (4, 10)[kind], 2).tolist()
                cv2.ellipse(mask, place.tolist(), axes, rng.uniform(0, 180), 0, 360, 255, -1)
            else:
                angles = (rng.uniform(0, 6.3) + rng.normal(0, 0.4, rng.integers(4, 12)).cumsum()) * (kind == 2)
                points = place + 5 * np.stack([np.cos(angles), np.sin(angles)], 1).cumsum(0)
                cv2.polylines(mask, [points.astype(np.int32)], False, 255, 1, cv2.LINE_AA)
            cover = cv2.GaussianBlur(mask, (5, 5), rng.uniform(0.4, 1)) * np.float32(rng.uniform(0.6, 1) / 255)
            frame += cover * (rng.choice([20, 230]).item() - frame)
    return result.round().astype(np.uint8)


def draw_flicker(frames: np.ndarray, rng: np.random.Generator, is_local: bool) -> np.ndarray:
    """Give each frame a random gain and offset. is_local: the gain also differs among 3 x 3 parts of the picture."""
    gains = 1 + rng.normal(0, 0.05, (len(frames), 1, 1)) + rng.normal(0, 0.03 * is_local, (len(frames), 3, 3))
    fields = np.stack([cv2.resize(gain, frames.shape[:0:-1], interpolation=cv2.INTER_CUBIC) for gain in gains])
    return ((frames - 16.0) * fields + rng.normal(16, 1, (len(frames), 1, 1))).round().clip(0, 255).astype(np.uint8)


def measure_flicker(frames: np.ndarray, parts: int, order: int = 2) -> float:
    """Return the RMS difference over time of the mean of each of parts x parts."""
    means = [cv2.resize(one.astype(np.float32), (parts, parts), interpolation=cv2.INTER_AREA) for one in frames]
    return float(np.sqrt(np.square(np.diff(means, order, axis=0)).mean()))


def track_corners(first: np.ndarray, second: np.ndarray) -> tuple[float, ...]:
    """Return the shift right and down, the rotation in pixels at half the width, and the zoom."""
    corners, centre = cv2.goodFeaturesToTrack(first, 300, 0.005, 8), np.array(first.shape[::-1], np.float32) / 2
    moved, found, _ = cv2.calcOpticalFlowPyrLK(first, second, corners, corners.copy(), maxLevel=4)
    pairs = corners[found == 1] - centre, moved[found == 1] - centre
    (cosine, _, right), (sine, _, down) = cv2.estimateAffinePartial2D(*pairs, ransacReprojThreshold=1)[0]
    return right, down, np.arctan2(sine, cosine) * centre[0], np.hypot(sine, cosine)


def measure_jitter(frames: np.ndarray) -> float:
    """Return the RMS change of the camera's step, in pixels."""
    steps = [track_corners(*pair)[:3] for pair in pairwise(frames)]
    return float(np.sqrt(np.square(np.diff(steps, axis=0)).sum(1).mean()))
