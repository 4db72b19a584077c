"""Measure the quality of fast, standard, best and the peer: one JSON line a method.

Sources and scores are those of `benchmarks.restoration`, without grain. To save time, only the most detailed crop of
each clip's first frames is upscaled, with the controls of the whole clip, and every method is scored on the same two
frames.
"""

import argparse
import json
import tempfile
from collections import defaultdict
from pathlib import Path

import av
import cv2
import numpy as np

from benchmarks.blind_sheets import rgb
from benchmarks.restoration import SOURCES, scores, summary, write_damaged
from benchmarks.small_factors import Frames
from benchmarks.support.encoded_clips import CLIPS, decoded, ground_truth, planes, scaled
from benchmarks.support.methods import chain_stamp, peers_installed
from osediff_video import Encoding, UpscaleOptions, Upscaler, VideoOptions, load_upscaler, upscale
from osediff_video.pipeline.damage import find_damage
from osediff_video.sources.open import open_source

METHODS = {2: ["lite-x2-small", "lite-x2", "best", "realesr-general"], 4: ["lite", "best", "realesr-general"]}
SIDE, FRAMES, SCORED = 208, 8, slice(5, 7)


def cropped(frames: Frames, top: int, left: int, side: int) -> Frames:
    def crop(frame: av.VideoFrame) -> np.ndarray:
        pairs = zip(planes(frame), (1, 2, 2), strict=True)
        return np.concatenate([one[top // n :, left // n :][: side // n, : side // n].ravel() for one, n in pairs])

    return [av.VideoFrame.from_ndarray(crop(frame).reshape(-1, side), "yuv420p") for frame in frames]


def results(models: dict[str, Upscaler], low: Path, top: int, left: int, scale: int) -> dict[str, Frames]:
    """Return the scored frames of each method and of Lanczos. top, left: of the crop in the source."""
    sources = cropped(decoded(low)[SCORED], top, left, SIDE // scale)
    made = {"Lanczos": scaled(sources, SIDE, SIDE, "lanczos")}
    video = VideoOptions(deinterlace="off", grain=0, crop=f"{SIDE // scale}x{SIDE // scale}+{left}+{top}")
    estimator = models["best"].estimator
    damage = find_damage(open_source(low, VideoOptions(deinterlace="off"))[0], estimator)
    for name, model in models.items():
        if model.estimator:
            target, encoding = low.with_name(f"{name}.mkv"), Encoding("ffv1", pix_fmt="yuv420p")
            upscale(low, target, model=model.for_damage(damage), video=video, encoding=encoding)
            made[name] = decoded(target)[SCORED]
        else:
            images = model([rgb(frame) for frame in sources])
            made[name] = scaled([av.VideoFrame.from_ndarray(one, "rgb24") for one in images], SIDE, SIDE, "lanczos")
    return made


def quality(clips: dict[str, Path], sources: list[str], models: dict[str, Upscaler], scale: int) -> dict[str, dict]:
    """Return the gains over Lanczos, by method and source."""
    ratios: dict[tuple[str, str], dict] = defaultdict(dict)
    for clip, path in clips.items():
        whole = ground_truth(path)[:FRAMES]
        detail = cv2.blur(np.abs(cv2.Laplacian(planes(whole[0])[0], cv2.CV_32F)), (SIDE, SIDE), anchor=(0, 0))
        left, top = (place // 16 * 16 for place in cv2.minMaxLoc(detail[:-SIDE, :-SIDE])[3])
        truth = cropped(whole[SCORED], top, left, SIDE)
        for source in sources:
            with tempfile.TemporaryDirectory() as folder:
                write_damaged(whole, *SOURCES[source], low := Path(folder, "low.mkv"), scale)
                found = {
                    name: scores(one, truth, 1)
                    for name, one in results(models, low, top // scale, left // scale, scale).items()
                }
            for name in models:
                ratios[name, source][clip] = {key: value / found["Lanczos"][key] for key, value in found[name].items()}
    return {name: {source: summary(ratios[name, source]) for source in sources} for name in models}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--sources", nargs="+", choices=SOURCES, default=["noisy", "tape", "clean"])
    parser.add_argument("--scale", type=int, choices=METHODS, default=2)
    given = parser.parse_args()
    with peers_installed(given.data):
        models = {name: load_upscaler(name, UpscaleOptions(given.scale)) for name in METHODS[given.scale]}
        gains = quality({clip: given.data / path for clip, path in CLIPS.items()}, given.sources, models, given.scale)
        for name in models:
            stamp = chain_stamp(name, scale=given.scale)
            print(json.dumps({"scale": given.scale, "model": name, **stamp, "gains": gains[name]}))


if __name__ == "__main__":
    main()
