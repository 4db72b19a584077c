"""Estimate the damage of a frame with a small network that looks at patches. On the CPU, whatever runs the model."""

from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import product

import numpy as np

from image_core.compact.doubler import Floats
from image_core.compact.shape import BLACK, TO_YUV
from image_core.controls import Controls, round_controls
from image_core.images import ImageArray
from image_core.kernel.array_layers import ArrayConv
from image_core.kernel.binding import CHANNELS
from image_core.kernel.usable import shared_binding

PATCH_PX, SEARCH_PX = 48, 12
GRID = 5, 6
"""Patches of a frame at most, down and across."""

LEAST_CONTRAST = 1.5
"""In code values. Flatter patches, such as black bars and fades, say nothing about the source."""

BAR_LEVEL, BAR_SPREAD = 22, 1.5
"""Half of a row of a bar is at most so bright, and so even, in code values."""

FALSE_HALOS, MISSED_HALOS = ((5, 9, 13), (0, 0.15, 0.22)), ((2, 5), (0.13, 0))
"""The network's bias by the density of texture: the fine contrast that three quarters of a frame have."""

NOISE_DENSITY = 11.5
"""What noise of amount 1 has of that density. It does not pass for halos."""

DOUBTFUL_HALOS = 0.18
"""Clean grass cannot be told from sharpened grass. This amount harms neither."""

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
        return round_controls(discount_texture(Controls(*self.amounts(patches).tolist()), patches))

    def amounts(self, patches: Floats) -> Floats:
        """Return the four amounts for patches of one frame, (N, 24, 24, 18)."""
        means, patches = [], np.pad(patches, [*3 * [(0, 0)], (0, -FEATURES % CHANNELS)])
        for convolution in self.convolutions:
            column, edge = convolution(patches.reshape(-1, *patches.shape[2:])), (convolution.side - 1) // 2
            inner = slice(edge, column.shape[1] - edge)  # what has seen no padding and no other patch
            patches = np.maximum(column.reshape(len(patches), -1, *column.shape[1:])[:, inner, inner], 0)
            means.append(patches.mean((1, 2)))
        embeddings = np.maximum(self.layer("patch", np.log(np.hstack(means) + FLOOR) + 2), 0)
        scores = self.layer("attention", embeddings)  # blur shows in the sharpest patches, noise in the flattest
        weights = np.exp(scores - scores.max(0))
        pooled = (embeddings.reshape(len(scores), HEADS, -1) * (weights / weights.sum(0))[..., None]).sum(0)
        return self.layer("amounts", np.maximum(self.layer("hidden", pooled.ravel()), 0))

    def layer(self, name: str, values: Floats) -> Floats:
        return np.einsum("...i,oi->...o", values, self.arrays[f"{name}.weight"]) + self.arrays[f"{name}.bias"]


def cut_patches(luma: Floats, chroma: Floats, following: Floats | None, grid: tuple[int, int]) -> Floats | None:
    """Return the features of patches all over a frame, or None if it is too small or too flat."""
    if min(luma.shape) < PATCH_PX:
        return None
    rows, columns = between_bars(luma), between_bars(luma.T)
    if min(luma[rows, columns].shape) >= PATCH_PX:  # a patch across a bar's edge would look noiseless and sharp
        luma, following = luma[rows, columns], None if following is None else following[rows, columns]
        chroma = chroma[:, rows.start // 2 : rows.stop // 2, columns.start // 2 : columns.stop // 2]
    starts = [patch_starts(side, most) for side, most in zip(luma.shape, grid, strict=True)]
    patches = [patch_features(luma, chroma, following, top, left) for top, left in product(*starts)]
    usable = [patch for patch in patches if patch is not None]
    return np.stack(usable) if usable else None


def discount_texture(found: Controls, patches: Floats) -> Controls:
    """Take the scene's own share out of the amounts: grass and leaves look sharpened, and a soft scene hides it."""
    density = np.quantile(16 * np.abs(patches[..., 4:8]).reshape(-1, 6, 4, 6, 16).mean((2, 4)), 0.25)
    texture = np.sqrt(max(0, density**2 - (NOISE_DENSITY * found.denoise) ** 2))
    halos = max(found.dehalo - float(np.interp(texture, *FALSE_HALOS)), min(found.dehalo, DOUBTFUL_HALOS))
    halos += np.interp(density, *MISSED_HALOS) * np.interp(halos, (DOUBTFUL_HALOS, 0.3), (0, 1))
    scrolls = patches[:, 0, 0, -1] * ~patches[..., 8:12].any((1, 2, 3))  # what moves unchanged is no noise
    return found._replace(denoise=0 if scrolls.mean() > 0.5 else found.denoise, dehalo=float(halos))


def between_bars(luma: Floats) -> slice:
    """Return the rows between dark bars, on the grid of a codec's blocks. A bar may hold subtitles or a logo."""
    samples = np.sort(luma[:, ::4])
    low, middle = (samples[:, samples.shape[1] // part] for part in (10, 2))
    picture = np.flatnonzero((middle > BAR_LEVEL) | (middle - low > BAR_SPREAD))
    if not picture.size:
        return slice(0, len(luma))
    first, end = int(picture[0]), int(picture[-1]) + 1
    return slice(-(-first // 8) * 8, len(luma) if end == len(luma) else end // 8 * 8)


def patch_starts(side: int, most: int) -> list[int]:
    """Spread patches along a side, on the grid of a codec's blocks. On a short side they overlap, to see all of it."""
    count = min(most, -(-side // PATCH_PX))
    starts = np.clip(side * (np.arange(count) + 0.5) / count - PATCH_PX / 2, 0, side - PATCH_PX)
    return sorted({int(start // 8 * 8) for start in starts})


def patch_features(luma: Floats, chroma: Floats, following: Floats | None, top: int, left: int) -> Floats | None:
    """Return (24, 24, 18): fine contrast, the change to the next frame, chroma, brightness, and coarse contrast."""
    own = luma[top : top + PATCH_PX, left : left + PATCH_PX]
    if own.std() < LEAST_CONTRAST:
        return None
    colour = np.dstack(list(chroma[:, top // 2 : (top + PATCH_PX) // 2, left // 2 : (left + PATCH_PX) // 2]))
    mean = local_mean(own)
    change = np.zeros_like(own) if following is None else best_match(own, following, top, left) - own
    planes = [squashed(own - mean), (own - mean) / 16, squashed(change)]
    cells = [
        plane.reshape(len(colour), 2, -1, 2).transpose(0, 2, 1, 3).reshape(*colour.shape[:2], 4) for plane in planes
    ]
    # a repeated frame tells no more than none, but what scrolls unchanged is no noise
    differs = following is not None and (following[top : top + PATCH_PX, left : left + PATCH_PX] != own).any()
    has_change = np.full(colour.shape[:2], differs, np.float32)
    mean = mean[::2, ::2]
    coarse = mean - local_mean(mean)  # halos and blur show in the ratio of fine to coarse contrast
    chroma_contrast = squashed(colour - local_mean(colour))
    return np.dstack([*cells, chroma_contrast, mean / 128 - 1, squashed(coarse), coarse / 16, has_change])


def best_match(patch: Floats, frame: Floats, top: int, left: int) -> Floats:
    """Return the part of a frame near a place that is most like a patch."""
    window = frame[max(0, top - SEARCH_PX) : top + PATCH_PX + SEARCH_PX]
    window = window[:, max(0, left - SEARCH_PX) : left + PATCH_PX + SEARCH_PX]
    # rounded to whole numbers, the sums of a float64 transform are the same on every CPU
    a, b = np.rint(window).astype(np.float64), np.rint(patch).astype(np.float64)
    rows, columns = (side - PATCH_PX + 1 for side in window.shape)
    products = np.fft.irfft2(np.fft.rfft2(a) * np.fft.rfft2(b, a.shape).conj(), a.shape)[:rows, :columns]
    sums = np.pad((a * a).cumsum(0).cumsum(1), (1, 0))
    energy = sums[PATCH_PX:, PATCH_PX:] - sums[:rows, PATCH_PX:] - sums[PATCH_PX:, :columns] + sums[:rows, :columns]
    down, right = divmod(int(np.argmin(energy - 2 * np.rint(products))), columns)
    return window[down : down + PATCH_PX, right : right + PATCH_PX]


def local_mean(plane: Floats) -> Floats:
    """Return the mean of 5 x 5 samples."""
    for _ in range(2):
        padded = np.concatenate([plane[2:0:-1], plane, plane[-2:-4:-1]])
        plane = ((padded[:-4] + padded[1:-3] + padded[2:-2] + padded[3:-1] + padded[4:]) / 5).swapaxes(0, 1)
    return plane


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


def squashed(difference: Floats) -> Floats:
    return 2 * difference / (4 + np.abs(difference))


def typical(estimates: Sequence[Controls | None]) -> Controls | None:
    """Return the median of the estimates of several frames."""
    known = [estimate for estimate in estimates if estimate is not None]
    return round_controls(Controls(*np.median(known, 0).tolist())) if known else None
