"""Upscale with SeedVR2: encode a clip, take one step from noise, and decode it, with one network on the device."""

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import cast

import numpy as np
import torch
from humanize import naturalsize
from torch import Tensor, nn

from image_core.bundle import verify_bundle
from image_core.device.free_memory import free_ram
from image_core.device.memory import Size, Workload, attempt, empty_cache
from image_core.device.offload import WeightStore
from image_core.device.tiling import Tiling, run_tiled
from image_core.device.transfer import check_result
from image_core.engines.interface import LoadSpec, open_engine
from image_core.errors import NotFiniteError, OutOfMemoryError
from image_core.images import LATENT_PX, Values
from image_core.models.identity import weights_digest
from image_core.models.importers.seedvr2 import SeedVR2, open_seedvr2
from image_core.networks.seedvr2.autoencoder import FRAMES_PER_LATENT, LATENT_CHANNELS, LATENT_SCALE
from image_core.networks.seedvr2.step import SeedVR2Step
from image_core.step import Conditioning
from image_core.upscalers.clips import Clip, ClipUpscaler
from image_core.upscalers.seedvr2_planner import BLACK_ROWS, SeedVR2Planner, pad_size

LEAST_RAM_PARTS = 4
"""The RAM that must be free, in multiples of the largest part: as it is read, and again in float32."""

ENCODING = (0.0, 0.12)
DENOISING = (0.12, 0.72)
DECODING = (0.72, 1.0)
"""Where the parts of an image's work begin and end in its progress."""


class SeedVR2Upscaler(ClipUpscaler):
    """Raises CheckpointError or OutOfMemoryError."""

    def __init__(self, spec: LoadSpec) -> None:
        bundle = spec.bundle
        verify_bundle(bundle)
        self.model = open_seedvr2(bundle)
        check_ram(self.model, bundle.config.name)
        self.weights = WeightStore(self.model.parts, spec.device)
        transformer, autoencoder = (getattr(torch, name) for name in (spec.dtype, spec.autoencoder_dtype))
        self.dtypes: dict[str, torch.dtype] = {"transformer": transformer, "autoencoder": autoencoder}
        self.overflowed = set()
        widths = self.model.transformer.config.width, self.model.autoencoder.widths[0]
        planner = SeedVR2Planner(spec.device, *widths, (transformer.itemsize, autoencoder.itemsize))
        super().__init__(spec.options, planner, bundle.config.name, spec.identity(weights_digest(bundle)), spec.report)
        self.default_color_fix = bundle.config.color_fix
        self.runtime = open_engine(spec, self.workers.threads_of_call)

    @property
    def copying_s(self) -> float:
        return self.weights.copying_s

    @torch.inference_mode()
    def restore_clip(self, clip: Clip, workload: Workload) -> Values:
        def restore() -> Tensor:
            latent = self.encode(read_frames(clip), workload)
            return self.denoise(latent, draw_noise(latent.shape, clip.first))

        return self.run_beside_weights(restore, clip.size, workload).numpy()

    @torch.inference_mode()
    def decode_latents(self, latents: Values, size: Size, workload: Workload) -> Values:
        frames = self.run_beside_weights(partial(self.decode, torch.from_numpy(latents), workload), size, workload)
        return frames[..., : size[0], : size[1]].permute(0, 2, 3, 1).numpy()

    def run_beside_weights(self, work: Callable[[], Tensor], size: Size, workload: Workload) -> Tensor:
        """Keep weights in the memory that the work leaves. In a shortage they go first, which changes no result."""

        def arrange_and_work() -> Tensor:
            planner = cast(SeedVR2Planner, self.planner)
            self.weights.arrange(planner.find_room_for_weights(size, workload, self.options))
            return work()

        if not self.weights.is_released:
            result, _ = attempt(arrange_and_work)
            if result is not None:
                return result
            self.weights.release()
            empty_cache(self.device_type)
            self.report("out of memory: the weights are read from the disk for each clip from now on")
        return work()

    def encode(self, frames: Tensor, workload: Workload) -> Tensor:
        """Return the latent of (4n + 1, 3, H, W). It is the posterior's mean, where the makers draw from it."""
        encoder = self.model.autoencoder.encoder
        tile_px = workload.encoder_px
        moments = self.run_autoencoder(encoder, encoder.encode_slices, frames, (LATENT_PX, 1), tile_px, ENCODING)
        return moments[:, :LATENT_CHANNELS] * LATENT_SCALE

    def decode(self, latent: Tensor, workload: Workload) -> Tensor:
        decoder = self.model.autoencoder.decoder
        scaled = latent / LATENT_SCALE
        return self.run_autoencoder(decoder, decoder.decode_slices, scaled, (1, LATENT_PX), workload.tile_px, DECODING)

    def denoise(self, latent: Tensor, noise: Tensor) -> Tensor:
        transformer = self.model.transformer
        numbers = {block: number for number, block in enumerate(transformer.blocks)}

        def place(dtype: torch.dtype, module: nn.Module) -> AbstractContextManager[None]:
            if module in numbers:
                self.show_progress(DENOISING, numbers[module] / len(numbers))
            return self.weights.place(module, dtype)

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
        tile_px: int | None,
        span: tuple[float, float],
    ) -> Tensor:
        """Pass the whole clip through one tile after another, and stitch in RAM. cell_px: of input and output."""
        overlap = self.options.tile_overlap_px // LATENT_PX
        rows, columns = (side_px // cell_px[0] for side_px in values.shape[2:])
        side = max(tile_px // LATENT_PX if tile_px else max(rows, columns), 2 * overlap)
        tiles = len(Tiling(rows, columns, side, overlap, even=True).boxes)
        is_encoder = network is self.model.autoencoder.encoder
        slices = len(values) // FRAMES_PER_LATENT + 1 if is_encoder else len(values)
        done = 0.0

        def note_tiles(share: float) -> None:
            nonlocal done
            done = share

        def run_tile(tile: Tensor, dtype: torch.dtype) -> Tensor:
            results = []
            with self.weights.place(network, dtype):
                for result in run_slices(tile):
                    results.append(result.cpu())
                    self.show_progress(span, done + len(results) / slices / tiles)
            return torch.cat(results).float()

        def run_finite(tile: Tensor) -> Tensor:
            return self.compute_finite("autoencoder", partial(run_tile, tile))

        inputs = [(values, cell_px[0])]
        return run_tiled(run_finite, inputs, cell_px[1], side, overlap, note_tiles, even=True)

    def compute_finite(self, name: str, compute: Callable[[torch.dtype], Tensor]) -> Tensor:
        """Compute in a network's precision, and from its first overflow on in float32. Raises NotFiniteError."""
        if name not in self.overflowed and self.dtypes[name] != torch.float32:
            with suppress(NotFiniteError):
                check_result(result := compute(self.dtypes[name]))
                return result
            self.overflowed.add(name)
            self.report(f"half precision overflowed: the {name} continues in float32")
        check_result(result := compute(torch.float32))
        return result

    def show_progress(self, span: tuple[float, float], share: float) -> None:
        self.progress(span[0] + (span[1] - span[0]) * share)


def check_ram(model: SeedVR2, name: str) -> None:
    """Raise OutOfMemoryError if not even one part fits, or the system would end the process without a message."""
    needed = LEAST_RAM_PARTS * max(part.bytes for part in model.parts)
    if needed > (free := free_ram()):
        raise OutOfMemoryError(
            f"not enough memory for the model {name}: it needs at least {naturalsize(needed)} of RAM, and "
            f"{naturalsize(free)} are free; close other programs, or use --model best"
        )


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
