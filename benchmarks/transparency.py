"""Measure transparent logos against Lanczos, laid over black and over white: one JSON line a model and scale."""

import json

import cv2
import numpy as np
from PIL import Image, ImageDraw, ImageFont

from image_core.upscalers.interface import Upscaler
from osediff_video import load_upscaler
from osediff_video.images.image_file import ImageFile
from osediff_video.images.restore import restore_file

SIDE_PX = 384


def draw_logo(seed: int) -> Image.Image:
    """Return a ring, a triangle and a word in one colour, on a transparent black ground."""
    random = np.random.default_rng(seed)
    side = 4 * SIDE_PX
    logo = Image.new("RGBA", (side, side))
    color = (*random.integers(30, 225, 3).tolist(), 255)
    draw = ImageDraw.Draw(logo)
    draw.circle((0.3 * side, 0.3 * side), 0.24 * side, outline=color, width=int(random.integers(40, 120)))
    draw.regular_polygon((0.76 * side, 0.3 * side, 0.2 * side), 3, int(random.integers(120)), color)
    word = "".join(random.choice(list("ABGKRSWaegos"), 4))
    draw.text((0.05 * side, 0.58 * side), word, color, ImageFont.load_default(0.3 * side), stroke_width=8)
    return logo.reduce(4)


def lay_over(image: Image.Image, ground: str) -> np.ndarray:
    return np.array(Image.alpha_composite(Image.new("RGBA", image.size, ground), image))[..., :3]


def upscale_rgba(model: Upscaler, source: Image.Image, scale: int) -> Image.Image:
    samples = np.array(source)
    file = ImageFile(samples[..., :3].copy(), samples[..., 3].copy())
    result, _ = restore_file(model, file, "logo", (scale * source.height, scale * source.width))
    return Image.fromarray(np.dstack([result.image, result.alpha]))


def measure_gain(model: Upscaler, truth: Image.Image, scale: int) -> float:
    """Return the gain in dB on the worse ground."""
    source = truth.reduce(scale)
    results = upscale_rgba(model, source, scale), source.resize(truth.size, Image.Resampling.LANCZOS)
    gains = []
    for ground in ("black", "white"):
        ours, lanczos = (cv2.PSNR(lay_over(result, ground), lay_over(truth, ground)) for result in results)
        gains.append(ours - lanczos)
    return min(gains)


def main() -> None:
    for name, scale in (("auto", 2), ("auto", 4), ("fast", 2)):
        model = load_upscaler(name, any_factor=True)
        gains = [measure_gain(model, draw_logo(seed), scale) for seed in range(6)]
        facts = {"mean": np.mean(gains), "median": np.median(gains), "least": min(gains)}
        print(json.dumps({"model": name, "scale": scale, **{key: round(gain, 2) for key, gain in facts.items()}}))


if __name__ == "__main__":
    main()
