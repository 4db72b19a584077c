"""Measure --restore-color on Kodak pictures with simulated fading: one JSON line a row. Errors are CIE76.

Every third picture is held out. Each is used as it is and darkened, with seven casts, three strengths and two models
of fading: tone curves, and dyes that lose a share of their density.
"""

import argparse
import json
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from benchmarks.color_repairs import summarize
from benchmarks.support.color_damage import measure_difference
from osediff_video.images.image_file import read_image
from osediff_video.images.restore import restore_color

CASTS = {
    "red": (1, 0.22, 0.16), "magenta": (1, 0.2, 0.7), "orange": (1, 0.55, 0.15), "violet": (0.6, 0.3, 1),
    "blue": (0.15, 0.45, 1), "green": (0.3, 1, 0.5), "pale": (0.7, 0.7, 0.7),
}  # fmt: skip
"""How much each of the cyan, magenta and yellow dyes fades."""

STRENGTHS = {"slight": 0.3, "medium": 0.6, "severe": 1.0}
EXPOSURES = {"normal": 1.0, "dark": 0.4}
GRAIN = 1.5


class Case(NamedTuple):
    labels: tuple[str, ...]
    faded: np.ndarray
    truth: np.ndarray


def bend_curves(values: np.ndarray, loss: np.ndarray, random: np.random.Generator) -> np.ndarray:
    black = 0.42 * loss
    white = 1 - random.uniform(0, 0.2) * (1.2 * loss.max() - loss)
    return black + (white - black) * values ** (1 - random.uniform(0, 0.3) * (loss - loss.min()))


def bleach_dyes(values: np.ndarray, loss: np.ndarray, random: np.random.Generator) -> np.ndarray:
    """Scale the density of each dye, in a print whose black has a density of 3."""
    transmittance = 0.001 + 0.999 * values**2.2
    stain = 1 - random.uniform(0, 0.15) * loss.max() * np.array([0.3, 0.5, 1])
    return stain * transmittance ** ((1 - 0.68 * loss**0.7) / 2.2)


def read_pictures(data: Path, held_out: bool) -> list[np.ndarray]:
    paths = enumerate(sorted((data / "val" / "kodak24").glob("*.png")), 1)
    images = [read_image(path).image for number, path in paths if (number % 3 == 0) == held_out]
    return [cv2.resize(image, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA) for image in images]


def draw_cases(pictures: list[np.ndarray]) -> Iterator[Case]:
    random = np.random.default_rng(0)
    for picture, exposure, cast, strength in product(pictures, EXPOSURES, CASTS, STRENGTHS):
        truth = np.rint(picture * EXPOSURES[exposure]).astype(np.uint8)
        fade = (bend_curves, bleach_dyes)[random.integers(2)]
        loss = STRENGTHS[strength] * np.array(CASTS[cast])
        faded = 255 * fade(truth / 255, loss, random) + random.normal(0, GRAIN, truth.shape)
        yield Case(
            ("all", strength, exposure, cast, fade.__name__), np.rint(faded).clip(0, 255).astype(np.uint8), truth
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", type=Path, required=True)
    parser.add_argument("--tuning", action="store_true", help="use the other two thirds")
    arguments = parser.parse_args()
    groups: dict[str, list[tuple[float, float, bool]]] = {}
    for labels, faded, truth in draw_cases(read_pictures(arguments.data, not arguments.tuning)):
        result = restore_color(faded, 1)[0]
        row = measure_difference(faded, truth), measure_difference(result, truth), np.array_equal(result, faded)
        for label in labels:
            groups.setdefault(label, []).append(row)
    for label, rows in groups.items():
        before, after, declined = np.transpose(rows)
        errors = {"before": summarize(before), "after": summarize(after), "ratio": summarize(after / before)}
        print(json.dumps({"group": label, "declined": int(declined.sum()), **errors}))


if __name__ == "__main__":
    main()
