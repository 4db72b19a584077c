"""Build AdcSR and read its weights, from a bundle or from the two published files.

It is OSEDiff distilled into a pruned UNet and a half-width decoder, without encoder, prompt or timestep.
Chen et al., "Adversarial Diffusion Compression for Real-World Image Super-Resolution".
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import torch
from diffusers import UNet2DConditionModel
from diffusers.models.attention import BasicTransformerBlock
from diffusers.models.autoencoders.vae import Decoder
from safetensors.torch import save_file
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.bundle import WITHOUT_DIFFUSION, Bundle, BundleConfig, new_bundle, write_config
from image_core.device.attention import bound_attention
from image_core.errors import CheckpointError
from image_core.generator import dtype_of
from image_core.kinds import DISTILLED
from image_core.models.published import ADCSR
from image_core.models.write_bundle import describe_files
from image_core.networks.architecture import MAX_WIDTH, built
from image_core.networks.unet_folding import remove_timestep
from image_core.storage.json_file import read_object
from image_core.storage.json_rules import check, list_of, whole
from image_core.storage.tensors import TensorFile, fill, plain_tensors, read_torch

LEVELS = 4
HEAD_WIDTH = 48
GROUPS = 32
PRUNED_GROUPS = 24
"""Of a group norm whose pruned width does not divide by `GROUPS`."""

FIRST_FLOAT32_BLOCK = 2
"""Of the decoder: from here on, the activations of the published weights are reported to exceed float16's range."""

NETWORK_PREFIXES = {"module.body.1.": "unet.", "module.body.2.": "decoder.mid_block."}
DECODER_PREFIXES = {name: name for name in ("decoder.up_blocks.", "decoder.conv_norm_out.", "decoder.conv_out.")}
"""The decoder's file has a mid block of the right shape too, but the trained one is in the network's file."""


@dataclass(frozen=True)
class AdcSRConfig:
    """Hold the widths of each level, from the finest to the coarsest. Raises CheckpointError."""

    unet_widths: tuple[int, ...] = (240, 480, 960, 960)
    decoder_widths: tuple[int, ...] = (64, 128, 256, 256)

    def __post_init__(self) -> None:
        for widths, unit in ((self.unet_widths, HEAD_WIDTH), (self.decoder_widths, GROUPS)):
            if any(width < unit or width % unit for width in widths):
                raise CheckpointError(f"AdcSR cannot have the widths {widths}: expected multiples of {unit}")


class AdcSR(nn.Module):
    """Upscale (B, 3, h, w) in [-1, 1] by 4; h and w are multiples of 16. The result is float32, and not clamped."""

    def __init__(self, config: AdcSRConfig) -> None:
        super().__init__()
        self.config = config
        self.unet = build_pruned_unet(config)
        self.decoder = Decoder(up_block_types=LEVELS * ("UpDecoderBlock2D",), block_out_channels=config.decoder_widths)
        del self.decoder.conv_in  # the UNet writes the decoder's features, not a latent
        bound_attention(self.decoder)
        for module in self.modules():
            if isinstance(module, nn.SiLU):
                module.inplace = True  # each follows a norm, whose output nothing else reads

    def forward(self, image: Tensor) -> Tensor:
        decoder = self.decoder
        blocks = F.pixel_unshuffle(image.to(dtype_of(self.unet)), 2).contiguous(memory_format=torch.channels_last)
        features = self.unet(blocks, timestep=None, encoder_hidden_states=None).sample
        for block in (decoder.mid_block, *decoder.up_blocks):
            features = block(features.to(dtype_of(block)))
        return decoder.conv_out(decoder.conv_act(decoder.conv_norm_out(features)))

    def set_precision(self, dtype: torch.dtype) -> None:
        """Cast the weights, except those of the layers that overflow in half precision."""
        self.to(dtype)
        for layer in self.list_float32_layers():
            layer.float()

    def list_float32_layers(self) -> list[nn.Module]:
        decoder = self.decoder
        return [*decoder.up_blocks[FIRST_FLOAT32_BLOCK:], decoder.conv_norm_out, decoder.conv_out]

    def allow_tensor_cores(self) -> None:
        """Let the layers that stay in float32 multiply in TF32, which has its range and the mantissa of float16."""
        for part in self.list_float32_layers():
            for layer in part.modules():
                if type(layer) is nn.Conv2d:
                    layer.__class__ = TF32Convolution


class TF32Convolution(nn.Conv2d):
    """Allow TF32 for this layer alone. torch's public switch would change the networks in other threads too."""

    def forward(self, features: Tensor) -> Tensor:
        cudnn = torch.backends.cudnn
        return torch.ops.aten._convolution(
            features, self.weight, self.bias, self.stride, self.padding, self.dilation,
            transposed=False, output_padding=self.output_padding, groups=self.groups,
            benchmark=cudnn.benchmark, deterministic=cudnn.deterministic, cudnn_enabled=cudnn.enabled, allow_tf32=True,
        )  # fmt: skip


def build_pruned_unet(config: AdcSRConfig) -> Any:
    """Return the UNet of Stable Diffusion 2.1 at other widths, without its timestep and cross-attention."""
    unet = UNet2DConditionModel(
        in_channels=12,
        out_channels=config.decoder_widths[-1],
        block_out_channels=config.unet_widths,
        attention_head_dim=tuple(width // HEAD_WIDTH for width in config.unet_widths),  # in fact the number of heads
        norm_num_groups=PRUNED_GROUPS,
        use_linear_projection=True,
    )
    remove_timestep(unet)
    for module in list(unet.modules()):
        if isinstance(module, BasicTransformerBlock):
            module.attn2 = module.norm2 = None
        elif isinstance(module, nn.GroupNorm) and module.num_channels % GROUPS == 0:
            module.num_groups = GROUPS
    return unet


def infer_config(shapes: Mapping[str, Sequence[int]]) -> AdcSRConfig:
    """Read the widths from the shapes of `AdcSR`'s tensors. Raises CheckpointError."""

    def read_width(block: str) -> int:
        key = f"{block}.resnets.0.conv1.weight"
        if not shapes.get(key):
            raise CheckpointError(f"AdcSR's weights lack the tensor {key}; download them again")
        return shapes[key][0]

    return AdcSRConfig(
        unet_widths=tuple(read_width(f"unet.down_blocks.{level}") for level in range(LEVELS)),
        decoder_widths=tuple(read_width(f"decoder.up_blocks.{level}") for level in reversed(range(LEVELS))),
    )


def load_adcsr(bundle: Bundle, device: torch.device | str = "cpu", dtype: torch.dtype = torch.float32) -> AdcSR:
    """Read the network of a verified bundle, ready for inference. Raises CheckpointError."""
    path = bundle.file("model.json")
    settings = read_object(path, "settings")
    rules = dict.fromkeys(("unet_widths", "decoder_widths"), list_of(whole(1, MAX_WIDTH), LEVELS, LEVELS))
    check(settings, rules, str(path), needed=tuple(rules))
    with torch.device("meta"):
        network = AdcSR(AdcSRConfig(**{name: tuple(settings[name]) for name in rules}))
    weights = TensorFile(bundle.file("model.safetensors"))
    fill(network, weights, str(weights.path), dtype, device=device, channels_last=True)
    network.set_precision(dtype)
    return network.requires_grad_(False).eval()


def is_network(content: Mapping[str, Any]) -> bool:
    return "module.body.1.conv_in.weight" in content


def is_decoder(content: Mapping[str, Any]) -> bool:
    state = content.get("state_dict")
    return isinstance(state, Mapping) and "decoder.up_blocks.0.resnets.0.conv1.weight" in state


def read_decoder(path: Path) -> dict[str, Tensor]:
    """Return the tensors of `halfDecoder.ckpt` that the model uses. Raises CheckpointError."""
    content = read_torch(path)
    if not is_decoder(content):
        raise CheckpointError(f"{path}: holds no decoder; is this AdcSR's halfDecoder.ckpt?")
    return _rename_tensors(content["state_dict"], DECODER_PREFIXES, path)


def make_bundle(weights: Path, decoder: Path, out: Path, *, half: bool = False) -> Bundle:
    """Write the bundle `out`. half: store float16. Raises CheckpointError or OutputError."""
    with new_bundle(out) as part:
        network = _read_network(weights, decoder, torch.float16 if half else torch.float32)
        (part / "model.json").write_text(json.dumps(asdict(network.config), indent=1) + "\n", encoding="utf-8")
        save_file({key: value.contiguous() for key, value in network.state_dict().items()}, part / "model.safetensors")
        config = BundleConfig(
            name=out.name,
            kind=DISTILLED,
            autoencoder="none",
            color_fix="adain",
            scale=4.0,
            licence=ADCSR.licence,
            card=ADCSR.card | describe_files({"weights": weights, "decoder": decoder}),
            **WITHOUT_DIFFUSION,
        )
        config = write_config(part, config)
    return Bundle(out, config)


def _read_network(weights: Path, decoder: Path, dtype: torch.dtype) -> AdcSR:
    tensors = _rename_tensors(read_torch(weights), NETWORK_PREFIXES, weights) | read_decoder(decoder)
    config = infer_config({key: tuple(tensor.shape) for key, tensor in tensors.items()})
    where = f"{weights} and {decoder}"
    network: AdcSR = built(AdcSR, {"config": config}, where)
    fill(network, tensors, where, dtype, strict=False)  # most tensors are stored under a second name too
    return network


def _rename_tensors(state: Mapping[str, Any], prefixes: Mapping[str, str], path: Path) -> dict[str, Tensor]:
    """Return the tensors that have one of the prefixes, each with its replacement."""
    return {
        new + key.removeprefix(old): tensor
        for key, tensor in plain_tensors(state, str(path)).items()
        for old, new in prefixes.items()
        if key.startswith(old)
    }
