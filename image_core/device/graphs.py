"""Replay a function as a CUDA graph: one launch in place of the hundreds that its kernels would wait for."""

import gc
import threading
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from functools import lru_cache
from weakref import WeakKeyDictionary

import torch
from torch import Tensor

MAX_GRAPHS = 4
"""Of one function."""


class Replayed:
    """Call a function of tensors that returns one tensor. On CUDA, it is captured once for each shape.

    The function must not wait for the device, copy from the host, draw random numbers or change its inputs.
    weights: the other tensors that it reads. A graph holds their addresses, so it is captured again when they move.
    """

    def __init__(self, function: Callable[..., Tensor], weights: Iterable[Tensor] = ()) -> None:
        self.function = function
        self.weights = list(weights)
        self.can_capture = True
        self.graphs: dict[object, tuple[torch.cuda.CUDAGraph, list[Tensor], Tensor]] = {}

    def __call__(self, *inputs: Tensor) -> Tensor:
        # a subclass of Tensor, or a mode, would not see the operations of a graph
        if not inputs[0].is_cuda or not torch.is_inference_mode_enabled() or torch.overrides.has_torch_function(inputs):
            return self.function(*inputs)
        key = *((one.shape, one.stride(), one.dtype) for one in inputs), *map(Tensor.data_ptr, self.weights)
        caller = torch.cuda.current_stream(inputs[0].device)
        stream = open_stream(inputs[0].device)
        with CAPTURE_LOCK:
            if key not in self.graphs and self.can_capture:
                try:
                    self.capture(key, inputs, stream)
                except RuntimeError:  # without the memory or the driver for it, only speed is lost
                    self.can_capture = False
                    caller.wait_stream(stream)
            if key not in self.graphs:
                return self.function(*inputs)
            graph, slots, output = self.graphs[key]
            caller.wait_stream(stream)  # the last call, which may come from another stream, is done with the slots
            for slot, given in zip(slots, inputs, strict=True):
                slot.copy_(given)
            graph.replay()
            result = output.clone()
            stream.wait_stream(caller)
        return result

    def capture(self, key: object, inputs: Iterable[Tensor], stream: torch.cuda.Stream) -> None:
        slots = [one.clone() for one in inputs]
        # all share one pool: that of a dropped graph stays reserved, and each scene may bring a new network
        other = next((graph for graph, device in _ALIVE.items() if device == stream.device), None)
        pool = other.pool() if other else None
        graph = torch.cuda.CUDAGraph()
        stream.wait_stream(torch.cuda.current_stream(stream.device))
        with torch.cuda.stream(stream):
            self.function(*slots)  # libraries set themselves up, which cannot be captured
            torch.cuda.empty_cache()  # the pool cannot take cached memory, nor free it during the capture
            with ExitStack() as stack:
                if gc.isenabled():  # collecting an old graph would break the capture
                    gc.disable()
                    stack.callback(gc.enable)
                graph.capture_begin(pool, capture_error_mode="thread_local")  # other threads go on using the GPU
                stack.callback(graph.capture_end)
                output = self.function(*slots)
        self.graphs[key] = graph, slots, output
        _ALIVE[graph] = stream.device
        if len(self.graphs) > MAX_GRAPHS:
            stream.synchronize()  # another stream may still be replaying it
            del self.graphs[next(iter(self.graphs))]


CAPTURE_LOCK = threading.RLock()
"""Also held by code that may synchronize the whole device, which would break a capture."""

_ALIVE = WeakKeyDictionary[torch.cuda.CUDAGraph, torch.device]()


@lru_cache
def open_stream(device: torch.device) -> torch.cuda.Stream:
    """Return the stream for captures. torch reuses streams, so it has a priority that no other thread asks for."""
    return torch.cuda.Stream(device, priority=-1)
