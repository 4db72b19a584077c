"""Compare `--detail-every` with the model on every frame, in turns, on the middle of real clips: a JSON line a clip.

speedup: of the job's CPU time, without start-up. pulse: the spread in % of high-pass energy averaged by distance
from the nearest key frame, relative to the same frames with the model on all. flicker: the mean change of luma along
the optical flow, and sharpness: high-pass energy, both relative to the model on all frames.
"""

import argparse
import json
import tempfile
import time
from collections.abc import Iterator
from fractions import Fraction
from itertools import pairwise
from pathlib import Path

import cv2
import numpy as np

from osediff_video import Frame, Stage, UpscaleOptions, Upscaler, VideoOptions, load_upscaler, probe, upscale
from osediff_video.stages.key_frames import Between
from osediff_video.temporal.flow import positions

WIDTH, HEIGHT = 160, 128


class Recorder(Stage):
    """Keep the results, and which of them the model computed."""

    def __init__(self) -> None:
        self.frames: list[Frame] = []

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            self.frames.append(frame)
            yield frame


def run(clip: Path, model: Upscaler, every: int | str, count: int) -> tuple[list[Frame], float]:
    info, recorder = probe(clip).info, Recorder()
    crop = f"{WIDTH}x{HEIGHT}+{(info.width - WIDTH) // 32 * 16}+{(info.height - HEIGHT) // 32 * 16}"
    video = VideoOptions(
        crop=crop, deinterlace="off", end_s=count / Fraction(info.frame_rate), detail_every=every, grain=0
    )
    with tempfile.TemporaryDirectory() as folder:
        started = time.process_time()
        upscale(clip, Path(folder, "out.mkv"), model=model, video=video, stages=[recorder])
        return recorder.frames, time.process_time() - started


def scores(usual: list[Frame], carried: list[Frame]) -> dict[str, float]:
    lumas = [[255 * cv2.cvtColor(one.values, cv2.COLOR_RGB2GRAY) for one in frames] for frames in (usual, carried)]
    energy = np.array([[np.abs(one - cv2.GaussianBlur(one, (0, 0), 2)).mean() for one in luma] for luma in lumas])
    keys = np.array([frame.index for frame in carried if Between not in frame.side])
    distances = np.abs(np.arange(len(carried))[:, None] - keys).min(1)[1:]  # the first frame has no blend to compare
    by_distance = [(energy[1] / energy[0])[1:][distances == one].mean() for one in set(distances)]
    estimator, flicker = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST), np.zeros(2)
    for number, (previous, current) in enumerate(pairwise(map(cv2.convertScaleAbs, lumas[0]))):
        places = positions(*current.shape) + estimator.calc(current, previous, None)
        changes = (luma[number + 1] - cv2.remap(luma[number], places, None, cv2.INTER_CUBIC) for luma in lumas)
        flicker += [np.abs(change[16:-16, 16:-16]).mean() for change in changes]
    return {
        "computed": len(keys) / len(carried),
        "pulse": 100 * np.ptp(by_distance) / np.mean(by_distance),
        "flicker": flicker[1] / flicker[0],
        "sharpness": energy[1].mean() / energy[0].mean(),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", type=Path, nargs="+")
    parser.add_argument("--model", default="lite")
    parser.add_argument("--every", default="auto", type=lambda text: int(text) if text.isdigit() else text)
    parser.add_argument("--frames", type=int, default=25)
    parser.add_argument("--sheets", type=Path, help="folder for three consecutive frames of both runs")
    arguments = parser.parse_args()
    model = load_upscaler(arguments.model, UpscaleOptions(4))
    run(arguments.clips[0], model, arguments.every, 3)  # imports and caches
    for clip in arguments.clips:
        (usual, slow), (carried, fast) = (run(clip, model, every, arguments.frames) for every in (1, arguments.every))
        found = {"speedup": slow / fast} | scores(usual, carried)
        print(json.dumps({"clip": clip.stem} | {key: round(float(one), 2) for key, one in found.items()}), flush=True)
        if arguments.sheets:
            rows = [np.hstack([frame.values for frame in frames[8:11]]) for frames in (usual, carried)]
            cv2.imwrite(str(arguments.sheets / f"{clip.stem}.png"), np.uint8(255 * np.vstack(rows)[..., ::-1]))


if __name__ == "__main__":
    main()
