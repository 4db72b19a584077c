"""Compare the starting model with the fine-tuned one on held-out material, each run as a user would run it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
import torch

from image_core.errors import CheckpointError
from image_core.images import ImageArray, get_white, resize_bicubic, to_tensor
from image_core.networks.perceptual import Perceptual
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from osediff_video.api.frames import upscale_frames
from osediff_video.api.image import upscale_image
from osediff_video.images.image_file import ImageFile, write_image
from osediff_video.metrics.image import luma, ssim
from train.data.tuning.excerpts import DeepClip
from train.data.tuning.pairing import Source
from train.data.tuning.samples import HELD_OUT_CLIPS, HeldOut, read_held_out
from train.data.tuning.sources import open_sources
from train.finetune.verdict import LEAST_SAMPLES, Outcome, judge_gains
from train.losses.shift_tolerant import load_shift_tolerant
from train.settings.recipe import Recipe

IMAGE_PX = 384
CLIP_PX = 192
MOST_OUTPUT_PX = 768
"""The compared part of a source, and of its result; a clip's result has half that side."""

LEAST_CLIP_FRAMES = 6
MOST_CLIP_FRAMES = 12
LEAST_LPIPS_PX = 32
LPIPS_TOLERANCE = 0.005

BICUBIC, START, TUNED, TRUTH = "bicubic", "starting model", "fine-tuned", "ground truth"
LABEL_PX = 24
LEAST_PANEL_PX = 256

HEADLINES = {
    "helped": "Fine-tuning helped: the model beats {}",
    "no clear difference": "Fine-tuning did not help: there is no clear difference from {}",
    "below bicubic": "Fine-tuning did not help enough: the model beats {}, but scores below bicubic",
    "worse": "Fine-tuning did not help: the model is worse than {}",
}

Scores = dict[str, list[float]]
"""By metric, the value of each held-out image or clip."""


@dataclass(frozen=True)
class Comparison:
    """Hold the scores on held-out material.

    start: the name of the starting model. names: of the held-out images and clips.
    scores: for "bicubic", "starting model" and "fine-tuned", and then for "psnr" (RGB, in dB), "ssim" and, with the
    extra `train`, "lpips": one value for each name. pictures: one file for each name.
    """

    start: str
    names: list[str]
    scores: dict[str, Scores]
    pictures: list[Path]

    @property
    def gains_db(self) -> list[float]:
        return np.subtract(self.scores[TUNED]["psnr"], self.scores[START]["psnr"]).tolist()

    @property
    def outcome(self) -> Outcome:
        """Return "helped" or "worse" for a change that is consistent and large enough, else "no clear difference".

        A model that has gained but stays below bicubic is "below bicubic".
        """
        outcome = judge_gains(self.gains_db, self.measure_change("ssim"))
        return "below bicubic" if outcome == "helped" and self.measure_change("psnr", BICUBIC) < 0 else outcome

    @property
    def helped(self) -> bool:
        return self.outcome == "helped"

    @property
    def verdict(self) -> str:
        gains = self.gains_db
        better = f"better on {sum(gain > 0 for gain in gains)} of {len(gains)}"
        change = f"change in PSNR per sample: mean {np.mean(gains):+.2f} dB, median {np.median(gains):+.2f} dB"
        figures = [change, better]
        if len(gains) < LEAST_SAMPLES:
            figures.append(f"it takes {LEAST_SAMPLES} held-out samples to tell")
        if self.measure_change("ssim") < 0 < np.mean(gains):
            figures.append("SSIM is worse")
        lpips = self.measure_change("lpips") if "lpips" in self.scores[TUNED] else 0
        if abs(lpips) > LPIPS_TOLERANCE and (lpips < 0) != self.helped:
            figures.append(f"LPIPS is {'worse' if self.helped else 'better'}, so look at the pictures")
        return f"{HEADLINES[self.outcome].format(self.start)} on held-out material ({'; '.join(figures)})."

    def measure_change(self, metric: str, baseline: str = START) -> float:
        return float(np.mean(self.scores[TUNED][metric]) - np.mean(self.scores[baseline][metric]))

    def format_table(self) -> list[str]:
        """Return the mean scores. The difference of two medians would not be the verdict's median change."""
        lines = [f"{'held out, mean':<24}" + "".join(f"{name.upper():>10}" for name in self.scores[TUNED])]
        for model, scores in self.scores.items():
            cells = [f"{np.mean(values):.{2 if name == 'psnr' else 3}f}" for name, values in scores.items()]
            lines.append(f"{model:<24}" + "".join(f"{cell:>10}" for cell in cells))
        return lines


def compare_models(
    recipe: Recipe, start: str, tuned: Path, folder: Path, activity: Callable[[str], None]
) -> Comparison:
    """Upscale the held-out material with both models, and write a picture of each part into `folder`."""
    material = open_sources(recipe.data)
    scale = material.scale
    frames = choose_clip_frames(material.held_out) if recipe.data.frames > 1 else 1
    image_px = min(IMAGE_PX, MOST_OUTPUT_PX // scale)
    clip_px = min(CLIP_PX, MOST_OUTPUT_PX // 2 // scale)
    parts = read_held_out(material, recipe.data, frames, image_px, clip_px)
    results = {BICUBIC: [np.stack([resize_bicubic(low, *part.high.shape[1:3]) for low in part.low]) for part in parts]}
    for label, model in ((START, start), (TUNED, str(tuned))):
        activity(f"upscaling the held-out material with {Path(model).name}")
        results[label] = upscale_parts(parts, model, scale, recipe.loop.device)
    activity("comparing the results")
    lpips = find_lpips() if all(min(part.high.shape[1:3]) >= LEAST_LPIPS_PX for part in parts) else None
    scores = {label: score_results(clips, parts, lpips) for label, clips in results.items()}
    names = [name_part(part) for part in parts]
    folder.mkdir(exist_ok=True)
    pictures = [folder / f"{number:02d}-{name}.png" for number, name in enumerate(names, 1)]
    for number, (part, path) in enumerate(zip(parts, pictures, strict=True)):
        panels = {label: clips[number][-1] for label, clips in results.items()} | {TRUTH: part.high[-1]}
        write_image(path, ImageFile(draw_panels(panels)), overwrite=True)
    return Comparison(Path(start).name, names, scores, pictures)


def choose_clip_frames(held_out: Sequence[Source]) -> int:
    """Return the length of the compared clips. Of little material they are shorter, so that there are enough."""
    total = sum(len(source.frames or ()) for source in held_out)
    return min(MOST_CLIP_FRAMES, max(LEAST_CLIP_FRAMES, total // HELD_OUT_CLIPS))


def upscale_parts(parts: Sequence[HeldOut], model: str, scale: int, device: str) -> list[DeepClip]:
    upscaler = load_upscaler(model, UpscaleOptions(scale), device=device)
    results = []
    for part in parts:
        if len(part.low) > 1:
            results.append(np.stack(list(upscale_frames(part.low, model=upscaler))))
        else:
            results.append(upscale_image(part.low[0], model=upscaler)[None])
    return results


def name_part(part: HeldOut) -> str:
    stem = part.source.high.stem[:100]
    return stem if part.source.frames is None else f"{stem}-{part.first}"


def find_lpips() -> Perceptual | None:
    try:
        return load_shift_tolerant("alex")
    except CheckpointError:
        return None


@torch.no_grad()
def score_results(results: Sequence[DeepClip], parts: Sequence[HeldOut], lpips: Perceptual | None) -> Scores:
    """Score each result: PSNR on all its frames, the others on the last."""
    scores: Scores = {"psnr": [], "ssim": []}
    for result, part in zip(results, parts, strict=True):
        made, truth = (frames * np.float32(255 / get_white(frames)) for frames in (result, part.high))
        squares = np.square(made - truth)
        relative_error = np.mean(squares) / 255**2 + 1e-10
        scores["psnr"].append(float(-10 * np.log10(relative_error)))
        scores["ssim"].append(ssim(luma(made[-1]), luma(truth[-1])))
        if lpips is not None:
            distance = lpips(to_tensor([result[-1]]), to_tensor([part.high[-1]]))
            scores.setdefault("lpips", []).append(float(distance))
    return scores


def draw_panels(panels: dict[str, ImageArray]) -> ImageArray:
    """Return four labelled images as a square. 16-bit images, which may use little of their range, are stretched."""
    truth = panels[TRUTH]
    white = max(int(truth.max()), 1) / 65535 if truth.dtype == np.uint16 else 1
    zoom = -(-LEAST_PANEL_PX // truth.shape[1])
    labelled = []
    for label, image in panels.items():
        stretched = image * (255 / get_white(image) / white)
        shown = np.rint(stretched).clip(0, 255).astype(np.uint8)
        panel = np.pad(shown.repeat(zoom, 0).repeat(zoom, 1), ((LABEL_PX, 2), (2, 2), (0, 0)))
        cv2.putText(panel, label, (6, LABEL_PX - 7), cv2.FONT_HERSHEY_SIMPLEX, 0.55, (255, 255, 255), 1, cv2.LINE_AA)
        labelled.append(panel)
    return np.vstack([np.hstack(labelled[:2]), np.hstack(labelled[2:])])
