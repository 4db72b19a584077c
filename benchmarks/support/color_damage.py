"""Draw the colour faults of film and tape, for benchmarks and tests. YUV frames are (3, H, W) in 8-bit code values."""

from collections.abc import Iterable
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np

STOCKS = {
    "red": ((0.26, 0.06, 0.08), (0.97, 0.88, 0.9), (0.75, 1, 0.92)),
    "violet": ((0.14, 0.08, 0.22), (0.9, 0.85, 0.96), (0.95, 1, 0.85)),
    "pale": ((0.2, 0.2, 0.2), (0.95, 0.95, 0.95), (1, 1, 1)),
}
"""Black, white and gamma of red, green and blue."""

SUBCARRIERS = {"ntsc": (3.579545 / 13.5, 0.5), "pal": (4.433619 / 13.5, 0.75)}
"""Cycles for each pixel, and those left over after a line or a frame."""


def fade_image(image: np.ndarray, stock: str = "red") -> np.ndarray:
    black, white, gamma = np.array(STOCKS[stock])
    return np.rint(255 * (black + (white - black) * (image / 255) ** gamma)).astype(np.uint8)


def measure_difference(first: np.ndarray, second: np.ndarray) -> float:
    """Return the mean CIE76 difference of two 8-bit RGB images."""
    one, other = (cv2.cvtColor(image / np.float32(255), cv2.COLOR_RGB2Lab) for image in (first, second))
    return float(np.linalg.norm(one - other, axis=2).mean())


def delay_chroma(yuv: np.ndarray, right: float, down: float) -> np.ndarray:
    """Move the chroma, and blur it along the lines as a tape does."""
    matrix = np.float32([[1, 0, right], [0, 1, down]])
    blurred = (cv2.GaussianBlur(plane.astype(np.float32), (0, 1), 2) for plane in yuv[1:])
    moved = (cv2.warpAffine(plane, matrix, plane.shape[::-1], borderMode=cv2.BORDER_REPLICATE) for plane in blurred)
    return np.stack([yuv[0], *moved])


def add_crosstalk(yuv: np.ndarray, number: int, system: str) -> np.ndarray:
    """Leak the edges of chroma into luma and fine luma into chroma, as a notch filter does."""
    y, u, v = yuv.astype(np.float32)
    per_pixel, per_line = SUBCARRIERS[system]
    rows, columns = np.indices(y.shape)
    phase = 2 * np.pi * (per_pixel * columns + per_line * (rows // 2 + number))
    carriers = np.sin(phase), np.cos(phase)
    edge_y, edge_u, edge_v = (plane - cv2.GaussianBlur(plane, (0, 0), 2) for plane in (y, u, v))
    dots = 2 * (edge_u * carriers[0] + edge_v * carriers[1])
    rainbows = [cv2.GaussianBlur(edge_y * carrier, (0, 1), 2) for carrier in carriers]
    return yuv + np.stack([dots, *rainbows])


def write_yuv(path: Path, frames: Iterable[np.ndarray], rate: int = 25, pix_fmt: str = "yuv444p") -> Path:
    with av.open(str(path), "w") as container:
        stream = container.add_stream("ffv1", rate, pix_fmt=pix_fmt)
        for number, yuv in enumerate(frames):
            if number == 0:
                stream.codec_context.height, stream.codec_context.width = yuv.shape[1:]
            frame = av.VideoFrame.from_ndarray(np.rint(yuv).clip(0, 255).astype(np.uint8, order="C"), "yuv444p")
            frame.pts = number
            frame.time_base = Fraction(1, rate)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return path
