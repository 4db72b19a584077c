"""Choose what runs: the model, the device and the precision that names stand for. Nothing is loaded."""

from collections.abc import Callable
from dataclasses import dataclass

from image_core.bundle import Bundle
from image_core.device.choice import (
    AUTOENCODER_NAMES,
    DTYPE_NAMES,
    choose_device_name,
    choose_precision,
    has_native_bf16,
)
from image_core.device.installation import require_torch
from image_core.engines.choice import choose_engine, find_gpu_problem, preferred_engine
from image_core.engines.vulkan.gpus import find_gpu
from image_core.errors import ModelNotFoundError
from image_core.kernel.choice import find_kernel, has_int16
from image_core.kinds import ONNX
from image_core.models.catalogue import (
    AUTOMATIC,
    NO_MODEL,
    find_model,
    installed,
    needs_torch,
    require_torch_for_model,
    resolve_tier,
)
from image_core.networks.community.catalogue import COMPACT_ARCHITECTURE
from image_core.networks.community.providers import gpu_providers
from image_core.options.upscale import Engine, Precision, UpscaleOptions, list_latent_flags

MAX_COMPACT_FACTOR = 3.05
"""Up to 3, and what rounding a size adds to that, the compact models measure better; see docs/results.md."""


@dataclass(frozen=True)
class Choice:
    """Hold what runs. device: torch's name of it, such as cpu or cuda:0. precision: fp32, fp16, bf16 or mixed.

    engine: any but auto. gpu: the number of the GPU that onnxruntime may use; its tensors stay on the CPU.
    int16: the kernel may multiply in 16-bit integers. half: Vulkan may store features in float16.
    autoencoder: its precision, where "auto" has chosen another than for the rest.
    """

    bundle: Bundle
    device: str
    precision: Precision
    engine: Engine = "torch"
    gpu: int | None = None
    int16: bool = False
    half: bool = False
    autoencoder: Precision | None = None

    @property
    def dtypes(self) -> tuple[str, str]:
        """Return torch's names of the types of the main network and of the autoencoder."""
        return DTYPE_NAMES[self.precision], AUTOENCODER_NAMES[self.autoencoder or self.precision]

    def __str__(self) -> str:
        """Say which model runs, and where, in a sentence."""
        config = self.bundle.config
        engine = ""
        if self.engine == "kernel" and (kernel := find_kernel()):
            engine = f" with the kernel for {kernel.kind} CPUs"
        if self.engine == "vulkan" and (gpu := find_gpu()):
            numbers = "float16 where that is accurate" if self.half else "float32"
            return (
                f"{config.name} through Vulkan on {gpu.name} ({gpu.kind}), in {numbers}. {config.description}".strip()
            )
        if self.engine == "onnxruntime":
            return (
                f"{config.name} on {'cpu' if self.gpu is None else 'a GPU'} through onnxruntime. {config.description}"
            )
        dtype, autoencoder = self.dtypes
        numbers = dtype
        if self.int16 and self.engine == "kernel":
            numbers = "int16"
        if autoencoder != dtype:
            numbers += f" (its autoencoder in {autoencoder})"
        return f"{config.name} on {self.device} in {numbers}{engine}. {config.description}".strip()


def choose_model(
    model: str,
    device: str = "auto",
    precision: Precision = "auto",
    report: Callable[[str], None] = lambda _: None,
    engine: Engine = "auto",
) -> Choice:
    """Return what these names stand for; nothing is loaded.

    report: called with a sentence for each better model that "auto" passes over because it is damaged, or
    takes minutes for a frame on this device, and for a GPU that cannot be used.
    Raises ModelNotFoundError or CheckpointError.
    """
    bundle = find_model(str(model), report, device)
    refuse_without_torch(bundle, precision, engine)
    is_onnx = bundle.config.kind == ONNX
    device_name = "cpu"
    if not is_onnx and (engine, device) != ("vulkan", "auto"):
        device_name = choose_device_name(device, report)
    if wants_vulkan(bundle, device, device_name, precision, engine):
        problem = find_gpu_problem()
        if problem is None:
            return Choice(bundle, "cpu", "fp32", "vulkan", half=precision != "fp32")
        report(f"note: {problem}; using the CPU")
        precision = "auto" if precision == "fp16" else precision
    engine = "auto" if engine == "vulkan" else engine
    if is_onnx:
        return choose_for_onnx(bundle, device, precision, engine)
    return choose_without_vulkan(bundle, device_name, precision, report, engine)


def runs_on_vulkan(bundle: Bundle) -> bool:
    """Return whether Vulkan covers a model. Only loading tells whether an ONNX file holds a Compact or a SPAN."""
    is_feedforward = bundle.config.card.get("architecture") in (COMPACT_ARCHITECTURE, "SPAN")
    return is_feedforward or bundle.config.kind == ONNX or (bundle.kind.has_backends and bundle is not NO_MODEL)


def wants_vulkan(bundle: Bundle, device: str, device_name: str, precision: Precision, engine: Engine) -> bool:
    """Return whether the names stand for Vulkan. Raises ModelNotFoundError if it is named for what it cannot run."""
    has_provider = bundle.config.kind == ONNX and engine == "auto" and gpu_providers()
    if has_provider or bundle is NO_MODEL:
        return False
    covered = runs_on_vulkan(bundle)
    preferred = preferred_engine(engine, device_name, covered, allow_gpu=device == "auto")
    return preferred == "vulkan" and choose_engine(engine, preferred, device_name, precision, covered) == "vulkan"


def choose_without_vulkan(
    bundle: Bundle, device_name: str, precision: Precision, report: Callable[[str], None], engine: Engine
) -> Choice:
    """Choose between the kernel and torch, and their precision."""
    kind = bundle.kind
    covered = kind.has_backends
    preferred = preferred_engine(engine, device_name, covered, allow_gpu=False)
    if not kind.is_diffusion and engine == "auto":
        preferred = "auto"  # `bench --tune` measured lite
    # of the generators only a cascade's: its step hardly multiplies errors, and it adds a small correction
    int16 = precision == "auto" and not kind.is_large and (not kind.is_diffusion or bundle.restoration is not None)
    if precision == "auto" and preferred == "kernel":
        precision = "fp32"
    if int16 and kind.is_diffusion and engine == "auto" and device_name == "cpu" and find_kernel():
        precision = "fp32"  # bf16 would take the first stage off the kernel too
    if precision == "auto" and bundle.config.precision == "fp32":
        precision = "fp32"
    chosen = choose_precision(precision, device_name, bundle.config.alpha_bar, kind.is_large)
    how = choose_engine(engine, preferred, device_name, chosen, covered, in_parts=not (covered or kind.reads_clips))
    if engine == "auto" and device_name == "cpu" and covered and how == "torch" and find_kernel() is None:
        require_torch("this CPU, for which no kernel was built,")
        report("note: the kernel was not built for this CPU, so torch computes, more slowly")
    if precision == "auto" and kind.prefers_bf16 and has_native_bf16(device_name):
        return Choice(bundle, device_name, "bf16", how, autoencoder=chosen)
    return Choice(bundle, device_name, chosen, how, int16=int16 and how == "kernel" and has_int16())


def refuse_without_torch(bundle: Bundle, precision: Precision, engine: Engine) -> None:
    """Raise ModelNotFoundError in the small installation for a model, precision or engine that it cannot run."""
    if needs_torch(bundle):
        require_torch_for_model(bundle.config.name)
    if precision in ("fp16", "bf16", "mixed") and engine != "vulkan":
        require_torch(f"--precision {precision}", "leave it out")
    if engine == "torch":
        require_torch(f"--engine {engine}", "leave it out")


def choose_for_onnx(bundle: Bundle, device: str, precision: Precision, engine: Engine) -> Choice:
    """Choose a GPU provider of onnxruntime if one is installed; else the kernel, which takes what it recognises."""
    name, (kind, _, number) = bundle.config.name, device.partition(":")
    if precision not in ("auto", "fp32"):
        raise ModelNotFoundError(f"{name}: an ONNX file decides its own precision; leave out --precision")
    if engine not in ("auto", "kernel", "onnxruntime"):
        raise ModelNotFoundError(f"engine {engine!r} cannot run an ONNX file; use auto, kernel, vulkan or onnxruntime")
    if kind not in ("auto", "cpu", "cuda", "mps") or not (number or "0").isdecimal():
        raise ModelNotFoundError(f"there is no device {device!r}: expected auto, cpu, cuda, cuda:1 or mps")
    if kind != "cpu" and engine != "kernel" and gpu_providers():
        return Choice(bundle, "cpu", "fp32", "onnxruntime", int(number or 0))
    if kind not in ("auto", "cpu"):
        raise ModelNotFoundError(
            f"{name} cannot run on {device}: that needs --engine auto, and onnxruntime-gpu or onnxruntime-directml in "
            "place of onnxruntime"
        )
    if engine == "onnxruntime" or not find_kernel():
        return Choice(bundle, "cpu", "fp32", "onnxruntime")
    return Choice(bundle, "cpu", "fp32", "kernel", int16=precision == "auto" and has_int16())


def automatic_models(name: str, device: str = "auto") -> tuple[str, str] | None:
    """Return the one-step model and the compact model that a name chooses between; None where there is no choice.

    Raises as `find_model`.
    """
    if resolve_tier(name).lower() not in ("auto", *AUTOMATIC):
        return None
    bundle = find_model(name, device=device)
    partner = bundle.config.partner
    return (bundle.path.name, partner) if partner and partner in installed() else None


def model_for_factor(
    name: str,
    factor: float,
    options: UpscaleOptions,
    device: str = "auto",
    precision: Precision = "auto",
) -> str:
    """Return the model that runs for a name at an upscale factor; only an automatic name changes.

    Raises as `find_model` and `choose_between`.
    """
    if (pair := automatic_models(name, device)) is None:
        return name
    return choose_between(name, pair[1], factor, options, precision)


def choose_between(one_step: str, compact: str, factor: float, options: UpscaleOptions, precision: Precision) -> str:
    """Return the better of two models. Raises ModelNotFoundError for options that need torch where it is missing."""
    for flag in set(list_latent_flags(options)) - {"--fast"}:
        require_torch(flag, "leave it out")
    return compact if compact_suits(factor, options, precision) else one_step


def is_partner(name: str) -> bool:
    """Return whether an automatic name takes this model for small factors."""
    return any(find_model(automatic).config.partner == name for automatic in AUTOMATIC)


def compact_suits(factor: float, options: UpscaleOptions, precision: Precision) -> bool:
    """Return whether a compact model has all that is asked for, and is better."""
    supported = precision != "mixed" and not list_latent_flags(options)
    return supported and factor <= MAX_COMPACT_FACTOR
