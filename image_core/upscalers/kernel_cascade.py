"""Run `lite` on the kernel. Only what works on its latent, such as `--temporal latent`, imports torch."""

import copy
from functools import cache, partial
from typing import Any, cast

import numpy as np

from image_core.backends.kernel.binding import Binding, Floats
from image_core.backends.kernel.detectors import faces_in, text_in
from image_core.backends.kernel.generator import ArrayAutoencoder, ArrayUNet
from image_core.backends.kernel.resampling import stretched
from image_core.backends.kernel.usable import shared_binding
from image_core.backends.tuned import read_tuned
from image_core.bundle import EMBEDDED, Bundle
from image_core.compact.upscaler import CompactUpscaler
from image_core.device.installation import require_torch
from image_core.device.memory import Planner
from image_core.images import LATENT_PX, LEAST_SCALE, MIN_IMAGE_PX, ImageArray, factor_between, luma_of, peak
from image_core.local_strength.settings import LEFT_ON_FACES, LEFT_ON_PRINT
from image_core.options import UpscaleOptions, diffusion_settings
from image_core.plane_fixes import block_means, degradation
from image_core.storage.arrays import read_float_arrays
from image_core.upscalers.arrays import check_finite, fix_colors, pull_back, quantized, upsampled
from image_core.upscalers.interface import Batch, LoadSpec, Prediction, Request, Size, Upscaler
from image_core.upscalers.two_stages import TwoStages

BYTES_PER_PIXEL = 600
"""As on tensors, with which it shares its planner."""


class KernelCascade(TwoStages):
    """Do as `RestoringCascade`, on arrays."""

    can_skip_unet = protects_detail = True
    uses_torch = False

    def __init__(
        self, spec: LoadSpec, binding: Binding, autoencoder: dict[str, Floats], unet: dict[str, Floats]
    ) -> None:
        self.spec, self.compact, config = spec, CompactUpscaler(spec), spec.bundle.config
        super().__init__(spec.options, Planner("cpu", BYTES_PER_PIXEL), config.name, self.compact.identity, spec.report)
        self.estimator, self.kernel = self.compact.estimator, self.compact.kernel
        self.default_color_fix = config.color_fix
        binding = binding.with_threads(self.workers.threads_of_call)
        self.autoencoder, self.unet = ArrayAutoencoder(autoencoder, binding), ArrayUNet(unet, binding)
        self.load_on_tensors = cache(partial(load_on_tensors, spec))
        if tuned := read_tuned(spec.options.fast):
            self.planner.most_workers = tuned.workers

    def on_tensors(self) -> Upscaler:
        other = copy.copy(self.load_on_tensors())
        vars(other).update(vars(self))
        self.workers.set_threads()  # torch may not have been imported when this thread began
        return other

    generator = property(lambda self: self.on_tensors().generator)
    embedding = property(lambda self: self.on_tensors().embedding)

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        return super().with_options(options) if is_supported(options) else self.on_tensors().with_options(options)

    def forward(self, batch: Batch) -> list[Prediction]:
        if batch.requests[0].keep_latent or not batch.requests[0].decode:
            return self.on_tensors().forward(batch)
        return [Prediction(quantized(self.upscaled(request, batch), batch.white)) for request in batch.requests]

    def upscaled(self, request: Request, batch: Batch) -> Floats:
        image, size, options = request.image, batch.size, self.options
        start = upsampled(self.start_image(image, size) if request.start is None else cast(Any, request.start), size)
        whole = padded(start)
        latent = self.clean_latent(whole, image, size)
        result = self.autoencoder.decode(latent, whole, batch.workload.tile_px, self.progress)[: size[0], : size[1]]
        check_finite(result)
        if (share := self.share_at(factor_between(image.shape, size))) < 1:
            pull_back(result, start, np.broadcast_to(np.float32(1 - share), size))
        protected, is_fixed = self.protected(image, size), self.color_fix != "none" or options.keep_tones
        plain: Any = image if request.start is None else request.plain  # the first stage redraws small text too
        reference = upsampled(plain, size) if plain is not None and (protected.any() or is_fixed) else start
        if protected.any():
            pull_back(result, reference, stretched(protected, size))
        if is_fixed:
            fix_colors(result, reference, self.color_fix, options.keep_tones, request.color_stats)
        return result

    def clean_latent(self, start: Floats, source: ImageArray, size: Size) -> Floats:
        """Encode, and take the one step."""
        latent, alpha_bar, options = self.autoencoder.encode(start), self.spec.bundle.config.alpha_bar, self.options
        if options.runs_unet:
            noise = self.unet(latent) * np.float32(options.strength * (1 - alpha_bar) ** 0.5)
            if options.adaptive:
                local = stretched(degradation(luma_of(source) * np.float32(255 / peak(source))), size)
                noise *= block_means(padded(local), LATENT_PX)[..., None]
            latent -= noise
        return latent / np.float32(alpha_bar**0.5)

    def protected(self, image: ImageArray, size: Size) -> Floats:
        """Return the weight of the reference on small text and small faces."""
        if not self.protects_detail or min(size[0] / len(image), size[1] / image.shape[1]) < LEAST_SCALE:
            return np.zeros((1, 1), np.float32)
        return np.maximum((1 - LEFT_ON_PRINT) * text_in(image), (1 - LEFT_ON_FACES) * faces_in(image))


def padded(image: Floats) -> Floats:
    below, right = (max(-side % LATENT_PX, MIN_IMAGE_PX - side) for side in image.shape[:2])
    return np.pad(image, ((0, below), (0, right), (0, 0))[: image.ndim], "edge") if below or right else image


def is_supported(options: UpscaleOptions) -> bool:
    return diffusion_settings(options) in ([], ["--fast"])


def network_like_lite(bundle: Bundle, name: str) -> dict[str, Floats] | None:
    """Read a network if it has the architecture of the bundled one."""
    own, known = (read_float_arrays(folder / f"{name}.safetensors") for folder in (bundle.path, EMBEDDED / "lite"))
    shapes = [{key: array.shape for key, array in (state or {}).items()} for state in (own, known)]
    has_adapters = any(file.startswith("lora.") for file in bundle.config.files)
    return own if shapes[0] == shapes[1] and not has_adapters else None


def load_on_tensors(spec: LoadSpec) -> Upscaler:
    require_torch(f"the model {spec.bundle.config.name} with these options", "leave it out")
    from image_core.upscalers import load_one_step

    return load_one_step.load(spec)


def load(spec: LoadSpec) -> Upscaler:
    """Load a cascade. Raises CheckpointError, or ModelNotFoundError for one that needs torch where it is missing."""
    if spec.engine == "kernel" and spec.bundle.restoration and is_supported(spec.options):
        autoencoder, unet = (network_like_lite(spec.bundle, name) for name in ("autoencoder", "unet"))
        if autoencoder and unet and (binding := shared_binding()):
            return KernelCascade(spec, binding, autoencoder, unet)
    return load_on_tensors(spec)
