"""Make shots of still images, with all that misleads who compares frames: things in front, cuts, fades, subtitles.

Each is stored as video is, smaller and through a real encoder, so its truth is known at the size of an enlargement.
"""

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray
from PIL import Image as Pillow
from PIL import ImageDraw, ImageFont

from osediff_video.temporal.flow import positions
from train.data.contours import contour_page, lettering, with_contours
from train.data.damage import grain, sharpen
from train.data.drawings import LETTERS
from train.data.encoders import Clip, draw_encoder, encoder_options, transcode
from train.data.files import read_training_image

Values = NDArray[np.float32]
"""An image or a clip in levels, not yet rounded."""

SHOT_PX, SHOT_FRAMES, SCENE_PX = 288, 17, 384
FILTERS = (Pillow.Resampling.BOX, Pillow.Resampling.BICUBIC, Pillow.Resampling.LANCZOS, Pillow.Resampling.BILINEAR)
FILTER_SHARES = (0.5, 0.3, 0.1, 0.1)


def draw_shot(images: Sequence[Path], rng: Generator) -> Clip:
    """Return the truth of a shot, (SHOT_FRAMES, SHOT_PX, SHOT_PX, 3). Raises RecipeError for a broken image."""

    def other() -> Values:
        return filmed(draw_scene(images, rng), rng, stands=False)

    stands = rng.random() < 0.25
    clip = filmed(draw_scene(images, rng), rng, stands)
    if rng.random() < (0.7 if stands else 0.3):
        shape = np.clip(40 * (grain((SCENE_PX, SCENE_PX), rng.uniform(12, 40), rng) - 0.5), 0, 1)
        front = filmed(np.dstack([draw_scene(images, rng), shape]), rng, stands=False)
        clip += front[..., 3:].clip(0, 1) * (front[..., :3] - clip)
    return in_levels(with_mishap(clip, other, rng))


def draw_scene(images: Sequence[Path], rng: Generator) -> Values:
    """Return photographs, a drawing or a printed page, (SCENE_PX, SCENE_PX, 3); some out of focus."""
    kind = rng.random()
    if kind < 0.14:
        return printed_page(rng)
    if kind < 0.2:
        return contour_page(SCENE_PX, rng, 0.4).astype(np.float32)
    count = 2 if rng.random() < 0.5 else 1  # seen from afar, photographs have the fine detail that frames lose
    rows = [[draw_photograph(images, SCENE_PX // count, rng) for _ in range(count)] for _ in range(count)]
    image = np.vstack([np.hstack(row) for row in rows])
    scene = (with_contours(image, rng, 2, 0.4) if kind < 0.28 else image).astype(np.float32)
    return cv2.GaussianBlur(scene, (0, 0), rng.uniform(0.5, 1.5)) if rng.random() < 0.15 else scene


def draw_photograph(images: Sequence[Path], side_px: int, rng: Generator) -> NDArray[np.uint8]:
    image = np.rot90(read_training_image(images[int(rng.integers(len(images)))]), int(rng.integers(4)))
    side = min(*image.shape[:2], round(SCENE_PX * rng.uniform(1, 2)))
    top, left = (rng.integers(length - side + 1) for length in image.shape[:2])
    part = Pillow.fromarray(image[top : top + side, left : left + side])
    return np.asarray(part.resize((side_px, side_px), Pillow.Resampling.LANCZOS))


def printed_page(rng: Generator) -> Values:
    """Return lines of random letters, dark on light or light on dark."""
    paper, ink = rng.permutation([rng.integers(170, 256, 3), rng.integers(0, 90, 3)]).tolist()
    page, top = Pillow.new("RGB", (3 * SCENE_PX, 3 * SCENE_PX), tuple(paper)), 0.0
    while top < page.height:
        size, words = 30 * 3 ** rng.random(), "".join(rng.choice([*LETTERS, *" " * 8], rng.integers(20, 70)))
        font, bold = ImageFont.load_default(size), int(rng.random() < 0.3)
        ImageDraw.Draw(page).text((0, top), words, tuple(ink), font, stroke_width=bold)
        top += size * rng.uniform(1.1, 1.7)
    return np.asarray(page.reduce(3), np.float32)


def filmed(scene: Values, rng: Generator, stands: bool) -> Values:
    """Return the frames of a camera that looks at a scene."""
    if stands:
        return np.stack([scene[:SHOT_PX, :SHOT_PX]] * SHOT_FRAMES)
    # looked up in a finer image: between coarse pixels, sharpness would change from frame to frame
    fine = cv2.resize(scene, None, fx=2, fy=2, interpolation=cv2.INTER_LANCZOS4)
    places = (2 * place.astype(np.float32) + 0.5 for place in camera_places(rng))
    return np.stack([cv2.remap(fine, at, None, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT) for at in places])


def camera_places(rng: Generator) -> Iterator[Values]:
    """Yield where each pixel of each frame looks: the camera pans, shakes, zooms and turns, and the scene bends."""
    grid = positions(SHOT_PX, SHOT_PX) - SHOT_PX / 2
    pan = rng.normal(0, 0.3 * 20 ** rng.random(), 2)
    shake = np.cumsum(rng.normal(0, 2.5 * rng.random() ** 2, (SHOT_FRAMES, 2)), 0).astype(np.float32)
    zoom, turn = rng.normal(0, 0.008 * rng.random() ** 2, 2)
    speed = (pan + grid @ np.array([[zoom, turn], [-turn, zoom]])).astype(np.float32)
    knots, sway, rate = rng.integers(3, 14), 4 * rng.random() * (rng.random() < 0.4), rng.uniform(0.1, 0.6)
    bends = rng.normal(0, sway, (2, knots, knots, 2)).astype(np.float32)
    first, second = (cv2.resize(bend, (SHOT_PX, SHOT_PX), interpolation=cv2.INTER_CUBIC) for bend in bends)
    for number, shaken in enumerate(shake):
        time = np.float32(number - SHOT_FRAMES / 2)
        yield grid + SCENE_PX / 2 + time * speed + shaken + np.sin(rate * time) * first + np.cos(rate * time) * second


def with_mishap(clip: Values, other: Callable[[], Values], rng: Generator) -> Values:
    """Let one thing happen to every third clip, in place. other: films another one."""
    at, rising = rng.integers(2, SHOT_FRAMES), np.linspace(0, 1, SHOT_FRAMES, dtype=np.float32)[:, None, None, None]
    match rng.integers(24):
        case 0:  # a cut
            clip[at:] = other()[at:]
        case 1:  # a dissolve
            clip += rising * (other() - clip)
        case 2:  # a fade
            clip *= rising if rng.random() < 0.5 else 1 - rising
        case 3:  # a flash, in a light that flickers
            clip *= rng.normal(1, 0.02, rising.shape)
            clip[at] += rng.uniform(10, 100)
        case 4:  # subtitles, which change
            for part in (clip[:at], clip[at:]):
                cover, colour = lettering(SHOT_PX, rng, rng.uniform(150, 255, 3).astype(np.float32))
                part += cover[..., None] * (colour - part)
        case 5:  # a letterbox
            clip[:, : rng.integers(20, SHOT_PX // 2)] = 0
        case 6:  # every image twice, as drawn films have it
            clip[1::2] = clip[:-1:2]
        case 7:  # smeared by a shaking hand, now and then
            for frame in clip:
                frame[:] = cv2.GaussianBlur(frame, (0, 0), 0.1 + 3 * rng.random() ** 3, sigmaY=0.1 + rng.random())
    return clip


def stored(truth: Clip, scale: float, rng: Generator) -> Clip:
    """Return a shot as a file has it: softened, smaller by `scale`, sharpened, noisy and coded, each by chance."""
    side, how = round(SHOT_PX / scale), FILTERS[rng.choice(len(FILTERS), p=FILTER_SHARES)]
    blur, halo, noise = rng.random(3) ** (1.5, 1, 2) * (0.45 * scale, 0.8, 10) * (rng.random(3) < (0.55, 0.1, 0.3))
    frames = []
    for frame in truth:
        soft = cv2.GaussianBlur(frame, (0, 0), blur) if blur else frame
        if how == Pillow.Resampling.BOX:  # Pillow's takes whole pixels alone
            small = cv2.resize(soft, (side, side), interpolation=cv2.INTER_AREA)
        else:
            small = np.asarray(Pillow.fromarray(soft).resize((side, side), how))
        frames.append(sharpen(small.astype(np.float32), halo, 1) + rng.normal(0, noise, (side, side, 1)))
    clip, coding = in_levels(np.stack(frames)), rng.random()
    if coding < 0.22:
        return clip
    if coding < 0.7:
        return transcode(clip, "libx264", encoder_options("libx264", int(rng.integers(14, 28)), "medium"))
    return transcode(clip, *draw_encoder(rng))


def in_levels(values: Values) -> Clip:
    return np.rint(values).clip(0, 255).astype(np.uint8)
