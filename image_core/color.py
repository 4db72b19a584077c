"""Give a restored image the colours of its input: AdaIN (means and deviations), wavelet (low frequencies), exact tones.

Images are (B, 3, H, W) in [-1, 1], on any device. As in the published OSEDiff, after StableSR,
https://arxiv.org/abs/2305.07015, section 3.4. Both act the same on [0, 1] and [-1, 1], but for AdaIN's epsilon.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.backends.bicubic import upsample
from image_core.device.transfer import upload
from image_core.images import ImageArray, dequantize, quantize, white_of
from image_core.local_strength.degradation import smooth
from image_core.plane_fixes import BISECTIONS, TONE_BLOCK_PX, WAVELET_LEVELS, ColorStats

EPSILON = 4e-5
"""On variances: 1e-5 in the published code, which works on [0, 1]; twice the range is four times the variance."""


class Statistics(NamedTuple):
    """Hold mean and standard deviation of each channel over the image, both (B, 3, 1, 1)."""

    mean: Tensor
    std: Tensor


def fix_colors(
    image: Tensor, reference: Tensor, fix: str, tones: Sequence[ColorStats] | None = None, keeps_tones: bool = False
) -> Tensor:
    """Give `image` the colours of `reference`, of the same size. fix: "adain", "wavelet" or "none". tones: see `adain`.

    keeps_tones: means over blocks become exactly those of the reference.
    """
    if fix == "adain":
        image = adain(image, reference, tones)
    elif fix == "wavelet":
        image = wavelet(image, reference)
    return keep_tones(image, reference) if keeps_tones else image


@torch.inference_mode()
def with_tones_of(source: ImageArray, result: Tensor) -> Tensor:
    """Return a result with the tones of the image it was made of, both in integer code values."""
    reference = upsample(upload([source], result.device), (result.shape[0], result.shape[1]))
    return quantize(keep_tones(dequantize(result[None]), reference), white_of(result))[0]


def channel_statistics(image: Tensor, epsilon: float = EPSILON) -> Statistics:
    variance, mean = torch.var_mean(image, dim=(2, 3), keepdim=True)
    return Statistics(mean, (variance + epsilon).sqrt())


def match_statistics(image: Tensor, own: Statistics, target: Statistics) -> Tensor:
    """Shift and stretch every channel from its `own` statistics to the `target`'s."""
    return (image - own.mean) / own.std * target.std + target.mean


def adain(image: Tensor, reference: Tensor, tones: Sequence[ColorStats] | None = None) -> Tensor:
    """Give `image` the channel means and deviations of `reference`, which may have another size.

    tones: one for each image, how those are changed first.
    """
    target = channel_statistics(reference)
    if tones is not None:
        changes = upload([np.array(tone, np.float32) for tone in tones], image.device)
        shift, gain = changes[..., None, None].unbind(1)
        target = Statistics(target.mean + 2 * shift, target.std * gain)  # white is two above black here
    return match_statistics(image, channel_statistics(image), target)


def wavelet(image: Tensor, reference: Tensor) -> Tensor:
    """Keep the detail of `image` over the low frequencies of `reference`. Same size."""
    return image - low_frequencies(image) + low_frequencies(reference)


def low_frequencies(image: Tensor) -> Tensor:
    """Return what five a-trous levels of a 3 x 3 binomial filter leave, (B, 3, H, W)."""
    for level in range(WAVELET_LEVELS):
        image = smooth(image, 2**level)
    return image


def keep_tones(image: Tensor, reference: Tensor) -> Tensor:
    """Return `image` with the block means of `reference`, both (B, 3, H, W) in [-1, 1], of any size. Within [-1, 1].

    A smooth correction is added, interpolated between the blocks, whose own means are exactly what is missing. Where
    detail then reaches beyond black or white, it is clipped and its block shifted until the mean is right again.
    """
    rows, columns = (interpolation(side, image) for side in image.shape[-2:])
    target = tones(reference)
    lacking = target - tones(image)
    for axis, matrix in ((-2, rows), (-1, columns)):
        lacking = solve(axis_means(matrix), lacking, axis)
    corrected = image + rows @ lacking @ columns.mT
    beyond = F.max_pool2d(corrected.abs(), TONE_BLOCK_PX, ceil_mode=True) > 1
    return refilled(corrected, target, beyond) if beyond.any() else corrected


def tones(image: Tensor) -> Tensor:
    """Return means over blocks, (B, C, rows, columns); blocks at the right and bottom edge may be smaller."""
    return F.avg_pool2d(image, TONE_BLOCK_PX, ceil_mode=True, count_include_pad=False)


def refilled(image: Tensor, target: Tensor, which: Tensor) -> Tensor:
    """Return every block in `which` moved until, clipped, it has the mean that is `wanted`: by bisection."""
    height, width = image.shape[-2:]
    padding = (0, -width % TONE_BLOCK_PX, 0, -height % TONE_BLOCK_PX)
    blocks, counted = (as_blocks(F.pad(plane, padding)) for plane in (image, torch.ones_like(image)))
    counted = counted[which]
    chosen, means = blocks[which], target[which][:, None]
    reach = 1 + float(chosen.abs().max())
    low, high = torch.full_like(means, -reach), torch.full_like(means, reach)
    for _ in range(BISECTIONS):
        middle = (low + high) / 2
        clipped = (chosen + middle).clamp(-1, 1) * counted
        dark = clipped.sum(1, keepdim=True) < means * counted.sum(1, keepdim=True)
        low, high = torch.where(dark, middle, low), torch.where(dark, high, middle)
    blocks[which] = (chosen + (low + high) / 2).clamp(-1, 1)
    rows, columns = target.shape[-2:]
    whole = blocks.unflatten(-1, (TONE_BLOCK_PX, TONE_BLOCK_PX)).transpose(-3, -2)
    return whole.reshape(*image.shape[:2], rows * TONE_BLOCK_PX, columns * TONE_BLOCK_PX)[..., :height, :width]


def as_blocks(image: Tensor) -> Tensor:
    """Reshape (B, C, rows * 16, columns * 16) to (B, C, rows, columns, 256), a copy."""
    parts = image.unflatten(-1, (-1, TONE_BLOCK_PX)).unflatten(-3, (-1, TONE_BLOCK_PX))
    return parts.transpose(-3, -2).flatten(-2).clone()


def interpolation(side: int, like: Tensor) -> Tensor:
    """Return linear interpolation between the middles of blocks along one side, (side, blocks)."""
    blocks = torch.eye(-(-side // TONE_BLOCK_PX), device=like.device)
    whole = F.interpolate(blocks[None], scale_factor=TONE_BLOCK_PX, mode="linear", align_corners=False)[0]
    return whole[:, :side].mT.to(like)


def axis_means(matrix: Tensor) -> Tensor:
    """Return block means of every column of (side, blocks): (blocks, blocks)."""
    return F.avg_pool1d(matrix.mT[None], TONE_BLOCK_PX, ceil_mode=True, count_include_pad=False)[0].mT


def solve(matrix: Tensor, values: Tensor, axis: int) -> Tensor:
    """Return x with matrix @ x = values along `axis`, in float64, on the CPU: not every device has it."""
    moved = values.cpu().movedim(axis, 0)
    solution = torch.linalg.solve(matrix.cpu().double(), moved.double().flatten(1))
    return solution.view(moved.shape).movedim(0, axis).to(values)
