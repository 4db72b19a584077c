"""Upscale with SeedVR2: encode a clip, take one step from noise, and decode it, with one network on the device."""

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from functools import partial

import numpy as np
import torch
from torch import Tensor, nn

from image_core.bundle import verify_bundle
from image_core.device.free_memory import free_bytes
from image_core.device.memory import Size, Workload
from image_core.device.offload import place_weights
from image_core.device.precision import check_result
from image_core.device.tiling import run_tiled
from image_core.engines.interface import LoadSpec, open_engine
from image_core.errors import NotFiniteError
from image_core.images import LATENT_PX, Values
from image_core.models.identity import weights_digest
from image_core.models.seedvr2 import count_weight_bytes, load_seedvr2
from image_core.seedvr2.autoencoder import FRAMES_PER_LATENT, LATENT_CHANNELS, LATENT_SCALE
from image_core.seedvr2.step import SeedVR2Step
from image_core.step import Conditioning
from image_core.upscalers.clips import Clip, ClipUpscaler
from image_core.upscalers.seedvr2_planner import BLACK_ROWS, SeedVR2Planner, pad_size

RESIDENT_SHARE = 1 / 3
"""The weights stay on a GPU if they take at most so much of its free memory. Otherwise they wait in RAM."""

ENCODING = (0.0, 0.12)
DENOISING = (0.12, 0.72)
DECODING = (0.72, 1.0)
"""Where the parts of an image's work begin and end in its progress."""


class SeedVR2Upscaler(ClipUpscaler):
    """Raises CheckpointError or OutOfMemoryError."""

    def __init__(self, spec: LoadSpec) -> None:
        bundle = spec.bundle
        self.dtype: torch.dtype = getattr(torch, spec.dtype)
        verify_bundle(bundle)
        is_resident = count_weight_bytes(bundle) <= RESIDENT_SHARE * free_bytes(spec.device)
        self.model = load_seedvr2(bundle, spec.device if is_resident else "cpu")
        widths = self.model.transformer.config.width, self.model.autoencoder.widths[0]
        planner = SeedVR2Planner(spec.device, *widths, self.dtype.itemsize)
        super().__init__(spec.options, planner, bundle.config.name, spec.identity(weights_digest(bundle)), spec.report)
        self.default_color_fix = bundle.config.color_fix
        self.runtime = open_engine(spec, self.workers.threads_of_call)

    @torch.inference_mode()
    def restore_clip(self, clip: Clip, workload: Workload) -> Values:
        latent = self.encode(read_frames(clip), workload)
        return self.denoise(latent, draw_noise(latent.shape, clip.first)).numpy()

    @torch.inference_mode()
    def decode_latents(self, latents: Values, size: Size, workload: Workload) -> Values:
        frames = self.decode(torch.from_numpy(latents), workload)
        return frames[..., : size[0], : size[1]].permute(0, 2, 3, 1).numpy()

    def encode(self, frames: Tensor, workload: Workload) -> Tensor:
        """Return the latent of (4n + 1, 3, H, W). It is the posterior's mean, where the makers draw from it."""
        encoder = self.model.autoencoder.encoder
        moments = self.run_autoencoder(encoder, encoder.encode_slices, frames, (LATENT_PX, 1), workload, ENCODING)
        return moments[:, :LATENT_CHANNELS] * LATENT_SCALE

    def decode(self, latent: Tensor, workload: Workload) -> Tensor:
        decoder = self.model.autoencoder.decoder
        scaled = latent / LATENT_SCALE
        return self.run_autoencoder(decoder, decoder.decode_slices, scaled, (1, LATENT_PX), workload, DECODING)

    def denoise(self, latent: Tensor, noise: Tensor) -> Tensor:
        transformer = self.model.transformer
        numbers = {block: number for number, block in enumerate(transformer.blocks)}

        def place(dtype: torch.dtype, module: nn.Module) -> AbstractContextManager[None]:
            if module in numbers:
                self.show_progress(DENOISING, numbers[module] / len(numbers))
            return place_weights(module, self.device, dtype)

        def take_step(dtype: torch.dtype) -> Tensor:
            step = SeedVR2Step(partial(transformer, place=partial(place, dtype)), noise.to(self.device))
            return step.restore_latent(latent.to(self.device), Conditioning(self.model.text.to(self.device))).cpu()

        return self.compute_finite("transformer", take_step)

    def run_autoencoder(
        self,
        network: nn.Module,
        run_slices: Callable[[Tensor], Iterable[Tensor]],
        values: Tensor,
        cell_px: tuple[int, int],
        workload: Workload,
        span: tuple[float, float],
    ) -> Tensor:
        """Pass the whole clip through one tile after another, and stitch in RAM. cell_px: of input and output."""
        done = 0.0

        def note_tiles(share: float) -> None:
            nonlocal done
            done = share

        def run_tile(tile: Tensor, dtype: torch.dtype) -> Tensor:
            results = []
            with place_weights(network, self.device, dtype):
                for result in run_slices(tile):
                    results.append(result.cpu())
                    self.show_progress(span, done)
            return torch.cat(results).float()

        def run_finite(tile: Tensor) -> Tensor:
            return self.compute_finite("autoencoder", partial(run_tile, tile))

        overlap = self.options.tile_overlap_px // LATENT_PX
        side = workload.tile_px // LATENT_PX if workload.tile_px else max(values.shape[2:]) // cell_px[0]
        inputs = [(values, cell_px[0])]
        return run_tiled(run_finite, inputs, cell_px[1], max(side, 2 * overlap), overlap, note_tiles, even=True)

    def compute_finite(self, name: str, compute: Callable[[torch.dtype], Tensor]) -> Tensor:
        """Compute in the chosen precision, and again in float32 after an overflow. Raises NotFiniteError."""
        try:
            check_result(result := compute(self.dtype))
        except NotFiniteError:
            if self.dtype == torch.float32:
                raise
            self.scheduler.report_once(f"half precision overflowed: the {name} computes such clips again in float32")
            check_result(result := compute(torch.float32))
        return result

    def show_progress(self, span: tuple[float, float], share: float) -> None:
        self.progress(span[0] + (span[1] - span[0]) * share)


def read_frames(clip: Clip) -> Tensor:
    """Return the upsampled and padded frames, (N, 3, H, W). The makers crop to multiples of 16 instead."""
    height, width = pad_size(clip.size)
    frames = np.full((len(clip.frames), height, width, 3), -1, np.float32)
    padding = (0, height - BLACK_ROWS - clip.size[0]), (0, width - clip.size[1]), (0, 0)
    for number, frame in enumerate(frames):
        frame[:-BLACK_ROWS] = np.pad(clip.upsample(number), padding, "reflect")
    return torch.from_numpy(frames).permute(0, 3, 1, 2)


def draw_noise(shape: tuple[int, ...], first: int) -> Tensor:
    """Return noise that depends only on the frames' numbers: where clips overlap, they start from the same."""
    seeds = range(first, first + shape[0] * FRAMES_PER_LATENT, FRAMES_PER_LATENT)
    return torch.from_numpy(np.stack([np.random.default_rng(s).standard_normal(shape[1:], np.float32) for s in seeds]))


load = SeedVR2Upscaler
