"""Draw films, tapes, and what can be mistaken for them, for `benchmarks.restore_kinds`."""

from collections.abc import Callable
from dataclasses import dataclass
from fractions import Fraction
from functools import lru_cache
from itertools import islice
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from benchmarks.support.color_damage import delay_chroma
from benchmarks.support.film_transfers import CARRIERS, list_shown, write_transfer

WIDTH, HEIGHT, COUNT = 400, 300, 60
EXCERPT_FRAMES = 36
GAMMA = 2.2
GREY = np.float32([0.299, 0.587, 0.114])


@lru_cache(1)
def read_footage(path: Path) -> np.ndarray:
    """Return RGB frames in 640x480; a short clip plays forwards and backwards."""
    with av.open(path) as container:
        frames = islice(container.decode(video=0), COUNT)
        images = [frame.to_ndarray(width=640, height=480, format="rgb24", interpolation="AREA") for frame in frames]
    return np.stack((images + images[-2::-1])[:COUNT])


def write_excerpt(source: Path, number: int, path: Path) -> None:
    """Write the nth part of a clip in at most 640 pixels, as a messenger sends it; nothing if the clip has ended."""
    with av.open(source) as container:
        frames = list(islice(container.decode(video=0), number * EXCERPT_FRAMES, (number + 1) * EXCERPT_FRAMES))
    if len(frames) == EXCERPT_FRAMES:
        factor = min(1, 640 / max(frames[0].width, frames[0].height))
        width, height = (2 * round(side * factor / 2) for side in (frames[0].width, frames[0].height))
        images = [frame.to_ndarray(width=width, height=height, format="rgb24") for frame in frames]
        write_transfer(path, np.float32(images), CARRIERS["30p"], 0, 23)


@dataclass
class Drawing:
    """Draw one case on a clip. Frames are RGB floats, (T, H, W, 3). The seed chooses the amounts."""

    footage: Path
    photos: list[Path]
    seed: int
    path: Path

    def __post_init__(self) -> None:
        self.rng = np.random.default_rng(self.seed)

    def pick(self, *choices: Any) -> Any:
        return choices[self.rng.integers(len(choices))]

    def shoot(self, count: int = COUNT) -> np.ndarray:
        images = read_footage(self.footage)[:count]
        return np.float32([cv2.resize(image, (WIDTH, HEIGHT), interpolation=cv2.INTER_AREA) for image in images])

    def write(self, frames: np.ndarray, carrier: str = "25p", noise: float = 0) -> None:
        write_transfer(self.path, frames, CARRIERS[carrier], noise, self.pick(19, 23, 28))

    def move(self, frames: np.ndarray, offsets: np.ndarray) -> np.ndarray:
        for frame, offset in zip(frames, offsets, strict=True):
            view = np.column_stack([np.eye(2), offset])
            frame[:] = cv2.warpAffine(frame, view, (WIDTH, HEIGHT), None, cv2.INTER_CUBIC, cv2.BORDER_REFLECT)
        return frames

    def sway(self, count: int, amount_px: float) -> np.ndarray:
        """Return the offsets of a hand-held camera, whose energy lies below 5 Hz."""
        path = cv2.GaussianBlur(self.rng.normal(0, 1, (count, 2)), (1, 0), 0.1, sigmaY=1.3)
        return amount_px * path / path.std()

    def add_flyers(self, frames: np.ndarray, count: int, color: Any, speed_px: float, radius_px: float) -> np.ndarray:
        """Add objects that fly on curved paths and tumble."""
        rng = self.rng
        starts = rng.uniform(0, (WIDTH, HEIGHT), (count, 2))
        speeds = speed_px * (rng.normal(0, 0.3, (count, 2)) + self.pick((1, 0.2), (0.2, 1)))
        phases = rng.uniform(0, 6.3, count)
        radii = radius_px * rng.uniform(0.6, 1.4, count)
        for time, frame in enumerate(frames):
            places = (starts + time * speeds + 6 * np.sin(time / 2 + phases)[:, None]) % (WIDTH, HEIGHT)
            for place, phase, radius in zip(places, phases, radii, strict=True):
                axes = 2 * radius, radius * (1.3 + np.sin(time + phase))
                cv2.ellipse(frame, (place.tolist(), axes, 57 * phase + 25 * time), color, -1)
        return frames

    def paint(self) -> np.ndarray:
        """Return a cartoon on ones, twos or threes: outlined figures before a flat or a painted background."""
        rng = self.rng
        scene = cv2.medianBlur(self.shoot(1)[0].astype(np.uint8), self.pick(5, 9, 15))
        if self.pick(True, True, False):
            scene = cv2.medianBlur(scene // 64 * 64 + 40, 7)
            scene[cv2.Canny(scene, 150, 250) > 0] = 30
        figures = rng.uniform((60, 90, 25), (340, 240, 60), (self.pick(2, 4), 3))
        colors = rng.uniform(60, 255, (len(figures), 4, 3))
        hold = self.pick(1, 2, 3)
        pan_px = self.pick(0, 0, 2, 7)
        frames = np.float32([np.roll(scene, pan_px * time, 1) for time in range(COUNT // hold)])
        for time, frame in enumerate(frames):
            for (x, y, size), palette in zip(figures, colors, strict=True):
                for part, color in enumerate(palette):
                    swing = np.sin(time * hold / 4 + part + x)
                    shape = (x + 25 * swing, y + size * (1 - 0.6 * part)), (2 * size / (1 + part / 3), size), 50 * swing
                    cv2.ellipse(frame, shape, color.tolist(), -1)
                    cv2.ellipse(frame, shape, (20, 20, 20), 2)
        self.add_flyers(frames, self.pick(4, 12, 30), (50, 35, 20), self.pick(15, 30, 50), 3)
        return np.float32([cv2.GaussianBlur(frame, (0, 0), 0.6) for frame in frames]).repeat(hold, 0)

    def age(self, frames: np.ndarray, flicker: float, spots: float) -> np.ndarray:
        """Add weave, flicker of so large a share, grain, and so many specks and hairs a picture."""
        rng = self.rng
        self.move(frames, rng.normal(0, self.pick(0.1, 0.25, 0.6), (len(frames), 2)))
        grain = self.pick(1.5, 3, 5)
        dark_share = self.pick(0.2, 0.7, 1)
        for frame in frames:
            gains = 1 + rng.normal(0, flicker) + rng.normal(0, flicker / 2, (3, 3))
            frame *= cv2.resize(np.float32(gains), (WIDTH, HEIGHT), interpolation=cv2.INTER_CUBIC)[..., None]
            frame += grain * rng.standard_normal((HEIGHT, WIDTH, 1), np.float32)
            for place in rng.uniform(0, (WIDTH, HEIGHT), (rng.poisson(spots), 2)):
                mask = np.zeros((HEIGHT, WIDTH), np.float32)
                axes = self.pick((2, 2), (3, 2), (4, 3), (7, 4), (16, 1))
                cv2.ellipse(mask, (place.tolist(), axes, rng.uniform(0, 180)), rng.uniform(0.5, 1), -1)
                color = 15 if rng.random() < dark_share else 235
                frame += cv2.GaussianBlur(mask, (3, 3), 0.7)[..., None] * (color - frame)
        return frames

    def make_film(self, flickers: bool = True, is_dirty: bool = True, count: int = 44) -> np.ndarray:
        frames = 15 + 0.85 * self.shoot(count)
        if tint := self.pick(None, None, (1, 1, 1), (1, 1, 1), (1.1, 0.9, 0.6), (0.6, 0.85, 1.1)):
            frames = (frames @ GREY)[..., None] * np.float32(tint)
        if self.pick(False, False, True):
            self.move(frames, self.sway(count, 2))
        return self.age(frames, flickers * self.pick(0.008, 0.02, 0.05), is_dirty * self.pick(1.5, 4, 12))

    def draw_film(self, flickers: bool = True, is_dirty: bool = True) -> None:
        carrier = self.pick("18p", "18p", "25p", "30p", "50i")
        frames = self.make_film(flickers, is_dirty)
        self.write(frames[list_shown(len(frames), Fraction(18), CARRIERS[carrier])], carrier)

    def draw_titled_film(self) -> None:
        title = np.full((self.pick(20, 40), HEIGHT, WIDTH, 3), (20, 30, 90), np.uint8)
        for time, frame in enumerate(title):
            cv2.putText(frame, "Summer 1962", (60, 200 - 2 * time), cv2.FONT_HERSHEY_DUPLEX, 1.3, (255, 255, 255), 2)
        self.write(np.concatenate([title, self.make_film(count=COUNT)]), "18p")

    def draw_cartoon(self) -> None:
        frames = self.paint()
        self.write(self.move(frames, self.rng.normal(0, self.pick(0, 0, 2), (COUNT, 2))), "24p")

    def draw_scanned_cartoon(self) -> None:
        self.write(self.age(self.paint(), 0.015, 3), "24p")

    def draw_slides(self) -> None:
        images = (cv2.imread(str(photo))[..., ::-1] for photo in self.photos)
        slides = np.float32([cv2.resize(image, (WIDTH, HEIGHT), interpolation=cv2.INTER_AREA) for image in images])
        if self.pick(False, True):
            slides[:] = (slides @ GREY)[..., None]
        self.write(slides.repeat(self.pick(1, 1, 2, 4), 0))

    def draw_screen(self) -> None:
        page = np.full((2000, WIDTH, 3), self.pick(250, 30), np.uint8)
        for top in range(15, len(page), 16):
            words = "".join(self.rng.choice(list("etaoin shrdlu. "), self.rng.integers(5, 55)))
            cv2.putText(page, words, (10, top), cv2.FONT_HERSHEY_PLAIN, 0.9, (255 - page[0, 0]).tolist())
        tops = self.rng.choice([0, 0, 16, 32], COUNT).cumsum()
        frames = np.float32([page[top : top + HEIGHT] for top in tops])
        frames[:, 20:110, -130:-10] = self.shoot()[:, 100:190, 140:260]
        self.write(self.add_flyers(frames, 1, (90, 90, 90), 40, 4), "30p")

    def draw_flyers(self, counts: tuple[int, ...], level: int) -> None:
        frames = self.shoot()
        if self.pick(False, False, True):
            frames[:] = (frames @ GREY)[..., None]
        self.add_flyers(frames, self.pick(*counts), (level,) * 3, self.pick(8, 20, 40), self.pick(1.5, 2.5))
        self.write(self.move(frames, self.sway(COUNT, self.pick(0, 0.5, 2))), noise=2)

    def draw_lights(self) -> None:
        times = np.arange(COUNT)[:, None, None, None] / 25 * self.pick(1.5, 2, 3)
        across = np.linspace(0, self.pick(0, 0, 0.6), WIDTH)[:, None]
        waves = np.sin(2 * np.pi * (times + across + np.arange(3) / 3))
        waves = self.pick(waves, waves, np.sign(waves))
        self.write(self.shoot() * np.float32(0.65 + self.pick(0.15, 0.35) * waves), noise=2)

    def draw_strobe(self) -> None:
        period = self.pick(4, 6, 10)
        gains = np.where(np.arange(COUNT) % period < period / 2, 1, self.pick(0.2, 0.35))
        self.write(self.shoot() * np.float32(gains)[:, None, None, None], noise=2)

    def draw_pulse(self) -> None:
        gains = 0.85 + self.pick(0.04, 0.12) * np.sin(2 * np.pi * self.pick(1.5, 2, 3, 7) * np.arange(COUNT) / 25)
        self.write(self.shoot() * np.float32(gains)[:, None, None, None], noise=2)

    def draw_pan(self) -> None:
        """Swing a phone to and fro, with motion blur, vignetting and an automatic exposure that lags."""
        lefts = 120 + 120 * np.sin(np.arange(COUNT) / self.pick(4, 7))
        rows, columns = np.ogrid[-1 : 1 : HEIGHT * 1j, -1 : 1 : WIDTH * 1j]
        vignette = np.float32(1 - 0.15 * (rows**2 + columns**2))[..., None]
        frames = []
        gain = 1.0
        for image, left, speed in zip(read_footage(self.footage), lefts, np.gradient(lefts), strict=True):
            view = cv2.blur(image[90:390, int(left) : int(left) + WIDTH], (1 + int(abs(speed) / 2), 1)) * vignette
            gain += 0.25 * (110 / view[100:200, 130:270].mean() - gain) if frames else 110 / view.mean() - 1
            frames.append(view * np.float32(gain))
        self.write(np.stack(frames), "30p", 2)

    def build_panorama(self) -> np.ndarray:
        """Return a wide scene in linear light, dark at one end and a bright wall at the other."""
        chosen = self.rng.choice(len(self.photos), 2, replace=False)
        photos = [cv2.imread(str(self.photos[one]), cv2.IMREAD_COLOR_RGB) for one in chosen]
        parts = [cv2.resize(one, (520, 400)) for one in (photos[0], read_footage(self.footage)[0], photos[1])]
        dark, middle, wall = (np.float32(part / 255) ** GAMMA for part in parts)
        wall = 1 + self.pick(0.3, 1, 2) * wall
        return np.hstack([dark * self.pick(0.2, 0.5), middle, wall])[:, :: self.pick(1, -1)]

    def swing(self, count: int) -> np.ndarray:
        """Return a hand-held view, in linear light, that pans fast from place to place and rests between."""
        scene = np.ascontiguousarray(self.build_panorama())
        span = scene.shape[1] - WIDTH - 100
        lefts = [self.rng.uniform(0, span)]
        while len(lefts) < count:
            lefts += lefts[-1:] * self.pick(2, 6, 12, 20)
            goal = span * (self.rng.uniform(0, 0.4) + 0.6 * (lefts[-1] < span / 2))
            eased = (1 - np.cos(np.linspace(0, np.pi, self.pick(10, 16, 30)))) / 2
            lefts += list(lefts[-1] + (goal - lefts[-1]) * eased)
        corners = 50 + self.sway(count, self.pick(0.5, 1.5, 3))
        corners[:, 0] += lefts[:count]
        frames = []
        for corner, speed in zip(corners, np.gradient(corners[:, 0]), strict=True):
            view = cv2.warpAffine(scene, np.column_stack([np.eye(2), -corner]), (WIDTH, HEIGHT))
            frames.append(cv2.blur(view, (1 + 2 * int(abs(speed) / 8), 1)))
        return np.stack(frames).clip(0)  # the blur rounds black to just below zero

    def expose(self, frames: np.ndarray) -> np.ndarray:
        """Return frames of linear light after an automatic exposure that lags, overshoots and moves in steps."""
        delay = self.pick(1, 2, 4)
        interval = self.pick(1, 1, 2, 3)
        rate = self.pick(0.06, 0.12, 0.2)
        gains = [0.2 / frames[0].mean()] * delay
        for time, frame in enumerate(frames[:-delay]):
            error = 0.2 / np.minimum(frame[::4, ::4] * gains[time], 1).mean()
            gains.append(gains[-1] * error ** (rate * interval * (time % interval == 0)))
        return 255 * np.minimum(frames * np.float32(gains)[:, None, None, None], 1) ** (1 / GAMMA)

    def draw_swings(self) -> None:
        self.write(self.expose(self.swing(self.pick(60, 90, 150))), "30p", 2)

    def draw_swung_film(self) -> None:
        frames = 15 + 200 * (self.swing(COUNT) / 2) ** (1 / GAMMA)
        self.write(self.age(frames, self.pick(0.02, 0.05), self.pick(4, 12)), "18p")

    def draw_noise(self) -> None:
        """Make a small video with strong noise and soft or flat parts, where each peak of noise stands out."""
        frames = self.move(self.pick(self.shoot, self.paint)(), self.sway(COUNT, self.pick(0, 0.5)))
        size = self.pick((256, 192), (320, 240), (384, 288))
        small = np.float32([cv2.GaussianBlur(cv2.resize(frame, size), (0, 0), 0.8) for frame in frames])
        self.write(small, noise=self.pick(5, 8, 12))

    def draw_shake(self, share: float = 1) -> None:
        offsets = self.sway(COUNT, self.pick(2, 4))
        offsets[round(share * COUNT) :] = 0
        self.write(self.move(self.shoot(), offsets), noise=2)

    def draw_tape(self) -> None:
        right = self.pick(2, 3, 5)
        down = self.pick(0, 0, 2)
        frames = []
        for image in read_footage(self.footage)[:24]:
            yuv = cv2.cvtColor(cv2.GaussianBlur(image, (0, 1), 1.2), cv2.COLOR_RGB2YCrCb).transpose(2, 0, 1)
            late = np.float32(delay_chroma(yuv, right, down))
            late[1:] += cv2.resize(self.rng.normal(0, 2, (240, 30)), (640, 480))
            frames.append(cv2.cvtColor(cv2.merge(list(late.clip(0, 255).astype(np.uint8))), cv2.COLOR_YCrCb2RGB))
        self.write(np.float32(frames), noise=3)


FILM = "deflicker despot"
FAMILIES: dict[str, tuple[Callable[[Drawing], None], str, str, str]] = {
    "film": (Drawing.draw_film, "film", FILM, "stabilize"),
    "second_film": (Drawing.draw_film, "film", FILM, "stabilize"),
    "clean_film": (lambda one: one.draw_film(is_dirty=False), "film", "deflicker", "stabilize"),
    "steady_film": (lambda one: one.draw_film(flickers=False), "film", "despot", "stabilize"),
    "titled_film": (Drawing.draw_titled_film, "film", FILM, "stabilize"),
    "cartoon": (Drawing.draw_cartoon, "cartoon", "", ""),
    "scanned_cartoon": (Drawing.draw_scanned_cartoon, "scanned cartoon", "", ""),
    "slides": (Drawing.draw_slides, "slides", "", ""),
    "screen": (Drawing.draw_screen, "screen", "", ""),
    "snow": (lambda one: one.draw_flyers((30, 150), 240), "snow, birds", "", "stabilize"),
    "birds": (lambda one: one.draw_flyers((4, 12, 40), 25), "snow, birds", "", "stabilize"),
    "lights": (Drawing.draw_lights, "lights", "", ""),
    "strobe": (Drawing.draw_strobe, "lights", "", ""),
    "pulse": (Drawing.draw_pulse, "pulse", "deflicker", ""),
    "pan": (Drawing.draw_pan, "camera", "", ""),
    "swings": (Drawing.draw_swings, "fast pans", "", "stabilize"),
    "second_swings": (Drawing.draw_swings, "fast pans", "", "stabilize"),
    "third_swings": (Drawing.draw_swings, "fast pans", "", "stabilize"),
    "swung_film": (Drawing.draw_swung_film, "film", FILM, "stabilize"),
    "noise": (Drawing.draw_noise, "noise", "", "stabilize"),
    "second_noise": (Drawing.draw_noise, "noise", "", "stabilize"),
    "bump": (lambda one: one.draw_shake(0.55), "camera", "", ""),
    "shake": (Drawing.draw_shake, "shaky", "stabilize", ""),
    "tape": (Drawing.draw_tape, "tape", "chroma_shift", ""),
}
"""How each is drawn, its kind, the repairs that it needs, and those that it allows."""
