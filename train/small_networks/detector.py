"""Train a detector from pages whose cells are labelled."""

import argparse
from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np
import torch
from safetensors.torch import save
from torch import Tensor
from torch.nn import functional as F

from image_core.images import Values
from image_core.networks.local_strength.detectors import Detector
from train.networks.detector import DetectorNetwork
from train.small_networks.print_pages import EITHER, YES, Bytes

BATCH, LEARNING_RATE = 16, 6e-3

View = Callable[[Tensor, Tensor, int], tuple[Tensor, Tensor]]
"""From a batch of pages in [-1, 1], their labels and the number of a step to the network's features and labels."""


def read_arguments(words: Sequence[str] | None, about: str, sought: str, pages: int, steps: int) -> argparse.Namespace:
    """Read the command line of a detector. sought: the name of its second path. pages, steps: the defaults."""
    parser = argparse.ArgumentParser(description=about, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("images", sought, "out"):
        parser.add_argument(name, type=Path)
    parser.add_argument("--pages", type=int, default=pages)
    parser.add_argument("--steps", type=int, default=steps)
    arguments = parser.parse_args(words)
    if min(arguments.pages, arguments.steps) < 1:
        parser.error("--pages and --steps must be 1 or more")
    return arguments


def extract_batch(extract: Callable[[Values], Values], pages: Tensor) -> Tensor:
    """Return the features of each page as the product computes them, (B, planes, H, W)."""
    return torch.from_numpy(np.stack([extract(page) for page in pages.contiguous().numpy()])).permute(0, 3, 1, 2)


def learn(pages: Sequence[tuple[Bytes, Bytes]], view: View, detector: Detector, steps: int) -> bytes:
    """Return the file of the weights."""
    images, labels = (torch.from_numpy(np.stack(each)) for each in zip(*pages, strict=True))
    torch.manual_seed(0)
    network = DetectorNetwork(detector).to(memory_format=torch.channels_last)
    optimizer = torch.optim.AdamW(network.parameters(), LEARNING_RATE)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, LEARNING_RATE, steps)
    for step in range(steps):
        drawn = torch.randint(len(images), (BATCH,))
        seen, label = view(images[drawn] / 127.5 - 1, labels[drawn], step)
        optimizer.zero_grad()
        F.binary_cross_entropy_with_logits(network(seen)[:, 0], (label == YES).float(), label != EITHER).backward()
        torch.nn.utils.clip_grad_norm_(network.parameters(), 0.5)
        optimizer.step()
        schedule.step()
    return save({name: weight.half().contiguous() for name, weight in network.state_dict().items()})
