"""Make each shot when it is first needed, from its number and a seed alone, and keep it in a cache folder."""

import hashlib
import json
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import numpy as np
import platformdirs
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.errors import RecipeError
from image_core.storage.files import replacing
from osediff_video.flow.estimate import estimate_flow, halve_luma
from train.data.files import Sources, find_sources, list_files
from train.data.identity import identify_files
from train.data.reader import Reader
from train.data.shots import scenes
from train.data.shots.compression import Yuv420, degrade_shot, subsample_chroma
from train.data.shots.faces import read_faces
from train.data.shots.footage import Frames, cut_shot, draw_footage, draw_weights, resized
from train.data.shots.graphics import graphic, screen, square
from train.data.shots.scenes import FRAMES, HEIGHT, WIDTH
from train.settings.data import DataConfig

LAYOUT = np.dtype(
    [
        ("high", np.uint8, (FRAMES, HEIGHT * 3 // 2, WIDTH)),
        ("low", np.uint8, (FRAMES, HEIGHT * 3 // 4, WIDTH // 2)),
        ("flow", np.float16, (FRAMES, 2, HEIGHT // 4, WIDTH // 4)),
    ]
)


class Shot(NamedTuple):
    """Hold the ground truth, its degraded half, and the optical flow from each degraded frame to the previous one.

    controls: that undo the damage, of a `DamagedPool`. is_measurable: the ground truth has no grain or blur of its own.
    mask: of a `FragilePool`, where its content is, (T, 1, H, W) at the source's size.
    """

    high: Yuv420
    low: Yuv420
    flow: NDArray[np.float16]
    controls: NDArray[np.float32] | None = None
    is_measurable: bool = True
    mask: NDArray[np.bool_] | None = None


class ShotPool:
    """Provide the shots of the training material, or of what is held out. Raises RecipeError for missing material."""

    layout = LAYOUT

    def __init__(self, data: DataConfig, held_out: bool = False) -> None:
        self.data, self.sources = data, split_sources(data)[held_out]
        self.weights = draw_weights(self.sources.videos)
        fonts = data.shots.fonts
        self.fonts = list_files(Path(fonts), (".otf", ".ttf"), "fonts", "data.shots.fonts") if fonts else []
        faces = "" if held_out else data.shots.faces
        self.heads = read_faces(Path(data.folder), Path(faces)) if faces else []
        self.seed = (0, 1) if held_out else (data.shots.seed, 0)
        self.cache = Path(data.shots.folder or platformdirs.user_cache_path("osediff-video") / "shots")
        self.reader = Reader(data)
        files = identify_files([*self.sources.images, *self.sources.videos, *self.fonts])
        identity = hashlib.sha256(json.dumps([self.seed, data.clip_share, data.drawn, files]).encode())
        for head in self.heads:
            identity.update(head.tobytes())
        self.folder = self.cache / identity.hexdigest()[:12]

    def __getitem__(self, number: int) -> Shot:
        path = self.path(number)
        if not path.is_file():
            rng = np.random.default_rng((*self.seed, number))
            shot = self.reader.draw_usable(lambda: self.make(rng))
            self.folder.mkdir(parents=True, exist_ok=True)
            with replacing(path) as part:
                np.array(shot[: len(self.layout.descr)], self.layout).tofile(part)
        return Shot(*np.memmap(path, self.layout, "r")[0])

    def path(self, number: int) -> Path:
        return self.folder / f"{number:06d}.bin"

    def draw(self, progress: float, rng: Generator) -> Shot:  # noqa: ARG002
        """Return a random shot. progress: of the run, from 0 to 1."""
        return self[int(rng.integers(self.data.shots.count))]

    def make(self, rng: Generator) -> Shot:
        high = subsample_chroma(scenes.with_events(self.scene(rng), self.fonts, rng))
        low = degrade_shot(high, rng)
        return Shot(high, low, estimate_flows(low))

    def scene(self, rng: Generator) -> Frames:
        """Return a piece of a video, or an animated photograph or drawing."""
        kind, videos = rng.random(), self.sources.videos
        if videos and self.data.drawn <= kind < self.data.drawn + self.data.clip_share:
            return cut_shot(self.footage(rng), HEIGHT, WIDTH, rng)
        frames = self.animated(kind < self.data.drawn, rng)
        if rng.random() < 0.3:
            frames = scenes.with_foreground(frames, self.animated(kind < self.data.drawn, rng), rng)
        return frames

    def text_scene(self, rng: Generator) -> Frames:
        page = screen(square(self.photo(rng)), self.fonts, rng)
        return scenes.filmed(scenes.to_yuv(page), rng, still=0.35)

    def photo(self, rng: Generator) -> NDArray[np.uint8]:
        return self.reader.read_image(self.sources.images[rng.integers(len(self.sources.images))])

    def footage(self, rng: Generator) -> Frames:
        videos = self.sources.videos
        return draw_footage(videos[rng.choice(len(videos), p=self.weights)], FRAMES, rng)

    def animated(self, drawn: bool, rng: Generator) -> Frames:
        photo = self.photo(rng)
        if drawn:
            return scenes.filmed(scenes.to_yuv(graphic(photo, self.fonts, rng)), rng, still=0.35)
        scale = rng.uniform(0.6, 1.0)  # also hides the photograph's own JPEG artifacts
        image = scenes.to_yuv(photo, full_range=rng.random() < 0.2)
        return scenes.filmed(resized(image, *(round(side * scale) for side in photo.shape[:2])), rng)


def estimate_flows(low: Yuv420) -> NDArray[np.float16]:
    images = [halve_luma(frame[: len(frame) * 2 // 3]) for frame in low]
    flows = [estimate_flow(current, previous) for previous, current in pairwise(images)]
    return np.stack([np.zeros_like(flows[0]), *flows]).astype(np.float16)


def split_sources(data: DataConfig) -> tuple[Sources, Sources]:
    """Return the files to train on, and those held out. Raises RecipeError."""
    training, held_out = find_sources(data)
    if not training.images:
        raise RecipeError("the compact network needs photographs: set data.folder or data.lists")
    videos = [video for video in training.videos if video.name in data.shots.holdout]
    kept = [video for video in training.videos if video not in videos]
    return Sources(training.images, kept), Sources(held_out.images, videos)
