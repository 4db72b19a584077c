"""Keep programs written for earlier releases running where modules have moved."""

import sys
import warnings
from collections.abc import Mapping
from importlib import import_module
from types import ModuleType
from typing import Any

OF_0_1_0 = "is of version 0.1.0; see upscale and load_upscaler in osediff_video"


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
