"""Measure encoder presets on video upscaled by lite-x2, by CPU time, bitrate and VMAF: one JSON line a setting.

Each clip is reduced to 960x540 and compressed, as sources are. The middle quarter of its first frames is upscaled, so
it has the detail of the 1080p result; time and bitrate are multiplied by 4. The reference is the upscaled video, and
the row of `ffv1` shows the most that VMAF gives.
"""

import argparse
import json
import tempfile
import time
from pathlib import Path

import av
import cv2
import numpy as np

from benchmarks.support.encoded_clips import CLIPS, decoded, planes, scaled
from benchmarks.support.stamp import stamp
from osediff_video import Encoding, probe, upscale
from osediff_video.media.writing.encoder import add_video, plan_encoder
from osediff_video.media.yuv import depth_of, samples
from osediff_video.metrics.vmaf import Vmaf
from osediff_video.types import VideoInfo

WIDTH, HEIGHT, FRAMES, FPS, PARTS = 960, 540, 32, 25, 4
NAMES = ("dog", "juggle", "bunny")
RESULTS = Path(__file__).parent / "results" / "encoders.jsonl"


def upscaled(clip: Path, target: Path) -> Path:
    """Write the upscaled middle of a clip, losslessly."""
    source = target.with_suffix(".mp4")
    with av.open(str(source), "w") as container:
        stream = container.add_stream("libx264", FPS, options={"crf": "21"})
        stream.codec_context.width = WIDTH // 2
        stream.codec_context.height = HEIGHT // 2
        stream.codec_context.pix_fmt = "yuv420p"
        for frame in scaled(decoded(clip, FRAMES), WIDTH, HEIGHT, "bicubic", "rgb24"):
            middle = frame.to_ndarray()[HEIGHT // 4 : HEIGHT * 3 // 4, WIDTH // 4 : WIDTH * 3 // 4]
            container.mux(stream.encode(av.VideoFrame.from_ndarray(middle.copy(), "rgb24")))
        container.mux(stream.encode())
    return upscale(source, target, model="lite-x2", encoding=Encoding("ffv1", pix_fmt="yuv420p")).target


def measure(frames: list[av.VideoFrame], info: VideoInfo, encoding: Encoding, target: Path) -> dict[str, float]:
    """Encode frames with the options that `upscale` would use, and score the result."""
    began = time.process_time()
    with av.open(str(target), "w") as container:
        stream = add_video(container, plan_encoder(info, WIDTH, HEIGHT, encoding, ".mkv"))
        for frame in frames:
            frame.pict_type = av.video.frame.PictureType.NONE  # decoded as key frames
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    cpu_s, vmaf, errors = time.process_time() - began, Vmaf(), []
    for result, reference in zip(decoded(target), frames, strict=True):
        depth, truth = depth_of(result.format.name), planes(reference)[0]
        luma = cv2.convertScaleAbs(samples(result.planes[0], depth), alpha=2 ** (8 - depth))
        vmaf.add(luma, truth)
        errors.append(np.mean((luma.astype(np.float32) - truth) ** 2))
    return {
        "cpu_ms": 1000 * PARTS * cpu_s / len(frames),
        "mbit_per_s": 8e-6 * PARTS * FPS * target.stat().st_size / len(frames),
        "psnr_y": float(10 * np.log10(255**2 / max(np.mean(errors), 1e-5))),
        **vmaf.means(),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--keep", type=Path, help="folder that keeps the upscaled clips for another run")
    parser.add_argument("settings", nargs="*", metavar="CODEC:PRESET:CRF", help="default: those of the kept results")
    arguments = parser.parse_args()
    settings = arguments.settings or [json.loads(line)["setting"] for line in RESULTS.read_text().splitlines()]
    with tempfile.TemporaryDirectory() as folder:
        paths = {name: Path(arguments.keep or folder, f"{name}.mkv") for name in NAMES}
        for name, path in paths.items():
            if not path.exists():
                upscaled(arguments.data / CLIPS[name], path)
        clips = [(decoded(path), probe(path).info) for path in paths.values()]
        for setting in settings:
            codec, preset, crf = (*setting.split(":"), None, None)[:3]
            encoding = Encoding(codec, crf and float(crf), preset, "yuv420p" if codec == "ffv1" else None)
            found = [measure(*clip, encoding, Path(folder, "encoded.mkv")) for clip in clips]
            means = {key: round(float(np.mean([one[key] for one in found])), 2) for key in found[0]}
            by_clip = {name: round(one["vmaf"], 2) for name, one in zip(NAMES, found, strict=True)}
            print(json.dumps({"setting": setting, **means, "vmaf_by_clip": by_clip, **stamp("lite-x2")}), flush=True)


if __name__ == "__main__":
    main()
