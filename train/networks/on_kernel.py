"""Train on a CPU with the C kernel: Winograd convolutions forward and backward, and warping."""

from collections.abc import Callable
from functools import partial
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.kernel.binding import ALL_TO_PRODUCTS
from image_core.kernel.choice import has_int16
from image_core.kernel.layers import fits, pixel_by_pixel
from image_core.kernel.library import Library, new_image
from image_core.kernel.usable import kernel
from image_core.networks.compact.step import warp

TO_PRODUCTS = torch.from_numpy(ALL_TO_PRODUCTS).float()


def on_kernel(network: nn.Module, int16: bool = False) -> Callable[[Tensor, Tensor], Tensor]:
    """Let the kernel compute the 3x3 convolutions of a network, if there is one. Returns the function to warp with.

    int16: where that is faster. Only for frozen networks, since weights take long to round.
    """
    library = kernel()
    if library is None:
        return warp
    if int16 and has_int16():
        library = library.with_int16()
    for layer in network.modules():
        if isinstance(layer, nn.Conv2d) and layer.kernel_size == (3, 3) and fits(layer):
            layer.forward = KernelForward(layer, library)  # type: ignore[method-assign,assignment]
    return partial(Warp.apply, library)


class KernelForward:
    """Compute a layer, and transform its weights only when they have changed."""

    def __init__(self, layer: nn.Conv2d, library: Library) -> None:
        self.layer, self.library, self.version = layer, library, (0, 0)

    def __call__(self, image: Tensor) -> Tensor:
        if torch.is_autocast_enabled("cpu"):  # the kernel has no bfloat16
            return nn.Conv2d.forward(self.layer, image)
        weight = self.layer.weight
        if self.version != (version := (weight.data_ptr(), weight._version)):
            self.version = version
            self.forward = self.transformed(weight.detach())
            self.backward = self.transformed(weight.detach().flip(2, 3).transpose(0, 1))
        return Convolve.apply(self, pixel_by_pixel(image.float()), weight, self.layer.bias)

    def transformed(self, weight: Tensor) -> Tensor:
        if self.library.int16:
            return torch.from_numpy(self.library.pack_weights(weight.numpy()))
        return TO_PRODUCTS @ torch.from_numpy(self.library.packed(weight.numpy())).flatten(1)

    def convolve(self, image: Tensor, weights: Tensor, bias: Tensor) -> Tensor:
        output = new_image(len(image), len(bias), *image.shape[2:])
        self.library.convolve(image, weights, bias, output)
        return output


class Convolve(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, layer: KernelForward, image: Tensor, weight: Tensor, bias: Tensor) -> Tensor:  # noqa: ARG004
        ctx.layer = layer
        ctx.save_for_backward(image)
        return layer.convolve(image, layer.forward, bias)

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor | None, ...]:
        layer, (image,), gradient = ctx.layer, ctx.saved_tensors, pixel_by_pixel(gradient)
        inputs, outputs = image.shape[1], gradient.shape[1]
        of_image = layer.convolve(gradient, layer.backward, torch.zeros(inputs)) if ctx.needs_input_grad[1] else None
        if not ctx.needs_input_grad[2]:
            return None, of_image, None, None
        products = layer.library.correlate(image, gradient)
        of_weight = (TO_PRODUCTS.T @ products.flatten(1)).view(3, 3, inputs, outputs).permute(3, 2, 0, 1)
        return None, of_image, of_weight, gradient.permute(0, 2, 3, 1).flatten(0, 2).sum(0)


class Warp(torch.autograd.Function):
    """Warp as `warp` does. The gradient is warped back along the negated flow, which is exact for a translation."""

    @staticmethod
    def forward(ctx: Any, library: Library, plane: Tensor, flow: Tensor) -> Tensor:
        ctx.library, ctx.flow = library, flow
        return warp_planes(library, plane, flow)

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor | None, ...]:
        # zeros around it, one cell wide: what was outside the image has no gradient
        side = gradient.shape[3] // ctx.flow.shape[3]
        padded = F.pad(gradient, 4 * (side,)), F.pad(-ctx.flow, (1, 1, 1, 1), "replicate")
        return None, warp_planes(ctx.library, *padded)[..., side:-side, side:-side], None


def warp_planes(library: Library, planes: Tensor, flow: Tensor) -> Tensor:
    if planes.shape[2:] == flow.shape[2:]:  # the kernel warps cells of 2 x 2 or 4 x 4 samples
        return warp(planes, flow)
    return torch.cat([library.warp(plane, flow) for plane in planes.split(1, 1)], 1)
