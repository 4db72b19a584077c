"""Define what every engine offers. Imports no torch.

An image is (H, W, 3) of float32 in [-1, 1]. Networks return NumPy arrays for NumPy arrays, wherever they compute.
Those of torch also take tensors, and then leave their results on the device.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, cast

from image_core.bundle import Bundle
from image_core.device.memory import Workload
from image_core.images import Values
from image_core.kernel.choice import NO_KERNEL
from image_core.networks.compact.doubler import Doubler
from image_core.networks.compact.weights import CompactWeights
from image_core.options.controls import Controls
from image_core.options.upscale import Engine as EngineName
from image_core.options.upscale import UpscaleOptions

if TYPE_CHECKING:
    from torch import Tensor

ENGINE_MODULES = {"kernel": "kernel", "torch": "torch", "vulkan": "ncnn", "onnxruntime": "onnxruntime"}
"""The file in this folder for each value of `--engine`."""

Convolutions = Callable[[Values], Values]
"""A `CompactNetwork` on arrays, (1, C, h, w). Threads may share it."""

Progress = Callable[[float], None]
Networks = Sequence[tuple[str, object]]
"""Modules by name, in the order in which they fall back to float32 after an overflow."""


@dataclass(frozen=True, eq=False)
class LoadSpec:
    """Hold the argument of each kind's `load`. device and the dtypes are torch's names, such as cuda:0 and float16.

    gpu: the number of the GPU that onnxruntime may use. int16: the kernel may multiply in 16-bit integers.
    module: the generator, if the caller has loaded it already; torch then runs it as it is.
    half: Vulkan may store features in float16.
    """

    bundle: Bundle
    options: UpscaleOptions
    device: str
    dtype: str
    autoencoder_dtype: str
    engine: EngineName
    report: Callable[[str], None]
    gpu: int | None = None
    int16: bool = False
    module: Any = None
    half: bool = False

    def identity(self, digest: str) -> str:
        """Return the identity of the model with these weights."""
        return " ".join((self.bundle.config.name, digest, *dict.fromkeys((self.dtype, self.autoencoder_dtype))))


class ImageNetwork(NamedTuple):
    """Hold a network with a fixed scale.

    run: upscales an image, in tiles of a size and an overlap in its own pixels. Raises NotFiniteError.
    """

    run: Callable[[Values, int, int, Progress], Values]
    scale: int
    bytes_per_pixel: int = 0
    module: object = None


@dataclass(frozen=True)
class Step:
    """Hold what a one-step generator gets for a batch.

    starts: upsampled images, padded to whole latent positions. strengths: (H/8, W/8) each; None is the option's.
    embedding: (B or 1, L, D). negative: the same, for guidance. noise: standard normal, of the latent's shape, to
    sample the encoder's posterior instead of taking its mode. is_serial: no other frame is computed beside it.
    report: told when strips are offloaded.
    """

    starts: Sequence[Values]
    options: UpscaleOptions
    workload: Workload
    progress: Progress = lambda _: None
    strengths: Sequence[Values] | None = None
    embedding: "Tensor | None" = None
    negative: "Tensor | None" = None
    noise: "Tensor | None" = None
    is_serial: bool = False
    report: Callable[[str], None] = lambda _: None


class Previous(NamedTuple):
    """Hold the previous frame of a video for the latent blend, at the size of the output.

    image: its result, warped onto the present frame. flow: (H, W, 2). confidence: (H, W). strength: its weight at full
    confidence. features: what the engine kept of it, on its device.
    """

    image: Values
    flow: Values
    confidence: Values
    strength: float
    features: Any = None


class StepNetwork(Protocol):
    """Run a one-step generator; `StepRunner` does that for every engine.

    sees_image: its decoder reads the start too, and so restores without the UNet.
    """

    sees_image: bool
    networks: Networks

    def generate(self, step: Step) -> Sequence[Values]:
        """Encode, denoise and decode. Raises NotFiniteError."""

    def predict_latents(self, step: Step) -> Sequence[Any] | None:
        """Compute each image up to the latent blend, and leave it on the device; None if the workload has no blend."""

    def decode_latent(self, step: Step, latent: Any, previous: Previous | None) -> tuple[Values, Any]:
        """Blend one of those with the previous frame and decode it. Also returns the next `Previous.features`."""


class Engine:
    """Load the networks of one model for one runtime. What a runtime does not cover goes to torch.

    threads: returns how many one call may use. The `load` methods raise CheckpointError, and set the other attributes.
    version: of what computes in torch's place; it decides how results round. identity: what a runtime adds to the
    model's. provider: onnxruntime's execution provider. most_bytes: the free memory of a GPU that torch does not know.
    is_on_gpu: the networks compute on a GPU, whichever device their inputs are on.
    """

    def __init__(self, spec: LoadSpec, threads: Callable[[], int]) -> None:
        self.spec, self.threads = spec, threads
        self.version, self.identity, self.provider, self.uses_torch = NO_KERNEL, "", "", False
        self.most_bytes: int | None = None
        self.is_on_gpu = not spec.device.startswith("cpu")

    @property
    def has_left_gpu(self) -> bool:
        """Return whether the CPU has taken over from a GPU that failed."""
        return False

    def leave_gpu(self) -> bool:
        """Let the CPU take over from a GPU whose memory is too small, and return whether that changes anything."""
        return False

    def load_doubler(self, weights: CompactWeights) -> Doubler:
        """Return a compact network, with the step around it."""
        raise NotImplementedError

    def load_restoration(self, weights: CompactWeights) -> Callable[[Controls], Doubler]:
        """Return what builds a restoration network for a set of controls."""
        return lambda controls: self.load_doubler(weights.folded(controls))

    def load_convolutions(self, weights: CompactWeights) -> Convolutions:
        """Return a compact network alone, in float32 whatever the model's precision. This sets no attribute."""
        raise NotImplementedError

    def load_generator(self) -> StepNetwork:
        """Return the one-step generator of the bundle, which has been verified."""
        raise NotImplementedError

    def load_image_network(self, denoise: float) -> ImageNetwork:
        """Return a community model. denoise: the share of its main weights, where it has a weakly denoising twin."""
        raise NotImplementedError


def open_engine(spec: LoadSpec, threads: Callable[[], int]) -> Engine:
    """Return the engine that a spec names."""
    return cast(Engine, import_module(f"{__package__}.{ENGINE_MODULES[spec.engine]}").ENGINE(spec, threads))
