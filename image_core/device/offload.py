"""Keep each part of a model on the device, in RAM or in its file, and bring it to the device while it computes."""

import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import NamedTuple

import torch
from torch import nn

from image_core.device.memory import empty_cache, trim_heap

IN_FILE = "meta"
"""The device of a module whose weights are not in memory."""


@dataclass
class Part:
    """Hold a module that computes as a whole. read: puts its weights on a device. home: where they wait."""

    module: nn.Module
    bytes: int
    read: Callable[[str], None]
    home: str = IN_FILE


class Room(NamedTuple):
    """Hold the bytes that waiting weights may take."""

    on_device: int
    in_ram: int


class WeightStore:
    """Hold the parts of a model; the first get the best places. Weights keep their stored type wherever they wait.

    copying_s: the time spent so far on bringing weights to the device.
    """

    def __init__(self, parts: Iterable[Part], device: str) -> None:
        self.parts = {part.module: part for part in parts}
        self.device = device
        self.is_released = False
        self.copying_s = 0.0

    def arrange(self, room: Room) -> None:
        """Keep as many parts as fit on the device, then in RAM. Raises CheckpointError."""
        homes = self.choose_homes(room)
        moved = [part for part in self.parts.values() if part.home != homes[part.module]]
        if not moved:
            return
        for part in moved:  # all leave first, to make room
            drop_weights(part.module)
            part.home = IN_FILE
        empty_cache(self.device)
        trim_heap()
        for part in moved:
            if homes[part.module] != IN_FILE:
                self.settle(part, homes[part.module])

    def settle(self, part: Part, home: str) -> None:
        try:
            part.read(home)
        except BaseException:
            drop_weights(part.module)  # what was read of it
            raise
        part.home = home

    def choose_homes(self, room: Room) -> dict[nn.Module, str]:
        left = {self.device: room.on_device}
        left.setdefault("cpu", room.in_ram)
        homes = dict.fromkeys(self.parts, IN_FILE)
        for part in self.parts.values():
            if home := next((home for home, free in left.items() if part.bytes <= free), None):
                left[home] -= part.bytes
                homes[part.module] = home
        return homes

    def release(self) -> None:
        """Leave all weights in their files from now on."""
        self.is_released = True
        self.arrange(Room(0, 0))

    @contextmanager
    def place(self, module: nn.Module, dtype: torch.dtype) -> Iterator[None]:
        """Give a part its weights on the device and in a type. Raises CheckpointError."""
        part = self.parts[module]
        torch.zeros(1, device=self.device).item()  # waits for the device, whose earlier work is not to be timed
        started = time.monotonic()
        with ExitStack() as stack:
            if part.home == IN_FILE:
                stack.callback(drop_weights, module)
                part.read(self.device)
            stack.enter_context(place_weights(module, torch.device(self.device), dtype))
            self.copying_s += time.monotonic() - started
            yield


def drop_weights(module: nn.Module) -> None:
    """Free a module's weights, and keep their shapes."""
    for layer in module.modules():
        for name, weight in list(layer.named_parameters(recurse=False)):
            shape = torch.empty(weight.shape, dtype=weight.dtype, device=IN_FILE)
            layer._parameters[name] = nn.Parameter(shape, requires_grad=False)


@contextmanager
def place_weights(module: nn.Module, device: torch.device, dtype: torch.dtype) -> Iterator[None]:
    """Give a module copies of its weights on a device and in a type. Weights that are there already are not copied."""
    stored = [(layer, dict(layer._parameters)) for layer in module.modules()]
    try:
        for layer, weights in stored:
            for name, weight in weights.items():
                if weight is not None:
                    layer._parameters[name] = nn.Parameter(weight.to(device, dtype), requires_grad=False)
        yield
    finally:
        for layer, weights in stored:
            layer._parameters.update(weights)
