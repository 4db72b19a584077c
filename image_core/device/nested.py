"""Find the arrays within tuples, lists and dataclasses."""

from collections.abc import Callable, Hashable
from dataclasses import fields, is_dataclass, replace
from typing import Any, cast

import numpy as np

from image_core.step import Array


def is_array(value: object) -> bool:
    """Return True for a tensor, a NumPy array and a NumPy float32. All other numbers are no arrays."""
    return isinstance(value, np.ndarray | np.float32) or hasattr(value, "is_cuda")


def map_arrays(change: Callable[[Array], Array], value: Any) -> Any:
    """Return a value with each array changed, in the order of `flatten`."""
    if is_array(value):
        return change(value)
    if isinstance(value, tuple | list):
        items = [map_arrays(change, item) for item in value]
        return getattr(value, "_make", type(value))(items)
    if is_dataclass(value) and not isinstance(value, type):
        parts = {field.name: map_arrays(change, getattr(value, field.name)) for field in fields(value)}
        changed = {name: part for name, part in parts.items() if part is not getattr(value, name)}
        return replace(value, **changed) if changed else value
    return value


def flatten(value: Any, arrays: list[Array]) -> Hashable:
    """Append the arrays of a value to a list, and return all the rest of it."""
    if is_array(value):
        arrays.append(value)
        return ...
    if isinstance(value, tuple | list):
        return type(value), *[flatten(item, arrays) for item in value]
    if is_dataclass(value) and not isinstance(value, type):
        return type(value), *[flatten(getattr(value, field.name), arrays) for field in fields(value)]
    return cast(Hashable, (type(value), value))
