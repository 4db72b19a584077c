"""Provide shots with the content of fragile.py, for either compact network."""

from fractions import Fraction

import av
import cv2
import numpy as np
from numpy.random import Generator

from image_core.options.controls import Controls
from train.data.shots import fragile
from train.data.shots.compression import Yuv420, draw_generation, pick, subsample_chroma, transcode_shot
from train.data.shots.damage import Signal, add_noise, damaged, draw_scaler, packed
from train.data.shots.damaged_pool import DamagedPool
from train.data.shots.footage import Frames, resized
from train.data.shots.pool import Shot, ShotPool, estimate_flows
from train.data.shots.scenes import FRAMES, HEIGHT, WIDTH
from train.settings.data import DataConfig

VERSION = 1
"""Counts up when shots change, so that cached ones are not used."""

KINDS = {
    "objects": fragile.with_objects,
    "rain": fragile.with_rain,
    "points": fragile.with_points,
    "slats": fragile.with_slats,
    "pixel art": fragile.with_pixel_art,
}
DAMAGED_SHARES = {"objects": 0.2, "rain": 0.27, "points": 0.23, "slats": 0.08, "pixel art": 0.22}
CLEAN_SHARES = {"slats": 0.5, "pixel art": 0.5}
"""The network for clean sources keeps the other kinds already."""


class FragilePool(ShotPool):
    """Make shots as `ShotPool` does, each with a mask of the added content. Raises RecipeError."""

    layout = np.dtype([*DamagedPool.layout.descr, ("mask", np.bool_, (FRAMES, 1, HEIGHT // 2, WIDTH // 2))])

    def __init__(self, data: DataConfig) -> None:
        super().__init__(data)
        self.seed = (data.shots.seed, 2)
        self.folder = self.folder.with_name(f"{self.folder.name}-fragile-{VERSION}-{data.shots.damaged:d}")

    def __getitem__(self, number: int) -> Shot:
        shot = super().__getitem__(number)
        return shot if self.data.shots.damaged else shot._replace(controls=None)

    def make(self, rng: Generator) -> Shot:
        is_damaged = self.data.shots.damaged
        kind = pick(DAMAGED_SHARES if is_damaged else CLEAN_SHARES, rng)
        frames, mask = KINDS[kind](self.scene(rng), rng)
        if kind == "pixel art":
            low, controls = lightly_damaged(frames, "area", 0.3 * is_damaged, rng)
            # an estimator takes hard pixels for halos or noise
            mistaken = rng.random(4) * (1, 0.3, 1, 1) * (rng.random(4) < 0.5)
            controls = Controls(*np.maximum(controls, mistaken))
            is_art = mask[..., None]
            frames = np.where(is_art, softened(frames), frames)
        elif is_damaged and rng.random() < (0.5 if kind == "objects" else 0.15):
            low, controls = damaged(frames, rng)
        else:
            low, controls = lightly_damaged(frames, draw_scaler(rng), 0.85 if is_damaged else 0, rng)
        if kind == "slats" and rng.random() < 0.6:
            low = deinterlaced(low, rng)
        margin = np.ones((32, 32) if kind == "pixel art" else (4, 4), np.uint8)  # artifacts spread far from dither
        grown = np.stack([cv2.dilate(one, margin)[1::2, 1::2] for one in mask.astype(np.uint8)])
        return Shot(
            subsample_chroma(frames), low, estimate_flows(low), np.array(controls, np.float32), True, grown[:, None] > 0
        )


def lightly_damaged(frames: Frames, scaler: str, noisy_share: float, rng: Generator) -> tuple[Yuv420, Controls]:
    """Do as `damaged` with noise and one mild encode at most: content that is gone could only be invented."""
    signal = Signal(frames)
    signal.resize(HEIGHT // 2, WIDTH // 2, scaler)
    if rng.random() < noisy_share:
        add_noise(signal, rng, most=9)
    if rng.random() < 0.85:
        signal.encode(*draw_generation(rng, rng.triangular(0, 0.2, 0.6), is_old=rng.random() < 0.15))
    return packed(signal.luma, signal.chroma), signal.controls()


def softened(frames: Frames) -> Frames:
    """Return the mean of square pixels and their interpolation. Squares alone would teach jagged edges."""
    return np.stack([cv2.addWeighted(one, 0.5, resized(one[::2, ::2], HEIGHT, WIDTH), 0.5, 0) for one in frames])


def deinterlaced(low: Yuv420, rng: Generator) -> Yuv420:
    """Weave pairs of frames, encode them and separate them with bwdif, which leaves specks on fine lines."""
    woven, graph = low[::2].copy(), av.filter.Graph()
    woven[:, 1 : HEIGHT // 2 : 2] = low[1::2, 1 : HEIGHT // 2 : 2]
    woven[:, HEIGHT // 2 :, WIDTH // 4 :] = low[1::2, HEIGHT // 2 :, WIDTH // 4 :]  # two chroma lines share a row
    source = graph.add_buffer(None, WIDTH // 2, HEIGHT // 2, av.VideoFormat("yuv420p"), None, Fraction(1, 25))
    graph.link_nodes(source, graph.add("bwdif", "send_field:tff:all"), graph.add("buffersink")).configure()
    for number, planes in enumerate(
        transcode_shot(woven, *draw_generation(rng, rng.uniform(0, 0.4), rng.random() < 0.5))
    ):
        frame = av.VideoFrame.from_ndarray(planes, "yuv420p")
        frame.pts = number
        graph.vpush(frame)
    graph.vpush(None)
    return np.stack([graph.vpull().to_ndarray() for _ in low])
