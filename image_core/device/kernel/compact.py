"""Compute the compact network, and the step around it, with the kernel. The number of threads changes no bit."""

from ctypes import c_float
from typing import cast

import numpy as np
import torch
from torch import Tensor, nn

from image_core.compact.network import CoarseLevel, Layer
from image_core.compact.shape import FEATURES
from image_core.compact.step import Network
from image_core.device.kernel.layers import Convolution, fits, pixel_by_pixel
from image_core.device.kernel.library import Library, address, new_image, place
from image_core.device.kernel.lite import by_pixel, from_blocks, to_blocks


def is_covered(network: nn.Module) -> bool:
    return all(fits(layer) for layer in network.modules() if isinstance(layer, nn.Conv2d))


class KernelResidual(nn.Module):
    """Do as a `Layer`."""

    def __init__(self, like: Layer, library: Library) -> None:
        super().__init__()
        self.library, self.conv = library, Convolution(like.conv, library)

    def forward(self, features: Tensor) -> Tensor:
        output = new_image(*features.shape)
        self.library.convolve(features, self.conv.weights, self.conv.bias, True, features, output)
        return output


class KernelCoarseLevel(nn.Module):
    """Do as a `CoarseLevel`."""

    def __init__(self, like: CoarseLevel, library: Library) -> None:
        super().__init__()
        self.library = library
        self.layers = nn.Sequential(*(KernelResidual(cast(Layer, layer), library) for layer in like.layers))
        self.down = Convolution(by_pixel(like.down, 2, 1, 1), library)
        self.up = Convolution(by_pixel(like.up, 1, 2, 1), library)

    def forward(self, features: Tensor) -> Tensor:
        cells = to_blocks(features, 2, self.library)
        return from_blocks(self.up(self.layers(self.down(cells)), into=cells), 2, self.library)


class KernelDoubler:
    """Hold a `CompactNetwork` as the kernel computes it."""

    def __init__(self, like: nn.Module, library: Library) -> None:
        self.library = library
        kinds = {nn.Conv2d: Convolution, Layer: KernelResidual, CoarseLevel: KernelCoarseLevel}
        self.network = nn.Sequential(*(kinds[type(layer)](layer, library) for layer in like.children()))

    def double(
        self,
        network: Network,
        luma: Tensor,
        chroma: Tensor,
        previous: Tensor | None,
        following: Tensor | None,
        steadier: float = 0.0,
    ) -> tuple[Tensor, Tensor]:
        """Do as `double` of image_core/compact/step.py, for a batch of one."""
        assert len(luma) == 1
        luma, chroma, (rows, columns) = luma.contiguous(), chroma.contiguous(), chroma.shape[2:]
        base, colour = self.bicubic(luma), self.bicubic(chroma)
        features, summary = new_image(1, FEATURES, rows, columns), new_image(1, 8, rows, columns)
        self.by_rows("cell_features", rows, luma, chroma, base, previous, following, rows, columns, features, summary)
        self.by_rows("local_features", rows, summary, rows, columns, features)
        outputs = pixel_by_pixel(network(features))
        self.by_rows("add_detail", rows, outputs, previous, c_float(steadier), rows, columns, base, colour)
        return base, colour

    def bicubic(self, planes: Tensor) -> Tensor:
        _, count, height, width = planes.shape
        result = torch.from_numpy(np.empty((1, count, 2 * height, 2 * width), np.float32))

        def rows(number: int, first: int, last: int) -> None:
            line, source, target = np.empty(width + 4, np.float32), planes[0, number], result[0, number]
            self.library.functions.bicubic(address(source), height, width, address(target), first, last, place(line))

        self.library.in_parts(rows, count, 2 * height)
        return result

    def by_rows(self, name: str, rows: int, *arguments: Tensor | int | c_float | None) -> None:
        """Call a function of doubling.c on all rows."""
        function = getattr(self.library.functions, name)
        values = [argument if isinstance(argument, int | c_float) else address(argument) for argument in arguments]
        self.library.in_parts(lambda _, first, last: function(*values, first, last), 1, rows)
