"""Compute a generator of torch modules on a GPU: for other shapes than that of `lite`, and options that need torch."""

from collections.abc import Callable
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from image_core.engines.vulkan.attention_unet import UNetWriter, is_plain_unet
from image_core.engines.vulkan.bundled import State, pack_latent, write_conv_unet, write_decoder, write_encoder
from image_core.engines.vulkan.fallback import GpuNetwork
from image_core.engines.vulkan.graph import GraphWriter
from image_core.generator import Generator
from image_core.kernel.binding import Floats
from image_core.unets.conv import ConvUNet, Predicted

Loader = Callable[[GraphWriter], GpuNetwork]


class ExternalAutoencoder(nn.Module):
    """Encode and decode as a `LiteAutoencoder`, which is the fallback."""

    decoder_sees_image = encodes_noisy = True

    def __init__(self, on_cpu: Any, load: Loader) -> None:
        super().__init__()
        self.on_cpu = on_cpu
        self.encoder = load(write_encoder(read_state(on_cpu)))
        self.decoder = load(write_decoder(read_state(on_cpu)))

    def encode(self, images: Tensor) -> Tensor:
        def encode_one(image: Floats) -> Floats:
            return self.encoder.run([image], lambda: call_on_arrays(self.on_cpu.encode, image))

        return map_batch(encode_one, images)

    def decode(self, latents: Tensor, images: Tensor) -> Tensor:
        def decode_one(latent: Floats, image: Floats) -> Floats:
            planes = pack_latent(latent, image)
            return self.decoder.run(planes, lambda: call_on_arrays(self.on_cpu.decode, latent, image), clamp=True)

        return map_batch(decode_one, latents, images)


class ExternalUNet(nn.Module):
    """Predict noise as a UNet, which is the fallback, at the one timestep that its graph is written for."""

    def __init__(self, on_cpu: Any, timestep: int, load: Loader) -> None:
        super().__init__()
        self.on_cpu = on_cpu
        self.config = on_cpu.config
        self.timestep = timestep
        self.reads_text = not isinstance(on_cpu, ConvUNet)
        if self.reads_text:
            graph = UNetWriter()
            graph.unet(on_cpu, timestep)
            self.network = load(graph)
        else:
            self.network = load(write_conv_unet(read_state(on_cpu)))

    def forward(self, latent: Tensor, timestep: int, text: Tensor) -> Predicted:
        assert timestep == self.timestep
        return Predicted(map_batch(self.predict_one, latent, text))

    def predict_one(self, latent: Floats, text: Floats) -> Floats:
        read = text if self.reads_text else None
        return self.network.run([latent], lambda: call_on_arrays(self.predict_on_cpu, latent, text), read)

    def predict_on_cpu(self, latent: Tensor, text: Tensor) -> Tensor:
        return self.on_cpu(latent, self.timestep, text).sample


def move_modules(generator: Generator, load: Loader) -> Generator:
    """Return a generator that computes the same on the GPU. A light UNet, or one of another shape, stays on the CPU."""
    unet = generator.unet
    if isinstance(unet, ConvUNet) or is_plain_unet(unet):
        unet = ExternalUNet(unet, generator.timestep, load)
    autoencoder = ExternalAutoencoder(generator.autoencoder, load)
    return Generator(autoencoder, unet, generator.alpha_bar, generator.timestep, generator.prediction)


def read_state(module: nn.Module) -> State:
    return {key: value.numpy() for key, value in module.state_dict().items()}


def map_batch(function: Callable[..., Floats], *batches: Tensor) -> Tensor:
    arrays = [batch.float().contiguous().numpy() for batch in batches]
    return torch.from_numpy(np.stack([function(*items) for items in zip(*arrays, strict=True)]))


def call_on_arrays(function: Callable[..., Tensor], *arrays: Floats) -> Floats:
    return function(*(torch.from_numpy(array)[None] for array in arrays))[0].numpy()
