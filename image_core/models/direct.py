"""Upscale with a network that enlarges by itself, at a scale of its own, as most models of others do.

It sees images as they came. What it makes is resized to what was asked for; all else is as with every upscaler.
"""

import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import LATENT_PX
from image_core.backends.bicubic import enlarged
from image_core.backends.kernel.engine import replace_layers
from image_core.backends.kernel.usable import usable_library
from image_core.bundle import Bundle
from image_core.color import ColorStats, fix_colors
from image_core.device.attempts import Attempts
from image_core.device.memory import SMALLEST_TILE_PX, Planner, Size, Workload
from image_core.device.precision import check_result
from image_core.device.tiling import even_tile, run_tiled
from image_core.device.workers import THREADS
from image_core.drafts import AnyImage, Draft, drafts_of
from image_core.errors import CheckpointError
from image_core.generator import dtype_of
from image_core.images import ImageArray, crop, from_levels, peak, to_levels, to_tensor
from image_core.models.community import read_network
from image_core.options import Engine, UpscaleOptions, diffusion_settings
from image_core.upscaler import Upscaler

if TYPE_CHECKING:
    from spandrel import ImageModelDescriptor

BYTES_PER_PIXEL = {"convolutions": 850, "attention": 3000}
"""Peak memory for each pixel that a network makes, in float32: of ESRGAN, and of HAT, which takes most."""

PROBE_PX, PROBE_TOLERANCE = 64, 1e-3


class OwnPixels(Planner):
    """Plan by the pixels that the network makes: they may be many more than those of the output.

    So there are tiles always, and an image that fits in memory is one of them.
    one_at_a_time: all cores share one image, so that their number does not decide the tiles.
    """

    def __init__(self, device: torch.device, bytes_per_pixel: int, one_at_a_time: bool = False) -> None:
        super().__init__(device, bytes_per_pixel)
        self.one_at_a_time = one_at_a_time

    def plan(
        self,
        size: Size,
        options: UpscaleOptions,
        passes: int = 1,
        report: Callable[[str], None] = lambda _: None,
        workers: int = 1,
    ) -> Workload:
        """Return the workload as every planner does; its tiles count the network's own pixels."""
        load = super().plan(size, options, passes, report, workers)
        if load.tile_px is not None:
            return load
        at_once = THREADS.cores() if self.device.type == "cpu" and not self.one_at_a_time else 1
        side = int((self.room_bytes / self.bytes_per_pixel / at_once) ** 0.5) // LATENT_PX * LATENT_PX
        return replace(load, tile_px=max(SMALLEST_TILE_PX, side))

    def lower(self, size: Size, failed: Workload) -> Workload:
        """Return what to try after a shortage, and keep to it for this size."""
        lighter = super().lower(size, failed)
        self.fix(size, lighter)
        return lighter


class DirectUpscaler(Upscaler):
    """Upscale with a network that enlarges by itself. It has no latent, and reads no text.

    name: what messages call it. bytes_per_pixel: peak memory for each pixel that the network makes.
    """

    does_without_unet = False

    def __init__(
        self,
        network: "ImageModelDescriptor[nn.Module]",
        options: UpscaleOptions,
        *,
        device: torch.device,
        name: str,
        identity: str,
        bytes_per_pixel: int,
        report: Callable[[str], None] = lambda _: None,
    ) -> None:
        Attempts.__init__(self, device, options, bytes_per_pixel, report)
        self.planner = OwnPixels(self.device, bytes_per_pixel)
        self.descriptor, self.name = network, name
        self.identity = self.former_identity = identity
        self.color_fix = "none" if options.color_fix == "auto" else options.color_fix
        self.progress = lambda _: None

    @property
    def parts(self) -> Sequence[tuple[str, object]]:
        """Return the network."""
        return (("model", self.descriptor.model),)

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        """Return the same model under other options. Raises CheckpointError for those that it does not have."""
        if self.automatic and diffusion_settings(options):
            return self.automatic(options, math.inf)
        check_settings(options, self.name)
        return super().with_options(options)

    def require_latent(self, user: str) -> Upscaler:
        """Return the one-step model if this one was chosen automatically. Raises CheckpointError otherwise."""
        if self.automatic:
            return self.for_factor(math.inf)
        raise CheckpointError(f"{user} needs a model with a latent, which {self.name} has not; use --model lite")

    @torch.inference_mode()
    def draft_batch(
        self,
        images: Sequence[ImageArray],
        size: Size,
        tones: Sequence[ColorStats] | None,
        revisable: bool,
        embeddings: Sequence[Tensor] | None,  # noqa: ARG002 - nothing reads them
        load: Workload,
        starts: Sequence[AnyImage] | None = None,
        check: Callable[[Tensor], None] = check_result,
    ) -> list[Draft]:
        """Upscale images, one at a time, under one workload. tones, check: see `Upscaler.finished`."""
        assert not revisable and not starts, "see require_latent"
        sources = self.arrived(images)
        small = from_levels(sources) if isinstance(sources, Tensor) else to_tensor(sources)
        result = resized(torch.cat([self.in_tiles(image, load) for image in small.split(1)]), size)
        share = self.shares_of(images, size)
        if share is None and self.color_fix == "none" and not self.options.keep_tones:
            reference = result
        else:
            reference = enlarged(sources, size)
        if share is not None:
            local = F.interpolate(share.to(self.device), scale_factor=LATENT_PX, mode="bilinear")
            result = torch.lerp(reference, result, crop(local, *size))
        check(result)
        result = fix_colors(result, reference, self.color_fix, tones, self.options.keep_tones)
        return drafts_of(to_levels(result, peak(images[0])), sources)

    def in_tiles(self, image: Tensor, load: Workload) -> Tensor:
        """Enlarge one image by the network's own scale, in no more tiles than the workload asks for."""
        scale = self.descriptor.scale
        overlap = max(1, self.options.tile_overlap_px // scale)
        most = max(2 * overlap, (load.tile_px or SMALLEST_TILE_PX) // scale)
        tile = even_tile(image.shape[-2:], most, overlap)
        return run_tiled(self.whole, [(image, 1)], scale, max(tile, 2 * overlap), overlap, self.progress)

    def whole(self, image: Tensor) -> Tensor:
        """Enlarge one image, (1, 3, H, W) in [-1, 1]. Returns float32."""
        # contiguous: not every architecture is written for images with their channels last in memory
        values = (image / 2 + 0.5).to(dtype_of(self.descriptor.model)).contiguous()
        return self.descriptor(values).float() * 2 - 1


def resized(images: Tensor, size: Size) -> Tensor:
    """Resize (B, 3, H, W) to `size`, by the filter that images are enlarged with everywhere."""
    if images.shape[-2:] == size:
        return images
    return F.interpolate(images, size, mode="bicubic", antialias=True).clamp(-1, 1)


def check_settings(options: UpscaleOptions, name: str) -> None:
    """Refuse settings that steer what such a network has not. Raises CheckpointError."""
    for word in diffusion_settings(options):
        raise CheckpointError(f"{name} is not a diffusion model and has nothing that {word} steers; leave it out")


def load_direct(
    bundle: Bundle,
    options: UpscaleOptions,
    device: torch.device,
    dtype: torch.dtype,
    autoencoder_dtype: torch.dtype,
    report: Callable[[str], None],
    engine: Engine,
) -> DirectUpscaler:
    """Read a model of one file, ready to run. Raises CheckpointError."""
    name, (file, digest) = bundle.config.name, *bundle.config.files.items()
    if autoencoder_dtype != dtype:
        raise CheckpointError(f"{name} has no autoencoder to compute in another precision; leave out --precision mixed")
    network = read_network(bundle.path / file)
    if dtype == torch.float16 and not network.supports_half:
        raise CheckpointError(f"{name} ({network.architecture.name}) does not work in fp16; leave out --precision")
    attends = any(isinstance(layer, nn.Linear) for layer in network.model.modules())
    kernel = Upscaler.kernel
    if engine == "kernel":
        network, kernel = _with_kernel(network, bundle, report)
    network.model.to(device, dtype)
    upscaler = DirectUpscaler(
        network,
        options,
        device=device,
        name=name,
        identity=f"{name} {digest[:16]} {str(dtype).removeprefix('torch.')}",
        bytes_per_pixel=BYTES_PER_PIXEL["attention" if attends else "convolutions"] * dtype.itemsize // 4,
        report=report,
    )
    upscaler.kernel = kernel
    return upscaler


def _with_kernel(
    network: "ImageModelDescriptor[nn.Module]", bundle: Bundle, report: Callable[[str], None]
) -> tuple["ImageModelDescriptor[nn.Module]", str]:
    """Put the kernel in the place of the layers that it covers, if the network then computes the same."""
    library = usable_library(report)
    if library is None:
        return network, Upscaler.kernel
    image = torch.linspace(0, 1, 3 * PROBE_PX**2).view(1, 3, PROBE_PX, PROBE_PX)
    expected = network(image)
    replace_layers(network.model, library)
    # an architecture may reach into its layers for their weights
    with suppress(AttributeError, RuntimeError, TypeError):
        if torch.allclose(network(image), expected, atol=PROBE_TOLERANCE):
            return network, library.version
    report(f"{bundle.config.name} is written so that the kernel cannot stand for its layers: torch computes")
    return read_network(bundle.path / next(iter(bundle.config.files))), Upscaler.kernel
