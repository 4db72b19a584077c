"""Tell which fields of a dataclass a caller has set, also to their default. Standard library only."""

from dataclasses import MISSING, Field, fields
from functools import partial
from typing import Any, Self, cast


class RemembersArguments:
    """Be the base of a frozen dataclass whose fields all have a default."""

    __slots__ = ("_named",)  # so that `vars` holds only the fields
    _named: set[str]

    def __new__(cls, *given: Any, **named: Any) -> Self:
        self = super().__new__(cls)
        names = cast(Any, cls).__match_args__
        passed = {*names[: len(given)], *named}
        is_copy = len(passed) == len(names)  # `dataclasses.replace` passes every field
        object.__setattr__(self, "_named", set() if is_copy else passed)
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        return partial(type(self), **select_given(self)), ()


def select_given(options: RemembersArguments) -> dict[str, Any]:
    """Return the fields that were named, or that hold another object than their default."""
    values = vars(options)
    changed = {field.name for field in fields(cast(Any, options)) if not is_default(field, values[field.name])}
    return {name: value for name, value in values.items() if name in options._named or name in changed}


def is_default(field: Field[Any], value: object) -> bool:
    return value is field.default if field.default_factory is MISSING else value == field.default_factory()
