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
        self.doubler = doubler

    def start_of(self, image: ImageArray) -> ImageArray:
        return double_image(self.doubler, image)[0]

    @torch.inference_mode()
    def forward(self, batch: Batch) -> list[Prediction]:
        """Run the model. With `keep_latent` it stops before the decoder, and the image is the upsampled start."""
        starts = [
            self.start_of(request.image) if request.start is None else request.start for request in batch.requests
        ]
        size, sources = batch.size, on_device(starts, self.device)
        upsampled, strength = upsample(sources, size), strength_map(batch.images, size, self.options)
        padded, mask = self.padded(upsampled), self.mask_for(on_device(batch.images, self.device), size)
        latents = self.clean_latent(padded, self.embedding, batch.workload, strength)
        fallback = None if mask is None else self.fallback(batch, upsampled)
        if not batch.requests[0].keep_latent:
            result = self.decode(latents, padded, size, batch.workload, mask, batch.color_stats, batch.check, fallback)
            return predictions_of(quantize_with_kernel(result, peak(batch.images[0])), sources)
        predictions = predictions_of(quantize_with_kernel(upsampled, peak(batch.images[0])), sources)
        return [
            replace(one, latent=item(latents, number), mask=item(mask, number), fallback=item(fallback, number))
            for number, one in enumerate(predictions)
        ]

    def fallback(self, batch: Batch, upsampled: Tensor) -> Tensor:
        """Return what small text and faces get: bicubic, plus what the compact network took from other frames.

        What it makes of a single frame is a guess, and turns letters into other letters.
        """
        bicubic = upsample(on_device(batch.images, self.device), batch.size)
        if batch.requests[0].start is None:
            return bicubic
        alone = upsample(on_device([self.start_of(image) for image in batch.images], self.device), batch.size)
        return bicubic.add_(upsampled - alone).clamp_(-1, 1)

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
            padded = self.padded(values_to_tensor(start, white))
            result = self.decode(latent, padded, size, workload, prediction.mask, stats, fallback=prediction.fallback)
            return tensor_to_values(result, white)

        workers = self.workers
        with kernel_threads(workers.count * workers.threads if workers.is_active else 0):  # the workers wait meanwhile
            result = self.scheduler.run(call, size)
        return result if isinstance(image, Tensor) else result.cpu().numpy()


def item(batch: Tensor | None, number: int) -> Tensor | None:
    return None if batch is None else batch[number : number + 1]
