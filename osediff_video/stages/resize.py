"""Resize a video with Lanczos, in place of a model. At the source's size every sample stays as it is."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import numpy as np

from image_core.images import with_depth
from image_core.upscalers.interface import Size
from image_core.upscalers.lanczos import resize_lanczos
from osediff_video.planes.resampling import make_layout, resample
from osediff_video.stage import Format, Stage
from osediff_video.types import Frame, Planes


@dataclass
class Resize(Stage):
    """Resize planes as planes and RGB as RGB, to 16 bits."""

    size: Size
    uses_device = restarts = False

    def output(self, source: Format) -> Format:
        return replace(source, height=self.size[0], width=self.size[1])

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            if frame.size == self.size:
                yield frame
            elif frame.planes:
                yield replace(frame, planes=resize_planes(frame.planes, self.size))
            else:
                yield replace(frame, image=resize_lanczos(with_depth(frame.image, np.dtype(np.uint16)), self.size))


def resize_planes(planes: Planes, size: Size) -> Planes:
    deep, before, grid = planes.converted(16, planes.color, *planes.grid), planes.y.shape, planes.grid
    chroma = [-(-side // step) for side, step in zip(size, planes.subsampling[::-1], strict=True)]
    y = resample(deep.y, make_layout(before, before), make_layout(size, size), bit_depth=16)
    old, new = make_layout(deep.u.shape, before, *grid), make_layout(chroma, size, *grid)
    return replace(deep, y=y, u=resample(deep.u, old, new, bit_depth=16), v=resample(deep.v, old, new, bit_depth=16))
