"""Models of the kind of sd21 around the real VAE of Stable Diffusion. Their UNet is tiny: the real one is 3.5 GB."""

import shutil
from pathlib import Path

import cv2
import numpy as np
import torch
from diffusers import UNet2DConditionModel
from huggingface_hub import hf_hub_download
from torch import nn
from torch.nn import functional as F
from torch.overrides import TorchFunctionMode

from image_core.bundle import Bundle, BundleConfig
from image_core.models.importers.base import load_unet, load_vae
from image_core.models.write_bundle import write_bundle
from image_core.prompts.text_encoder import TextEncoder
from osediff_video.flow.warp import warp
from tests.support.tiny_models import write_base
from train.schedule import alpha_bar

REPOSITORY, FILES = "stabilityai/sd-vae-ft-mse", ("config.json", "diffusion_pytorch_model.safetensors")
NO_NOISE = 1 - 1e-6
"""The largest alpha_bar that a bundle may have: with no predicted noise, the step then changes nothing."""


def download_vae() -> list[Path]:
    """Return the files of the VAE, 335 MB, from the Hugging Face cache or the Hub."""
    return [Path(hf_hub_download(REPOSITORY, name)) for name in FILES]


def write_real_base(folder: Path, files: list[Path]) -> Path:
    """Write a base in diffusers layout: the real VAE, `linear_unet` and a random text encoder."""
    write_base(folder)
    linear_unet(folder).save_pretrained(folder / "unet")
    for file in files:
        shutil.copyfile(file, folder / "vae" / file.name)
    return folder


@torch.no_grad()
def linear_unet(base: Path) -> UNet2DConditionModel:
    """Return a tiny UNet that is the best linear noise predictor at the last timestep, as a real one roughly is.

    The step multiplies what a UNet gets wrong by 14.65: with random weights, latents and training run away.
    The latent z takes the outermost skip connection, in groups of channels (z, -z, large, -large). The large values
    make the last normalization linear, and silu(z) - silu(-z) is z. The other channels are random, for LoRA to use.
    """
    width, large = 32, 30.0
    unet = UNet2DConditionModel.from_config(load_unet(base).config, block_out_channels=(width, width))
    resnet, attention = unet.up_blocks[-1].resnets[-1], unet.up_blocks[-1].attentions[-1]
    for layer in (unet.conv_in, resnet.conv_shortcut, resnet.conv2, attention.proj_out, unet.conv_out):
        layer.weight[:16] = layer.bias[:16] = 0
    for channel in range(4):
        group, signs = 4 * channel, torch.tensor([1.0, -1.0])
        unet.conv_in.weight[channel, channel, 1, 1] = 1
        resnet.conv_shortcut.weight[group : group + 2, width + channel, 0, 0] = signs
        resnet.conv_shortcut.bias[group + 2 : group + 4] = large * signs
        unet.conv_norm_out.weight[group : group + 4] = torch.tensor([1, 1, 0, 0]) * large / 2**0.5
        unet.conv_out.weight[channel, group : group + 2, 1, 1] = (1 - alpha_bar(999)) ** 0.5 * signs
    return unet


def write_round_trip(base: Path, out: Path) -> Bundle:
    """Write a bundle whose UNet predicts no noise, so that it encodes and decodes its input."""
    vae, unet, text = load_vae(base), load_unet(base), TextEncoder(base)
    for parameter in unet.conv_out.parameters():
        nn.init.zeros_(parameter)
    config = BundleConfig(
        name=out.name,
        autoencoder="kl",
        timestep=0,
        alpha_bar=NO_NOISE,
        latent_scale=vae.config.scaling_factor,
        color_fix="adain",
        prompts=("",),
        licence=f"see {REPOSITORY}",
        card={"summary": "A VAE round trip for tests; restores nothing."},
    )
    return write_bundle(out, config, autoencoder=vae, unet=unet, prompts=[text.encode([""])], parts=[text.save])


def shift_tones(model) -> None:
    """Let the UNet shift the tone by all that it sees in one call, as the normalizations of the real one do."""
    gain = 0.2 * (model.generator.alpha_bar / (1 - model.generator.alpha_bar)) ** 0.5  # 0.2 in the clean latent

    def shift(_, inputs, result):
        result.sample = result.sample - gain * inputs[0].mean((2, 3), keepdim=True)

    model.generator.unet.register_forward_hook(shift)  # strips share the UNet, not the generator


def tone_error(result: np.ndarray, reference: np.ndarray) -> tuple[float, float]:
    """Return RMS and peak of the difference of two images, blurred with a sigma of 8."""
    error = cv2.GaussianBlur(result.astype(np.float32) - reference, (0, 0), 8)
    return float(np.sqrt(np.square(error).mean())), float(np.abs(error).max())


def flicker_and_sharpness(results, truths, motions, settled: int = 3) -> tuple[float, float]:
    """Return the mean change of the error along the flow, where that is valid, and the relative high-pass RMS."""
    inner, flicker, sharpness = np.s_[8:-8, 8:-8], [], []
    results, truths = (np.asarray(frames, np.float32) for frames in (results, truths))
    for number in range(settled, len(results)):
        before, now = results[number - 1 : number + 1] - truths[number - 1 : number + 1]
        valid = motions[number].confidence[inner] > 0.5
        flicker.append(np.abs(now - warp(before, motions[number].flow))[inner][valid].mean())
        own, true = ((one - cv2.GaussianBlur(one, (0, 0), 1.5))[inner] for one in (results[number], truths[number]))
        sharpness.append(own.std() / true.std())
    return float(np.mean(flicker)), float(np.mean(sharpness))


class SumsInFloat32(TorchFunctionMode):
    """Compute products of half precision as a GPU does: summed in float32 and rounded once. Most CPUs crawl there."""

    def __torch_function__(self, function, types, args=(), kwargs=None):
        if function not in (F.conv2d, F.linear, F.scaled_dot_product_attention):
            return function(*args, **kwargs or {})
        wide = [one.float() if isinstance(one, torch.Tensor) else one for one in args]
        return function(*wide, **kwargs or {}).to(args[0].dtype)
