"""Upscale with the one-step generator: upsample, encode, one UNet call, decode, colour fix. Imports no torch."""

import copy
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, cast

import numpy as np

from image_core.arrays.color import average_blocks, fix_colors
from image_core.arrays.filters import stretch_mask
from image_core.arrays.placement import Device, copy_array, get_device, make_contiguous, move, pad_to_latent, to_host
from image_core.device.memory import Planner, Workload
from image_core.engines.interface import Networks, Previous, Step, StepNetwork
from image_core.engines.kernel import runs_without_torch
from image_core.errors import NotFiniteError
from image_core.images import LATENT_PX, LEAST_SCALE, ImageArray, Values
from image_core.networks.local_strength.degradation import measure_degradation_of_image
from image_core.networks.local_strength.detectors import find_fragile_detail
from image_core.networks.local_strength.structure import weigh_noise
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.arrays import pull_back, quantize, upsample
from image_core.upscalers.interface import Batch, Prediction, Request, Size, Upscaler

if TYPE_CHECKING:
    from torch import Tensor

    from image_core.engines.torch_generator import TorchGenerator
    from image_core.generator import Generator
    from image_core.prompts.embedding import Prompts
    from image_core.prompts.prompter import Prompter


class Inputs(NamedTuple):
    """Hold what is prepared of a request.

    start: the upsampled image. strength: an adaptive one, on the latent. fragile: see `find_fragile_detail`.
    """

    start: Values
    padded: Values
    strength: Values | None
    fragile: Values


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

    def prepare(self, request: Request, size: Size) -> Request:
        if type(self).forward is not OneStepUpscaler.forward:  # a user's subclass expects finished predictions
            return request
        return replace(request, prepared=self.make_inputs(request, size, None, self.find_array_device(size)))

    def make_inputs(self, request: Request, size: Size, start: Values | None = None, device: Device = None) -> Inputs:
        """Return the network's inputs. start: in place of the upsampled image."""
        if start is None:
            start = upsample(move(request.image if request.start is None else request.start, device), size)
        strength = self.map_latent_strength(request.image, size) if self.options.adaptive else None
        image = request.image
        protects = self.protects_detail and min(size[0] / len(image), size[1] / image.shape[1]) >= LEAST_SCALE
        fragile = to_host(find_fragile_detail(move(image, device))) if protects else np.zeros((1, 1), np.float32)
        return Inputs(start, pad_to_latent(start), strength, fragile)

    def get_inputs(self, request: Request, batch: Batch) -> Inputs:
        """Return the prepared inputs, unless a shortage of memory has moved the frames to the host since."""
        device = self.find_array_device(batch.size, batch.workload)
        if request.prepared and (device or get_device(request.prepared.start) is None):
            return request.prepared
        return self.make_inputs(request, batch.size, device=device)

    def forward(self, batch: Batch) -> list[Prediction]:
        if not self.workers.is_active:
            return self.predict_together(batch)
        # on a CPU, torch is no faster with a batch of frames, and rounds it differently
        predictions = []
        for index, request in enumerate(batch.requests):
            try:
                predictions += self.predict_together(replace(batch, requests=[request]))
            except NotFiniteError as error:
                raise NotFiniteError(index) from error
        return predictions

    def predict_together(self, batch: Batch) -> list[Prediction]:
        inputs = [self.get_inputs(request, batch) for request in batch.requests]
        step = self.prepare_step(batch, inputs)
        if batch.requests[0].defers_decoding:
            if (latents := self.network.predict_latents(step)) is not None:
                return [
                    self.defer_decoding(batch, step, *each)
                    for each in zip(batch.requests, inputs, latents, strict=True)
                ]
            self.scheduler.report_once("note: in tiles, --temporal latent has no feature map and blends as pixel does")
        white = batch.white

        def finish(request: Request, own: Inputs, decoded: Values) -> Prediction:
            return Prediction(quantize(self.finish(request, own, decoded), white))

        results = zip(batch.requests, inputs, self.network.generate(step), strict=True)
        return [Prediction.defer(one, partial(finish, one, own, decoded)) for one, own, decoded in results]

    def prepare_step(self, batch: Batch, inputs: Sequence[Inputs]) -> Step:
        """Return the network's input for a batch."""
        padded = [one.padded for one in inputs]
        strengths = [one.strength for one in inputs if one.strength is not None] or None
        embedding = self.choose_embedding(batch.requests, [one.start for one in inputs])
        report = self.scheduler.report_once
        return Step(
            padded, self.options, batch.workload, self.progress, strengths, embedding, self.negative, report=report
        )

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

    def finish(self, request: Request, inputs: Inputs, decoded: Values) -> Values:
        """Crop a decoded image, protect small text and faces, and fix its colours. Overwrites `decoded`."""
        start, _, _, fragile = inputs
        size = len(start), start.shape[1]
        options = self.options
        result = make_contiguous(decoded[: size[0], : size[1]])
        is_fixed = self.color_fix != "none" or options.keep_tones
        if request.mix:
            request.mix(start, result)
        if fragile.any() or is_fixed:
            reference = start
            if request.start is not None and not request.is_multi_frame:  # that start has redrawn small text too
                reference = upsample(move(request.image, get_device(start)), size)
            if fragile.any():
                plain = reference
                if noisiness := weigh_noise(request.noise):  # bicubic would be a patch of noise
                    plain = copy_array(reference) if is_fixed else reference
                    pull_back(plain, start, noisiness)
                pull_back(result, plain, fragile)
            if is_fixed:
                fix_colors(result, reference, self.color_fix, options.keep_tones, request.color_stats)
        return result

    def defer_decoding(self, batch: Batch, step: Step, request: Request, inputs: Inputs, latent: Any) -> Prediction:
        """Return a placeholder, with the function that decodes the latent of one image later."""
        size = batch.size
        white = batch.white
        step = replace(step, starts=[inputs.padded], progress=lambda _: None, is_serial=True)

        def decode(previous: Previous | None, workload: Workload) -> Prediction:
            decoded, features = self.network.decode_latent(latent, replace(step, workload=workload), previous)
            return Prediction(quantize(self.finish(request, inputs, decoded), white), features=features)

        def submit(previous: Previous | None) -> Prediction:
            return self.scheduler.submit(partial(decode, previous), size).result()

        return Prediction(request.image, decode=submit)
