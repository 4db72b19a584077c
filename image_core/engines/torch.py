"""Run any network with torch, on any device. This is the reference for the other engines."""

from collections.abc import Callable
from functools import partial

import torch
from torch import Tensor

from image_core.arrays.placement import get_device
from image_core.arrays.steps import keep_alive, run_step
from image_core.device.tiling import even_tile, run_tiled
from image_core.device.transfer import download_images, upload_images
from image_core.engines.compiled import Compilation, compile_networks
from image_core.engines.interface import Convolutions, Engine, ImageNetwork, LoadSpec, Progress
from image_core.engines.stable_diffusion import StableDiffusionGenerator
from image_core.engines.torch_generator import TorchGenerator
from image_core.errors import CheckpointError
from image_core.generator import Generator, KLAutoencoder
from image_core.images import Values
from image_core.models.load_generator import load_generator
from image_core.models.tiny_decoder import identify_tiny, use_tiny_decoder
from image_core.networks.community.catalogue import COMPACT_ARCHITECTURE, WEAK_DENOISE
from image_core.networks.community.compact_weights import find_main_file
from image_core.networks.community.torch_network import TorchNetwork, read_state
from image_core.networks.compact.doubler import Doubler
from image_core.networks.compact.on_torch import TorchDoubler, build_network
from image_core.networks.compact.weights import CompactWeights
from image_core.networks.unet_folding import fold
from image_core.reporting.remarks import Remark

Network = Callable[[Tensor], Tensor]


class TorchEngine(Engine):
    def __init__(self, spec: LoadSpec, threads: Callable[[], int]) -> None:
        super().__init__(spec, threads)
        self.uses_torch = True

    def load_doubler(self, weights: CompactWeights) -> Doubler:
        return TorchDoubler(build_network(weights, self.spec.device, self.spec.dtype))

    def load_convolutions(self, weights: CompactWeights) -> Convolutions:
        network, device = build_network(weights, self.spec.device), torch.device(self.spec.device)
        return lambda features: network(upload_images([features[0].transpose(1, 2, 0)], device)).cpu().numpy()

    def load_generator(self) -> TorchGenerator:
        generator = self.spec.module or read_generator(self)
        runner = wrap_generator(generator, self.spec.device)
        if isinstance(runner, StableDiffusionGenerator) and runner.device.type == "cuda" and not self.spec.module:
            runner.tune_for_cuda(self.spec.report)
        elif self.spec.options.compile:
            compile_networks(generator, Compilation(self.spec.report))
        else:
            runner.replays = runner.device.type == "cuda" and not self.spec.module  # that may hold a user's code
        return runner

    def load_image_network(self, denoise: float) -> ImageNetwork:
        return wrap_community_network(read_community_network(self.spec, denoise), self.spec)


def read_generator(engine: Engine) -> Generator:
    """Read the generator of an engine's verified bundle, with its tiny decoder. Raises CheckpointError."""
    spec = engine.spec
    dtypes = getattr(torch, spec.dtype), getattr(torch, spec.autoencoder_dtype)
    generator = load_generator(
        spec.bundle, torch.device(spec.device), dtypes[0], spec.options.lora_scale, True, dtypes[1], verify=False
    )
    if folder := spec.bundle.chosen_tiny_decoder(spec.options.tiny_decoder):
        use_tiny_decoder(generator, folder)
        engine.identity = f" {identify_tiny(folder)}"
        spec.report(Remark(f"decoder: the AutoencoderTiny in {folder}"))
    if spec.bundle.kind.is_large and not spec.bundle.kind.has_fidelity:  # two UNets that share layers cannot be folded
        fold(generator)
    return generator


def wrap_generator(generator: Generator, device: str) -> TorchGenerator:
    runner = StableDiffusionGenerator if isinstance(generator.autoencoder, KLAutoencoder) else TorchGenerator
    return runner(generator, torch.device(device))


def read_community_network(spec: LoadSpec, denoise: float) -> TorchNetwork:
    """Read a network; below 1, interpolated with its weakly denoising twin, as Real-ESRGAN's `--denoise_strength`."""
    bundle, path = spec.bundle, find_main_file(spec.bundle)
    state = read_state(path)
    if denoise != 1:
        weak = read_state(bundle.file(f"{WEAK_DENOISE}.safetensors"))
        if {key: one.shape for key, one in weak.items()} != {key: one.shape for key, one in state.items()}:
            raise CheckpointError(f"{bundle.path}: its two sets of weights differ in shape; download the model again")
        state = {key: torch.lerp(weak[key].float(), value.float(), denoise) for key, value in state.items()}
    network = TorchNetwork(state, str(path))
    if spec.dtype == "float16" and not network.supports_half:
        raise CheckpointError(
            f"{bundle.config.name} ({network.architecture}) does not work in fp16; leave out --precision"
        )
    return network


def wrap_community_network(network: TorchNetwork, spec: LoadSpec) -> ImageNetwork:
    dtype = getattr(torch, spec.dtype)
    module = network.module.to(spec.device, dtype)
    if network.architecture == COMPACT_ARCHITECTURE:
        run = partial(run_compact_network, network, spec.device)
    else:  # spandrel's architectures may upload, wait or cache, which a graph cannot hold
        run = partial(run_image_network, network, network.scale, spec.device)
    return ImageNetwork(run, network.scale, network.bytes_per_pixel * dtype.itemsize // 4, module)


def run_compact_network(
    network: TorchNetwork, device: str, image: Values, tile: int, overlap: int, progress: Progress
) -> Values:
    """Do as `run_image_network`, in one step if the image is on the device and needs no tiles."""
    if get_device(image) is None or max(image.shape[:2]) > tile:
        return run_image_network(network, network.scale, device, image, tile, overlap, progress)
    result = run_step(device, run_whole, network, network.parameter.dtype, image)
    progress(1.0)
    return result


@torch.inference_mode()
def run_whole(network: TorchNetwork, _: torch.dtype, image: Values) -> Values:
    """Upscale an image on the device. The type of the weights only tells graphs apart."""
    keep_alive(network.module.parameters())
    source = upload_images([image], network.parameter.device) / 2 + 0.5
    return download_images(network(source) * 2 - 1, image)[0]


@torch.inference_mode()
def run_image_network(
    network: Network, scale: int, device: str, image: Values, tile: int, overlap: int, progress: Progress
) -> Values:
    """Implement `ImageNetwork.run` for a function of (1, 3, H, W) in [0, 1]. Tiles fade into each other."""
    source, least = upload_images([image], torch.device(device)) / 2 + 0.5, 2 * overlap
    tile = max(even_tile(image.shape[:2], max(least, tile), overlap), least)
    return download_images(run_tiled(network, [(source, 1)], scale, tile, overlap, progress) * 2 - 1, image)[0]


ENGINE = TorchEngine
