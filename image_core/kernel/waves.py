"""Run the layers of a network in bands, each as soon as its inputs are there: no thread waits at the end of a layer."""

import threading
from collections.abc import Callable, Sequence
from itertools import product
from typing import NamedTuple

from image_core.kernel.binding import RESULTS, run_in_threads

BAND_ROWS = 2 * RESULTS
"""Bands begin at its multiples, which are whole tiles also at half the size."""


class Pass(NamedTuple):
    """Hold a function from `Binding.bind_rows`, and how many rows of the image each of its own rows covers."""

    compute: Callable[[int, int], None]
    step: int


def run_passes(passes: Sequence[Pass], rows: int, threads: int) -> None:
    """Run passes that write their own band, and read at most the bands beside it."""
    if threads == 1:
        for compute, step in passes:
            compute(0, -(-rows // step))
        return
    units = -(-rows // BAND_ROWS)
    bands = min(units, 3 * threads - 1)
    ends = [min(rows, band * units // bands * BAND_ROWS) for band in range(bands + 1)]
    done = {task: threading.Event() for task in product(range(len(passes)), range(bands))}
    tasks = iter(done)

    def take() -> None:
        try:
            for number, band in tasks:
                for other in (band - 1, band, band + 1):
                    if needed := done.get((number - 1, other)):
                        needed.wait()
                compute, step = passes[number]
                compute(ends[band] // step, -(-ends[band + 1] // step))
                done[number, band].set()
        except BaseException:
            for event in done.values():  # or the others would wait for ever
                event.set()
            raise

    run_in_threads(take, min(threads, bands))
