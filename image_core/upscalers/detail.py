"""Add a model's fine detail to a restored picture. Imports no torch.

result = restored + weight * highpass(model(guide) - restored)
"""

import math
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.backends.kernel.resampling import Filter, filtered
from image_core.controls import Controls
from image_core.images import ImageArray, resize_bicubic, with_depth

Floats = NDArray[np.float32]

LUMA = np.array([0.299, 0.587, 0.114], np.float32)

SOURCE_LUMA = 0.5
"""The source's share in the guide's luma. From a fully restored picture, models draw surfaces like plastic."""

SIGMA_PX, NOISY_SIGMA_PX, DENOISE = 1.0, 0.55, (0.1, 0.4)
"""The Gaussian of the high-pass, in source pixels. It narrows over this range of `denoise`: in noise, many frames
tell more than the model can from one."""

CLEAN_SHARE, DAMAGED, FACTORS = 0.5, 0.6, (2, 3.5)
"""A clean source gets this share of the detail. It rises to 1 at this sum of the controls, or over these factors."""


@dataclass(frozen=True)
class Detail:
    """Say how much of a model's result is taken. The planes are (h, w) from 0 to 1; all is in source pixels.

    plain: the share of bicubic in place of the restoration, which redraws small letters too.
    """

    weight: Floats
    plain: Floats
    sigma_px: float

    @classmethod
    def of(cls, weight: Floats, text: Floats, controls: Controls, factor: float, is_image: bool) -> "Detail":
        """Lower a weight to what a source needs that is restored with these controls."""
        damage = min(1, sum(controls) / DAMAGED)
        share = np.interp(max(damage, float(np.interp(factor, FACTORS, (0, 1)))), (0, 1), (CLEAN_SHARE, 1))
        sigma_px = float(np.interp(controls.denoise, DENOISE, (SIGMA_PX, NOISY_SIGMA_PX)))
        # in a damaged video, bicubic would be a patch of moving noise
        return cls(weight * np.float32(share), text * np.float32(1 if is_image else 1 - damage), sigma_px)

    def between(self, restored: NDArray[Any], drawn: NDArray[Any]) -> Floats:
        """Return the weighted detail of one plane. All three are (H, W) in 16-bit code values."""
        sides = zip(restored.shape, self.weight.shape, strict=True)
        down, across = (gaussian(own, self.sigma_px * own / source) for own, source in sides)
        detail = np.subtract(drawn, restored, dtype=np.float32)
        detail -= filtered(detail, down, across, 1, None)
        detail *= stretched(self.weight, restored.shape)
        return detail

    def added(self, restored: NDArray[Any], drawn: NDArray[Any], source: NDArray[Any] | None = None) -> NDArray[Any]:
        """Return one restored plane with the detail of the model's. source: its plane in 16 bits, for small text."""
        change = self.between(restored, drawn)
        if source is not None and self.plain.any():
            bicubic = resize_bicubic(source.astype(np.float32), *restored.shape)
            change += stretched(self.plain, restored.shape) * (bicubic - restored)
        return rounded(np.add(change, restored, out=change))


def guide(source: ImageArray, restored: ImageArray) -> ImageArray:
    """Return what the model is given: restored chroma and partly restored luma. restored: uint16, of the same size."""
    removed = np.subtract(with_depth(source, np.uint16), restored, dtype=np.float32)
    return rounded(restored + SOURCE_LUMA * luma_of(removed)[..., None])


def luma_of(image: NDArray[Any]) -> Floats:
    return LUMA[0] * image[..., 0] + LUMA[1] * image[..., 1] + LUMA[2] * image[..., 2]


def rounded(values: NDArray[Any]) -> NDArray[np.uint16]:
    """Return floats in 16 bits; overwrites them."""
    return np.rint(values, out=values).clip(0, 65535, out=values).astype(np.uint16)


def stretched(mask: Floats, shape: tuple[int, ...]) -> Floats:
    """Resize a mask bilinearly, several times as fast as Pillow."""
    down, across = map(linear, mask.shape, shape)
    return filtered(mask, down, across, 1, None)


def linear(old: int, new: int) -> Filter:
    starts, shares = np.divmod((np.arange(new) + 0.5) * old / new - 0.5, 1)
    weights = np.maximum(1 - np.abs(np.arange(4) - shares[:, None]), 0)
    return Filter(starts.astype(np.int32), weights.astype(np.float32), is_shift=False)


def gaussian(samples: int, sigma: float) -> Filter:
    reach = math.ceil(2.5 * sigma)
    taps = np.exp(-np.square(np.arange(-reach, reach + 1) / sigma) / 2).astype(np.float32)
    return Filter(np.arange(samples, dtype=np.int32) - reach, np.tile(taps / taps.sum(), (samples, 1)), is_shift=True)
