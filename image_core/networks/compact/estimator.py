"""Estimate the damage of a frame with a small network that looks at patches. On the CPU, whatever runs the model."""

from collections.abc import Mapping, Sequence
from functools import cached_property

import numpy as np

from image_core.images import ImageArray
from image_core.kernel.array_layers import ArrayConv
from image_core.kernel.binding import CHANNELS
from image_core.kernel.usable import shared_binding
from image_core.networks.compact.doubler import Floats
from image_core.networks.compact.patches import GRID, cut_patches
from image_core.networks.compact.shape import BLACK, TO_YUV
from image_core.options.controls import Controls, round_controls

FEATURES, HEADS = 18, 4
CONVOLUTIONS = ((FEATURES, 32, 3, 1), (32, 64, 2, 2), (64, 64, 3, 1), (64, 64, 3, 1))
"""Inputs, outputs, kernel size and stride."""

FLOOR = 0.01
"""Added to a channel's mean before its logarithm, which turns ratios of energies, as blur changes them, into sums."""

STATISTICS = sum(outputs for _, outputs, _, _ in CONVOLUTIONS)
LINEAR = {"patch": (128, STATISTICS), "attention": (HEADS, 128), "hidden": (64, 128), "amounts": (4, 64)}
WEIGHTS = {f"conv{n}": (out, into, side, side) for n, (into, out, side, _) in enumerate(CONVOLUTIONS)} | LINEAR
"""The shape of each layer's weights."""


class DamageEstimator:
    """Run the network that train/small_networks/damage_estimator.py defines and trains."""

    def __init__(self, arrays: Mapping[str, Floats]) -> None:
        self.arrays = arrays

    @cached_property
    def convolutions(self) -> list[ArrayConv]:
        """Return them on the kernel: the threads of NumPy's BLAS would spin after every call."""
        binding, layers = (shared := shared_binding()) and shared.with_threads(lambda: 1), []
        for number, (inputs, _, _, stride) in enumerate(CONVOLUTIONS):
            weight = np.pad(self.arrays[f"conv{number}.weight"], [(0, 0), (0, -inputs % CHANNELS), (0, 0), (0, 0)])
            layers.append(ArrayConv(binding, weight, self.arrays[f"conv{number}.bias"], stride))
        return layers

    def __call__(
        self, luma: Floats, chroma: Floats, following: Floats | None = None, grid: tuple[int, int] = GRID
    ) -> Controls | None:
        """Return the damage of a frame, or None if it is too small or too flat to tell.

        The planes are as the compact network reads them. following: the next frame's luma, to tell noise from texture.
        """
        patches = cut_patches(luma, chroma, following, grid)
        if patches is None:
            return None
        return round_controls(Controls(*self.amounts(patches).tolist()))

    def amounts(self, patches: Floats) -> Floats:
        """Return the four amounts for patches of one frame, (N, 24, 24, 18)."""
        means, patches = [], np.pad(patches, [*3 * [(0, 0)], (0, -FEATURES % CHANNELS)])
        for convolution in self.convolutions:
            column, edge = convolution(patches.reshape(-1, *patches.shape[2:])), (convolution.side - 1) // 2
            inner = slice(edge, column.shape[1] - edge)  # what has seen no padding and no other patch
            patches = column.reshape(len(patches), -1, *column.shape[1:])[:, inner, inner]
            patches = np.maximum(patches, 0)
            means.append(patches.mean((1, 2)))
        embeddings = np.maximum(self.layer("patch", np.log(np.hstack(means) + FLOOR) + 2), 0)
        scores = self.layer("attention", embeddings)  # blur shows in the sharpest patches, noise in the flattest
        weights = np.exp(scores - scores.max(0))
        shares = (weights / weights.sum(0))[..., None]
        pooled = (embeddings.reshape(len(scores), HEADS, -1) * shares).sum(0)
        return self.layer("amounts", np.maximum(self.layer("hidden", pooled.ravel()), 0))

    def layer(self, name: str, values: Floats) -> Floats:
        return np.einsum("...i,oi->...o", values, self.arrays[f"{name}.weight"]) + self.arrays[f"{name}.bias"]


def image_planes(image: ImageArray) -> tuple[Floats, Floats]:
    """Return luma and 4:2:0 chroma of an RGB image."""
    rgb = image[: len(image) // 2 * 2, : image.shape[1] // 2 * 2]
    matrix = np.array(TO_YUV, np.float32) / np.iinfo(image.dtype).max
    cells = (rgb[::2, ::2].astype(np.float32) + rgb[1::2, ::2] + rgb[::2, 1::2] + rgb[1::2, 1::2]) / 4
    luma, *chroma = (
        sum((plane[..., channel] * weight for channel, weight in enumerate(row)), np.float32(black))
        for plane, row, black in zip((rgb, cells, cells), matrix, BLACK, strict=True)
    )
    return np.asarray(luma), np.stack(chroma)


def typical(estimates: Sequence[Controls | None]) -> Controls | None:
    """Return the median of the estimates of several frames."""
    known = [estimate for estimate in estimates if estimate is not None]
    return round_controls(Controls(*np.median(known, 0).tolist())) if known else None
