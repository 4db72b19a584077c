"""Upscale tensors of a CUDA device through each function, and print as JSON what comes back and what was downloaded.

python -m tests.support.held_tensors DEVICE MODEL...    With cpu, the device is pretended.
"""

import json
import sys
from unittest.mock import patch

from tests.support import pretended

IS_PRETENDED = sys.argv[1] == "cpu"
if IS_PRETENDED:
    pretended.install("cuda")  # before the project is imported

import numpy as np  # noqa: E402
import torch  # noqa: E402

from image_core.device import transfer  # noqa: E402
from osediff_video import OSEDiffPipeline, UpscaleOptions, load_upscaler, upscale_frames, upscale_image  # noqa: E402
from tests.support.community_models import compact  # noqa: E402
from tests.support.media_files import sample_image  # noqa: E402

FRAMES = np.stack([sample_image(number, 48, 64) for number in range(3)])


def in_parts(images, model):
    with patch("osediff_video.images.parts.LARGE_PX", 1):
        return upscale_image(images, model=model, options=UpscaleOptions(tile_overlap_px=8))


def as_frames(images, model, **more):
    results = upscale_frames(images, model=model, **more)
    return np.stack(list(results)) if isinstance(images, np.ndarray) else results


CALLS = {
    "model": lambda images, model: model(images),
    "image": lambda images, model: upscale_image(images[:1], model=model),
    "weaker image": lambda images, model: upscale_image(images[:1], model=model, options=UpscaleOptions(strength=0.5)),
    "image in parts": lambda images, model: in_parts(images[:1], model),
    "frames": as_frames,
    "live frames": lambda images, model: as_frames(images, model, max_delay_frames=0),
}


def load(name):
    if name == "pipeline":
        return load_upscaler(OSEDiffPipeline.from_pretrained("lite").to("cuda"))
    return load_upscaler(compact(4) if name == "module" else name, UpscaleOptions(4), device="cuda", precision="fp32")


def compare(call, model, frames):
    arrays = call(frames, model)
    tensors = torch.from_numpy(frames).to("cuda").permute(0, 3, 1, 2)
    pretended.CROSSED.clear()
    with patch.object(transfer, "download", wraps=transfer.download) as download:
        result = call(tensors, model)
    sizes = [tensor.numel() for one in download.call_args_list for tensor in one.args[0]]
    sizes += [elements for direction, elements, _ in pretended.CROSSED if direction == "down"]
    return {
        "device": result.device.type,
        "is_equal": np.array_equal(result.permute(0, 2, 3, 1).cpu().numpy(), arrays),
        "largest_download": max(sizes) / result[0, 0].numel(),
    }


if __name__ == "__main__":
    found = {}
    for name in sys.argv[2:]:
        model = load(name)
        found |= {f"{name}, {label}": compare(call, model, FRAMES) for label, call in CALLS.items()}
        for label, frames in {"floats": FRAMES / np.float32(255), "grey": FRAMES[..., :1].copy()}.items():
            found[f"{name}, {label}"] = compare(CALLS["image"], model, frames)
    sys.stdout.write(json.dumps(found) + "\n")
