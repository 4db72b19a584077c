"""Measure --despot, --deflicker and --stabilize beside the filters of an `ffmpeg` on the PATH, on luma.

dirt, flicker: drawn on clips; --tuning takes those that the constants were chosen on. film: real flicker. shake: real
shake and tripods. speed: all three at x2, in turns. sheets: strips of old-film and the default, shuffled, and the key.
"""

import argparse
import json
import random
import subprocess
import tempfile
from collections.abc import Iterator
from fractions import Fraction
from functools import cache
from pathlib import Path

import cv2
import numpy as np

from benchmarks.against_checkout import HERE, measure_run
from benchmarks.deinterlacing import Row, print_rows
from benchmarks.support.encoded_clips import decoded
from benchmarks.support.film_damage import draw_dirt, draw_flicker, measure_flicker, measure_jitter, track_corners
from osediff_video.planes.picture import FOR_RGB
from osediff_video.stage import Format, Stage
from osediff_video.stages.film.deflicker import Deflicker
from osediff_video.stages.film.despot import Despot
from osediff_video.stages.film.stabilize import Stabilize, TrackCamera
from osediff_video.stages.motion import Motion
from osediff_video.stages.pictures import Pictures
from osediff_video.types import Frame, Planes

TUNING = [
    f"train/{name}*"
    for name in (
        "park_jump",
        "sparks",
        "waves",
        "bee",
        "robin",
        "motorway",
        "follow_plaza",
        "talking_man_sofa",
        "wheat",
    )
]
UNSEEN = [
    "clips/*dog*", "clips/*blocks*", "clips/*juggle*", "clips/*bunny*", "real/cartoon*", "real/cctv_shop*",
    "real/home_dog*", "real/home_kitchen*", "real/*baseball*", "real/*weightlifter*", "old/*fountain*",
]  # fmt: skip
FILMS = ["old/*earthquake*", "old/*market*", "old/*robbery*", "real/film*"]
SHAKY = ["old/*fountain*", "old/shaky_street*", "old/*walking*", "real/home_dog*", "real/home_kitchen*", *FILMS]
TRIPODS = ["real/cctv_corridor*", "real/cctv_shop*", "clips/*dog*", "clips/*juggle*"]
CROP, SHOWN = 200, 4


@cache
def read_luma(path: Path, count: int, width: int = 480) -> np.ndarray:
    frames = decoded(path, count)
    width = min(width, frames[0].width)
    height = frames[0].height * width // frames[0].width // 2 * 2
    return np.stack([one.reformat(width, height, "yuv420p").to_ndarray()[:height] for one in frames])


def run_stages(luma: np.ndarray, *stages: Stage) -> np.ndarray:
    (_, height, width), grey = luma.shape, np.full_like(luma[0, ::2, ::2], 128)
    frames: Iterator[Frame] = (Frame(planes=Planes(y, grey, grey, 8, FOR_RGB), index=n) for n, y in enumerate(luma))
    source = Format(height, width, 8, Fraction(25), Fraction(1))
    for stage in (Pictures(source.frame_rate), Motion(source, (), repairs_film=True), *stages):
        frames = stage.run(frames)
    return np.stack([one.planes.converted(8, FOR_RGB, *one.planes.grid).y for one in frames if one.planes])


def run_ffmpeg(luma: np.ndarray, *passes: str) -> np.ndarray:
    (count, height, width), raw = luma.shape, ["-f", "rawvideo", "-pix_fmt", "yuv420p"]
    source = np.concatenate([luma, np.full_like(luma[:, ::2], 128)], 1).tobytes()
    with tempfile.TemporaryDirectory() as folder:
        for filters in passes:
            command = ["ffmpeg", *raw, "-s", f"{width}x{height}", "-i", "-", "-vf", filters, *raw, "-"]
            result = subprocess.run(command, input=source, capture_output=True, check=True, cwd=folder).stdout
    return np.frombuffer(result, np.uint8).reshape(-1, height * 3 // 2, width)[:count, :height]


def measure_dirt(path: Path) -> Row:
    """Return percentages: of the squared error that goes, and of clean pixels that change by more than 12."""
    clean, row = read_luma(path, 50)[22:], {}  # earlier frames served for tuning
    dirty = draw_dirt(clean, np.random.default_rng(list(path.name.encode())))
    mirrored = dirty[[2, *range(len(dirty)), -3]]
    results = {"": run_stages(dirty, Despot()), "tmedian ": run_ffmpeg(mirrored, "tmedian")[: len(clean)]}
    before = dirty.astype(np.float32) - clean
    for name, result in results.items():
        after = result.astype(np.float32) - clean
        row[f"{name}removed"] = 100 - 100 * float(np.square(after[before != 0]).sum() / np.square(before).sum())
        row[f"{name}harmed"] = 100 * (np.abs(after[before == 0]) > 12).mean()
    return row


def measure_drawn_flicker(path: Path) -> Row:
    """Return the share of the error's change from frame to frame that is left, and the RMS change of a clean clip."""
    clean, row = read_luma(path, 32), {}
    for kind in ("global", "local"):
        source = draw_flicker(clean, np.random.default_rng(0), kind == "local")
        results = source, run_stages(source, Deflicker()), run_ffmpeg(source, "tmidequalizer")
        before, ours, theirs = (measure_flicker(one.astype(np.float32) - clean, 8, 1) for one in results)
        row |= {kind: ours / before, f"tmidequalizer {kind}": theirs / before}
    return row | {"clean": float(np.sqrt(np.square(run_stages(clean, Deflicker()) - clean.astype(float)).mean()))}


def measure_film(path: Path) -> Row:
    source = read_luma(path, 60)
    results = {"source": source, "ours": run_stages(source, Deflicker())}
    results |= {name: run_ffmpeg(source, name) for name in ("tmidequalizer", "deflicker")}
    return {f"{name} {n}x{n}": measure_flicker(one, n) for n in (1, 4) for name, one in results.items()}


def measure_shake(path: Path) -> Row:
    """Return jitter and the largest shift in pixels, and the largest zoom in percent."""
    source = read_luma(path, 140, 640)[-90:]  # the constants were chosen on the first 45 frames
    row, ours = {"source": measure_jitter(source)}, run_stages(source, TrackCamera(), Stabilize())
    for name, result in {"ours": ours, "vidstab": run_ffmpeg(source, "vidstabdetect", "vidstabtransform")}.items():
        moves = np.array(list(map(track_corners, source[::4], result[::4])))
        row |= {name: measure_jitter(result), f"{name} zoom": 100 * moves[:, 3].max() - 100}
        row[f"{name} shift"] = np.abs(moves[:, :3]).max()
    return row


def measure_speed(path: Path) -> Row:
    with tempfile.TemporaryDirectory() as folder:
        words = [str(path.resolve()), "--scale", "2", "--end", "2", "--overwrite", "-o", f"{folder}/out.mkv"]
        repairs = ["--deflicker", "--despot", "--stabilize"]
        runs = np.array([measure_run(HERE, words + more) for more in (repairs, [], [], repairs)])
    return dict(zip(("cpu", "wall", "memory"), (runs[0] + runs[3]) / (runs[1] + runs[2]), strict=True))


def write_sheets(path: Path, folder: Path) -> None:
    """Write three random crops of consecutive frames at x2, a row for each method."""
    results, rng = {}, random.Random(path.name)
    with tempfile.TemporaryDirectory() as work:
        for name, words in {"default": [], "old-film": ["--preset-file", "old-film"]}.items():
            measure_run(HERE, [str(path.resolve()), "--scale", "2", "--end", "2", "-o", f"{work}/{name}.mkv", *words])
            results[name] = np.stack([one.to_ndarray(format="bgr24") for one in decoded(Path(work, f"{name}.mkv"))])
    count, height, width, _ = results["default"].shape
    for number in range(3):
        first, y, x = (
            rng.randrange(10, count - SHOWN),
            rng.randrange(height - 2 * CROP),
            rng.randrange(width - 2 * CROP),
        )
        order = random.sample(list(results), 2)
        rows = [
            np.hstack(list(results[one][first : first + SHOWN, y : y + 2 * CROP, x : x + 2 * CROP])) for one in order
        ]
        cv2.imwrite(str(folder / f"{path.stem}_{number}.png"), np.vstack(rows))
        print(json.dumps({f"{path.stem}_{number}": order}))


def main() -> None:
    parts = {
        "dirt": (measure_dirt, UNSEEN), "flicker": (measure_drawn_flicker, UNSEEN), "film": (measure_film, FILMS),
        "shake": (measure_shake, SHAKY), "tripods": (measure_shake, TRIPODS),
        "speed": (measure_speed, [FILMS[1], FILMS[3], SHAKY[3]]),
    }  # fmt: skip
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=[*parts, "sheets"])
    parser.add_argument("--data", type=Path, required=True)
    parser.add_argument("--tuning", action="store_true")
    parser.add_argument("--sheets", type=Path, default=Path(), metavar="FOLDER")
    given = parser.parse_args()
    measure, clips = parts.get(given.part, (None, FILMS))
    paths = [next((given.data / "video").glob(clip)) for clip in (TUNING if given.tuning else clips)]
    if measure:
        print_rows(({"clip": path.stem} | measure(path) for path in paths), digits=3)
    else:
        for path in paths:
            write_sheets(path, given.sheets)


if __name__ == "__main__":
    main()
