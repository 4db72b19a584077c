"""Measure the automatic controls on single images, or make sheets for a blind comparison on real photographs.

`gains` prints luma PSNR over Lanczos on the Kodak pictures, reduced and then damaged. To measure another version,
run this file by its path with PYTHONPATH set to that checkout. `sheets` shows the middle of each source beside the
results of `osediff-video image` or `restore` in several folders, as A, B, shuffled anew. The reader must not see KEY.
Name each folder after its model, and count the verdicts with `benchmarks.blind_counts`.
"""

import argparse
import json
import random
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import cv2
import numpy as np
from PIL import Image, ImageDraw, ImageFont

from osediff_video import UpscaleOptions, load_upscaler

PANEL_PX = 528


def read_picture(path: Path) -> np.ndarray:
    return np.array(Image.open(path).convert("RGB"))


def resize(picture: np.ndarray, zoom: float, kind: Image.Resampling = Image.Resampling.LANCZOS) -> np.ndarray:
    size = round(picture.shape[1] * zoom), round(picture.shape[0] * zoom)
    return np.array(Image.fromarray(picture).resize(size, kind))


def add_grain(picture: np.ndarray, deviation: float, sigma_px: float, channels: int = 1) -> np.ndarray:
    """Add noise that has this deviation after its blur."""
    grain = np.random.default_rng(int(picture.sum())).normal(size=(*picture.shape[:2], channels))
    if sigma_px:
        grain = np.atleast_3d(cv2.GaussianBlur(grain, (0, 0), sigma_px))
    return np.rint(picture + grain * deviation / grain.std()).clip(0, 255).astype(np.uint8)


def compress(picture: np.ndarray, quality: int) -> np.ndarray:
    _, code = cv2.imencode(".jpg", picture[..., ::-1], [cv2.IMWRITE_JPEG_QUALITY, quality])
    return cv2.imdecode(code, cv2.IMREAD_COLOR_RGB)


CASES = {
    "clean": np.copy,
    "coarse": partial(add_grain, deviation=11, sigma_px=0.7),
    "coarse-color": partial(add_grain, deviation=11, sigma_px=0.7, channels=3),
    "coarse-faint": partial(add_grain, deviation=4.5, sigma_px=0.7),
    "fine": partial(add_grain, deviation=8, sigma_px=0),
    "jpeg-40": partial(compress, quality=40),
    "jpeg-90": partial(compress, quality=90),
    "soft": partial(cv2.GaussianBlur, ksize=(0, 0), sigmaX=0.8),
}


def measure_psnr(picture: np.ndarray, truth: np.ndarray) -> float:
    error = (picture.astype(np.float32) - truth) @ (0.299, 0.587, 0.114)
    return float(10 * np.log10(255**2 / np.square(error).mean()))


def summarize(gains: Sequence[float]) -> dict[str, float]:
    return {measure.__name__: round(float(measure(gains)), 2) for measure in (np.mean, np.median, min)}


def label_panels(panels: Sequence[np.ndarray], number: int) -> list[np.ndarray]:
    """Mark the first panel as the source, and the others with letters."""
    labelled = []
    for panel, label in zip(panels, ["source", *"ABCDE"], strict=False):
        image = Image.fromarray(np.pad(panel, [(0, 4), (0, 4), (0, 0)], constant_values=255))
        font = ImageFont.load_default(18)
        ImageDraw.Draw(image).text((4, 2), f"{number} {label}", "yellow", font, stroke_width=2, stroke_fill="black")
        labelled.append(np.array(image))
    return labelled


def print_gains(arguments: argparse.Namespace) -> None:
    model = load_upscaler("auto", UpscaleOptions(arguments.scale, denoise=arguments.denoise or "auto"))
    truths = [read_picture(path) for path in sorted((arguments.data / "val" / "kodak24").glob("*.png"))]
    for case in arguments.cases:
        gains = []
        for truth in truths:
            source = CASES[case](resize(truth, 1 / arguments.scale, Image.Resampling.BICUBIC))
            gains.append(measure_psnr(model([source])[0], truth) - measure_psnr(resize(source, arguments.scale), truth))
        print(json.dumps({"case": case, **summarize(gains), "each": np.round(gains, 2).tolist()}), flush=True)


def write_sheets(arguments: argparse.Namespace) -> None:
    arguments.sheets.mkdir(parents=True, exist_ok=True)
    key = {}
    for number, path in enumerate(sorted(arguments.sources.iterdir()), 1):
        order = random.sample(arguments.results, len(arguments.results))
        key[f"{number:02}"] = {label: folder.name for label, folder in zip("ABCDE", order, strict=False)}
        results = [read_picture(next(folder.glob(f"{path.stem}[._]*"))) for folder in order]
        source = read_picture(path)
        pictures = [resize(source, len(results[0]) / len(source)), *results]
        top, left = (max(0, side - PANEL_PX) // 2 for side in results[0].shape[:2])
        plain, *others = label_panels([one[top : top + PANEL_PX, left : left + PANEL_PX] for one in pictures], number)
        sheet = np.vstack([np.hstack([plain] * len(others)), np.hstack(others)])
        Image.fromarray(sheet).save(arguments.sheets / f"{number:02}.png")
    arguments.key.write_text(json.dumps(key, indent=1))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(required=True)
    gains = commands.add_parser("gains")
    gains.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    gains.add_argument("--scale", type=float, choices=(2, 3.2, 4), default=2)
    gains.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    gains.add_argument("--denoise", type=float, help="above 0, in place of auto")
    gains.set_defaults(run=print_gains)
    sheets = commands.add_parser("sheets")
    for name in ("sheets", "key", "sources"):
        sheets.add_argument(name, type=Path)
    sheets.add_argument("results", type=Path, nargs="+")
    sheets.set_defaults(run=write_sheets)
    arguments = parser.parse_args()
    arguments.run(arguments)


if __name__ == "__main__":
    main()
