"""Double one frame: what is computed around the convolutions of the compact network.

Planes are floats in 8-bit code values, never clipped. Luma is (B, 1, H, W) with sides that are multiples of 4, chroma
is (B, 2, H / 2, W / 2) and sited at the centre of its luma samples. The nonlinear functions here are quotients, which
round alike on every CPU.
"""

from collections.abc import Callable

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.arrays import on_torch
from image_core.networks.compact.shape import FEATURES

LUMA_GAIN, CHROMA_GAIN = 8, 4
"""Code values for one unit of the network's output."""

FAINT_CONTRAST, FLAT_SPREAD = 0.5, 13
"""In code values: so much is always carried, and one more where 4 x 4 source pixels span this range."""

Network = Callable[[Tensor], Tensor]


def double(
    network: Network,
    luma: Tensor,
    chroma: Tensor,
    previous: Tensor | None = None,
    following: Tensor | None = None,
    temporal_bias: float = 0.0,
    other_chroma: tuple[Tensor | None, Tensor | None] | None = None,
) -> tuple[Tensor, Tensor]:
    """Return luma and chroma at twice the size.

    previous: the luma that was returned for the previous frame. following: the source luma of the next frame. Both
    are warped onto this frame; None where there is none.
    temporal_bias: from -1 to 1, moves the result away from `previous` or towards it, as far as the gate trusts it.
    other_chroma: for a restoration network, the chroma that belongs to `previous` and to `following`.
    """
    base = bicubic(luma)
    if previous is None:
        mismatch = F.pixel_unshuffle(torch.zeros_like(base), 4)
    else:
        carried = drop_vanished(to_bands(previous - base), luma)
        mismatch = torch.cat([F.pixel_unshuffle(F.avg_pool2d(previous, 2) - luma, 2), carried[:, 4:]], 1)
    ahead = F.pixel_unshuffle(torch.zeros_like(luma) if following is None else following - luma, 2)
    own = own_features(luma, chroma)
    inputs = [*own, *neighbour_features(squashed(mismatch), squashed(ahead))]
    chroma_base, carried_chroma = bicubic(chroma), None
    if other_chroma is not None:
        if other_chroma[0] is not None:
            carried_chroma = bounded(F.pixel_unshuffle(other_chroma[0] - chroma_base, 2))
        inputs.append(chroma_features(chroma, carried_chroma, other_chroma[1]))
    outputs = network(torch.cat(inputs, 1).contiguous(memory_format=torch.channels_last))
    detail, colour, gate, guide, more = outputs.contiguous().split([16, 8, 4, 4, outputs.shape[1] - FEATURES], 1)
    change = LUMA_GAIN * detail
    if previous is not None:
        # a gate for each band: a sharp frame can renew what it has sampled and keep the detail between its samples
        change = gated(change, carried, gate, temporal_bias)
    luma = base + from_bands(change)
    guided = chroma_slope(16 * own[0].mean(1, keepdim=True), 4 * own[1])[:, :, None] * guide[:, None]
    change = CHROMA_GAIN * colour + LUMA_GAIN * guided.flatten(1, 2)
    if carried_chroma is not None:
        change = gated(change, carried_chroma, more[:, :2], temporal_bias)
    return luma, chroma_base + F.pixel_shuffle(change, 2)


def drop_vanished(carried: Tensor, luma: Tensor) -> Tensor:
    """Drop the carried bands of cells where they have contrast, and the frame is flat around them.

    The gates alone keep a part of a thin line or a speck that has left the source.
    """
    means, slopes = carried.detach().float().split([4, 12], 1)
    contrast = torch.cat([means - means.mean(1, keepdim=True), slopes], 1).abs().mean(1, keepdim=True)
    spread = F.max_pool2d(luma, 4, 2, 1) + F.max_pool2d(-luma, 4, 2, 1)
    return carried * (2 - contrast / (FAINT_CONTRAST + (spread / FLAT_SPREAD) ** 2)).clamp(0, 1).to(carried.dtype)


def bounded(carried: Tensor) -> Tensor:
    """Drop the carried chroma of cells where it differs from the source's by more than the noise of their row.

    The flow follows luma, so an object that differs in colour alone would fade and leave ghosts.
    """
    u, v = (plane.mean(1, keepdim=True).abs() for plane in carried.detach().float().chunk(2, 1))
    distance = u + v
    noise = distance.sum(3, keepdim=True) / (1 + distance.clamp(max=1).sum(3, keepdim=True))  # bars do not count
    return carried * (3 - 2 * distance / (5 + 3 * noise)).clamp(0, 1).to(carried.dtype)


def gated(new: Tensor, carried: Tensor, gate: Tensor, temporal_bias: float) -> Tensor:
    """Mix what the network computed with what the previous frame brings; each gate serves four channels."""
    gate = 0.5 + 0.5 * F.softsign(gate - 1)
    gate = gate + temporal_bias * gate * (1 - gate)
    return torch.lerp(new, carried, gate.repeat_interleave(4, 1))


def to_bands(plane: Tensor) -> Tensor:
    """Return the four Haar bands of a plane at the output size, band by band, as 16 channels for each cell."""
    return F.pixel_unshuffle(haar(F.pixel_unshuffle(plane, 2)) / 4, 2)


def from_bands(bands: Tensor) -> Tensor:
    return F.pixel_shuffle(haar(F.pixel_shuffle(bands, 2)), 2)


def haar(planes: Tensor) -> Tensor:
    """Return the sum of four channels and their horizontal, vertical and diagonal differences; twice, it is times 4."""
    a, b, c, d = planes.split(1, 1)
    top, top_slope, bottom, bottom_slope = a + b, a - b, c + d, c - d
    return torch.cat([top + bottom, top_slope + bottom_slope, top - bottom, top_slope - bottom_slope], 1)


def chroma_slope(luma: Tensor, chroma: Tensor) -> Tensor:
    """Return by how much U and V change with luma around each cell, from their local contrast; at most 2.

    As in a guided filter (He et al. 2010), this turns detail of luma into detail of chroma. Convolutions alone hardly
    learn such a product.
    """
    means = local_mean(luma * torch.cat([luma, chroma], 1))
    return 2 * means[:, 1:] / (2 * (means[:, :1] + 8) + means[:, 1:].abs())


def own_features(luma: Tensor, chroma: Tensor) -> list[Tensor]:
    """Return 9 channels: the frame's local contrast, amplified, and its local mean."""
    cells = F.pixel_unshuffle(luma, 2)
    mean = local_mean(torch.cat([cells.mean(1, keepdim=True), chroma], 1))
    return [(cells - mean[:, :1]) / 16, (chroma - mean[:, 1:]) / 4, (mean - 128) / 128]


def neighbour_features(mismatch: Tensor, ahead: Tensor) -> list[Tensor]:
    """Return 23 channels: how the neighbours differ from the frame, and how much."""
    amounts = torch.cat([part.detach().abs().mean(1, keepdim=True) for part in (mismatch[:, :4], ahead)], 1)
    return [mismatch, ahead, amounts[:, :1], local_mean(amounts)]


def chroma_features(chroma: Tensor, carried: Tensor | None, following: Tensor | None) -> Tensor:
    """Return 16 channels: how the chroma of the previous output and of the next frame differ from the frame's."""
    zeros = torch.zeros_like(chroma)
    differences = [zeros.repeat(1, 4, 1, 1) if carried is None else carried]
    differences.append(zeros if following is None else following - chroma)
    return torch.cat([squashed(2 * torch.cat(differences, 1)), zeros, zeros, zeros], 1)


def squashed(difference: Tensor) -> Tensor:
    """Compress code values into (-4, 4): large differences are occlusions, whose size tells nothing."""
    return 4 * F.softsign(difference / 16)


def local_mean(planes: Tensor) -> Tensor:
    padded = F.pad(planes, (1, 1, 1, 1), "replicate")
    rows = padded[..., :-2, :] + padded[..., 1:-1, :] + padded[..., 2:, :]
    return (rows[..., :-2] + rows[..., 1:-1] + rows[..., 2:]) / 9


def bicubic(planes: Tensor) -> Tensor:
    return F.interpolate(planes, scale_factor=2, mode="bicubic")


def warp(plane: Tensor, flow: Tensor) -> Tensor:
    """Sample planes, (B, C, H, W), bicubically along a flow, (B, 2, h, w), with one vector for each cell."""
    right, down = F.interpolate(flow, plane.shape[2:], mode="nearest-exact").unbind(1)
    return on_torch.warp(plane, right * (plane.shape[3] / flow.shape[3]), down * (plane.shape[2] / flow.shape[2]))
