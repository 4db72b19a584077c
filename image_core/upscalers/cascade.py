"""Run a cascade: the compact network doubles an image, and the one-step generator starts from its result."""

from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from image_core.backends.bicubic import resize_plane
from image_core.backends.kernel.library import kernel_threads
from image_core.color import ColorStats
from image_core.compact.doubler import Doubler
from image_core.compact.on_torch import luma_doubler
from image_core.compact.rgb import with_doubled_detail
from image_core.device.memory import Workload
from image_core.images import AnyValues, dequantize, tensor_to_values, to_tensor, values_to_tensor, white_of
from image_core.upscalers.interface import Prediction
from image_core.upscalers.one_step import OneStepUpscaler
from image_core.upscalers.tensors import Sources

Previous = tuple[AnyValues, NDArray[np.float32]]
"""The last output, warped onto this frame, and the weight of its latent, (h, w) on any grid."""

TILE_PX = 2048
"""Of the compact network's output: bounds the memory of its convolutions."""


class CascadeUpscaler(OneStepUpscaler):
    """Upscale with a bundle that holds both networks. It is trained with the latent blend, see `decode_blended`."""

    blends_latent = is_cascade = True

    def __init__(self, doubler: Doubler, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self.doubler = doubler

    def start_of(self, images: Sources, upsampled: Tensor) -> Tensor:
        lows = dequantize(images) if isinstance(images, Tensor) else to_tensor(images)
        pairs = zip(lows.to(upsampled.device).split(1), upsampled.split(1), strict=True)
        starts = [with_doubled_detail(luma_doubler(self.doubler, TILE_PX), *pair, resize_plane) for pair in pairs]
        return starts[0] if len(starts) == 1 else torch.cat(starts)

    def decode_blended(
        self,
        prediction: Prediction,
        color_stats: ColorStats | None,
        previous: Previous | None = None,
    ) -> AnyValues:
        """Decode a prediction that was made without `decode`, to (H, W, 3) in its code values.

        Raises OutOfMemoryError or NotFiniteError.
        """
        image, stats = prediction.image, None if color_stats is None else [color_stats]
        white, size = white_of(image), (image.shape[0], image.shape[1])

        @torch.inference_mode()
        def call(workload: Workload) -> Tensor:
            latent = prediction.latent
            assert latent is not None
            if previous is not None:
                carried = self.latent_of(self.padded(values_to_tensor(previous[0], white)), workload)
                weight = F.interpolate(torch.from_numpy(previous[1])[None, None], latent.shape[2:], mode="area")
                latent = torch.lerp(latent, carried, weight.to(latent.device))
            start = image.float() if isinstance(image, Tensor) else image.astype(np.float32)
            padded = self.padded(values_to_tensor(start, white))
            mask, reference, share = prediction.mask, prediction.reference, prediction.share
            result = self.decoded(latent, padded, workload)
            result = self.finished(result, padded, size, mask, stats, reference=reference, share=share)
            return tensor_to_values(result, white)

        workers = self.workers
        with kernel_threads(workers.count * workers.threads if workers.is_active else 0):  # the workers wait meanwhile
            result = self.scheduler.run(call, size)
        return result if isinstance(image, Tensor) else result.cpu().numpy()
