"""Take a batch through a one-step generator, in the same order on every engine. Imports no torch."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import Any

import numpy as np

from image_core.arrays.color import average_blocks
from image_core.arrays.placement import pad_to_latent
from image_core.engines.interface import Networks, Previous, Step
from image_core.images import LATENT_PX, Values
from image_core.step import Array, Conditioning, Transform

DECODING_BEGINS = 0.43
"""Share of the multiplications of Stable Diffusion that lie before its decoder, at 512 px."""

Span = tuple[float, float] | None
"""Where a part of the work begins and ends in `Step.progress`; None is not reported."""

ENCODING = (0.0, DECODING_BEGINS)
DECODING = (DECODING_BEGINS, 1.0)

Inputs = Sequence[tuple[Array, int]]
"""Arrays or None, each with the number of its pixels along one latent position."""


class StepRunner(ABC):
    """Implement `StepNetwork` with a `OneStep`. An engine's subclass says where arrays live and how they are tiled."""

    sees_image: bool
    networks: Networks = ()

    def generate(self, step: Step) -> Sequence[Values]:
        with self.disable_gradients():
            image = self.upload(step.starts)
            return self.download(self.decode(self.predict_clean(image, step), image, step), step)

    def predict_latents(self, step: Step) -> Sequence[Array] | None:
        with self.disable_gradients():
            latents = self.predict_clean(self.upload(step.starts), step)
            return [latent[None] for latent in latents]

    def decode_latent(self, step: Step, latent: Array, previous: Previous | None) -> tuple[Values, Any]:
        with self.disable_gradients():
            image = self.upload(step.starts)
            if previous is not None:
                latent = self.blend_previous(latent, image, previous, step)
            return self.download(self.decode(latent, image, step), step)[0], None

    def predict_clean(self, image: Array, step: Step) -> Array:
        """Encode and take the step."""
        restore = partial(self.restore_tile, self.select_generator(step, image, ENCODING), step)
        return self.run_tiled(restore, self.gather_inputs(image, step), 1, step, ENCODING)

    def gather_inputs(self, image: Array, step: Step) -> Inputs:
        strength = None if step.strengths is None else self.upload_maps(step.strengths)
        noise = None if step.noise is None else step.noise.to(image.device)
        return [(image, LATENT_PX), (strength, 1), (noise, 1)]

    def restore_tile(self, generator: Any, step: Step, image: Array, strength: Array, noise: Array) -> Array:
        options = step.options
        if not options.runs_unet:
            strength = 0.0
        elif strength is None:
            strength = float(options.base_strength)
        conditioning = Conditioning(step.embedding, strength, step.negative, options.guidance, options.fidelity)
        latent = generator.encode(image) if noise is None else generator.encode_draw(image, noise)
        return generator.restore_latent(latent, conditioning, self.tile_unet)

    def blend_previous(self, latent: Array, image: Array, previous: Previous, step: Step) -> Array:
        confidence = pad_to_latent(previous.confidence)
        weight = average_blocks(confidence, LATENT_PX) * np.float32(previous.strength)
        return self.select_generator(step, image).blend_latent(
            latent,
            start=image,
            warped=self.upload([pad_to_latent(previous.image)]),
            confidence=self.upload_maps([confidence]),
            weight=self.upload_maps([weight]),
            tiling=lambda encode, whole: self.run_tiled(encode, [(whole, LATENT_PX)], 1, step),
        )

    def upload_maps(self, maps: Sequence[Values]) -> Array:
        return self.upload([plane[..., None] for plane in maps])

    @abstractmethod
    def upload(self, images: Sequence[Values]) -> Array:
        """Return images, (H, W, C) each, as one batch in the engine's layout."""

    @abstractmethod
    def download(self, images: Array, step: Step) -> Sequence[Values]:
        """Undo `upload`: return images where the step's starts are. Raises NotFiniteError."""

    @abstractmethod
    def select_generator(self, step: Step, image: Array, span: Span = None) -> Any:
        """Return the `OneStep` that computes this workload."""

    @abstractmethod
    def decode(self, latent: Array, image: Array, step: Step) -> Array:
        """Decode clean latents within the workload's memory."""

    def run_tiled(
        self,
        function: Callable[..., Array],
        inputs: Inputs,
        output_px: int,  # noqa: ARG002
        step: Step,  # noqa: ARG002
        span: Span = None,  # noqa: ARG002
    ) -> Array:
        """Apply `function` in the workload's tiles, if the engine has any."""
        return function(*(array for array, _ in inputs))

    def tile_unet(self, denoise: Transform, latent: Array) -> Array:
        """Apply `denoise` in the tiles that the UNet needs whatever the memory."""
        return denoise(latent)

    def disable_gradients(self) -> AbstractContextManager[Any]:
        return nullcontext()
