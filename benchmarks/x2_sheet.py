"""Draw a face, letters, a drawing and grass at 200 %, upscaled by 2 from H.264, to compare methods by eye.

Columns: Lanczos, the methods in their order, the ground truth. Photographs are panned by a pixel a frame.
"""

import argparse
import tempfile
from collections.abc import Sequence
from pathlib import Path

import av
import cv2
import numpy as np

from benchmarks.encoded_clips import CASES, CLIPS, HEIGHT, WIDTH, decoded, ground_truth, scaled, write_reduced
from benchmarks.small_factors import PEER_FRAMES, PEERS, load_methods

CROP_HEIGHT, CROP_WIDTH = 110, 150
CROPS = (
    ("val/kodak24/kodim04.png", 260, 200),
    ("bench/Set14/HR/img_013.png", 50, 120),
    (CLIPS["calendar"], 230, 380),
    ("bench/Set14/HR/img_005.png", 60, 60),
    (CLIPS["bunny"], 320, 500),
)
"""A file, and the top and left of what is shown."""


def panned(path: Path) -> Sequence[av.VideoFrame]:
    image = np.pad(cv2.imread(str(path)), ((0, HEIGHT), (0, WIDTH), (0, 0)), "reflect")
    views = (image[number // 2 :, number:][:HEIGHT, :WIDTH].copy() for number in range(PEER_FRAMES.stop))
    return scaled([av.VideoFrame.from_ndarray(view, "bgr24") for view in views], WIDTH, HEIGHT, "lanczos")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("output", type=Path)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--methods", nargs="+", default=["span", "lite-x2", "lite-x2-faithful"])
    arguments = parser.parse_args()
    methods = load_methods(arguments.methods, arguments.data)
    rows, shown = [], PEER_FRAMES.start
    for name, top, left in CROPS:
        truth = (panned if name.endswith(".png") else ground_truth)(arguments.data / name)[: PEER_FRAMES.stop]
        with tempfile.TemporaryDirectory() as folder:
            write_reduced(truth, CASES["x2 H.264 CRF 23"], low := Path(folder, "low.mkv"))
            results = [run(low)[0 if method in PEERS else shown] for method, run in methods.items()]
            frames = scaled(decoded(low), WIDTH, HEIGHT, "lanczos")[shown], *results, truth[shown]
        crop = np.s_[top : top + CROP_HEIGHT, left : left + CROP_WIDTH]
        rows.append(np.hstack([frame.to_ndarray(format="bgr24")[crop] for frame in frames]))
    cv2.imwrite(str(arguments.output), np.vstack(rows).repeat(2, 0).repeat(2, 1))


if __name__ == "__main__":
    main()
