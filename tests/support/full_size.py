"""Write Stable Diffusion 2.1-base and osediff.pkl at their real shapes, seeded so that the picture passes through."""

import json
from pathlib import Path

import torch
from safetensors.torch import save_file

from image_core.models.importers.base import open_unet, schedule
from tests.support.published_files import draw_tensor
from tests.support.tiny_models import add_decoder_adapters, official_checkpoint

LAST_RESNET = "up_blocks.3.resnets.2"
LAST_PROJECTION = "up_blocks.3.attentions.2.proj_out"
ADAPTER_GAIN = 0.01  # the step multiplies the UNet's error by 14.65


def write_full_networks(base: Path, layouts: Path) -> None:
    """Replace the UNet and text encoder of `base`. layouts: the folder that lists the real settings and shapes."""
    configs = json.loads((layouts / "configs.json").read_text())
    shapes = json.loads((layouts / "base_keys_shapes.json").read_text())
    configs["unet"]["_class_name"] = "UNet2DConditionModel"
    for part, file in {"unet": "diffusion_pytorch_model", "text_encoder": "model"}.items():
        tensors = {key: draw_tensor(key, shape).half() for key, shape in shapes[part].items()}
        if part == "unet":
            pass_latent_through(tensors, schedule(base)[1])
        (base / part / "config.json").write_text(json.dumps(configs[part]))
        save_file(tensors, base / part / f"{file}.safetensors")


def pass_latent_through(unet: dict, alpha_bar: float) -> None:
    """Make the UNet predict the multiple of its input at which the step changes nothing. All layers still run.

    The construction is that of `real_vae.linear_unet`.
    """
    width = len(unet["conv_in.bias"])
    group = width // 32
    large = 100.0
    signs = torch.tensor([1.0, -1.0])
    shortcut = f"{LAST_RESNET}.conv_shortcut"
    for layer in ("conv_in", shortcut, f"{LAST_RESNET}.conv2", LAST_PROJECTION, "conv_norm_out", "conv_out"):
        unet[f"{layer}.weight"][: 4 * group] = 0
        unet[f"{layer}.bias"][: 4 * group] = 0
    for channel in range(4):
        signal = slice(group * channel, group * channel + 2)
        unet["conv_in.weight"][channel, channel, 1, 1] = 1
        unet[f"{shortcut}.weight"][signal, width + channel, 0, 0] = signs
        unet[f"{shortcut}.bias"][signal.stop : signal.stop + 2] = large * signs
        unet["conv_norm_out.weight"][signal] = large * (2 / group) ** 0.5
        unet["conv_out.weight"][channel, signal, 1, 1] = signs * (1 - alpha_bar**0.5) / (1 - alpha_bar) ** 0.5


def write_full_weights(base: Path, path: Path) -> Path:
    """Write osediff.pkl with weak adapters, and strong decoder adapters that would ruin the picture if applied."""
    content = official_checkpoint(base)
    for tensor in (*content["state_dict_unet"].values(), *content["state_dict_vae"].values()):
        tensor.mul_(ADAPTER_GAIN)
    _, unet = open_unet(base)
    for name in ("weight", "bias"):
        content["state_dict_unet"][f"conv_in.base_layer.{name}"] = unet[f"conv_in.{name}"].float()
    torch.save(add_decoder_adapters(content, base), path)
    return path
