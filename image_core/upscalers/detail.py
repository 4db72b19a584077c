"""Add a model's fine detail to a restored picture. Imports no torch.

result = restored + weight * highpass(model(guide) - restored)
"""

import math
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.backends.kernel.resampling import Filter, filtered, stretched
from image_core.controls import Controls
from image_core.images import ImageArray, luma_of, resize_bicubic, with_depth

Floats = NDArray[np.float32]

SOURCE_LUMA = 0.5
"""The source's share in the guide's luma. From a fully restored picture, models draw surfaces like plastic."""

SHARES, SIGMAS_PX = (0.6, 1.0), (0.5, 1.0)
"""The weight, and the Gaussian of the high-pass in source pixels, for a source that needs the model least and most."""

DAMAGED = 0.6
"""From this sum of the controls a source needs all of the model."""

FACTORS, SHARP, SOFTER = (2, 4), (0.75, 0.95), 0.2
"""Models overdo what is sharp already. At these factors a clean source needs least from this ratio of its two finest
octaves on, and most if the ratio is so much lower."""

DENOISE, NOISY_SIGMAS_PX = (0.1, 0.4), (1.0, 0.55)
"""Over this range of `denoise` the Gaussian narrows: in noise, many frames tell more than the model can from one."""

FLAT = 0.25, 0.5
"""The source's local contrast, in 8-bit code values, over which detail fades in. Models draw grids on flat colour."""


@dataclass(frozen=True)
class Detail:
    """Say how much of a model's result is taken. The planes are (h, w) from 0 to 1; all is in source pixels.

    plain: the share of bicubic in place of the restoration, which redraws small letters too.
    """

    weight: Floats
    plain: Floats
    sigma_px: float

    @classmethod
    def of(
        cls, luma: Floats, weight: Floats, text: Floats, controls: Controls, factor: float, is_image: bool
    ) -> "Detail":
        """Lower a weight to what a source needs. luma: in 8-bit code values. controls: of its restoration."""
        once = blurred(luma, 0.7)
        fine, coarse = np.abs(luma - once), np.abs(once - blurred(once, 1.4))
        sharpness, damage = (fine.mean() + 1e-3) / (coarse.mean() + 1e-3), min(1, sum(controls) / DAMAGED)
        need = max(damage, ramp(np.interp(factor, FACTORS, SHARP) - sharpness, (0, SOFTER)))
        weight = weight * ramp(blurred(fine + coarse, 1.4), FLAT) * np.float32(np.interp(need, (0, 1), SHARES))
        sigma_px = min(np.interp(need, (0, 1), SIGMAS_PX), np.interp(controls.denoise, DENOISE, NOISY_SIGMAS_PX))
        # in a damaged video, bicubic would be a patch of moving noise
        return cls(weight, text * np.float32(1 if is_image else 1 - damage), float(sigma_px))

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


def rounded(values: NDArray[Any]) -> NDArray[np.uint16]:
    """Return floats in 16 bits; overwrites them."""
    return np.rint(values, out=values).clip(0, 65535, out=values).astype(np.uint16)


def ramp(value: Any, ends: tuple[float, float]) -> Any:
    return np.clip((value - ends[0]) / (ends[1] - ends[0]), 0, 1)


def blurred(plane: Floats, sigma: float) -> Floats:
    return filtered(plane, gaussian(len(plane), sigma), gaussian(plane.shape[1], sigma), 1, None)


def gaussian(samples: int, sigma: float) -> Filter:
    reach = math.ceil(2.5 * sigma)
    taps = np.exp(-np.square(np.arange(-reach, reach + 1) / sigma) / 2).astype(np.float32)
    return Filter(np.arange(samples, dtype=np.int32) - reach, np.tile(taps / taps.sum(), (samples, 1)), is_shift=True)
