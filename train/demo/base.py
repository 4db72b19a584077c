"""Write a tiny Stable Diffusion in diffusers' layout: a VAE, a UNet, a text encoder and a noise schedule."""

import json
import string
from pathlib import Path

import torch
from diffusers import DDPMScheduler
from safetensors.torch import save_file
from transformers import CLIPTextConfig, CLIPTextModel
from transformers.utils import logging

from image_core.errors import OutputError
from image_core.models.importers.base import WEIGHTS
from image_core.storage.files import replacing
from image_core.storage.permissions import inherit_permissions, staging_folder
from train.networks.miniature import TEXT_WIDTH, build_unet, build_vae
from train.state import averaged, read_run

TOKENS = 8
START, END = "<|startoftext|>", "<|endoftext|>"
VOCABULARY = (*string.ascii_lowercase, *(f"{letter}</w>" for letter in string.ascii_lowercase), "sh", START, END)
MERGES = "#version: 0.2\ns h\n"  # the tokenizer needs at least one

TIMESTEPS = 250
LAST_BETA = 0.0026
"""The first quarter of Stable Diffusion's schedule. At its end the step would multiply a tiny UNet's errors by 15."""


def write_base(folder: Path) -> None:
    """Write a base with random weights, unless `folder` exists. Raises OutputError."""
    if folder.exists():
        return
    try:
        with staging_folder(folder) as scratch, torch.random.fork_rng([]):
            torch.manual_seed(0)
            staged = scratch / "base"
            _write_text_encoder(staged)
            build_vae().save_pretrained(staged / "vae")
            build_unet().save_pretrained(staged / "unet")
            schedule = DDPMScheduler(TIMESTEPS, beta_start=0.00085, beta_end=LAST_BETA, beta_schedule="scaled_linear")
            schedule.save_pretrained(staged / "scheduler")
            inherit_permissions(staged)
            staged.rename(folder)
    except OSError as error:
        raise OutputError(f"{folder}: cannot write the demo's base ({error})") from error


def _write_text_encoder(base: Path) -> None:
    """Write a CLIP that reads letters. It stays random: the UNet only has to tell four words apart."""
    config = CLIPTextConfig(
        vocab_size=len(VOCABULARY),
        hidden_size=TEXT_WIDTH,
        intermediate_size=TEXT_WIDTH,
        num_hidden_layers=1,
        num_attention_heads=1,
        max_position_embeddings=TOKENS,
        bos_token_id=VOCABULARY.index(START),
        eos_token_id=VOCABULARY.index(END),
        pad_token_id=VOCABULARY.index(END),
    )
    logging.disable_progress_bar()  # it would write into the line in which progress is shown
    CLIPTextModel(config).save_pretrained(base / "text_encoder")
    tokenizer = base / "tokenizer"
    tokenizer.mkdir()
    numbers = {token: number for number, token in enumerate(VOCABULARY)}
    (tokenizer / "vocab.json").write_text(json.dumps(numbers), encoding="utf-8")
    (tokenizer / "merges.txt").write_text(MERGES, encoding="utf-8")


def store_weights(run: Path, part: Path) -> None:
    """Replace the weights of a part of the base, such as its folder `vae`, with a run's. Raises OutputError."""
    tensors = {name: tensor.contiguous() for name, tensor in averaged(read_run(run)).items()}
    try:
        with replacing(part / f"{WEIGHTS}.safetensors") as file:
            save_file(tensors, file)
    except OSError as error:
        raise OutputError(f"{part}: cannot write the demo's base ({error})") from error
