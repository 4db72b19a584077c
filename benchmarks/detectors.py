"""Measure what the detectors for small faces and small text are worth: one JSON line a method.

python -m benchmarks.detectors --data DATA [--model lite ...] [--sheet OUT.png]

faces: luma PSNR around three Kodak faces of 8, 11 and 15 px, stored as JPEG and upscaled x4.
text: the share of characters that are still read, as in `benchmarks.text_kept`. Needs pip install '.[ocr]'.
"""

import argparse
import json
from collections.abc import Iterator
from pathlib import Path

import cv2
import numpy as np

from benchmarks.bar_sets import SETS
from benchmarks.methods import SCALE, Method, bicubic, with_upscaler
from benchmarks.neighbours import one_by_one
from benchmarks.text_kept import measure
from image_core.images import ImageArray
from image_core.prompts.written import load_reader
from osediff_video import load_upscaler
from osediff_video.images.image_file import read_image
from osediff_video.metrics.image import luma, psnr
from train.data.damage import jpeg

FACES = {4: (260, 350, 300), 15: (480, 230, 280), 18: (270, 190, 85)}
"""By the number of the Kodak image: x, y and width of its face."""

FACE_PX, SIDE_PX, SCORED = (8, 11, 15), 256, np.s_[88:168, 88:168]


def face_pairs(data: Path) -> Iterator[tuple[ImageArray, ImageArray]]:
    """Yield the input and the ground truth, with the face in the middle."""
    for number, (x, y, width) in FACES.items():
        image = read_image(data / "val" / "kodak24" / f"kodim{number:02}.png").image
        for factor in (SCALE * face_px / width for face_px in FACE_PX):
            reduced = cv2.resize(image, None, fx=factor, fy=factor, interpolation=cv2.INTER_AREA)
            truth = np.asarray(cv2.getRectSubPix(reduced, (SIDE_PX,) * 2, (x * factor, y * factor)), np.uint8)
            low = cv2.resize(truth, (SIDE_PX // SCALE,) * 2, interpolation=cv2.INTER_AREA).astype(np.uint8)
            yield jpeg(low, (85, 85), np.random.default_rng(0)), truth


def with_detectors(name: str, enabled: bool) -> Method:
    upscaler = load_upscaler(name)
    upscaler.protects_detail = enabled
    return with_upscaler(upscaler)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--model", nargs="+", default=["lite"])
    parser.add_argument("--sheet", type=Path, help="write the faces: a row for each method, the ground truth last")
    arguments = parser.parse_args()
    methods: dict[str, Method] = {"bicubic": bicubic}
    for name in arguments.model:
        methods |= {name: with_detectors(name, True), f"{name} without detectors": with_detectors(name, False)}
    pairs, pages, reader = list(face_pairs(arguments.data)), list(SETS["text"](Path(), 10)), load_reader()
    truths, rows = [truth[SCORED] for _, truth in pairs], []
    for name, method in methods.items():
        rows.append([method(low)[SCORED] for low, _ in pairs])
        faces = np.mean([psnr(luma(result), luma(truth)) for result, truth in zip(rows[-1], truths, strict=True)])
        text = measure(one_by_one(method), pages, reader)["text"]
        print(json.dumps({"method": name, "faces_db": round(float(faces), 2), "text": text}), flush=True)
    if arguments.sheet:
        cv2.imwrite(str(arguments.sheet), np.vstack([np.hstack(row) for row in (*rows, truths)])[..., ::-1])


if __name__ == "__main__":
    main()
