"""Measure the film repairs on transfers to video and tape, in whole runs: one JSON line a case.

given: the files of a folder of cases. siblings: such cases drawn on other photographs, in other sizes and rates.
rates: one scene at 18p, 30p, 50i and 60p. Seeds below 100 use the photographs that the constants were chosen on.
"""

import argparse
import json
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from benchmarks.support.film_damage import track_corners
from benchmarks.support.film_transfers import CARRIERS, add_spots, list_shown, shoot, write_transfer
from osediff_video import Encoding, VideoOptions, upscale

Row = dict[str, float]

LIMITS = {
    "grey_cut": {"shift": 3, "zoom": 3, "shake": 0.5},
    "passing_vehicle": {"shift": 3, "zoom": 3, "shake": 0.5},
    "stage_lights": {"jerk": 1.5, "zoom step": 0.5},
    "tape_letterbox": {"edges": 1, "shake": 0.6},
    "interlaced_shake": {"shake": 0.25},
    "film_in_50i": {"spots": 0.25},
    "film_in_60p": {"spots": 0.25},
    "projector_pulse": {"flicker": 0.3},
    "dark_frames": {"flicker": 0.3},
    "super8_in_60i": {"longest": 1.5, "lost": 0},
}
"""In pixels, percent, or shares of the source's."""

SIZES = (240, 320), (288, 352), (240, 320), (360, 480), (240, 320), (576, 720)


def run_job(source: Path, **options: Any) -> tuple[np.ndarray, np.ndarray]:
    """Return the luma and the times of a run without a model."""
    with tempfile.TemporaryDirectory() as folder:
        target = Path(folder, "out.mkv")
        encoding = Encoding("x264", crf=0, preset="ultrafast")
        upscale(source, target, model="none", scale=1, video=VideoOptions(**options), encoding=encoding)
        with av.open(target) as container:
            frames = list(container.decode(video=0))
    return np.stack([one.to_ndarray(format="gray") for one in frames]), np.array([one.time for one in frames])


def run_repair(source: Path, option: str) -> tuple[np.ndarray, np.ndarray]:
    """Return the luma without and with a repair."""
    return run_job(source)[0], run_job(source, **{option: True})[0]


def list_jerks(luma: np.ndarray) -> np.ndarray:
    """Return the changes of the picture's speed in pixels, whatever the light."""
    levelled = [cv2.convertScaleAbs(100 * (one + 4.0) / cv2.blur(one + 4.0, (15, 15))) for one in luma]
    speeds = [track_corners(*pair)[:2] for pair in pairwise(levelled)]
    return np.linalg.norm(np.diff(speeds, axis=0), axis=1)


def compare_shake(before: np.ndarray, after: np.ndarray) -> float:
    return float(np.linalg.norm(list_jerks(after)) / np.linalg.norm(list_jerks(before)))


def measure_views(before: np.ndarray, after: np.ndarray) -> Row:
    views = np.array(list(map(track_corners, before, after)))
    zooms = 100 * views[:, 3] - 100
    return {"shift": np.hypot(*views.T[:2]).max(), "zoom": zooms.max(), "zoom step": np.abs(np.diff(zooms)).max()}


def measure_cut(source: Path) -> Row:
    before, after = run_repair(source, "stabilize")
    shakes = map(compare_shake, np.array_split(before, 2), np.array_split(after, 2))
    return measure_views(before, after) | {"shake": max(shakes)}


def measure_vehicle(source: Path) -> Row:
    before, after = run_repair(source, "stabilize")
    rows = before.shape[1] * 54 // 240
    return measure_views(before, after) | {"shake": compare_shake(before[:, :rows], after[:, :rows])}


def measure_lights(source: Path) -> Row:
    before, after = run_repair(source, "stabilize")
    return measure_views(before, after) | {"jerk": list_jerks(after).max()}


def measure_letterbox(source: Path) -> Row:
    before, after = run_repair(source, "stabilize")
    quarter = before.shape[1] // 4
    profiles = np.median(np.concatenate([before, after]), axis=2)
    edges = [np.diff(side[:, quarter // 4 : quarter]).argmax(1) for side in (profiles, profiles[:, ::-1])]
    inner = np.s_[:, quarter:-quarter]
    return {"edges": np.ptp(edges, axis=1).max(), "shake": compare_shake(before[inner], after[inner])}


def measure_sway(source: Path) -> Row:
    before, after = run_repair(source, "stabilize")
    return {"shake": compare_shake(before[::2][5:-5], after[::2][5:-5])}


def measure_spots(source: Path) -> Row:
    """Return the share of dark spots that remain in a tripod shot, counted in every frame."""
    before, after = (np.stack([cv2.blur(one, (3, 3)) for one in luma]) for luma in run_repair(source, "despot"))
    usual = np.median(before, axis=0)
    darkest = cv2.erode(usual, np.ones((5, 5)))  # an edge that weaves is no spot
    remains = []
    for dirty, cleaned in zip(before, after, strict=True):
        count, labels = cv2.connectedComponents(((dirty < darkest - 35) & (dirty < 50)).astype(np.uint8))
        remains += [(usual - cleaned)[labels == label].mean() > 30 for label in range(1, count)]
    return {"spots": float(np.mean(remains))}


def measure_pulse(source: Path) -> Row:
    before, after = (luma.mean((1, 2)) for luma in run_repair(source, "deflicker"))
    end = len(before) * 6 // 40
    return {"flicker": after[end:-end].std() / before[end:-end].std()}


def measure_judder(source: Path) -> Row:
    """Return the longest picture of a pan against the shortest, and how many are skipped."""
    luma, times = run_job(source)
    steps = np.abs([track_corners(*pair)[0] for pair in pairwise(luma)])
    is_new = steps > 1
    durations = np.diff(times[1:][is_new])
    lost = np.count_nonzero(steps > 1.5 * np.median(steps[is_new]))
    return {"longest": round(durations.max() / durations.min(), 2), "lost": float(lost)}


@dataclass
class Sibling:
    """Draw the cases on two photographs. The seed chooses size, rates and amounts."""

    photos: list[np.ndarray]
    seed: int
    path: Path

    def __post_init__(self) -> None:
        self.rng = np.random.default_rng(self.seed)
        self.size = SIZES[self.seed % len(SIZES)]

    def pick(self, *choices: Any) -> Any:
        return choices[self.rng.integers(len(choices))]

    def film(self, count: int, shake_px: float, photo: int = 0) -> np.ndarray:
        return shoot(self.photos[photo], self.size, self.rng.normal(0, shake_px, (count, 2)))

    def write(self, pictures: np.ndarray, name: str, film_rate: Fraction | None = None) -> None:
        carrier = CARRIERS[name]
        if film_rate:
            pictures += 2 * self.rng.standard_normal((*pictures.shape[:3], 1), np.float32)  # grain
            pictures = pictures[list_shown(len(pictures), film_rate, carrier)]
        write_transfer(self.path, pictures, carrier, self.pick(1, 2, 4), self.pick(17, 20, 23))

    def draw_cut(self) -> None:
        grey = np.concatenate([self.film(18, 0.5), self.film(18, 0.5, 1)]).mean(3, keepdims=True)
        self.write(120 + (grey.repeat(3, 3) - 120) * self.pick(0.35, 0.6, 1), self.pick("18p", "24p"))

    def draw_vehicle(self) -> None:
        height, width = self.size
        path = self.rng.normal(0, 0.6, (36, 2))
        pictures = shoot(self.photos[0], self.size, path)
        length = int(width * self.pick(0.45, 0.55, 0.65))
        vehicle = cv2.resize(self.photos[1].astype(np.float32), (length, height * 7 // 10), None, 0, 0, cv2.INTER_AREA)
        speed = self.pick(0.01, 0.025, 0.04) * width
        for number, picture in enumerate(pictures):
            corner = np.array([width / 4 + speed * (number - 18), height / 4]) - path[number]
            view = np.column_stack([np.eye(2), corner])
            cv2.warpAffine(vehicle, view, (width, height), picture, borderMode=cv2.BORDER_TRANSPARENT)
        self.write(pictures, self.pick("25p", "30p"))

    def draw_lights(self) -> None:
        colours = self.rng.permutation([(1, 0.3, 0.25), (0.3, 0.35, 1), (1, 0.9, 0.4), (0.3, 1, 0.5)])
        self.write(self.film(40, 1.2) * colours.repeat(10, 0)[:, None, None].astype(np.float32), "25p")

    def draw_letterbox(self) -> None:
        height, width = self.size
        black = self.pick(0, 19, 30)
        lines = height // self.pick(6, 8)
        pictures = black + 8 + 0.85 * self.film(30, 1.5)
        pictures[:, :lines] = pictures[:, -lines:] = black
        streaks = self.rng.uniform(0, 130, (30, height // 40, width // 16, 1))
        pictures[:, -(height // 40) :] = streaks.repeat(16, 2)
        self.write(pictures, self.pick("25p", "50i"))

    def draw_sway(self) -> None:
        name = self.pick("50i", "60i", "60p")
        times = np.arange(80)[:, None] / float(CARRIERS[name].rate)
        path = self.size[0] / 100 * np.sin(2 * np.pi * self.rng.uniform(2, 4, 2) * times + (0, 1))
        self.write(shoot(self.photos[0], self.size, path), name)

    def draw_dust(self, *names: str) -> None:
        pictures = self.film(18, self.pick(0.15, 0.3, 0.6))
        add_spots(pictures, self.rng)
        self.write(pictures, self.pick(*names), self.pick(Fraction(16), Fraction(50, 3), Fraction(18)))

    def draw_pulse(self) -> None:
        rate = self.pick(25, 30, 50)
        times = np.arange(2 * rate, dtype=np.float32) / rate
        gains = 0.85 + self.pick(0.05, 0.12) * np.sin(2 * np.pi * self.pick(1.5, 2, 3, 6) * times)
        self.write(self.film(len(times), 0.3) * gains[:, None, None, None], f"{rate}p")

    def draw_dips(self) -> None:
        pictures = self.film(40, self.pick(0, 0.4))
        pictures[2 :: self.pick(3, 5, 8)] *= self.pick(0.6, 0.7, 0.85)
        self.write(pictures, self.pick("25p", "30p"))

    def draw_pan(self) -> None:
        path = np.outer(np.arange(-12, 12), (self.pick(2, 3, 5), 0))
        rate = self.pick(Fraction(16), Fraction(18), Fraction(18000, 1001), Fraction(20000, 1001))
        self.write(shoot(self.photos[0], self.size, path), "60i", rate)


CASES: dict[str, tuple[Callable[[Sibling], None], Callable[[Path], Row]]] = {
    "grey_cut": (Sibling.draw_cut, measure_cut),
    "passing_vehicle": (Sibling.draw_vehicle, measure_vehicle),
    "stage_lights": (Sibling.draw_lights, measure_lights),
    "tape_letterbox": (Sibling.draw_letterbox, measure_letterbox),
    "interlaced_shake": (Sibling.draw_sway, measure_sway),
    "film_in_50i": (lambda sibling: sibling.draw_dust("50i", "60i"), measure_spots),
    "film_in_60p": (lambda sibling: sibling.draw_dust("25p", "30p", "50p", "60p"), measure_spots),
    "projector_pulse": (Sibling.draw_pulse, measure_pulse),
    "dark_frames": (Sibling.draw_dips, measure_pulse),
    "super8_in_60i": (Sibling.draw_pan, measure_judder),
}


def measure_case(name: str, source: Path) -> dict[str, float]:
    row = CASES[name][1](source)
    is_right = all(row[key] <= limit for key, limit in LIMITS[name].items())
    return {key: round(float(row[key]), 2) for key in LIMITS[name]} | {"right": is_right}


def measure_rates(photo: np.ndarray, size: tuple[int, int], option: str, path: Path, seed: int = 0) -> Row:
    """Return for each video format the share of the damage that a repair leaves in one scene of 18 fps."""
    rng = np.random.default_rng(seed)
    count = 27
    shake = rng.normal(0, 1.2 if option == "stabilize" else 0.4, (count, 2))
    clean = shoot(photo, size, shake + np.outer(np.arange(count), (0.5, 0)))
    damaged = clean.copy()
    if option == "despot":
        add_spots(damaged, rng)
    elif option == "deflicker":
        damaged *= rng.normal(0.9, 0.06, (count, 1, 1, 1))
    row = {}
    for name in ("18p", "30p", "50i", "60p"):
        shown = list_shown(count, Fraction(18), CARRIERS[name])
        before, after = run_repair(write_transfer(path, damaged[shown], CARRIERS[name]), option)
        if option == "stabilize":
            firsts = np.unique(shown, return_index=True)[1]
            row[name] = compare_shake(before[firsts], after[firsts])
        elif option == "despot":
            is_dirt = (damaged != clean).any(3)[shown]
            truth = clean[shown][is_dirt] @ (0.299, 0.587, 0.114)
            row[name] = np.square(after[is_dirt] - truth).sum() / np.square(before[is_dirt] - truth).sum()
        else:
            light = clean.mean((1, 2, 3))[shown]
            row[name] = (after.mean((1, 2)) / light).std() / (before.mean((1, 2)) / light).std()
    return {name: round(float(share), 3) for name, share in row.items()}


def read_photos(data: Path, seed: int) -> list[np.ndarray]:
    paths = sorted((data / "val/kodak24").glob("*.png"))[seed >= 100 :: 2]
    return [cv2.imread(str(paths[one % len(paths)]), cv2.IMREAD_COLOR_RGB) for one in (seed, seed + 5)]


def measure_part(given: argparse.Namespace, path: Path) -> Iterator[tuple[str, Row]]:
    if given.part == "given":
        for name in given.cases:
            yield name, measure_case(name, next(given.folder.glob(f"{name}.*")))
    elif given.part == "siblings":
        for name in given.cases:
            for seed in given.seeds:
                CASES[name][0](Sibling(read_photos(given.folder, seed), seed, path))
                yield f"{name} {seed}", measure_case(name, path)
    else:
        for option in ("stabilize", "despot", "deflicker"):
            for seed in given.seeds:
                photo = read_photos(given.folder, seed)[0]
                yield f"{option} {seed}", measure_rates(photo, SIZES[0], option, path, seed)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=("given", "siblings", "rates"))
    parser.add_argument("folder", type=Path, help="of the cases, or of the data")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--seeds", nargs="+", type=int, default=range(104, 108))
    with tempfile.TemporaryDirectory() as folder:
        for name, row in measure_part(parser.parse_args(), Path(folder, "in.mkv")):
            print(json.dumps({name: row}), flush=True)


if __name__ == "__main__":
    main()
