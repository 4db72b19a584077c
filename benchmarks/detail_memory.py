"""Upscale 3,000 tiny frames of a pan with `lite`, and print the resident memory in MB after every 300."""

import tempfile
from pathlib import Path

import av
import cv2
import numpy as np
import psutil

from osediff_video import Progress, upscale

FRAMES, SIDE = 3000, 32


def show(state: Progress) -> None:
    if state.frames % 300 == 0:
        print(state.frames, psutil.Process().memory_info().rss >> 20, flush=True)


def main() -> None:
    scene = cv2.resize(np.random.default_rng(0).integers(30, 220, (4, 40, 3), np.uint8), (10 * SIDE, SIDE))
    with tempfile.TemporaryDirectory() as folder:
        with av.open(source := Path(folder, "in.mkv"), "w") as container:
            stream = container.add_stream("ffv1", 25, width=SIDE, height=SIDE)
            for number in range(FRAMES):
                container.mux(stream.encode(av.VideoFrame.from_ndarray(np.roll(scene, number, 1)[:, :SIDE].copy())))
            container.mux(stream.encode())
        upscale(source, model="lite", device="cpu", progress=show)


if __name__ == "__main__":
    main()
