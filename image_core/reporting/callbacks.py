"""Let an exception from a caller's callback stop the work, and reach the caller unchanged."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager


class Stopped(BaseException):
    """Carry such an exception past the handlers of the work, which would take a TimeoutError for a failing disk."""


@contextmanager
def passing_errors[**Arguments](callback: Callable[Arguments, None]) -> Iterator[Callable[Arguments, None]]:
    """Yield the function to call in place of a callback. What that raises is raised at the end of the context."""

    def call(*given: Arguments.args, **named: Arguments.kwargs) -> None:
        try:
            callback(*given, **named)
        except Exception as error:
            raise Stopped(call, error) from None

    try:
        yield call
    except Stopped as stopped:
        owner, error = stopped.args
        if owner is not call:
            raise
        raise error from error.__cause__
