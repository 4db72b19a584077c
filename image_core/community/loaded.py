"""Describe a community network that is ready to run. Needs no torch."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from image_core.backends.kernel.choice import NO_KERNEL
from image_core.backends.kernel.feedforward import Feedforward
from image_core.bundle import Bundle
from image_core.community.catalogue import MAIN


@dataclass(frozen=True)
class Loaded:
    """Hold a network, of images in [-1, 1], and what runs it. provider, runtime: onnxruntime's, and its version."""

    network: Callable[[Any], Any]
    scale: int
    bytes_per_pixel: int
    module: object = None
    kernel: str = NO_KERNEL
    provider: str = ""
    runtime: str = ""

    @classmethod
    def on_kernel(cls, network: Feedforward) -> "Loaded":
        # up to four images of features, and a few of the output in float32
        return cls(network, network.scale, 16 * network.width // network.scale**2 + 60, kernel=network.binding.version)


def main_file(bundle: Bundle) -> Path:
    return bundle.file(f"{MAIN}.safetensors") if bundle.kind.is_folder else bundle.path / bundle.names[0]
