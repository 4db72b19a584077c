"""Make the samples for frame interpolation: three frames of a clip, with shapes, fences and overlays drawn on them.

The training clips hold few people and little sport, so jointed shapes stand in for limbs and balls.
"""

from collections.abc import Sequence
from itertools import islice
from pathlib import Path

import av
import cv2
import numpy as np
from numpy.random import Generator

from image_core.errors import RecipeError
from image_core.storage.files import replacing
from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import get_positions
from osediff_video.stages.interpolation.candidates import (
    extract_candidate_features,
    find_ends,
    list_candidates,
    measure_disagreement,
)
from osediff_video.stages.interpolation.flows import analyse_pair, estimate_background
from osediff_video.stages.interpolation.grids import (
    Array,
    compare_pixels,
    compute_l1_norm,
    displace_grid,
    double_image,
    halve_image,
    sample_image,
)
from train.data.reader import UNSAFE_TAIL

HEIGHT, WIDTH = 192, 320
FRAMES, SHORT_SIDE, LONGEST_GAP = 48, 360, 6
SPRITE_PX = 160


def decode_frames(video: Path, cache: Path) -> Array:
    """Return the first frames of a video, reduced, as YUV (T, H, W, 3). Raises RecipeError."""
    path = cache / f"{video.stem}-{video.stat().st_size}.npy"
    if not path.is_file():
        try:
            with av.open(str(video)) as container:
                stream = container.streams.video[0]
                stream.codec_context.thread_count = 1
                scale = SHORT_SIDE / min(stream.codec_context.width, stream.codec_context.height)
                width, height = round(stream.codec_context.width * scale), round(stream.codec_context.height * scale)
                frames = [
                    cv2.merge(list(frame.to_ndarray(width=width, height=height, format="yuv444p")))
                    for frame in islice(container.decode(stream), FRAMES)
                ][:-UNSAFE_TAIL]
        except (av.FFmpegError, IndexError) as error:
            raise RecipeError(f"{video}: cannot be decoded ({error})") from error
        if len(frames) <= LONGEST_GAP:
            raise RecipeError(f"{video}: expected more than {LONGEST_GAP + UNSAFE_TAIL} frames")
        with replacing(path) as part:
            np.save(part, np.stack(frames))
    return np.load(path, mmap_mode="r")


def sample(clip: Array, clips: Sequence[Array], rng: Generator, is_busy: bool) -> dict[str, Array]:
    """Return the networks' inputs and the true picture.

    greys: luma with random shares of chroma, so that one plane teaches about all three. errors: of each candidate, in
    8-bit code values. importance: of each cell in the loss; the eye misses a ball more than its area says.
    """
    frames, time, marks = triplet(clip, clips, rng, is_busy)
    first, truth, second = ([y, halve_image(u), halve_image(v)] for y, u, v in map(cv2.split, frames))
    pair, errors = analyse_pair(first, second), []
    motions, wanted = list_candidates(pair, time), cv2.merge([halve_image(truth[0]), truth[1], truth[2], truth[2]])
    for motion in motions:
        moved = map(sample_image, pair[:2], find_ends(double_image(motion), time, 2))
        a, b = (halve_image(compare_pixels(picture, wanted).astype(np.float32)) for picture in moved)
        errors.append(0.15 * (a + b) + 0.7 * np.minimum(a, b))  # one side may be hidden
    units, importance = measure_disagreement(motions), 1 + halve_image(halve_image(marks))
    shares = rng.normal(0, 0.8, 2)
    to_grey = np.array([[1, *shares, -128 * shares.sum()]])
    return {
        "time": np.array(time, np.float32),
        "greys": np.stack([cv2.transform(frames[number], to_grey) for number in (0, 2, 1)]),
        "first": pair.first,
        "second": pair.second,
        "still": pair.still,
        "importance": importance[..., None].astype(np.float16),
        "interest": units + 6 * importance,
        "features": extract_candidate_features(pair, motions, time).astype(np.float16),
        "motions": np.dstack(list(motions)).astype(np.float16),
        "units": units[..., None].astype(np.float16),
        "errors": np.dstack(errors).astype(np.float16),
    }


def triplet(clip: Array, clips: Sequence[Array], rng: Generator, is_busy: bool) -> tuple[list[Array], float, Array]:
    """Return three pictures, the time of the middle one from 0 to 1, and marks on its small objects and overlays.

    is_busy: many small figures over a still.
    """
    gap = int(rng.choice([2, 2, 2, 3, 4, 5, LONGEST_GAP]))
    start, step = int(rng.integers(len(clip) - gap)), int(rng.integers(1, gap))
    time = step / gap
    real = None if is_busy else remove_shake(film_frames([clip[start + i] for i in (0, step, gap)], time, rng), time)
    frames = real or film_frames(
        draw_fence(clip[start], time, rng) if rng.random() < 0.25 else [clip[start]] * 3, time, rng
    )
    for _ in range(rng.choice([0, 0, 0, 1, 2]) if real else rng.integers(1, 4) + 2 * is_busy):
        draw_figure(frames, time, clips, rng, (0.25, 0.7) if is_busy else (0.4, 1.2))
    if rng.random() < (0.15 if real else 0.4):
        draw_hand(frames, time, clips, rng)
    plain = frames[1].copy()
    for _ in range(rng.choice([0, 0, 0, 1, 2, 5])):
        draw_small_object(frames, time, clips, rng)
    if rng.random() < 0.2:
        draw_overlay(frames, rng)
    marks = np.float32(2) * (cv2.absdiff(plain, frames[1]).max(2) > 8)
    frames = degrade_frames(frames, rng)
    return (frames, time, marks) if rng.random() < 0.5 else (frames[::-1], 1 - time, marks)


def film_frames(frames: Sequence[Array], time: float, rng: Generator) -> list[Array]:
    """Crop the frames with a camera that stands still, or pans, turns and zooms evenly."""
    size, own = np.array(frames[0].shape[1::-1]), np.array([WIDTH, HEIGHT])
    zoom = min(rng.uniform(0.8, 1.7), *(size / own))
    centre = size / 2 + rng.uniform(-0.5, 0.5, 2) * (size - zoom * own)
    linear = np.diag(zoom * rng.choice([-1, 1], 2))
    speed = rng.choice([0, 0, 1, 4, 10, 20])
    pan, bend, result = rng.normal(0, speed, 2) * (1, 0.5), rng.normal(0, speed / 1000, (2, 2)), []
    for frame, offset in zip(frames, (-time, 0, 1 - time), strict=True):
        matrix = linear + offset * bend
        affine = np.column_stack([matrix, centre + offset * pan - matrix @ own / 2])
        flags = cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP
        result.append(cv2.warpAffine(frame, affine, (WIDTH, HEIGHT), flags=flags, borderMode=cv2.BORDER_REFLECT))
    return result


def remove_shake(frames: list[Array], time: float) -> list[Array] | None:
    """Take the camera's shake out of the middle frame, which would teach blur. None where it is too strong."""
    first, middle, second = (halve_image(cv2.extractChannel(frame, 0)) for frame in frames)
    uneven = 2 * cv2.merge(list((1 - time) * estimate_flow(middle, first) + time * estimate_flow(middle, second)))
    shake = cv2.blur(estimate_background(halve_image(uneven)), (9, 9))
    if compute_l1_norm(shake).mean() > 5 or np.median(compute_l1_norm(halve_image(uneven) - shake)) > 0.8:
        return None
    if compute_l1_norm(shake).mean() > 0.15:
        places = displace_grid(double_image(double_image(shake)), -1)
        frames[1] = cv2.remap(frames[1], places, None, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE)
    return frames


def draw_figure(
    frames: list[Array], time: float, clips: Sequence[Array], rng: Generator, sizes: tuple[float, float]
) -> None:
    """Draw a body with limbs that swing from it or from each other, and sometimes a ball."""
    speed, size = rng.choice([3, 7, 12, 20]), rng.uniform(*sizes)
    joints = [(rng.uniform((0, 0), (WIDTH, HEIGHT)), rng.normal(0, speed, 2) * (1, 0.6))]
    shutter, colour = rng.choice([0, 0.1, 0.25]), pick_colour(rng) if rng.random() < 0.5 else None
    for part in range(rng.integers(1, 7)):
        (place, velocity), angle = joints[rng.integers(len(joints))], rng.uniform(0, 2 * np.pi)
        long, wide = size * rng.uniform(20, 55), size * (rng.uniform(3, 14) if part else rng.uniform(12, 45))
        turn = rng.normal(0, speed / (40 if part else 150))
        if part and rng.random() < 0.15:
            long = wide = rng.uniform(3, 14)
            velocity = rng.normal(0, 1.6 * speed, 2)
        axes = np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
        change = np.array([[0, -turn], [turn, 0]]) + rng.normal(0, speed / 200, (2, 2))
        reach, pivot = axes[:, 0] * 1.6 * long, np.array([SPRITE_PX / 2 - 0.8 * long, SPRITE_PX / 2])
        joints.append((place + reach, velocity + change @ reach))
        image = sprite(clips, long, wide, shutter * axes.T @ (velocity + change @ reach / 2), rng, colour)
        for frame, offset in zip(frames, (-time, 0, 1 - time), strict=True):
            paste_sprite(frame, image, (np.eye(2) + offset * change) @ axes, pivot, place + offset * velocity)


def draw_hand(frames: list[Array], time: float, clips: Sequence[Array], rng: Generator) -> None:
    """Draw a palm with equal fingers, or a body with legs. Their gaps look like objects that move the other way."""
    place, velocity = rng.uniform((0, 0), (WIDTH, HEIGHT)), rng.normal(0, rng.choice([5, 12, 20]), 2)
    wide, count, angle, colour = rng.uniform(4, 14), int(rng.integers(2, 6)), rng.uniform(0, 360), pick_colour(rng)
    long, turn, shutter = min(68, wide * rng.uniform(4, 7)), rng.normal(0, 6), rng.choice([0, 0.15, 0.3])
    blur = shutter * cv2.getRotationMatrix2D((0, 0), -angle, 1)[:, :2] @ velocity
    finger, spread = sprite(clips, long, wide, blur, rng, colour), rng.uniform(0, 12)
    sides = np.arange(count) - (count - 1) / 2
    parts = [(finger, (long, 2.2 * wide * side), -spread * side, rng.normal(turn, 4)) for side in sides]
    for image, centre, tilt, own in [
        *parts,
        (sprite(clips, long, min(68, wide * count), blur, rng, colour), (0, 0), 0, turn),
    ]:
        for frame, offset in zip(frames, (-time, 0, 1 - time), strict=True):
            matrix = cv2.getRotationMatrix2D((0, 0), angle + tilt + offset * own, 1)[:, :2]
            paste_sprite(frame, image, matrix, SPRITE_PX / 2 - np.array(centre), place + offset * velocity)


def draw_small_object(frames: list[Array], time: float, clips: Sequence[Array], rng: Generator) -> None:
    """Draw a ball, a bird or a stick that moves further than it is wide."""
    wide, place = rng.uniform(1.5, rng.choice([8, 8, 22])), rng.uniform(20, (WIDTH - 20, HEIGHT - 20))
    long, velocity = min(70, wide * rng.choice([1, 1, 1, 2.5, 15])), rng.normal(0, rng.choice([12, 28]), 2) * (1, 0.8)
    angle, turn = rng.uniform(0, 360), rng.normal(0, 10)
    axes = [cv2.getRotationMatrix2D((0, 0), angle + offset * turn, 1)[:, :2] for offset in (-time, 0, 1 - time)]
    image = sprite(clips, long, wide, rng.choice([0, 0, 0.1, 0.25]) * axes[1].T @ velocity, rng)
    for frame, matrix, offset in zip(frames, axes, (-time, 0, 1 - time), strict=True):
        paste_sprite(frame, image, matrix, np.full(2, SPRITE_PX / 2), place + offset * velocity)


def draw_fence(picture: Array, time: float, rng: Generator) -> list[Array]:
    """Return a picture three times, with bars or a mesh that move with it or a little faster."""
    period, duty, angle = (
        rng.uniform(7, 36),
        rng.uniform(-0.2, 0.8),
        rng.choice([0, 0, 0, 0.8, 1.57]) + rng.normal(0, 0.03),
    )
    top, left = (int(rng.uniform(-0.3, 0.55) * side) for side in picture.shape[:2])
    part = np.s_[max(0, top) :, max(0, left) :]
    drift, is_mesh, colour = rng.choice([0, 0, 0.15]) * rng.normal(0, period), rng.random() < 0.3, pick_colour(rng)
    x, y = cv2.split(get_positions(*picture[part].shape[:2]))
    frames = [np.array(picture) for _ in range(3)]
    turns = np.array([angle, angle + np.pi / 2][: 1 + is_mesh], np.float32)
    for frame, offset in zip(frames, (-time, 0, 1 - time), strict=True):
        waves = [
            np.sin(((x + float(offset * drift)) * np.cos(a) + y * np.sin(a)) * (2 * np.pi / period)) for a in turns
        ]
        alpha = cv2.convertScaleAbs(((np.max(waves, 0) - duty) * period / 8 + 0.5).clip(0, 1), alpha=255)
        paste(frame[part], cv2.merge([*(np.full_like(alpha, value) for value in colour), alpha]))
    return frames


def pick_colour(rng: Generator) -> Array:
    return np.array([rng.uniform(16, 235), *rng.normal(128, rng.choice([3, 12, 45]), 2).clip(16, 240)])


def paste_sprite(frame: Array, image: Array, matrix: Array, pivot: Array, place: Array) -> None:
    paste(frame, cv2.warpAffine(image, np.column_stack([matrix, place - matrix @ pivot]), (WIDTH, HEIGHT)))


def sprite(
    clips: Sequence[Array], long: float, wide: float, blur: Array, rng: Generator, colour: Array | None = None
) -> Array:
    """Return an uneven ellipse with the texture of some clip and with motion blur, as YUV and alpha."""
    picture = clips[int(rng.integers(len(clips)))][0]
    top, left = (rng.integers(side - SPRITE_PX) for side in picture.shape[:2])
    texture, contrast = picture[top : top + SPRITE_PX, left : left + SPRITE_PX], rng.choice([0.15, 0.4, 1])
    texture_colour = np.array(cv2.mean(texture)[:3])
    colour = (pick_colour(rng) if colour is None else colour) - contrast * texture_colour
    angles, alpha = np.linspace(0, 2 * np.pi, 16, endpoint=False), np.zeros(texture.shape[:2], np.uint8)
    outline = np.column_stack([long * np.cos(angles), wide * np.sin(angles)]) * rng.uniform(0.88, 1.12, (16, 1))
    cv2.fillPoly(alpha, [(outline + SPRITE_PX / 2).astype(np.int32)], (255,), cv2.LINE_AA)
    image = cv2.merge([cv2.transform(texture, np.column_stack([contrast * np.eye(3), colour])), alpha])
    return cv2.blur(image, [1 + int(abs(side)) for side in blur])


def paste(frame: Array, layer: Array) -> None:
    left, top, width, height = cv2.boundingRect(cv2.extractChannel(layer, 3))
    if width:
        part = np.s_[top : top + height, left : left + width]
        alpha = layer[part][..., 3] / np.float32(255)
        front, back = cv2.cvtColor(layer[part], cv2.COLOR_BGRA2BGR), frame[part]
        frame[part] = cv2.blendLinear(front, back, alpha, 1 - alpha)


def draw_overlay(frames: list[Array], rng: Generator) -> None:
    """Draw letters and marks that stand still, with or without an outline, and sometimes a black bar."""
    letters = np.zeros((HEIGHT, WIDTH), np.uint8)
    for _ in range(2):
        words = "".join(rng.choice(list("  aeioutnrslhgkTAWM0127:"), rng.integers(3, 28)))
        place = int(rng.integers(WIDTH // 2)), int(rng.integers(16, HEIGHT))
        cv2.putText(letters, words, place, 0, rng.uniform(0.4, 1), (255,), int(rng.integers(1, 3)), cv2.LINE_AA)
    for _ in range(rng.integers(4)):
        place = int(rng.integers(WIDTH)), int(rng.integers(HEIGHT))
        cv2.drawMarker(letters, place, (255,), int(rng.integers(7)), int(rng.integers(8, 50)), int(rng.integers(1, 4)))
    rgb = rng.choice([0, 140, 255, 255], 3) if rng.random() < 0.7 else np.full(3, 255)
    colour = cv2.cvtColor(rgb.astype(np.uint8)[None, None], cv2.COLOR_RGB2YUV)[0, 0] * 0.87 + 16
    outline, black = int(rng.choice([1, 1, 1, 3, 3, 5])), np.array([16, 128, 128])
    ink = letters if outline > 1 else np.full_like(letters, 255)
    alpha = cv2.convertScaleAbs(cv2.dilate(letters, np.ones((outline, outline))), alpha=rng.choice([1, 1, 1, 0.7]))
    layer = cv2.merge([cv2.transform(ink, np.column_stack([(colour - black) / 255, black])), alpha])
    if rng.random() < 0.2:
        (layer if rng.random() < 0.5 else layer.swapaxes(0, 1))[: rng.integers(4, 40)] = 0, 128, 128, 255
    for frame in frames:
        paste(frame, layer)


def degrade_frames(frames: list[Array], rng: Generator) -> list[Array]:
    """Vary contrast, saturation and sharpness; give the outer frames flicker, noise and compression."""
    gain, saturation = rng.uniform(0.6, 1.2), rng.choice([0, 0.6, 1, 1, 1, 1.4, -1, -1])
    blur = float(rng.choice([0, 0, 0.7]))
    noise = int(rng.choice([0, 0, 1, 3]))
    flicker = int(rng.choice([0, 0, 0, 1]))
    quality = int(rng.choice([0, 0, 60, 85]))
    result = []
    for side, frame in enumerate(frames, -1):
        offsets = [side * flicker, 128 * (1 - saturation), 128 * (1 - saturation)]
        frame = cv2.transform(frame, np.column_stack([np.diag([gain, saturation, saturation]), offsets]))
        y, u, v = cv2.split(cv2.GaussianBlur(frame, (5, 5), blur) if blur else frame)
        if side and noise:
            y = cv2.addWeighted(y, 1, rng.standard_normal(y.shape, np.float32), noise, 0, dtype=cv2.CV_8U)
        if side and quality:
            y = np.asarray(cv2.imdecode(cv2.imencode(".jpg", y, [cv2.IMWRITE_JPEG_QUALITY, int(quality)])[1], 0))
        result.append(cv2.merge([y, u, v]))
    return result
