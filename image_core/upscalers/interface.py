"""Define what every kind of model takes and returns. Imports no torch."""

import copy
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import batched
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, Self, runtime_checkable

import numpy as np

from image_core.arrays.color import ColorStats
from image_core.arrays.placement import Device, to_host
from image_core.device.installation import require_torch
from image_core.device.memory import Planner, Size, Workload
from image_core.device.scheduler import Pending, Scheduler
from image_core.device.workers import Workers
from image_core.engines.interface import Engine, LoadSpec, Networks, Previous
from image_core.errors import CheckpointError, NotFiniteError
from image_core.images import ImageArray, Region, Values, factor_between, grey_as, peak, scaled_size
from image_core.kernel.choice import NO_KERNEL
from image_core.options.capabilities import Capabilities
from image_core.options.controls import USUAL_CALIBRATION, Controls, choose_calibration, chosen_controls
from image_core.options.needs import LATENT
from image_core.options.objections import judge_options, raise_refusal, require
from image_core.options.upscale import MAX_STRENGTH, UpscaleOptions, with_defaults

if TYPE_CHECKING:
    import torch
    from torch import Tensor

    from image_core.networks.compact.estimator import DamageEstimator
    from image_core.prompts.prompter import Prompter

ATTRIBUTES = (
    "name", "has_latent", "has_detail", "has_first_stage", "is_cascade", "reads_clips", "generative", "has_fidelity",
    "controls",
)  # fmt: skip
"""The capabilities that an `Upscaler` has as attributes."""


@dataclass(frozen=True)
class Request:
    """Hold one image to upscale. The requests of a batch have one shape and dtype, and set the same fields.

    color_stats: temporal smoothing for the AdaIN colour fix. embedding: (1, L, D), in place of the model's own prompt.
    start: a larger, restored image, which is upsampled in its place. is_multi_frame: that was made of several frames,
    so small text is taken from it.
    mix: gets the upsampled start and a generator's result, and changes that in place before anything else does.
    regions: only these parts are needed; see `Upscaler.computes_regions`. defers_decoding: see `Prediction`.
    deep: the result may have 16 bits whatever the image has, for a later stage.
    noise: the amount found in a single image that was restored, from 0 to 1.
    prepared: set by `Upscaler.prepare`, for that model alone. is_video: the image is a frame of a video.
    """

    image: ImageArray
    color_stats: ColorStats | None = None
    embedding: "Tensor | None" = None
    start: ImageArray | None = None
    is_multi_frame: bool = False
    regions: tuple[Region, ...] = ()
    defers_decoding: bool = False
    deep: bool = False
    mix: Callable[[Values, Values], None] | None = None
    noise: float = 0.0
    prepared: Any = None
    is_video: bool = False


@dataclass(frozen=True)
class Batch:
    """Hold the requests of one model call."""

    requests: Sequence[Request]
    size: Size
    workload: Workload

    def check(self, images: "Tensor") -> None:
        """Raise NotFiniteError for a tensor with NaN."""
        from image_core.device.transfer import check_result

        check_result(images)

    @property
    def images(self) -> list[ImageArray]:
        return [request.image for request in self.requests]

    @property
    def white(self) -> int:
        """Return the code value of white in the results."""
        return 65535 if self.requests[0].deep else peak(self.requests[0].image)

    @property
    def color_stats(self) -> list[ColorStats] | None:
        return [request.color_stats for request in self.requests if request.color_stats] or None


@dataclass(frozen=True)
class Prediction:
    """Hold an upscaled image.

    decode: set where the model has stopped at its latent blend. The image is then only a placeholder, and this
    function blends and returns the result. features: what the next frame's blend needs of this one.
    finish: set where the request was prepared. The image is then a placeholder too, and this function, which runs no
    network, returns the result.
    """

    image: ImageArray
    decode: Callable[[Previous | None], Prediction] | None = None
    features: Any = None
    finish: Callable[[], Prediction] | None = None

    @staticmethod
    def defer(request: Request, finish: Callable[[], Prediction]) -> Prediction:
        """Leave the CPU's last steps to whoever has prepared a request; without that, take them now."""
        return finish() if request.prepared is None else Prediction(request.image, finish=finish)

    def complete(self) -> Prediction:
        """Return the prediction after its `finish`, which may run only once."""
        return self.finish() if self.finish else self

    def download(self) -> Prediction:
        """Return the prediction with an image that any thread may read: an array, or a tensor on CUDA."""
        return self if getattr(self.image, "is_cuda", False) else replace(self, image=self.array())

    def array(self) -> ImageArray:
        """Return the image as an array, also where it is a tensor."""
        return to_host(self.image)


class BlendProfile(NamedTuple):
    """Say how the temporal blend treats the results of a model that is not generative.

    gain: at strength s, the previous result weighs 1 - (1 - s)^gain.
    limit: the largest change, in 8-bit code values; no ghost can be stronger. chroma: it is blended too.
    holds_still: where the source is still, the previous result is kept, since the model shimmers with motion nearby.
    """

    gain: float = 1.0
    limit: float = 8
    chroma: bool = True
    holds_still: bool = False


@runtime_checkable
class TorchModel(Protocol):
    """Stand for an `nn.Module` or a descriptor of spandrel, without importing either library."""

    def __call__(self, image: Any, /) -> Any: ...

    def eval(self) -> Any: ...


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
    runtime: Engine | None = None
    """The engine that has loaded its networks."""
    prefilter: Upscaler | None = None
    """The x1 model that the options name. `__call__` applies it; `predict` does not."""
    default_color_fix = "none"
    declared: Capabilities | None = None
    """What its bundle says; see `capabilities`."""
    has_latent = is_cascade = can_skip_unet = False
    has_first_stage = reads_clips = False
    generative = False
    """Whether it invents texture. A video then gets the temporal filter instead of the blend."""
    has_fidelity = False
    """Whether it takes `--fidelity`."""
    has_detail = True
    """Whether a video needs the detail stage for it, which calls `forward`."""
    is_automatic = False
    """Whether `for_factor` chooses among models."""
    guarded = grain = carries_detail = False
    """Whether the fidelity guard, `--grain auto` and `--detail-every auto` are its defaults."""
    is_pinned = is_single_frame = False
    source_chroma = 0.0
    """What the bundle of a fine-tuned model says; see `BundleConfig`."""
    deinterlacer = "network"
    """What `--deinterlacer auto` stands for."""
    blend = BlendProfile()
    calibration = USUAL_CALIBRATION
    """Chooses the automatic controls for a video that it upscales."""
    source_share = 0.0
    """By how much `--strength auto` lowers the strength of live action; set by `for_damage`."""
    spec: LoadSpec | None = None
    """What a one-step model was loaded from."""
    loaded_as: dict[str, Any] | None = None
    """The arguments of `load_upscaler` that give this model in another process."""
    controls: tuple[str, ...] = ()
    """The restoration controls that its bundle offers."""
    defaults: dict[str, float] | None = None
    """The numbers that its bundle takes for controls at auto."""
    estimator: "DamageEstimator | None" = None
    """Finds the values of the controls that are at auto."""
    damage_sample: ImageArray | None = None
    """The part of an image on which they are found, where the rest is transparent."""
    minutes_per_megapixel = 0.0
    """The estimated time of a large model on this CPU; 0 for other models and devices."""
    uses_torch = True
    has_user_code = True
    """Whether it runs code from outside this package, which may be edited between two jobs."""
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

    def adopt_engine(self, engine: Engine) -> None:
        """Take over what is known of an engine once it has loaded the networks."""
        self.kernel, self.provider, self.uses_torch = engine.version, engine.provider, engine.uses_torch
        self.identity, self.planner.most_bytes = self.identity + engine.identity, engine.most_bytes
        self.planner.is_on_gpu = engine.is_on_gpu
        self.planner.leave_gpu = engine.leave_gpu
        self.runtime = engine

    def forward(self, batch: Batch) -> list[Prediction]:
        """Run the model once. The scheduler retries what runs out of memory or is not finite."""
        raise NotImplementedError

    def prepare(self, request: Request, size: Size) -> Request:  # noqa: ARG002
        """Do in advance what `forward` needs no network for, so that a GPU need not wait. See `Prediction.finish`."""
        return request

    def __call__(self, images: Sequence[ImageArray], size: Size | None = None) -> list[ImageArray]:
        """Upscale images; each is processed independently, without temporal filtering.

        images: (H, W, 3) RGB of uint8 or uint16, all of one size and type.
        size: height and width of the results, in place of the scale.

        Returns one array for each image, `options.scale` times as large, of the same type. This runs the model alone:
        `upscale_image` also applies `restore_color` and `faces`.
        Raises TypeError for other images, OutOfMemoryError when not even the smallest tile fits.
        """
        check_images(images)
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
                done += self.scheduler.for_stills().run(next_batch, size)
            except NotFiniteError as error:
                raise NotFiniteError(len(done) + error.index) from error
        return done

    def submit(self, request: Request, size: Size) -> Pending[Prediction]:
        """Queue one request for the CPU workers; blocks while their queue is full."""
        scheduler = self.scheduler.for_stills()
        return scheduler.submit(lambda workload: self.forward(Batch([request], size, workload))[0], size)

    def submit_each(self, requests: Sequence[Request], size: Size) -> Callable[[], list[Prediction]]:
        pending = [self.submit(request, size) for request in requests]
        return lambda: [one.result(index) for index, one in enumerate(pending)]

    def submit_batch(self, requests: Sequence[Request], size: Size) -> Callable[[], list[Prediction]]:
        """Start one batch, and return a function that waits for it. A GPU or a single worker computes only then."""
        if not self.workers.is_active or (self.workers.count == 1 and len(requests) == 1):
            return partial(self.predict, requests, size)

        def call(workload: Workload) -> list[Prediction]:
            parts = batched(requests, workload.batch, strict=False)  # a shortage of memory lowers the batch
            return [one for part in parts for one in self.forward(Batch(part, size, workload))]

        return self.scheduler.for_stills().submit(call, size).result

    def find_array_device(self, size: Size, workload: Workload | None = None) -> Device:
        """Return the GPU on which images of this output size stay around the model's calls; None is the host."""
        if self.has_user_code:  # it expects arrays
            return None
        return self.planner.choose_array_device(size, workload or self.scheduler.workload_for(*size))

    @property
    def scheduler(self) -> Scheduler:
        return Scheduler(self.planner, self.workers, self.options, self.report, self.networks)

    @property
    def networks(self) -> Networks:
        return ()

    @property
    def computes_regions(self) -> bool:
        """Return whether `forward` saves time on a request with regions."""
        return False

    @property
    def adjusts_output(self) -> bool:
        """Return whether the adaptive strength or a colour fix is on."""
        return self.options.adaptive or self.options.keep_tones or self.color_fix != "none"

    @property
    def is_on_gpu(self) -> bool:
        """Return whether a GPU computes, through any engine. This decides processes, memory and regions."""
        return self.planner.is_on_gpu

    @property
    def uses_vulkan(self) -> bool:
        """Return whether the networks were loaded onto a GPU through Vulkan."""
        return self.kernel.startswith("vulkan")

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

    @property
    def capabilities(self) -> Capabilities:
        """Return what the model can do: what its attributes say, and for the rest what its bundle does."""
        usual = Capabilities(name=self.name, max_strength=MAX_STRENGTH if self.has_fidelity else 1.0)
        own = {name: getattr(self, name) for name in ATTRIBUTES}
        return replace(self.declared or usual, has_x1_prefilter=self.prefilter is not None, **own)

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        """Return the same model, its weights shared, with other options. Raises CheckpointError if it lacks one."""
        # what it holds already was checked, or chosen by the program
        objections = judge_options(self.capabilities, options)
        raise_refusal(one for one in objections if getattr(options, one.option) != getattr(self.options, one.option))
        if options.prefilter != self.options.prefilter:
            raise CheckpointError(f"{self.name} was loaded with another prefilter; load it again with these options")
        other = copy.copy(self)
        other.options = with_defaults(options, self.defaults)
        return other

    def with_damage_sample(self, part: ImageArray | None) -> Self:
        """Return the same model for an image of which only this part shows the damage; None is all of it."""
        if part is None:
            return self
        other = copy.copy(self)
        other.damage_sample = part
        return other

    def for_damage(self, found: Controls | None, is_image: bool = False) -> Self:
        """Return the same model with numbers for the controls at auto: what its estimator found, else 0."""
        other = copy.copy(self)
        chosen = chosen_controls(self.options, found or Controls(), is_image, self.calibration)
        offered = Controls._fields if self.estimator else self.controls
        numbers = {name: getattr(chosen, name) for name in offered}
        other.options = replace(self.options, strength=self.options.base_strength, **numbers)
        if found and self.options.strength == "auto":
            other.source_share = choose_calibration(self.options, is_image, self.calibration).source_share(found)
        return other

    @property
    def restores(self) -> bool:
        """Return whether a restoration network runs, whose chroma is better than the source's."""
        return False

    def for_factor(self, factor: float) -> Upscaler:  # noqa: ARG002
        """Return the model for an upscale factor: this one, unless the choice is automatic."""
        return self

    def require_latent(self, feature: str) -> Upscaler:
        """Return a model with a latent, for the feature that is named. Raises CheckpointError."""
        if not self.has_latent:
            require_torch(feature, "leave it out")
        require(self.capabilities, LATENT, feature)
        return self


def check_images(images: Sequence[Any]) -> None:
    """Raise TypeError unless all are RGB arrays of integers."""
    for image in images:
        if not (isinstance(image, np.ndarray) and image.dtype in (np.uint8, np.uint16) and image.shape[2:] == (3,)):
            raise TypeError(
                "images: expected a list of arrays (H, W, 3) of uint8 or uint16; upscale_image takes one array or "
                "PIL image, and OSEDiffPipeline takes tensors"
            )
