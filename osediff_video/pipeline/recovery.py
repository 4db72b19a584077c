"""Run the stages on a CUDA GPU, and go on after it has run out of memory or half precision has overflowed."""

import gc
from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, closing
from contextvars import copy_context
from dataclasses import dataclass, replace

from image_core.device.memory import Size, caused_by_gpu_shortage, drop_graphs, empty_cache
from image_core.errors import NotFiniteError, OutOfMemoryError
from image_core.upscalers.interface import Upscaler
from osediff_video.prefetch import Prefetcher, is_in_step
from osediff_video.types import Frame
from osediff_video.warmup import Span

NO_ROOM = "not enough GPU memory; close other programs, or use a smaller --scale or --device cpu"


class RetryError(Exception):
    """Report that the frames from the last result on have to be computed again.

    has_overflowed: each result of a network must then be checked at once, which repeats it in float32.
    """

    def __init__(self, has_overflowed: bool) -> None:
        super().__init__("the frames have to be computed again")
        self.has_overflowed = has_overflowed


@dataclass(frozen=True)
class CudaChain:
    """Run stages within a `GpuSession`.

    connect: takes frames, a span and a `session`, and returns the results. others: the models of other stages.
    size: of the output.
    """

    connect: Callable[..., Generator[Frame]]
    model: Upscaler
    others: Sequence[Upscaler]
    size: Size
    defers_checks: bool

    def run(self, frames: Iterator[Frame], span: Span) -> Generator[Frame]:
        """Yield the results. Raises RetryError, for a shortage once it has made room, or OutOfMemoryError."""
        from image_core.device.session import GpuSession

        planner = self.model.planner
        with closing(GpuSession(planner.device, planner.has_room_for_graphs(self.size), self.defers_checks)) as session:
            try:
                yield from self.connect(frames, span, session=session)
                return
            except Exception as error:
                if not caused_by_gpu_shortage(error):
                    # NaN may also have reached the host, and made a stage fail there
                    if self.defers_checks and (isinstance(error, NotFiniteError) or session.has_overflowed()):
                        raise RetryError(has_overflowed=True) from None
                    raise
        self.model.report(f"out of memory: retrying {self.make_room()}")
        gc.collect()  # the failed stages and their error refer to each other
        drop_graphs(planner.device)
        empty_cache(planner.device)
        raise RetryError(has_overflowed=False)

    def make_room(self) -> str:
        """Give up the graphs, else halve the batch, else keep the frames on the host. Return the remedy in words."""
        model = self.model
        planner = model.planner
        if planner.has_room_for_graphs(self.size):
            planner.keeps_graphs = False
            return "without CUDA graphs"
        if model.has_detail and not model.reads_clips and model.scheduler.count_batch(*self.size) > 1:
            lighter = planner.lower(self.size, model.scheduler.workload_for(*self.size))
            return f"with batches of {lighter.batch}"
        if not planner.keeps_frames:
            raise OutOfMemoryError(NO_ROOM)
        for one in (model, *self.others):
            one.planner.keeps_frames = False
        return "with the frames in main memory"

    def run_rewinding(self, frames: Iterator[Frame], span: Span, context_frames: int) -> Generator[Frame]:
        """Do as `run`, and after a failure start all stages again at the last result."""
        chain = self
        last: Frame | None = None
        with ExitStack() as stack:
            # closing the failed stages would cancel a source that their thread reads
            source = Rewindable(frames if is_in_step() else stack.enter_context(closing(Prefetcher(frames, 1))))
            while True:
                done = last
                rest = replace(span, start=done.index) if done else span
                try:
                    with closing(chain.run(source.read(), rest)) as results:
                        for frame in results:
                            if done is None or (frame.index, frame.pts) > (done.index, done.pts):
                                last = frame
                                source.forget_before(frame.index - context_frames)
                                yield frame
                    return
                except RetryError as retry:
                    chain = replace(chain, defers_checks=chain.defers_checks and not retry.has_overflowed)


class Rewindable:
    """Keep the source frames that a chain has read, so that a new chain can read them again."""

    def __init__(self, frames: Iterator[Frame]) -> None:
        self.frames = frames
        self.kept = deque[Frame]()
        # a live source is a user's code in the chain's own thread, and must stay outside its session
        self.outside = copy_context() if is_in_step() else None

    def read(self) -> Iterator[Frame]:
        """Yield the frames that are kept, and then the others."""
        yield from list(self.kept)
        while frame := self.read_next():
            self.kept.append(frame)
            yield frame

    def read_next(self) -> Frame | None:
        if self.outside is None:
            return next(self.frames, None)
        return self.outside.run(next, self.frames, None)

    def forget_before(self, index: int) -> None:
        while self.kept and self.kept[0].index < index:
            self.kept.popleft()
