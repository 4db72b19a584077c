"""Keep the weights that a process has read or packed, so that it loads the same model again quickly."""

import threading
from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterator, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

MOST_BYTES = 256 << 20
"""Of all that is kept; the least recently used goes first. `lite` takes up to 150 MB, packed in float32."""

ENTRY_BYTES = 16 << 10
"""Counted for each entry beside its arrays, so that the number of entries is bounded too."""

_KEPT: OrderedDict[Hashable, tuple[Any, int]] = OrderedDict()
_LOCK = threading.Lock()


class SharedArrays(dict[str, NDArray[np.float32]]):
    """Hold the arrays of a file. key: differs for any other content."""

    def __init__(self, arrays: Mapping[str, NDArray[np.float32]], key: Hashable) -> None:
        super().__init__(arrays)
        self.key = key


def reuse[T](key: Hashable, make: Callable[[], T]) -> T:
    """Return what `make` has returned for this key, or call it. All callers share it, so its arrays are read-only.

    None and empty values are not kept, since a reader may return them after an error that passes.
    """
    with _LOCK:
        if key in _KEPT:
            _KEPT.move_to_end(key)
            return _KEPT[key][0]
    value = make()
    size = ENTRY_BYTES
    for array in find_arrays(value):
        array.flags.writeable = False
        size += array.nbytes
    if value and size <= MOST_BYTES:
        with _LOCK:
            _KEPT[key] = value, size
            while sum(size for _, size in _KEPT.values()) > MOST_BYTES:
                _KEPT.popitem(last=False)
    return value


def derive[T](arrays: Mapping[str, Any], purpose: Hashable, make: Callable[[], T]) -> T:
    """Do as `reuse` for what is made of these arrays. Only `SharedArrays` are known not to change."""
    return reuse((arrays.key, purpose), make) if isinstance(arrays, SharedArrays) else make()


def find_arrays(value: object) -> Iterator[NDArray[Any]]:
    """Yield the arrays in lists, tuples, dictionaries, and in the attributes of our own objects."""
    if isinstance(value, np.ndarray):
        yield value
    elif isinstance(value, list | tuple):
        for item in value:
            yield from find_arrays(item)
    elif isinstance(value, dict):
        yield from find_arrays(list(value.values()))
    elif hasattr(value, "__dict__") and type(value).__module__.startswith("image_core."):
        yield from find_arrays(vars(value))
