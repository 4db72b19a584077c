"""Measure the path of sd21 with the real VAE around a UNet that changes nothing; the VAE is downloaded.

python -m benchmarks.sd21 DATA WORK tiles|precision|memory|tensors|sky ...

tiles: tone against the whole image, for strips, for tiles, and for tiles whose latents are blended before decoding.
precision: float16 and bfloat16 against float32. memory: peak and time of a process.
tensors: bytes of the tensors at 1080p with the full-size UNet, counted without computing. sky: writes a 1080p image.
Prints JSON lines; errors are in 8-bit code values. DATA holds val/kodak24 and train. Run with OMP_NUM_THREADS=1.
"""

import argparse
import json
import multiprocessing
import time
import weakref
from pathlib import Path
from typing import Any
from unittest.mock import patch

import numpy as np
import torch
from diffusers import UNet2DConditionModel
from PIL import Image
from torch.utils._python_dispatch import TorchDispatchMode

from benchmarks.tiny_decoder import random_vae, resident
from image_core.bundle import read_bundle
from image_core.device.memory import Workload
from image_core.device.strips import Strips
from image_core.engines.stable_diffusion import split_into_strips
from image_core.generator import KLAutoencoder
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.interface import Batch, Request
from image_core.upscalers.load import load_bundle
from tests.support.real_vae import (
    SumsInFloat32,
    download_vae,
    shift_tones,
    tone_error,
    write_real_base,
    write_round_trip,
)

TILE_PX = 192
WAYS = {"blended latents": None, "tiles": False, "strips": True}
"""Values of `Workload.in_strips`. None is never planned for tiles: it gives what releases up to 0.5.0 did."""


def round_trip(work: Path, engine: Any = "kernel", dtype: str = "float32", **options: Any) -> Any:
    if not (work / "round-trip").exists():
        write_round_trip(write_real_base(work / "base", download_vae()), work / "round-trip")
    bundle = read_bundle(work / "round-trip")
    return load_bundle(bundle, UpscaleOptions(1, **options), device="cpu", dtype=dtype, engine=engine)


def photo(path: Path, width: int, height: int) -> np.ndarray:
    return np.array(Image.open(path).convert("RGB").resize((width, height), Image.Resampling.LANCZOS))


def photos(data: Path, side: int) -> dict[str, np.ndarray]:
    files = {"sky": "val/kodak24/kodim21.png", "black bars": "val/kodak24/kodim20.png"}
    files["night"] = "train/wallpapers_budgie_noche_bogota_0.jpg"
    images = {name: photo(data / file, side, side) for name, file in files.items()}
    images["black bars"][: side // 6] = images["black bars"][-side // 6 :] = 0
    return images


def show(**values: Any) -> None:
    print(
        json.dumps({name: round(one, 3) if isinstance(one, float) else one for name, one in values.items()}), flush=True
    )


def computed(model: Any, image: np.ndarray, workload: Workload) -> tuple[np.ndarray, float]:
    began = time.process_time()
    result = model.forward(Batch([Request(image)], image.shape[:2], workload))[0].array()
    return result, time.process_time() - began


def tiles(data: Path, work: Path) -> None:
    model, images = round_trip(work), photos(data, 320)
    for name, image in [*images.items(), ("sky, UNet shifts tones", images["sky"])]:
        if "UNet" in name:
            shift_tones(model)
        whole, seconds = computed(model, image, Workload(1, None))
        show(image=name, way="whole", cpu_s=seconds, against_input=tone_error(whole, image))
        results = [whole]
        for way, in_strips in WAYS.items():
            result, seconds = computed(model, image, Workload(1, TILE_PX, in_strips))
            (rms, peak), largest = tone_error(result, whole), int(np.abs(result.astype(int) - whole).max())
            show(image=name, way=way, rms=rms, peak=peak, largest_unblurred=largest, cpu_s=seconds)
            results.append(result)
        Image.fromarray(np.hstack(results)).save(work / f"{name}.png")


def precision(data: Path, work: Path) -> None:
    exact, images = round_trip(work), photos(data, 128)
    references = {name: exact([image])[0] for name, image in images.items()}
    for dtype in ("float16", "bfloat16"):
        model = round_trip(work, "torch", dtype)
        for name, image in images.items():
            with SumsInFloat32():
                result = computed(model, image, Workload(1, None))[0]  # raises on overflow
            error = result.astype(float) - references[name]
            rms, largest = float(np.sqrt(np.square(error).mean())), float(np.abs(error).max())
            show(dtype=dtype, image=name, rms=rms, largest=largest, tone_peak=tone_error(result, references[name])[1])


def one_process(data: Path, work: Path, engine: str) -> None:
    model, image = round_trip(work, engine), photo(data / "val/kodak24/kodim21.png", 384, 256)
    before, pixels = resident("VmRSS"), image[..., 0].size
    seconds = computed(model, image, Workload(1, None))[1]
    peak = resident("VmHWM")
    show(engine=engine, peak_gb=peak / 1e9, bytes_per_pixel=(peak - before) // pixels)
    show(engine=engine, cpu_s_per_megapixel=seconds / pixels * 1e6)


def memory(data: Path, work: Path) -> None:
    for engine in ("kernel", "torch"):
        process = multiprocessing.get_context("spawn").Process(target=one_process, args=(data, work, engine))
        process.start()
        process.join()


class Peak(TorchDispatchMode):
    """Count the most values that new tensors hold at once. Workspaces of convolutions and attention are not seen."""

    def __init__(self) -> None:
        super().__init__()
        self.live: dict[int, int] = {}
        self.peak = 0

    def __torch_dispatch__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        result = function(*args, **kwargs or {})
        if (
            isinstance(result, torch.Tensor)
            and not function.is_view
            and id(storage := result.untyped_storage()) not in self.live
        ):
            self.live[id(storage)] = storage.nbytes()
            weakref.finalize(storage, self.live.pop, id(storage))
            self.peak = max(self.peak, sum(self.live.values()))
        return result


@torch.no_grad()
def tensors(_: Path, __: Path) -> None:
    meta = torch.device("meta")
    with meta:
        whole = KLAutoencoder(random_vae(), 1.0)
        unet = UNet2DConditionModel(attention_head_dim=(5, 10, 20, 20), cross_attention_dim=1024)
        image, latent, text = torch.empty(1, 3, 1080, 1920), torch.empty(1, 4, 135, 240), torch.empty(1, 77, 1024)
    strips = split_into_strips(whole, Strips(64, meta))
    parts = {
        "encoder": lambda: whole.encode(image), "UNet": lambda: unet(latent, 999, text),
        "decoder": lambda: whole.decode(latent, image), "decoder in strips": lambda: strips.decode(latent, image),
    }  # fmt: skip
    for name, call in parts.items():
        with (
            patch("torch.nn.functional.scaled_dot_product_attention", lambda query, *_, **__: query + 0),
            Peak() as count,
        ):
            call()
        show(part=name, float32_bytes_per_pixel=count.peak // (1080 * 1920))


def sky(data: Path, work: Path) -> None:
    model, image = round_trip(work, tile_px=920), photo(data / "val/kodak24/kodim21.png", 1920, 1080)
    before, began = resident("VmRSS"), time.process_time()
    [result] = model([image])
    Image.fromarray(result).save(work / "sky 1080p.png")
    show(cpu_s=time.process_time() - began, bytes_per_pixel=(resident("VmHWM") - before) // image[..., 0].size)
    show(against_input=tone_error(result, image), in_the_sky=tone_error(result[:400, 1000:], image[:400, 1000:]))


def main() -> None:
    parts = {part.__name__: part for part in (tiles, precision, memory, tensors, sky)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("parts", nargs="+", choices=parts)
    given = parser.parse_args()
    given.work.mkdir(exist_ok=True)
    for name in given.parts:
        parts[name](given.data, given.work)


if __name__ == "__main__":
    main()
