"""Give the functions of another runtime, such as Vulkan, the interface of the embedded model's networks."""

from collections.abc import Callable

from torch import Tensor, nn

from image_core.unets.conv import Predicted


class ExternalAutoencoder(nn.Module):
    """Encode and decode as `LiteAutoencoder` does."""

    decoder_sees_image = encodes_noisy = True

    def __init__(self, encode: Callable[..., Tensor], decode: Callable[..., Tensor]) -> None:
        super().__init__()
        self.encode, self.decode = encode, decode


class ExternalUNet(nn.Module):
    """Predict noise as a UNet does, at the one timestep that its graph was written for."""

    def __init__(self, denoise: Callable[..., Tensor], config: object, timestep: int) -> None:
        super().__init__()
        self.denoise, self.config, self.timestep = denoise, config, timestep

    def forward(self, latent: Tensor, timestep: int, text: Tensor) -> Predicted:
        assert timestep == self.timestep
        return Predicted(self.denoise(latent, text))
