"""Define how every kind of model is loaded, and what it takes and returns. Imports no torch."""

import copy
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Self

import numpy as np

from image_core.backends.kernel.choice import NO_KERNEL
from image_core.bundle import Bundle
from image_core.controls import Controls, chosen_controls
from image_core.device.installation import require_torch
from image_core.device.memory import Planner, Size, Workload
from image_core.device.precision import Check, check_result
from image_core.device.scheduler import Pending, Scheduler
from image_core.device.workers import Workers
from image_core.errors import CheckpointError, NotFiniteError
from image_core.images import AnyImage, ImageArray, factor_between, grey_as, peak, scaled_size
from image_core.kinds import Fusion
from image_core.options import Engine, UpscaleOptions, refuse_diffusion_settings, refuse_missing_controls, with_defaults

if TYPE_CHECKING:
    import torch
    from torch import Tensor

    from image_core.color import ColorStats
    from image_core.compact.estimator import DamageEstimator
    from image_core.prompts.prompter import Prompter


@dataclass(frozen=True, eq=False)
class LoadSpec:
    """Hold the argument of each kind's `load`. device and the dtypes are torch's names, such as cuda:0 and float16.

    gpu: the number of the GPU that onnxruntime may use. int16: the kernel may multiply in 16-bit integers.
    """

    bundle: Bundle
    options: UpscaleOptions
    device: str
    dtype: str
    autoencoder_dtype: str
    engine: Engine
    report: Callable[[str], None]
    gpu: int | None = None
    int16: bool = False

    def identity(self, digest: str) -> str:
        """Return the identity of the model with these weights."""
        return " ".join((self.bundle.config.name, digest, *dict.fromkeys((self.dtype, self.autoencoder_dtype))))


@dataclass(frozen=True)
class Request:
    """Hold one image to upscale. The requests of a batch have one shape and dtype, and set the same fields.

    color_stats: temporal smoothing for the AdaIN colour fix. embedding: (1, L, D), in place of the model's own prompt.
    start: a larger image that is upsampled in its place. keep_latent: for the latent blend.
    decode: False stops at the latent, and the image of the prediction is the upsampled start.
    plain: what stands in for the result on small text, where that is not the start.
    deep: the result may have 16 bits whatever the image has, for a later stage.
    """

    image: ImageArray
    color_stats: "ColorStats | None" = None
    embedding: "Tensor | None" = None
    start: AnyImage | None = None
    keep_latent: bool = False
    decode: bool = True
    plain: AnyImage | None = None
    deep: bool = False


@dataclass(frozen=True)
class Batch:
    """Hold the requests of one model call. check: call it with the unrounded result; raises NotFiniteError."""

    requests: Sequence[Request]
    size: Size
    workload: Workload
    check: Check = check_result

    @property
    def images(self) -> list[ImageArray]:
        return [request.image for request in self.requests]

    @property
    def white(self) -> int:
        """Return the code value of white in the results."""
        return 65535 if self.requests[0].deep else peak(self.requests[0].image)

    @property
    def color_stats(self) -> "list[ColorStats] | None":
        return [request.color_stats for request in self.requests if request.color_stats] or None


@dataclass(frozen=True)
class Prediction:
    """Hold an upscaled image, on the model's device.

    source: the input, where it was uploaded to a GPU. With `keep_latent`: latent, the clean latent, and reencoded,
    the latent of the image, both (1, C, h, w). Without `decode`: latent, and reference, the upsampled input,
    (1, 3, H, W) in [-1, 1]. mask: the weight of the model's result, (1, 1, h, w) or None for 1.
    share: with `reference`, how much of the generator's change is kept.
    """

    image: AnyImage
    latent: "Tensor | None" = None
    reencoded: "Tensor | None" = None
    source: "Tensor | None" = None
    mask: "Tensor | None" = None
    reference: "Tensor | None" = None
    share: float = 1.0

    @property
    def is_decoded(self) -> bool:
        """Return whether the image is the result, and not the generator's input; see `Request.decode`."""
        return self.latent is None or self.reencoded is not None

    def array(self) -> ImageArray:
        """Return the image in main memory."""
        if isinstance(self.image, np.ndarray):
            return self.image
        from image_core.device.transfer import Download

        return Download(self.image).array()

    def on_cpu(self) -> "Prediction":
        return replace(self, image=self.array(), source=None)


class Upscaler:
    """Upscale batches of images with a loaded model and its settings. Knows nothing of files or time.

    A kind of model is a subclass that implements `forward`. Threads may share an instance.

    planner: knows the device and the model's memory per pixel. identity: distinguishes weights and precisions.
    report: called with a message when memory runs short or half precision overflows.
    progress: may be set to a function that is called with the finished share of the current batch, 0 to 1.
    """

    kernel = NO_KERNEL
    """Version of the kernel that computes in torch's place."""
    provider = ""
    """The execution provider, where onnxruntime computes."""
    prefilter: "Upscaler | None" = None
    """The x1 model that the options name. `__call__` applies it; `predict` does not."""
    default_color_fix = "none"
    has_latent = generative = is_recurrent = is_cascade = can_skip_unet = False
    is_automatic = False
    """Whether `for_factor` chooses among models."""
    blends_latent = False
    """Whether it is trained with the latent blend, and so decodes after that; see `Request.decode`."""
    blend_limit: float | None = None
    """How far the temporal blend may change its result, in 8-bit code values; None is any amount."""
    guarded = False
    """Whether the fidelity guard follows it by default."""
    follows_restoration = False
    """Whether it is an `AfterRestoration`."""
    grain = False
    """Whether `--grain` is auto by default."""
    carries_detail = False
    """Whether `--detail-every` is auto by default on a CPU."""
    shimmers = False
    """Whether still regions of its result change with motion nearby, so that the temporal blend must keep them."""
    controls: tuple[str, ...] = ()
    """The restoration controls that its bundle offers."""
    defaults: dict[str, float] | None = None
    """The numbers that its bundle takes for controls at auto."""
    estimator: "DamageEstimator | None" = None
    """Finds the values of the controls that are at auto."""
    fusion = Fusion()
    uses_torch = True
    prompter: "Prompter | None" = None

    def __init__(
        self,
        options: UpscaleOptions,
        planner: Planner,
        name: str,
        identity: str,
        report: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.options, self.name, self.identity, self.report = options, name, identity, report
        self.planner, self.workers = planner, Workers(planner.device_type)
        self.progress: Callable[[float], None] = lambda _: None

    def forward(self, batch: Batch) -> list[Prediction]:
        """Run the model once. The scheduler retries what runs out of memory or is not finite."""
        raise NotImplementedError

    def __call__(self, images: Sequence[ImageArray], size: Size | None = None) -> list[ImageArray]:
        """Upscale images; each is processed independently, without temporal filtering.

        images: (H, W, 3) RGB of uint8 or uint16, all of one size and type.
        size: height and width of the results, in place of the scale.

        Returns one array for each image, `options.scale` times as large, of the same type.
        Raises OutOfMemoryError when not even the smallest tile fits.
        """
        model = self.for_factor(factor_between(images[0].shape, size) if size and images else self.options.scale)
        images = model.prefilter(images) if model.prefilter else images
        predictions = model.predict([Request(image) for image in images], size)
        return [grey_as(image, one.array()) for image, one in zip(images, predictions, strict=True)]

    def predict(self, requests: Sequence[Request], size: Size | None = None) -> list[Prediction]:
        """Return a prediction for each request, in as many batches as memory requires."""
        if not requests:
            return []
        height, width = requests[0].image.shape[:2]
        size = size or scaled_size(height, width, self.options.scale)
        if self.workers.is_active:
            return self.submit_each(requests, size)()
        done: list[Prediction] = []

        def next_batch(workload: Workload) -> list[Prediction]:
            return self.forward(Batch(requests[len(done) : len(done) + workload.batch], size, workload))

        while len(done) < len(requests):
            try:
                done += self.scheduler.run(next_batch, size)
            except NotFiniteError as error:
                raise NotFiniteError(len(done) + error.index) from error
        return done

    def submit(self, request: Request, size: Size) -> Pending[Prediction]:
        """Queue one request for the CPU workers; blocks while their queue is full."""
        return self.scheduler.submit(lambda workload: self.forward(Batch([request], size, workload))[0], size)

    def submit_each(self, requests: Sequence[Request], size: Size) -> Callable[[], list[Prediction]]:
        pending = [self.submit(request, size) for request in requests]
        return lambda: [one.result(index) for index, one in enumerate(pending)]

    def submit_batch(self, requests: Sequence[Request], size: Size) -> Callable[[], list[Prediction]]:
        """Start one batch, and return a function that waits for it. A single CPU worker computes only then."""
        if self.workers.count > 1:
            return self.submit_each(requests, size)
        predict = partial(self.predict, requests, size)
        if self.device_type == "cpu" or not requests:
            return predict
        return self.scheduler.launch(lambda *how: self.forward(Batch(requests, size, *how)), size, predict)

    @property
    def scheduler(self) -> Scheduler:
        return Scheduler(self.planner, self.workers, self.options, self.report, self.networks)

    @property
    def networks(self) -> Sequence[tuple[str, object]]:
        """Return the networks by name, in the order in which they fall back to float32 after an overflow."""
        return ()

    @property
    def adjusts_output(self) -> bool:
        """Return whether the adaptive strength or a colour fix is on."""
        return self.options.adaptive or self.options.keep_tones or self.color_fix != "none"

    @property
    def device_type(self) -> str:
        """Return "cpu", "cuda" or "mps", without importing torch as `device` does."""
        return self.planner.device_type

    @property
    def device(self) -> "torch.device":
        import torch

        return torch.device(self.planner.device)

    @property
    def color_fix(self) -> str:
        return self.default_color_fix if self.options.color_fix == "auto" else self.options.color_fix

    def with_options(self, options: UpscaleOptions) -> "Upscaler":
        """Return the same model, its weights shared, with other options. Raises CheckpointError if it lacks one."""
        if not self.has_latent:
            refuse_diffusion_settings(options, self.name)
        refuse_missing_controls(options, self.name, self.controls)
        if options.prefilter != self.options.prefilter:
            raise CheckpointError(f"{self.name} was loaded with another prefilter; load it again with these options")
        other = copy.copy(self)
        other.options = with_defaults(options, self.defaults)
        return other

    def for_damage(self, found: Controls | None, is_image: bool = False) -> Self:
        """Return the same model with numbers for the controls at auto: what its estimator found, else 0."""
        other = copy.copy(self)
        chosen = chosen_controls(self.options, found or Controls(), is_image, self.is_cascade)
        other.options = replace(self.options, **chosen._asdict())
        return other

    @property
    def restores(self) -> bool:
        """Return whether a restoration network runs, whose chroma is better than the source's."""
        return False

    def for_factor(self, factor: float) -> "Upscaler":  # noqa: ARG002
        """Return the model for an upscale factor: this one, unless the choice is automatic."""
        return self

    def on_tensors(self) -> "Upscaler":
        """Return the same model in the form that exposes its networks to torch."""
        return self

    def require_latent(self, feature: str) -> "Upscaler":
        """Return a model with a latent, for the feature that is named. Raises CheckpointError."""
        if not self.has_latent:
            require_torch(feature, "leave it out")
            raise CheckpointError(f"{feature} needs a model with a latent, which {self.name} has not; use --model lite")
        return self
