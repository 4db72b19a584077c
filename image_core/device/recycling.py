"""Use the memory of one large image for the next.

Freed, it would go back to the system, and on a virtual machine to its host: getting it again takes 0.1 s for 4K.
"""

import math
import weakref
from collections import deque
from contextlib import suppress

import numpy as np
from numpy.typing import NDArray

from image_core.device.own_process import FROM_HEAP

MOST_BYTES = 128 << 20
"""Of an image that is kept: 4K in float32."""

_spare: deque[NDArray[np.float32]] = deque(maxlen=1)


def recycled(*shape: int, spare: deque[NDArray[np.float32]] = _spare) -> NDArray[np.float32]:
    """Do as `np.empty` in float32, with the memory of an earlier array of this size that nothing refers to any more.

    spare: keeps that memory; arrays of another size need their own, or they would displace each other.
    """
    size, memory = math.prod(shape), None
    if 4 * size <= FROM_HEAP:  # the heap keeps it, and lends it to others meanwhile
        return np.empty(shape, np.float32)
    with suppress(IndexError):
        memory = spare.pop()
    if memory is None or memory.size != size:
        memory = np.empty(size, np.float32)
    array = np.frombuffer(memory.data, np.float32)  # its views keep this array alive, not only the memory
    if memory.nbytes <= MOST_BYTES:
        weakref.finalize(array, spare.append, memory)
    return array.reshape(shape)
