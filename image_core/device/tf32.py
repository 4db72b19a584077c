"""Turn TF32 off while a model computes on a CUDA GPU: its mantissa has ten bits, as that of fp16 has."""

import threading
from contextlib import AbstractContextManager, ExitStack, nullcontext, suppress
from typing import Any


class _WithoutTF32:
    """Change torch's process-wide switches; the last user to leave restores the caller's values."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.users = 0
        self.undo = ExitStack()

    def __enter__(self) -> None:
        from torch.backends import cuda, cudnn

        # the general switch comes first: one that inherits from it would stop doing so once it is written
        switches: list[Any] = [cudnn, cudnn.conv, cuda.matmul]  # type: ignore[attr-defined]
        with self.lock:
            self.users += 1
            if self.users == 1:
                self.set_legacy_switches()
            for switch in switches:
                if switch.fp32_precision != "ieee":
                    self.undo.callback(setattr, switch, "fp32_precision", switch.fp32_precision)
                    switch.fp32_precision = "ieee"

    def set_legacy_switches(self) -> None:
        """Keep torch's older switches in step: reading one raises while it differs from the newer ones."""
        import torch
        from torch.backends import cudnn

        on_cpu: Any = torch.backends.mkldnn.matmul  # type: ignore[attr-defined]
        with suppress(RuntimeError):  # the caller has set only the newer ones
            if cudnn.allow_tf32:
                kept = cudnn.enabled, cudnn.benchmark, cudnn.benchmark_limit, cudnn.deterministic
                self.undo.enter_context(cudnn.flags(*kept, allow_tf32=False))
        with suppress(RuntimeError):
            if (precision := torch.get_float32_matmul_precision()) != "highest":
                self.undo.callback(setattr, on_cpu, "fp32_precision", on_cpu.fp32_precision)
                self.undo.callback(torch.set_float32_matmul_precision, precision)
                torch.set_float32_matmul_precision("highest")

    def __exit__(self, *_: object) -> None:
        with self.lock:
            self.users -= 1
            if not self.users:
                self.undo.close()


_WITHOUT_TF32 = _WithoutTF32()


def without_tf32(device: str) -> AbstractContextManager[None]:
    return _WITHOUT_TF32 if device.startswith("cuda") else nullcontext()
