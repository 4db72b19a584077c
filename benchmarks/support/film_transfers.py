"""Film a photograph with a shaky camera, damage the pictures, and transfer them to compressed video."""

from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

import av
import cv2
import numpy as np

NTSC = Fraction(60000, 1001)


class Carrier(NamedTuple):
    """Describe a video format. rate: its fields or progressive frames per second."""

    rate: Fraction
    is_interlaced: bool = False


CARRIERS = {f"{rate}p": Carrier(Fraction(rate)) for rate in (16, 18, 24, 25, 30, 50, 60)}
CARRIERS |= {"50i": Carrier(Fraction(50), True), "60i": Carrier(NTSC, True)}


def shoot(photo: np.ndarray, size: tuple[int, int], path: np.ndarray) -> np.ndarray:
    """Return RGB pictures (T, H, W, 3) in floats. path: the camera's offset right and down for each, in pixels."""
    height, width = size
    scale = 1.3 * max(height / photo.shape[0], width / photo.shape[1])
    method = cv2.INTER_AREA if scale < 1 else cv2.INTER_CUBIC
    scene = cv2.resize(photo.astype(np.float32), None, fx=scale, fy=scale, interpolation=method)
    corner = (np.array(scene.shape[1::-1]) - (width, height)) / 2
    flags = cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP
    views = [np.column_stack([np.eye(2), corner + offset]) for offset in path]
    return np.stack([cv2.warpAffine(scene, view, (width, height), None, flags, cv2.BORDER_REFLECT) for view in views])


def add_spots(pictures: np.ndarray, rng: np.random.Generator) -> None:
    """Draw three dark specks on each picture but the first and last two."""
    height, width = pictures.shape[1:3]
    for picture in pictures[2:-2]:
        for place in rng.integers(12, (width - 12, height - 12), (3, 2)).tolist():
            axes = rng.integers(2, 4 + height // 200, 2).tolist()
            cv2.ellipse(picture, place, axes, rng.uniform(0, 180), 0, 360, (12, 12, 12), -1)


def list_shown(count: int, film_rate: Fraction, carrier: Carrier) -> np.ndarray:
    """Return the number of the picture that each field or frame shows."""
    total = int(count * carrier.rate / film_rate) // 2 * 2
    return np.array([int(number * film_rate / carrier.rate) for number in range(total)])


def write_transfer(path: Path, shown: np.ndarray, carrier: Carrier, noise: float = 1.5, crf: int = 20) -> Path:
    """Encode one picture for each field or frame, with the noise of a tape."""
    rng = np.random.default_rng(0)
    step = 1 + carrier.is_interlaced
    options = {"crf": str(crf), "threads": "1", "preset": "veryfast"}
    if carrier.is_interlaced:
        options |= {"flags": "+ildct+ilme", "x264-params": "tff=1"}
    height, width = shown.shape[1:3]
    with av.open(path, "w") as container:
        stream = container.add_stream("libx264", carrier.rate / step, options, width=width, height=height)
        for number in range(0, len(shown) - step + 1, step):
            image = shown[number].copy()
            image[1::2] = shown[number + step - 1, 1::2]
            image += noise * rng.standard_normal((height, width, 1), np.float32)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image.round().clip(0, 255).astype(np.uint8))))
        container.mux(stream.encode(None))
    return path
