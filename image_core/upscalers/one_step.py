"""Upscale with the one-step generator: upsample, encode, one UNet call, decode, colour fix. Imports no torch."""

import copy
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, cast

import numpy as np

from image_core.arrays.color import average_blocks
from image_core.arrays.filters import stretch_mask
from image_core.arrays.placement import get_device, pad_to_latent, to_host
from image_core.arrays.steps import run_step
from image_core.device.memory import Planner, Workload
from image_core.engines.interface import Networks, Previous, Step, StepNetwork
from image_core.engines.kernel import runs_without_torch
from image_core.errors import numbering_from
from image_core.images import LATENT_PX, LEAST_SCALE, ImageArray, Values
from image_core.networks.local_strength.degradation import measure_degradation_of_image
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.arrays import upsample
from image_core.upscalers.finishing import Reference, finish_and_round, make_reference
from image_core.upscalers.interface import Batch, Prediction, Request, Size, Upscaler

if TYPE_CHECKING:
    from torch import Tensor

    from image_core.engines.torch_generator import TorchGenerator
    from image_core.generator import Generator
    from image_core.prompts.embedding import Prompts
    from image_core.prompts.prompter import Prompter


class Inputs(NamedTuple):
    """Hold a preprocessed request.

    padded: the upsampled image, as the network takes it. strength: an adaptive one, on the latent.
    """

    request: Request
    padded: Values
    strength: Values | None
    reference: Reference


class OneStepUpscaler(Upscaler):
    """Upscale with an autoencoder and one step of a UNet.

    generator: torch modules, or an engine's network. embedding: of the default prompt, (1, L, D), on the generator's
    device; None for a network that reads none. negative: the same, for guidance.
    prompter: chooses an embedding for each image. prompts: embeds the prompts of other options.
    color_fix: what "auto" stands for. generative: the model invents texture.
    """

    has_latent = True
    load_for_torch: Callable[[], OneStepUpscaler] | None = None
    """Set where the network is not made of torch modules."""

    def __init__(
        self,
        generator: "Generator | StepNetwork",
        embedding: "Tensor | None",
        options: UpscaleOptions,
        *,
        bytes_per_pixel: int,
        color_fix: str = "none",
        identity: str = "",
        generative: bool = False,
        prompter: "Prompter | None" = None,
        prompts: "Prompts | None" = None,
        negative: "Tensor | None" = None,
        report: Callable[[str], None] = lambda _: None,
    ) -> None:
        planner = Planner("cpu" if embedding is None else embedding.device, bytes_per_pixel)
        super().__init__(options, planner, "", identity, report)
        if not hasattr(generator, "predict_latents"):
            from image_core.engines.torch import wrap_generator

            generator = wrap_generator(cast("Generator", generator), planner.device)
        if create_planner := getattr(generator, "create_planner", None):
            self.planner = create_planner(bytes_per_pixel)
        self.planner.replays = getattr(generator, "replays", False)
        self.network, self.default_color_fix = cast(StepNetwork, generator), color_fix
        self.text, self.negative, self.prompter, self.prompts = embedding, negative, prompter, prompts
        self.generative, self.protects_detail, self.can_skip_unet = generative, not generative, self.network.sees_image

    def with_torch_network(self) -> OneStepUpscaler:
        """Return the same model with its network as torch modules."""
        if self.load_for_torch is None:
            return self
        loaded, other = self.load_for_torch(), copy.copy(self)
        other.network, other.text, other.prompts = loaded.network, loaded.text, loaded.prompts
        other.load_for_torch = None
        self.workers.set_threads()  # torch may not have been imported when this thread began
        return other

    @property
    def generator(self) -> "Generator":
        return cast("TorchGenerator", self.with_torch_network().network).generator

    @property
    def embedding(self) -> "Tensor":
        return cast("Tensor", self.with_torch_network().text)

    @property
    def networks(self) -> Networks:
        return self.network.networks

    def with_options(self, options: UpscaleOptions) -> OneStepUpscaler:
        """Return the same model with other options; another prompt replaces the tagger. Raises CheckpointError."""
        assert options.lora_scale == self.options.lora_scale, "adapters are part of the shared weights"
        other = cast(OneStepUpscaler, super().with_options(options))
        other = other if runs_without_torch(options) else other.with_torch_network()
        if other.prompts is not None:
            from image_core.prompts.prompter import negative_embedding

            other.negative = negative_embedding(other.prompts, options)
            if options.prompt != self.options.prompt:
                other.text, other.prompter = other.prompts(options.prompt), None
        return other

    def forward(self, batch: Batch) -> list[Prediction]:
        inputs = [self.preprocess_request(request, batch.size, batch.workload) for request in batch.requests]
        outputs = self.infer_batch(inputs, batch.size, batch.workload)
        return [Prediction(self.postprocess_output(*pair)) for pair in zip(inputs, outputs, strict=True)]

    @property
    def has_steps(self) -> bool:
        return type(self).forward is OneStepUpscaler.forward  # they would bypass that of a user's subclass

    def preprocess_request(self, request: Request, size: Size, workload: Workload | None = None) -> Inputs:
        device = self.find_array_device(size, workload)
        image = request.image if request.start is None else request.start
        return self.make_inputs(request, run_step(device, upsample, image if device else to_host(image), size))

    def make_inputs(self, request: Request, start: Values) -> Inputs:
        """Return the inputs for an upsampled image."""
        size = len(start), start.shape[1]
        image = request.image
        strength = self.map_latent_strength(image, size) if self.options.adaptive else None
        protects = self.protects_detail and min(size[0] / len(image), size[1] / image.shape[1]) >= LEAST_SCALE
        return Inputs(request, pad_to_latent(start), strength, make_reference(request, start, protects))

    def infer_batch(self, inputs: Sequence[Inputs], size: Size, workload: Workload) -> list[Values]:  # noqa: ARG002
        return self.run_network(self.network.generate, inputs, workload) or []

    def encode_batch(self, inputs: Sequence[Inputs], size: Size, workload: Workload) -> list[Any] | None:  # noqa: ARG002
        return self.run_network(self.network.predict_latents, inputs, workload)

    def decode_latent(
        self, inputs: Inputs, latent: Any, previous: Previous | None, workload: Workload
    ) -> tuple[Values, Any]:
        step = Step([inputs.padded], self.options, workload, is_serial=True, report=self.scheduler.report_once)
        return self.network.decode_latent(step, latent, previous)

    def postprocess_output(self, inputs: Inputs, output: Values) -> ImageArray:
        arguments = output, inputs.reference, self.color_fix, self.options.keep_tones, inputs.request.white
        if self.color_fix != "none" or self.options.keep_tones:  # these compute partly on the host
            return finish_and_round(*arguments)
        return run_step(get_device(output), finish_and_round, *arguments)

    def run_network(
        self, run: Callable[[Step], Sequence[Any] | None], inputs: Sequence[Inputs], workload: Workload
    ) -> list[Any] | None:
        """Return what a method of the network gives for a batch. Raises NotFiniteError."""
        # on a CPU, torch would round a frame differently in each size of batch
        count = 1 if self.workers.is_active else len(inputs)
        results: list[Any] = []
        for first in range(0, len(inputs), count):
            with numbering_from(first):
                part = run(self.prepare_step(inputs[first : first + count], workload))
            if part is None:
                return None
            results += part
        return results

    def prepare_step(self, inputs: Sequence[Inputs], workload: Workload) -> Step:
        """Return the network's input for a batch."""
        padded = [one.padded for one in inputs]
        strengths = [one.strength for one in inputs if one.strength is not None] or None
        embedding = self.choose_embedding([one.request for one in inputs], [one.reference.start for one in inputs])
        report = self.scheduler.report_once
        return Step(padded, self.options, workload, self.progress, strengths, embedding, self.negative, report=report)

    def map_latent_strength(self, image: ImageArray, size: Size) -> Values:
        local = measure_degradation_of_image(image) if self.options.adaptive else np.ones((1, 1), np.float32)
        strength = np.float32(self.options.base_strength)
        return strength * average_blocks(pad_to_latent(stretch_mask(local, size)), LATENT_PX)

    def choose_embedding(self, requests: Sequence[Request], starts: Sequence[Values]) -> "Tensor | None":
        """Return the embedding, (B or 1, L, D): that of the requests, else the tagger's, else the default prompt's."""
        if given := [request.embedding for request in requests if request.embedding is not None]:
            import torch

            return torch.cat(given)
        if self.prompter is None:
            return self.text
        from image_core.device.transfer import upload_images

        return self.prompter(upload_images(starts, self.device))
