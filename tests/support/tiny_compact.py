"""A tiny random compact model, and clips in any pixel format for it."""

from dataclasses import replace

import av
import cv2
import numpy as np
import torch

from image_core.bundle import Bundle, write_config
from image_core.models.catalogue import find_model
from image_core.networks.compact.export import write_compact
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.shape import CompactShape
from image_core.options.controls import Controls

TINY = CompactShape(width=16, layers=2, coarse_width=16, coarse_layers=1)
TINY_RESTORATION = CompactShape(width=32, layers=2, coarse_width=32, coarse_layers=2, restoration=True)


def random_network(std=0.02, shape=TINY):
    torch.manual_seed(0)
    network = CompactNetwork(shape).requires_grad_(False)
    for parameter in network.parameters():
        parameter.normal_(std=std)
    return network


def write_model(folder, std=0.02):
    """With `std` 0 the model is a bicubic resize, mixed with its previous output."""
    return str(write_compact(folder / "tiny", random_network(std), "tiny", "none", {}).path)


def write_restoration_model(folder):
    """A model with all four controls; they and its estimator are random too."""
    from train.networks.compact_training import ControlNetwork
    from train.small_networks.damage_estimator import EstimatorNetwork, stored

    clean, controls = find_model(write_model(folder)), ControlNetwork(TINY_RESTORATION)
    (clean.path / "estimator.safetensors").write_bytes(stored(EstimatorNetwork()))
    parent = Bundle(clean.path, write_config(clean.path, replace(clean.config, controls=Controls._fields)))
    network, weights = random_network(shape=TINY_RESTORATION), controls.state_dict()
    weights["shifts.weight"].normal_(std=0.5)
    return str(write_compact(folder / "restoring", network, "restoring", "none", {}, parent, weights).path)


def pan(count, height, width, step=1):
    """RGB frames of coloured blobs that move left by `step` pixels a frame."""
    noise = np.random.default_rng(0).uniform(20, 235, (height // 4 + 2, (width + count * step) // 4 + 2, 3))
    scene = cv2.resize(noise, None, fx=4, fy=4, interpolation=cv2.INTER_CUBIC).clip(0, 255).astype(np.uint8)
    return [np.ascontiguousarray(scene[:height, n * step : n * step + width]) for n in range(count)]


def write_clip(path, frames, pix_fmt="yuv420p", codec="ffv1", rate=6, options=None):
    """frames: RGB arrays, or frames of PyAV. At 6 fps a segment has 24 frames."""
    frames = [av.VideoFrame.from_ndarray(f, "rgb24") if isinstance(f, np.ndarray) else f for f in frames]
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate, options=options or {})
        stream.codec_context.width = frames[0].width
        stream.codec_context.height = frames[0].height
        stream.codec_context.pix_fmt = pix_fmt
        for frame in (*frames, None):
            container.mux(stream.encode(frame))
    return path
