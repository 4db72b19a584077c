"""Tell whether weights are those of a generator that `ArrayGenerator` computes. Needs no torch."""

from collections.abc import Mapping
from itertools import count, pairwise, takewhile

from image_core.images import LATENT_PX
from image_core.kernel.binding import CHANNELS, Floats

State = Mapping[str, Floats]

Layers = dict[str, tuple[int, int, int]]
"""The output channels, input channels and side of each convolution, by its name."""

CELL_SIDES = {3 * side**2: side for side in (2, 4, 8)}
"""The side of the decoder's cells, by the channels of its last layer."""


def is_generator_covered(autoencoder: State, unet: State) -> bool:
    """Return whether these are the layers of `LiteAutoencoder` and `ConvUNet`, with widths that the kernel takes."""
    latent = count_outputs(autoencoder, "projection")
    encoder = count_outputs(autoencoder, "encoder.0")
    decoder = count_outputs(autoencoder, "from_image")
    cell_px = CELL_SIDES.get(count_outputs(autoencoder, "to_patch"))
    levels = [count_outputs(unet, f"{name}.conv1") for name in list_blocks(unet, "down")]
    widths = latent, encoder, decoder, *levels
    if cell_px is None or not levels or any(width == 0 or width % CHANNELS for width in widths):
        return False
    layers = list_encoder_layers(autoencoder, latent, encoder)
    layers |= list_decoder_layers(autoencoder, latent, decoder, cell_px)
    return has_layers(autoencoder, layers) and has_layers(unet, list_unet_layers(latent, levels))


def list_encoder_layers(state: State, latent: int, width: int) -> Layers:
    blocks = list_blocks(state, "encoder", first=1)
    layers = {
        "projection": (latent, 3 * LATENT_PX**2, 1),
        "encoder.0": (width, 3 * LATENT_PX**2, 1),
        f"encoder.{len(blocks) + 1}": (latent, width, 1),
    }
    return layers | list_block_layers(blocks, width)


def list_decoder_layers(state: State, latent: int, width: int, cell_px: int) -> Layers:
    layers = {
        "from_latent": (width * (LATENT_PX // cell_px) ** 2, latent, 3),
        "from_image": (width, 3 * cell_px**2, 3),
        "to_patch": (3 * cell_px**2, width, 3),
    }
    return layers | list_block_layers(list_blocks(state, "decoder"), width)


def list_unet_layers(latent: int, widths: list[int]) -> Layers:
    layers = {"conv_in": (widths[0], latent, 3), "conv_out": (latent, widths[0], 3)}
    for level, width in enumerate(widths):
        layers |= list_block_layers([f"down.{level}", f"up.{level}"], width)
    for level, (fine, coarse) in enumerate(pairwise(widths)):
        layers[f"halve.{level}"] = coarse, fine, 3
        layers[f"narrow.{level}"] = fine, coarse, 1
    return layers


def list_block_layers(blocks: list[str], width: int) -> Layers:
    return {f"{block}.{conv}": (width, width, 3) for block in blocks for conv in ("conv1", "conv2")}


def list_blocks(state: State, sequence: str, first: int = 0) -> list[str]:
    """Return the names of the consecutive residual blocks of a sequence."""
    names = (f"{sequence}.{number}" for number in count(first))
    return list(takewhile(lambda name: f"{name}.conv1.bias" in state, names))


def count_outputs(state: State, layer: str) -> int:
    """Return the output channels of a layer; 0 if it is missing."""
    bias = state.get(f"{layer}.bias")
    return 0 if bias is None else bias.size


def has_layers(state: State, layers: Layers) -> bool:
    """Return whether a state has these convolutions and nothing else."""
    expected: dict[str, tuple[int, ...]] = {}
    for name, (outputs, inputs, side) in layers.items():
        expected[f"{name}.weight"] = outputs, inputs, side, side
        expected[f"{name}.bias"] = (outputs,)
    return {name: array.shape for name, array in state.items()} == expected
