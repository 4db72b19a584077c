"""Run networks on a CPU with the C kernel.

The bundled architectures and Compact models run wholly on it, without torch. Other networks are built in torch, and the
kernel replaces the layers that it covers.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cached_property, partial
from itertools import pairwise, product
from typing import TYPE_CHECKING

import numpy as np

from image_core.bundle import Bundle
from image_core.bundle.reuse import stamp_bundle
from image_core.device.installation import require_torch
from image_core.device.processor import default_threads
from image_core.engines.compact_cpu import load_cpu_convolutions
from image_core.engines.compact_kernel import KernelDoubler, KernelRestoration, is_covered
from image_core.engines.interface import Convolutions, Engine, ImageNetwork, Progress, Step, StepNetwork
from image_core.engines.runner import Span, StepRunner
from image_core.images import Values, check_finite
from image_core.kernel.array_layers import BEFORE_LAYER
from image_core.kernel.binding import Binding
from image_core.kernel.generator import ArrayGenerator, stack_arrays
from image_core.kernel.generator_shape import is_generator_covered
from image_core.kernel.usable import load_binding
from image_core.kinds import ONNX
from image_core.networks.compact.doubler import Doubler
from image_core.networks.compact.weights import CompactWeights
from image_core.options.controls import Controls
from image_core.options.upscale import UpscaleOptions, diffusion_settings
from image_core.storage.arrays import read_float_arrays
from image_core.storage.reuse import SharedArrays, reuse

if TYPE_CHECKING:
    from image_core.kernel.feedforward import Conv, Feedforward


class KernelEngine(Engine):
    @cached_property
    def binding(self) -> Binding | None:
        binding = load_binding(Binding, self.spec.report)
        return binding and binding.with_threads(self.threads)

    def fall_back(self) -> Engine:
        """Return the torch engine. Raises ModelNotFoundError in the small installation."""
        require_torch(f"the model {self.spec.bundle.config.name} with these options", "leave it out")
        from image_core.engines.torch import TorchEngine

        self.uses_torch = True
        return TorchEngine(self.spec, self.threads)

    def load_doubler(self, weights: CompactWeights) -> Doubler:
        binding = self.choose_binding(weights)
        return KernelDoubler(weights, binding) if binding else self.fall_back().load_doubler(weights)

    def load_restoration(self, weights: CompactWeights) -> Callable[[Controls], Doubler]:
        if binding := self.choose_binding(weights):
            return KernelRestoration(weights, binding).build_doubler
        return lambda controls: self.fall_back().load_doubler(weights.folded(controls))

    def choose_binding(self, weights: CompactWeights) -> Binding | None:
        """Return the kernel for a compact network; None where torch has to compute it."""
        if not (is_covered(weights.shape) and self.binding):
            return None
        binding = self.binding.with_int16(self.spec.int16)
        self.version = binding.version
        return binding

    def load_convolutions(self, weights: CompactWeights) -> Convolutions:
        return load_cpu_convolutions(weights, self.spec.int16)

    def load_generator(self) -> StepNetwork:
        bundle = self.spec.bundle
        weights = read_lite_weights(bundle) if runs_without_torch(self.spec.options) else None
        if weights and self.binding:
            binding = self.binding.with_int16(self.spec.int16)
            self.version = binding.version
            return self.wrap_array_generator(self.prepare_array_generator(*weights), binding)
        return self.load_torch_generator()

    def wrap_array_generator(self, build: Callable[[Binding], ArrayGenerator], binding: Binding) -> StepNetwork:
        return KernelGenerator(build, binding)

    def prepare_array_generator(
        self, autoencoder: Mapping[str, Values], unet: Mapping[str, Values]
    ) -> Callable[[Binding], ArrayGenerator]:
        config = self.spec.bundle.config
        return partial(ArrayGenerator, autoencoder, unet, config.alpha_bar, config.prediction)

    def load_torch_generator(self) -> StepNetwork:
        """Return the generator as torch modules, whose layers the kernel computes."""
        engine = self.fall_back()
        from image_core.engines.torch import read_generator, wrap_generator
        from image_core.kernel.replace_layers import use_kernel_for_generator

        generator = read_generator(engine)
        self.version = use_kernel_for_generator(generator, self.spec.report) if self.binding else self.version
        self.identity = engine.identity
        return wrap_generator(generator, self.spec.device)

    def load_image_network(self, denoise: float) -> ImageNetwork:
        from image_core.networks.community.compact_weights import load_compact

        bundle, int16 = self.spec.bundle, self.spec.int16
        if self.binding and (compact := load_compact(bundle, denoise, self.binding, int16)):
            packed, convs = compact
            return self.wrap_feedforward(packed.with_threads(self.threads), convs)
        other = self.fall_back()
        from image_core.engines.kernel_conversion import convert_layers, convert_whole
        from image_core.engines.onnxruntime import OnnxEngine
        from image_core.engines.torch import read_community_network, wrap_community_network
        from image_core.networks.community.torch_network import TorchNetwork

        onnx = OnnxEngine(self.spec, self.threads)
        network = onnx.network if bundle.config.kind == ONNX else read_community_network(self.spec, denoise)
        if self.binding and (whole := convert_whole(network, self.binding, int16)):
            return self.wrap_feedforward(whole, network.convs())
        if not isinstance(network, TorchNetwork):
            loaded = onnx.load_image_network(denoise)
            self.provider, self.identity = onnx.provider, onnx.identity
            return loaded
        if self.binding and convert_layers(network):
            self.version = self.binding.version
            return wrap_community_network(network, self.spec)
        self.spec.report(f"{bundle.config.name} is not supported by the kernel backend, so torch is used")
        return other.load_image_network(denoise)

    def wrap_feedforward(self, network: "Feedforward", convs: "Sequence[Conv]") -> ImageNetwork:  # noqa: ARG002
        """Return a Compact or SPAN with its tiling. convs: its weights, for an engine that moves it elsewhere."""
        self.version = network.binding.version
        run = partial(run_in_tiles, network, network.scale)
        # up to four images of features, and a few of the output in float32
        return ImageNetwork(run, network.scale, 16 * network.width // network.scale**2 + 60)


class KernelGenerator(StepRunner):
    """Compute the architecture of `lite` on arrays, (B, H, W, C)."""

    sees_image = True

    def __init__(self, build: Callable[[Binding], ArrayGenerator], binding: Binding) -> None:
        self.build = build
        self.binding = binding
        self.generator = self.build(binding)

    @cached_property
    def generator_on_all_cores(self) -> ArrayGenerator:
        return self.build(self.binding.with_threads(default_threads))

    def select_generator(self, step: Step, image: Values, span: Span = None) -> ArrayGenerator:  # noqa: ARG002
        return self.generator_on_all_cores if step.is_serial else self.generator

    def upload(self, images: Sequence[Values]) -> Values:
        return stack_arrays(images)

    def download(self, images: Sequence[Values], step: Step) -> Sequence[Values]:  # noqa: ARG002
        return [check_finite(image, index) for index, image in enumerate(images)]

    def predict_clean(self, image: Values, step: Step) -> Values:
        """Encode and take the step, on the whole image. The share stays, but its callback can cancel at each layer."""
        with BEFORE_LAYER.set(partial(step.progress, 0.0)):
            return super().predict_clean(image, step)

    def decode(self, latent: Values, image: Values, step: Step) -> Sequence[Values]:
        decode = self.select_generator(step, image).autoencoder.decode
        return [decode(*pair, step.workload.tile_px, step.progress) for pair in zip(latent, image, strict=True)]


def runs_without_torch(options: UpscaleOptions) -> bool:
    """Return whether `KernelGenerator` has all that the options ask for."""
    return diffusion_settings(options) in ([], ["--fast"])


def read_lite_weights(bundle: Bundle) -> tuple[dict[str, Values], dict[str, Values]] | None:
    """Read the autoencoder and the UNet of a bundle, if it has the layers of `lite` in widths that fit."""
    if bundle.kind.is_large or bundle.has_light_unet or any(name.startswith("lora.") for name in bundle.config.files):
        return None
    autoencoder = read_shared(bundle, "autoencoder.safetensors")
    unet = read_shared(bundle, "unet.safetensors")
    return (autoencoder, unet) if is_generator_covered(autoencoder, unet) else None


def read_shared(bundle: Bundle, name: str) -> SharedArrays:
    """Do as `read_float_arrays` for a file of a bundle, once in a process. It is empty where that gives None."""
    key = stamp_bundle(bundle), name
    return reuse(key, lambda: SharedArrays(read_float_arrays(bundle.path / name) or {}, key))


def run_in_tiles(
    network: Callable[[Values], Values], scale: int, image: Values, tile: int, margin: int, progress: Progress
) -> Values:
    """Apply the network to equal tiles, each with a margin that is cut off. Raises NotFiniteError."""
    counts = [1 if side <= tile else -(-side // max(margin, tile - 2 * margin)) for side in image.shape[:2]]
    if counts == [1, 1]:
        result = network(image)
        progress(1.0)
        return check_finite(result)
    result = np.empty((scale * len(image), scale * image.shape[1], 3), np.float32)
    spans = [pairwise(np.arange(count + 1) * side // count) for side, count in zip(image.shape, counts, strict=False)]
    for done, ((top, bottom), (left, right)) in enumerate(product(*spans), 1):
        above, before = min(top, margin), min(left, margin)
        made = network(image[top - above : bottom + margin, left - before : right + margin])
        place = result[scale * top : scale * bottom, scale * left : scale * right]
        place[...] = made[scale * above :, scale * before :][: len(place), : place.shape[1]]
        progress(done / (counts[0] * counts[1]))
    return check_finite(result)


ENGINE = KernelEngine
