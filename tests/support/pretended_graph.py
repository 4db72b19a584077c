"""A CUDA graph of the pretended device: it records the operations of a capture, and repeats exactly those.

As on a real device, Python's numbers and branches stay as they were, and other tensors are known by their memory
alone. A capture computes nothing, and a replay spoils the results of the other graphs, which share its pool.
"""

import threading
import weakref
from collections.abc import Callable
from typing import Any, ClassVar, NamedTuple

import torch
from torch import Tensor
from torch.utils._pytree import tree_map

CURRENT = threading.local()


def get_capture() -> Graph | None:
    """Return the graph that this thread is capturing."""
    return getattr(CURRENT, "graph", None)


class Made:
    """A tensor that an operation of the graph has returned. last_use: the number of the last one that reads it."""

    def __init__(self, tensor: Tensor, operation: int) -> None:
        self.tensor = weakref.ref(tensor)
        self.last_use = operation


class Memory:
    """The place of a tensor that was there before the capture."""

    def __init__(self, tensor: Tensor) -> None:
        with torch._C.DisableTorchFunction():
            self.storage = weakref.ref(tensor.untyped_storage())
            self.dtype = tensor.dtype
            self.layout = tensor.storage_offset(), tensor.shape, tensor.stride()

    def read(self) -> Tensor:
        storage = self.storage()
        assert storage is not None, "a graph reads memory that was freed after its capture"
        return torch.empty(0, dtype=self.dtype).set_(storage, *self.layout)


class Operation(NamedTuple):
    function: Callable[..., Any]
    arguments: Any
    results: list[Made]


def spoil(tensor: Tensor) -> None:
    tensor.untyped_storage().fill_(0xFF)


class Graph:
    last_replayed: ClassVar[Callable[[], Graph | None]] = lambda: None

    def __init__(self) -> None:
        self.operations: list[Operation] = []
        self.made: dict[int, Made] = {}
        self.outside: set[int] = set()
        self.own: list[Made] = []

    def pool(self) -> tuple[int, int]:
        return 0, 1

    def capture_begin(self, *_: Any, **__: Any) -> None:
        CURRENT.graph = self

    def capture_end(self) -> None:
        CURRENT.graph = None
        with torch._C.DisableTorchFunction():
            alive = [(made, tensor) for made in self.made.values() if (tensor := made.tensor()) is not None]
            self.own = [made for made, tensor in alive if id(tensor.untyped_storage()) not in self.outside]
        self.spoil_results()

    def record(self, function: Callable[..., Any], args: Any, kwargs: dict[str, Any], results: list[Tensor]) -> None:
        number = len(self.operations)

        def describe(value: Any) -> Any:
            if not isinstance(value, Tensor):
                return value
            made = self.made.get(id(value))
            if made is not None and made.tensor() is value:
                made.last_use = number
                return made
            memory = Memory(value)
            self.outside.add(id(memory.storage()))
            return memory

        arguments = tree_map(describe, (args, kwargs), is_leaf=lambda value: isinstance(value, torch.Size))
        made = [Made(tensor, number) for tensor in results]
        self.made.update(zip(map(id, results), made, strict=True))
        self.operations.append(Operation(function, arguments, made))

    def list_results(self) -> list[tuple[Made, Tensor]]:
        """Return the tensors of the capture that somebody still holds, and that have memory of their own."""
        return [(made, tensor) for made in self.own if (tensor := made.tensor()) is not None]

    def spoil_results(self) -> None:
        with torch._C.DisableTorchFunction():
            for _, tensor in self.list_results():
                spoil(tensor)

    def run(self, call: Callable[[Callable[..., Any], Any, dict[str, Any]], list[Tensor]]) -> None:
        values: dict[Made, Tensor] = {}

        def read(value: Any) -> Any:
            if isinstance(value, Memory):
                return value.read()
            return values[value] if isinstance(value, Made) else value

        if (other := Graph.last_replayed()) is not None:
            other.spoil_results()
        Graph.last_replayed = weakref.ref(self)
        with torch._C.DisableTorchFunction(), torch.inference_mode():
            results = dict(self.list_results())
            for number, (function, arguments, made) in enumerate(self.operations):
                args, kwargs = tree_map(read, arguments, is_leaf=lambda value: isinstance(value, torch.Size))
                values.update(zip(made, call(function, args, kwargs), strict=False))
                for one in [one for one in values if one.last_use <= number and one not in results]:
                    del values[one]
            for one, tensor in results.items():
                tensor.copy_(values[one])
