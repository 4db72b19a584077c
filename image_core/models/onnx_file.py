"""Write a small model as an ONNX file, for VapourSynth, mpv, chaiNNer and browsers, and check what was written.

One input and one output, (1, 3, H, W) of RGB from 0 to 1, as those programs expect. Sizes are free, odd ones too.
"""

import warnings
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.arrays.filters import evaluate_cubic
from image_core.bundle import Bundle
from image_core.device.installation import import_complaint
from image_core.errors import CheckpointError, ModelNotFoundError, OutputError
from image_core.generator import Generator
from image_core.kinds import CASCADE, COMPACT, LITE
from image_core.models.load_generator import load_generator
from image_core.networks.community.providers import import_runtime
from image_core.networks.compact.export import read_compact
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.rgb import add_doubled_detail, compose_rgb, convert_to_yuv, double_rgb
from image_core.networks.compact.step import double
from image_core.storage.files import replacing
from image_core.storage.tensors import TensorFile

SCALE, OPSET, REACH = 4, 18, 2
"""REACH: pixels on each side that the bicubic filter looks at."""

IR_VERSION = 8
"""The one that belongs to opset 18; older runtimes, such as that of vs-mlrt, refuse the exporter's 10."""

SMALLEST_PX, LARGEST_PX = 16, 8192
CHECKED = ((24, 40), (33, 19))
"""Heights and widths that the file is tried with: even and odd."""

TOLERANCE = 1e-3
"""Between runtimes, of values from 0 to 1: a quarter of a level."""


class Bicubic(nn.Module):
    """Upsample by a whole factor with Pillow's filter, as a convolution."""

    kernel: Tensor

    def __init__(self, factor: int, channels: int) -> None:
        super().__init__()
        self.factor, self.channels = factor, channels
        places = (torch.arange(factor) + 0.5) / factor - 0.5
        steps = torch.arange(-REACH, REACH + 1)
        weights = torch.from_numpy(evaluate_cubic((steps - places[:, None]).double().numpy()).astype(np.float32))
        kernel = torch.einsum("ay,bx->abyx", weights, weights).reshape(factor**2, 1, *2 * [2 * REACH + 1])
        self.register_buffer("kernel", kernel.repeat(channels, 1, 1, 1))

    def forward(self, planes: Tensor) -> Tensor:
        padded = F.pad(planes, 4 * [REACH], mode="replicate")
        return F.pixel_shuffle(F.conv2d(padded, self.kernel, groups=self.channels), self.factor)


class Plain(nn.Module):
    """Upscale images four times with a small one-step model, in operations that every runtime has.

    doubler: of a cascade. starts_doubled: its result is the start, as for `lite`, and not only detail to add.
    """

    embedding: Tensor

    def __init__(
        self, generator: Generator, embedding: Tensor, doubler: Compact | None = None, starts_doubled: bool = False
    ) -> None:
        super().__init__()
        self.generator, self.doubler, self.starts_doubled = generator, doubler, starts_doubled
        self.upsample, self.twice = Bicubic(2 if starts_doubled else SCALE, 3), Bicubic(2, 1)
        self.register_buffer("embedding", embedding)

    def forward(self, image: Tensor) -> Tensor:
        """Enlarge images. image: (B, 3, H, W) in [0, 1]. Returns (B, 3, 4 H, 4 W) in [0, 1]."""
        height, width = image.shape[-2:]
        # whole positions of the latent
        even = F.pad(image, (0, 1, 0, 1), mode="replicate")[..., : (height + 1) // 2 * 2, : (width + 1) // 2 * 2]
        large = self.upsample(self.doubler(even) if self.doubler and self.starts_doubled else even).clamp(0, 1) * 2 - 1
        if self.doubler is not None and not self.starts_doubled:
            large = add_doubled_detail(self.doubler.luma, even * 2 - 1, large, lambda plane, _: self.twice(plane))
        latent = self.generator.denoise(self.generator.encode(large), self.embedding)
        result = self.generator.autoencoder.decode_unclamped(latent, large)  # type: ignore[attr-defined]
        return (result / 2 + 0.5).clamp(0, 1)[..., : SCALE * height, : SCALE * width]


class Compact(nn.Module):
    """Double single images as `lite-x2` does: these programs hand over no neighbouring frames."""

    def __init__(self, network: nn.Module) -> None:
        super().__init__()
        self.network = network

    def forward(self, image: Tensor) -> Tensor:
        return double_rgb(self.luma, image)

    def luma(self, luma: Tensor, chroma: Tensor) -> Tensor:
        return double(self.network, luma, chroma)[0]


class Pinned(Compact):
    """Double single images as a fine-tuned model does, whose network also restores chroma."""

    def __init__(self, network: CompactNetwork, source_chroma: float) -> None:
        super().__init__(network)
        self.other_chroma = (None, None) if network.shape.restoration else None
        self.source_chroma = source_chroma

    def forward(self, image: Tensor) -> Tensor:
        height, width = image.shape[-2:]
        _, planes = convert_to_yuv(image)
        subsampled = F.avg_pool2d(planes[:, 1:], 2)
        luma, chroma = double(self.network, planes[:, :1], subsampled, other_chroma=self.other_chroma)
        return compose_rgb(luma, chroma, planes, self.source_chroma).clamp(0, 1)[..., : 2 * height, : 2 * width]


def read_plain(bundle: Bundle) -> nn.Module:
    """Return the network that is exported. Raises CheckpointError for models of other kinds."""
    if bundle.config.kind == COMPACT:
        if bundle.config.pinned and bundle.config.scale != 2:
            scale = f"x{bundle.config.scale:g}"
            raise CheckpointError(f"{bundle.config.name}: was fine-tuned for {scale}, but its ONNX file would be x2")
        return read_doubler(bundle)
    if bundle.config.kind not in (LITE, CASCADE):
        raise CheckpointError(f"{bundle.config.name}: only small models such as lite and lite-x2 become ONNX")
    embedding = TensorFile(bundle.file("prompts.safetensors"))["0"].float()
    doubler = read_doubler(bundle) if bundle.config.kind == CASCADE else None
    starts_doubled = bundle.restoration is not None or bundle.config.pinned
    return Plain(load_generator(bundle, light=True), embedding, doubler, starts_doubled).eval()


def read_doubler(bundle: Bundle) -> Compact:
    network = read_compact(bundle)
    network.to(memory_format=torch.contiguous_format)
    doubler = Pinned(network, bundle.config.source_chroma) if bundle.config.pinned else Compact(network)
    return doubler.eval()


def export(bundle: Bundle, target: Path) -> None:
    """Write `target`, whole or not at all, once a runtime gives the same images with it.

    Raises OutputError if it exists or differs, CheckpointError for models of other kinds, ModelNotFoundError where the
    extra onnx is not installed.
    """
    if target.exists():
        raise OutputError(f"{target}: already exists; choose another name")
    onnxruntime = import_runtime("writing ONNX")
    try:
        import onnxscript  # noqa: F401 - torch needs it, and would say so in the middle
    except ImportError as error:
        raise ModelNotFoundError(f"writing ONNX: {import_complaint(error, 'onnx')}") from error
    network = read_plain(bundle)
    for module in network.modules():
        if hasattr(module, "num_upsamplers"):  # diffusers then treats every size as odd, and the graph fits all
            vars(module)["num_upsamplers"] = LARGEST_PX.bit_length()
    height, width = (torch.export.Dim(name, min=SMALLEST_PX, max=LARGEST_PX) for name in ("height", "width"))
    with warnings.catch_warnings(action="ignore"), torch.no_grad():
        program = torch.onnx.export(
            network,
            (torch.rand(1, 3, *CHECKED[0]),),
            dynamo=True,
            verbose=False,
            opset_version=OPSET,
            input_names=["input"],
            output_names=["output"],
            dynamic_shapes=({2: height, 3: width},),
        )
    assert program is not None
    make_portable(program.model)
    program.model.metadata_props.update(
        model=bundle.config.name,
        description=bundle.config.description,
        licence=bundle.config.licence,
        scale=str(2 if isinstance(network, Compact) else SCALE),
        pixels="RGB, 0 to 1, 1 x 3 x H x W",
    )
    try:
        with replacing(target) as part:
            program.save(part)
            session = onnxruntime.InferenceSession(part, providers=["CPUExecutionProvider"])
            compare(network, session, target)
    except OSError as error:
        raise OutputError(f"{target}: cannot be written: {error}") from error


def make_portable(model: Any) -> None:
    """Remove the exporter's stack traces, which name paths of this installation, and state the lowest IR version."""
    model.ir_version = IR_VERSION
    model.graph.metadata_props.clear()
    for node in model.graph.all_nodes():
        for part in (node, *node.inputs, *node.outputs):
            if part is not None:
                part.metadata_props.clear()


def compare(network: nn.Module, session: "onnxruntime.InferenceSession", target: Path) -> None:  # type: ignore[name-defined] # noqa: F821
    """Raise OutputError unless the file gives the images that the network gives."""
    for height, width in CHECKED:
        image = torch.rand(1, 3, height, width, generator=torch.Generator().manual_seed(0))
        with torch.no_grad():
            expected = network(image).numpy()
        found = session.run(None, {"input": image.numpy()})[0]
        if found.shape != expected.shape or np.abs(found - expected).max() > TOLERANCE:
            raise OutputError(f"{target}: not written: onnxruntime makes other images of it than torch; report this")
