"""Measure --restore-color, --chroma-shift and --dedot: one JSON line a row. Colour differences are CIE76.

The limits were chosen on the training data, the faded prints and the real clips. `faded_pictures` measures simulated
fading on pictures that are held out.
"""

import argparse
import json
import tempfile
import time
from collections.abc import Iterator, Sequence
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from benchmarks.support import color_damage as damage
from benchmarks.support.encoded_clips import decoded
from osediff_video import Encoding, UpscaleOptions, VideoOptions, upscale
from osediff_video.images.image_file import read_image
from osediff_video.images.restore import restore_color
from osediff_video.media.interlace.frames import buffer_arguments, chain
from osediff_video.pipeline.chroma_shift import measure_shift
from osediff_video.sources.open import open_source

Rows = Iterator[dict[str, Any]]
DELAYS = (0, 0), (1, 0), (2.5, 1), (4, 2), (5, 3)
PROGRESSIVE = VideoOptions(deinterlace="off")


def summarize(values: Sequence[float]) -> dict[str, float]:
    facts = {"count": len, "mean": np.mean, "median": np.median, "worst": max}
    return {name: round(float(measure(values)), 2) for name, measure in facts.items()}


def list_clips(data: Path, *folders: str) -> list[Path]:
    return [path for name in folders for path in sorted((data / "video" / name).iterdir()) if path.suffix != ".csv"]


def read_yuv(path: Path, count: int | None = None, max_width: int = 720) -> np.ndarray:
    frames = decoded(path, count)
    scale = min(1, max_width / frames[0].width)
    size = [2 * round(scale * side / 2) for side in (frames[0].width, frames[0].height)]
    planes = (frame.to_ndarray(format="yuv444p") for frame in frames)
    return np.float32([[cv2.resize(plane, size, interpolation=cv2.INTER_AREA) for plane in yuv] for yuv in planes])


def run_plain(source: Path, folder: Path, strength: float = 0, **video: Any) -> Path:
    options = UpscaleOptions(1, restore_color=strength)
    settings = {"video": VideoOptions(deinterlace="off", **video), "encoding": Encoding("ffv1")}
    return upscale(source, folder / "out.mkv", model="none", options=options, overwrite=True, **settings).target


def measure_fading(data: Path, folder: Path) -> Rows:
    def compare(image: np.ndarray, truth: np.ndarray) -> float:
        return damage.measure_difference(restore_color(image, 1)[0], truth)

    for path in sorted((data / "faded").glob("*_graded.jpg")):
        faded = read_image(path.with_name(path.name.replace("_graded", ""))).image
        graded = read_image(path).image
        yield {"print": path.stem, "before": damage.measure_difference(faded, graded), "after": compare(faded, graded)}
    kodak = [read_image(path).image for path in sorted((data / "val" / "kodak24").glob("*.png"))]
    yield {"unfaded photographs": summarize([compare(image, image) for image in kodak])}
    moved = {}
    for clip in list_clips(data, "real", "old", "clips"):
        lasts = [decoded(run_plain(clip, folder, strength, end_s="0.3"))[-1] for strength in (0, 1)]
        moved[clip.stem] = round(damage.measure_difference(*(one.to_ndarray(format="rgb24") for one in lasts)), 1)
    yield {"unfaded clips": summarize(list(moved.values())), "moved": {name: by for name, by in moved.items() if by}}


def measure_delays(data: Path, folder: Path) -> Rows:
    def find_delay(path: Path) -> np.ndarray:
        return 0 - np.array(measure_shift(open_source(path, PROGRESSIVE)[0], lambda _: None))

    errors = {delay: list[float]() for delay in DELAYS}
    for path in sorted((data / "val" / "kodak24").glob("*.png")):
        yuv = read_yuv(path)[0]
        noise = np.random.default_rng(0).normal(0, 2, yuv.shape)
        for delay, found in errors.items():
            clip = damage.write_yuv(folder / "in.mkv", [damage.delay_chroma(yuv, *delay) + noise])
            found.append(np.abs(find_delay(clip) - delay).max())
    for delay, found in errors.items():
        yield {"drawn": delay, "error": summarize(found), "within 0.5": int(np.less(found, 0.51).sum())}
    delays = {clip.stem: find_delay(clip).tolist() for clip in list_clips(data, "real", "old", "clips")}
    yield {"clips": len(delays), "shifted": {name: delay for name, delay in delays.items() if any(delay)}}


def dedot_with_ffmpeg(path: Path) -> np.ndarray:
    frames = decoded(path)
    graph = chain(buffer_arguments(frames[0]), ("dedot", "m=dotcrawl+rainbows"))
    for frame in (*frames, None):
        graph.vpush(frame)
    return np.float32([graph.vpull().to_ndarray() for _ in frames])


def measure_dedot(data: Path, folder: Path) -> Rows:
    """Yield the share of crosstalk left in a still picture with noise, and what changes in a clean, moving clip."""
    methods = {"ours": lambda path: read_yuv(run_plain(path, folder, dedot=True)), "ffmpeg": dedot_with_ffmpeg}
    clips = [read_yuv(clip, 12, 480) for clip in list_clips(data, "clips")]
    for name, method in methods.items():
        for system in damage.SUBCARRIERS:
            left = []
            for frames in clips:
                still = frames[0]
                drawn = np.array([damage.add_crosstalk(still, number, system) for number in range(12)]) - still
                noisy = still + drawn + np.random.default_rng(0).normal(0, 2, drawn.shape)
                errors = method(damage.write_yuv(folder / "in.mkv", noisy)) - still
                left.append((errors * drawn).sum((0, 2, 3)) / np.square(drawn).sum((0, 2, 3)))
            dots, rainbows, _ = np.transpose(left)
            yield {"method": name, "system": system, "dots": summarize(dots), "rainbows": summarize(rainbows)}
        changes = [np.abs(method(damage.write_yuv(folder / "in.mkv", frames)) - frames) for frames in clips]
        yield {"method": name, "ppm changed by over 8": summarize([1e6 * (change > 8).mean() for change in changes])}


def measure_speed(data: Path, folder: Path) -> Rows:
    """Yield the CPU time at x2 with all three options at work, relative to none, in turns."""
    frames = []
    for frame in decoded(data / "video" / "real" / "home_dog_walk.mp4", 100):
        faded = av.VideoFrame.from_ndarray(damage.fade_image(frame.to_ndarray(format="rgb24")))
        frames.append(damage.delay_chroma(faded.to_ndarray(format="yuv444p"), 3, 0))
    source = damage.write_yuv(folder / "in.mkv", frames, pix_fmt="yuv420p")

    def time_run(is_on: bool, end_s: Fraction | None = None) -> float:
        video = VideoOptions(chroma_shift="auto" if is_on else None, dedot=is_on, end_s=end_s)
        options = UpscaleOptions(2, restore_color=float(is_on))
        started = time.process_time()
        upscale(source, folder / "out.mp4", options=options, video=video, overwrite=True)
        return time.process_time() - started

    time_run(True, Fraction(1, 5))
    yield {"time ratio": summarize([time_run(True) / time_run(False) for _ in range(3)])}


PARTS = {"fading": measure_fading, "delay": measure_delays, "dedot": measure_dedot, "speed": measure_speed}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="+", choices=PARTS)
    parser.add_argument("--data", type=Path, required=True)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        for part in arguments.parts:
            for row in PARTS[part](arguments.data, Path(folder)):
                print(json.dumps(row), flush=True)


if __name__ == "__main__":
    main()
