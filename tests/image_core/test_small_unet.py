"""The UNet in plain torch against diffusers': the same settings, keys and bits."""

import inspect
import json

import pytest
import torch
from diffusers import UNet2DConditionModel

from image_core.architecture import SMALL_UNET_DEFAULTS, build_small_unet
from image_core.storage.tensors import fill
from image_core.unets.small import is_small
from train.networks.lite import build_unet
from train.settings.model import LiteShape

TINY = {
    "in_channels": 8, "out_channels": 8, "block_out_channels": [16, 32, 48], "down_block_types": ["DownBlock2D"] * 3,
    "up_block_types": ["UpBlock2D"] * 3, "layers_per_block": 2, "norm_num_groups": 8, "attention_head_dim": 4,
    "cross_attention_dim": 12,
}  # fmt: skip


def random_weights(settings):
    torch.manual_seed(0)
    unet = UNet2DConditionModel(**settings)
    for parameter in unet.parameters():
        torch.nn.init.normal_(parameter, std=0.1)
    return settings, unet.state_dict()


CASES = {
    "tiny": lambda: random_weights(TINY),
    "as recipes build it": lambda: random_weights(stored_settings(build_unet(LiteShape()))),
}


def stored_settings(unet):
    return json.loads(json.dumps({key: value for key, value in unet.config.items() if not key.startswith("_")}))


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
@pytest.mark.parametrize("case", CASES)
def test_it_equals_diffusers_bit_for_bit(case, dtype):
    settings, weights = CASES[case]()
    assert is_small(settings)
    theirs, ours = UNet2DConditionModel(**settings), build_small_unet(settings, "here", len(weights))
    theirs.load_state_dict(weights)
    fill(ours, weights, "here")  # every key is in both
    theirs, ours = (unet.to(dtype, memory_format=torch.channels_last).eval() for unet in (theirs, ours))
    for batch, height, width in ((1, 24, 40), (2, 13, 9)):  # the second is odd on every level
        latent = torch.randn(batch, settings["in_channels"], height, width, dtype=dtype)
        text = torch.randn(1, 5, settings["cross_attention_dim"], dtype=dtype).expand(batch, -1, -1)
        with torch.inference_mode():
            assert torch.equal(ours(latent, 280, text).sample, theirs(latent, 280, text).sample)


def test_its_settings_have_the_defaults_of_diffusers():
    theirs = {name: p.default for name, p in inspect.signature(UNet2DConditionModel).parameters.items()}
    for name in ("down_block_types", "up_block_types"):  # always given
        theirs.pop(name)
    ours = {name: value for name, value in SMALL_UNET_DEFAULTS.items() if name in theirs}
    assert ours == {name: theirs[name] for name in ours}
    assert all(theirs[name] in (None, False) for name in theirs.keys() - ours.keys())


@pytest.mark.parametrize(
    "change",
    [
        {"use_linear_projection": True},
        {"down_block_types": ["DownBlock2D", "DownBlock2D", "CrossAttnDownBlock2D"]},
        {"down_block_types": [["DownBlock2D"]]},
        {"dropout": 0.1},
        {"layers_per_block": [1, 2, 1]},
        {"attention_head_dim": [4, 4, 4]},
    ],
)
def test_other_shapes_are_left_to_diffusers(change):
    assert is_small(TINY) and not is_small(TINY | change)
