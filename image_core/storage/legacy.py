"""Read the format of `torch.save` before PyTorch 1.6, which torch 2.16 no longer reads without running its code.

LPIPS and many community models have it. As in arrays.py, a pickle can name only stand-ins that hold data.
"""

import pickle
import struct
from pathlib import Path
from typing import IO, Any

import torch
from torch import Tensor

from image_core.storage.arrays import WeightsUnpickler, skip_legacy_header
from image_core.storage.placeholders import DATA_BUILTINS, DictPlaceholder, Placeholder

DTYPES = {
    "FloatStorage": torch.float32,
    "HalfStorage": torch.float16,
    "DoubleStorage": torch.float64,
    "BFloat16Storage": torch.bfloat16,
    "LongStorage": torch.int64,
    "IntStorage": torch.int32,
    "ShortStorage": torch.int16,
    "CharStorage": torch.int8,
    "ByteStorage": torch.uint8,
    "BoolStorage": torch.bool,
}

BUILTINS = (*DATA_BUILTINS, "set", "complex", "bytearray", "long", "unicode", "xrange")
SYSTEM_MODULES = ("os", "sys", "posix", "nt", "builtins", "__builtin__")
"""No file of weights has a reason to name these, apart from the types in `BUILTINS`."""


class LegacyUnpickler(WeightsUnpickler):
    """Build tensors on storages that are filled afterwards. room: the bytes that all of them may take."""

    def __init__(self, file: IO[bytes], room: int) -> None:
        super().__init__(file)
        self.room = room
        self.storages: dict[str, Tensor] = {}

    def find_class(self, module: str, name: str) -> Any:
        if module == "torch" and name in DTYPES:
            return name
        if module == "torch._utils" and name in ("_rebuild_tensor", "_rebuild_tensor_v2"):
            return lambda key, offset, shape, strides, *_: self.storages[key].as_strided(shape, strides, offset)
        if name in ("OrderedDict", "_rebuild_parameter"):
            return super().find_class(module, name)
        if module in SYSTEM_MODULES and name not in BUILTINS:
            raise pickle.UnpicklingError(f"{module}.{name} is not allowed")
        return type(name, (DictPlaceholder if name.lower().endswith("dict") else Placeholder,), {})

    def persistent_load(self, pid: Any) -> str:
        _, kind, key, _device, count, view = pid
        if key not in self.storages:
            self.room -= int(count) * DTYPES[kind].itemsize
            if self.room < 0:
                raise ValueError("the storages are larger than the file")
            self.storages[key] = torch.zeros(count, dtype=DTYPES[kind])
        if view is not None:
            raise ValueError("a view of a storage, from before PyTorch 0.4")
        return str(key)


def read_legacy(path: Path) -> Any:
    """Return the content: five pickles, then each storage after its length. A malformed file raises anything."""
    with path.open("rb") as file:
        skip_legacy_header(file)
        reader = LegacyUnpickler(file, path.stat().st_size)
        content = reader.load()
        for key in WeightsUnpickler(file).load():
            storage = reader.storages.pop(key)
            (count,) = struct.unpack("<q", file.read(8))
            if count != len(storage) or file.readinto(storage.view(torch.uint8).numpy().data) != storage.nbytes:
                raise EOFError(key)
        if reader.storages:
            raise EOFError("a storage is missing")
    return content
