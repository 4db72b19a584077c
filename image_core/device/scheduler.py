"""Run model calls on CPU workers or on a GPU, and retry those that run out of memory or overflow."""

from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import partial

from image_core.device.memory import Planner, Size, Workload, attempt, drop_graphs, empty_cache
from image_core.device.precision import with_more_precision
from image_core.device.tf32 import without_tf32
from image_core.device.workers import WorkerLayout, Workers
from image_core.errors import NotFiniteError, OutOfMemoryError
from image_core.options.upscale import UpscaleOptions


class Pending[T]:
    """Hold a call that a worker runs. future: its result, None if it failed, and whether memory sufficed."""

    def __init__(self, future: Future[tuple[T | None, bool]], retry: Callable[[bool], T]) -> None:
        self.future, self.retry = future, retry
        self.value: T | None = None

    def result(self, index: int = 0) -> T:
        """Wait for the result. index: of the image, for errors. Raises NotFiniteError or OutOfMemoryError."""
        if self.value is None:
            value, had_memory = self.future.result()
            try:
                self.value = self.retry(had_memory) if value is None else value
            except NotFiniteError as error:
                raise NotFiniteError(index) from error
        return self.value


@dataclass(frozen=True)
class Scheduler:
    """Schedule the calls of one model under one set of options. All state is in the planner and the workers.

    A call is a function of the workload; size is that of its output.
    list_networks: see `with_more_precision`. It may load one, which must not happen outside a call's retries.
    """

    planner: Planner
    workers: Workers
    options: UpscaleOptions
    report: Callable[[str], None]
    list_networks: Callable[[], Sequence[tuple[str, object]]]

    def for_stills(self) -> Scheduler:
        return replace(self, planner=self.planner.for_stills())

    def workload_for(self, height: int, width: int) -> Workload:
        return self.planner.plan((height, width), self.options, self.report, self.workers.count)

    def count_batch(self, height: int, width: int) -> int:
        """Return how many frames of a video make one call. A CPU is fastest with one for each worker."""
        gains = not (self.workers.is_cpu or self.planner.replays)
        is_batched = self.options.batch or gains or self.planner.batch_changes_result
        return self.workload_for(height, width).batch if is_batched else 1

    def layout_for(self, height: int, width: int, threads: int | None = None) -> WorkerLayout:
        """Return how many workers compute outputs of this size. threads: of each, for a resumed job."""
        return self.planner.layout((height, width), self.options, threads)

    def running(self, height: int, width: int, threads: int | None = None) -> AbstractContextManager[None]:
        """Return a context in which the workers run, as `layout_for` arranges them."""
        return self.workers.running(self.layout_for(height, width, threads))

    def use_workload(self, height: int, width: int, workload: Workload) -> None:
        """Use the workload of a resumed job, whatever memory is free; a shortage still lowers it."""
        if self.workers.is_active and not self.planner.batch_changes_result:
            workload = replace(workload, batch=self.options.batch or self.workload_for(height, width).batch)
        self.planner.fix((height, width), workload)

    def run[T](self, call: Callable[[Workload], T], size: Size) -> T:
        """Run a call in this thread, with a smaller workload or in float32 as needed.

        Raises OutOfMemoryError or NotFiniteError.
        """

        def within_memory() -> T:
            workload = self.workload_for(*size)
            while True:
                result, had_memory = attempt(partial(call, workload))
                if had_memory:
                    return result  # type: ignore[return-value]
                workload = self._lower(size, workload)

        self.workers.set_threads()
        with self.planner.gate.alone(), without_tf32(self.planner.device):
            return with_more_precision(self.list_networks, within_memory, self.report_once)

    def submit[T](self, call: Callable[[Workload], T], size: Size) -> Pending[T]:
        """Queue a call for the workers; blocks while their queue is full."""
        workload, gate, count = self.workload_for(*size), self.planner.gate, self.workers.count

        def attempted() -> tuple[T | None, bool]:
            try:
                return attempt(partial(call, workload))
            except NotFiniteError:
                return None, True

        def retry(had_memory: bool) -> T:
            with gate.alone():  # a retry changes the workload or the precision of all calls
                if not had_memory and self.workload_for(*size) == workload:
                    self._lower(size, workload)
                return self.run(call, size)

        gate.enter(workload.batch if workload.batch < count else 2 * count)  # one running and one queued for each
        future = self.workers.submit(attempted)
        future.add_done_callback(lambda _: gate.leave())
        return Pending(future, retry)

    def _lower(self, size: Size, failed: Workload) -> Workload:
        had_graphs = drop_graphs(self.planner.device)
        empty_cache(self.planner.device_type)
        if had_graphs:
            self.planner.keeps_graphs = False
            self.report("out of memory: retrying without CUDA graphs")
            return failed
        try:
            workload = self.planner.lower(size, failed)
        except OutOfMemoryError:
            if not self.planner.move_to_cpu():
                raise
            return self.workload_for(*size)
        self.report(f"out of memory: retrying with batches of {workload.batch}, {workload.division}")
        return workload

    def report_once(self, message: str) -> None:
        if message not in self.planner.reported:
            self.planner.reported.add(message)
            self.report(message)
