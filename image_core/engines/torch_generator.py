"""Run a one-step `Generator` with torch, in tiles where memory is short."""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import Any

import torch
from torch import Tensor

from image_core.arrays.placement import get_device
from image_core.arrays.steps import keep_alive, run_step
from image_core.device.tiling import run_tiled
from image_core.device.transfer import download_images, upload_images
from image_core.engines.interface import Previous, Step
from image_core.engines.runner import DECODING, Inputs, Span, StepRunner
from image_core.generator import Generator, dtype_of
from image_core.images import LATENT_PX, Values


class TorchGenerator(StepRunner):
    """Compute on tensors: images are (B, 3, H, W) in [-1, 1], and latents (B, C, H/8, W/8)."""

    replays = False
    """Whether its networks are known to be steps, which CUDA may replay."""

    def __init__(self, generator: Generator, device: torch.device) -> None:
        self.generator, self.device, self.sees_image = generator, device, generator.autoencoder.decoder_sees_image
        self.networks = ("autoencoder", generator.autoencoder), ("UNet", generator.unet)

    def generate(self, step: Step) -> Sequence[Values]:
        return self.run_as_step(StepRunner.generate, step)

    def predict_latents(self, step: Step) -> Sequence[Tensor] | None:
        return self.run_as_step(StepRunner.predict_latents, step)

    def decode_latent(self, step: Step, latent: Tensor, previous: Previous | None) -> tuple[Values, Any]:
        return self.run_as_step(StepRunner.decode_latent, step, latent, previous)

    def run_as_step[T](self, method: Callable[..., T], step: Step, *others: Any) -> T:
        """Call a method, as one step if its images are whole and on the device."""
        device = get_device(step.starts[0])
        if not self.replays or device is None or step.workload.tile_px:
            return method(self, step, *others)
        silent = replace(step, progress=ignore, report=ignore)
        precisions = [dtype_of(network) for _, network in self.networks]
        result = run_step(device, self.call_method, method, precisions, silent, *others)
        step.progress(1.0)
        return result

    def call_method[T](self, method: Callable[..., T], _: object, step: Step, *others: Any) -> T:
        keep_alive(chain(self.generator.parameters(), self.generator.buffers()))
        return method(self, step, *others)

    def disable_gradients(self) -> AbstractContextManager[Any]:
        return torch.inference_mode()

    def upload(self, images: Sequence[Values]) -> Tensor:
        return upload_images(images, self.device)

    def download(self, images: Tensor, step: Step) -> Sequence[Values]:
        return download_images(images, step.starts[0])

    def decode(self, latent: Tensor, image: Tensor, step: Step) -> Tensor:
        decode, inputs = self.select_generator(step, image, DECODING).decode, [(latent, 1), (image, LATENT_PX)]
        return self.run_tiled(decode, inputs, LATENT_PX, step, DECODING).float()

    def select_generator(self, step: Step, image: Tensor, span: Span = None) -> Generator:  # noqa: ARG002
        """Return the generator for the parts of an image."""
        return self.generator

    def run_tiled(
        self, function: Callable[..., Tensor], inputs: Inputs, output_px: int, step: Step, span: Span = None
    ) -> Tensor:
        """Apply `function` in the workload's tiles."""
        workload, progress = step.workload, partial(report_share, step, span)
        if workload.tile_px is None or workload.in_strips:
            result = function(*(tensor for tensor, _ in inputs))
            progress(1.0)
            return result
        tile, overlap = workload.tile_px // LATENT_PX, step.options.tile_overlap_px // LATENT_PX
        return run_tiled(function, inputs, output_px, tile, overlap, progress, even=True)


def ignore(_: object) -> None:
    pass


def report_share(step: Step, span: Span, share: float) -> None:
    if span:
        step.progress(span[0] + (span[1] - span[0]) * share)
