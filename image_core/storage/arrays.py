"""Read a small file of weights as NumPy arrays, without torch: safetensors, or either format of `torch.save`.

Nothing in a file is run: a pickle can name only the stand-ins of `WeightsUnpickler`, which hold data.
"""

import io
import math
import pickle
import pickletools
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray
from safetensors.numpy import load

MOST_BYTES = 64 << 20
"""Of a file, and of all its arrays. The largest Compact models have 5 MB."""

DTYPES = {"FloatStorage": "<f4", "HalfStorage": "<f2", "DoubleStorage": "<f8", "BFloat16Storage": "<u2"}
LEGACY_MAGIC = 0x1950A86A20F9469CFC6C


def read_float_arrays(path: Path) -> dict[str, NDArray[np.float32]] | None:
    """Return the tensors by name, also from below `params_ema` or `params`, if all are finite floats.

    None for any other file: storage/tensors.py reads more, and says what is wrong.
    """
    try:
        if path.stat().st_size > MOST_BYTES:
            return None
        data = path.read_bytes()
        is_safetensors = path.suffix.lower() == ".safetensors" or data[5:9] == b"\0\0\0{"
        state = (load if is_safetensors else from_zip if data.startswith(b"PK") else from_legacy)(data)
    except Exception:  # a malformed file raises anything
        return None
    with np.errstate(all="ignore"):
        arrays = {key: array.astype(np.float32, "C") for key, array in state.items() if array.dtype.kind == "f"}
    return arrays if len(arrays) == len(state) and all(np.isfinite(one).all() for one in arrays.values()) else None


class View(NamedTuple):
    """Place a tensor in a storage; all in elements."""

    storage: str
    offset: int
    shape: tuple[int, ...]
    strides: tuple[int, ...]


class WeightsUnpickler(pickle.Unpickler):
    """Read a pickle of tensors as `View`s. dtypes: of the storages that it has met."""

    def __init__(self, file: IO[bytes]) -> None:
        start = file.tell()
        for count, (opcode, argument, _) in enumerate(pickletools.genops(file)):
            # the memo is an array as long as its largest index
            if opcode.proto > 2 or (opcode.name.endswith("PUT") and int(argument or 0) > count):
                raise pickle.UnpicklingError(f"unexpected {opcode.name}")
        file.seek(start)
        super().__init__(file, encoding="latin1")  # for the byte strings of Python 2
        self.dtypes: dict[str, np.dtype[Any]] = {}

    def find_class(self, module: str, name: str) -> Any:
        # new objects every time, since a pickle can set their attributes
        if (module, name) == ("collections", "OrderedDict"):
            return type(name, (dict,), {})
        if (module, name) == ("torch._utils", "_rebuild_tensor_v2"):
            return lambda *arguments: View(*arguments[:4])
        if (module, name) == ("torch._utils", "_rebuild_parameter"):
            return lambda view, *_: view
        if module == "torch" and name in DTYPES:
            return name
        raise pickle.UnpicklingError(f"{module}.{name} is not allowed")

    def persistent_load(self, pid: Any) -> str:
        self.dtypes[pid[2]] = np.dtype(DTYPES[pid[1]])
        return str(pid[2])

    def arrays(self, content: Any, storage: Callable[[str], bytes]) -> dict[str, NDArray[Any]]:
        views = content.get("params_ema", content.get("params", content))
        if sum(abs(math.prod(map(int, view.shape))) for view in views.values()) > MOST_BYTES // 4:
            raise ValueError("too many numbers")
        stored, arrays = {key: storage(key) for key in self.dtypes}, {}
        for name, (key, offset, shape, strides) in views.items():
            dtype, steps = self.dtypes[key], list(map(int, strides))
            last = int(offset) + sum((int(side) - 1) * step for side, step in zip(shape, steps, strict=True))
            if min(offset, *steps) < 0 or max(last + 1, math.prod(shape)) * dtype.itemsize > len(stored[key]):
                raise ValueError(f"{name} reaches beyond its storage")
            size = dtype.itemsize
            array = np.ndarray(shape, dtype, stored[key], offset * size, [step * size for step in steps])
            arrays[str(name)] = array if dtype.kind == "f" else (array.astype(np.uint32) << 16).view(np.float32)
        return arrays


def from_zip(data: bytes) -> dict[str, NDArray[Any]]:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        if sum(member.file_size for member in archive.infolist()) > MOST_BYTES:
            raise ValueError("too large")
        for member in (member for member in archive.infolist() if not member.CRC):
            del member.CRC  # torch can leave it out
        members = {name.partition("/")[2]: archive.read(name) for name in archive.namelist()}
    if members.get("byteorder", b"little") != b"little":
        raise ValueError("big-endian")
    reader = WeightsUnpickler(io.BytesIO(members["data.pkl"]))
    return reader.arrays(reader.load(), lambda key: members[f"data/{key}"])


def skip_legacy_header(file: IO[bytes]) -> None:
    """Read the three pickles before the content. Raises ValueError if they are not torch's."""
    magic, _version, _system = (WeightsUnpickler(file).load() for _ in range(3))
    if magic != LEGACY_MAGIC:
        raise ValueError("not a file of torch")


def from_legacy(data: bytes) -> dict[str, NDArray[Any]]:
    """Read the format before PyTorch 1.6: five pickles, then each storage after its length."""
    file = io.BytesIO(data)
    skip_legacy_header(file)
    reader = WeightsUnpickler(file)
    content, keys = reader.load(), WeightsUnpickler(file).load()
    storages = {key: file.read(int.from_bytes(file.read(8), "little") * reader.dtypes[key].itemsize) for key in keys}
    return reader.arrays(content, storages.__getitem__)
