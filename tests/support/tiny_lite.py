"""A tiny random model of the embedded kind, and upscalers around it."""

import dataclasses
import json
import shutil

import numpy as np
import torch

from image_core.bundle import LIGHT_UNET, read_bundle, write_config
from image_core.models.catalogue import find_model
from image_core.models.write_bundle import write_network
from image_core.options.upscale import UpscaleOptions
from image_core.unets.light import SEEN, LightUNet
from image_core.upscalers.one_step import OneStepUpscaler
from train.networks.lite import build_generator
from train.settings.model import LiteShape

TINY = LiteShape(
    latent_channels=8,
    encoder_width=8,
    encoder_blocks=1,
    decoder_width=8,
    decoder_blocks=1,
    widths=(16, 32),
    prompt_width=8,
)


def random_generator():
    torch.manual_seed(0)
    generator = build_generator(TINY).eval()
    for parameter in generator.parameters():  # nothing zero, so that every layer matters
        torch.nn.init.normal_(parameter, std=0.05)
    return generator


def write_plain(folder, light_unet=False, **described):
    """Write the trained generator of `lite` as a bundle of the kind lite: one that starts from bicubic."""
    lite = find_model("lite")
    shutil.copytree(lite.path, folder, ignore=shutil.ignore_patterns("network.*"))
    if light_unet:
        from diffusers import UNet2DConditionModel

        torch.manual_seed(0)
        channels = json.loads(lite.file("unet.json").read_text())["in_channels"]
        shape = {
            "down_block_types": ("DownBlock2D",) * 2, "up_block_types": ("UpBlock2D",) * 2,
            "in_channels": SEEN * channels, "out_channels": channels,
            "block_out_channels": (16, 32), "layers_per_block": 1, "norm_num_groups": 16, "cross_attention_dim": 1,
        }  # fmt: skip
        write_network(folder, LIGHT_UNET, LightUNet(UNet2DConditionModel(**shape)))
    plain = {"name": folder.name, "kind": "lite", "controls": (), "setting_of": None, "partner": None}
    write_config(folder, dataclasses.replace(lite.config, **plain | described))
    return read_bundle(folder)


def upscaler(generator, **options):
    return OneStepUpscaler(generator, torch.zeros(1, 1, 8), UpscaleOptions(**options), bytes_per_pixel=600)


def sample_images(count, height, width, dtype=np.uint8):
    return list(np.random.default_rng(0).integers(0, np.iinfo(dtype).max + 1, (count, height, width, 3), dtype=dtype))
