"""Choose the execution providers of onnxruntime."""

import hashlib
import os
from types import ModuleType

import platformdirs

from image_core.device.installation import import_complaint
from image_core.errors import ModelNotFoundError

CPU, TENSORRT, CORE_ML = "CPUExecutionProvider", "TensorrtExecutionProvider", "CoreMLExecutionProvider"
GPUS = (TENSORRT, "CUDAExecutionProvider", "DmlExecutionProvider", CORE_ML)
"""The fastest first."""


def import_runtime(where: str) -> ModuleType:
    """Return onnxruntime, of whichever package provides it. Raises ModelNotFoundError."""
    os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")  # it reads this on import, and otherwise reports to Microsoft
    try:
        import onnxruntime
    except ImportError as error:
        raise ModelNotFoundError(f"{where}: {import_complaint(error, 'onnx')}") from error
    return onnxruntime


def gpu_providers() -> list[str]:
    available = import_runtime("ONNX").get_available_providers()
    return [name for name in GPUS if name in available]


def provider_options(gpu: int | None, model: bytes) -> dict[str, dict[str, str]]:
    """Return the providers in the order of preference, with their options. gpu: its number; None is the CPU alone."""
    chosen = [] if gpu is None else gpu_providers()
    options = {name: {} if name == CORE_ML else {"device_id": str(gpu)} for name in chosen}
    if TENSORRT in options:
        # An engine takes minutes to build. onnxruntime names it after the graph, not the weights: one folder a model.
        cache = platformdirs.user_cache_path("osediff", appauthor=False)
        engines = cache / "tensorrt" / hashlib.sha256(model).hexdigest()[:16]
        engines.mkdir(parents=True, exist_ok=True)
        options[TENSORRT] |= {"trt_engine_cache_enable": "True", "trt_engine_cache_path": str(engines)}
    return options | {CPU: {}}


def short_name(provider: str) -> str:
    name = provider.removesuffix("ExecutionProvider")
    return {"Tensorrt": "TensorRT", "Dml": "DirectML"}.get(name, name)
