"""Measure what the temporal filter costs, and whether models that use the blend should take it. Prints JSON lines.

speed: CPU seconds a frame and peak memory at 1080p, over the same chain with `--temporal off`. The model only resizes.
models: each model with its blend and with the filter, in turns, on the middle of some clips. Flicker and detail are
those of `benchmarks.support.recordings`.
"""

import argparse
import copy
import json
import resource
import tempfile
import time
from collections import deque
from pathlib import Path

import cv2

from benchmarks.community_flicker import centre
from benchmarks.support.low_quality import good_frames
from benchmarks.support.methods import peers_installed
from benchmarks.support.recordings import Frames, Recording
from benchmarks.temporal_filter import summarize
from image_core.device.memory import Planner
from image_core.upscalers.interface import Batch, Prediction, Upscaler
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale_frames
from osediff_video.chain import build_pipeline
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from tests.support.media_files import write_video

MOVING = "clips/sam2_01_dog.mp4"
CLIPS = ("real/web_baseball.avi", "real/home_dog_walk.mp4", "real/cctv_corridor.mp4", "real/cartoon_monkey_king.mp4")
CLIP_FRAMES = 17
CROP = 192, 256


class Resizer(Upscaler):
    generative = True
    uses_torch = False

    def forward(self, batch: Batch) -> list[Prediction]:
        return [Prediction(cv2.resize(image, batch.size[::-1])) for image in batch.images]


def measure_speed(data: Path, scale: int, count: int, pix_fmt: str) -> dict[str, object]:
    size = 1920 // scale, 1080 // scale
    frames = [cv2.resize(frame, size) for frame in good_frames(data / "video" / MOVING, 24)]
    cycle = frames + frames[-2:0:-1]
    model = Resizer(UpscaleOptions(scale), Planner("cpu", 1), "resizer", "resizer")
    seconds, peaks = {}, {}
    with tempfile.TemporaryDirectory() as folder:
        images = [cycle[index % len(cycle)] for index in range(count)]
        times = [512 * index for index in range(count)]
        source = write_video(
            Path(folder, "in.mkv"), times, codec="ffv1", pix_fmt=pix_fmt, images=images, tags=None, size=size[::-1]
        )
        for temporal in ("off", "pixel"):
            plan = plan_video(
                Order(source, Path(folder, "out.mp4"), scale, Encoding(), VideoOptions(temporal=temporal))
            )
            began = time.process_time()
            with model.scheduler.running(*plan.upscaled_size):
                deque(build_pipeline(plan, model).frames(for_encoder=True), maxlen=0)
            seconds[temporal] = (time.process_time() - began) / count
            peaks[temporal] = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1e3
    added = {"core_s": round(seconds["pixel"] - seconds["off"], 3), "mb": round(peaks["pixel"] - peaks["off"])}
    return {"pix_fmt": pix_fmt, "scale": scale, "frames": count, **added}


def run_model(model: Upscaler, sources: Frames, temporal: str = "pixel") -> tuple[Frames, float]:
    began = time.process_time()
    frames = list(upscale_frames(sources, model=model, video=VideoOptions(temporal=temporal, grain=0)))
    return frames, time.process_time() - began


def compare_model(data: Path, name: str) -> None:
    blended = load_upscaler(name, UpscaleOptions(2 if Path(name).name.startswith("2x") else 4))
    filtered = copy.copy(blended)
    filtered.generative = True
    rows: dict[str, list[dict[str, float]]] = {"blend": [], "filter": []}
    for clip in CLIPS:
        sources = centre(good_frames(data / "video" / clip, CLIP_FRAMES), *CROP)
        recording = Recording(Path(clip).stem, sources, run_model(blended, sources, "off")[0], [])
        runs = {"blend": run_model(blended, sources), "filter": run_model(filtered, sources)}
        for mode, (frames, seconds) in runs.items():
            rows[mode].append(recording.score(frames) | {"time": seconds / runs["blend"][1]})
    for mode, each in rows.items():
        print(json.dumps({"model": Path(name).stem} | summarize(mode, each)), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    commands = parser.add_subparsers(dest="command", required=True)
    speed = commands.add_parser("speed")
    speed.add_argument("--scale", type=int, choices=(2, 4), default=4)
    speed.add_argument("--frames", type=int, default=48)
    speed.add_argument("--pix-fmt", choices=("yuv420p", "bgr0"), default="yuv420p", help="of the source")
    models = commands.add_parser("models")
    models.add_argument("names", nargs="+")
    arguments = parser.parse_args()
    if arguments.command == "speed":
        print(json.dumps(measure_speed(arguments.data, arguments.scale, arguments.frames, arguments.pix_fmt)))
        return
    with peers_installed(arguments.data):
        for name in arguments.names:
            compare_model(arguments.data, name)


if __name__ == "__main__":
    main()
