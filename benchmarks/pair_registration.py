"""Measure how well image pairs are registered, on photographs whose sources are made with a known geometry.

The error is the largest distance of a corner from its true place, in pixels of the source. Each kind is made clean,
and damaged by blur, other tones, noise and JPEG. Pairs that do not belong together must be refused.
"""

import argparse
import json
import time
from collections import Counter
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from PIL import Image

from image_core.images import ImageArray
from train.data.damage import jpeg
from train.data.reader import read_training_image
from train.data.tuning.registration import MismatchError, register_frames

KINDS = ("exact", "tile", "rounded", "any factor", "cropped", "cropped much", "bars in source", "bars in truth")


def make_pair(kind: str, image: ImageArray, rng: Generator) -> tuple[ImageArray, ImageArray, np.ndarray]:
    """Return the good image, its source, and the source's top, bottom, left and right in the good image."""
    high = image[:128, :128] if kind == "tile" else image
    if kind == "rounded":
        high = image[rng.integers(4) :, rng.integers(4) :]
    sides = np.array(high.shape[:2])
    factors = (
        rng.choice([2, 4]) if kind in ("exact", "tile", "rounded") else rng.uniform(1.1, 3.8) * np.array([1, 1.18])
    )
    most_crop = {"cropped": 0.03, "cropped much": 0.15}.get(kind, 0)
    edges = sides[:, None] * ([0, 1] + [1, -1] * rng.uniform(0, most_crop, (2, 2)))
    height, width = np.rint(np.diff(edges)[:, 0] / factors).astype(int)
    box = tuple(edges[::-1].T.ravel())
    low = np.asarray(Image.fromarray(high).resize((width, height), Image.Resampling.BICUBIC, box))
    if kind == "bars in source":
        bar = height // 6
        low = np.pad(low, ((bar, bar), (0, 0), (0, 0)))
        edges[0] += np.array([-bar, bar]) * sides[0] / height
    if kind == "bars in truth":
        bar = sides[1] // 6
        high = np.pad(high, ((0, 0), (bar, bar), (0, 0)))
        edges[1] += bar
    return high, low, edges


def damage(low: ImageArray, rng: Generator) -> ImageArray:
    toned = 255 * (cv2.GaussianBlur(low, (0, 0), rng.uniform(0.3, 1.2)) / 255) ** rng.uniform(0.8, 1.25)
    noisy = toned + rng.normal(0, rng.uniform(0, 8), low.shape)
    return jpeg(np.rint(noisy).clip(0, 255).astype(np.uint8), (40, 90), rng)


def score_kind(kind: str, is_damaged: bool, images: list[ImageArray]) -> dict[str, object]:
    rng = np.random.default_rng(0)
    errors = []
    untouched = 0
    began = time.process_time()
    for image in images:
        high, low, edges = make_pair(kind, image, rng)
        try:
            found = register_frames([(high, damage(low, rng) if is_damaged else low)])
        except MismatchError:
            continue
        distances = [
            (np.array([span.start, span.stop]) - np.interp([span.first, span.end], [0, side], ends)) / span.factor
            for span, side, ends in zip(found, low.shape, edges, strict=False)
        ]
        errors.append(np.abs(distances).max())
        untouched += found.is_exact(round(found.factor))
    figures = dict(zip(("median", "p90", "largest"), np.quantile(errors, [0.5, 0.9, 1]).round(3), strict=True))
    counts = {"refused": len(images) - len(errors), "untouched": untouched}
    cost = round(1000 * (time.process_time() - began) / len(images))
    return {"kind": kind, "damaged": is_damaged, **counts, **figures, "cpu_ms": cost}


def judge_pair(high: ImageArray, low: ImageArray) -> str:
    try:
        register_frames([(high, cv2.resize(low, None, fx=0.25, fy=0.25, interpolation=cv2.INTER_AREA))])
    except MismatchError as error:
        return str(error)
    return "accepted"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("photographs", type=Path, nargs="+")
    images = [read_training_image(path) for path in parser.parse_args().photographs]
    for kind in KINDS:
        for is_damaged in (False, True):
            print(json.dumps(score_kind(kind, is_damaged, images)))
    wrong = {"unrelated": [*images[1:], images[0]], "mirrored": [np.fliplr(image).copy() for image in images]}
    for kind, lows in wrong.items():
        print(json.dumps({"kind": kind, **Counter(map(judge_pair, images, lows))}))


if __name__ == "__main__":
    main()
