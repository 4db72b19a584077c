"""Let torch's restricted unpickler read past the objects that trainers save beside the weights.

A checkpoint may name any class: an argparse Namespace, a Lightning callback, a NumPy scalar. None is imported or
called. Each name is bound to an inert placeholder instead.
"""

import threading
from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import torch

DATA_BUILTINS = ("bool", "bytes", "dict", "float", "frozenset", "int", "list", "range", "slice", "str", "tuple")
"""A file that names another builtin, such as exec, is refused. Torch itself refuses the modules os and sys."""

ALLOWLIST_LOCK = threading.Lock()  # torch has one allowlist for all threads


class Placeholder:
    """Stand in for an object, and discard its arguments and state."""

    def __init__(self, *_: object) -> None:
        pass

    def __setstate__(self, _: object) -> None:
        pass


class DictPlaceholder:
    """Stand in for a subclass of dict, such as defaultdict: torch sets items only on the standard dictionaries."""

    def __new__(cls, *_: object) -> Any:
        return OrderedDict()


@contextmanager
def use_placeholders(path: Path) -> Iterator[None]:
    """Bind the names in a file of `torch.save` to placeholders. Those that torch allows keep their meaning."""
    unknown = torch.serialization.get_unsafe_globals_in_checkpoint(path)
    names = {name for name in unknown if not name.startswith("builtins.")}
    names |= {f"builtins.{name}" for name in DATA_BUILTINS}
    bound: list[Any] = [(DictPlaceholder if name.lower().endswith("dict") else Placeholder, name) for name in names]
    with ALLOWLIST_LOCK, torch.serialization.safe_globals(bound):
        yield
