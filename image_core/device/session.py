"""Hold what a video needs on a CUDA GPU while its frames flow: its graphs, and the checks for NaN that are due."""

from collections.abc import Generator
from contextlib import closing
from contextvars import copy_context

import torch
from torch import Tensor

from image_core.device.context import CHECKSUMS, GRAPHS
from image_core.device.graphs import Graphs
from image_core.device.transfer import download
from image_core.images import are_finite


class GpuSession:
    """Let steps be replayed, and let no network wait for its own result.

    replays: False captures no graphs. defers_checks: False checks each result of a network at once.
    """

    def __init__(self, device: str, replays: bool, defers_checks: bool) -> None:
        self.device = torch.device(device)
        self.graphs = Graphs(device) if replays else None
        self.checksums: list[Tensor] | None = [] if defers_checks else None

    def drive[T](self, items: Generator[T]) -> Generator[T]:
        """Yield `items`, which are computed within the session. Between two of them the thread is as it was."""
        context = copy_context()
        context.run(GRAPHS.set, self.graphs)
        context.run(CHECKSUMS.set, self.checksums)
        try:
            while True:
                with torch.cuda.device(self.device):  # or a new thread would create a context on the first GPU
                    item = context.run(next, items, None)
                if item is None:
                    return
                yield item
        finally:
            context.run(items.close)

    def list_checksums(self) -> list[Tensor]:
        """Return the checksums that have not been passed on yet."""
        return list(self.checksums or ())

    def take_checksums(self) -> list[Tensor]:
        """Return those checksums for the caller to check. Other threads may add more meanwhile."""
        taken = self.list_checksums()
        if self.checksums:
            del self.checksums[: len(taken)]
        return taken

    def has_overflowed(self) -> bool:
        """Wait for the checksums that have not been passed on, and return whether one is not finite."""
        return not are_finite(download(self.list_checksums()))

    def close(self) -> None:
        if self.graphs:
            self.graphs.drop()


def use_default_stream[T](results: Generator[T], device: str) -> Generator[T]:
    """Yield results that are computed on the default stream, as all our threads do, to a caller on any stream."""
    own = torch.cuda.default_stream(device)
    with closing(results):
        while True:
            caller = torch.cuda.current_stream(device)
            own.wait_stream(caller)  # it may have made the next source frame
            with torch.cuda.device(device), torch.cuda.stream(own):
                result = next(results, None)
            if result is None:
                return
            caller.wait_stream(own)
            if isinstance(result, Tensor) and result.device == own.device:
                result.record_stream(caller)
            yield result
