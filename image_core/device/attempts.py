"""Do work with as much at once as memory holds: by workers on a CPU, ahead on a device, and again with less."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import TypeVar

import torch
from torch import Tensor

from image_core.device.memory import Planner, Size, Workload, attempt, empty_cache
from image_core.device.precision import is_finite, with_more_precision
from image_core.device.transfer import Download
from image_core.device.workers import WorkerLayout, Workers
from image_core.drafts import Draft, Pending
from image_core.errors import NotFiniteError
from image_core.options import UpscaleOptions

T = TypeVar("T")


class Attempts:
    """Do work that makes images of some size; how it makes them is the work's affair, a function of the workload.

    options: of them, the batch and the tiles. bytes_per_pixel: peak memory of one pass for each output pixel.
    report: called with a sentence when memory forces a smaller workload, or half precision runs over.
    """

    def __init__(
        self,
        device: torch.device,
        options: UpscaleOptions,
        bytes_per_pixel: int,
        report: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.device, self.options, self.report = device, options, report
        self.planner, self.workers = Planner(device, bytes_per_pixel), Workers(device)

    @property
    def passes(self) -> int:
        """Return how many passes of the network an image takes, in one batch."""
        return 1

    @property
    def parts(self) -> Sequence[tuple[str, object]]:
        """Return the networks by name, in the order in which they compute in float32 where half precision runs over."""
        return ()

    def workload_for(self, height: int, width: int) -> Workload:
        """Return how much goes through the model at once for outputs of this size; known before the first batch."""
        return self.planner.plan((height, width), self.options, self.passes, self.report, self.workers.count)

    def layout_for(self, height: int, width: int, threads: int | None = None) -> WorkerLayout:
        """Return how many workers make outputs of this size. threads: of each, where a job began so."""
        return self.planner.crew((height, width), self.options, self.passes, threads)

    def use_workload(self, height: int, width: int, workload: Workload) -> None:
        """Use the workload that an interrupted job began with, whatever memory is free; a shortage still lowers it.

        How many images workers have at once changes no bit, and stays what this machine can do.
        """
        if self.workers.is_active:
            workload = replace(workload, batch=self.workload_for(height, width).batch)
        self.planner.fix((height, width), workload)

    def by_worker(self, work: Callable[[Workload], Draft], size: Size) -> Pending:
        """Let a worker do `work`; waits while all of them have enough to do."""
        load, workers = self.workload_for(*size), self.workers

        def attempted() -> tuple[Draft | None, bool]:
            try:
                return attempt(partial(work, load))
            except NotFiniteError:
                return None, True

        # one more for each: whoever is done goes on at once
        self.planner.gate.enter(load.batch if load.batch < workers.count else 2 * workers.count)
        future = workers.submit(attempted)
        future.add_done_callback(lambda _: self.planner.gate.leave())

        def again(enough: bool) -> Draft:
            with self.planner.gate.alone():  # whatever is tried changes how all compute
                if not enough and self.workload_for(*size) == load:
                    self.lower(size, load)
                return self.within_memory(work, size)

        return Pending(future, again)

    def ahead(
        self, work: Callable[[Workload, Callable[[Tensor], None]], T], size: Size, again: Callable[[], T]
    ) -> Callable[[], T]:
        """Let a device begin `work`, and return what waits for its result.

        work: given the workload and what to call with the result in place of `check_result`, which would wait for it.
        again: makes the same with less at once, or in more precision.
        """
        finite: list[Download] = []

        def look_later(result: Tensor) -> None:
            finite.append(Download(is_finite(result)))

        load = self.workload_for(*size)
        with self.planner.gate.alone():
            begun, _ = attempt(partial(work, load, look_later))

        def result() -> T:
            if begun is not None and all(flag.array() for flag in finite):
                return begun
            return again()

        return result

    def within_memory(self, work: Callable[[Workload], T], size: Size) -> T:
        """Do `work`, with less at once whenever memory does not suffice, in more precision where half runs over.

        Raises OutOfMemoryError or NotFiniteError.
        """

        def work_with_less() -> T:
            workload = self.workload_for(*size)
            while True:
                result, enough = attempt(partial(work, workload))
                if enough:
                    return result  # type: ignore[return-value]
                workload = self.lower(size, workload)

        self.workers.set_threads()
        with self.planner.gate.alone():
            return with_more_precision(self.parts, work_with_less, self._report_once)

    def lower(self, size: Size, failed: Workload) -> Workload:
        """Return what to try after a shortage, and say so. Raises OutOfMemoryError."""
        empty_cache(self.device)
        workload = self.planner.lower(size, failed)
        self.report(f"out of memory: going on with batches of {workload.batch}, tiles {workload.tile_px} px")
        return workload

    def _report_once(self, sentence: str) -> None:
        if sentence not in self.planner.reported:
            self.planner.reported.add(sentence)
            self.report(sentence)
