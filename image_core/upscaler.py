"""Upscale a batch of images, end to end: enlarge, encode, one UNet call, decode, colour fix."""

import copy
import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from itertools import repeat
from typing import cast

import torch
from torch import Tensor

from image_core.autoencoder import LATENT_PX
from image_core.backends.bicubic import enlarged
from image_core.backends.kernel.levels import to_levels_quickly
from image_core.color import ColorStats, fix_colors
from image_core.device.attempts import Attempts
from image_core.device.memory import Size, Workload
from image_core.device.precision import check_result
from image_core.device.transfer import Download, upload
from image_core.drafts import AnyImage, AnyValues, Draft, Pending, drafts_of
from image_core.errors import NotFiniteError
from image_core.generator import Generator
from image_core.images import (
    ImageArray,
    crop,
    factor_between,
    from_levels,
    pad_to_multiple,
    peak,
    scaled_size,
    tensor_to_values,
    values_to_tensor,
    white_of,
)
from image_core.local_strength.degradation import shares
from image_core.local_strength.spared import left_of_model, with_less_of_model
from image_core.options import UpscaleOptions
from image_core.prompts.embedding import Prompts
from image_core.prompts.prompter import Prompter, negative_embedding
from image_core.upscalers.network_pass import NetworkPass

SMALLEST_IMAGE_PX = 64  # less is padded: a network that halves its grid thrice needs 8 positions a side


class Upscaler(Attempts):
    """Upscale batches of images with a loaded model and its settings. Knows nothing of files or time.

    generator: the network, on one device and in one dtype.
    embedding: default prompt embedding, (1, L, D), on the same device and in the same dtype.
    options: settings of every call.
    bytes_per_pixel: peak memory of the model for each output pixel.
    color_fix: what "auto" stands for.
    identity: text that distinguishes one model and precision from another.
    former_identity: the text that releases up to 0.2.0 had for it, which is in the jobs that they began.
    generative: whether the model invents texture.
    prompter: function that chooses an embedding for each image, in place of `embedding`.
    prompts: function that embeds prompts, for other options.
    negative: embedding that guidance moves away from, like `embedding`.
    report: called with a sentence when memory forces a smaller workload, or half precision runs over.

    kernel: version of the kernel that computes in torch's place; see image_core/backends/kernel. spares_print: small
        print and faces are left nearly as they came; work that earlier releases began goes on without.
        before_light_unet: reads the model again, with the UNet that its light one stands for, since such work was
        begun with that; None where it has no other. name: of its bundle.
        is_recurrent: in a video it reads the neighbouring frames itself. automatic: returns the model for a factor,
        where the choice was left to the program.

    Threads may share one. `progress` may be set to a function that is called with the share of the present batch that
    is done, 0 to 1.

    A model of another kind inherits from this: it begins with `Attempts.__init__`, sets what it has of the attributes
    below, names its networks in `parts`, and makes images in a `draft_batch` of its own.
    """

    kernel = color_fix = advised_fix = "none"
    name = identity = former_identity = ""
    generative = is_recurrent = False
    spares_print = True
    before_light_unet: "Callable[[], Upscaler] | None" = None
    automatic: "Callable[[UpscaleOptions, float], Upscaler] | None" = None
    prompter: Prompter | None = None
    prompts: Prompts | None = None
    negative: Tensor | None = None

    def __init__(
        self,
        generator: Generator,
        embedding: Tensor,
        options: UpscaleOptions,
        *,
        bytes_per_pixel: int,
        color_fix: str = "none",
        identity: str = "",
        former_identity: str = "",
        generative: bool = False,
        prompter: Prompter | None = None,
        prompts: Prompts | None = None,
        negative: Tensor | None = None,
        report: Callable[[str], None] = lambda _: None,
    ) -> None:
        super().__init__(embedding.device, options, bytes_per_pixel, report)
        self.generator, self.embedding = generator, embedding
        self.advised_fix = color_fix
        self.color_fix = color_fix if options.color_fix == "auto" else options.color_fix
        self.identity, self.former_identity = identity, former_identity
        self.generative, self.prompter = generative, prompter
        self.prompts, self.negative = prompts, negative
        self.progress: Callable[[float], None] = lambda _: None

    def with_options(self, options: UpscaleOptions) -> "Upscaler":
        """Return the same model, its weights shared, under other options. Raises CheckpointError for unreadable texts.

        Another prompt is all that it is told: nobody looks at the images for tags.
        """
        assert options.lora_scale == self.options.lora_scale, "adapters are part of the shared weights"
        other = copy.copy(self)
        other.options = options
        other.color_fix = self.advised_fix if options.color_fix == "auto" else options.color_fix
        if self.prompts is not None:
            other.negative = negative_embedding(self.prompts, options)
            if options.prompt != self.options.prompt:
                other.embedding, other.prompter = self.prompts(options.prompt), None
        return other

    @property
    def passes(self) -> int:
        """Return how many passes of the UNet an image takes, in one batch."""
        return 1 if self.negative is None else 2

    @property
    def parts(self) -> Sequence[tuple[str, object]]:
        """Return the networks by name, the one that runs over first where half precision does."""
        return ("autoencoder", self.generator.autoencoder), ("UNet", self.generator.unet)

    @property
    def does_without_unet(self) -> bool:
        """Return whether the autoencoder alone restores too: its decoder looks at the image."""
        return self.generator.autoencoder.decoder_sees_image

    def __call__(self, images: Sequence[ImageArray], size: Size | None = None) -> list[ImageArray]:
        """Upscale images; each is processed independently, without temporal filtering.

        images: (H, W, 3) RGB of uint8 or uint16, all of one size and type.
        size: height and width of the results, in place of the scale.

        Returns one array for each image, `options.scale` times as large, of the same type.
        Raises OutOfMemoryError when not even the smallest tile fits.
        """
        factor = factor_between(images[0].shape, size) if size and images else self.options.scale
        landings = [Download(draft.image) for draft in self.for_factor(factor).drafts(images, size)]
        return [landing.array() for landing in landings]

    def drafts(
        self,
        images: Sequence[ImageArray],
        size: Size | None = None,
        tones: Sequence[ColorStats] | None = None,
        revisable: bool = False,
        embeddings: Sequence[Tensor] | None = None,
        starts: Sequence[AnyImage] | None = None,
    ) -> list[Draft]:
        """Upscale images as a call does, with tones for the colour fix, one per image, and what it takes to revise one.

        embeddings: (1, L, D), one for each image, where the model's own prompt or prompter is not to choose.
        starts: what the model starts from in place of the enlarged images, one for each, of the results' size.
        """
        if not images:
            return []
        size = size or scaled_size(images[0].shape[0], images[0].shape[1], self.options.scale)
        if self.workers.is_active:
            each = zip(images, tones or repeat(None), embeddings or repeat(None), starts or repeat(None))  # noqa: B905
            pending = [self.begin(image, size, tone, revisable, text, start) for image, tone, text, start in each]
            return [draft.result(place) for place, draft in enumerate(pending)]
        results: list[Draft] = []

        def next_batch(load: Workload) -> list[Draft]:
            part = slice(len(results), len(results) + load.batch)
            tones_of, texts = tones[part] if tones else None, embeddings[part] if embeddings else None
            from_here = starts[part] if starts else None
            return self.draft_batch(images[part], size, tones_of, revisable, texts, load, from_here)

        while len(results) < len(images):
            try:
                results += self.within_memory(next_batch, size)
            except NotFiniteError as error:
                raise NotFiniteError(len(results) + error.index) from error
        return results

    def begin(
        self,
        image: ImageArray,
        size: Size,
        tone: ColorStats | None = None,
        revisable: bool = False,
        embedding: Tensor | None = None,
        start: AnyImage | None = None,
    ) -> Pending:
        """Let a worker make the draft of one image, as `drafts` does; waits while all of them have enough to do."""

        def work(load: Workload) -> Draft:
            tones, texts = None if tone is None else [tone], None if embedding is None else [embedding]
            starts = None if start is None else [start]
            return self.draft_batch([image], size, tones, revisable, texts, load, starts)[0]

        return self.by_worker(work, size)

    def begin_batch(
        self,
        images: Sequence[ImageArray],
        size: Size,
        tones: Sequence[ColorStats] | None = None,
        revisable: bool = False,
        embeddings: Sequence[Tensor] | None = None,
        starts: Sequence[AnyImage] | None = None,
    ) -> Callable[[], list[Draft]]:
        """Let a device make the drafts of one batch, as `drafts` does; return what waits for them.

        Meanwhile the next may begin, so that the device does not wait for the CPU. A CPU begins when it is waited for.
        """
        make = partial(self.drafts, images, size, tones, revisable, embeddings, starts)
        if self.device.type == "cpu" or not images:
            return make

        def work(load: Workload, check: Callable[[Tensor], None]) -> list[Draft]:
            return self.draft_batch(images, size, tones or None, revisable, embeddings, load, starts, check)

        return self.ahead(work, size, make)

    @torch.inference_mode()
    def draft_batch(
        self,
        images: Sequence[ImageArray],
        size: Size,
        tones: Sequence[ColorStats] | None,
        revisable: bool,
        embeddings: Sequence[Tensor] | None,
        load: Workload,
        starts: Sequence[AnyImage] | None = None,
        check: Callable[[Tensor], None] = check_result,
    ) -> list[Draft]:
        """Upscale images by one call of the model, under one workload. check: see `finished`. starts: see `drafts`."""
        sources = self.arrived(starts or images)
        image, network = enlarged(sources, size), self.network(load)
        padded, share = self.padded(image), self.shares_of(images, size)
        embedding = torch.cat(list(embeddings)) if embeddings else self.embedding_for(image)
        latent = network.clean_latent(padded, embedding, share)
        left = self.left_of(self.arrived(images) if starts else sources, size)
        levels = to_levels_quickly(self.finished(latent, padded, size, tones, load, check, left), peak(images[0]))
        drafts = drafts_of(levels, sources)
        if not revisable:
            return drafts
        echo = network.latent_of(self.padded(from_levels(levels)))
        parts = zip(drafts, latent.split(1), echo.split(1), repeat(None) if left is None else left.split(1))  # noqa: B905
        return [replace(draft, latent=own, echo=again, left=part) for draft, own, again, part in parts]

    def arrived(self, images: Sequence[AnyImage]) -> Sequence[ImageArray] | Tensor:
        """Return images where the model is: as they are on a CPU, in a stack on a device."""
        if self.device.type == "cpu":
            return cast(Sequence[ImageArray], images)
        tensors = [image for image in images if isinstance(image, Tensor)]
        return torch.stack(tensors) if tensors else upload(cast(Sequence[ImageArray], images), self.device)

    def revise(self, draft: Draft, requested: AnyValues, guide: AnyValues, tone: ColorStats | None = None) -> AnyValues:
        """Return the model's image if it had come out as `wanted`: decode the latent moved by the difference.

        requested, guide (the enlarged input): (H, W, 3) in the levels of the draft's image, as is the result.
        Raises OutOfMemoryError.
        """
        white, tones = white_of(draft.image), None if tone is None else [tone]
        height, width = draft.image.shape[:2]

        @torch.inference_mode()
        def work(load: Workload) -> Tensor:
            assert draft.latent is not None and draft.echo is not None
            padded = self.padded(values_to_tensor(guide, white))
            moved = self.network(load).latent_of(self.padded(values_to_tensor(requested, white)))
            latent = draft.latent + moved - draft.echo
            return tensor_to_values(self.finished(latent, padded, (height, width), tones, load, left=draft.left), white)

        result = self.within_memory(work, (height, width))
        return result if isinstance(draft.image, Tensor) else result.cpu().numpy()

    def require_latent(self, user: str) -> "Upscaler":  # noqa: ARG002
        """Return a model with a latent, or refuse where there is none. user: what was asked for."""
        return self.for_factor(math.inf)

    def for_factor(self, factor: float) -> "Upscaler":
        """Return the model that an automatic name stands for at this upscale factor, for good; any other as it is."""
        if self.automatic is None:
            return self
        chosen = self.automatic(self.options, factor)
        chosen = copy.copy(self) if chosen.name == self.name else chosen
        chosen.automatic, chosen.progress = None, self.progress
        return chosen

    def network(self, load: Workload | None = None) -> NetworkPass:
        """Return what runs the network under a workload; None is as the options say."""
        return NetworkPass(self.generator, self.options, self.negative, load, self.progress)

    def padded(self, image: Tensor) -> Tensor:
        """Move an image to the model's device and pad it to sides that it can take."""
        return pad_to_multiple(image, LATENT_PX, SMALLEST_IMAGE_PX).to(self.device)

    def finished(
        self,
        latent: Tensor,
        padded: Tensor,
        size: Size,
        tones: Sequence[ColorStats] | None,
        load: Workload | None = None,
        check: Callable[[Tensor], None] = check_result,
        left: Tensor | None = None,
    ) -> Tensor:
        """Decode, crop to the output's size and give the colours of the input. padded: the enlarged input.

        left: see `left_of_model`.
        check: raises NotFiniteError, now or later: one such pixel would spread in the colour fix, and end black.
        """
        result = crop(self.network(load).decoded(latent, padded), *size)
        check(result)
        reference = crop(padded, *size)  # already there: the input is not copied to the device twice
        result = result if left is None else with_less_of_model(result, reference, left)
        return fix_colors(result, reference, self.color_fix, tones, self.options.keep_tones)

    def embedding_for(self, image: Tensor) -> Tensor:
        """Choose the embedding of images.

        image: enlarged, (B, 3, H, W) in [-1, 1]. Returns the embedding of each, (B, L, D), or of all, (1, L, D).
        """
        return self.prompter(image) if self.prompter else self.embedding

    def shares_of(self, images: Sequence[ImageArray], size: Size) -> Tensor | None:
        """Return how much of the model's work each latent position of images as they came gets; see `shares`."""
        return shares(images, size, self.options, SMALLEST_IMAGE_PX)

    def left_of(self, images: Sequence[ImageArray] | Tensor, size: Size) -> Tensor | None:
        """Return how much of the model's result each place of images as they came gets; see `left_of_model`."""
        return left_of_model(images, size) if self.spares_print and not self.generative else None
