"""Load the upscaler of a bundle, whatever its kind."""

import threading
from collections.abc import Callable
from contextlib import nullcontext
from importlib import import_module
from typing import TYPE_CHECKING

from humanize import naturalsize

from image_core.bundle import Bundle
from image_core.device.free_memory import free_bytes
from image_core.device.memory import attempt, empty_cache
from image_core.engines.interface import LoadSpec
from image_core.errors import OutOfMemoryError
from image_core.models.read_capabilities import read_capabilities
from image_core.options.objections import judge_options, raise_refusal
from image_core.options.upscale import Engine, UpscaleOptions, with_defaults
from image_core.upscalers.interface import Upscaler

if TYPE_CHECKING:
    import torch

_LOADING_LARGE = threading.RLock()
"""diffusers replaces its own module while it is imported, so a second thread would get one without its classes."""


def load_bundle(
    bundle: Bundle,
    options: UpscaleOptions,
    *,
    device: "torch.device | str",
    dtype: "torch.dtype | str",
    autoencoder_dtype: "torch.dtype | str | None" = None,
    report: Callable[[str], None] = lambda _: None,
    engine: Engine = "torch",
    gpu: int | None = None,
    int16: bool = False,
    module: object = None,
    half: bool = False,
) -> Upscaler:
    """Read a model, ready to run. autoencoder_dtype: None is `dtype`. engine: a usable one, not auto.

    module, half: see `LoadSpec`.
    Raises CheckpointError for damaged files or options that the model lacks, OutOfMemoryError for too small a device.
    """
    main, other = (str(one).removeprefix("torch.") for one in (dtype, autoencoder_dtype or dtype))
    capabilities = read_capabilities(bundle)
    raise_refusal(judge_options(capabilities, options))
    options = with_defaults(options, bundle.config.defaults)
    spec = LoadSpec(bundle, options, str(device), main, other, engine, report, gpu, int16, module, half)
    name, kind, device_type = bundle.config.name, bundle.kind, spec.device.partition(":")[0]
    with _LOADING_LARGE if kind.is_large else nullcontext():
        load: Callable[[LoadSpec], Upscaler] = import_module(kind.module).load
        upscaler, _ = attempt(lambda: load(spec))
    if upscaler is None:
        empty_cache(device_type)
        lighter = "--model lite" if device_type == "cpu" else "--precision fp16, --device cpu or --model lite"
        raise OutOfMemoryError(
            f"not enough memory on {device} for the model {name} ({naturalsize(free_bytes(spec.device))} free); "
            f"close other programs, or use {lighter}"
        )
    upscaler.name, upscaler.controls = name, bundle.config.controls
    upscaler.defaults, upscaler.guarded, upscaler.grain = bundle.config.defaults, kind.guarded, bundle.config.grain
    upscaler.deinterlacer = bundle.config.deinterlacer
    upscaler.has_fidelity = kind.has_fidelity
    upscaler.has_user_code = not kind.module.startswith("image_core.")
    upscaler.declared = capabilities
    if bundle.config.prefilter:
        upscaler.carries_detail = True
    return upscaler
