"""Read tensors from files and put them into modules.

Nothing in a file is ever run, and names and shapes are checked. Files are read, not mapped: Windows charges a private
mapping against RAM plus page file, and the process crashes when they run out (safetensors/safetensors#693).
"""

import zipfile
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np
import torch
from safetensors import SafetensorError, safe_open
from torch import Tensor, nn

from image_core.errors import CheckpointError
from image_core.storage.files import refuse_stand_ins
from image_core.storage.legacy import read_legacy
from image_core.storage.placeholders import use_placeholders

AT_ONCE = 1 << 22
"""Numbers that are looked at together: a sum in float32 makes a copy of them."""

SCALE_SUFFIX = "/scale"
"""Names the scales of a convolution that is stored in int8, one for each output channel."""

Change = Callable[[str, Tensor], Tensor]
"""A tensor's name and its value to the value to use instead."""


class TensorFile(Mapping[str, Tensor]):
    """Open the tensors of a safetensors file by name, each read when it is asked for: memory holds one at a time.

    shapes: known without reading. Raises CheckpointError for a file that is missing, damaged or of another kind.
    """

    def __init__(self, path: Path) -> None:
        refuse_stand_ins(path)
        self.path = path
        try:
            self._file = file = safe_open(path, "pt", backend="pread")
            self.metadata: dict[str, str] = file.metadata() or {}
            self.shapes = {key: tuple(file.get_slice(key).get_shape()) for key in file.keys()}  # noqa: SIM118
        except (SafetensorError, OSError, ValueError) as error:
            raise CheckpointError(f"{path}: not a readable safetensors file: {error}") from error
        self._quantized = {key for key in self.shapes if key + SCALE_SUFFIX in self.shapes}
        for key in sorted(self._quantized):
            shape = self.shapes.get(key, ())
            if len(shape) != 4 or self.shapes.pop(key + SCALE_SUFFIX) != (shape[0], 1, 1, 1):
                raise CheckpointError(f"{path}: the scales of {key} do not fit it, expected one per output channel")

    def __getitem__(self, key: str) -> Tensor:
        """Read a tensor into memory of its own."""
        if key not in self.shapes:
            raise KeyError(key)
        try:
            tensor = self._file.get_tensor(key).clone()  # aligned as torch does it, on which rounding can depend
            if key in self._quantized:
                return tensor.float() * self._file.get_tensor(key + SCALE_SUFFIX).float()
            return tensor
        except (SafetensorError, OSError, ValueError) as error:
            raise CheckpointError(f"{self.path}: {key} cannot be read: {error}") from error

    def __iter__(self) -> Iterator[str]:
        return iter(self.shapes)

    def __len__(self) -> int:
        return len(self.shapes)


def is_safetensors(path: Path) -> bool:
    """Tell by the name, or by the JSON header after eight bytes of length: ComfyUI also names such files .sft."""
    if path.suffix.lower() == ".safetensors":
        return True
    refuse_stand_ins(path)
    with path.open("rb") as file:
        return file.read(9)[5:] == b"\0\0\0{"


def read_safetensors(path: Path) -> dict[str, Tensor]:
    """Read all tensors of a file. Raises CheckpointError for a file that is missing, damaged or of another kind."""
    return dict(TensorFile(path))


def read_torch(path: Path) -> dict[str, Any]:
    """Do as `load_torch` for a file that must hold a dictionary."""
    return check_dictionary(load_torch(path), path)


def check_dictionary(content: object, path: Path) -> dict[str, Any]:
    """Return the content of a file. Raises CheckpointError unless it is a dictionary."""
    if not isinstance(content, dict):
        raise CheckpointError(f"{path}: holds a {type(content).__name__}, expected a dictionary of tensors")
    return content


def load_torch(path: Path, *, lazy: bool = False) -> Any:
    """Read the object in a file of `torch.save`.

    lazy: where the format allows, tensors have only their shapes, and `read_lazy` reads those that are needed.
    Objects of other libraries become inert placeholders. Raises CheckpointError for any other file.
    """
    refuse_stand_ins(path)
    refuse_other_formats(path)
    refuse_truncated(path)
    try:
        if zipfile.is_zipfile(path):
            device = "meta" if lazy and not is_compressed(path) else "cpu"
            with use_placeholders(path):
                content = torch.load(path, map_location=device, weights_only=True, mmap=False)
        else:
            content = read_legacy(path)
    except Exception as error:  # a malformed pickle raises anything; the library's advice would be to run its code
        raise CheckpointError(
            f"{path}: not a file of weights, or damaged, or with more in it than tensors ({type(error).__name__})"
        ) from error
    return content


def is_compressed(path: Path) -> bool:
    with zipfile.ZipFile(path) as archive:
        return any(member.compress_type != zipfile.ZIP_STORED for member in archive.infolist())


def find_offset(tensor: Tensor) -> int | None:
    """Return where the storage of a lazy tensor begins in its file; None for any other tensor."""
    return getattr(tensor.untyped_storage(), "_checkpoint_offset", None)


def read_lazy(path: Path, tensor: Tensor) -> Tensor:
    """Return a tensor of `load_torch` with its values. Raises CheckpointError."""
    offset = find_offset(tensor)
    if offset is None:
        return tensor
    size = tensor.untyped_storage().nbytes()
    if offset + size > path.stat().st_size:
        raise CheckpointError(f"{path}: a tensor claims more numbers than the file holds")
    data = torch.from_numpy(np.fromfile(path, np.uint8, size, offset=offset))
    return data.view(tensor.dtype).as_strided(tensor.shape, tensor.stride(), tensor.storage_offset())


def refuse_truncated(path: Path) -> None:
    """Raise CheckpointError for a file that starts as a zip archive but lacks the directory at its end."""
    with path.open("rb") as file, suppress(zipfile.BadZipFile):  # torch reports other damage
        if file.read(4) == b"PK\x03\x04" and not zipfile.is_zipfile(file):
            raise CheckpointError(f"{path}: truncated or damaged, its end is missing; download it again")


def refuse_other_formats(path: Path) -> None:
    """Raise CheckpointError for intact files of torch that cannot be read without running their code."""
    advice = "get the model as .safetensors, or, if you trust it, load it and save its state_dict() with torch.save"
    with path.open("rb") as file:
        start = file.read(2)
    damage = (zipfile.BadZipFile, zlib.error, OSError, RuntimeError, EOFError, ValueError)  # which torch reports
    with suppress(*damage), zipfile.ZipFile(path) as archive:
        names = {name.rpartition("/")[2]: name for name in archive.namelist()}
        if "constants.pkl" in names:
            raise CheckpointError(f"{path}: a TorchScript program, not a file of weights; {advice}")
        if "data.pkl" in names:
            with archive.open(names["data.pkl"]) as pickled:
                start = pickled.read(2)
    if start in (b"\x80\x04", b"\x80\x05"):
        raise CheckpointError(f"{path}: uses pickle protocol {start[1]}, which torch cannot read safely; {advice}")


def read_checkpoint(path: Path) -> Mapping[str, Tensor]:
    """Read tensors by name from safetensors, or from a torch file, also below "state_dict". Raises CheckpointError."""
    if is_safetensors(path):
        return TensorFile(path)
    content = read_torch(path)
    content = content.get("state_dict", content)
    return plain_tensors(content, str(path))


def plain_tensors(content: object, where: str, least: int = 1) -> dict[str, Tensor]:
    """Return the tensors among the entries of what a pickle held.

    Raises CheckpointError when there are fewer than `least`, or one is no ordinary tensor: a few bytes can claim to be
    terabytes.
    """
    if not isinstance(content, Mapping):
        raise CheckpointError(f"{where}: holds a {type(content).__name__}, expected tensors by name")
    tensors = {key: value for key, value in content.items() if isinstance(key, str) and isinstance(value, Tensor)}
    for key, tensor in tensors.items():
        ordinary = tensor.layout == torch.strided and not tensor.is_complex() and not tensor.is_quantized
        if not ordinary or (tensor.device.type != "cpu" and find_offset(tensor) is None):
            raise CheckpointError(f"{where}: {key} is no ordinary tensor of numbers")
        if tensor.numel() * tensor.element_size() > tensor.untyped_storage().nbytes():
            raise CheckpointError(f"{where}: {key} claims more numbers than the file holds")
    if len(tensors) < least:
        raise CheckpointError(f"{where}: holds no tensors by name; expected the state dict of a network")
    return tensors


def fill(
    module: nn.Module,
    tensors: Mapping[str, Tensor],
    where: str,
    dtype: torch.dtype = torch.float32,
    change: Change | None = None,
    device: torch.device | str = "cpu",
    channels_last: bool = False,
    strict: bool = True,
) -> None:
    """Put `tensors` in the place of the parameters of `module`, meta ones too, one after the other, as `dtype`.

    change: applied in float32 before a tensor is cast. device, channels_last: where and how it is kept, so that no
    second copy of the whole is made later. strict: False ignores extra tensors, as in a file that others published.
    Raises CheckpointError naming the first tensor that is missing, unexpected, of another shape, or holds anything but
    finite numbers.
    """
    expected = module.state_dict()
    for key in check_shapes(module, tensors, where, strict):
        tensor = _usable(tensors[key], expected[key], key, where, dtype, change)
        form = torch.channels_last if channels_last and tensor.ndim == 4 else torch.preserve_format
        _put(module, key, tensor.to(device, memory_format=form))


def check_shapes(module: nn.Module, tensors: Mapping[str, Tensor], where: str, strict: bool = True) -> list[str]:
    """Return the names of the tensors that `fill` takes. Raises CheckpointError for a wrong name or shape."""
    expected = module.state_dict()
    keys = [key for key in tensors if strict or key in expected]
    for key in sorted(expected.keys() ^ set(keys)):
        raise CheckpointError(f"{where}: {'missing' if key in expected else 'unexpected'} tensor {key}")
    # of files the shapes are known without reading
    known = getattr(tensors, "shapes", None)
    shapes = {key: tuple(tensor.shape) for key, tensor in tensors.items()} if known is None else known
    for key in keys:
        if shapes[key] != tuple(expected[key].shape):
            raise CheckpointError(f"{where}: {key} has shape {shapes[key]}, expected {tuple(expected[key].shape)}")
    return keys


def _usable(
    tensor: Tensor, expected: Tensor, key: str, where: str, dtype: torch.dtype, change: Change | None
) -> Tensor:
    if not expected.is_floating_point():  # a counter, such as that of batches seen
        return tensor.to(expected.dtype)
    if not tensor.is_floating_point():
        raise CheckpointError(f"{where}: {key} holds {tensor.dtype}, expected floating-point numbers")
    given = tensor if change is None else change(key, tensor)
    result = given.to(dtype)
    check_finite(result, given, f"{where}: {key}")
    return result


def check_finite(result: Tensor, given: Tensor, where: str) -> None:
    """Raise CheckpointError unless all of `result`, cast from `given`, are finite numbers, saying which is to blame."""
    if is_finite(result):
        return
    if is_finite(given):
        kind = str(result.dtype).removeprefix("torch.")
        raise CheckpointError(f"{where} holds numbers too large for {kind}; use --precision fp32")
    raise CheckpointError(
        f"{where} holds values that are no finite numbers (NaN or infinity): damaged, or its training failed; "
        "get the model again"
    )


def is_finite(tensor: Tensor) -> bool:
    """Tell whether every value is a finite number."""
    # a sum is not finite where a summand is not; it may overflow by itself, so that a doubt is looked into
    parts = tensor.detach().reshape(-1).split(AT_ONCE)
    return all(bool(part.sum(dtype=torch.float32).isfinite()) or bool(part.isfinite().all()) for part in parts)


def _put(module: nn.Module, key: str, tensor: Tensor) -> None:
    parent, _, name = key.rpartition(".")
    owner = module.get_submodule(parent)
    old = owner._parameters.get(name)
    if old is None:
        owner._buffers[name] = tensor
    else:
        owner._parameters[name] = nn.Parameter(tensor, requires_grad=old.requires_grad and tensor.is_floating_point())
