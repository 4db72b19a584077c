"""Compute the generator of `lite` on a GPU, with the interface of the kernel's, which is its fallback."""

import copy
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from image_core.engines.vulkan.bundled import pack_latent
from image_core.engines.vulkan.fallback import GpuNetwork
from image_core.images import LATENT_PX
from image_core.kernel.binding import Floats
from image_core.kernel.generator import ArrayAutoencoder, ArrayGenerator


class GeneratorNetworks(NamedTuple):
    encoder: GpuNetwork
    unet: GpuNetwork
    decoder: GpuNetwork


class GpuAutoencoder:
    """Encode and decode arrays, (H, W, C)."""

    def __init__(self, networks: GeneratorNetworks, on_cpu: ArrayAutoencoder) -> None:
        self.networks = networks
        self.on_cpu = on_cpu
        self.margin = 1 + -(-on_cpu.margin // on_cpu.growth)  # in rows of the latent

    def encode(self, image: Floats) -> Floats:
        return run_on_image(self.networks.encoder, self.on_cpu.encode, image)

    def decode(self, latent: Floats, image: Floats, tile_px: int | None, progress: Callable[[float], None]) -> Floats:
        """Decode in strips of about as many pixels as a tile has."""
        rows = len(latent)
        step = rows if tile_px is None else max(self.margin, tile_px**2 // (LATENT_PX * image.shape[1]))
        result = np.empty(image.shape, np.float32)
        for top in range(0, rows, step):
            first = max(0, top - self.margin)
            end = top + step + self.margin
            strip = self.decode_strip(latent[first:end], image[LATENT_PX * first : LATENT_PX * end])
            result[LATENT_PX * top :][: LATENT_PX * step] = strip[LATENT_PX * (top - first) :][: LATENT_PX * step]
            progress(min(1.0, (top + step) / rows))
        return result

    def decode_strip(self, latent: Floats, image: Floats) -> Floats:
        planes = pack_latent(to_planes(latent), to_planes(image))
        result = self.networks.decoder.run(planes, lambda: to_planes(self.on_cpu.decode(latent, image)), clamp=True)
        return result.transpose(1, 2, 0)


def move_generator(on_cpu: ArrayGenerator, networks: GeneratorNetworks) -> ArrayGenerator:
    """Return a generator that computes the same on the GPU."""
    moved = copy.copy(on_cpu)
    vars(moved)["autoencoder"] = GpuAutoencoder(networks, on_cpu.autoencoder)
    vars(moved)["unet"] = lambda latent: run_on_image(networks.unet, on_cpu.unet, latent)
    return moved


def run_on_image(network: GpuNetwork, on_cpu: Callable[[Floats], Floats], image: Floats, clamp: bool = False) -> Floats:
    """Run a network from (H, W, C) to the like."""
    result = network.run([to_planes(image)], lambda: to_planes(on_cpu(image)), clamp=clamp)
    return np.ascontiguousarray(result.transpose(1, 2, 0))


def to_planes(image: Floats) -> Floats:
    return image.transpose(2, 0, 1)
