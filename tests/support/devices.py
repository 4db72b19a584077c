"""The devices that tests of arrays and of the video chain take as a parameter, and chains to run on them."""

import os
from pathlib import Path

import av
import cv2
import numpy as np
import pytest
import torch

from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale

HAS_NO_GPU = not torch.cuda.is_available() and os.environ.get("OSEDIFF_REQUIRE_GPU") != "1"
CUDA = pytest.param("cuda", marks=[pytest.mark.gpu, pytest.mark.skipif(HAS_NO_GPU, reason="no CUDA device")])
DEVICES = ["cpu", CUDA]
"""On the CPU, tensors stand in for those of a GPU."""

HEIGHT, WIDTH = 48, 64
FRAMES = 10

DAMAGED = {"denoise": 0.3, "deblur": 0.2, "dehalo": 0.0, "deblock": 0.2}
BEST = {"detail_every": "auto", "grain": 1.0}
CHAINS = {
    "standard": ("colour", "lite", 4, {}, {"temporal": "latent"}),
    "anchors": ("colour", "lite", 4, DAMAGED | {"strength": 0.6}, {"temporal": "pixel"}),
    "standard x2": ("colour", "lite-x2", 2, DAMAGED, {}),
    "fast": ("colour", "lite-x2-fast", 4, {"strength": 0.5, "color_fix": "wavelet"}, {}),
    "best": ("colour", "x4.safetensors", 4, {"prefilter": "lite-x2"}, BEST),
    "community": ("colour", "x4.safetensors", 3, {"adaptive": True}, {}),
    "sd21": ("colour", "sd21", 4, {}, {}),
    "sd21 latent": ("colour", "sd21", 4, {}, {"temporal": "latent"}),
    "pisa-sr": ("colour", "pisa-sr", 4, {"fidelity": 0.7}, {"detail_every": 2}),
    "adcsr": ("colour", "adcsr", 4, {}, {}),
    "black and white": ("grey", "lite", 4, {}, {"temporal": "latent"}),
    "RGB": ("rgb", "lite", 4, DAMAGED | {"strength": 0.6}, {"temporal": "latent", "grain": 1.0}),
}
"""The source, the model, the scale, and the options of the model and of the video."""


def write_inputs(folder: Path) -> Path:
    """Write a noisy pan with a smooth sky, which is dithered, and the models."""
    # diffusers takes seconds to import, and a process that only runs the chains may not need it
    from image_core.models.importers.osediff import import_official
    from tests.support import community_models, tiny_models
    from tests.support.tiny_successors import write_adcsr, write_pisa_sr

    draw = np.random.default_rng(0)
    scene = cv2.resize(draw.integers(40, 215, (12, 22, 3), np.uint8), (2 * WIDTH + 48, 2 * HEIGHT), None, 0, 0, 2)
    scene[: HEIGHT // 2] = np.linspace(120, 140, scene.shape[1])[:, None]
    for name, pix_fmt in {"colour": "yuv420p", "grey": "gray", "rgb": "bgr0"}.items():
        with av.open(folder / f"{name}.mkv", "w") as container:
            stream = container.add_stream("ffv1", 25, width=WIDTH, height=HEIGHT, pix_fmt=pix_fmt)
            for number in range(FRAMES):
                image = cv2.resize(scene[:, number : number + 2 * WIDTH], (WIDTH, HEIGHT), None, 0, 0, cv2.INTER_AREA)
                noisy = (image + draw.normal(0, 3, image.shape)).clip(0, 255).astype(np.uint8)
                container.mux(stream.encode(av.VideoFrame.from_ndarray(noisy)))
            container.mux(stream.encode())
    community_models.write_model(folder / "x4.safetensors", community_models.compact(4))
    base = tiny_models.write_base(folder / "base")
    import_official(base, tiny_models.write_weights(base, folder / "osediff.pkl"), folder / "sd21", merge=False)
    write_pisa_sr(folder / "pisa-sr", folder / "sd21")
    write_adcsr(folder / "adcsr")
    return folder


def load_chain(folder: Path, name: str, device: str, precision: str = "fp32"):
    _, model, scale, options, _ = CHAINS[name]
    model = str(folder / model) if (folder / model).exists() else model
    return load_upscaler(model, UpscaleOptions(scale, **options), device=device, precision=precision, engine="torch")


def run_chain(folder: Path, name: str, model, target: Path, **more) -> np.ndarray:
    """Return the samples as they are stored."""
    source, *_, video = CHAINS[name]
    encoding = Encoding("ffv1", pix_fmt="bgra" if source == "rgb" else "yuv420p")
    upscale(folder / f"{source}.mkv", target, model=model, video=VideoOptions(**video), encoding=encoding, **more)
    with av.open(target) as container:
        return np.stack([frame.to_ndarray() for frame in container.decode(video=0)]).astype(int)
