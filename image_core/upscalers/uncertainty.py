"""Measure how far a result can be trusted, pixel by pixel: the spread of several results that were equally possible.

What is drawn depends on the model.
"posterior": its encoder says how sure it is of the latent (the VAE of Stable Diffusion): draws from that distribution,
    as the published OSEDiff makes one at every run.
"noise": its encoder is deterministic (lite): noise of the size that was measured in the input is added to the input
    once more, never less than the error of rounding to its depth, 0.29 levels. Where the spread is large, the result
    hangs on what the input's noise happened to be.
Both say how much the result depends on chance. Neither says that what all draws agree on is true.
"""

import math
from dataclasses import dataclass, replace
from functools import partial
from typing import Literal

import numpy as np
import torch
from numpy.typing import NDArray
from torch.nn import functional as F

from image_core.arrays.filters import resample_bicubic
from image_core.arrays.placement import pad_to_latent, to_host
from image_core.device.memory import Workload
from image_core.generator import Unsure
from image_core.images import LATENT_PX, ImageArray, Values, peak, scaled_size, to_tensor
from image_core.options.upscale import Draws
from image_core.upscalers.arrays import upsample
from image_core.upscalers.finishing import finish_image
from image_core.upscalers.interface import Request, Size, Upscaler
from image_core.upscalers.one_step import OneStepUpscaler
from image_core.upscalers.restored import RestoredUpscaler, find_one_step

NOISE_BLOCK_PX = 8
FLAT_SHARE = 0.1
"""Of the blocks: those with the least detail show the noise."""

FLATTEST_SHOWS = 0.79
"""What the tenth of blocks that answers least shows of white noise that is the same everywhere (measured)."""


@dataclass(frozen=True)
class Spread:
    """Hold a map of uncertainty.

    levels: standard deviation over the draws, root mean square of the channels, (H, W), in 8-bit code values.

    kind: what was drawn. noise_levels: size of the noise that was added to the input, None for draws of the posterior.
    """

    levels: NDArray[np.float32]
    kind: Literal["posterior", "noise"]
    noise_levels: float | None = None

    def __str__(self) -> str:
        what = "of the model's posterior"
        if self.noise_levels is not None:
            what = f"with noise of {self.noise_levels:.2f} code values, as the input has, added to it"
        middle, high = np.quantile(self.levels, (0.5, 0.99))
        return f"spread over draws {what}: median {middle:.2f}, 99 % below {high:.2f} (8-bit code values)"


def measure_spread(upscaler: Upscaler, request: Request, draws: Draws, size: Size | None = None) -> Spread:
    """Run the model once for each draw. The same seed gives the same map. Raises OutOfMemoryError.

    size: of the output, instead of the upscaler's scale.
    """
    size = size or scaled_size(len(request.image), request.image.shape[1], upscaler.options.scale)
    upscaler = upscaler.for_factor(math.inf)
    if isinstance(upscaler, RestoredUpscaler):
        request = upscaler.make_model_request(upscaler.restore(request, size)[1], size)
        request = replace(request, image=to_host(request.image))
    model = find_one_step(upscaler, "--uncertainty")
    start = upsample(request.image if request.start is None else to_host(request.start), size)
    request = replace(request, embedding=model.choose_embedding([request], [start]))
    is_variational = model.load_for_torch is None and isinstance(model.generator.autoencoder, Unsure)
    sigma, source = None if is_variational else estimate_noise(request.image), torch.Generator().manual_seed(draws.seed)
    mean = squares = np.zeros((), np.float32)
    for number in range(1, draws.count + 1):
        result = model.scheduler.run(
            partial(run_draw, model, request, *draw_noise(model, request, start, sigma, source)), size
        )
        before = result - mean
        mean = mean + before / number
        squares = squares + before * (result - mean)
    deviation = np.sqrt((squares / (draws.count - 1)).mean(2)) * np.float32(127.5)
    return Spread(deviation, "posterior" if is_variational else "noise", sigma)


def draw_noise(
    model: OneStepUpscaler, request: Request, start: Values, sigma: float | None, source: torch.Generator
) -> tuple[Values, torch.Tensor | None]:
    """Return the start of one draw, and the noise for the posterior. sigma: of the noise for the input instead."""
    if sigma is None:
        cells = (side // LATENT_PX for side in pad_to_latent(start).shape[:2])
        return start, torch.randn((1, model.generator.unet.config.in_channels, *cells), generator=source)
    noise = torch.randn(request.image.shape, generator=source).numpy()
    return start + resample_bicubic(noise, (len(start), start.shape[1]), sigma / 127.5), None


def run_draw(
    model: OneStepUpscaler, request: Request, start: Values, noise: torch.Tensor | None, workload: Workload
) -> Values:
    inputs = model.make_inputs(request, start)
    [decoded] = model.network.generate(replace(model.prepare_step([inputs], workload), noise=noise))
    return finish_image(decoded, inputs.reference, model.color_fix, model.options.keep_tones).clip(-1, 1)


def estimate_noise(image: ImageArray) -> float:
    """Estimate the standard deviation of an image's noise in 8-bit code values, at least that of rounding to its depth.

    The filter of Immerkaer (1996, "Fast noise variance estimation"), which no plane and no straight ramp passes, where
    the image is flattest: the tenth of its blocks of 8 x 8 that answer least, without those that are clipped.
    """
    white = peak(image)
    rounding = 255 / white / 12**0.5
    if min(image.shape[:2]) < NOISE_BLOCK_PX + 2:
        return rounding
    values = to_tensor([image])[0][:, None] * 127.5
    kernel = values.new_tensor([[1.0, -2, 1], [-2, 4, -2], [1, -2, 1]])[None, None]
    answer = F.avg_pool2d(F.conv2d(values, kernel).abs(), NOISE_BLOCK_PX)
    brightest = F.max_pool2d(values[..., 1:-1, 1:-1].abs(), NOISE_BLOCK_PX)
    known = answer[brightest < 127.5 - 0.5]
    if not len(known):
        return rounding
    return max(rounding, float(torch.quantile(known, FLAT_SHARE)) * (torch.pi / 2) ** 0.5 / 6 / FLATTEST_SHOWS)
