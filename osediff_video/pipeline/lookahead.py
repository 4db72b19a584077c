"""Look ahead within a scene."""

from collections import deque
from collections.abc import Iterator
from itertools import islice, takewhile
from typing import Protocol


class InScene(Protocol):
    @property
    def cut(self) -> bool: ...


class Lookahead[Item: InScene]:
    """Iterate over frames or groups of them, and decode later ones only when they are asked for."""

    def __init__(self, items: Iterator[Item]) -> None:
        self.items = items
        self.held = deque[Item]()

    def __iter__(self) -> Iterator[Item]:
        while self.read(1):
            yield self.held[0]
            self.held.popleft()

    def read(self, count: int) -> list[Item]:
        self.held.extend(islice(self.items, max(0, count - len(self.held))))
        return list(islice(self.held, count))

    def take(self, count: int) -> list[Item]:
        """Return the present item and those after it: `count` in all, or fewer if the scene ends."""
        present, *later = self.read(count)
        return [present, *takewhile(lambda item: not item.cut, later)]
