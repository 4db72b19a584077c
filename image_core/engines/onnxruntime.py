"""Run the ONNX file of a community model with onnxruntime."""

from functools import cached_property, partial

from image_core.engines.compact_cpu import load_cpu_convolutions
from image_core.engines.interface import Convolutions, Engine, ImageNetwork
from image_core.engines.torch import run_image_network
from image_core.networks.community.onnx_network import OnnxNetwork
from image_core.networks.community.providers import CPU, short_name
from image_core.networks.compact.weights import CompactWeights


class OnnxEngine(Engine):
    @cached_property
    def network(self) -> OnnxNetwork:
        return OnnxNetwork(self.spec.bundle.path / self.spec.bundle.names[0], self.spec.gpu)

    def load_convolutions(self, weights: CompactWeights) -> Convolutions:
        return load_cpu_convolutions(weights)  # this runtime takes ONNX files only

    def load_image_network(self, denoise: float) -> ImageNetwork:  # noqa: ARG002
        network = self.network
        if self.spec.gpu is not None and network.provider == CPU:
            self.spec.report(
                "note: no GPU provider of onnxruntime starts, so the CPU is used; check its drivers and libraries"
            )
        self.provider, self.uses_torch = short_name(network.provider), True
        self.is_on_gpu = network.provider != CPU
        self.identity = f" onnxruntime-{self.provider.lower()} {network.version}"
        run = partial(run_image_network, network, network.scale, "cpu")
        return ImageNetwork(run, network.scale, network.bytes_per_pixel)


ENGINE = OnnxEngine
