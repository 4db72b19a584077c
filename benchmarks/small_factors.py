"""Measure upscaling of compressed video by 1 to 4 against FFmpeg's Lanczos: one JSON line a method and case.

Our models run as `upscale` does, into a lossless file. The peers upscale single RGB frames at their own scale, followed
by Lanczos; they are slow, so they are scored on two frames of each clip, against Lanczos on the same two.
LPIPS is the shift-tolerant VGG16, on the most detailed 192 x 192 pixels of the first of those frames.
Flicker is the mean absolute change of the luma error from frame to frame, over Lanczos's.
"""

import argparse
import json
import tempfile
from collections.abc import Callable, Sequence
from functools import cache
from pathlib import Path

import av
import cv2
import numpy as np
import torch

from benchmarks.support.encoded_clips import (
    CASES,
    CLIPS,
    HEIGHT,
    WIDTH,
    decoded,
    ground_truth,
    planes,
    scaled,
    write_reduced,
)
from benchmarks.support.methods import PEER
from benchmarks.support.methods import peer as general
from benchmarks.support.stamp import stamp
from image_core.networks.community.providers import import_runtime
from osediff_video import Encoding, VideoOptions, load_upscaler, upscale
from osediff_video.metrics.vmaf import Vmaf
from osediff_video.workflow.bench import peers
from train.losses.fast_lpips import accelerated
from train.losses.shift_tolerant import load_shift_tolerant

Frames = Sequence[av.VideoFrame]
PEER_FRAMES, CROP_PX = slice(10, 12), 192
SPAN = "2xLiveActionV1_SPAN"
PEERS = (SPAN, "realesr-animevideov3", PEER)
VIDEO = {"size": f"{WIDTH}x{HEIGHT}", "deinterlace": "off"}
SHOWN = {
    "x1 H.264 CRF 30": ["lite-x2"],
    "x1.5 HEVC CRF 26": ["lite-x2"],
    "x2 H.264 CRF 23": ["lite-x2", "lite-x2-faithful", "lite-x2-fast", SPAN, PEER],
    "x2.4 MPEG-2 q 5": ["lite-x2"],
    "x3 H.264 CRF 23": ["lite-x2", "lite"],
    "x4 H.264 CRF 23": ["lite-x2", "lite", "lite-faithful", PEER],
}
"""The default methods of each case."""


def peer(name: str, folder: Path) -> Callable[[Path], Frames]:
    """Return what upscales two frames of a file with a peer."""
    if name == SPAN:
        session = import_runtime(SPAN).InferenceSession(folder / f"{SPAN}.onnx")

        def network(image: np.ndarray) -> np.ndarray:
            values = session.run(None, {session.get_inputs()[0].name: image.transpose(2, 0, 1)[None] / np.float32(255)})
            return np.rint(255 * values[0][0].transpose(1, 2, 0).clip(0, 1)).astype(np.uint8)
    elif name == PEER:
        network = general(folder.parent)
    else:
        network = peers.read_network(folder, peers.PEER)

    def run(low: Path) -> Frames:
        frames = decoded(low)[PEER_FRAMES]
        images = [
            frame.to_ndarray(format="rgb24")
            for frame in scaled(frames, frames[0].width, frames[0].height, "bicubic", "gbrp")
        ]
        results = [av.VideoFrame.from_ndarray(np.ascontiguousarray(network(image)), "rgb24") for image in images]
        return scaled(results, WIDTH, HEIGHT, "lanczos")

    return run


def ours(name: str) -> Callable[[Path], Frames]:
    """Return what upscales a file with one of our models."""
    upscaler, video = load_upscaler(name), VideoOptions(**VIDEO)

    def run(low: Path) -> Frames:
        encoding = Encoding("x264", crf=0, preset="ultrafast", pix_fmt="yuv420p")
        return decoded(
            upscale(
                low, low.with_name("result.mkv"), model=upscaler, video=video, encoding=encoding, overwrite=True
            ).target
        )

    return run


@cache
def load_method(name: str, data: Path) -> Callable[[Path], Frames]:
    return peer(name, data / "peers") if name in PEERS else ours(name)


def stamp_of(name: str) -> dict[str, object]:
    return stamp(name, "image" if name == PEER else None) if name in PEERS else stamp(name, **VIDEO)


@cache
def lpips() -> torch.nn.Module:
    return accelerated(load_shift_tolerant("vgg"), torch.device("cpu"))


def perceptual_distance(result: av.VideoFrame, truth: av.VideoFrame) -> float:
    detail = cv2.blur(np.abs(cv2.Laplacian(planes(truth)[0], cv2.CV_32F)), (CROP_PX, CROP_PX), anchor=(0, 0))
    top, left = np.unravel_index(detail[:-CROP_PX, :-CROP_PX].argmax(), np.subtract(detail.shape, CROP_PX))
    crops = (frame.to_ndarray(format="rgb24")[top : top + CROP_PX, left : left + CROP_PX] for frame in (result, truth))
    with torch.no_grad():
        return float(lpips()(*(torch.tensor(crop).permute(2, 0, 1)[None] / 127.5 - 1 for crop in crops)))


def scores(results: Frames, truth: Frames, scored_frame: int) -> dict[str, float]:
    errors = np.stack([a.to_ndarray().astype(np.float32) - b.to_ndarray() for a, b in zip(results, truth, strict=True)])
    luma, chroma, vmaf = errors[:, :HEIGHT], errors[:, HEIGHT:], Vmaf()
    for result, reference in zip(results, truth, strict=True):
        vmaf.add(planes(result)[0], planes(reference)[0])
    return {
        "luma": float(10 * np.log10(255**2 / np.mean(luma**2))),
        "chroma": float(10 * np.log10(255**2 / np.mean(chroma**2))),
        "lpips": perceptual_distance(results[scored_frame], truth[scored_frame]),
        "flicker": float(np.abs(np.diff(luma, axis=0)).mean()),
        **vmaf.means(),
    }


def mean_and_median(values: Sequence[float]) -> dict[str, float]:
    return {"mean": round(float(np.mean(values)), 2), "median": round(float(np.median(values)), 2)}


def summary(pairs: dict[str, tuple[dict[str, float], dict[str, float]]]) -> dict[str, object]:
    """Return mean and median over clips. pairs: the scores of a method and of Lanczos, by clip."""
    gains = {
        "luma": np.subtract,
        "chroma": np.subtract,
        "lpips": lambda own, lanczos: 100 * own / lanczos - 100,
        "vmaf": np.subtract,
        "flicker": np.divide,
    }
    result = {
        name: mean_and_median([gain(own[name], lanczos[name]) for own, lanczos in pairs.values()])
        for name, gain in gains.items()
    }
    return result | {"luma_by_clip": {clip: round(a["luma"] - b["luma"], 2) for clip, (a, b) in pairs.items()}}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--methods", nargs="+", help=f"models, or of {PEERS}")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(SHOWN), metavar="CASE")
    arguments = parser.parse_args()
    truths = {clip: ground_truth(arguments.data / path) for clip, path in CLIPS.items()}
    for case in arguments.cases:
        names = arguments.methods or SHOWN.get(case, ["lite-x2"])
        methods = {name: load_method(name, arguments.data) for name in names}
        pairs: dict[str, dict] = {name: {} for name in methods}
        for clip, truth in truths.items():
            with tempfile.TemporaryDirectory() as folder:
                write_reduced(truth, CASES[case], low := Path(folder, "low.mkv"))
                lanczos, baselines = scaled(decoded(low), WIDTH, HEIGHT, "lanczos"), {}
                for name, run in methods.items():
                    part, scored = (PEER_FRAMES, 0) if name in PEERS else (slice(None), PEER_FRAMES.start)
                    if scored not in baselines:
                        baselines[scored] = scores(lanczos[part], truth[part], scored)
                    pairs[name][clip] = scores(run(low), truth[part], scored), baselines[scored]
        for name in methods:
            print(json.dumps({"case": case, "method": name, **summary(pairs[name]), **stamp_of(name)}), flush=True)


if __name__ == "__main__":
    main()
