"""Print a hash of the decoded frames for each of many chains: one JSON line each.

Run it in two checkouts to see which results a change has altered. It uses the public API alone, so it also runs in an
earlier release: `cd RELEASE && PYTHONPATH=. python HERE/output_hashes.py --keep FOLDER`. The source is drawn: 60 frames
in three segments, with two scene changes, noise in the second scene, and repeated frames at a segment boundary.
"""

import argparse
import hashlib
import json
import tempfile
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from osediff_video import Encoding, UpscaleOptions, VideoOptions, upscale
from tests.support import community_models, tiny_models

HEIGHT, WIDTH = 72, 96
CLEAN = dict.fromkeys(("denoise", "deblur", "dehalo", "deblock"), 0.0)

CHAINS: dict[str, tuple[str, float, dict[str, Any], dict[str, Any]]] = {
    "x2": ("auto", 2, {}, {}),
    "x2.5, strength": ("auto", 2.5, {"strength": 0.5}, {}),
    "x2, temporal off": ("auto", 2, {}, {"temporal": "off"}),
    "x2, no reuse": ("lite-x2-fast", 2, {}, {"reuse": False}),
    "x2, no fuse": ("lite-x2", 2, {}, {"fuse": False}),
    "x2, prefilter": ("lite-x2", 2, {"prefilter": "x1.safetensors"}, {}),
    "x4": ("auto", 4, {}, {}),
    "x4, faithful": ("lite-faithful", 4, {}, {}),
    "x4, clean": ("lite", 4, CLEAN, {}),
    "x4, faithful, clean": ("lite-faithful", 4, CLEAN, {}),
    "x4, latent": ("lite", 4, {}, {"temporal": "latent"}),
    "x4, no fuse, tones": ("lite", 4, {"keep_tones": True}, {"fuse": False}),
    "x4, prefilter": ("lite", 4, {"prefilter": "x1.safetensors"}, {}),
    "restored": ("x2.safetensors", 2, {"prefilter": "lite-x2"}, {"detail_every": "auto"}),
    "community": ("x2.safetensors", 2, {}, {}),
    "community, adain": ("x2.safetensors", 2, {"color_fix": "adain"}, {}),
    "stable diffusion": ("sd", 2, {}, {}),
}


def write_source(path: Path, height: int = HEIGHT, width: int = WIDTH) -> None:
    draw = np.random.default_rng(0)
    with av.open(path, "w") as container:
        stream = container.add_stream("ffv1", 6, width=width, height=height, pix_fmt="yuv420p")
        for number in range(60):
            if number in (0, 18, 28):
                blocks = draw.integers(20, 235, (16, 24, 3), np.uint8)
                scene = cv2.GaussianBlur(blocks.repeat(12, 0).repeat(12, 1), (0, 0), 1.2)
            shift = min(number, 46) + max(0, number - 49)
            image = cv2.resize(scene[: 2 * height, shift : shift + 2 * width], (width, height), None, 0, 0, 3)
            noisy = image + draw.normal(0, 12 if 18 <= number < 28 else 0, image.shape)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(noisy.clip(0, 255).astype(np.uint8))))
        container.mux(stream.encode())


def write_models(folder: Path) -> None:
    from image_core.models.importers.osediff import import_official

    for scale in (1, 2):
        community_models.write_model(folder / f"x{scale}.safetensors", community_models.compact(scale))
    base = tiny_models.write_base(folder / "base")
    import_official(base, tiny_models.write_weights(base, folder / "osediff.pkl"), folder / "sd", merge=False)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("chains", nargs="*", default=list(CHAINS))
    parser.add_argument("--keep", type=Path, help="a folder for the results")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_source(folder / "in.mkv")
        write_models(folder)
        for chain in given.chains:
            model, scale, images, video = CHAINS[chain]
            model = str(folder / model) if (folder / model).exists() else model
            images = images | {
                key: str(folder / images[key]) for key in images if str(images[key]).endswith("safetensors")
            }
            options, target = UpscaleOptions(scale, **images), (given.keep or folder) / f"{chain}.mkv"
            upscale(
                folder / "in.mkv", target, model=model, options=options, video=VideoOptions(**video),
                encoding=Encoding("ffv1"), overwrite=True,
            )  # fmt: skip
            with av.open(target) as container:
                samples = b"".join(frame.to_ndarray().tobytes() for frame in container.decode(video=0))
            print(json.dumps({"chain": chain, "sha256": hashlib.sha256(samples).hexdigest()[:16]}), flush=True)


if __name__ == "__main__":
    main()
