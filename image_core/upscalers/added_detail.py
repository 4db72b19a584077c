"""Add a model's fine detail to a restored picture. Imports no torch.

result = restored + weight * highpass(model(guide) - restored)
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from image_core.arrays.expression import Expression, read_plane
from image_core.arrays.filters import (
    blur,
    correlate,
    make_gaussian_taps,
    read_bicubic,
    resample_bicubic,
    stretch,
    stretch_mask,
)
from image_core.arrays.placement import (
    Device,
    gather,
    get_device,
    get_namespace,
    get_rows,
    make_zeros,
    may_have_any,
    move,
)
from image_core.arrays.steps import run_step, run_without_graphs
from image_core.device.memory import Size
from image_core.images import ImageArray, Region, Values, compute_luma, factor_between, peak, scale_region, with_depth
from image_core.networks.local_strength.degradation import measure_degradation
from image_core.networks.local_strength.detectors import (
    CELL_PX,
    LEFT_ON_FACES,
    find_faces,
    find_larger_faces,
    find_text,
)
from image_core.options.controls import Controls, given_controls
from image_core.options.upscale import UpscaleOptions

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


class DetailWeights(NamedTuple):
    """Say how much of a model's result is taken. The planes are (h, w) from 0 to 1; all is in source pixels.

    plain: the share of bicubic in place of the restoration, which redraws small letters too.
    texture: luma to add with the detail, in 8-bit code values at the restoration's size.
    """

    weight: Values
    plain: Values
    sigma_px: float
    texture: Values | None = None


def make_guide(source: ImageArray, restored: ImageArray, noisiness: float = 0.0) -> ImageArray:
    """Return what the model is given, at the source's size: restored chroma and partly restored luma, in 16 bits."""
    share = SOURCE_LUMA * (1 - noisiness)  # a model takes coarse grain for texture
    return run_step(
        get_device(restored), mix_luma, with_depth(source, np.uint16), with_depth(restored, np.uint16), share
    )


def mix_luma(source: ImageArray, restored: ImageArray, share: float) -> ImageArray:
    small = resample_bicubic(restored, (len(source), source.shape[1]))
    removed = (read_plane(get_rows(source)) - get_rows(small)).compute().reshape(small.shape)
    guide = small + share * compute_luma(removed)[..., None]
    return read_plane(get_rows(guide)).compute(16).reshape(small.shape)


def weigh_detail(
    source: ImageArray,
    size: Size,
    options: UpscaleOptions,
    is_multi_frame: bool,
    regions: Sequence[Region] = (),
    device: Device = None,
) -> DetailWeights:
    """Return how much of the model a source needs for an output of `size`. regions: see `add_detail`."""
    controls = Controls(**given_controls(options))
    # on a GPU, one graph for the whole frame takes less time than the operations of a region
    text, spared = run_step(device, find_spared, source, () if device else regions)
    luma = compute_luma(source) * (255 / peak(source))
    weight = options.base_strength * (1 - spared)
    if options.adaptive:
        weight *= move(measure_degradation(luma), device)
    once = blur(luma, 0.7, 0.7).compute()
    fine, coarse = np.abs(luma - once), np.abs(once - blur(once, 1.4, 1.4).compute())
    sharpness, damage = (fine.mean() + 1e-3) / (coarse.mean() + 1e-3), min(1, sum(controls) / DAMAGED)
    need = max(damage, ramp(np.interp(factor_between(source.shape, size), FACTORS, SHARP) - sharpness, (0, SOFTER)))
    weight *= np.float32(np.interp(need, (0, 1), SHARES))
    sigma_px = min(np.interp(need, (0, 1), SIGMAS_PX), np.interp(controls.denoise, DENOISE, NOISY_SIGMAS_PX))
    # in a damaged video, bicubic would be a patch of moving noise
    plain = text * np.float32(min(1, options.base_strength) * (1 - damage if is_multi_frame else 1))
    return DetailWeights(weight, plain, float(sigma_px))


def find_spared(source: ImageArray, regions: Sequence[Region]) -> tuple[Values, Values]:
    """Return where a source has small text, and how much of the model's detail each pixel goes without."""
    xp = get_namespace(source)
    text = make_zeros(source.shape[:2], "float32", get_device(source))
    for region in regions or [np.s_[:, :]]:
        text[region] = expand_cells(find_text(source[region]), text[region].shape)
    # a model would turn eyes into dark slits; in the whole frame, since a region may hold only a blinking eye
    faces = (1 - LEFT_ON_FACES) * xp.maximum(find_faces(source), find_larger_faces(source))
    return text, xp.maximum(text, expand_cells(faces, text.shape))


def expand_cells(cells: Values, shape: Sequence[int]) -> Values:
    """Return a detector's result for each pixel of its image."""
    return stretch_mask(cells, [CELL_PX * count for count in cells.shape])[: shape[0], : shape[1]]


def add_detail(
    restored: ImageArray, drawn: ImageArray, source: ImageArray, weights: DetailWeights, regions: Sequence[Region] = ()
) -> ImageArray:
    """Return the restored picture with the detail of `drawn`, at its size, in 16 bits.

    regions: of the source, where only these were drawn; the rest is then black.
    """
    restored, drawn = gather(restored, drawn)
    if not regions:
        return add_whole_detail(restored, drawn, source, weights)
    result = make_zeros(drawn.shape, "uint16", get_device(drawn))
    for region in regions:
        place = scale_region(region, source.shape[:2], drawn.shape[:2])
        part = scale_region(region, source.shape[:2], restored.shape[:2])
        texture = None if weights.texture is None else weights.texture[part]
        cropped = DetailWeights(weights.weight[region], weights.plain[region], weights.sigma_px, texture)
        result[place] = run_without_graphs(add_whole_detail, restored[part], drawn[place], source[region], cropped)
    return result


def add_whole_detail(restored: ImageArray, drawn: ImageArray, source: ImageArray, weights: DetailWeights) -> ImageArray:
    sides = zip(drawn.shape[:2], source.shape[:2], strict=True)
    taps = [make_gaussian_taps(weights.sigma_px * large / small) for large, small in sides]
    planes = weights.weight, weights.plain, weights.texture
    return run_step(get_device(drawn), mix_detail, restored, drawn, source, planes, taps)


def mix_detail(
    restored: ImageArray,
    drawn: ImageArray,
    source: ImageArray,
    planes: tuple[Values, Values, Values | None],
    taps: Sequence[Values],
) -> ImageArray:
    """Do the arithmetic of `add_detail`. planes: those of `DetailWeights`. taps: of the Gaussian, down and across."""
    small_weight, small_plain, small_texture = planes
    shape = drawn.shape[0], drawn.shape[1]
    weight = stretch(small_weight, shape)
    plain = stretch(small_plain, shape) if may_have_any(small_plain) else None
    texture = 0 if small_texture is None else read_bicubic(small_texture, shape) * 257
    result = make_zeros(drawn.shape, "uint16", get_device(drawn))
    for channel in range(3):  # one by one: each worker holds these floats beside the model's buffers
        base = upsample_channel(restored, channel, shape)
        detail = (upsample_channel(drawn, channel, shape) - base).compute()
        mixed = (read_plane(detail) - correlate(detail, *taps) + texture) * weight + base
        if plain is not None:
            mixed += (upsample_channel(source, channel, shape) - base) * plain
        result[..., channel] = mixed.compute(16)
    return result


def upsample_channel(image: ImageArray, channel: int, size: Size) -> Expression:
    """Return one channel in 16-bit code values."""
    return read_bicubic(image[..., channel], size) * (65535 / peak(image))


def ramp(value: Any, ends: tuple[float, float]) -> Any:
    return np.clip((value - ends[0]) / (ends[1] - ends[0]), 0, 1)
