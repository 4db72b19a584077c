"""Check the arguments of public functions against their annotations. Standard library only."""

import inspect
from collections.abc import Callable, Hashable, Iterable, Sequence
from fractions import Fraction
from functools import cache, wraps
from numbers import Integral, Real
from os import PathLike
from types import NoneType
from typing import TYPE_CHECKING, Any, Literal, Union, cast, get_args, get_origin

AnyPath = str | PathLike[str]

WIDER: dict[type, type] = {int: Integral, float: Real, Fraction: Real, Sequence: Iterable}
"""NumPy's numbers and any collection work as well as what is annotated."""

WORDS = {
    str: "a str", PathLike: "a path", bool: "True or False", int: "a whole number", float: "a number",
    Fraction: "a number", Callable: "a function", Sequence: "a list", Iterable: "a list", NoneType: "None",
}  # fmt: skip

if TYPE_CHECKING:

    class Converted[Held, Given]:
        """Annotate a field of a dataclass that takes more types than it holds."""

        def __get__(self, instance: object, owner: object) -> Held: ...
        def __set__(self, instance: object, value: Held | Given) -> None: ...

else:

    class Converted:
        def __class_getitem__(cls, types: tuple[type, type]) -> type:
            return types[0]


def check_arguments[Function: Callable[..., Any]](function: Function) -> Function:
    """Make a function raise TypeError for an argument of a wrong type, and ValueError for an unknown choice."""
    read_signature = cache(inspect.signature)

    @wraps(function)
    def call(*given: Any, **named: Any) -> Any:
        signature = read_signature(function)
        if type(named.get("device")).__module__ == "torch":  # as in device=tensor.device
            named["device"] = str(named["device"])
        for name, value in [*zip(signature.parameters, given, strict=False), *named.items()]:
            if name in function.__annotations__:
                check_argument(name, value, function.__annotations__[name])
        return function(*given, **named)

    return cast(Function, call)


def check_argument(name: str, value: Any, annotation: Any) -> None:
    """Check a value against a Literal of strings, a class, or a union of classes.

    Any other annotation accepts every value, and the function has to check it. A library can redefine its aliases,
    such as NumPy's `NDArray`, in any release, so they are never looked into.
    """
    if type(value) is annotation:  # the usual case, which a plan of many files repeats
        return
    if get_origin(annotation) is Literal:
        if not (isinstance(value, str) and value in get_args(annotation)):
            raise ValueError(f"{name} must be one of {', '.join(get_args(annotation))}, got {value!r:.60}")
        return
    members = get_args(annotation) if get_origin(annotation) is Union else (annotation,)
    kinds = [get_origin(member) or member for member in members]
    try:
        is_accepted = any(is_of_kind(value, kind) for kind in kinds)
    except TypeError:  # `isinstance` cannot test this annotation
        return
    if not is_accepted:
        expected = " or ".join(dict.fromkeys(WORDS.get(kind, kind.__name__) for kind in kinds))
        raise TypeError(f"{name}: expected {expected}, got a {type(value).__name__}")


def is_of_kind(value: Any, kind: type) -> bool:
    if kind is bool:
        return isinstance(value, Hashable) and value in {True, False, None}
    if isinstance(value, bool | str | bytes) and kind in (*WIDER, Iterable):
        return False
    return isinstance(value, WIDER.get(kind, kind))
