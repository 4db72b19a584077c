"""Clips and jobs on which replayed steps meet all that may change between two frames."""

from pathlib import Path

import av
import cv2
import numpy as np

from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from tests.support.community_models import compact, write_model

HEIGHT, WIDTH = 36, 44
"""At x4, the output has to be padded for the generator."""

SEGMENT_FRAMES = 8

SHOTS = """
[[shot]]
start = 0.44
deblur = 0.05
denoise = 0.5
"""

DAMAGED = {"denoise": 0.3, "deblur": 0.2, "dehalo": 0.0, "deblock": 0.2}
CASES = {
    "x4": ("lite", 4, {}, {}),
    "x2": ("lite-x2", 2, DAMAGED, {}),
    "x4 shots": ("lite", 4, DAMAGED | {"batch": 3, "strength": 0.7}, {"temporal": "latent", "shots": "shots.toml"}),
    "x4 anchors": ("lite", 4, DAMAGED, {"temporal": "pixel"}),
    "x3 adaptive": ("lite", 3, {"adaptive": True}, {}),
    "x2 single": ("lite-x2", 2, DAMAGED, {"fuse": False}),
    "best": ("x4.safetensors", 4, {"prefilter": "lite-x2"}, {"detail_every": "auto", "grain": "auto"}),
    "x4 grey": ("lite", 4, {}, {}),
    "x4 rgb": ("lite", 4, DAMAGED | {"strength": 0.7}, {}),
}
"""The model, the scale, and the options of the model and of the video."""


def draw_pan(seed: int, places: list[int], light: int = 0) -> list[np.ndarray]:
    """Return a noisy pan. A place that comes twice is a repeated frame."""
    draw = np.random.default_rng(seed)
    scene = cv2.resize(draw.integers(30, 170, (6, 12, 3), np.uint8), (2 * WIDTH, HEIGHT), None, 0, 0, cv2.INTER_CUBIC)
    scene[: HEIGHT // 3] = np.linspace(100, 120, 2 * WIDTH)[:, None]
    frames = {place: scene[:, place : place + WIDTH] + draw.normal(light, 3, (HEIGHT, WIDTH, 3)) for place in places}
    return [frames[place].clip(0, 255).astype(np.uint8) for place in places]


def draw_frames(name: str) -> np.ndarray:
    scenes = {
        "scenes": [draw_pan(0, [0, 1, 2, 3, 3, 3, 4, 5, 6, 7, 8]), draw_pan(1, [9, 7, 5, 3, 1, 1, 0, 2], 60)],
        "pan": [draw_pan(0, list(range(20)))],
        "short": [draw_pan(0, list(range(4)))],
        "flash": [draw_pan(0, list(range(10))), draw_pan(1, [0, 1], 130), draw_pan(0, list(range(7)))],
    }
    return np.concatenate(scenes[name])


def write_clip(path: Path, frames: np.ndarray, pix_fmt: str = "yuv420p") -> None:
    with av.open(path, "w") as container:
        stream = container.add_stream("ffv1", 25, width=WIDTH, height=HEIGHT, pix_fmt=pix_fmt)
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame)))
        container.mux(stream.encode())


def write_sources(folder: Path) -> None:
    for name in ("scenes", "pan", "short", "flash"):
        write_clip(folder / f"{name}.mkv", draw_frames(name))
    write_clip(folder / "x4 grey.mkv", draw_frames("scenes"), "gray")
    write_clip(folder / "x4 rgb.mkv", draw_frames("scenes"), "bgr0")
    write_model(folder / "x4.safetensors", compact(4))
    (folder / "shots.toml").write_text(SHOTS)


def load_case(name: str, device: str, precision: str = "fp32", replays: bool = True):
    """Load a model that is bundled, or in the current folder."""
    model, scale, options, _ = CASES[name]
    loaded = load_upscaler(model, UpscaleOptions(scale, **options), device=device, precision=precision)
    loaded.planner.keeps_graphs = replays
    return loaded


def run_case(folder: Path, name: str, model, source: str = "scenes", **more) -> np.ndarray:
    """Return the samples as they are stored."""
    source = name if (folder / f"{name}.mkv").exists() else source
    video = {key: folder / value if key == "shots" else value for key, value in CASES[name][3].items()}
    target = folder / "out.mkv"
    encoding = Encoding("ffv1", pix_fmt="yuv420p")
    upscale(folder / f"{source}.mkv", target, model=model, video=VideoOptions(**video), encoding=encoding, **more)
    with av.open(target) as container:
        frames = np.stack([frame.to_ndarray() for frame in container.decode(video=0)]).astype(int)
    target.unlink()
    return frames
