"""Split a model's result into the source's lowest band and the detail that is filtered, and join them again."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import blur, read_area_mean, stretch
from image_core.images import Values, with_depth
from image_core.upscalers.arrays import restore_tones
from osediff_video.planes.picture import Picture, get_unit, locate_plane
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stages.temporal.contrast import measure_energy, restore_contrast
from osediff_video.stages.temporal.links import Links
from osediff_video.stages.upscale.anchors import Between
from osediff_video.types import Frame
from osediff_video.types.frame import Pixels

BASE_SIGMA_PX = 1.2
"""In source pixels. What is coarser follows each frame's source, so light does not lag. A sharper base would bring
back the source's aliasing."""

BAND_SIGMAS_PX = ((1.0, 2.0), (3.0,), (3.0,))
"""For Y, U and V. Chroma has next to nothing in the finest band."""

CODE_VALUE = 256
"""One 8-bit code value in a 16-bit plane."""


class SplitResult:
    """Hold the result of a frame that has passed `Detail`. An index is 0 for Y, 1 for U and 2 for V."""

    def __init__(self, frame: Frame) -> None:
        self.picture: Picture = frame.side[Picture]
        self.planes = self.picture.convert_result(frame)
        self.is_computed = Between not in frame.side
        source = self.picture.placed
        self.bases = [self.blur_to_base(locate_plane(source, index)[0], get_unit(source)) for index in range(3)]
        self.result_bases = [self.compute_result_base(index) for index in range(3)]

    def blur_to_base(self, plane: NDArray[Any], unit: int) -> Values:
        """Return the lowest band of a plane of the source's size, in 8-bit code values."""
        sigma = BASE_SIGMA_PX * len(plane) / len(self.picture.planes.y)
        return (blur(plane, sigma, sigma) * (1 / unit)).compute()

    def compute_result_base(self, index: int) -> Values:
        plane, _ = locate_plane(self.planes, index)
        return self.blur_to_base(read_area_mean(plane, self.bases[index].shape).compute(), CODE_VALUE)

    def extract_layers(self, index: int) -> list[Values]:
        """Return what is averaged: the lowest bands of source and result, the detail, and the energy of its bands."""
        plane, _ = locate_plane(self.planes, index)
        detail = (read_plane(plane) * (1 / CODE_VALUE) - stretch(self.bases[index], plane.shape)).compute()
        return [self.bases[index], self.result_bases[index], detail, *measure_energy(detail, BAND_SIGMAS_PX[index])]

    def steady_base(self, index: int, source_mean: Values, result_mean: Values) -> Values:
        """Return the mean base, with as much of this frame's change as both the source and the result show.

        A change in the source alone is noise that the model has removed, and one in the result alone is flicker.
        """
        if not self.is_computed:
            return self.bases[index]
        in_source = read_plane(self.bases[index]) - source_mean
        in_result = read_plane(self.result_bases[index]) - result_mean
        return (in_result.clip(in_source.apply(np.minimum, 0), in_source.apply(np.maximum, 0)) + source_mean).compute()

    def add_layers(self, index: int, layers: Sequence[Values]) -> NDArray[np.uint16]:
        """Return a plane of averaged layers: their base, and their detail with their energy in each band."""
        source_mean, result_mean, detail, *energies = layers
        sigmas = BAND_SIGMAS_PX[index]
        plane = restore_contrast(detail, sigmas, energies)
        if index == 0:  # the bands overlap, so one pass leaves the finest short, which would pulse
            plane = restore_contrast(plane.compute(), sigmas[:1], energies[:1])
        plane += stretch(self.steady_base(index, source_mean, result_mean), detail.shape)
        return (plane * CODE_VALUE).compute(16)

    def join_planes(self, yuv: Sequence[NDArray[np.uint16]]) -> Pixels:
        y, u, v = yuv
        planes = replace(self.planes, y=y, u=u, v=v)
        return planes.rgb if self.picture.is_rgb else planes


def finish_frame(frame: Frame, pixels: Pixels, scenes: SceneOverrides) -> Frame:
    """Return the frame with its final picture, after `keep_tones`, and without what only the filter needed."""
    side = {kind: data for kind, data in frame.side.items() if kind not in (Picture, Links)}
    result = replace(frame, pixels=pixels, side=side)
    if not scenes.at(frame).upscaler.options.keep_tones:
        return result
    source = with_depth(frame.side[Picture].read_source_rgb(), np.uint16)
    return replace(result, pixels=restore_tones(with_depth(result.image, np.uint16), source))
