"""Measure what restoration keeps of rain, stars, a red ball and other content: one JSON line a case and scale.

Results have the default encoding and are reduced to twice the source's size. Percentages are of what Lanczos shows.
Noise is the deviation of luma over time where nothing moves. Unknown arguments go to `upscale`, such as --no-guard.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import av
import cv2
import numpy as np

from benchmarks.support.stamp import stamp

Scores = dict[str, float]
WIDTH, SETTLED = 512, 8
PROGRAM = sys.executable, "-m", "cli"


@dataclass(frozen=True)
class Case:
    """Hold a result and Lanczos, as (T, 3, H, W) of YUV in 8-bit code values."""

    source: Path
    target: Path
    result: np.ndarray
    plain: np.ndarray

    def percent(self, measure: Callable[[np.ndarray], float]) -> float:
        return 100 * measure(self.result) / measure(self.plain)


def read(path: Path) -> np.ndarray:
    with av.open(str(path)) as container:
        frames = [
            frame.reformat(WIDTH, frame.height * WIDTH // frame.width, "yuv444p", interpolation="LANCZOS").to_ndarray()
            for frame in container.decode(video=0)
        ]
    return np.array(frames, np.float32)


def noise(video: np.ndarray) -> float:
    return float(video[SETTLED:, 0].std(0).mean())


def ball(case: Case) -> Scores:
    def red(video: np.ndarray, age: int) -> float:
        change = video[:, 2] - np.median(video[:, 2], 0)
        places = [(n, 300 - 6 * (n - age), 30 + 20 * (n - age)) for n in range(4, len(video))]
        return float(np.mean([change[n, y - 3 : y + 4, x - 3 : x + 4] for n, y, x in places]))

    colour, ghost = (100 * red(case.result, age) / red(case.plain, 0) for age in (0, 1))
    return {"colour": colour, "ghost": ghost, "noise": case.percent(lambda video: noise(video[..., 320:, :]))}


def rain(case: Case) -> Scores:
    def moving(video: np.ndarray) -> np.ndarray:
        return (video[:, 0] - np.median(video[:, 0], 0))[4:]

    streaks = np.array([cv2.GaussianBlur(frame, (0, 0), 1, sigmaY=4) for frame in moving(case.plain)]) > 7
    dry = np.array([cv2.dilate(frame.view(np.uint8), np.ones((9, 9))) for frame in streaks]) == 0
    return {
        "contrast": case.percent(lambda video: moving(video)[streaks].mean()),
        "noise": case.percent(lambda video: moving(video)[dry].std()),
    }


def stars(case: Case) -> Scores:
    rows, columns = np.loadtxt(case.source.with_name("stars_places.txt"), int).T

    def contrast(video: np.ndarray) -> np.ndarray:
        mean = video[SETTLED:, 0].mean(0)
        return (cv2.blur(mean, (3, 3)) - cv2.blur(mean, (15, 15)))[rows, columns]

    kept = contrast(case.result) / contrast(case.plain)
    return {"stars": (kept > 0.5).sum(), "contrast": 100 * kept.mean(), "noise": case.percent(noise)}


def game(case: Case) -> Scores:
    # what the result adds to the checkerboard, in the means of its rows and columns
    stripes = [0.0]
    for result, plain in zip(case.result[:, 0, 216:288], case.plain[:, 0, 216:288], strict=True):
        inside = cv2.erode((cv2.blur(plain.std(0)[None], (5, 1)) > 3).view(np.uint8), np.ones((1, 25)))[0] > 0
        stripes += [(result - plain)[:, inside].mean(axis).std() for axis in (0, 1) if inside.sum() > 32]
    return {"contrast": case.percent(lambda video: video[:, 0, 310:].std()), "stripes": max(stripes)}


def slats(case: Case) -> Scores:
    if len(case.result) != len(case.plain):
        return {"frames": len(case.result)}
    result, plain = (np.diff(video[:, 0, 200:265, 20:95], axis=1) for video in (case.result, case.plain))
    return {"frames": len(result), "pattern": 100 * ((result * plain).sum((1, 2)) / (plain**2).sum((1, 2))).min()}


def hatching(case: Case) -> Scores:
    return {"step": np.abs(np.diff(case.result[:, 0, 205:295, 95:170])).mean((1, 2)).max()}


def bands(case: Case) -> Scores:
    with av.open(str(case.target)) as container:
        *_, frame = container.decode(video=0)
    luma = np.frombuffer(frame.planes[0], np.uint16).reshape(frame.height, -1)
    return {"on 8-bit levels": 100 * (luma[: frame.height * 3 // 4, : frame.width] % 4 == 0).mean()}


def rows(case: Case) -> Scores:
    return {"rows": case.result.shape[2]}


def ghost(case: Case) -> Scores:
    plain, changes = case.plain[:, 0], (case.result - case.plain)[36:, 0]
    letters = plain.max(0) - plain[-1] > 30
    around = cv2.dilate(letters.view(np.uint8), np.ones((17, 17))) > letters
    return {"levels": (changes[:, letters].mean(1) - changes[:, around].mean(1)).max()}


def blotches(case: Case) -> Scores:
    chroma = case.result[4:, 1:]
    return {"per mille": 1000 * (np.linalg.norm(chroma - np.median(chroma, 0), axis=1) > 6).mean()}


def holes(case: Case) -> Scores:
    with av.open(str(case.target)) as container:
        luma = np.array([frame.to_ndarray(format="gray") for frame in container.decode(video=0)], np.float32)
    tiles = luma.reshape(len(luma), luma.shape[1] // 8, 8, -1, 8)
    grain = np.diff(np.diff(tiles, axis=2), axis=4).std((2, 4)) / 1.5
    return {"holes": 100 * (grain[abs(tiles.mean((2, 4)) - 125) < 75] < 1).mean()}


CASES: dict[str, tuple[Callable[[Case], Scores], str]] = {
    "red_ball": (ball, ""),
    "letterboxed_noise": (lambda case: {"noise": noise(case.result[..., 70:314, :])}, ""),
    "progressive_louvres": (slats, ""),
    "rain": (rain, ""),
    "stars": (stars, ""),
    "dithered_game": (game, ""),
    "subtitle_on_the_edge": (rows, "--crop auto --strict"),
    "noise_rises": (lambda case: {"noise": noise(case.result[-10 - SETTLED :])}, ""),
    "interlaced_louvres": (hatching, ""),
    "dusk_sky": (bands, "--pix-fmt yuv420p10le"),
    "caption_line": (rows, "--crop auto"),
    "faded_title": (ghost, ""),
    "dim_noise": (blotches, ""),
    "soft_background": (holes, "--grain 3 --codec ffv1"),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("folder", type=Path, help="holds the cases")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--scales", nargs="+", default=["2", "4"])
    parser.add_argument("--checkout", type=Path, help="another version of this program to run")
    parser.add_argument("--keep", type=Path, help="folder for the results")
    arguments, flags = parser.parse_known_args()
    with tempfile.TemporaryDirectory() as scratch:
        for scale in arguments.scales:
            for name in arguments.cases:
                (measure, own), source = CASES[name], next(arguments.folder.resolve().rglob(f"{name}.*"))
                target = Path(arguments.keep or scratch, f"{name}_x{scale}.mkv").resolve()
                command = ["upscale", source, "--scale", scale, "-o", target, "--overwrite", *own.split(), *flags]
                run = subprocess.run([*PROGRAM, *command], cwd=arguments.checkout, capture_output=True, text=True)
                if run.returncode:
                    sys.exit(run.stderr)
                scores = measure(Case(source, target, read(target), read(source)))
                rounded = {key: round(float(value), 1) for key, value in scores.items()}
                used = {} if flags or arguments.checkout else stamp("lite-x2" if int(scale) <= 3 else "lite")
                print(json.dumps({"case": name, "scale": int(scale), **rounded, **used}), flush=True)


if __name__ == "__main__":
    main()
