"""Run the bundled architectures, Compact and SPAN on any GPU, with ncnn through Vulkan.

What surrounds the convolutions stays on the kernel, which also takes over if the GPU fails. Torch is needed only where
the kernel needs it.
"""

import copy
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache, cached_property, partial
from typing import cast

from image_core.engines.compact_kernel import KernelDoubler
from image_core.engines.interface import Convolutions, ImageNetwork, LoadSpec, Step, StepNetwork
from image_core.engines.kernel import KernelEngine, KernelGenerator, run_in_tiles
from image_core.engines.runner import Span
from image_core.engines.vulkan.bundled import (
    State,
    pack_controls,
    write_compact,
    write_conv_unet,
    write_decoder,
    write_encoder,
)
from image_core.engines.vulkan.fallback import IMAGE_TOLERANCE, GpuNetwork, open_gpu
from image_core.engines.vulkan.feedforward import write_feedforward
from image_core.engines.vulkan.generator import GeneratorNetworks, move_generator, run_on_image
from image_core.engines.vulkan.gpus import find_gpu, free_vram
from image_core.engines.vulkan.graph import GraphWriter
from image_core.engines.vulkan.runtime import describe_version
from image_core.images import Values
from image_core.kernel.binding import Binding
from image_core.kernel.choice import has_int16
from image_core.kernel.feedforward import Conv, Feedforward
from image_core.kernel.generator import ArrayGenerator
from image_core.networks.compact.doubler import Doubler
from image_core.networks.compact.weights import CompactWeights
from image_core.options.controls import Controls

COMPACT_TOLERANCE = 0.03
"""A unit of the compact network's output is 8 code values, in each of four bands."""

VRAM_FACTOR = 2
"""Estimated from the kernel's memory: ncnn also holds whole images of Winograd's products."""


class NcnnEngine(KernelEngine):
    """Compute on a GPU, checked against the kernel in float32. successor: what `--device cpu` would have run."""

    def __init__(self, spec: LoadSpec, threads: Callable[[], int]) -> None:
        super().__init__(spec, threads)
        gpu = find_gpu()
        assert gpu is not None, "the engine was chosen with it"
        self.status = open_gpu(gpu)
        self.successor = KernelEngine(replace(spec, engine="kernel", int16=spec.half and has_int16()), threads)

    @property
    def has_left_gpu(self) -> bool:
        return self.status.is_lost

    def leave_gpu(self) -> bool:
        was_used = not self.status.is_lost
        self.status.give_up("its memory is full even with the smallest tiles", self.spec.report)
        return was_used

    def hand_over[**P, T](self, on_gpu: Callable[P, T], load: Callable[[], Callable[P, T]]) -> Callable[P, T]:
        """Return a function that calls `on_gpu` until the GPU fails, and from then on what `load` returns."""
        load = cache(load)

        def call(*args: P.args, **kwargs: P.kwargs) -> T:
            return (load() if self.status.is_lost else on_gpu)(*args, **kwargs)

        return call

    def load_graph(self, written: GraphWriter, tolerance: float = IMAGE_TOLERANCE) -> GpuNetwork:
        """Return a network of the model, which from now on counts as running on a GPU."""
        gpu = self.status.gpu
        self.is_on_gpu = True
        self.version = describe_version(gpu, self.spec.half)
        self.most_bytes = free_vram(gpu) // VRAM_FACTOR
        return GpuNetwork(written, self.status, self.spec.report, self.spec.half, tolerance, is_scheduled=True)

    def load_doubler(self, weights: CompactWeights) -> Doubler:
        on_cpu = super().load_doubler(weights)
        on_gpu = move_doubler(on_cpu, self.load_graph(write_compact(weights), COMPACT_TOLERANCE))
        return self.hand_over(on_gpu, partial(self.successor.load_doubler, weights))

    def load_restoration(self, weights: CompactWeights) -> Callable[[Controls], Doubler]:
        build_on_cpu = super().load_restoration(weights)
        network = self.load_graph(write_compact(weights), COMPACT_TOLERANCE)

        def build(controls: Controls) -> Doubler:
            on_gpu = move_doubler(build_on_cpu(controls), network, controls)
            return self.hand_over(on_gpu, lambda: self.successor.load_restoration(weights)(controls))

        return build

    def load_convolutions(self, weights: CompactWeights) -> Convolutions:
        network = GpuNetwork(write_compact(weights), self.status, self.spec.report, False, IMAGE_TOLERANCE)
        on_gpu = partial(run_compact, network, super().load_convolutions(weights), None)
        return self.hand_over(on_gpu, partial(self.successor.load_convolutions, weights))

    def prepare_array_generator(self, autoencoder: State, unet: State) -> Callable[[Binding], ArrayGenerator]:
        build_on_cpu = super().prepare_array_generator(autoencoder, unet)
        networks = GeneratorNetworks(
            self.load_graph(write_encoder(autoencoder)),
            self.load_graph(write_conv_unet(unet)),
            self.load_graph(write_decoder(autoencoder)),
        )
        return lambda binding: move_generator(build_on_cpu(binding), networks)

    def wrap_array_generator(self, build: Callable[[Binding], ArrayGenerator], binding: Binding) -> StepNetwork:
        return NcnnGenerator(build, binding, self)

    def load_torch_generator(self) -> StepNetwork:
        engine = self.fall_back()
        from image_core.engines.torch import read_generator, wrap_generator
        from image_core.engines.vulkan.modules import move_modules
        from image_core.kernel.replace_layers import use_kernel_for_generator

        on_cpu = read_generator(engine)
        moved = move_modules(on_cpu, self.load_graph)
        use_kernel_for_generator(on_cpu, self.spec.report)  # only now: it replaces the layers
        return wrap_generator(moved, self.spec.device)

    def load_image_network(self, denoise: float) -> ImageNetwork:
        network = super().load_image_network(denoise)
        if not self.is_on_gpu:
            return network
        return network._replace(run=self.hand_over(network.run, lambda: self.successor.load_image_network(denoise).run))

    def wrap_feedforward(self, network: Feedforward, convs: Sequence[Conv]) -> ImageNetwork:
        on_cpu = super().wrap_feedforward(network, convs)
        run = partial(run_on_image, self.load_graph(write_feedforward(network, convs)), network, clamp=True)
        return on_cpu._replace(run=partial(run_in_tiles, run, network.scale))


class NcnnGenerator(KernelGenerator):
    """Compute on the GPU until it fails, and from then on with the generator of the engine's successor."""

    def __init__(self, build: Callable[[Binding], ArrayGenerator], binding: Binding, engine: NcnnEngine) -> None:
        super().__init__(build, binding)
        self.engine = engine

    @cached_property
    def successor(self) -> KernelGenerator:
        return cast(KernelGenerator, self.engine.successor.load_generator())

    def select_generator(self, step: Step, image: Values, span: Span = None) -> ArrayGenerator:
        if self.engine.has_left_gpu:
            return self.successor.select_generator(step, image, span)
        return super().select_generator(step, image, span)


def move_doubler(on_cpu: Doubler, network: GpuNetwork, controls: Controls | None = None) -> Doubler:
    """Return a doubler whose convolutions run on the GPU. controls: of a restoration network."""
    moved = copy.copy(on_cpu)
    if isinstance(moved, KernelDoubler):
        moved.external = partial(run_compact, network, moved.convolutions, controls)
        return moved
    import torch

    from image_core.networks.compact.on_torch import TorchDoubler, wrap_for_arrays

    assert isinstance(moved, TorchDoubler)
    run = partial(run_compact, network, wrap_for_arrays(moved.convolutions), controls)
    moved.convolutions = lambda features: torch.from_numpy(run(features.numpy()))
    return moved


def run_compact(network: GpuNetwork, on_cpu: Convolutions, controls: Controls | None, features: Values) -> Values:
    planes = [features[0]] if controls is None else pack_controls(features[0], controls)
    return network.run(planes, lambda: on_cpu(features)[0])[None]


ENGINE = NcnnEngine
