"""Time sd21 beside plain diffusers in fp16, on the same seeded networks of the real shapes."""

import statistics
import timeit
from collections.abc import Callable
from typing import Any

import torch
from diffusers import AutoencoderKL, UNet2DConditionModel
from torch import Tensor

from image_core.device.attention import bound_attention
from image_core.device.memory import Workload, empty_cache
from image_core.engines.interface import Step
from image_core.engines.stable_diffusion import StableDiffusionGenerator
from image_core.generator import Generator, KLAutoencoder, set_precision
from image_core.models.importers.single_file import SD21_SETTINGS
from image_core.networks.unet_folding import fold
from image_core.options.upscale import UpscaleOptions
from image_core.step import predict_clean
from osediff_video.workflow.bench.stopwatch import watching_gpu

ALPHA_BAR = 0.00466
CALLS = {(512, 512): 40, (1080, 1920): 8}
"""For each height and width: enough to sample the GPU's load."""


@torch.inference_mode()
def time_sd21(device: str, gpu: str, compiles: bool, report: Callable[[str], None]) -> list[dict[str, Any]]:
    """Return a row for each size and program. Both take one frame that is on the device, and leave the result there."""
    torch.manual_seed(0)
    with torch.device(device):
        vae = AutoencoderKL(**SD21_SETTINGS["vae"]).half().eval()
        unet = UNet2DConditionModel(**SD21_SETTINGS["unet"]).half().eval()
        text = torch.randn(1, 77, unet.config.cross_attention_dim).half()
        timestep = torch.tensor([999])

    def run_diffusers(image: Tensor) -> Tensor:
        latent = vae.encode(image.contiguous().half()).latent_dist.mode() * vae.config.scaling_factor
        clean = predict_clean(latent, unet(latent, timestep, text).sample, ALPHA_BAR)
        return vae.decode(clean / vae.config.scaling_factor).sample.clamp(-1, 1)

    theirs = [time_size("diffusers", run_diffusers, size, device, gpu) for size in CALLS]
    bound_attention(vae)
    generator = set_precision(Generator(KLAutoencoder(vae, vae.config.scaling_factor), unet, ALPHA_BAR), torch.float16)
    runner = StableDiffusionGenerator(fold(generator.to(memory_format=torch.channels_last)), timestep.device)
    runner.tune_for_cuda(report)
    step = Step([], UpscaleOptions(compile=compiles), Workload(1, None), embedding=text)

    def run_ours(image: Tensor) -> Tensor:
        return runner.decode(runner.predict_clean(image, step), image, step)

    ours = [time_size("sd21 --compile" if compiles else "sd21", run_ours, size, device, gpu) for size in CALLS]
    return [row for pair in zip(ours, theirs, strict=True) for row in pair]


def time_size(
    name: str, run: Callable[[Tensor], Tensor], size: tuple[int, int], device: str, gpu: str
) -> dict[str, Any]:
    image = (2 * torch.rand(1, *size, 3, device=device) - 1).permute(0, 3, 1, 2)

    def run_and_wait() -> None:
        run(image)[0, 0, 0, 0].item()

    empty_cache(device)
    first_frame_s = timeit.timeit(run_and_wait, number=1)
    with watching_gpu(gpu) as usage:
        seconds = statistics.median(timeit.repeat(run_and_wait, number=1, repeat=CALLS[size]))
    times = {"steady_fps": round(1 / seconds, 2), "first_frame_s": round(first_frame_s, 2)}
    return {"case": f"{size[1]}x{size[0]}, networks alone", "program": name, **times, **usage}
