"""Compose real footage into the scenes of `benchmarks.harm`. The damage is FFmpeg's, which training does not use."""

from collections.abc import Callable, Sequence
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

import av
import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray
from PIL import Image, ImageDraw, ImageFont

from benchmarks.support.calibration_clips import filtered
from benchmarks.support.encoded_clips import CLIPS, decoded, scaled
from tests.guards.material import PORTABLE
from train.data.shots.compression import Yuv420

WIDTH, HEIGHT, FRAMES = 640, 384, 40

Mask = NDArray[np.floating]
"""From 0 to 1, of a shape that broadcasts to (T, H, W)."""


class Scene(NamedTuple):
    """Hold a ground truth and its source before encoding. parts: the frames of each stretch that is scored alone."""

    truth: Yuv420
    source: Yuv420
    parts: Sequence[slice] = (slice(None),)
    crf: int = 20


def list_material(data: Path, is_tuning: bool) -> list[Path]:
    """Return the clips and photographs to report on, or the others, on which thresholds are tuned."""
    reported = [data / path for path in CLIPS.values()]
    if not is_tuning:
        return reported + sorted((data / "val" / "kodak24").glob("*.png"))[::3]
    clips = sorted(set((data / "video" / "train").glob("*.mp4")) - set(reported))
    return clips[::5] + sorted((data / "val" / "kodak24").glob("*.png"))[1::3]


@lru_cache(32)
def read_footage(path: Path) -> Yuv420:
    """Return the middle of a clip, played back and forth if it is short, or a pan over a photograph."""
    frames = decoded(path, FRAMES)
    if len(frames) == 1:
        still = scaled(frames, 768, 768 * frames[0].height // frames[0].width // 4 * 4, "lanczos")[0].to_ndarray()
        return filtered(np.stack(FRAMES * [still]), f"crop={WIDTH}:{HEIGHT}:3*n:20+n:exact=1")
    zoom = max(432 / frames[0].height, WIDTH / frames[0].width)
    width, height = (4 * round(zoom * side / 4) for side in (frames[0].width, frames[0].height))
    reduced = np.stack([frame.to_ndarray() for frame in scaled(frames, width, height, "lanczos")])
    return filtered(np.concatenate([reduced, reduced[-2:0:-1]])[:FRAMES], f"crop={WIDTH}:{HEIGHT}")


def mix(back: Yuv420, front: Yuv420, mask: Mask) -> Yuv420:
    count = len(back)
    width = back.shape[2]
    luma = np.broadcast_to(np.float32(mask), (count, back.shape[1] * 2 // 3, width))
    chroma = luma[:, ::2, ::2].reshape(count, -1, width)
    share = np.concatenate([luma, chroma, chroma], 1)
    return np.rint(back + share * (np.float32(front) - back)).astype(np.uint8)


class Composer:
    """Make scenes from two clips. Blurs are given in pixels of the source, which is `scale` times smaller."""

    def __init__(self, first: Yuv420, second: Yuv420, scale: int, rng: Generator) -> None:
        self.first = first
        self.second = second
        self.scale = scale
        self.rng = rng
        self.height, self.width = HEIGHT // scale, WIDTH // scale

    def reduce(self, frames: Yuv420) -> Yuv420:
        return filtered(frames, f"scale={self.width}:{self.height}:flags=bicubic")

    def blur(self, frames: Yuv420, sigma_px: float) -> Yuv420:
        return filtered(frames, f"gblur=sigma={sigma_px * self.scale}:steps=3") if sigma_px > 0.05 else frames

    def make_soft(self, frames: Yuv420) -> Yuv420:
        return self.reduce(self.blur(frames, self.rng.uniform(0.8, 1.5)))

    def make_noisy(self, frames: Yuv420) -> Yuv420:
        return filtered(self.reduce(frames), f"noise=alls={self.rng.integers(12, 22)}:allf=t")

    def make_tape(self, frames: Yuv420) -> Yuv420:
        return filtered(self.make_soft(frames), "gblur=sigma=2:sigmaV=0.5:planes=6,noise=alls=8:allf=t")

    def draw_spell(self) -> tuple[NDArray[np.floating], list[slice]]:
        """Return how blurred each frame is, from 0 to 1, and the stretches before, in and after that spell."""
        start = int(self.rng.choice([0, 0, self.rng.integers(5, 14)]))
        end = start + int(self.rng.integers(3, 20))
        ramp = int(self.rng.integers(1, 7))
        amounts = np.interp(np.arange(FRAMES), (start - ramp, start, end - 1, end - 1 + ramp), (0, 1, 1, 0))
        parts = [slice(0, max(0, start - ramp + 1)), slice(start, end), slice(end - 1 + ramp, FRAMES)]
        return amounts, [part for part in parts if part.stop > part.start]

    def pull_focus(self) -> Scene:
        amounts, parts = self.draw_spell()
        sigmas = self.rng.uniform(0.9, 2) * amounts
        frames = [self.blur(frame[None], sigma) for frame, sigma in zip(self.first, sigmas, strict=True)]
        return Scene(self.first, self.reduce(np.concatenate(frames)), parts)

    def shake(self) -> Scene:
        amounts, parts = self.draw_spell()
        radii = np.rint(self.rng.uniform(1.5, 4) * self.scale * amounts).astype(int)
        frames = [
            filtered(frame[None], f"avgblur=sizeX={radius}:sizeY=1") if radius else frame[None]
            for frame, radius in zip(self.first, radii, strict=True)
        ]
        return Scene(self.first, self.reduce(np.concatenate(frames)), parts)

    def change_source(self) -> Scene:
        """Dissolve, wipe or fade through black, between a damaged source and a clean one."""
        damage = (self.make_soft, self.make_soft, self.make_tape, self.make_noisy)[self.rng.integers(4)]
        sources = [damage(self.first), self.reduce(self.second)]
        truths = [self.first, self.second]
        if self.rng.random() < 0.25:
            sources.reverse()
            truths.reverse()
        start = int(self.rng.integers(10, 17))
        end = start + int(self.rng.integers(6, 15))
        progress = np.interp(np.arange(FRAMES), (start, end), (0, 1))[:, None, None]
        transition = (dissolve, dissolve, wipe, fade)[self.rng.integers(4)]
        parts = slice(0, start), slice(start, end), slice(end, FRAMES)
        return Scene(transition(*truths, progress), transition(*sources, progress), parts)

    def blur_background(self) -> Scene:
        """Put a sharp subject, of 5 to 25 % of the frame, before a background that the ground truth blurs too."""
        radius = (self.rng.uniform(0.05, 0.25) * WIDTH * HEIGHT / np.pi) ** 0.5
        centre_x, centre_y = self.rng.uniform(0.25, 0.75, 2) * (WIDTH, HEIGHT)
        y, x = np.mgrid[:HEIGHT, :WIDTH]
        mask = np.clip(radius - np.hypot(1.2 * (x - centre_x), (y - centre_y) / 1.2), 0, 1)
        truth = mix(self.blur(self.second, self.rng.uniform(0.9, 2.5)), self.first, mask)
        return Scene(truth, self.reduce(truth))

    def add_inset(self) -> Scene:
        """Put a sharp picture into a corner of soft footage."""
        share = self.rng.uniform(0.25, 0.45)
        mask = np.zeros((HEIGHT, WIDTH))
        mask[16 : 16 + round(share * HEIGHT), 24 : 24 + round(share * WIDTH)] = 1
        mask = mask[:: self.rng.choice([1, -1]), :: self.rng.choice([1, -1])]
        soft = self.blur(self.first, self.rng.uniform(0.8, 1.5))
        return Scene(mix(self.first, self.second, mask), self.reduce(mix(soft, self.second, mask)))

    def add_overlay(self) -> Scene:
        """Put a sharp subtitle, and perhaps a logo, on soft footage or a tape."""
        damage = (self.make_soft, self.make_tape)[self.rng.integers(2)]
        truth, source = self.first, damage(self.first)
        for mask, level in draw_overlay(self.rng):
            ink = np.full_like(self.first, 128)
            ink[:, :HEIGHT] = level
            truth = mix(truth, ink, mask)
            small = cv2.resize(mask, (self.width, self.height), interpolation=cv2.INTER_AREA)
            source = mix(source, self.reduce(ink), small)
        return Scene(truth, source)

    def dither(self) -> Scene:
        """Reduce the colours with ordered dither, as FFmpeg does for a GIF, and perhaps encode that."""
        source = filtered(self.reduce(self.first), f"scale=flags=bicubic,format={self.rng.choice(['rgb8', 'bgr8'])}")
        return Scene(self.first, source, crf=int(self.rng.choice([0, 16])))

    def resize_combs(self) -> Scene:
        """Interlace at another size, and resize the frames as if they were progressive."""
        height = 4 * round(self.height * self.rng.choice([0.8, 1.12, 1.25, 1.4, 1.6]) / 4)
        frames = filtered(self.first, f"scale={self.width}:{height}:flags=bicubic")
        frames[:-1, 1:height:2] = frames[1:, 1:height:2]
        return Scene(self.first, self.reduce(frames), crf=18)

    def double_lines(self) -> Scene:
        return Scene(
            self.first, filtered(self.reduce(self.first), f"field,scale={self.width}:{self.height}:flags=neighbor")
        )

    def compress(self) -> Scene:
        return Scene(self.first, self.reduce(self.first), crf=int(self.rng.integers(18, 31)))


def dissolve(first: Yuv420, second: Yuv420, progress: Mask) -> Yuv420:
    return mix(first, second, progress)


def wipe(first: Yuv420, second: Yuv420, progress: Mask) -> Yuv420:
    return mix(first, second, 1.0 * ((np.arange(first.shape[2]) + 0.5) / first.shape[2] < progress))


def fade(first: Yuv420, second: Yuv420, progress: Mask) -> Yuv420:
    black = np.full_like(first, 128)
    black[:, : first.shape[1] * 2 // 3] = 16
    return mix(black, mix(first, second, 1.0 * (progress > 0.5)), np.abs(2 * progress - 1))


def draw_overlay(rng: Generator) -> list[tuple[Mask, int]]:
    """Return the mask and the luma of an outline, and of the letters on it."""
    size = int(rng.integers(26, 44))
    font = ImageFont.load_default(size)
    has_logo = rng.random() < 0.5
    layers = []
    for stroke, level in ((size // 10, 16), (0, 235)):
        layer = Image.new("L", (WIDTH, HEIGHT))
        pen = ImageDraw.Draw(layer)
        pen.text((WIDTH / 2, HEIGHT - 40), "Where were you last night?", 255, font, "ms", stroke_width=stroke)
        if has_logo:
            pen.text((WIDTH - 70, 50), "TV2", 255, font, "mm", stroke_width=1 + stroke)
            pen.ellipse((WIDTH - 115, 18, WIDTH - 25, 82), outline=255, width=3 + stroke)
        layers.append((np.float32(layer) / 255, level))
    return layers


KINDS: dict[str, Callable[[Composer], Scene]] = {
    "focus pull": Composer.pull_focus,
    "motion blur": Composer.shake,
    "transition": Composer.change_source,
    "blurred background": Composer.blur_background,
    "inset": Composer.add_inset,
    "overlay": Composer.add_overlay,
    "dither": Composer.dither,
    "resized combs": Composer.resize_combs,
    "doubled lines": Composer.double_lines,
    "only compressed": Composer.compress,
}


def compose_scene(material: Sequence[Path], kind: str, seed: int, scale: int) -> Scene:
    rng = np.random.default_rng((seed, list(KINDS).index(kind)))
    first, second = (read_footage(material[number]) for number in rng.choice(len(material), 2, replace=False))
    return KINDS[kind](Composer(first, second, scale, rng))


def write_source(scene: Scene, path: Path) -> None:
    # with AVX-512, x264 otherwise encodes differently in each run
    options = {"crf": str(scene.crf), "threads": "1", **PORTABLE}
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 25, options=options)
        stream.codec_context.height = scene.source.shape[1] * 2 // 3
        stream.codec_context.width = scene.source.shape[2]
        for planes in scene.source:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(planes, "yuv420p")))
        container.mux(stream.encode(None))
