"""Choose the execution providers of onnxruntime."""

from types import ModuleType

import platformdirs

from image_core.device.installation import import_complaint
from image_core.errors import ModelNotFoundError

CPU = "CPUExecutionProvider"
GPUS = ("TensorrtExecutionProvider", "CUDAExecutionProvider", "DmlExecutionProvider", "CoreMLExecutionProvider")
"""The fastest first. onnxruntime passes over those that do not start."""


def import_runtime(where: str) -> ModuleType:
    """Return onnxruntime, of whichever package provides it. Raises ModelNotFoundError."""
    try:
        import onnxruntime
    except ImportError as error:
        raise ModelNotFoundError(f"{where}: {import_complaint(error, 'onnx')}") from error
    return onnxruntime


def gpu_providers() -> list[str]:
    available = import_runtime("ONNX").get_available_providers()
    return [name for name in GPUS if name in available]


def provider_options(gpu: int | None) -> dict[str, dict[str, str]]:
    """Return the providers in the order of preference, with their options. gpu: its number; None is the CPU alone."""
    device = {"device_id": str(gpu)}
    engines = platformdirs.user_cache_path("osediff", appauthor=False) / "tensorrt"  # each takes minutes to build
    cached = {"trt_engine_cache_enable": "True", "trt_engine_cache_path": str(engines)}
    options = dict(zip(GPUS, (device | cached, device, device, {}), strict=True))
    chosen = [] if gpu is None else gpu_providers()
    if GPUS[0] in chosen:
        engines.parent.mkdir(parents=True, exist_ok=True)
    return {name: options[name] for name in chosen} | {CPU: {}}


def short_name(provider: str) -> str:
    name = provider.removesuffix("ExecutionProvider")
    return {"Tensorrt": "TensorRT", "Dml": "DirectML"}.get(name, name)
