"""Draw content that a network easily mistakes for damage. Each `with_` function returns the frames and a mask of it."""

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from train.data.shots.footage import Frames
from train.data.shots.scenes import FRAMES, HEIGHT, WIDTH, mixed, to_yuv

Mask = NDArray[np.bool_]
"""(T, H, W)."""

SIZE = np.array([WIDTH, HEIGHT])
BAYER = (np.array([[0, 8, 2, 10], [12, 4, 14, 6], [3, 11, 1, 9], [15, 7, 13, 5]]) + 0.5) / 16


def with_objects(frames: Frames, rng: Generator) -> tuple[Frames, Mask]:
    """Add coloured balls, sticks and changing digits, some with the luma of what they cover."""
    frames, mask = frames.copy(), np.zeros(frames.shape[:3], bool)
    for colour in draw_colours(6, rng):
        covers = np.zeros(frames.shape[:3], np.uint8)
        for _ in range(rng.integers(1, 5)):
            draw_object(covers, rng)
        luma_share, opacity = rng.choice([0, 0.3, 1]), rng.choice([1, rng.uniform(0.3, 1)])
        front = np.full_like(frames[0], colour)
        for frame, cover in zip(frames, covers, strict=True):
            front[..., 0] = luma_share * float(colour[0]) + (1 - luma_share) * cv2.blur(frame[..., 0], (15, 15))
            frame[:] = mixed(frame, front, cover * np.float32(opacity / 255))
        mask |= covers > 0
    return frames, mask | np.roll(mask, 1, 0)  # where an object was, its ghost is


def draw_object(covers: NDArray[np.uint8], rng: Generator) -> None:
    place, velocity = rng.random(2) * SIZE, rng.normal(0, rng.choice([3, 10, 20]), 2)
    width, length = round(5 * 6 ** rng.random()), rng.normal(0, rng.choice([0, 15]), 2)
    is_clock, hold, numbers = rng.random() < 0.25, rng.integers(1, 6), rng.integers(100, 140, FRAMES)
    for time, cover in enumerate(covers):
        if is_clock:
            text, corner = str(numbers[time // hold]), place.astype(int).tolist()
            cv2.putText(cover, text, corner, cv2.FONT_HERSHEY_SIMPLEX, 0.6 + width / 25, (255,), 2 + width // 7)
        else:
            draw_lines(cover, ((place + time * velocity) % SIZE)[None], length, 255, width)


def draw_lines(
    cover: NDArray[np.uint8], starts: NDArray[np.float64], lengths: NDArray[np.float64], value: int, width: int
) -> None:
    lines = np.rint(16 * np.stack([starts, starts + lengths], 1)).astype(np.int32)
    cv2.polylines(cover, list(lines), False, (value,), width, cv2.LINE_AA, 4)


def draw_colours(count: int, rng: Generator) -> NDArray[np.uint8]:
    """Return YUV colours, most of them saturated."""
    return to_yuv((255 * rng.beta(0.5, 0.6, (1, count, 3))).astype(np.uint8))[0]


def with_rain(frames: Frames, rng: Generator) -> tuple[Frames, Mask]:
    """Add translucent streaks, or flakes, that are too fast for the optical flow."""
    if rng.random() < 0.4:
        frames = faded(frames, rng.uniform(0, 0.5), rng)
    count, opacity, angle = int(30 * 6 ** rng.random()), 0.15 * 3.5 ** rng.random(), rng.normal(0, 0.35)
    direction, length = np.array([np.sin(angle), np.cos(angle)]), rng.triangular(2, 22, 50)
    lengths = length * rng.uniform(0.6, 1.4, (count, 1)) * rng.normal(direction, 0.05, (count, 2))
    places, speeds = rng.random((count, 2)) * SIZE, lengths * rng.uniform(1, 5) + 6 * direction
    covers, sigma = np.zeros(frames.shape[:3], np.uint8), rng.uniform(0.4, 1.1)
    for time, cover in enumerate(covers):
        starts = (places + time * speeds) % SIZE
        for part, (value, width) in enumerate(((255, 1), (170, 1), (170, 2))):
            draw_lines(cover, starts[part::3], lengths[part::3], value, width)
    water = np.full_like(frames[0], (235 if frames[..., 0].mean() < 170 else 60, 128, 128))
    soft = [cv2.GaussianBlur(cover * np.float32(opacity / 255), (0, 0), sigma) for cover in covers]
    return np.stack([mixed(frame, water, cover) for frame, cover in zip(frames, soft, strict=True)]), covers > 40


def with_points(frames: Frames, rng: Generator) -> tuple[Frames, Mask]:
    """Turn the first frame into a sky or a wall with faint points, still or drifting."""
    count, sigma, points = int(60 * 5 ** rng.random()), rng.uniform(0.8, 2), np.zeros((HEIGHT, WIDTH), np.float32)
    peaks = 14 * 2.5 ** rng.random() * 2 ** rng.random(count) * 1.4 / sigma
    points[rng.integers(HEIGHT, size=count), rng.integers(WIDTH, size=count)] = 2 * np.pi * sigma**2 * peaks
    points = cv2.GaussianBlur(points, (0, 0), sigma)
    image = np.dstack([faded(frames[:1], rng.choice([0, rng.uniform(0, 0.3)]), rng)[0], points])
    image[..., 0] += points if image[..., 0].mean() < 130 else -points
    velocity = rng.normal(0, rng.choice([0, 0, 0.3, 1.5]), (2, 1))
    views = [np.hstack([np.eye(2), velocity * time]) for time in range(FRAMES)]
    moved = np.stack(
        [cv2.warpAffine(image, view, (WIDTH, HEIGHT), None, cv2.INTER_CUBIC, cv2.BORDER_REFLECT) for view in views]
    )
    colour, brightness = moved[..., :3], moved[..., 3]
    return np.rint(colour).clip(0, 255).astype(np.uint8), brightness > 3


def faded(frames: Frames, contrast: float, rng: Generator) -> Frames:
    colour = np.array([22 * 9 ** rng.random() ** 1.5, *rng.normal(128, 8, 2)], np.float32)
    return np.rint(colour + np.float32(contrast) * (frames - colour)).clip(0, 255).astype(np.uint8)


def with_slats(frames: Frames, rng: Generator) -> tuple[Frames, Mask]:
    """Add swaying panels of parallel slats, with periods from two source pixels up."""
    frames, mask = frames.copy(), np.zeros(frames.shape[:3], bool)
    sway = rng.normal(rng.normal(0, 1, 2), 1, (FRAMES, 2)).cumsum(0) * rng.choice([0.02, 0.1, 0.3, 1])
    for _ in range(5):
        rows, columns = draw_box(rng, 2)
        y, x = np.mgrid[rows, columns].astype(np.float32)
        angle = rng.choice([0, np.pi / 2, rng.uniform(0, np.pi)], p=[0.65, 0.15, 0.2]) + rng.normal(0, 0.03)
        period, perspective = 4 * 3 ** rng.random() ** 1.5, 1 + rng.normal(0, 3e-4) * x
        mean, contrast, overtone, shift = rng.uniform(60, 180), 8 * 7 ** rng.random(), *rng.uniform(0, (0.4, 6))
        texture = rng.uniform(0, 0.15) * (frames[0, rows, columns, 0] - 128.0)
        for frame, (right, down) in zip(frames, sway, strict=True):
            phase = 2 * np.pi / period * perspective * ((x + right) * np.sin(angle) + (y + down) * np.cos(angle))
            wave = np.sin(phase) + overtone * np.sin(2 * phase + shift)
            frame[rows, columns, 0] = np.rint(mean + texture + contrast * wave).clip(0, 255)
        frames[:, rows, columns, 1:], mask[:, rows, columns] = rng.normal(128, 6, 2), True
    return frames, mask


def with_pixel_art(frames: Frames, rng: Generator) -> tuple[Frames, Mask]:
    """Add boxes of dither and tiles that lie on the source's grid, and scroll by its whole pixels."""
    art = np.zeros((FRAMES, HEIGHT // 2, WIDTH // 2, 4), np.uint8)
    if rng.random() < 0.4:
        art[:] = (*draw_colours(1, rng)[0], 1)
    for _ in range(rng.integers(4, 9)):
        box, layer = draw_box(rng, 1), np.zeros_like(art[0])
        pattern = draw_pattern(frames[0, ::2, ::2], rng)
        layer[box] = np.dstack([pattern, np.ones_like(pattern[..., 0])])[box]
        velocity = rng.choice([-3, -2, -1, -0.5, 0.5, 1, 2, 3], 2) * (rng.random(2) < (0.25, 0.6))
        for time, frame in enumerate(art):
            moved = np.roll(layer, (time * velocity).astype(int), (0, 1))
            np.copyto(frame, moved, where=moved[..., 3:] > 0)
    art = art.repeat(2, 1).repeat(2, 2)
    colour, alpha = art[..., :3], art[..., 3:]
    return np.where(alpha, colour, frames), art[..., 3] > 0


def draw_pattern(image: NDArray[np.uint8], rng: Generator) -> NDArray[np.uint8]:
    """Return a checkerboard, a dithered gradient, the image with ordered dither, or a repeated tile."""
    colours = draw_colours(4, rng).astype(np.float32)
    colours += rng.uniform(0, 0.8) * (colours.mean(0) - colours)
    if rng.random() < 0.3:
        colours[:, 1:] = 128
    y, x = np.indices(image.shape[:2]) // rng.choice([1, 2, 3], p=[0.8, 0.15, 0.05])
    match rng.choice(4, p=[0.4, 0.15, 0.1, 0.35]):
        case 0:
            pattern = colours[(x + y) % 2]
        case 1:
            ramp = 0.5 + 0.5 * np.sin(rng.normal(0, 0.03) * x + rng.normal(0, 0.03) * y)
            pattern = colours[(ramp > BAYER[y % 4, x % 4]).astype(int)]
        case 2:
            step = rng.uniform(16, 80)
            levels = image[..., 0] / step + BAYER[y % 4, x % 4]
            dithered = step * np.floor(levels)
            pattern = np.dstack([dithered, image[..., 1:]])
        case _:
            side, run = rng.choice([4, 8, 8, 16]), rng.choice([1, 1, 2, 4], 2)
            pattern = colours[rng.integers(4, size=(side, side))[y % side // run[0], x % side // run[1]]]
    return np.rint(pattern).clip(0, 255).astype(np.uint8)


def draw_box(rng: Generator, scale: int) -> tuple[slice, slice]:
    """Return rows and columns, at `scale` times the source's size."""
    size = rng.integers(20, 80, 2) * scale
    left, top = rng.integers(SIZE // 2 * scale - size + 1)
    return slice(top, top + size[1]), slice(left, left + size[0])
