"""Let a `finetune` run go on that began from the smaller generator which `lite` had up to 0.10.0."""

from collections.abc import Mapping

from torch import Tensor

from image_core.generator import Generator
from train.networks.lite import build_generator
from train.settings.model import LiteShape

FORMER_SHAPE = LiteShape(
    latent_channels=16,
    encoder_width=32,
    encoder_blocks=0,
    decoder_width=32,
    decoder_blocks=2,
    widths=(32, 64),
    skip_px=2,
)


def fit_generator(generator: Generator, stored: Mapping[str, Tensor]) -> Generator:
    """Return a generator that takes a run's weights: its start's, or else an untrained one of the former shape."""
    name = "autoencoder.from_latent.weight"
    if stored[f"generator.{name}"].shape == generator.get_parameter(name).shape:
        return generator
    return build_generator(FORMER_SHAPE, cascade=True)
