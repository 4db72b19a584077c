"""Choose the device and the precision of a run, as inference does."""

import logging
import os

import torch
from accelerate import Accelerator, PartialState
from accelerate.state import AcceleratorState
from accelerate.utils import parse_flag_from_env

from image_core.device.choice import choose_device_name, has_native_bf16
from image_core.device.processor import processor_features
from train.settings.loop import LoopConfig

log = logging.getLogger(__name__)


def start_accelerator(config: LoopConfig) -> Accelerator:
    """Raise ModelNotFoundError for a device that was named and cannot be used."""
    device = select_device(config.device)
    is_bf16 = config.precision == "bf16" and computes_bf16(str(device))
    if config.precision == "bf16" and not is_bf16 and PartialState().is_main_process:
        log.error("note: %s has no native bfloat16; training in float32", device)
    return Accelerator(
        mixed_precision="bf16" if is_bf16 else "no",
        gradient_accumulation_steps=config.accumulate,
        cpu=device.type == "cpu",
    )


def select_device(name: str) -> torch.device:
    """Make a device Accelerate's, which would take any GPU that it sees. Raises ModelNotFoundError."""
    AcceleratorState._reset_state(reset_partial_state=True)  # of an earlier run, on another device or precision
    if parse_flag_from_env("ACCELERATE_USE_CPU"):
        name = "cpu"
    if "LOCAL_RANK" in os.environ:  # the launcher gives each process its own GPU
        return PartialState(cpu=name == "cpu").device
    if name == "auto":
        name = os.environ.get("ACCELERATE_TORCH_DEVICE", name)
    device = torch.device(choose_device_name(name, lambda note: log.error("note: %s", note)))
    PartialState(cpu=device.type == "cpu").device = device
    if device.type == "cuda":
        torch.cuda.set_device(device)
    return device


def computes_bf16(device: str) -> bool:
    return "avx512_bf16" in processor_features() if device == "cpu" else has_native_bf16(device)
