"""Keep programs written for earlier releases running where names have moved."""

import warnings
from collections.abc import Callable, Mapping
from importlib import import_module
from typing import Any


def deprecated_names(module: str, moved: Mapping[str, str], advice: str) -> Callable[[str], Any]:
    """Return a module's `__getattr__`, which warns with `advice`. moved: each name -> "module" or "module:new_name"."""

    def find(name: str) -> Any:
        if name not in moved:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        warnings.warn(f"{module}.{name} {advice}", DeprecationWarning, stacklevel=2)
        home, _, renamed = moved[name].partition(":")
        return getattr(import_module(home), renamed or name)

    return find
