"""Replay functions as CUDA graphs: one launch in place of the hundreds that their kernels would wait for."""

import gc
import threading
from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Sequence
from contextlib import ExitStack
from contextvars import copy_context
from functools import lru_cache
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakSet

import torch
from torch import Tensor

from image_core.device.context import CONSTANTS
from image_core.device.nested import flatten, map_arrays
from image_core.device.transfer import copy_to_device, upload
from image_core.step import Array

MAX_GRAPHS = 4
"""Of one function."""

CAPTURE_LOCK = threading.RLock()
"""Also held by code that may synchronize the whole device, which would break a capture."""


class Graph(NamedTuple):
    """Hold a captured call. Each replay reads the inputs and the constants, and overwrites the result."""

    graph: torch.cuda.CUDAGraph
    inputs: list[Tensor]
    constants: list[Tensor]
    result: Any


class Graphs:
    """Call functions on a CUDA device. A kind of call that comes again is captured, and replayed from then on.

    The functions must be steps; see `image_core.arrays.steps`. Threads may share an instance.
    """

    def __init__(self, device: torch.device | str) -> None:
        self.device = torch.device(device)
        self.can_capture = True
        self.graphs = defaultdict[Hashable, dict[Hashable, Graph]](dict)
        self.called_once = defaultdict[Hashable, deque[Hashable]](lambda: deque(maxlen=MAX_GRAPHS))
        _CACHES.add(self)

    def runs_on(self, device: torch.device | str) -> bool:
        other = torch.device(device)
        return other.type == "cuda" and (other.index or 0) == (self.device.index or 0)

    def call(self, name: Hashable, function: Callable[..., Any], arguments: Sequence[Any]) -> Any:
        """Return the result of a function, in tensors of its own. name: stands for the function in later calls."""
        arrays: list[Array] = []
        key = flatten(arguments, arrays), *map(describe_layout, arrays), torch.is_inference_mode_enabled()
        with CAPTURE_LOCK:
            graphs = self.graphs[name]
            graph = graphs.pop(key, None)
            if graph is None and self.can_capture and self.is_repeated(name, key):
                graph = self.try_capture(function, arguments)
            if graph is not None:
                graphs[key] = graph  # now the newest
                if len(graphs) > MAX_GRAPHS:
                    open_stream(self.device).synchronize()  # another stream may still be replaying it
                    del graphs[next(iter(graphs))]
                return self.replay(graph, arrays)
        return function(*map_arrays(self.place, arguments))

    def place(self, array: Array) -> Tensor:
        return array if isinstance(array, Tensor) else upload([array], self.device)[0]

    def is_repeated(self, name: Hashable, key: Hashable) -> bool:
        """Note a call without a graph, and return whether a recent one was like it."""
        recent = self.called_once[name]
        if key in recent:
            recent.remove(key)
            return True
        recent.append(key)
        return False

    def replay(self, graph: Graph, arrays: Sequence[Array]) -> Any:
        caller = torch.cuda.current_stream(self.device)
        stream = open_stream(self.device)
        caller.wait_stream(stream)  # the last replay, which may come from another stream, is done with the memory
        for target, array in zip(graph.inputs, arrays, strict=True):
            copy_to_device(array, target)
        graph.graph.replay()
        result = map_arrays(Tensor.clone, graph.result)  # all graphs share their memory
        stream.wait_stream(caller)
        return result

    def try_capture(self, function: Callable[..., Any], arguments: Sequence[Any]) -> Graph | None:
        stream = open_stream(self.device)
        try:
            return capture(function, map_arrays(lambda array: self.place(array).clone(), arguments), stream)
        except RuntimeError:  # without the memory or the driver for it, only speed is lost
            self.can_capture = False
            torch.cuda.current_stream(self.device).wait_stream(stream)
            return None

    def drop(self) -> bool:
        """Delete all graphs, and capture no more. Return whether there were any."""
        with CAPTURE_LOCK:
            self.can_capture = False
            had_graphs = any(self.graphs.values())
            if had_graphs:
                open_stream(self.device).synchronize()
            self.graphs.clear()
            self.called_once.clear()
        return had_graphs


def describe_layout(array: Array) -> Hashable:
    """Return what a graph's input must have in common with an array. Only a dense tensor keeps its strides."""
    strides = array.stride() if isinstance(array, Tensor) and not array.is_contiguous() else None
    return tuple(array.shape), strides, str(array.dtype).removeprefix("torch.")


def capture(function: Callable[..., Any], arguments: Sequence[Any], stream: torch.cuda.Stream) -> Graph:
    """Capture a call. The tensors among the arguments become the graph's inputs."""
    inputs: list[Tensor] = []
    flatten(arguments, inputs)
    constants: list[Tensor] = []
    context = copy_context()
    context.run(CONSTANTS.set, constants)
    # all share one pool: that of a dropped graph stays reserved, and each scene may bring a new network
    other = next((graph for graph, device in _ALIVE.items() if device == stream.device), None)
    pool = other.pool() if other else None
    graph = torch.cuda.CUDAGraph()
    stream.wait_stream(torch.cuda.current_stream(stream.device))
    with torch.cuda.device(stream.device), torch.cuda.stream(stream):
        function(*copy_arguments(arguments))  # libraries and caches set themselves up, which cannot be captured
        torch.cuda.empty_cache()  # the pool cannot take cached memory, nor free it during the capture
        with ExitStack() as stack:
            if gc.isenabled():  # collecting an old graph would break the capture
                gc.disable()
                stack.callback(gc.enable)
            graph.capture_begin(pool, capture_error_mode="thread_local")  # other threads go on using the GPU
            stack.callback(graph.capture_end)
            result = context.run(function, *arguments)
    _ALIVE[graph] = stream.device
    return Graph(graph, inputs, constants, result)


def copy_arguments(arguments: Sequence[Any]) -> Any:
    """Return the same tensors in new containers, so that nothing that a dataclass caches reaches the capture."""
    return map_arrays(Tensor.detach, arguments)


def drop_all_graphs() -> bool:
    """Let the graphs of all jobs and models give up their memory. Return whether there were any."""
    dropped = [graphs.drop() for graphs in list(_CACHES)]
    return any(dropped)


def count_idle_bytes(device: torch.device) -> int:
    """Return what the graphs keep for their next replay. torch counts it as cached, but nothing else can use it."""
    pools = {tuple(graph.pool()) for graph, place in list(_ALIVE.items()) if place.index == (device.index or 0)}
    segments = [one for one in torch.cuda.memory_snapshot() if tuple(one["segment_pool_id"]) in pools] if pools else []
    return sum(segment["total_size"] - segment["allocated_size"] for segment in segments)


@lru_cache
def open_stream(device: torch.device) -> torch.cuda.Stream:
    """Return the stream for captures. torch reuses streams, so it has a priority that no other thread asks for."""
    return torch.cuda.Stream(device, priority=-1)


_CACHES = WeakSet[Graphs]()
_ALIVE = WeakKeyDictionary[torch.cuda.CUDAGraph, torch.device]()
