"""Measure whether a result follows slow changes, and stays put in a long still shot: one JSON line a case.

error: RMS distance from the source in 8-bit luma, smoothed at the source's size, in the first second and the worst
frame. ghost: RMS of what the last frame keeps of the first frame's texture, beyond what the source does.
"""

import argparse
import json
import tempfile
from pathlib import Path

import av
import cv2
import numpy as np

from osediff_video import upscale

WIDTH, HEIGHT, RATE = 128, 96, 25


def read_luma(path: Path) -> np.ndarray:
    with av.open(path) as container:
        frames = (one.reformat(WIDTH, HEIGHT, "gray", interpolation="AREA") for one in container.decode(video=0))
        return np.array([cv2.GaussianBlur(one.to_ndarray().astype(np.float32), (0, 0), 1) for one in frames])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clips", type=Path, nargs=2, help="their first frames are used")
    parser.add_argument("--model", default="lite")
    given, rng, pictures = parser.parse_args(), np.random.default_rng(0), []
    for clip in given.clips:
        with av.open(clip) as container:
            pictures.append(next(container.decode(video=0)).to_ndarray(width=WIDTH, height=HEIGHT, format="rgb24") / 1)
    (first, second), cloud = pictures, cv2.resize(rng.random((8, 10)), (WIDTH, HEIGHT), interpolation=cv2.INTER_CUBIC)
    cases = {
        "fade of 10 s": (10, lambda t: first * (1 - t)),
        "dissolve of 3 s": (3, lambda t: first + t * (second - first)),
        "smoke that clears": (
            3,
            lambda t: first + (1 - t) / 3 * np.roll(cloud, int(30 * t), 0)[..., None] * (220 - first),
        ),
        "still of 60 s": (60, lambda _: first),
    }
    for name, (seconds, draw) in cases.items():
        with tempfile.TemporaryDirectory() as folder:
            with av.open(path := Path(folder, "in.mp4"), "w") as container:
                stream = container.add_stream("libx264", RATE, {"crf": "20"}, width=WIDTH, height=HEIGHT)
                for time in (np.arange(-5, seconds * RATE + 10) / (seconds * RATE)).clip(0, 1):
                    image = rng.normal(draw(time), 1.5).clip(0, 255).astype(np.uint8)
                    container.mux(stream.encode(av.VideoFrame.from_ndarray(image)))
                container.mux(stream.encode(None))
            source, result = read_luma(path), read_luma(upscale(path, model=given.model, scale=4).target)
        errors, gone = np.sqrt(np.square(result - source).mean((1, 2))), source[0] - source[-1]
        gone -= cv2.GaussianBlur(gone, (0, 0), 6)
        row = {
            "error": [errors[:RATE].mean(), errors.max()],
            "ghost": ((result - source)[-1] * gone).mean() / (gone.std() + 0.01),
        }
        print(
            json.dumps({"case": name} | {key: np.array(one, float).round(2).tolist() for key, one in row.items()}),
            flush=True,
        )


if __name__ == "__main__":
    main()
