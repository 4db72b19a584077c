"""Tiny videos made by integer arithmetic, which have the same bytes on every platform."""

import av
import numpy as np


def texture(height, width, seed=0):
    """Return blurred noise of 8 bits."""
    noise = np.random.default_rng(seed).integers(-400, 656, (height + 4, width + 4))
    return np.clip(np.lib.stride_tricks.sliding_window_view(noise, (5, 5)).sum((2, 3)) // 25, 30, 220).astype(np.uint8)


def write_y4m(path, frames, fps=25, noise=0, size=(32, 48)):
    """Write a pan over a texture."""
    (height, width), draw = size, np.random.default_rng(1)
    luma, chroma = texture(height, width + frames), 96 + texture(height, width // 2, seed=2) // 4
    with path.open("wb") as file:
        file.write(f"YUV4MPEG2 W{width} H{height} F{fps}:1 Ip A1:1 C420mpeg2\n".encode())
        for number in range(frames):
            noisy = luma[:, number : number + width] + draw.integers(-noise, noise + 1, size)
            file.write(b"FRAME\n" + noisy.astype(np.uint8).tobytes() + chroma.tobytes())
    return path


def read_planes(path):
    """Return the YUV samples of all frames, unconverted."""
    with path.open("rb") as file, av.open(file) as container:
        return np.stack([frame.to_ndarray() for frame in container.decode(video=0)])
