"""Measure what `--reuse` saves and costs with `lite-x2`, against `--no-reuse`: one JSON line for each kind of video.

Sources are made from clips or drawn, reduced to a half and encoded with x264 at CRF 23. computed: the share of pixels
that the network ran on. db: the change of luma PSNR; worst_db: that of the frame that loses most. speedup: of the CPU
time of `upscale` with the model loaded and the default encoder, by round.
"""

import argparse
import json
import tempfile
import time
from collections.abc import Callable
from fractions import Fraction
from itertools import islice
from pathlib import Path

import av
import cv2
import numpy as np

from benchmarks.encoded_clips import CLIPS, decoded, scaled
from benchmarks.stamp import stamp
from image_core.compact.upscaler import CompactUpscaler
from image_core.device.own_process import keep_memory
from osediff_video import Encoding, VideoOptions, load_upscaler, upscale

Scene = Callable[[int], np.ndarray]
"""From the number of a frame to its RGB image."""

SHOWN = ("drawing on twos", "drawing on threes", "lecture", "moving camera")
LOSSLESS = Encoding("x264", crf=0, preset="ultrafast", pix_fmt="yuv420p")


def scenes(data: Path, width: int, height: int, count: int) -> dict[str, Scene]:
    def clip(name: str) -> list[np.ndarray]:
        with av.open(str(data / CLIPS[name])) as container:
            frames = islice(container.decode(video=0), count)
            return [frame.to_ndarray(width=width, height=height, format="rgb24") for frame in frames]

    bunny, dog, juggle = clip("bunny"), clip("dog"), clip("juggle")
    flakes = np.random.default_rng(0).random((150, 2)) * (width, height)

    def drawing(number: int) -> np.ndarray:
        """A figure with outlines and flat colours walks before a painted background."""
        image, unit, left = cv2.GaussianBlur(bunny[0], (0, 0), 2), height // 12, width // 3 + 5 * number
        for x, y, radius, colour in (
            (0, 8, 2.2, (60, 90, 200)),
            (0, 4.6, 1.4, (250, 210, 180)),
            (1, 4, 0.3, 3 * [255]),
        ):
            centre = round(left + x * unit / 2), round(y * unit + 6 * np.sin(number / 3))
            for paint, thickness in ((colour, -1), ((20, 10, 10), 3)):
                cv2.circle(image, centre, round(radius * unit), paint, thickness, cv2.LINE_AA)
        return image

    def lecture(number: int) -> np.ndarray:
        """Two slides, with a pointer and the speaker in a corner."""
        image = np.full((height, width, 3), 240, np.uint8)
        for line in range(1, 9):
            words, place = f"{2 * number // count}.{line} The quick brown fox jumps", (40, line * height // 10)
            cv2.putText(image, words, place, cv2.FONT_HERSHEY_SIMPLEX, height / 600, (20, 20, 60), 2, cv2.LINE_AA)
        image[-(height // 5) :, -(width // 5) :] = cv2.resize(juggle[number], (width // 5, height // 5))
        pointer = np.array([(0, 0), (0, 28), (18, 20)]) + np.array((width // 4 + 3 * number, height // 2))
        return cv2.fillConvexPoly(image, pointer, (0, 0, 0), cv2.LINE_AA)

    def pan(number: int) -> np.ndarray:
        shift = np.array([[1, 0, 0.2 * number], [0, 1, 0]])
        return cv2.warpAffine(dog[0], shift, (width, height), flags=cv2.INTER_LANCZOS4, borderMode=cv2.BORDER_REFLECT)

    def snow(number: int) -> np.ndarray:
        image = dog[0].copy()
        for x, y in (flakes + np.array((1, 4)) * number) % (width, height):
            cv2.circle(image, (int(x), int(y)), 2, (255, 255, 255), -1, cv2.LINE_AA)
        return image

    return {
        "3D animation on twos": lambda number: bunny[number // 2 * 2],
        "3D animation on threes": lambda number: bunny[number // 3 * 3],
        "drawing on twos": lambda number: drawing(number // 2 * 2),
        "drawing on threes": lambda number: drawing(number // 3 * 3),
        "lecture": lecture,
        "slow pan": pan,
        "slow fade": lambda number: cv2.convertScaleAbs(dog[0], alpha=1 - 0.003 * number),
        "snow": snow,
        "fixed camera": juggle.__getitem__,
        "moving camera": dog.__getitem__,
    }


def write_source(truth: list[av.VideoFrame], path: Path) -> None:
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 24, options={"crf": "23", "threads": "1"})
        stream.width, stream.height = truth[0].width // 2, truth[0].height // 2
        for number, frame in enumerate(scaled(truth, stream.width, stream.height, "bicubic")):
            frame.pts, frame.time_base = number, Fraction(1, 24)
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))


def measure(truth: list[av.VideoFrame], folder: Path, rounds: int) -> dict[str, object]:
    write_source(truth, source := folder / "source.mp4")
    model, height = load_upscaler("lite-x2"), truth[0].height

    def run(reuse: bool, encoding: Encoding | None = None) -> float:
        began, video = time.process_time(), VideoOptions(reuse=reuse)
        upscale(source, folder / "result.mkv", model=model, video=video, encoding=encoding, overwrite=True)
        return time.process_time() - began

    errors = []
    for reuse in (False, True):
        PIXELS.clear()
        run(reuse, LOSSLESS)
        pairs = zip(decoded(folder / "result.mkv"), truth, strict=True)
        errors.append([cv2.norm(a.to_ndarray()[:height], b.to_ndarray()[:height], cv2.NORM_L2SQR) for a, b in pairs])
    row = {"computed": 4 * sum(PIXELS) / (len(truth) * height * truth[0].width)}
    row["db"] = 10 * np.log10(sum(errors[0]) / sum(errors[1]))
    row["worst_db"] = 10 * np.log10(np.divide(*errors).min())
    speedups = [round(run(False) / run(True), 2) for _ in range(rounds)]
    return {name: round(float(value), 2) for name, value in row.items()} | {"speedup": speedups}


PIXELS: list[int] = []


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--size", type=int, nargs=2, default=(960, 540), help="of the result")
    parser.add_argument("--frames", type=int, default=48)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--kinds", nargs="+", default=SHOWN)
    given, double = parser.parse_args(), CompactUpscaler.double
    CompactUpscaler.double = lambda model, frame, size: PIXELS.append(frame.luma.size) or double(model, frame, size)
    keep_memory()
    for name, scene in scenes(given.data, *given.size, given.frames).items():
        if name in given.kinds:
            frames = [av.VideoFrame.from_ndarray(scene(number), "rgb24") for number in range(given.frames)]
            with tempfile.TemporaryDirectory() as folder:
                row = measure(scaled(frames, *given.size, "bicubic"), Path(folder), given.rounds)
            print(json.dumps({"video": name, **row, **stamp("lite-x2")}), flush=True)


if __name__ == "__main__":
    main()
