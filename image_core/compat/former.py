"""Keep programs written for earlier releases running: modules that moved, and arguments that changed position."""

import sys
import warnings
from collections.abc import Mapping
from functools import wraps
from importlib import import_module
from os import PathLike
from types import ModuleType
from typing import Any, TypeVar

OF_0_1_0 = "is of version 0.1.0; see upscale and load_upscaler in osediff_video"

T = TypeVar("T")
POSITIONS_OF_0_3_0 = (
    "size", "start_s", "end_s", "deinterlace", "keep_rotation", "temporal", "temporal_strength", "fuse", "shots",
    "uncertainty", "draws", "seed", "flow", "cuts", "fps", "pipe_format", "realtime", "latency_s", "strict", "record",
    "allow_damaged",
)  # fmt: skip
"""The fields of `VideoOptions` in the one release that had `fuse` and `record` in the middle."""


def keep_module(name: str, moved: Mapping[str, str], advice: str = "") -> None:
    """Let the former module `name` be imported. moved: names in it -> the modules that have them now.

    advice: what whoever uses it is warned of; nothing where only its place has changed.
    """

    def find(attribute: str) -> Any:
        if attribute not in moved:
            raise AttributeError(f"module {name!r} has no attribute {attribute!r}")
        if advice:
            warnings.warn(f"{name}.{attribute} {advice}", DeprecationWarning, stacklevel=2)
        return getattr(import_module(moved[attribute]), attribute)

    module = ModuleType(name, "Hold names of earlier releases.")
    module.__dict__["__getattr__"] = find
    sys.modules.setdefault(name, module)


def accepts_positions_of_0_3_0(options: type[T]) -> type[T]:
    """Let `VideoOptions` take positional arguments in the order of 0.3.0 too; the types tell the two orders apart."""
    init = options.__init__

    @wraps(init)
    def either_order(self: T, *values: Any, **named: Any) -> None:
        match values[7:]:  # shots, uncertainty, draws; in 0.3.0 fuse, shots, uncertainty
            case [None, shots]:
                is_former = shots is None or str(shots).lower().endswith(".toml")
            case [bool(), *_] | [None] | [None, _, str() | PathLike() | None, *_]:
                is_former = len(values) <= len(POSITIONS_OF_0_3_0)
            case _:
                is_former = False
        if is_former:
            values, named = (), dict(zip(POSITIONS_OF_0_3_0, values, strict=False)) | named
        init(self, *values, **named)

    options.__init__ = either_order  # type: ignore[method-assign, assignment]
    return options
