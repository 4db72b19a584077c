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

from benchmarks.encoded_clips import CASES, CLIPS, HEIGHT, WIDTH, decoded, ground_truth, planes, scaled, write_reduced
from benchmarks.methods import PEER
from benchmarks.methods import peer as general
from osediff_video import Encoding, VideoOptions, load_upscaler, upscale
from osediff_video.metrics.vmaf import Vmaf
from osediff_video.workflow.bench import peers
from train.losses.shift_tolerant import load_shift_tolerant

Frames = Sequence[av.VideoFrame]
PEER_FRAMES, CROP_PX = slice(10, 12), 192
PEERS = ("span", "animevideov3", PEER)


def peer(name: str, folder: Path) -> Callable[[Path], Frames]:
    """Return what upscales two frames of a file with a peer."""
    if name == "span":
        import onnxruntime

        session = onnxruntime.InferenceSession(folder / "2xLiveActionV1_SPAN.onnx")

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
    """Return what upscales a file with one of our models. name: may end in `:off`, for `--temporal off`."""
    model, _, temporal = name.partition(":")
    upscaler = load_upscaler(model)
    video = VideoOptions(size=f"{WIDTH}x{HEIGHT}", temporal=temporal or "pixel", deinterlace="off")

    def run(low: Path) -> Frames:
        encoding = Encoding("x264", crf=0, preset="ultrafast", pix_fmt="yuv420p")
        return decoded(
            upscale(
                low, low.with_name("result.mkv"), model=upscaler, video=video, encoding=encoding, overwrite=True
            ).target
        )

    return run


def load_methods(names: Sequence[str], data: Path) -> dict[str, Callable[[Path], Frames]]:
    return {name: peer(name, data / "peers") if name in PEERS else ours(name) for name in names}


@cache
def lpips() -> torch.nn.Module:
    return load_shift_tolerant("vgg")


def perceptual_distance(result: av.VideoFrame, truth: av.VideoFrame) -> float:
    detail = cv2.blur(np.abs(cv2.Laplacian(planes(truth)[0], cv2.CV_32F)), (CROP_PX, CROP_PX), anchor=(0, 0))
    top, left = np.unravel_index(detail[:-CROP_PX, :-CROP_PX].argmax(), (HEIGHT - CROP_PX, WIDTH - CROP_PX))
    crops = (frame.to_ndarray(format="rgb24")[top : top + CROP_PX, left : left + CROP_PX] for frame in (result, truth))
    with torch.inference_mode():
        return float(lpips()(*(torch.tensor(crop).permute(2, 0, 1)[None] / 127.5 - 1 for crop in crops)))


def scores(results: Frames, truth: Frames, scored_frame: int) -> dict[str, float]:
    errors = np.stack([a.to_ndarray().astype(np.float32) - b.to_ndarray() for a, b in zip(results, truth, strict=True)])
    luma, chroma, vmaf = errors[:, :HEIGHT], errors[:, HEIGHT:], Vmaf()
    for result, reference in zip(results, truth, strict=True):
        vmaf.add(planes(result)[0], planes(reference)[0])
    return {
        "psnr": float(10 * np.log10(255**2 / np.mean(luma**2))),
        "chroma": float(10 * np.log10(255**2 / np.mean(chroma**2))),
        "lpips": perceptual_distance(results[scored_frame], truth[scored_frame]),
        "flicker": float(np.abs(np.diff(luma, axis=0)).mean()),
        **vmaf.means(),
    }


def summary(pairs: dict[str, tuple[dict[str, float], dict[str, float]]]) -> dict[str, object]:
    """Return the means over clips. pairs: the scores of a method and of Lanczos, by clip."""

    def mean(name: str, compare: Callable[[float, float], float]) -> float:
        return float(np.mean([compare(own[name], lanczos[name]) for own, lanczos in pairs.values()]))

    return {
        "psnr_db": round(mean("psnr", np.subtract), 2),
        "chroma_db": round(mean("chroma", np.subtract), 2),
        "lpips_percent": round(100 * mean("lpips", np.divide) - 100, 1),
        "vmaf": round(mean("vmaf", np.subtract), 1),
        "flicker": round(mean("flicker", np.divide), 3),
        "lanczos": {name: round(mean(name, lambda _, value: value), 3) for name in ("psnr", "lpips", "vmaf")},
        "psnr_db_by_clip": {clip: round(own["psnr"] - other["psnr"], 2) for clip, (own, other) in pairs.items()},
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--methods", nargs="+", default=["lite-x2", "lite-x2-faithful", "lite-x2-fast", "lite", *PEERS])
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES)[:5], metavar="CASE")
    arguments = parser.parse_args()
    truths = {clip: ground_truth(arguments.data / path) for clip, path in CLIPS.items()}
    methods = load_methods(arguments.methods, arguments.data)
    for case in arguments.cases:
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
            print(json.dumps({"case": case, "method": name, **summary(pairs[name])}), flush=True)


if __name__ == "__main__":
    main()
