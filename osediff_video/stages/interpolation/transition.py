"""Compute the pictures between two frames. Motion is found in their sources, and applied to their results."""

from dataclasses import replace

import numpy as np

from image_core.arrays.expression import read_plane
from image_core.images import get_white, with_depth
from osediff_video.planes.yuv import get_units, read_yuv, resize_plane
from osediff_video.stages.interpolation.curves import Curve, bend_layers
from osediff_video.stages.interpolation.exposure import Exposure, fit_exposure
from osediff_video.stages.interpolation.fallback import apply_fallback, find_lost
from osediff_video.stages.interpolation.flows import analyse_pair, drop_doubtful_matches
from osediff_video.stages.interpolation.grids import Array
from osediff_video.stages.interpolation.mixing import mix_planes
from osediff_video.stages.interpolation.network import Layers, load_network
from osediff_video.stages.interpolation.noise import keep_noise
from osediff_video.types import Frame
from osediff_video.types.frame import Samples

MOST_PIXELS, LEAST_SIDE, MULTIPLE = 640 * 360, 48, 16
"""Of the working size. In a larger picture fast motion would be out of the search's reach."""

MOST_GAIN, MOST_LOST = 2.0, 0.5
"""A larger change of contrast is a flash; a larger `Lost.share` is a missed cut, or motion that cannot be followed."""


def make_working_picture(frame: Frame) -> list[Array]:
    """Return the source of a frame as 8-bit YUV 4:2:0 at the working size."""
    source = frame.source
    scale = min(1, (MOST_PIXELS / (source.size[0] * source.size[1])) ** 0.5)
    height, width = (max(LEAST_SIDE, MULTIPLE * round(side * scale / MULTIPLE)) for side in source.size)
    planes = read_yuv(source, (height, width))
    if frame.alpha is not None:  # an outline moves too, also that of a black shape
        alpha = frame.alpha / np.float32(get_white(frame.alpha))
        planes = [plane * resize_plane(alpha, plane.shape) for plane in (0.75 * planes[0] + 64, *planes[1:])]
    return [quantize_plane(plane, 8, offset) for plane, offset in zip(planes, (0, 128, 128), strict=True)]


class Transition:
    """Hold the motion between two frames. before, after: their `make_working_picture`."""

    def __init__(
        self, first: Frame, second: Frame, before: list[Array], after: list[Array], curve: Curve | None = None
    ) -> None:
        self.curve = curve or Curve()
        self.first, self.second, self.exposure = first, second, fit_exposure(before[0], after[0])
        pair = analyse_pair(before, [quantize_plane(self.exposure.inverse().applied(after[0]), 8), *after[1:]])
        self.pair, self.lost = drop_doubtful_matches(pair), find_lost(pair)
        self.is_followed = 1 / MOST_GAIN < self.exposure.gain < MOST_GAIN and self.lost.share < MOST_LOST

    def at(self, time: float) -> Frame:
        """Return the nearer frame, with the picture of a time between 0 and 1 if the motion can be followed."""
        first, second = self.first, self.second
        nearer = first if time <= 0.5 else second
        if not self.is_followed:
            return nearer
        layers = bend_layers(load_network()(self.pair, time), self.curve, time)
        layers = apply_fallback(layers, self.pair, self.lost, time)
        # both get the brightness of this time, or what only one of them shows would stand out
        exposures = self.exposure.partly(time), self.exposure.inverse().partly(1 - time)
        result = replace(nearer, pixels=mix_pictures(layers, first, second, exposures, time))
        if result.planes is None and nearer.source.planes:  # the encoder takes from these what lies outside RGB
            result = replace(result, original=mix_pictures(layers, first.source, second.source, exposures, time))
        if first.alpha is not None and second.alpha is not None:
            (alpha,) = mix_planes(layers, [convert_to_floats(first.alpha)], [convert_to_floats(second.alpha)])
            result = replace(result, alpha=quantize_plane(alpha, 8 * first.alpha.itemsize))
        return result


def mix_pictures(
    layers: Layers, first: Frame, second: Frame, exposures: tuple[Exposure, Exposure], time: float
) -> Samples:
    """Mix planes as planes, at the larger of two bit depths: the guard deepens only the frames that it changes."""
    early, late = exposures

    def mix(firsts: list[Array], seconds: list[Array], unit: float) -> list[Array]:
        planes = zip(mix_planes(layers, firsts, seconds), firsts, seconds, strict=True)
        return [keep_noise(mixed, (a, b), layers, int(time > 0.5), unit) for mixed, a, b in planes]

    if first.planes is None or second.planes is None:
        dtype = np.result_type(first.image, second.image)
        one, other, unit = with_depth(first.image, dtype), with_depth(second.image, dtype), np.iinfo(dtype).max / 255
        return quantize_plane(mix([early.applied(one, unit)], [late.applied(other, unit)], unit)[0], 8 * dtype.itemsize)
    depth = max(first.planes.bit_depth, second.planes.bit_depth)
    a, b = (planes.converted(depth, first.planes.color, *first.planes.grid) for planes in (first.planes, second.planes))
    (unit, *_), (black, *_) = get_units(a)
    (y,) = mix([early.applied(a.y, unit, black)], [late.applied(b.y, unit, black)], unit)
    u, v = mix([convert_to_floats(a.u), convert_to_floats(a.v)], [convert_to_floats(b.u), convert_to_floats(b.v)], unit)
    return replace(a, y=quantize_plane(y, depth), u=quantize_plane(u, depth), v=quantize_plane(v, depth))


def convert_to_floats(plane: Array) -> Array:
    return np.ascontiguousarray(plane, np.float32)


def quantize_plane(plane: Array, bit_depth: int, offset: float = 0) -> Array:
    return (read_plane(plane.reshape(len(plane), -1)) + offset).compute(bit_depth).reshape(plane.shape)
