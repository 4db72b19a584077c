"""Compute a batch again in float32 where half precision overflowed."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from image_core.device.memory import attempt
from image_core.errors import NotFiniteError


@contextmanager
def in_float32(*modules: Any) -> Iterator[None]:
    """Compute in float32 for a while. The weights come back to their own precision bit for bit."""
    halves = [(p, p.dtype) for module in modules for p in module.parameters() if p.element_size() == 2]
    try:
        for parameter, _ in halves:
            parameter.data = parameter.data.float()
        yield
    finally:
        for parameter, dtype in halves:
            parameter.data = parameter.data.to(dtype)


def with_more_precision[T](
    list_networks: Callable[[], Sequence[tuple[str, object]]], work: Callable[[], T], report: Callable[[str], None]
) -> T:
    """Do `work`; when its result is not a number, again with the first network in float32, then with the next too.

    Only for this call, so that no result depends on what came before it. report: called with a sentence for each step.
    list_networks: gives each with the name that reports have for it; what is no module computes as it is.
    Raises NotFiniteError when nothing helps.
    """
    try:
        return work()
    except NotFiniteError as error:
        failure = error
    parts: list[object] = []
    for name, part in list_networks():
        if not hasattr(part, "parameters") or not any(p.element_size() == 2 for p in part.parameters()):
            continue
        parts.append(part)
        report(f"half precision overflowed: such images are computed again with the {name} in float32")

        def again() -> T:
            with in_float32(*parts):
                return work()

        try:
            result, enough = attempt(again)
        except NotFiniteError as error:
            failure = error
        else:
            if not enough:
                break
            return result  # type: ignore[return-value]
    raise failure
