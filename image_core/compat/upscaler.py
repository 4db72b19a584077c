"""Keep the constructor of `Upscaler` working, and subclasses written as docs/adding.md of 0.3.0 described them."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from importlib import import_module
from typing import Any

from torch import Tensor

from image_core.capabilities import Capabilities
from image_core.device.memory import Planner, Workload
from image_core.device.scheduler import Scheduler
from image_core.device.transfer import upload
from image_core.device.workers import WorkerLayout
from image_core.errors import CheckpointError
from image_core.generator import Generator
from image_core.options import UpscaleOptions
from image_core.upscalers.interface import Batch, Prediction, Upscaler
from image_core.upscalers.one_step import OneStepUpscaler


def construct_upscaler(
    generator: Generator, embedding: Tensor, options: UpscaleOptions, *, bytes_per_pixel: int,
    color_fix: str = "none", identity: str = "", former_identity: str = "", generative: bool = False,
    prompter: Any = None, prompts: Any = None, negative: Tensor | None = None,
    report: Callable[[str], None] = lambda _: None,
) -> OneStepUpscaler:  # fmt: skip
    """Take the arguments of the released `Upscaler(...)`."""
    upscaler = OneStepUpscaler(
        generator, embedding, options, bytes_per_pixel=bytes_per_pixel, color_fix=color_fix, identity=identity,
        generative=generative, prompter=prompter, prompts=prompts, negative=negative, report=report,
    )  # fmt: skip
    vars(upscaler)["former_identity"] = former_identity
    return upscaler


def wrap_results(results: Tensor, sources: object = None) -> list[Prediction]:  # noqa: ARG001
    """Do as `drafts_of` did. results: (B, H, W, 3) of uint8 or uint16."""
    return [Prediction(image) for image in results.cpu().numpy()]


def describe_small_unet(down_block_types: Sequence[str], up_block_types: Sequence[str], **settings: Any) -> Any:
    """Do as `SmallUNetConfig` did."""
    return {"down_block_types": down_block_types, "up_block_types": up_block_types, **settings}


def build_small_unet(config: dict[str, Any]) -> Any:
    """Do as `SmallUNet` did, which was a copy of this class."""
    return import_module("diffusers").UNet2DConditionModel(**config)


class Attempts:
    """Set up a subclass that begins with `Attempts.__init__(self, ...)`, and put `Adapter` beneath it."""

    def __init__(
        self: Any,
        device: object,
        options: UpscaleOptions,
        bytes_per_pixel: int,
        report: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.__class__ = type(type(self).__name__, (type(self), Adapter), {})
        Upscaler.__init__(self, options, Planner(device, bytes_per_pixel), self.name, self.identity, report)
        self.can_skip_unet = getattr(self, "does_without_unet", False)


class Adapter(Upscaler):
    """Call `draft_batch`, `parts`, `workload_for`, `crew_for` and `need_latent` of such a subclass."""

    name = identity = ""
    has_latent = True  # it refuses by itself
    color_fix: Any = "none"  # an attribute, which it may set
    parts: Sequence[tuple[str, object]] = ()
    draft_batch: Callable[..., list[Prediction]]

    def forward(self, batch: Batch) -> list[Prediction]:
        first, each = batch.requests[0], batch.requests
        embeddings = None if first.embedding is None else [one.embedding for one in each]
        starts = None if first.start is None else [one.start for one in each]
        given = batch.images, batch.size, batch.color_stats, False, embeddings, batch.workload
        return self.draft_batch(*given, starts, batch.check)

    @property
    def scheduler(self) -> Scheduler:
        return AdaptedScheduler(self.planner, self.workers, self.options, self.report, self.parts, self)

    def workload_for(self, height: int, width: int) -> Workload:
        return super().scheduler.workload_for(height, width)

    def crew_for(self, height: int, width: int, threads: int | None = None) -> WorkerLayout:
        return super().scheduler.layout_for(height, width, threads)

    def arrived(self, images: Sequence[Any]) -> Sequence[Any] | Tensor:
        return images if self.device_type == "cpu" else upload(images, self.device)

    @property
    def capabilities(self) -> Capabilities:
        try:
            getattr(self, "need_latent", str)("a latent")
        except CheckpointError:
            return replace(super().capabilities, has_latent=False)
        return super().capabilities


@dataclass(frozen=True)
class AdaptedScheduler(Scheduler):
    model: Adapter

    def workload_for(self, height: int, width: int) -> Workload:
        return self.model.workload_for(height, width)

    def layout_for(self, height: int, width: int, threads: int | None = None) -> WorkerLayout:
        return self.model.crew_for(height, width, threads)
