"""Make an image as the authors' test code does, so that results can be held against those of the OSEDiff paper.

What differs from `Upscaler`, in order: an image with a side below 512 px / scale is upsampled to it and stays so large;
sides are cut to multiples of 8 by a second resize; the latent is one draw from the encoder's distribution, here with a
seed; 8 bits are made by rounding down, before the colour fix and after it.

The VAE takes the image whole, or in strips with the same result. Theirs tiles what is larger than 1088 px (its decoder:
1968 px), which no image of the paper's sets is.

OSEDiff, https://arxiv.org/abs/2406.08177, and its published test_osediff.py.
"""

from dataclasses import replace
from typing import cast

import numpy as np
import torch
from numpy.typing import NDArray
from PIL import Image
from torch import Tensor

from image_core.arrays.color import fix_plane_colors
from image_core.autoencoder import LATENT_PX
from image_core.device.memory import Workload
from image_core.device.transfer import download_images
from image_core.engines.interface import Step
from image_core.engines.runner import DECODING_BEGINS
from image_core.engines.torch_generator import TorchGenerator
from image_core.engines.unet_tiles import predict_noise_in_tiles
from image_core.generator import Unsure
from image_core.images import ImageArray, Values, to_eight_bit, to_tensor
from image_core.options.needs import OSEDIFF, TAGGER
from image_core.options.objections import require
from image_core.options.upscale import AsPublished
from image_core.prompts.prompter import Prompter
from image_core.upscalers.interface import Upscaler
from image_core.upscalers.restored import find_one_step


def upscale_as_published(
    upscaler: Upscaler, image: ImageArray, wish: AsPublished, embedding: Tensor | None = None
) -> ImageArray:
    """Upscale one image as the authors' test code does; 16 bits become 8. The same seed gives the same result.

    embedding: (1, L, D), in place of the tags that the model's tagger finds.

    Returns (H', W', 3) of uint8; see `prepare` for its size. Raises ValueError for settings that the authors' code does
    not have, CheckpointError for a model of another kind, OutOfMemoryError.
    """
    wish.check(upscaler.options)
    upscaler = find_one_step(upscaler, "--as-published")
    check_model(upscaler, embedding)
    upsampled = prepare(to_eight_bit(image), round(upscaler.options.scale), wish.process_px)
    guide = to_tensor([upsampled]).to(upscaler.device)
    text = cast(Prompter, upscaler.prompter)(guide) if embedding is None else embedding
    generator, (height, width) = upscaler.generator, upsampled.shape[:2]
    cells = (1, generator.unet.config.in_channels, height // LATENT_PX, width // LATENT_PX)
    drawn = torch.randn(cells, generator=torch.Generator().manual_seed(wish.seed)).to(upscaler.device)

    @torch.inference_mode()
    def work(load: Workload) -> Values:
        network = cast(TorchGenerator, upscaler.network)
        step = Step([], upscaler.options, load, upscaler.progress, report=upscaler.scheduler.report_once)

        def encode(tile: Tensor, noise: Tensor) -> Tensor:
            return network.select_generator(step, guide).encode_draw(tile, noise).float()

        def predict(tile: Tensor) -> Tensor:
            return generator.predict_noise(tile, text)

        latent = network.run_tiled(encode, [(guide, LATENT_PX), (drawn, 1)], 1, step)
        noise = predict_noise_in_tiles(predict, latent, lambda share: upscaler.progress(DECODING_BEGINS * share))
        return download_images(network.decode(generator.remove_noise(latent, noise), guide, step))[0]

    result = upscaler.scheduler.run(work, (height, width))
    return fix_colors_as_published(upsampled, round_down(result / 2 + 0.5), upscaler.options.color_fix)


def check_model(upscaler: Upscaler, embedding: Tensor | None = None) -> None:
    """Refuse a model that is not of the published kind. Raises CheckpointError."""
    upscaler = find_one_step(upscaler, "--as-published")
    has_vae = isinstance(upscaler.generator.autoencoder, Unsure)
    has_tags = embedding is not None or upscaler.prompter is not None
    name = upscaler.identity.split(" ")[0]
    model = replace(upscaler.capabilities, name=name, takes_tiny_decoder=has_vae, has_tagger=has_tags)
    for need in (OSEDIFF, TAGGER):
        require(model, need, "--as-published")


def prepare(image: ImageArray, scale: int, process_px: int = AsPublished.process_px) -> ImageArray:
    """Resize an image of uint8 as the authors do, by PIL's bicubic filter.

    Returns an array whose sides divide by 8, `scale` times as large but for what is cut off that; or larger, if a side
    of the image is below `process_px` / `scale`.
    """
    picture, least = Image.fromarray(image), process_px // scale
    if min(picture.size) < least:
        factor = least / min(picture.size)
        picture = picture.resize((int(factor * picture.width), int(factor * picture.height)))
    picture = picture.resize((picture.width * scale, picture.height * scale))
    width, height = (side - side % LATENT_PX for side in picture.size)
    return np.asarray(picture.resize((width, height), Image.Resampling.LANCZOS))


def fix_colors_as_published(upsampled: ImageArray, result: ImageArray, fix: str) -> ImageArray:
    """Return a result with the colours of its input, both of uint8. fix: adain or wavelet; "auto" is adain."""
    if fix == "none":
        return result
    planes = (one.astype(np.float32).transpose(2, 0, 1) for one in (result, upsampled))
    method = "adain" if fix == "auto" else fix
    return round_down(
        np.dstack([fix_plane_colors(own, wanted, method, False) for own, wanted in zip(*planes, strict=True)]) / 255
    )


def round_down(image: NDArray[np.floating]) -> ImageArray:
    """Return an image from 0 to 1 as 8-bit code values, each rounded down."""
    return (image.clip(0, 1) * 255).astype(np.uint8)
