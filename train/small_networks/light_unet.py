"""Give an embedded model a light UNet: teach it to predict the noise that the model's own UNet predicts.

python -m train.small_networks.light_unet BUNDLE RECIPE [--set data.folder=IMAGES] [--steps 8000]

The images of the recipe's pool (train/data/pool.py), only made small and damaged, are encoded `--views` times each,
turned and mirrored, and its moments, which are fewer, in all eight views. They are kept in memory with their noise, up
to 1 MB each.
`light_unet.json` and its weights join the bundle, which runs with them from then on; run again, it goes on from them.
Prints a JSON line every 500 steps, with the mean square error on images that were kept out.
"""

import argparse
import dataclasses
import json
import math
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import cast

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import LiteAutoencoder
from image_core.backends.kernel.engine import with_kernel
from image_core.bundle import LIGHT_UNET, Bundle, read_bundle, write_config
from image_core.device.free_memory import free_ram
from image_core.errors import OseDiffError, RecipeError
from image_core.generator import Generator
from image_core.images import resize_bicubic, to_tensor
from image_core.models.load import load_generator
from image_core.models.write_bundle import write_network
from image_core.prompts.embedding import Prompts
from image_core.unets.conv import ConvUNet
from image_core.unets.light import BLOCK, SEEN, LightUNet
from image_core.unets.small import SmallUNetConfig
from train.data.pool import HIGH_PX, HIGHS, LOW_PX, LOWS, MOMENTS, pool_folder
from train.settings.data import DataConfig
from train.settings.read import load_recipe

WIDTHS = (32, 32, 48)
DETAIL = 0.75
"""Share of the noise within a block that is learnt. A filter takes away what it takes for noise, but cannot add the
texture that a UNet dreams of: all of it would leave images softer."""

VIEWS = 8
MOST_NOISE = 20.0
"""Levels. Mirrored views of images get noise of up to this deviation, which few of them have on plain ground."""

WHOLE = 4.0
"""How much more an error counts that is the same in the whole image: it shows as too much or too little sharpness."""

KEPT_OUT = 17
"""One in so many images is not learnt from, whatever its damage."""

BYTES_A_VIEW = 1e6
BATCH, LEARNING_RATE, WARMUP, AVERAGED = 16, 2e-3, 200, 0.01
TOLD_EVERY, CHECKED = 500, 12

Views = list[tuple[Tensor, Tensor]]
"""Latents with the noise in them, each (C, h, w) in half precision."""


def stacks(data: DataConfig) -> Iterator[NDArray[np.uint8]]:
    """Yield every file of images and of moments in the pool, unread. Raises RecipeError."""
    folder = pool_folder(data)
    for name in (HIGHS, *map(LOWS.format, range(data.pool.shards)), *map(MOMENTS.format, range(data.pool.moments))):
        try:
            yield np.load(folder / name, mmap_mode="r")
        except OSError as error:
            advice = "make the pool first: python -m train.data.pool RECIPE"
            raise RecipeError(f"{folder / name}: cannot be read ({error}); {advice}") from error


def as_seen(entry: NDArray[np.uint8], view: int) -> NDArray[np.uint8]:
    """Return what the model sees of an entry, in one of eight views: an image enlarged, of a moment its estimate."""
    is_mirrored = view >= VIEWS // 2
    image = np.array(entry[0] if entry.ndim == 4 else entry)
    if entry.ndim == 3:
        image = cv2.resize(image, (LOW_PX, LOW_PX), interpolation=cv2.INTER_AREA).astype(np.uint8, copy=False)
        if is_mirrored:
            rng = np.random.default_rng((view, int(image.sum())))
            noisy = image + rng.normal(0, MOST_NOISE * rng.random() ** 2, image.shape)
            image = np.rint(noisy).clip(0, 255).astype(np.uint8)
        image = resize_bicubic(image, HIGH_PX, HIGH_PX).astype(np.uint8, copy=False)
    turned = np.rot90(image, view % 4)
    return np.ascontiguousarray(turned[:, ::-1] if is_mirrored else turned)


def views(generator: Generator, embedding: Tensor, data: DataConfig, count: int) -> tuple[Views, Views]:
    """Return what there is to learn from, and what is kept out. count: of each image; a moment has all.

    Raises RecipeError for more than the memory holds.
    """
    material = [(stack, VIEWS if stack.ndim == 5 else count) for stack in stacks(data)]
    needed = sum(len(stack) * turns for stack, turns in material) * BYTES_A_VIEW
    if needed > free_ram():
        advice = "take less of the pool, as by --set data.pool.shards=1"
        raise RecipeError(f"this needs {needed / 1e9:.1f} GB, and {free_ram() / 1e9:.1f} are free: {advice}")

    @torch.inference_mode()
    def view(entry: NDArray[np.uint8], number: int) -> tuple[Tensor, Tensor]:
        latent = generator.encode(to_tensor([as_seen(entry, number)]))
        return latent[0].half(), generator.predict_noise(latent, embedding)[0].half()

    learnt, kept = [], []  # type: tuple[Views, Views]
    with ThreadPoolExecutor(torch.get_num_threads(), "view", torch.set_num_threads, (1,)) as workers:
        for stack, turns in material:
            order = np.random.default_rng(len(learnt)).permuted(np.tile(np.arange(VIEWS), (len(stack), 1)), axis=1)
            for turn in range(turns):
                for number, pair in enumerate(workers.map(view, stack, order[:, turn])):
                    (learnt if number % KEPT_OUT else kept).append(pair)
    return learnt, kept


def aim(noise: Tensor) -> Tensor:
    """Return the noise with only a share of what it says within a block."""
    blocks = F.interpolate(F.avg_pool2d(noise, BLOCK), scale_factor=BLOCK, mode="nearest")
    return torch.lerp(blocks, noise, DETAIL)


def batches(pairs: Views, steps: int) -> Iterator[tuple[Tensor, Tensor]]:
    """Yield latents with what is to be learnt of their noise; those of a batch have one size."""
    rng, sizes = np.random.default_rng(1), {}  # type: tuple[np.random.Generator, dict[torch.Size, Views]]
    for pair in pairs:
        sizes.setdefault(pair[0].shape, []).append(pair)
    groups = list(sizes.values())
    shares = np.array([len(group) for group in groups]) / len(pairs)
    for _ in range(steps):
        group = groups[rng.choice(len(groups), p=shares)]
        latents, noises = zip(*(group[place] for place in rng.integers(0, len(group), BATCH)), strict=True)
        yield torch.stack(latents).float(), aim(torch.stack(noises).float())


def new_light_unet(config: SmallUNetConfig) -> LightUNet:
    """Return a light UNet that goes with another UNet, with random weights."""
    torch.manual_seed(0)
    depth = len(WIDTHS)
    blocks = dataclasses.replace(
        config,
        in_channels=SEEN * config.out_channels,
        block_out_channels=WIDTHS,
        down_block_types=("DownBlock2D",) * depth,
        up_block_types=("UpBlock2D",) * depth,
    )
    unet = LightUNet(blocks)
    nn.init.zeros_(unet.blocks.conv_out.weight)  # type: ignore[arg-type]
    return unet


def learn(unet: LightUNet, generator: Generator, embedding: Tensor, pairs: tuple[Views, Views], steps: int) -> None:
    """Teach a light UNet to predict the noise in the first of `pairs`; the errors that are told are in the others."""
    decoder, timestep = generator.autoencoder, generator.timestep
    assert isinstance(decoder, LiteAutoencoder)
    # an error counts as much as the decoder makes of it, near enough
    weights = decoder.from_latent.weight.square().sum((0, 2, 3)).view(1, -1, 1, 1)
    weights = (weights / weights.mean()).detach()

    def errors(latent: Tensor, noise: Tensor) -> Tensor:
        text = embedding.expand(len(latent), -1, -1)
        difference = unet(latent, timestep, text).sample - noise
        everywhere = difference.mean((2, 3), keepdim=True)
        return (weights * (difference.square() + WHOLE * everywhere.square())).mean()

    optimizer = torch.optim.AdamW(unet.parameters(), LEARNING_RATE, betas=(0.9, 0.99))
    average = {name: value.detach().clone() for name, value in unet.state_dict().items()}
    began = time.monotonic()
    for step, (latent, noise) in enumerate(batches(pairs[0], steps), 1):
        share = min(1, step / WARMUP) * (1 + math.cos(math.pi * step / steps)) / 2
        optimizer.param_groups[0]["lr"] = LEARNING_RATE * share
        optimizer.zero_grad()
        errors(latent, noise).backward()
        nn.utils.clip_grad_norm_(unet.parameters(), 1.0)
        optimizer.step()
        for name, value in unet.state_dict().items():
            average[name].lerp_(value, max(AVERAGED, 1 / step))
        if step % TOLD_EVERY == 0 or step == steps:
            with torch.no_grad():
                found = torch.stack([errors(latent, noise) for latent, noise in batches(pairs[1], CHECKED)]).mean()
            told = {"step": step, "error": round(float(found), 5), "seconds": round(time.monotonic() - began)}
            sys.stdout.write(json.dumps(told) + "\n")
            sys.stdout.flush()
    unet.load_state_dict(average)


def add_light_unet(bundle: Bundle, data: DataConfig, count: int, steps: int) -> None:
    """Teach and write. count: views of each image. Raises RecipeError, CheckpointError."""
    generator = load_generator(bundle)
    if not isinstance(generator.autoencoder, LiteAutoencoder):
        raise RecipeError(f"{bundle.path}: only models of the embedded kind have a light UNet")
    if isinstance(generator.unet, ConvUNet):
        raise RecipeError(f"{bundle.path}: a convolutional UNet has no light version")
    embedding = Prompts(bundle, next(generator.parameters()).device)(None)
    quick, _ = with_kernel(load_generator(bundle), lambda _: None)
    own = load_generator(bundle, light=True).unet if bundle.has_light_unet else new_light_unet(generator.unet.config)
    unet = cast(LightUNet, own).to(memory_format=torch.channels_last)
    learn(unet.requires_grad_(True), generator, embedding, views(quick, embedding, data, count), steps)
    with tempfile.TemporaryDirectory(dir=bundle.path.parent) as folder:
        write_network(Path(folder), LIGHT_UNET, unet.half())
        for file in Path(folder).iterdir():
            shutil.copymode(bundle.path / "bundle.json", file)  # the library leaves weights to their owner alone
            file.replace(bundle.path / file.name)
    write_config(bundle.path, bundle.config)


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bundle", type=Path)
    parser.add_argument("recipe", type=Path)
    parser.add_argument("--set", dest="settings", action="append", default=[], metavar="SECTION.KEY=VALUE")
    parser.add_argument("--views", type=int, default=2, choices=range(1, VIEWS + 1))
    parser.add_argument("--steps", type=int, default=8000)
    arguments = parser.parse_args(words)
    try:
        data = load_recipe(arguments.recipe, tuple(arguments.settings)).data
        add_light_unet(read_bundle(arguments.bundle), data, arguments.views, arguments.steps)
    except OseDiffError as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
