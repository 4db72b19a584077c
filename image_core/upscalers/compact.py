"""Run the compact network of `lite-x2`. With the kernel, video frames need no torch."""

from collections.abc import Sequence

from image_core.backends.kernel.binding import Binding
from image_core.backends.kernel.compact import KernelDoubler, is_covered
from image_core.backends.kernel.usable import usable
from image_core.compact.doubler import Doubled, Doubler, FrameInput
from image_core.compact.weights import read_weights
from image_core.device.memory import Size, TilePlanner
from image_core.models.identity import weights_digest
from image_core.upscaler import Batch, Prediction, Upscaler
from image_core.upscalers.load import LoadSpec

BYTES_PER_PIXEL = 120
"""Peak memory for each pixel that the network writes."""


class CompactUpscaler(Upscaler):
    """Upscale RGB images, and double the YUV planes of video frames together with their neighbours."""

    is_recurrent = True

    def __init__(self, spec: LoadSpec) -> None:
        bundle, report = spec.bundle, spec.report
        weights, planner = read_weights(bundle), TilePlanner(spec.device, BYTES_PER_PIXEL, shares_cores=True)
        super().__init__(spec.options, planner, bundle.config.name, spec.identity(weights_digest(bundle)), report)
        self.doubler: Doubler
        if spec.engine != "torch" and is_covered(weights.shape) and (binding := usable(Binding, report)):
            self.doubler, self.kernel, self.uses_torch = KernelDoubler(weights, binding), binding.version, False
        else:
            from image_core.compact.on_torch import TorchDoubler, build_network

            self.doubler = TorchDoubler(build_network(weights, spec.device, spec.dtype))
        if spec.engine == "vulkan":
            from image_core.backends.vulkan.engine import convolve_on_gpu

            self.kernel = convolve_on_gpu(self.doubler, weights, report)

    @property
    def networks(self) -> Sequence[tuple[str, object]]:
        return (("model", getattr(self.doubler, "network", None)),)

    def double(self, frame: FrameInput, size: Size) -> Doubled:
        """Double one frame of a video of this output size. Raises OutOfMemoryError or NotFiniteError."""
        return self.scheduler.run(lambda workload: self.doubler(frame, workload.tile_px), size)

    def forward(self, batch: Batch) -> list[Prediction]:
        from image_core.compact.on_torch import luma_doubler
        from image_core.compact.rgb import double_rgb
        from image_core.upscalers.direct import upscale_directly

        return upscale_directly(self, batch, lambda image: double_rgb(luma_doubler(self.doubler), image), scale=2)


load = CompactUpscaler
