"""Define SeedVR2's transformer: blocks of windowed attention over video tokens and a fixed text.

Windows of one block are independent, so a block updates the video window by window, in place. Tokens, norms and angles
are float32 whatever the weights are. The attribute names are those of the published weights.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.networks.seedvr2.autoencoder import LATENT_CHANNELS
from image_core.networks.seedvr2.windows import compute_rotations, list_windows, rotate

PATCH = 2
HEAD_WIDTH = 128
TEXT_WIDTH = 5120
TIMESTEP = 1000
TIME_FREQUENCIES = 128
INPUT_CHANNELS = 2 * LATENT_CHANNELS + 1
EPSILON = 1e-5
PARTS = ("attn", "mlp")
MODULATIONS = ("shift", "scale", "gate")

Place = Callable[[nn.Module], AbstractContextManager[object]]
"""Returns a context in which a module's weights are where it computes."""


@dataclass(frozen=True)
class TransformerConfig:
    """separate_blocks: so many blocks at the start have their own weights for the text."""

    width: int = 2560
    mlp_width: int = 6912
    blocks: int = 32
    separate_blocks: int = 10


class Linear(nn.Linear):
    def forward(self, tokens: Tensor) -> Tensor:
        return super().forward(tokens.to(self.weight.dtype))


class Norm(nn.RMSNorm):
    def forward(self, tokens: Tensor) -> Tensor:
        return normalize(tokens) * self.weight


def normalize(tokens: Tensor) -> Tensor:
    return F.rms_norm(tokens.float(), tokens.shape[-1:], eps=EPSILON)


class Streams(nn.ModuleDict):
    """Hold a layer for the video, "vid", and one for the text, "txt", or one that they share."""

    def __init__(self, build: Callable[[], nn.Module], is_shared: bool) -> None:
        super().__init__({name: build() for name in (["all"] if is_shared else ["vid", "txt"])})

    def __getitem__(self, stream: str) -> Any:
        return super().__getitem__("all" if "all" in self else stream)


class Modulation(nn.ParameterDict):
    """Hold what a block adds to the timestep's shifts, scales and gates, which are (width, part, modulation)."""

    def __init__(self, width: int) -> None:
        super().__init__({f"{part}_{name}": torch.zeros(width) for part in PARTS for name in MODULATIONS})

    def combine(self, time: Tensor, part: str, name: str) -> Tensor:
        return time[:, PARTS.index(part), MODULATIONS.index(name)] + self[f"{part}_{name}"]

    def modulate(self, tokens: Tensor, time: Tensor, part: str) -> Tensor:
        return normalize(tokens) * self.combine(time, part, "scale") + self.combine(time, part, "shift")


class MLP(nn.Module):
    def __init__(self, config: TransformerConfig) -> None:
        super().__init__()
        self.proj_in_gate = Linear(config.width, config.mlp_width, bias=False)
        self.proj_in = Linear(config.width, config.mlp_width, bias=False)
        self.proj_out = Linear(config.mlp_width, config.width, bias=False)

    def forward(self, tokens: Tensor) -> Tensor:
        return self.proj_out(F.silu(self.proj_in_gate(tokens)) * self.proj_in(tokens))


class Attention(nn.Module):
    def __init__(self, width: int, is_shared: bool) -> None:
        super().__init__()
        self.proj_qkv = Streams(lambda: Linear(width, 3 * width, bias=False), is_shared)
        self.proj_out = Streams(lambda: Linear(width, width), is_shared)
        self.norm_q = Streams(lambda: Norm(HEAD_WIDTH), is_shared)
        self.norm_k = Streams(lambda: Norm(HEAD_WIDTH), is_shared)

    def project(self, stream: str, tokens: Tensor) -> list[Tensor]:
        """Return queries, keys and values, (heads, tokens, 128) each."""
        query, key, value = self.proj_qkv[stream](tokens).unflatten(1, (3, -1, HEAD_WIDTH)).permute(1, 2, 0, 3)
        return [self.norm_q[stream](query), self.norm_k[stream](key), value]

    def forward(self, video: list[Tensor], text: list[Tensor], rotations: Tensor) -> Tensor:
        """Let the projections of a window and of the text attend jointly. Returns (tokens, width), the text last."""
        query, key, value = (torch.cat(pair, 1)[None] for pair in zip(video, text, strict=True))
        query, key = (rotate(heads, rotations).to(value.dtype) for heads in (query, key))
        return F.scaled_dot_product_attention(query, key, value)[0].transpose(0, 1).flatten(1)


class Block(nn.Module):
    def __init__(self, config: TransformerConfig, number: int) -> None:
        super().__init__()
        is_shared = number >= config.separate_blocks
        self.is_shifted = number % 2 == 1
        self.is_last = number == config.blocks - 1
        self.attn = Attention(config.width, is_shared)
        self.mlp = Streams(lambda: MLP(config), is_shared)
        self.ada = Streams(lambda: Modulation(config.width), is_shared)

    def forward(self, video: Tensor, text: Tensor, time: Tensor) -> Tensor:
        """Update the video's tokens, (frames, rows, columns, width), in place. Returns the text's."""
        text_input = normalize(text) if self.is_last else self.ada["txt"].modulate(text, time, "attn")
        text_heads = self.attn.project("txt", text_input)
        text_sum = torch.zeros_like(text)
        windows = list_windows(video.shape[:3], self.is_shifted)  # type: ignore[arg-type]
        for window in windows:
            part = video[window]
            tokens = part.flatten(0, 2)
            heads = self.attn.project("vid", self.ada["vid"].modulate(tokens, time, "attn"))
            attended = self.attn(heads, text_heads, compute_rotations(part.shape[:3], len(text), video.device))
            part.copy_(self.add_results("vid", tokens, attended[: len(tokens)], time).view(part.shape))
            text_sum += attended[len(tokens) :]
        return self.add_results("txt", text, text_sum / len(windows), time)

    def add_results(self, stream: str, tokens: Tensor, attended: Tensor, time: Tensor) -> Tensor:
        """Add the result of the attention, then that of the MLP."""
        modulation = self.ada[stream]
        tokens = tokens + modulation.combine(time, "attn", "gate") * self.attn.proj_out[stream](attended)
        change = self.mlp[stream](modulation.modulate(tokens, time, "mlp"))
        return tokens + modulation.combine(time, "mlp", "gate") * change


class TimeEmbedding(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.proj_in = Linear(2 * TIME_FREQUENCIES, width)
        self.proj_hid = Linear(width, width)
        self.proj_out = Linear(width, width * len(PARTS) * len(MODULATIONS))

    def forward(self) -> Tensor:
        angles = TIMESTEP * 10000 ** (-torch.arange(TIME_FREQUENCIES) / TIME_FREQUENCIES)
        features = torch.cat([angles.sin(), angles.cos()]).to(self.proj_in.weight.device)
        features = self.proj_out(F.silu(self.proj_hid(F.silu(self.proj_in(features)))))
        return features.float().view(-1, len(PARTS), len(MODULATIONS))


class Transformer(nn.Module):
    """Predict the velocity of the one step."""

    def __init__(self, config: TransformerConfig) -> None:
        super().__init__()
        self.config = config
        width = config.width
        self.vid_in = nn.ModuleDict({"proj": Linear(PATCH**2 * INPUT_CHANNELS, width)})
        self.txt_in = Linear(TEXT_WIDTH, width)
        self.emb_in = TimeEmbedding(width)
        self.blocks = nn.ModuleList(Block(config, number) for number in range(config.blocks))
        self.vid_out_norm = Norm(width)
        self.vid_out_ada = nn.ParameterDict({name: torch.zeros(width) for name in ("out_shift", "out_scale")})
        self.vid_out = nn.ModuleDict({"proj": Linear(width, PATCH**2 * LATENT_CHANNELS)})

    def forward(self, latents: Tensor, text: Tensor, place: Place = nullcontext) -> Tensor:
        """Map (frames, 33, h, w), with even h and w, and a text (tokens, 5120) to (frames, 16, h, w) in float32."""
        with place(self.vid_in), place(self.txt_in), place(self.emb_in):
            video = self.embed_patches(latents)
            text = self.txt_in(text).float()
            time = self.emb_in()
        for block in self.blocks:
            with place(block):
                text = block(video, text, time)
        with place(self.vid_out_norm), place(self.vid_out_ada), place(self.vid_out):
            shift = time[:, 0, 0] + self.vid_out_ada["out_shift"]
            scale = time[:, 0, 1] + self.vid_out_ada["out_scale"]
            patches = torch.stack([self.vid_out["proj"](self.vid_out_norm(frame) * scale + shift) for frame in video])
        patches = patches.float().unflatten(3, (PATCH, PATCH, LATENT_CHANNELS))
        return torch.einsum("tyxabc->tcyaxb", patches).reshape(len(latents), LATENT_CHANNELS, *latents.shape[2:])

    def embed_patches(self, latents: Tensor) -> Tensor:
        patches = latents.unflatten(3, (-1, PATCH)).unflatten(2, (-1, PATCH))
        patches = torch.einsum("tcyaxb->tyxabc", patches).flatten(3)
        video = patches.new_empty(*patches.shape[:3], self.config.width, dtype=torch.float32)
        for tokens, frame in zip(video, patches, strict=True):  # all at once would hold a second copy
            tokens.copy_(self.vid_in["proj"](frame))
        return video
