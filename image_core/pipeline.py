"""Offer the one-step models with the habits of a diffusers pipeline."""

import hashlib
import os
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from importlib import import_module
from itertools import groupby
from pathlib import Path
from typing import Any, Literal, NamedTuple, Self, TypedDict, Unpack, cast, overload

import numpy as np
import torch
from numpy.typing import NDArray
from PIL import Image
from torch import Tensor

from image_core.arrays.color import grey_as
from image_core.bundle import Bundle, verify_bundle
from image_core.device.choice import choose_device_name
from image_core.device.transfer import download_images, upload_images
from image_core.errors import CheckpointError
from image_core.images import ImageArray, scaled_size
from image_core.models.catalogue import find_model
from image_core.models.identity import weights_digest
from image_core.models.save_generator import save_generator
from image_core.options.upscale import ColorFix, UpscaleOptions
from image_core.pipeline_images import OutputType, check_generator, check_output_type, convert_inputs, convert_outputs
from image_core.prompts.embedding import Prompts
from image_core.step import Conditioning
from image_core.upscalers.interface import Request, Upscaler
from image_core.upscalers.load import load_bundle
from image_core.upscalers.restored import RestoredUpscaler, find_one_step

DTYPES = (torch.float32, torch.float16, torch.bfloat16)


type Prompt = str | Sequence[str] | None
type Generators = torch.Generator | Sequence[torch.Generator] | None


class CallSettings(TypedDict, total=False):
    """Name, for type checkers, the arguments of a call that do not change the type of its result."""

    scale: float | None
    strength: float
    fidelity: float
    negative_prompt: str | None
    guidance_scale: float
    color_fix: ColorFix
    generator: Generators


class OSEDiffPipelineOutput[Images](NamedTuple):
    """Hold the results: a list of PIL images, an array (B, H, W, 3), or a tensor (B, 3, H, W); floats are 0 to 1.

    For `output_type="latent"`, the tensor is what `generator.decode` takes, (B, C, H / 8, W / 8).
    """

    images: Images


class OSEDiffPipeline:
    """Upscale images with a one-step model. Create one with `from_pretrained`.

    generator: the encoder, the UNet and the decoder that a call runs on the result of `upsample`. Gradients pass
        through it, and changes to its weights take effect.
    unet, vae: its parts, where it has them.
    """

    def __init__(self, bundle: Bundle, dtype: torch.dtype = torch.float32) -> None:
        load_module = getattr(import_module(bundle.kind.module), "load_module", None)
        if load_module is None:
            raise CheckpointError(
                f"{bundle.config.name} has no one-step generator; use lite or sd21, or osediff_video.load_upscaler"
            )
        verify_bundle(bundle)
        self.bundle = bundle
        self.device = torch.device("cpu")
        self.dtype = check_dtype(dtype)
        self._generator = load_module(bundle, self.device, dtype).requires_grad_(True)

    @classmethod
    def from_pretrained(
        cls, name: str | os.PathLike[str], *, dtype: torch.dtype = torch.float32, torch_dtype: torch.dtype | None = None
    ) -> Self:
        """Load an installed model or a bundle's folder, on the CPU. torch_dtype: another name for `dtype`.

        Raises ModelNotFoundError, which names the command that downloads the model, or CheckpointError.
        """
        return cls(find_model(os.fspath(name)), torch_dtype or dtype)

    @property
    def generator(self) -> Any:
        return self._generator

    @property
    def unet(self) -> Any:
        return self.generator.unet

    @property
    def vae(self) -> Any:
        if not self.bundle.kind.is_diffusion:
            raise AttributeError(f"{self.bundle.config.name} has no VAE, only generator.decoder")
        return getattr(self.generator.autoencoder, "vae", self.generator.autoencoder)

    def save_pretrained(self, folder: str | os.PathLike[str]) -> None:
        """Write the model with its present weights, for `from_pretrained` and `--model`. LoRA stays merged.

        An earlier save of the same model is replaced. Raises OutputError for any other folder that is not empty.
        """
        saved = save_generator(self.generator, self.bundle, Path(folder))
        if saved.path.resolve() == self.bundle.path.resolve():
            self.bundle = saved

    def __getstate__(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if name != "upscaler"}

    def to(self, device: torch.device | str | torch.dtype | None = None, dtype: torch.dtype | None = None) -> Self:
        """Move or cast the model in place. Layers that need float32 keep it. Raises ModelNotFoundError."""
        if isinstance(device, torch.dtype):
            return self.to(dtype=device)
        vars(self).pop("upscaler", None)
        if dtype is not None:
            self.dtype = check_dtype(dtype)
            self.generator.set_precision(dtype)
        if device is not None:
            self.device = torch.device(choose_device_name(str(device)))
            self.generator.to(self.device)
        return self

    @cached_property
    def upscaler(self) -> Upscaler:
        """Return the upscaler around `generator`, with tiling, prompts and colour fix."""
        options = UpscaleOptions(self.bundle.config.scale)
        return load_bundle(self.bundle, options, device=self.device, dtype=self.dtype, module=self.generator)

    def make_upscaler(self) -> Upscaler:
        """Return `upscaler` under the identity of the present weights, so that no job resumes with other ones."""
        upscaler = self.upscaler.with_options(self.upscaler.options)
        upscaler.identity = upscaler.identity.replace(weights_digest(self.bundle), sum_weights(self.generator))
        return upscaler

    def encode_prompt(self, prompt: str | None = None) -> Tensor:
        """Return the embedding for `generator`, (1, L, D). None is the model's own prompt. Raises CheckpointError."""
        if not self.bundle.kind.is_diffusion:
            raise CheckpointError(f"{self.bundle.config.name} takes no prompt; call its generator with the image alone")
        return Prompts(self.bundle, self.device, self.dtype)(prompt)

    def upsample(self, image: Any, scale: float | None = None) -> Tensor:
        """Return what a call gives to `generator`: (B, 3, H, W) from -1 to 1, padded to multiples of 8.

        That is the bicubic upsampling of the images; with `lite`, of their restoration, which has no gradients.
        The arguments are those of a call. Raises as a call does.
        """
        images = convert_inputs(image)
        check_output_type("latent", images)
        upscaler = self.upscaler.with_options(UpscaleOptions(self.bundle.config.scale if scale is None else scale))
        model = find_one_step(upscaler, "upsample")
        height, width = images[0].shape[:2]
        size = scaled_size(height, width, upscaler.options.scale)
        requests = [Request(source) for source in images]
        if isinstance(upscaler, RestoredUpscaler):
            requests = [upscaler.restore(request, size)[1] for request in requests]
        return upload_images([model.preprocess_request(request, size).padded for request in requests], self.device)

    @torch.no_grad()
    def predict_latent(self, image: ImageArray, options: UpscaleOptions) -> Tensor:
        """Return the clean latent of one image, computed without tiles."""
        model = find_one_step(self.upscaler.with_options(options), 'output_type="latent"')
        upsampled = self.upsample(image, options.scale)
        embedding = model.choose_embedding([], download_images(upsampled))
        strength = options.base_strength
        conditioning = Conditioning(embedding, strength, model.negative, options.guidance, options.fidelity)
        return cast(Tensor, self.generator.restore_latent(self.generator.encode(upsampled), conditioning))

    @overload
    def __call__(
        self, image: Any, prompt: Prompt = ..., *, output_type: Literal["pil"] = ..., **settings: Unpack[CallSettings]
    ) -> OSEDiffPipelineOutput[list[Image.Image]]: ...
    @overload
    def __call__(
        self, image: Any, prompt: Prompt = ..., *, output_type: Literal["np"], **settings: Unpack[CallSettings]
    ) -> OSEDiffPipelineOutput[NDArray[np.float32]]: ...
    @overload
    def __call__(
        self,
        image: Any,
        prompt: Prompt = ...,
        *,
        output_type: Literal["pt", "latent"],
        **settings: Unpack[CallSettings],
    ) -> OSEDiffPipelineOutput[Tensor]: ...
    def __call__(
        self,
        image: Any,
        prompt: Prompt = None,
        *,
        scale: float | None = None,
        strength: float = 1.0,
        fidelity: float = 1.0,
        negative_prompt: str | None = None,
        guidance_scale: float = 1.0,
        color_fix: ColorFix = "auto",
        output_type: OutputType = "pil",
        generator: Generators = None,
    ) -> OSEDiffPipelineOutput[Any]:
        """Upscale images, without gradients.

        image: a PIL image, an array (H, W, 3) or a tensor (3, H, W), or a batch or list of them. Floats are 0 to 1.
        prompt: one for all images, or one for each. It replaces the tags of a model with a tagger.
        scale: None is the model's own factor.
        output_type: "pil", "np", "pt" or "latent".
        generator: as in diffusers. The step draws no noise, so every seed gives the same result.

        The other arguments are those of `UpscaleOptions`. Raises TypeError or ValueError for a wrong argument,
        CheckpointError for one that the model lacks.
        """
        images = convert_inputs(image)
        check_output_type(output_type, images)
        check_generator(generator)
        prompts = [prompt] * len(images) if prompt is None or isinstance(prompt, str) else list(prompt)
        if len(prompts) != len(images):
            raise ValueError(f"got {len(prompts)} prompts for {len(images)} images; expected one, or one for each")
        options = UpscaleOptions(
            self.bundle.config.scale if scale is None else scale,
            strength=strength,
            fidelity=fidelity,
            negative_prompt=negative_prompt,
            guidance=guidance_scale,
            color_fix=color_fix,
        )
        pairs = zip(prompts, images, strict=True)
        if output_type == "latent":
            latents = [self.predict_latent(source, replace(options, prompt=text)) for text, source in pairs]
            return OSEDiffPipelineOutput(torch.cat(latents))
        results: list[ImageArray] = []
        for (text, *_), batch in groupby(pairs, lambda pair: (pair[0], pair[1].shape, pair[1].dtype)):
            requests = [Request(source, deep=output_type != "pil") for _, source in batch]
            upscaler = self.upscaler.with_options(replace(options, prompt=text))
            results += [prediction.download().image for prediction in upscaler.predict(requests)]
        return OSEDiffPipelineOutput(convert_outputs(list(map(grey_as, images, results)), output_type, self.device))


def sum_weights(module: torch.nn.Module) -> str:
    """Return a hash of the sums of the weights' bits, which are exact and need no download."""
    bits = (weight.detach().view(getattr(torch, f"int{8 * weight.itemsize}")) for weight in module.parameters())
    sums = torch.stack([one.sum(dtype=torch.int64) for one in bits])
    return hashlib.sha256(str(sums.tolist()).encode()).hexdigest()[:16]


def check_dtype(dtype: torch.dtype) -> torch.dtype:
    if dtype not in DTYPES:
        raise ValueError(f"dtype must be one of {', '.join(map(str, DTYPES))}, got {dtype!r}")
    return dtype
