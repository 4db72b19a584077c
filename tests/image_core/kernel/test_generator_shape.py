"""The kernel computes a generator of `lite`'s layers in any widths that are multiples of 16, and declines others."""

import shutil
from dataclasses import replace

import numpy as np
import pytest
import torch

from image_core.bundle import EMBEDDED, read_bundle, write_config
from image_core.kernel.binding import Binding
from image_core.kernel.generator import ArrayGenerator
from image_core.kernel.generator_shape import is_generator_covered
from image_core.kernel.usable import load_binding
from image_core.models.write_bundle import write_network
from image_core.step import Conditioning
from image_core.upscalers.by_name import load_upscaler
from train.networks.lite import build_generator
from train.settings.model import LiteShape

SMALL = LiteShape(16, 16, 1, 16, 1, (16, 32), attention=False)


def read_states(generator):
    parts = generator.autoencoder, generator.unet
    return [{name: tensor.numpy() for name, tensor in part.state_dict().items()} for part in parts]


def draw_shape(rng):
    latent, encoder, decoder, *levels = (16 * rng.integers(1, 4, 3 + rng.integers(1, 5))).tolist()
    blocks = rng.integers(4, size=2).tolist()
    skip_px = int(rng.choice([2, 4, 8]))
    return LiteShape(latent, encoder, blocks[0], decoder, blocks[1], tuple(levels), attention=False, skip_px=skip_px)


@pytest.mark.parametrize("seed", range(8))
@torch.no_grad()
def test_what_is_covered_gives_the_result_of_torch(seed):
    rng = np.random.default_rng(seed)
    torch.manual_seed(seed)
    generator = build_generator(draw_shape(rng))
    for parameter in generator.parameters():
        parameter.normal_(std=0.03)
    states = read_states(generator)
    assert is_generator_covered(*states)
    image = rng.uniform(-0.5, 0.5, (*(8 * rng.integers(3, 12, 2)), 3)).astype(np.float32)
    expected = generator(torch.from_numpy(image).permute(2, 0, 1)[None], torch.zeros(1, 1, 1))[0].permute(1, 2, 0)
    on_kernel = ArrayGenerator(*states, generator.alpha_bar, generator.prediction, load_binding(Binding, print))
    latent = on_kernel.restore_latent(on_kernel.encode(image[None]), Conditioning())
    in_strips = on_kernel.autoencoder.decode(latent[0], image, tile_px=16)
    assert np.abs(in_strips - expected.numpy()).max() < 1e-4


@pytest.mark.parametrize(
    "change",
    [{"latent_channels": 24}, {"encoder_width": 40}, {"decoder_width": 8}, {"widths": (16, 40)}, {"attention": True}],
)
def test_other_widths_and_layers_are_not_covered(change):
    assert not is_generator_covered(*read_states(build_generator(replace(SMALL, **change))))


def test_a_missing_added_or_misshapen_tensor_is_not_covered():
    autoencoder, unet = read_states(build_generator(SMALL))
    assert not is_generator_covered({}, {})
    assert not is_generator_covered(autoencoder, unet | {"norm.weight": np.ones(16, np.float32)})
    for name, array in autoencoder.items():
        assert not is_generator_covered({key: value for key, value in autoencoder.items() if key != name}, unet)
        assert not is_generator_covered(autoencoder | {name: array[1:]}, unet)
    for name, array in unet.items():
        assert not is_generator_covered(autoencoder, unet | {name: array[None]})


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("width", [32, 40])
def test_a_bundle_of_another_shape_needs_torch_only_for_an_odd_width(tmp_path, width):
    shutil.copytree(EMBEDDED / "lite", tmp_path / "own")
    generator = build_generator(replace(SMALL, widths=(16, width, 48), skip_px=4))
    write_network(tmp_path / "own", "autoencoder", generator.autoencoder)
    write_network(tmp_path / "own", "unet", generator.unet)
    write_config(tmp_path / "own", read_bundle(EMBEDDED / "lite").config)
    model = load_upscaler(str(tmp_path / "own"), device="cpu")
    assert model.uses_torch == (width == 40)
    assert model([np.zeros((20, 20, 3), np.uint8)])[0].shape == (80, 80, 3)
