"""Prepare and score the samples of `benchmarks.rules`. Differences are in 8-bit code values of luma."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from benchmarks import blind_sheets, choices, content_cases, detail_every, restoration, small_faces, text_kept
from benchmarks.photos import measure_psnr, resize
from benchmarks.small_factors import Frames
from benchmarks.support.bar_sets import Sample
from benchmarks.support.encoded_clips import CLIPS, decoded, ground_truth, planes, scaled
from image_core.prompts.written import load_reader
from osediff_video import Encoding, Upscaler, VideoOptions, VideoPlan, upscale, upscale_frames
from osediff_video.pipeline.damage import find_damage
from osediff_video.sources.open import open_source

Scores = dict[str, float]

CASES = ("stars", "rain", "red_ball", "faded_title", "dim_noise")
FILMS = [name for name in blind_sheets.MORE if "film" in name]
PANEL_PX = 384
SETTLED = 4


class Outcome(NamedTuple):
    """Hold the scores of a run and, for a blind comparison, a crop of its result and of Lanczos."""

    scores: Scores
    shown: np.ndarray | None = None
    lanczos: np.ndarray | None = None


Samples = Iterator[tuple[str, Callable[[], Outcome]]]
"""Names, each with a function that upscales and scores the sample. It is valid until the next one is taken."""


def upscale_losslessly(source: Path, model: Upscaler, crop: str | None = None) -> Frames:
    target = source.with_name("result.mkv")
    target.unlink(missing_ok=True)
    video = VideoOptions(deinterlace="off", grain=0, crop=crop)
    upscale(source, target, model=model, video=video, encoding=Encoding("ffv1", pix_fmt="yuv420p"))
    return decoded(target)


def set_controls(model: Upscaler, clip: Path) -> Upscaler:
    """Return the model with the controls of the whole clip, since a crop often passes for clean."""
    return model.for_damage(find_damage(open_source(clip, VideoOptions())[0], model.estimator))


def prepare_truth(data: Path, model: Upscaler, scratch: Path) -> Samples:
    """Yield the middle of each clip of `benchmarks.restoration`, clean and noisy, scored against the ground truth."""
    scale = int(model.options.scale)
    source = scratch / "source.mkv"

    def run(truth: Frames) -> Outcome:
        top = (truth[0].height - choices.SIDE) // 32 * 16
        left = (truth[0].width - choices.SIDE) // 32 * 16
        side = choices.SIDE // scale
        crop = f"{side}x{side}+{left // scale}+{top // scale}"
        results = upscale_losslessly(source, set_controls(model, source), crop)
        found = restoration.scores(results[SETTLED:], choices.cropped(truth[SETTLED:], top, left, choices.SIDE), 2)
        psnr = 10 * np.log10(255**2 / found["luma"])
        return Outcome({"psnr": psnr, "lpips": found["lpips"], "flicker": found["flicker"]})

    for clip, path in CLIPS.items():
        truth = ground_truth(data / path)
        for damage in ("clean", "noisy"):
            restoration.write_damaged(truth, *restoration.SOURCES[damage], source, scale)
            yield f"{clip}, {damage}", partial(run, truth)


def prepare_cases(folder: Path, model: Upscaler, scratch: Path) -> Samples:
    """Yield cases of `benchmarks.content_cases`, with its scores."""

    def run(source: Path) -> Outcome:
        target = scratch / "result.mkv"
        target.unlink(missing_ok=True)
        upscale(source, target, model=model)
        measure, _ = content_cases.CASES[source.stem]
        case = content_cases.Case(source, target, content_cases.read(target), content_cases.read(source))
        return Outcome(measure(case))

    for name in CASES:
        yield name, partial(run, next(folder.rglob(f"{name}.mp4")))


def read_luma(frames: Frames) -> np.ndarray:
    return np.array([planes(frame)[0] for frame in frames], np.float32)


def blur_frames(video: np.ndarray, side: int) -> np.ndarray:
    return np.array([cv2.blur(frame, (side, side)) for frame in video])


def score_over_time(result: np.ndarray, lanczos: np.ndarray, scale: int) -> Scores:
    """Score luma, (T, H, W), without a ground truth.

    shimmer: the mean change between frames, in the quarter of the picture where the source changes least.
    lag: the percentage of the source's change of local brightness that the result has not followed.
    ghost: the percentage that remains of specks and lines, in the frame in which the source has turned flat there.
    """
    steps = np.diff(lanczos, axis=0)
    activity = blur_frames(np.abs(steps), 8 * scale).mean(0)
    is_still = activity <= np.quantile(activity, 0.25)
    shimmer = np.abs(np.diff(result, axis=0))[SETTLED:, is_still].mean()

    light_steps = blur_frames(steps, 16 * scale)
    light_errors = blur_frames(lanczos - result, 16 * scale)[1:]
    lag = (light_errors * light_steps).sum() / np.square(light_steps).sum()

    window = 4 * scale + 1
    fine = lanczos - blur_frames(lanczos, window)
    added = (result - blur_frames(result, window) - fine)[1:]
    has_vanished = (np.abs(fine[:-1]) > 4) & (blur_frames(np.abs(fine[1:]), window) < 1)
    vanished = fine[:-1] * has_vanished
    ghost = (added * vanished).sum() / (np.square(vanished).sum() + 1)
    return {"shimmer": shimmer, "lag": 100 * lag, "ghost": 100 * ghost}


def prepare_real(data: Path, model: Upscaler, scratch: Path) -> Samples:
    """Yield the held-out crops of `benchmarks.blind_sheets`: three old films, then ten low-quality clips."""
    source = scratch / "source.mkv"

    def run(controlled: Upscaler) -> Outcome:
        results = upscale_losslessly(source, controlled)
        lanczos = scaled(decoded(source), results[0].width, results[0].height, "lanczos")
        scores = score_over_time(read_luma(results), read_luma(lanczos), int(model.options.scale))
        panels = (small_faces.crop_middle(blind_sheets.rgb(video[-2]), PANEL_PX) for video in (results, lanczos))
        return Outcome(scores, *panels)

    for name in [*FILMS, *(f"real/{name}" for name in blind_sheets.CORNERS)]:
        clip = data / "video" / name
        blind_sheets.write_crop(clip, source, unseen=True)
        yield clip.stem, partial(run, set_controls(model, clip))


def prepare_carried(data: Path, model: Upscaler, _scratch: Path) -> Samples:
    """Yield crops of `benchmarks.detail_every`, with its scores against the model on every frame."""

    def run(plan: VideoPlan, every_frame: list[np.ndarray]) -> Outcome:
        carried, shares, _ = detail_every.run(plan, model, "auto")
        return Outcome(detail_every.scores(every_frame, carried, shares))

    clips = [data / "video/real" / name for name in blind_sheets.CORNERS]
    for name, plan in detail_every.crops(clips, ["middle"], model.options.scale, 17):
        yield name, partial(run, plan, detail_every.run(plan, model, 1)[0])


def prepare_faces(data: Path, model: Upscaler, scratch: Path) -> Samples:
    """Yield the held-out faces of `benchmarks.small_faces`, with the PSNR of the face. For x4 only."""
    source = scratch / "source.mkv"

    def run(eyes_px: int, truth: np.ndarray) -> Outcome:
        result = blind_sheets.rgb(upscale_losslessly(source, model)[small_faces.SHOWN_FRAME])
        lanczos = resize(blind_sheets.rgb(decoded(source)[small_faces.SHOWN_FRAME]), 4)
        psnr = measure_psnr(*(small_faces.crop_middle(picture, 9 * eyes_px) for picture in (result, truth)))
        heads = (small_faces.crop_middle(picture, 18 * eyes_px) for picture in (result, lanczos))
        return Outcome({"psnr": psnr}, *(resize(head, PANEL_PX / len(head)) for head in heads))

    for name, eyes_px, truths in small_faces.make_truths(data, small_faces.SETS["held-out"]):
        small_faces.write_source(truths, source)
        yield name, partial(run, eyes_px, truths[small_faces.SHOWN_FRAME])


def prepare_text(_data: Path, model: Upscaler, _scratch: Path) -> Samples:
    """Yield the pages of `benchmarks.text_kept`, filmed by hand, with its scores. For x4 only; needs the extra ocr."""
    reader = load_reader()

    def run(page: Sample) -> Outcome:
        return Outcome(text_kept.measure(lambda frames: list(upscale_frames(frames, model=model)), [page], reader))

    for number in range(10):
        yield f"page {number}", partial(run, text_kept.filmed_page(number, still=False))


SETS = {
    "truth": prepare_truth,
    "cases": prepare_cases,
    "real": prepare_real,
    "carried": prepare_carried,
    "faces": prepare_faces,
    "text": prepare_text,
}
