"""Hold strips between two layers: on the device while it has room, and only the rest in main memory."""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from torch import Tensor


@dataclass
class Store:
    """Count the bytes of all strips that wait on a device.

    room_bytes: how many may; None is all. on_offload: called for each strip that goes to main memory instead.
    """

    room_bytes: int | None = None
    on_offload: Callable[[], None] = lambda: None
    held_bytes: int = 0

    def place(self, strip: Tensor) -> tuple[Tensor, int]:
        """Return a strip where it is to wait, and the bytes that it adds to `held_bytes`."""
        if self.room_bytes is None:
            return strip, 0
        if self.held_bytes + strip.nbytes > self.room_bytes:
            self.on_offload()
            return strip.cpu(), 0
        self.held_bytes += strip.nbytes
        return strip.clone(), strip.nbytes  # a view would keep the rows around it too


class StripQueue:
    """Hold the strips of one feature map, from top to bottom. They come back on whichever device they waited on."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.entries = deque[tuple[Tensor, int]]()

    def __len__(self) -> int:
        return len(self.entries)

    def __getitem__(self, index: int) -> Tensor:
        return self.entries[index][0]

    def append(self, strip: Tensor) -> None:
        self.entries.append(self.store.place(strip))

    def pop(self, index: int) -> Tensor:
        strip, size = self.entries[index]
        del self.entries[index]
        self.store.held_bytes -= size
        return strip
