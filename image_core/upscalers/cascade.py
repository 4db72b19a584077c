"""Run a cascade: the compact network doubles an image, and the one-step generator starts from its result."""

from dataclasses import replace
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from image_core.backends.bicubic import upsample
from image_core.backends.kernel.conversion import quantize_with_kernel
from image_core.backends.kernel.library import kernel_threads
from image_core.color import ColorStats
from image_core.compact.doubler import Doubler
from image_core.compact.rgb import double_image
from image_core.device.memory import Workload
from image_core.images import AnyValues, ImageArray, peak, tensor_to_values, values_to_tensor, white_of
from image_core.local_strength.degradation import strength_map
from image_core.upscaler import Batch, Prediction
from image_core.upscalers.one_step import OneStepUpscaler
from image_core.upscalers.tensors import on_device, predictions_of


class CascadeUpscaler(OneStepUpscaler):
    """Upscale with a bundle that holds both networks. It is trained with the latent blend, see `decode_blended`."""

    def __init__(self, doubler: Doubler, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self.doubler, self.protects_detail = doubler, False

    def start_of(self, image: ImageArray) -> ImageArray:
        return double_image(self.doubler, image)[0]

    @torch.inference_mode()
    def forward(self, batch: Batch) -> list[Prediction]:
        """Run the model. With `keep_latent` it stops before the decoder, and the image is the upsampled start."""
        starts = [
            self.start_of(request.image) if request.start is None else request.start for request in batch.requests
        ]
        if not batch.requests[0].keep_latent:
            requests = [replace(request, start=start) for request, start in zip(batch.requests, starts, strict=True)]
            return super().forward(replace(batch, requests=requests))
        sources = on_device(starts, self.device)
        upsampled, strength = upsample(sources, batch.size), strength_map(batch.images, batch.size, self.options)
        latents = self.clean_latent(self.padded(upsampled), self.embedding, batch.workload, strength)
        predictions = predictions_of(quantize_with_kernel(upsampled, peak(batch.images[0])), sources)
        return [replace(one, latent=latent) for one, latent in zip(predictions, latents.split(1), strict=True)]

    def decode_blended(
        self,
        prediction: Prediction,
        color_stats: ColorStats | None,
        previous: tuple[AnyValues, NDArray[np.float32]] | None = None,
    ) -> AnyValues:
        """Decode a prediction that was made with `keep_latent`, to (H, W, 3) in its code values.

        previous: the last output, warped onto this frame, and the weight of its latent, (h, w) on any grid.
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
            result = self.decode(latent, self.padded(values_to_tensor(start, white)), size, workload, None, stats)
            return tensor_to_values(result, white)

        workers = self.workers
        with kernel_threads(workers.count * workers.threads if workers.is_active else 0):  # the workers wait meanwhile
            result = self.scheduler.run(call, size)
        return result if isinstance(image, Tensor) else result.cpu().numpy()
