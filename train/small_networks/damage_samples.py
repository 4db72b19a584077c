"""Make short damaged shots and label them for the damage estimator.

The blur of a shot is that of its sharpest real subject. What is out of focus or in motion beside it is part of the
scene, and an overlay is no subject.
"""

from typing import NamedTuple

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.options.controls import Controls
from train.data.shots import damage, fragile, scenes
from train.data.shots.compression import Yuv420, draw_generation, pick
from train.data.shots.damage import Signal
from train.data.shots.damaged_pool import gravel, with_particles
from train.data.shots.doubled import with_full_chroma
from train.data.shots.footage import Frames, blurred, cut_shot, resized
from train.data.shots.graphics import cartoon, collage, graphic, square
from train.data.shots.pool import ShotPool
from train.small_networks import defects
from train.small_networks.graphics import pixel_art, sky

FRAMES, HEIGHT, WIDTH = 6, 160, 256
"""Of a source. Scenes are twice as large."""

SCENES = {
    "video": 0.35,
    "photo": 0.24,
    "texture": 0.19,
    "gravel": 0.025,
    "water": 0.025,
    "collage": 0.04,
    "cartoon": 0.06,
    "page": 0.07,
}
CHAINS = {"encoded": 0.3, "sharpened": 0.14, "soft": 0.2, "noisy": 0.06, "recorded": 0.3}
MILD_CHAINS = {"encoded": 0.5, "sharpened": 0.03, "soft": 0.1, "noisy": 0.1, "recorded": 0.27}
"""For shots that already have a misleading part, which would otherwise seldom be seen alone."""

FILM_CHAINS = {"encoded": 0.1, "soft": 0.65, "noisy": 0.05, "recorded": 0.2}
CHAINS_OF_SHOTS = {"plain": CHAINS, "overlays": CHAINS, "dirt": FILM_CHAINS, "sky": {"noisy": 1.0}}

SHOTS = {
    "plain": 0.35,
    "overlays": 0.1,
    "dirt": 0.12,
    "subject": 0.11,
    "dissolve": 0.01,
    "motion blur": 0.07,
    "dither": 0.03,
    "lines": 0.18,
    "pixel art": 0.02,
    "sky": 0.01,
}

TEXTURE_WEIGHTS = (3, 6, 14), (0.85, 1, 1.3)
"""Mean steps between pixels, in code values, and the weights of the measured compression there."""


class Sample(NamedTuple):
    """Hold a source, the amounts of its damage, and its key in `SHOTS`."""

    source: Yuv420
    amounts: Controls
    kind: str


def measure_texture(photo: NDArray[np.uint8]) -> float:
    curvature = cv2.Laplacian(photo[..., 1], cv2.CV_16S)
    sizes = np.abs(curvature)
    return float(np.median(sizes))


def draw_scene(pool: ShotPool, rng: Generator) -> Frames:
    """Return sharp, clean frames."""
    kind = pick(SCENES, rng)
    if kind == "video" and pool.sources.videos:
        footage = pool.footage(rng)
        if footage.shape[1] > footage.shape[2]:
            footage = footage.swapaxes(1, 2)
        return cut_shot(footage, 2 * HEIGHT, 2 * WIDTH, rng, zoom=rng.uniform(1, 1.7))
    if kind == "water":
        return draw_water(rng)
    photos = [pool.photo(rng) for _ in range(5 if kind == "texture" else 3)]
    match kind:
        case "gravel":
            image = gravel(rng)
        case "collage":
            image = collage(photos, pool.fonts, rng)
        case "cartoon":
            image = cartoon(square(photos[0]), rng)
        case "page":
            image = graphic(photos[0], pool.fonts, rng)
        case _:
            candidates = photos if kind == "texture" else photos[:1]
            photo = max(candidates, key=measure_texture)
            scale = rng.uniform(0.6, 1.1)
            image = resized(photo, *(round(side * scale) for side in photo.shape[:2]))
    return scenes.filmed(scenes.to_yuv(image, rng.random() < 0.15), rng, 0.25, (2 * WIDTH, 2 * HEIGHT))


def draw_water(rng: Generator) -> Frames:
    """Return a texture that changes its shape from frame to frame, but more slowly and coarsely than noise."""
    size = rng.uniform(1, 3)
    shape = scenes.FRAMES, 2 * HEIGHT, 2 * WIDTH
    ripples = damage.noise(shape, size * rng.uniform(1, 2), size, rng, persistence=rng.uniform(0.78, 0.97))
    drift = rng.integers(-4, 5)
    luma = rng.uniform(12, 35) * np.stack([np.roll(one, drift * time, 1) for time, one in enumerate(ripples)])
    colour = rng.uniform(70, 170), *rng.normal(128, 8, 2)
    return np.rint(colour + luma[..., None] * (1, 0, 0)).clip(0, 255).astype(np.uint8)


def draw_sample(scene: Frames, other: Frames, pool: ShotPool, rng: Generator) -> Sample:
    """Damage a part of a scene. other: another one, for backgrounds and dissolves."""
    kind = pick(SHOTS, rng)
    if kind == "pixel art":
        signal = Signal(with_full_chroma(pixel_art(pool.photo(rng), FRAMES, HEIGHT, WIDTH, rng)))
        encode(signal, rng.uniform(0, 0.5), rng)
        return Sample(damage.packed(signal.luma, signal.chroma), signal.controls(), kind)
    signal = Signal(compose_shot(kind, vary_scene(scene, rng), other[:FRAMES], rng))
    has_generations = run_chain(signal, pick(CHAINS_OF_SHOTS.get(kind, MILD_CHAINS), rng), rng)
    lines = defects.add_lines(signal, rng) if kind == "lines" else None
    if kind == "overlays":
        defects.add_overlays(signal, pool.fonts, rng)
    if kind == "dirt":
        defects.add_dirt(signal, rng)
    if kind == "dither":
        defects.add_dither(signal, rng)
    if rng.random() < (0.4 if kind == "dither" else 0.95):
        is_mild = has_generations or kind in ("dither", "lines")
        encode(signal, rng.triangular(0, 0.2, 0.7) if is_mild else rng.triangular(0, 0.45, 1), rng)
    amounts = signal.controls()
    if lines is not None:
        # `dehalo` softens lines, and `deblur` would strengthen them
        share = defects.measure_lines(signal, lines)
        dehalo = max(amounts.dehalo, defects.LINES_AS_HALOS * share)
        amounts = amounts._replace(deblur=(1 - share) * amounts.deblur, dehalo=dehalo)
    source = damage.packed(signal.luma, signal.chroma)
    return Sample(source, weigh_compression(source, amounts), kind)


def weigh_compression(source: Yuv420, amounts: Controls) -> Controls:
    """Raise `deblock` on dense texture, where the same CRF measures less than on a smooth picture."""
    contrast = np.abs(np.diff(source[FRAMES // 2, :HEIGHT].astype(np.float32))).mean() + 1
    noise = damage.FULL_NOISE * amounts.denoise ** (1 / damage.NOISE_EXPONENT)
    texture = np.sqrt(max(contrast**2 - noise**2, 0))
    return amounts._replace(deblock=min(1.0, amounts.deblock * float(np.interp(texture, *TEXTURE_WEIGHTS))))


def vary_scene(scene: Frames, rng: Generator) -> Frames:
    """Return some frames of a scene, mirrored, and perhaps with content that passes for damage."""
    frames = np.ascontiguousarray(scene[:: rng.choice([1, -1]), :, :: rng.choice([1, -1])])
    chance = rng.random()
    if chance < 0.07:
        frames = fragile.with_slats(frames, rng)[0]
    elif chance < 0.09:
        frames = fragile.with_rain(frames, rng)[0]
    elif chance < 0.11:
        frames = with_particles(frames.copy(), rng)
    elif chance < 0.18:
        frames = scenes.with_light(frames, rng)
    first = rng.integers(len(frames) - FRAMES + 1)
    return frames[first : first + FRAMES]


def compose_shot(kind: str, frames: Frames, other: Frames, rng: Generator) -> Frames:
    if kind == "sky":
        return np.stack(FRAMES * [scenes.to_yuv(sky(2 * WIDTH, rng) // int(rng.integers(1, 4)))[: 2 * HEIGHT]])
    if kind == "motion blur":
        kernel = np.zeros((25, 25), np.float32)
        right = int(rng.integers(2, 13))
        down = int(rng.choice([0, int(rng.integers(-12, 13))]))
        cv2.line(kernel, (12 - right, 12 - down), (12 + right, 12 + down), (1,))
        kernel = kernel.T if rng.random() < 0.3 else kernel
        return np.stack([cv2.filter2D(frame, -1, kernel / kernel.sum()) for frame in frames])
    if kind == "subject":
        return blur_background(frames, other, rng)
    if kind == "dissolve":
        background = defocus(other, rng)
        return mix_frames(background, frames, np.full(frames.shape[1:3], rng.uniform(0.3, 0.8), np.float32))
    return frames


def blur_background(frames: Frames, other: Frames, rng: Generator) -> Frames:
    """Keep a part of a shot as its subject, and blur the rest, or another shot in its place."""
    background = defocus(other if rng.random() < 0.7 else frames, rng)
    return mix_frames(background, frames, draw_subject(frames, rng))


def defocus(frames: Frames, rng: Generator) -> Frames:
    return blurred(frames, 1.4 * 4.5 ** rng.random())


def mix_frames(back: Frames, front: Frames, cover: damage.Floats) -> Frames:
    return np.stack([scenes.mixed(*pair, cover) for pair in zip(back, front, strict=True)])


def draw_subject(frames: Frames, rng: Generator) -> damage.Floats:
    """Return the mask of an ellipse or a box around some detail, with a sharp or a gradual edge."""
    height, width = frames.shape[1:3]
    curvature = cv2.Laplacian(frames[0, ..., 0], cv2.CV_32F)
    detail = cv2.blur(np.abs(curvature), (64, 64))
    places = rng.integers(30, (height - 30, width - 30), (3, 2))
    row, column = max(places, key=lambda place: detail[tuple(place)])
    radius = 40 * 3.5 ** rng.random()
    stretch = rng.uniform(0.7, 1.4)
    y, x = np.abs(np.mgrid[-row : height - row, -column : width - column]).astype(np.float32)
    distance = (np.hypot if rng.random() < 0.65 else np.maximum)(x * stretch, y / stretch)
    edge_px = rng.choice([1, rng.uniform(2, 30)])
    return np.asarray(np.clip((radius - distance) / edge_px + 1, 0, 1), np.float32)


def run_chain(signal: Signal, chain: str, rng: Generator) -> bool:
    """Bring a shot to the source's size through one of `CHAINS`. Returns whether it was encoded on the way."""
    if chain == "soft":
        sigma = 0.8 * 4.2 ** rng.random()
        signal.filter(damage.gaussian(sigma, sigma), damage.gaussian(sigma / 2, sigma / 2))
    has_generations = chain == "recorded" and damage.record(signal, rng, noisy=True)
    signal.resize(HEIGHT, WIDTH, damage.draw_scaler(rng))
    if chain == "sharpened":
        softness = rng.choice([0, rng.uniform(0.3, 0.55)])  # cameras sharpen a picture that is slightly soft
        signal.filter(damage.gaussian(softness, softness))
        damage.sharpen(signal, rng)
    if chain == "noisy" or (chain == "soft" and rng.random() < 0.3):
        damage.add_noise(signal, rng)
    return has_generations


def encode(signal: Signal, harm: float, rng: Generator) -> None:
    offsets = 2 * rng.integers(4, size=2) * (rng.random() < 0.2)  # cropping moves a codec's blocks
    signal.encode(*draw_generation(rng, harm, is_old=rng.random() < 0.25), *offsets)
