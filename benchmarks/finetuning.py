"""Measure what `finetune` gains on unseen material, and what it costs on ordinary footage.

make: writes the material into FOLDER. `blur` has 40 frames of ten clips with their horizontally blurred halves. `ink`
has 51 ink drawings, which a difference of Gaussians makes of photographs. Then run the two commands that it prints.
score: runs `image` and `upscale` with the default model and with a bundle, on other clips and photographs. The controls
are bicubic, the best unsharp mask for each picture, and for pairs a linear filter that is fitted to the training pairs.
sheet: after both scores, writes a picture of bicubic, the default, the fine-tuned model and the ground truth.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import islice, pairwise
from pathlib import Path

import av
import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from PIL import Image

from benchmarks.support.encoded_clips import CLIPS
from image_core.images import ImageArray, resize_bicubic
from osediff_video.metrics.video import STILL_LEVELS, dense_flow, warping_error
from train.data.reader import read_training_image

TRAINING_CLIPS = (
    "follow_steps", "follow_street", "follow_facade", "follow_hedge", "arm_library", "arm_terrace", "arm_foliage",
    "talking_man_kitchen", "sintel_bamboo", "flower",
)  # fmt: skip
TEST_CLIPS = {name: CLIPS[name] for name in ("dog", "blocks", "juggle", "bunny", "calendar", "foliage", "motorway")}
"""Neither the bundled models nor the settings of `finetune` were fitted to these."""

TO_HIGH = (("scale", "768:432:flags=lanczos:force_original_aspect_ratio=increase"), ("crop", "768:432"))
TO_LOW = (("avgblur", "sizeX=4:sizeY=1"), ("scale", "384:216:flags=area"))
TO_RGB = (("format", "rgb24"),)
TO_YUV = (("scale", "out_range=tv:out_color_matrix=bt601"), ("format", "yuv420p"))
"""As FFmpeg encodes RGB frames, and as players read such a small video."""

CLIP_FRAMES = 20
FRAME_STEP = 11
SHOWN = (("blur-test", "bunny_0", 130, 60), ("ink-test", "kodim08", 150, 250), ("ordinary", "bunny", 130, 60))
SHOWN_SIZE = 180, 280
"""The rows of the sheet, each with the top and left of its part, and the height and width of all parts."""

LINEAR_REACH = 5

Flows = tuple[np.ndarray, np.ndarray]
"""Backward and forward."""


def apply_filters(frames: Sequence[av.VideoFrame], *filters: tuple[str, str]) -> list[av.VideoFrame]:
    graph = av.filter.Graph()
    source = graph.add_buffer(None, frames[0].width, frames[0].height, frames[0].format, None, Fraction(1, 25))
    graph.link_nodes(source, *(graph.add(*one) for one in filters), graph.add("buffersink")).configure()
    results = []
    for frame in frames:
        graph.vpush(frame)
        results.append(graph.vpull())
    return results


def read_clip(path: Path, count: int, step: int = 1) -> list[av.VideoFrame]:
    with av.open(str(path)) as container:
        return list(islice(container.decode(video=0), 0, count * step, step))


def save_images(folder: Path, images: dict[str, ImageArray]) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name, image in images.items():
        Image.fromarray(image).save(folder / f"{name}.png")


def save_video(path: Path, frames: Sequence[av.VideoFrame], pix_fmt: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("ffv1", 25, width=frames[0].width, height=frames[0].height, pix_fmt=pix_fmt)
        for number, frame in enumerate(frames):
            frame.pts = number
            frame.time_base = Fraction(1, 25)
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))


def save_blurred_pairs(folder: Path, name: str, frames: Sequence[av.VideoFrame]) -> None:
    highs = apply_filters(frames, *TO_HIGH, *TO_RGB)
    for side, made in (("high", highs), ("low", apply_filters(highs, *TO_LOW, *TO_RGB))):
        save_images(folder / side, {f"{name}_{number}": frame.to_ndarray() for number, frame in enumerate(made)})


def save_reduced_pairs(folder: Path, images: dict[str, ImageArray]) -> None:
    save_images(folder / "high", images)
    save_images(
        folder / "low", {name: resize_bicubic(one, *np.array(one.shape[:2]) // 4) for name, one in images.items()}
    )


def draw_in_ink(path: Path) -> ImageArray:
    grey = cv2.cvtColor(read_training_image(path), cv2.COLOR_RGB2GRAY) / np.float32(255)
    large = cv2.resize(grey, None, fx=3, fy=3, interpolation=cv2.INTER_CUBIC)
    paper = cv2.GaussianBlur(large, (0, 0), 3.5) - cv2.GaussianBlur(large, (0, 0), 5.6) > -0.012
    drawing = cv2.resize(paper.astype(np.float32), grey.shape[::-1], interpolation=cv2.INTER_AREA)
    return np.dstack(3 * [np.rint(255 * drawing).astype(np.uint8)])


def make_material(data: Path, folder: Path) -> None:
    for name in TRAINING_CLIPS:
        save_blurred_pairs(folder / "blur", name, read_clip(data / f"video/train/{name}.mp4", 4, FRAME_STEP))
    ordinary = {}
    for name, path in TEST_CLIPS.items():
        frames = read_clip(data / path, CLIP_FRAMES)
        save_blurred_pairs(folder / "blur-test", name, frames[::FRAME_STEP])
        highs = apply_filters(frames, *TO_HIGH, *TO_RGB)
        lows = apply_filters(highs, *TO_LOW, *TO_RGB)
        save_video(folder / f"blur-test/videos/high/{name}.mkv", highs, "bgr0")
        save_video(folder / f"blur-test/videos/420/{name}.mkv", apply_filters(lows, *TO_YUV), "yuv420p")
        save_video(folder / f"blur-test/videos/rgb/{name}.mkv", lows, "bgr0")
        ordinary[name] = highs[0].to_ndarray()
    save_reduced_pairs(folder / "ordinary", ordinary)
    photographs = sorted((data / "train").glob("clic*"))
    save_images(folder / "ink", {path.stem: draw_in_ink(path) for path in photographs})
    kodak = sorted((data / "val/kodak24").glob("*.png"))
    save_reduced_pairs(folder / "ink-test", {path.stem: draw_in_ink(path) for path in kodak})
    print(f"osediff-video finetune {folder}/blur/high --low {folder}/blur/low -o {folder}/blur-model")
    print(f"osediff-video finetune {folder}/ink -o {folder}/ink-model")


def read_images(folder: Path) -> list[ImageArray]:
    return [read_training_image(path) for path in sorted(folder.glob("*.png"))]


def compute_psnr(result: ImageArray, truth: ImageArray) -> float:
    return float(10 * np.log10(255**2 / np.mean(np.square(result.astype(np.float32) - truth))))


def run_command(*words: object) -> None:
    subprocess.run([sys.executable, "-m", "osediff_video", *map(str, words)], check=True, capture_output=True)


def sharpen_best(plain: ImageArray, truth: ImageArray) -> float:
    details = [plain - cv2.GaussianBlur(plain.astype(np.float32), (0, 0), sigma) for sigma in (1, 2, 3)]
    return max(compute_psnr((plain + gain * one).clip(0, 255), truth) for one in details for gain in (0.25, 0.5, 1, 2))


def list_neighbourhoods(low: ImageArray) -> np.ndarray:
    padded = np.pad(low.astype(np.float64), (2 * [LINEAR_REACH], 2 * [LINEAR_REACH], [0, 0]), "edge")
    return sliding_window_view(padded, 2 * [2 * LINEAR_REACH + 1], (0, 1)).reshape(low.size, -1)


def apply_fitted_filter(training: Path, lows: Sequence[ImageArray]) -> Iterator[ImageArray]:
    """Upscale by 2 with the least-squares filter for each of the four phases."""
    gram = products = 0
    for low, high in zip(read_images(training / "low"), read_images(training / "high"), strict=True):
        around = list_neighbourhoods(low)[::5]
        phases = np.stack([high[row::2, column::2].ravel() for row in (0, 1) for column in (0, 1)], 1)[::5]
        gram = gram + around.T @ around
        products = products + around.T @ phases
    weights = np.linalg.solve(gram, products)
    for low in lows:
        phases = (list_neighbourhoods(low) @ weights).reshape(*low.shape, 2, 2)
        yield phases.transpose(0, 3, 1, 4, 2).reshape(2 * len(low), -1, 3).clip(0, 255)


def score_images(test: Path, bundle: Path, training: Path | None = None) -> dict[str, list[float]]:
    lows = read_images(test / "low")
    truths = read_images(test / "high")
    results = {"bicubic": [resize_bicubic(low, *truth.shape[:2]) for low, truth in zip(lows, truths, strict=True)]}
    if training:
        results["fitted linear filter"] = list(apply_fitted_filter(training, lows))
    for name, options in (
        ("default", ("--scale", len(truths[0]) // len(lows[0]))),
        ("fine-tuned", ("--model", bundle)),
    ):
        run_command("image", test / "low", "-o", f"{test / name}/", "--overwrite", *options)
        results[name] = read_images(test / name)
    scores = {name: list(map(compute_psnr, images, truths)) for name, images in results.items()}
    return scores | {"best unsharp mask": list(map(sharpen_best, results["bicubic"], truths))}


def measure_warping(frames: Sequence[ImageArray], flows: Sequence[Flows]) -> float:
    """Return E_warp as `eval` does."""
    changes = [warping_error(*pair, *flow) for pair, flow in zip(pairwise(frames), flows, strict=True)]
    total, weight = np.sum(changes, 0)
    return float(1e4 * total / weight)


def score_video(frames: Sequence[ImageArray], truths: Sequence[ImageArray], flows: Sequence[Flows]) -> dict[str, float]:
    """Return PSNR and three measures of flicker.

    e_warp: the change along the ground truth's flow, which grows with sharpness too. error_warp: the same of the
    difference from the ground truth. still: the mean change where the ground truth does not change.
    """
    made = np.stack(frames).astype(np.int16)
    true = np.stack(truths).astype(np.int16)
    errors = list(np.clip(128 + made - true, 0, 255).astype(np.uint8))
    is_still = np.abs(np.diff(true, axis=0)).max(-1) <= STILL_LEVELS
    return {
        "psnr": compute_psnr(made, true),
        "e_warp": measure_warping(frames, flows),
        "error_warp": measure_warping(errors, flows),
        "still": float(np.abs(np.diff(made, axis=0)).mean(-1)[is_still].mean()),
    }


def score_videos(sources: Path, bundle: Path) -> dict[str, dict[str, list[float]]]:
    """Return each score of each clip, by metric and model."""
    scores: dict[str, dict[str, list[float]]] = {}
    for low in sorted(sources.glob("*.mkv")):
        truths = [
            frame.to_ndarray(format="rgb24") for frame in read_clip(sources.parent / "high" / low.name, CLIP_FRAMES)
        ]
        flows = [(dense_flow(now, before), dense_flow(before, now)) for before, now in pairwise(truths)]
        scores.setdefault("e_warp", {}).setdefault("ground truth", []).append(measure_warping(truths, flows))
        for name, options in (("default", ("--scale", 2)), ("fine-tuned", ("--model", bundle))):
            with tempfile.TemporaryDirectory() as folder:
                run_command("upscale", low, "-o", Path(folder, "frames/%03d.png"), *options)
                frames = read_images(Path(folder, "frames"))
            for metric, value in score_video(frames, truths, flows).items():
                scores.setdefault(metric, {}).setdefault(name, []).append(value)
    return scores


def print_scores(case: str, scores: dict[str, list[float]]) -> None:
    for name, values in scores.items():
        changes = np.subtract(values, scores["default"])
        figures = {"mean": np.mean(values), "median": np.median(values), "median_over_default": np.median(changes)}
        rounded = {key: round(float(value), 2) for key, value in figures.items()}
        print(json.dumps({"case": case, "method": name, **rounded, "above": f"{sum(changes > 0)}/{len(changes)}"}))


def write_sheet(folder: Path, path: Path) -> None:
    rows = []
    for test, name, top, left in SHOWN:
        low, *images = (
            read_training_image(min((folder / test / side).glob(f"{name}[._]*")))
            for side in ("low", "default", "fine-tuned", "high")
        )
        images.insert(0, resize_bicubic(low, *images[0].shape[:2]))
        rows.append(np.hstack([image[top : top + SHOWN_SIZE[0], left : left + SHOWN_SIZE[1]] for image in images]))
    Image.fromarray(np.vstack(rows)).save(path, quality=92)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    actions = parser.add_subparsers(dest="action", required=True)
    actions.add_parser("make").add_argument("--data", type=Path, required=True)
    score = actions.add_parser("score")
    score.add_argument("case", choices=("blur", "ink"))
    score.add_argument("bundle", type=Path)
    actions.add_parser("sheet").add_argument("picture", type=Path)
    given = parser.parse_args()
    folder = given.folder
    if given.action == "make":
        make_material(given.data, folder)
    elif given.action == "sheet":
        write_sheet(folder, given.picture)
    elif given.case == "blur":
        print_scores("blurred images", score_images(folder / "blur-test", given.bundle, folder / "blur"))
        for form in ("rgb", "420"):  # the frames of the images, and what 4:2:0 leaves of them
            for metric, scores in score_videos(folder / "blur-test/videos" / form, given.bundle).items():
                print_scores(f"blurred {form} videos, {metric}", scores)
    else:
        print_scores("ink drawings", score_images(folder / "ink-test", given.bundle))
        print_scores("ordinary footage", score_images(folder / "ordinary", given.bundle))


if __name__ == "__main__":
    main()
