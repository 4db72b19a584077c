"""Tell which fields of a dataclass a caller has set, also to their default. Standard library only."""

from dataclasses import fields
from functools import partial
from typing import Any, Self, cast


class RemembersArguments:
    """Be the base of a frozen dataclass whose fields all have a default."""

    __slots__ = ("_named",)  # so that `vars` holds only the fields
    _named: set[str]

    def __new__(cls, *given: Any, **named: Any) -> Self:
        self = super().__new__(cls)
        names = [field.name for field in fields(cast(Any, cls))]
        passed = {*names[: len(given)], *named}
        is_copy = len(passed) == len(names)  # `dataclasses.replace` passes every field
        object.__setattr__(self, "_named", set() if is_copy else passed)
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        return partial(type(self), **select_given(self)), ()


def select_given(options: RemembersArguments) -> dict[str, Any]:
    """Return the fields that were named, or that hold another object than their default."""
    owner = type(options)
    values = vars(options).items()
    return {name: value for name, value in values if name in options._named or value is not getattr(owner, name)}
