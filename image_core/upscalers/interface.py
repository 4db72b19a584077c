"""Define what every kind of model takes and returns. Imports no torch."""

import copy
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import batched
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Protocol, Self, cast, overload, runtime_checkable

from image_core.arrays.color import grey_as
from image_core.arrays.layouts import AnyArray, give_images, take_images
from image_core.arrays.placement import Device
from image_core.device.installation import require_torch
from image_core.device.memory import Planner, Size, Workload
from image_core.device.scheduler import Pending, Scheduler
from image_core.device.workers import Workers
from image_core.engines.interface import Engine, Networks, Previous
from image_core.errors import CheckpointError, numbering_from
from image_core.images import ImageArray, factor_between, scaled_size
from image_core.options.arguments import check_argument
from image_core.options.capabilities import Capabilities
from image_core.options.changes import FIXED_AT_LOAD
from image_core.options.controls import Controls, choose_calibration, chosen_controls
from image_core.options.given import select_given
from image_core.options.needs import LATENT
from image_core.options.objections import judge_options, raise_refusal, require
from image_core.options.spec import specs_of
from image_core.options.upscale import MAX_STRENGTH, UpscaleOptions, with_defaults
from image_core.upscalers.batch import Batch, Prediction, Request
from image_core.upscalers.traits import ATTRIBUTES, Traits

if TYPE_CHECKING:
    import torch

type BatchStep[S, T] = Callable[[Sequence[S], Size, Workload], list[T]]
"""Gives a result for each item of a batch, for an output size."""


@runtime_checkable
class TorchModel(Protocol):
    """Stand for an `nn.Module` or a descriptor of spandrel, without importing either library."""

    def __call__(self, image: Any, /) -> Any: ...

    def eval(self) -> Any: ...


@runtime_checkable
class PipelineModel(Protocol):
    """Stand for an `OSEDiffPipeline`, without importing torch."""

    def make_upscaler(self) -> Upscaler: ...


class Upscaler(Traits):
    """Upscale batches of images with a loaded model and its settings. Knows nothing of files or time.

    A kind of model is a subclass that implements `forward`. Threads may share an instance.
    It may also offer `forward` in steps, which a video's stages call: `preprocess_request`, `infer_batch` and
    `postprocess_output`. With a latent, `encode_batch` and `decode_latent` are the two halves of `infer_batch`.
    Only the model reads the values between its steps.

    planner: knows the device and the model's memory per pixel. identity: distinguishes weights and precisions.
    report: called with a message when memory runs short or half precision overflows.
    progress: may be set to a function that is called with the finished share of the current batch, 0 to 1.
    """

    runtime: Engine | None = None
    """The engine that has loaded its networks."""
    prefilter: Upscaler | None = None
    """The x1 model that the options name. `__call__` applies it; `predict` does not."""
    loaded_as: dict[str, Any] | None = None
    """The arguments of `load_upscaler` that give this model in another process."""
    backend: Mapping[str, str] = MappingProxyType({})
    """The device, precision and engine that `load_upscaler` was asked for."""
    reload: Callable[[UpscaleOptions], Upscaler] | None = None
    """Loads the same model with some options. It is pickled in place of the weights."""
    damage_sample: ImageArray | None = None
    """The part of an image on which the automatic controls are found, where the rest is transparent."""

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

    def forward_requests(self, requests: Sequence[Request], size: Size, workload: Workload) -> list[Prediction]:
        return self.forward(Batch(requests, size, workload))

    @property
    def has_steps(self) -> bool:
        """Return whether its first and its last step do work that can run beside the networks."""
        return False

    def preprocess_request(self, request: Request, size: Size, workload: Workload | None = None) -> Any:  # noqa: ARG002
        """Return the input of the networks for one image. This runs none of them."""
        return request

    def infer_batch(self, inputs: Sequence[Any], size: Size, workload: Workload) -> list[Any]:
        """Run the networks on a batch. Any thread may read the outputs. Raises NotFiniteError."""
        return [prediction.download().image for prediction in self.forward_requests(inputs, size, workload)]

    def postprocess_output(self, inputs: Any, output: Any) -> ImageArray:  # noqa: ARG002
        """Return the result of one image. This runs no network, and may overwrite the output."""
        return cast(ImageArray, output)

    def encode_batch(self, inputs: Sequence[Any], size: Size, workload: Workload) -> list[Any] | None:
        """Run a batch up to the latent blend; None if the workload has none. Raises NotFiniteError."""
        raise NotImplementedError

    def decode_latent(self, inputs: Any, latent: Any, previous: Previous | None, workload: Workload) -> tuple[Any, Any]:
        """Blend a latent with the previous frame. Return the output, and the next frame's `Previous.features`."""
        raise NotImplementedError

    @overload
    def __call__(self, images: AnyArray, size: Size | None = None) -> AnyArray: ...
    @overload
    def __call__(self, images: Sequence[AnyArray], size: Size | None = None) -> list[AnyArray]: ...
    def __call__(self, images: Any, size: Size | None = None) -> Any:
        """Upscale RGB images with the model alone, each by itself.

        images: an array or a tensor, a batch, or a list of images of one size and type.
        size: height and width of the results, in place of the scale.

        Returns the same kind of object. Raises TypeError or ValueError for other images, or OutOfMemoryError.
        A model that was loaded with colour corrections or `faces` raises ValueError: pass it to `upscale_image`.
        """
        self.refuse_stages("a call of the model")
        check_argument("size", size, Sequence | None)
        return give_images(self.upscale_arrays(take_images(images, "images"), size), images)

    def refuse_stages(self, work: str) -> None:
        """Raise ValueError if an option is set that is applied around the model. work: what runs the model alone."""
        for spec in specs_of(UpscaleOptions):
            if spec.stage and getattr(self.options, spec.name) != spec.default:
                raise ValueError(
                    f"{spec.name} has no effect on {work}; load the model without it, or use "
                    "upscale_image(image, model=model)"
                )

    def refuse_other_backend(self, device: str, precision: str, engine: str) -> None:
        """Raise ValueError for an argument of `load_upscaler` that the model does not run with."""
        is_there = not self.uses_vulkan and device in (self.planner.device, self.device_type)
        asked = {"device": "auto" if is_there else device, "precision": precision, "engine": engine}
        for name, value in asked.items():
            if value not in ("auto", self.backend.get(name)):
                raise ValueError(f"{name}={value!r} has no effect on a loaded model; choose it when you load the model")

    def upscale_arrays(self, images: Sequence[ImageArray], size: Size | None = None) -> list[ImageArray]:
        """Do as a call for arrays of code values. A result that was computed on CUDA stays there."""
        model = self.for_factor(factor_between(images[0].shape, size) if size and images else self.options.scale)
        images = model.prefilter(images) if model.prefilter else images
        predictions = model.predict([Request(image) for image in images], size)
        return [grey_as(image, one.download().image) for image, one in zip(images, predictions, strict=True)]

    def __copy__(self) -> Self:
        other = object.__new__(type(self))
        vars(other).update(vars(self))
        return other

    def __reduce__(self) -> tuple[Any, ...]:
        if self.reload is None:
            raise TypeError(f"{self.name}: only a model from load_upscaler can be pickled or deep-copied")
        return self.reload, (self.options,)

    def predict(self, requests: Sequence[Request], size: Size | None = None) -> list[Prediction]:
        """Return a prediction for each request, in as many batches as memory requires."""
        if not requests:
            return []
        height, width = requests[0].image.shape[:2]
        size = size or scaled_size(height, width, self.options.scale)
        if self.workers.is_active:
            return self.submit_each(requests, size)()
        return self.run_batches(self.forward_requests, requests, size)

    def run_batches[S, T](self, step: BatchStep[S, T], items: Sequence[S], size: Size) -> list[T]:
        """Run a step in this thread, in as many batches as memory requires."""
        done: list[T] = []

        def next_batch(workload: Workload) -> list[T]:
            return step(items[len(done) : len(done) + workload.batch], size, workload)

        while len(done) < len(items):
            with numbering_from(len(done)):
                done += self.scheduler.for_stills().run(next_batch, size)
        return done

    def submit(self, request: Request, size: Size) -> Pending[Prediction]:
        """Queue one request for the CPU workers; blocks while their queue is full."""
        scheduler = self.scheduler.for_stills()
        return scheduler.submit(lambda workload: self.forward(Batch([request], size, workload))[0], size)

    def submit_each(self, requests: Sequence[Request], size: Size) -> Callable[[], list[Prediction]]:
        pending = [self.submit(request, size) for request in requests]
        return lambda: [one.result(index) for index, one in enumerate(pending)]

    def submit_batch[S, T](self, step: BatchStep[S, T], items: Sequence[S], size: Size) -> Callable[[], list[T]]:
        """Start one batch, and return a function that waits for it. A GPU computes only then."""
        if not self.workers.is_active:
            return partial(self.run_batches, step, items, size)

        def call(workload: Workload) -> list[T]:
            parts = batched(items, workload.batch, strict=False)  # a shortage of memory lowers the batch
            return [one for part in parts for one in step(part, size, workload)]

        submit = partial(self.scheduler.for_stills().submit, call, size)
        if self.workers.count == 1 and len(items) == 1:  # a single worker starts only when its result is due
            return lambda: submit().result()
        return submit().result

    def find_array_device(self, size: Size, workload: Workload | None = None) -> Device:
        """Return the GPU on which images of this output size stay around the model's calls; None is the host."""
        if self.has_user_code:  # it expects arrays
            return None
        return self.planner.choose_array_device(size, workload or self.scheduler.workload_for(*size))

    @property
    def scheduler(self) -> Scheduler:
        return Scheduler(self.planner, self.workers, self.options, self.report, lambda: self.networks)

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

    def with_changes(self, options: UpscaleOptions) -> Upscaler:
        """Return the same model with those of the options that are set. Raises CheckpointError or ValueError."""
        changed = replace(self.options, **select_given(options))
        for name in FIXED_AT_LOAD:
            if getattr(changed, name) != getattr(self.options, name):
                raise ValueError(f"options: {name} is fixed when a model is loaded; give it to load_upscaler")
        return self.with_options(changed)

    def with_callbacks(self, report: Callable[[str], None], progress: Callable[[float], None] | None = None) -> Self:
        """Return the same model for one caller, since other threads may use this one."""
        other = copy.copy(self)
        other.report = report
        other.progress = progress or self.progress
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
