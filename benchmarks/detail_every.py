"""Compare `--detail-every` with the model on every frame, in turns, on two crops of each real clip: a JSON line a crop.

speedup: of the chain's CPU time. computed: the share of pixels that the model ran on. pulse: the spread in % of
high-pass energy averaged by distance from the nearest key frame. flicker: the mean change of luma along the
optical flow. sharpness: high-pass energy. The last three are relative to the same frames with the model on all.

--sheets gets, for a blind comparison, the frame farthest from a key frame; --key gets the order, and a row of pixels
over time. The model `stand-in` is Stable Diffusion's VAE alone, at x1; see benchmarks/sd21.py.
"""

import argparse
import json
import random
import tempfile
import time
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from itertools import pairwise, product
from pathlib import Path

import cv2
import numpy as np

from benchmarks.blind_sheets import CORNERS
from benchmarks.support.methods import peers_installed
from image_core.device.own_process import keep_memory
from osediff_video import Frame, UpscaleOptions, Upscaler, VideoOptions, load_upscaler, probe
from osediff_video.chain import build_pipeline
from osediff_video.flow.warp import get_positions
from osediff_video.planning.plan import VideoPlan
from osediff_video.stages.upscale.anchors import Between

WIDTH, HEIGHT, SETTLED = 144, 112, 4


def computed_share(frame: Frame) -> float:
    area = np.empty(frame.source.size, bool)
    return sum(area[one].size for one in frame.side[Between].regions) / area.size if Between in frame.side else 1


def distances(shares: list[float]) -> np.ndarray:
    return np.abs(np.arange(len(shares))[:, None] - np.flatnonzero(np.equal(shares, 1))).min(1)


def energy_of(luma: np.ndarray) -> float:
    return cv2.norm(luma, cv2.GaussianBlur(luma, (0, 0), 2), cv2.NORM_L1) / luma.size


def pulse_of(energy: np.ndarray, shares: list[float]) -> float:
    """Leave out the first frames, in which the recurrence settles."""
    distance = distances(shares)[SETTLED:]
    means = [energy[SETTLED:][distance == one].mean() for one in set(distance)]
    return 100 * np.ptp(means) / np.mean(means)


def crops(clips: list[Path], places: list[str], scale: float, count: int) -> Iterator[tuple[str, VideoPlan]]:
    for clip, place in product(clips, places):
        info = probe(clip, video=VideoOptions(deinterlace="off")).info
        middle = (info.width - WIDTH) // 32 * 16, (info.height - HEIGHT) // 32 * 16
        left, top = middle if place == "middle" else (corner + 16 for corner in CORNERS[clip.name])
        video = VideoOptions(crop=f"{WIDTH}x{HEIGHT}+{left}+{top}", end_s=count / Fraction(info.frame_rate), grain=0)
        yield f"{clip.stem} {place}", probe(clip, scale=scale, video=video)


def run(plan: VideoPlan, model: Upscaler, every: int | str) -> tuple[list[np.ndarray], list[float], float]:
    """Return the frames in 8-bit code values, what was computed of each, and the CPU time."""
    plan = replace(plan, options=replace(plan.options, detail_every=every))
    pipeline, started = build_pipeline(plan, model), time.process_time()
    last = pipeline.stages[-1]
    plain, found = last.run, {}
    last.run = lambda frames: plain(found.update({one.index: computed_share(one)}) or one for one in frames)
    frames = [frame for _, frame in pipeline.frames(for_encoder=True)]
    seconds = time.process_time() - started
    return [255 * frame.values for frame in frames], [found[frame.index] for frame in frames], seconds


def scores(usual: list[np.ndarray], carried: list[np.ndarray], shares: list[float]) -> dict[str, float]:
    lumas = [[cv2.cvtColor(one, cv2.COLOR_RGB2GRAY) for one in frames] for frames in (usual, carried)]
    energy = np.array([list(map(energy_of, luma)) for luma in lumas])
    estimator, flicker = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST), np.zeros(2)
    for number, (previous, current) in enumerate(pairwise(map(cv2.convertScaleAbs, lumas[0]))):
        places = get_positions(*current.shape) + estimator.calc(current, previous, None)
        changes = (luma[number + 1] - cv2.remap(luma[number], places, None, cv2.INTER_CUBIC) for luma in lumas)
        flicker += [np.abs(change[16:-16, 16:-16]).mean() for change in changes]
    return {
        "computed": np.mean(shares),
        "pulse": pulse_of(energy[1] / energy[0], shares),
        "flicker": flicker[1] / flicker[0],
        "sharpness": energy[1].mean() / energy[0].mean(),
    }


def write_sheet(name: str, runs: dict[str, list[np.ndarray]], shares: list[float], sheets: Path, key: Path) -> None:
    order, shown = random.sample(list(runs), 2), 10 + distances(shares)[10:].argmax()
    panels = [np.pad(runs[one][shown], ((0, 0), (4, 4), (0, 0))) for one in order]
    rows = np.vstack([[frame[len(frame) // 2] for frame in frames] for frames in runs.values()]).repeat(6, 0)
    for folder, image in ((sheets, np.hstack(panels)), (key, rows)):
        folder.mkdir(parents=True, exist_ok=True)
        cv2.imwrite(str(folder / f"{name}.png"), cv2.convertScaleAbs(image)[..., ::-1])
    (key / f"{name}.json").write_text(json.dumps(dict(zip(("left", "right"), order, strict=True))))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--model", default="lite")
    parser.add_argument("--every", default="auto", type=lambda text: int(text) if text.isdigit() else text)
    parser.add_argument("--clips", nargs="+", choices=CORNERS, default=list(CORNERS))
    parser.add_argument("--places", nargs="+", choices=("subject", "middle"), default=["subject", "middle"])
    parser.add_argument("--frames", type=int, default=17)
    parser.add_argument("--sheets", type=Path)
    parser.add_argument("--key", type=Path, default=Path("key"))
    given, rows = parser.parse_args(), []
    keep_memory()
    with peers_installed(given.data), tempfile.TemporaryDirectory() as work:
        if given.model == "stand-in":
            from benchmarks.sd21 import round_trip

            model = round_trip(Path(work))
        else:
            model = load_upscaler(given.model, UpscaleOptions(4))
        clips = [given.data / "video/real" / name for name in given.clips]
        for name, plan in crops(clips, given.places, model.options.scale, given.frames):
            (usual, _, slow), (carried, shares, fast) = (run(plan, model, every) for every in (1, given.every))
            rows.append({"speedup": slow / fast} | scores(usual, carried, shares))
            print(json.dumps({"crop": name} | {key: round(float(one), 2) for key, one in rows[-1].items()}), flush=True)
            if given.sheets:
                write_sheet(name, {"every frame": usual, "carried": carried}, shares, given.sheets, given.key)
    for summary in (np.median, np.mean, np.max):
        figures = {key: round(float(summary([row[key] for row in rows])), 2) for key in rows[0]}
        print(json.dumps({"model": given.model, "summary": summary.__name__, "crops": len(rows), **figures}))


if __name__ == "__main__":
    main()
