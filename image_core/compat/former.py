"""Keep programs written for earlier releases running where modules have moved."""

import inspect
import sys
import warnings
from collections.abc import Mapping
from importlib import import_module
from types import ModuleType
from typing import Any, TypeVar

T = TypeVar("T")
OF_0_1_0 = "is of version 0.1.0; see upscale and load_upscaler in osediff_video"


def keep_module(name: str, moved: Mapping[str, str], advice: str = "") -> None:
    """Let the former module `name` be imported; see `keep_names`.

    Only for osediff_video.upscale: importing a file of that name would replace the function `osediff_video.upscale`.
    """
    sys.modules.setdefault(name, ModuleType(name, "Hold names of earlier releases."))
    keep_names(name, moved, advice)


def keep_names(name: str, moved: Mapping[str, str], advice: str = "") -> None:
    """Let a module offer names that have left it. moved: each name -> "module" or "module:new_name".

    advice: a deprecation warning for whoever uses them.
    """

    def find(attribute: str) -> Any:
        if attribute not in moved:
            raise AttributeError(f"module {name!r} has no attribute {attribute!r}")
        if advice:
            warnings.warn(f"{name}.{attribute} {advice}", DeprecationWarning, stacklevel=2)
        module, _, renamed = moved[attribute].partition(":")
        return getattr(import_module(module), renamed or attribute)

    sys.modules[name].__dict__["__getattr__"] = find


def keeps_released_constructor(base: type[T]) -> type[T]:
    """Let `Upscaler(generator, embedding, options, ...)` build the one-step upscaler, as it did up to 0.3.0."""

    def released() -> Any:
        return import_module("image_core.compat.upscaler").ConstructedUpscaler

    class Signature:
        def __get__(self, _: object, owner: type) -> inspect.Signature | None:
            return inspect.signature(released()) if owner is base else None

    def new(cls: type[T], *_: Any, **__: Any) -> Any:
        return object.__new__(released() if cls is base else cls)

    base.__new__, base.__signature__ = staticmethod(new), Signature()  # type: ignore[assignment, attr-defined]
    return base
