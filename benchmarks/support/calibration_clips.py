"""Make the short clips, clean and damaged, that `benchmarks.calibration` fits on and reports on."""

from fractions import Fraction
from pathlib import Path

import av
import numpy as np
from numpy.random import Generator

from benchmarks.support.encoded_clips import CLIPS, decoded, scaled
from train.data.encoders import encoder_options
from train.data.shots.compression import Yuv420, draw_generation, transcode_shot

WIDTH, HEIGHT, FRAMES = 640, 384, 8

DAMAGE, CRF = ("noisy", "tape", "soft", "web", "blocky", "sharpened"), {"noisy": 20, "tape": 20}

SOURCE_HEIGHTS = 432, 720
"""A clip is reduced to each before it is cropped. At the second, the camera's softness and sharpening still show."""


def split_clips(data: Path) -> tuple[list[Path], list[Path]]:
    """Return the clips to fit on, and those to report on: every fifth, and all that other benchmarks measure."""
    measured = [data / path for path in CLIPS.values()]
    others = sorted(set((data / "video" / "train").glob("*.mp4")) - set(measured))
    return [clip for clip in others if clip not in others[::5]], others[::5] + measured


def ground_truths(clip: Path, cache: Path) -> list[Yuv420]:
    """Return the middle of a clip's first frames, for each of `SOURCE_HEIGHTS`."""
    if not (file := cache / f"{clip.stem}.npy").exists():
        frames, versions = decoded(clip, FRAMES), []
        width, height = frames[0].width, frames[0].height
        for side in SOURCE_HEIGHTS:
            zoom = max(min(1, side / min(width, height)), WIDTH / width)
            reduced = scaled(frames, 4 * round(zoom * width / 4), 4 * round(zoom * height / 4), "lanczos")
            versions.append(filtered(np.stack([frame.to_ndarray() for frame in reduced]), f"crop={WIDTH}:{HEIGHT}"))
        np.save(file, versions)
    return list(np.load(file))


def filtered(shot: Yuv420, filters: str) -> Yuv420:
    """Pass frames through a chain of FFmpeg's filters."""
    frames, graph = [av.VideoFrame.from_ndarray(frame, "yuv420p") for frame in shot], av.filter.Graph()
    source = graph.add_buffer(None, frames[0].width, frames[0].height, frames[0].format, None, Fraction(1, 25))
    steps = [graph.add(*step.split("=", 1)) for step in (*filters.split(","), "format=yuv420p")]
    graph.link_nodes(source, *steps, graph.add("buffersink")).configure()
    results = []
    for number, frame in enumerate(frames):
        frame.pts, frame.time_base = number, Fraction(1, 25)
        graph.vpush(frame)
        results.append(graph.vpull().to_ndarray())
    return np.stack(results)


def source(truth: Yuv420, kind: str, scale: int, rng: Generator, is_image: bool = False) -> Yuv420:
    """Reduce a clip, damage it by a random amount, and encode it. kind: "clean" or one of `DAMAGE`."""
    amount, reduce = rng.random(), f"scale={WIDTH // scale}:{HEIGHT // scale}:flags=bicubic"
    filters = {
        "noisy": f"{reduce},noise=alls={round(8 + 14 * amount)}:allf=t",
        "soft": f"gblur=sigma={scale * (0.6 + 0.6 * amount)}:steps=3,{reduce}",
        "sharpened": f"{reduce},unsharp=5:5:{0.4 + amount}",
        "tape": f"scale={WIDTH // scale // 2}:{HEIGHT // scale},{reduce},unsharp=7:3:{0.7 + amount},"
        f"noise=alls={rng.integers(8, 14)}:allf=t",
        "web": f"gblur=sigma={scale * (0.3 + 0.5 * amount)}:steps=3,{reduce}",
    }
    low = filtered(truth, filters.get(kind, reduce))
    if kind in ("web", "blocky"):
        low = transcode_shot(low, *draw_generation(rng, rng.uniform(0.3, 0.8), is_old=True))
    if is_image:
        return transcode_shot(low[-1:], "mjpeg", {"qmin": "2", "qmax": "2", "strict": "unofficial"})
    return transcode_shot(low, "libx264", encoder_options("libx264", CRF.get(kind, 23), "medium"))
