"""Add the constructor that releases had to the public `Upscaler`."""

import inspect
from abc import ABC
from typing import Any

from image_core.upscalers import interface


def import_constructor() -> Any:
    from image_core.compat.upscaler import construct_upscaler  # imports torch

    return construct_upscaler


class ReleasedSignature:
    def __get__(self, _: object, owner: type) -> inspect.Signature | None:
        return inspect.signature(import_constructor()) if owner is Upscaler else None


class Upscaler(interface.Upscaler, ABC):
    __doc__ = interface.Upscaler.__doc__
    __signature__ = ReleasedSignature()

    def __new__(cls, *arguments: Any, **named: Any) -> Any:
        """Let `Upscaler(generator, embedding, options, ...)` build a one-step upscaler."""
        return import_constructor()(*arguments, **named) if cls is Upscaler else super().__new__(cls)

    @classmethod
    def __subclasshook__(cls, other: type) -> Any:
        """Count every loaded model as an instance."""
        return issubclass(other, interface.Upscaler) if cls is Upscaler else NotImplemented
