"""Recognise the weights of a Compact (Real-ESRGAN's SRVGGNet), and put them on the kernel. Needs no torch."""

import math
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from image_core.bundle import Bundle
from image_core.bundle.reuse import stamp_bundle
from image_core.device.processor import default_threads
from image_core.kernel.binding import Binding, Floats
from image_core.kernel.feedforward import Compact, Conv, Feedforward
from image_core.networks.community.catalogue import COMPACT_ARCHITECTURE, MAIN, WEAK_DENOISE
from image_core.storage.arrays import read_float_arrays
from image_core.storage.reuse import reuse

PROBE_PX, INT16_ERROR = 64, 0.5 / 255
"""The side of the test image, and the largest RMS error that 16-bit integers may cause on it: 0.05 dB at 35 dB."""


@dataclass(frozen=True)
class CompactState:
    """Hold the state dictionary of a Compact for RGB."""

    arrays: dict[str, Floats]
    scale: int
    architecture = COMPACT_ARCHITECTURE
    supports_half = True

    def mix_with(self, other: CompactState, share: float) -> CompactState | None:
        """Interpolate from another network, at 0, to this one; None if their shapes differ."""
        if list_shapes(other.arrays) != list_shapes(self.arrays):
            return None
        mixed = {key: weak + np.float32(share) * (self.arrays[key] - weak) for key, weak in other.arrays.items()}
        return CompactState(mixed, self.scale)

    def list_convs(self) -> list[Conv]:
        arrays = self.arrays
        return [
            Conv(arrays[f"body.{n}.weight"], arrays[f"body.{n}.bias"], arrays.get(f"body.{n + 1}.weight"))
            for n in range(0, 2 * (len(arrays) // 3) + 1, 2)
        ]

    def build(self, binding: Binding, int16: bool) -> Feedforward:
        convs = self.list_convs()
        exact = Compact(binding, convs)
        return choose_faster(exact, Compact(binding.with_int16(), convs)) if int16 else exact


def find_main_file(bundle: Bundle) -> Path:
    return bundle.file(f"{MAIN}.safetensors") if bundle.kind.is_folder else bundle.path / bundle.names[0]


def load_compact(
    bundle: Bundle, denoise: float, binding: Binding, int16: bool
) -> tuple[Feedforward, list[Conv]] | None:
    """Return a Compact on the kernel and its weights, which the process shares; None for any other network."""

    def pack() -> tuple[Feedforward, list[Conv]] | None:
        compact = read_compact(find_main_file(bundle))
        if compact and denoise != 1:
            weak = read_compact(bundle.file(f"{WEAK_DENOISE}.safetensors"))
            compact = compact.mix_with(weak, denoise) if weak else None
        packer = binding.with_threads(default_threads)  # a kept network must not keep a model's workers alive
        return (compact.build(packer, int16), compact.list_convs()) if compact else None

    return reuse((stamp_bundle(bundle), denoise, binding.layout, int16), pack)


def read_compact(path: Path) -> CompactState | None:
    """Read a file that holds exactly the weights of a Compact; None for any other."""
    arrays = read_float_arrays(path) or {}
    depth = len(arrays) // 3
    first, last = arrays.get("body.0.bias"), arrays.get(f"body.{2 * depth}.bias")
    if not depth or first is None or last is None or not first.size or last.size < 3:
        return None
    scale = math.isqrt(last.size // 3)
    widths = [3, *[first.size] * depth, 3 * scale**2]
    expected: dict[str, tuple[int, ...]] = {f"body.{2 * n + 1}.weight": (first.size,) for n in range(depth)}
    for n, outputs in enumerate(widths[1:]):
        expected |= {f"body.{2 * n}.weight": (outputs, widths[n], 3, 3), f"body.{2 * n}.bias": (outputs,)}
    return CompactState(arrays, scale) if list_shapes(arrays) == expected else None


def list_shapes(arrays: dict[str, Floats]) -> dict[str, tuple[int, ...]]:
    return {key: array.shape for key, array in arrays.items()}


def choose_faster(exact: Feedforward, rounded: Feedforward) -> Feedforward:
    """Return the network in 16-bit integers, unless it is too sensitive to their rounding."""
    image = draw_probe_image(PROBE_PX, PROBE_PX) * 2 - 1
    return rounded if np.sqrt(np.square(rounded(image) - exact(image)).mean()) / 2 < INT16_ERROR else exact


def draw_probe_image(height: int, width: int) -> Floats:
    """Return waves of all brightnesses and colours, (H, W, 3) in [0, 1]."""
    rows, columns, channels = np.ogrid[:height, :width, :3]
    coarse, fine = np.sin(0.21 * rows + 0.13 * columns + 0.6 * channels), np.sin(0.9 * columns) * np.cos(0.7 * rows)
    return (0.5 + 0.35 * coarse + 0.1 * fine).astype(np.float32)
