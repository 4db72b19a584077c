"""Load a model by the name that people give it, on the device and in the precision that fit it here."""

import math
import os
from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Any, cast

from image_core.kernel.choice import NO_KERNEL
from image_core.kinds import ONNX
from image_core.models.catalogue import NO_MODEL, find_model, resolve_tier, usable_names
from image_core.models.prefilters import find_prefilters
from image_core.models.read_capabilities import read_capabilities
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.controls import Controls, is_automatic
from image_core.options.objections import judge_backend, judge_options, raise_refusal
from image_core.options.upscale import Engine, Precision, UpscaleOptions, with_defaults
from image_core.reporting.activity import doing
from image_core.reporting.remarks import Remark
from image_core.upscalers.auto import AutoUpscaler, Candidates
from image_core.upscalers.chained import AddedDetail
from image_core.upscalers.choice import Choice, automatic_models, choose_model, runs_on_vulkan
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.interface import PipelineModel, TorchModel, Upscaler
from image_core.upscalers.load import load_bundle
from image_core.upscalers.restored import strip_restoration_options


@check_arguments
def load_upscaler(
    model: AnyPath | TorchModel | PipelineModel = "auto",
    options: UpscaleOptions | None = None,
    *,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    report: Callable[[str], None] | None = None,
    any_factor: bool = False,
) -> Upscaler:
    """Load a model once, for many calls.

    model: a name such as "fast", "standard" or "best", a bundle folder, or a community model (PyTorch weights or
        ONNX). "auto" is "standard" here: sd21 where it is installed and has a GPU, else lite-x2 up to a factor
        of 3 and lite above. "auto-crisp" never takes sd21, and "auto-faithful" takes the faithful models.
        An `nn.Module` or a descriptor of spandrel is copied, and runs on torch at its own scale unless one is set. It
        maps (1, 3, H, W) in 0 to 1 to the same, a whole number of times as large. An `OSEDiffPipeline` runs with its
        present weights, device and precision.
    options, device, precision, engine, report: as in `upscale`.
    any_factor: a size will be given in place of the scale, so an automatic name reports its model at the first use.

    Raises ModelNotFoundError for a model or device that is not here, or CheckpointError for damaged weights.
    """
    report = report or (lambda _: None)

    def make_reloadable(upscaler: Upscaler, source: AnyPath | TorchModel | PipelineModel) -> Upscaler:
        upscaler.reload = partial(load_upscaler, source, device=device, precision=precision, engine=engine)
        upscaler.backend = {"device": device, "precision": precision, "engine": engine}
        return upscaler

    if isinstance(model, PipelineModel):
        own = model.make_upscaler().with_callbacks(report)
        own.refuse_other_backend(device, precision, engine)
        return make_reloadable(own if options is None else own.with_changes(options), model)
    if isinstance(model, TorchModel):
        from image_core.upscalers.torch_module import ModuleUpscaler

        if engine not in ("auto", "torch"):
            raise ValueError(f"engine: a module runs only on torch, got {engine!r}")
        module = ModuleUpscaler(model, options, device, precision, report)
        return make_reloadable(module, module.network)
    model = str(model)
    given = options or UpscaleOptions()
    if given.compile and engine == "auto":
        engine = "torch"
    load_before = cache(partial(load_prefilter, given, report))  # once for both models of an automatic name
    report_once = cache(report)

    def load_named(name: str, settings: UpscaleOptions | None) -> tuple[Upscaler, str]:
        with doing("loading the model"):
            upscaler, announcement = load_parts(name, settings)
        upscaler.loaded_as = {
            "model": name,
            "options": settings,
            "device": upscaler.planner.device if upscaler.device_type == "cuda" else device,  # with its number
            "precision": precision,
            "engine": engine,
        }
        is_path = os.path.exists(name) and resolve_tier(name) not in usable_names()  # noqa: PTH110 - never raises
        return make_reloadable(upscaler, Path(name).absolute() if is_path else name), announcement

    def load_parts(name: str, settings: UpscaleOptions | None) -> tuple[Upscaler, str]:
        choice = choose_model(name, device, precision, report_once, engine)
        settings = settings or UpscaleOptions(choice.bundle.config.scale)
        prefilters = find_prefilters(choice.bundle, given.prefilter)
        capabilities = read_capabilities(choice.bundle, prefilters)
        raise_refusal(
            [*judge_options(capabilities, settings), *judge_backend(capabilities, settings, precision, engine)]
        )
        if choice.bundle is NO_MODEL:
            return load_resize(settings, report)
        x1, restorer, _ = prefilters
        first = None if x1 is None else load_before(x1, *place_prefilter(x1, choice, device))
        if restorer is None:
            upscaler, announcement = load_choice(choice, settings, report)
        else:
            same_precision = "fp32" if precision == "fp32" else "auto"
            same_engine = choice.engine if engine == "torch" or choice.engine == "vulkan" else "auto"
            compact = cast(CompactUpscaler, load_before(str(restorer.path), choice.device, same_precision, same_engine))
            second, announcement = load_choice(choice, strip_restoration_options(settings), report)
            upscaler = AddedDetail(compact, second, with_defaults(settings, compact.defaults))
        if first is not None:
            put_before(upscaler, first)
        upscaler.declared = capabilities
        return upscaler, announcement

    if (pair := automatic_models(model, device)) is not None:
        return make_reloadable(
            AutoUpscaler(Candidates(model, pair[1], precision, load_named), given, any_factor), model
        )
    upscaler, announcement = load_named(model, options)
    report(announcement)
    return upscaler


def reload_upscaler(model: Upscaler, /, **changes: str) -> Upscaler:
    """Load a model again, with other arguments of `load_upscaler`."""
    assert model.loaded_as is not None
    arguments: dict[str, Any] = {**model.loaded_as, "options": model.options, **changes}
    other = load_upscaler(**arguments, report=model.report).for_factor(math.inf)  # "auto" is its one-step model here
    other.progress = model.progress
    return other


def place_prefilter(name: str, main: Choice, device: str) -> tuple[str, Precision, Engine]:
    """Return the device, precision and engine of an x1 model, which follows the main model to Vulkan or the CPU."""
    if main.engine == "vulkan" and runs_on_vulkan(find_model(name)):
        return "cpu", "auto" if main.half else "fp32", "vulkan"
    has_declined_vulkan = main.device == "cpu" and runs_on_vulkan(main.bundle)
    is_onnx = ONNX in (main.bundle.config.kind, find_model(name).config.kind)  # onnxruntime finds its own GPU
    return "cpu" if has_declined_vulkan and not is_onnx else device, "auto", "auto"


def load_resize(options: UpscaleOptions, report: Callable[[str], None]) -> tuple[Upscaler, str]:
    """Do as `load_choice` for `--model none`."""
    upscaler = load_bundle(NO_MODEL, options, device="cpu", dtype="float32", report=report)
    return upscaler, Remark(f"model: none. {NO_MODEL.config.description}")


def load_recurrence(upscaler: Upscaler) -> CompactUpscaler:
    """Load the compact network for clean sources, on the device of a model that has no first stage: `--fuse`."""
    options = UpscaleOptions(2, **Controls()._asdict())
    engine: Engine = "vulkan" if upscaler.uses_vulkan else "auto"
    model = load_upscaler("lite-x2", options, device=upscaler.planner.device, precision="fp32", engine=engine)
    return cast(CompactUpscaler, model)


def put_before(upscaler: Upscaler, x1: Upscaler) -> None:
    # the estimator and the guard look at the source, and would find there what the prefilter has removed
    if upscaler.estimator is not None and is_automatic(upscaler.options):
        upscaler.report(
            "note: with --prefilter, --denoise and the other restoration controls are 0 unless you set them"
        )
    upscaler.prefilter, upscaler.estimator, upscaler.guarded = x1, None, False
    upscaler.identity += f" after{x1.identity.removeprefix(x1.name)}"


def load_prefilter(
    options: UpscaleOptions, report: Callable[[str], None], name: str, device: str, precision: Precision, engine: Engine
) -> Upscaler:
    """Load a model that runs before another, with the tiles of the options. Raises as `load_upscaler`."""
    choice = choose_model(name, device, precision, report, engine)
    config = choice.bundle.config
    own = UpscaleOptions(config.scale, tile_px=options.tile_px, tile_overlap_px=options.tile_overlap_px)
    prefilter, announcement = load_choice(choice, own, report)
    report(Remark(f"prefilter: {announcement.removeprefix('model: ').removesuffix(f'. {config.description}')}"))
    return prefilter


def load_choice(choice: Choice, options: UpscaleOptions, report: Callable[[str], None]) -> tuple[Upscaler, str]:
    """Return the model, and the line that says where it runs."""
    bundle = choice.bundle
    dtype, other = choice.dtypes
    if bundle.kind.is_large and choice.device == "cpu":
        report(
            f"note: {bundle.config.name} wants a GPU, and none is used: a frame can take minutes; "
            "--model lite is made for CPUs"
        )
    upscaler = load_bundle(
        bundle, options, device=choice.device, dtype=dtype, autoencoder_dtype=other, report=report,
        engine=choice.engine, gpu=choice.gpu, int16=choice.int16, half=choice.half,
    )  # fmt: skip
    if upscaler.provider:
        place = f"{upscaler.provider} through onnxruntime"
        return upscaler, f"model: {upscaler.name} on {place}. {bundle.config.description}"
    if choice.engine == "vulkan" and not upscaler.is_on_gpu:  # a variant of the architecture
        choice = replace(choice, engine="kernel")
    if choice.engine == "kernel" and upscaler.kernel == NO_KERNEL:  # it could not be used, which was reported
        choice = replace(choice, engine="torch")
    choice = replace(choice, int16=upscaler.kernel.endswith("int16"))  # not every network gets it
    is_routine = choice.device == "cpu" and choice.engine in ("kernel", "torch")  # owners of a GPU want to see it used
    return upscaler, Remark(f"model: {choice}") if is_routine else f"model: {choice}"
