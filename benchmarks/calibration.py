"""Fit a row of `CALIBRATIONS` in image_core/options/controls.py, or with --report measure it on held-out clips.

Each clip is restored, clean and damaged, with the controls at 0, at the estimate, and with each control moved both
ways. The row with the best interpolated score is printed. Scores are against Lanczos, on a detailed crop of one frame,
without the fidelity guard.
"""

import argparse
import json
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from itertools import product, starmap
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
import torch

from benchmarks.small_factors import mean_and_median
from benchmarks.support.calibration_clips import DAMAGE, filtered, ground_truths, source, split_clips
from image_core.networks.compact.estimator import typical
from image_core.networks.perceptual import unit_length
from image_core.options.controls import CALIBRATIONS, LEAST_DENOISE, STEP, Calibration, Controls, round_controls
from image_core.upscalers.interface import Request
from osediff_video import UpscaleOptions, load_upscaler
from train.data.shots.compression import Yuv420
from train.data.shots.damage import packed
from train.data.shots.restored import restore_shot, to_rgb
from train.data.shots.samples import planes
from train.losses.fast_lpips import StridedStem
from train.losses.shift_tolerant import load_shift_tolerant


class Use(NamedTuple):
    """Describe what a row is for. crop_px: of the source. db_per_point: the worth of one percent of LPIPS.

    caution: the extra weight of PSNR that a clean source loses to restoration.
    most: bounds the limits. At x4, compressed edges look soft without restoration, which PSNR misses.
    """

    scale: int
    crop_px: int
    db_per_point: float
    caution: float
    most: Sequence[float] = (1, 1, 1, 1)


USES = {"x2": Use(2, 72, 0.01, 0.5), "x4": Use(4, 40, 0.12, 0, (1, 0.21, 0.21, 0.35)), "faithful": Use(2, 96, 0, 3)}
MOVE, RUN_FRAMES, BORDER_PX = 0.15, 5, 8
LEAST = Controls(denoise=LEAST_DENOISE)
ANY_LINE = list(product(np.arange(0.6, 1.85, 0.1), np.arange(-0.2, 0.06, STEP)))
LINES = [(1, -0.05), (1, 0)], ANY_LINE, ANY_LINE, [(1, -0.1), (1, -0.05), (1, 0)]
LIMITS = np.arange(0.1, 0.17, 0.02), *2 * [np.arange(0.1, 0.51, 0.02)], np.arange(0.22, 1, STEP)
"""The candidates of each control. Denoise and deblock have few: a detailed crop shows no flicker and few blocks."""


class Sample(NamedTuple):
    """Hold a source's estimate, and rows of four controls, gain in dB and change of LPIPS in percent."""

    clip: str
    kind: str
    found: Sequence[float]
    trials: Sequence[Sequence[float]]


model = cache(load_upscaler)


@cache
def lpips() -> torch.nn.Module:
    distance = load_shift_tolerant("alex")
    convolution, blur, activation = distance.net.slice1
    distance.net.slice1 = torch.nn.Sequential(StridedStem(convolution, blur), activation)
    return distance.to(memory_format=torch.channels_last)


def estimated(low: Yuv420) -> Controls:
    luma, chroma = (plane.astype(np.float32) for plane in planes(low))
    pairs = [(luma[time, 0], chroma[time], luma[time + 1, 0]) for time in range(2, len(low) - 1, 3)]
    return typical([model("lite-x2").estimator(*pair) for pair in pairs or [(luma[0, 0], chroma[0])]]) or Controls()


def upscaled(low: Yuv420, time: int, controls: Controls, scale: int) -> np.ndarray:
    """Return one frame as RGB. At x4 there is no temporal blend."""
    doubler = model("lite-x2").with_options(UpscaleOptions(2, **controls._asdict()))
    if len(low) == 1:
        return doubler(list(to_rgb(low)))[0]
    frames = restore_shot(doubler, low)
    luma, chroma = [next(frames) for _ in range(time + 1)][-1]
    (image,) = to_rgb(packed(luma[None], chroma[None]))
    if scale == 2:
        return image
    return model("lite").predict([Request(to_rgb(low)[time], start=image)], (2 * len(image),) * 2)[0].array()


@torch.no_grad()
def measured(truth: Yuv420, low: Yuv420, use: Use, tried: Sequence[Controls]) -> list[list[float]]:
    """Return `Sample.trials`."""
    side, scale, time = use.crop_px, use.scale, min(RUN_FRAMES, len(low)) - 1
    truth = truth[-len(low) :][time : time + 1]
    contrast = np.abs(cv2.Laplacian(planes(truth)[0][0, 0], cv2.CV_32F)) ** 0.5
    detail = cv2.blur(contrast, (scale * side,) * 2, anchor=(0, 0))[::scale, ::scale][:-side:8, :-side:8]
    top, left = np.multiply(8, np.unravel_index(detail.argmax(), detail.shape))
    low, truth = (
        filtered(x, f"crop={n * side}:{n * side}:{n * left}:{n * top}") for x, n in ((low, 1), (truth, scale))
    )
    lanczos = filtered(low[time : time + 1], f"scale={scale * side}:{scale * side}:flags=lanczos+accurate_rnd")
    images = np.float32([*to_rgb(truth), *to_rgb(lanczos), *(upscaled(low, time, one, scale) for one in tried)])
    images = images[:, BORDER_PX:-BORDER_PX, BORDER_PX:-BORDER_PX]
    errors = np.square((images[1:] - images[0]) @ (0.299, 0.587, 0.114)).mean((1, 2))
    distances = perceptual(torch.tensor(images).permute(0, 3, 1, 2) / 127.5 - 1) if use.db_per_point else errors**0
    gains = 10 * np.log10(errors[0] / errors[1:]), 100 * distances[1:] / distances[0] - 100
    return np.column_stack([tried, *gains]).tolist()


def perceptual(images: torch.Tensor) -> np.ndarray:
    """Return the LPIPS of the first image to each of the others."""
    distance = lpips()
    layers = zip(distance.lins, map(unit_length, distance.net(distance.scaling_layer(images))), strict=True)
    return sum(head((layer[1:] - layer[0]).square()).mean((1, 2, 3)) for head, layer in layers).numpy()


def around(found: Controls) -> list[Controls]:
    centre = Controls(*map(max, found, LEAST))
    moved = (
        round_controls(Controls(*np.maximum(centre + move, LEAST))) for move in MOVE * np.r_[np.eye(4), -np.eye(4)]
    )
    return list(dict.fromkeys([centre, *moved]))


def samples(
    clips: Sequence[Path], name: str, folder: Path, tried: Callable[[Controls], list[Controls]]
) -> Iterator[Sample]:
    """Yield two clean and three damaged sources of each clip. The first trial has the controls at 0."""
    for number, clip in enumerate(clips):
        (sharp, natural), rng = ground_truths(clip, folder), np.random.default_rng(number)
        for truth, kind in ((natural, "clean"), *product([sharp], ("clean", *DAMAGE[number % 2 :: 2]))):
            low = source(truth, kind, USES[name].scale, rng, is_image=name == "faithful")
            found = estimated(low)
            yield Sample(clip.stem, kind, found, measured(truth, low, USES[name], [Controls(), *tried(found)]))


def responses(sample: Sample, use: Use) -> np.ndarray:
    """Return what each control adds at each step to the score of the controls at 0: (4, steps), in dB."""
    trials, steps = np.array(sample.trials), np.arange(0, 1 + STEP, STEP)
    scores = trials[:, 4] - use.db_per_point * trials[:, 5]
    if sample.kind == "clean":
        scores += use.caution * np.minimum(trials[:, 4] - trials[0, 4], 0)
    curves = []
    for values in trials[1:, :4].T:
        tried, first = np.unique(values, return_index=True)
        known = steps.clip(tried[0], tried[-1])  # beyond these, a value is assumed to do harm
        curve = np.polyval(np.polyfit(tried, scores[1 + first], len(tried) - 1), known) - 4 * np.abs(steps - known)
        curves.append(curve - scores[1] + (scores[1] - scores[0]) / 4)
    return np.array(curves)


def fit(measurements: Sequence[Sample], use: Use) -> Calibration:
    """Search lines and limits in turn. Limits go by PSNR: the network for clean sources was trained on this LPIPS."""
    found = np.array([sample.found for sample in measurements])
    scores, psnr = (
        np.array([responses(one, own) for one in measurements]) for own in (use, use._replace(db_per_point=0))
    )

    def gains_of(curves: np.ndarray, control: int, line: tuple[float, float]) -> np.ndarray:
        values = np.clip(line[0] * found[:, control] + line[1], LEAST[control], 1)
        return curves[np.arange(len(found)), control, np.rint(values / STEP).astype(int)]

    # a soft decision, so that no limit rests on single samples
    candidates = np.array(list(product(*(own[own <= most] for own, most in zip(LIMITS, use.most, strict=True)))))
    restores = np.clip(0.5 + 3 * (np.sqrt(candidates**-2 @ found.T**2) - 1), 0, 1)
    weights = np.ones(len(found))
    for _ in range(3):
        lines = [own[np.argmax([weights @ gains_of(scores, n, line) for line in own])] for n, own in enumerate(LINES)]
        best = np.argmax(restores @ sum(gains_of(psnr, n, line) for n, line in enumerate(lines)))
        weights = restores[best]
    return Calibration(*starmap(Controls, np.round([candidates[best], *np.transpose(lines)], 2).tolist()))


def report(clips: Sequence[Path], name: str, folder: Path) -> None:
    row = CALIBRATIONS[name]
    measurements = list(
        samples(clips, name, folder, lambda found: [] if row.is_clean(found) else [row.controls(found)])
    )
    for kind in ("clean", *DAMAGE):
        trials = [sample.trials for sample in measurements if sample.kind == kind]
        result = {"source": kind, "sources": len(trials), "restored": sum(len(one) > 1 for one in trials)}
        for method, index in (("off", 0), ("auto", -1)):
            luma, distance = np.array([one[index][4:] for one in trials]).T
            result[method] = {
                "luma": mean_and_median(luma),
                "worst": luma.min().round(2),
                "lpips": mean_and_median(distance),
            }
        print(json.dumps(result))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("row", choices=USES)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--cache", type=Path, required=True, help="for clips and scores; empty it for new weights")
    parser.add_argument("--report", action="store_true")
    arguments = parser.parse_args()
    name, folder, (fitted_on, held_out) = arguments.row, arguments.cache, split_clips(arguments.data)
    folder.mkdir(parents=True, exist_ok=True)
    if arguments.report:
        report(held_out, name, folder)
        return
    if not (file := folder / f"{name}.json").exists():
        file.write_text(json.dumps(list(samples(fitted_on, name, folder, around))))
    print(fit([Sample(*values) for values in json.loads(file.read_text())], USES[name]))


if __name__ == "__main__":
    main()
