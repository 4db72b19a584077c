"""Measure x2 models on sharp sources: gains in luma PSNR over bicubic, one JSON line a method.

photographs: the middle 240 x 240 pixels of Kodak's 24, reduced with Pillow's bicubic and not compressed.
pans, text: five photographs and a page, filmed by hand as in `benchmarks.neighbours`, halved by area and not
compressed; the last frames count. `alone` is the same without neighbours (`--temporal off`).
"""

import argparse
import json
from pathlib import Path

import cv2
import numpy as np
from PIL import Image

from benchmarks.neighbours import PHOTOGRAPHS, SCORED, Images, clips
from image_core.images import ImageArray
from osediff_video import UpscaleOptions, VideoOptions, load_upscaler, upscale_frames
from osediff_video.metrics.image import luma, psnr

SIDE = 240


def resized(image: ImageArray, height: int, width: int) -> ImageArray:
    return np.array(Image.fromarray(image).resize((width, height), Image.Resampling.BICUBIC))


def gain_db(results: Images, lows: Images, truths: Images) -> float:
    gains = [
        psnr(luma(result), luma(truth)) - psnr(luma(resized(low, *truth.shape[:2])), luma(truth))
        for result, low, truth in zip(results, lows, truths, strict=True)
    ]
    return float(np.mean(gains))


def middle(path: Path) -> ImageArray:
    image = np.array(Image.open(path).convert("RGB"))
    top, left = ((side - SIDE) // 2 for side in image.shape[:2])
    return image[top : top + SIDE, left : left + SIDE]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--methods", nargs="+", default=["lite-x2", "lite-x2-faithful", "lite-x2-fast"])
    arguments = parser.parse_args()
    photographs = [middle(path) for path in sorted((arguments.data / "val" / "kodak24").glob("*.png"))]
    videos = {"pans": dict(clips(arguments.data, list(PHOTOGRAPHS))), "text": dict(clips(arguments.data, ["text"]))}
    for name in arguments.methods:
        upscaler, row = load_upscaler(name, UpscaleOptions(2)), {}
        for factor in (1.5, 2):
            lows = [resized(image, round(SIDE / factor), round(SIDE / factor)) for image in photographs]
            row[f"photographs x{factor}"] = gain_db(upscaler(lows, (SIDE, SIDE)), lows, photographs)
        for kind, found in videos.items():
            for title, temporal, first in ((kind, "pixel", 0), (f"{kind} alone", "off", -SCORED)):
                gains = []
                for truths in found.values():
                    lows = [cv2.resize(image, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA) for image in truths]
                    results = list(upscale_frames(lows[first:], model=upscaler, video=VideoOptions(temporal=temporal)))
                    gains.append(gain_db(results[-SCORED:], lows[-SCORED:], truths[-SCORED:]))
                row[title] = float(np.mean(gains))
        print(json.dumps({"method": name} | {key: round(value, 2) for key, value in row.items()}), flush=True)


if __name__ == "__main__":
    main()
