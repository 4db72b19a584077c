"""Plan how much goes through the model at once, and what to do when memory does not suffice."""

import ctypes
import math
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass, replace

from image_core.device.free_memory import free_bytes
from image_core.device.gate import Gate
from image_core.device.workers import THREADS, WorkerLayout, layout_for
from image_core.errors import OutOfMemoryError, StageError
from image_core.images import LATENT_PX
from image_core.options.upscale import UpscaleOptions

SMALLEST_TILE_PX = 256
MAX_BATCH = 8  # on a CPU one image for each worker: eight in one batch took 1.8 times as long each
SHARE_OF_FREE = 0.6
RESIDENT_BYTES = 300
"""Of each output pixel: what a model must have room for if the frames around its calls are to stay on the GPU."""
GRAPH_BYTES = 250
"""Of each output pixel: the inputs and results that a video's CUDA graphs keep. The default x4 job has about 220."""
SAYS_NO_MEMORY = (
    "out of memory", "can't allocate memory", "alloc_failed", "bad_alloc", "not enough memory", "invalid buffer size",
    "tensor dims larger than int_max",  # a limit of MPS, which a smaller workload also avoids
    "allocation_failed", "unable to find an engine",  # cuDNN 9; the second where no engine's workspace fits
)  # fmt: skip
"""How torch's backends say it in a plain RuntimeError: the CPU's, MPS, cuDNN and cuBLAS."""

Size = tuple[int, int]
"""Height and width."""


@dataclass(frozen=True)
class Workload:
    """Hold how much goes through the model at once. tile_px: None is whole images.

    in_strips: in place of tiles, and in their memory; see `StripPlanner`, the only one that decides it.
    encoder_tile_px: where a model's encoder has other tiles than its decoder.
    """

    batch: int
    tile_px: int | None
    in_strips: bool | None = None
    encoder_tile_px: int | None = None

    @property
    def encoder_px(self) -> int | None:
        """Return the side of the encoder's tiles; None is whole images."""
        return self.encoder_tile_px or self.tile_px

    @property
    def division(self) -> str:
        """Return how an image is divided, for messages."""
        return "strips" if self.in_strips else f"tiles of {self.tile_px} px" if self.tile_px else "no tiles"

    def pixels(self, height: int, width: int) -> int:
        """Return how many output pixels are worked on at once, for images of this size."""
        return self.batch * (height * width if self.tile_px is None else min(self.tile_px**2, height * width))

    def lighter(self, height: int, width: int) -> Workload:
        """Return half the batch, then tiles, then smaller tiles. Raises OutOfMemoryError at the end of the ladder."""
        if self.batch > 1:
            return replace(self, batch=self.batch // 2)
        current = self.tile_px or max(height, width)
        if current <= SMALLEST_TILE_PX:
            raise OutOfMemoryError(
                f"not enough memory for an image of {width} x {height}, even in tiles of {current} px; "
                "close other programs or use a smaller --scale"
            )
        return replace(self, tile_px=max(SMALLEST_TILE_PX, current // 2 // LATENT_PX * LATENT_PX))


class Planner:
    """Plan the workload of every size of images for one model, for all threads and settings that share it.

    What is free is measured once, so that a plan does not hang on what was done before it. Only a shortage changes
    plans: then nothing that is larger is tried again, at any size.
    bytes_per_pixel: peak memory of the model for each output pixel, in one pass of the UNet. gate: of those who use the
    model. most_workers: as many are fastest here, where that was measured. most_bytes: what is free where the model
    computes, if that is not the device of its tensors. reported: what has been said once.
    is_on_gpu: also where the tensors stay on the CPU, as with Vulkan. leave_gpu: see `Engine.leave_gpu`.
    """

    batch_changes_result = False
    """Whether a resumed job must keep its batch on a CPU too."""
    replays = False
    """Whether CUDA replays the model's networks for a video, which then gains nothing from a batch."""
    keeps_graphs = True
    keeps_frames = True
    """Whether a video may keep CUDA graphs on the GPU, and its frames between the model's calls. Shortages end that."""

    def __init__(self, device: object, bytes_per_pixel: int) -> None:
        self.device, self.bytes_per_pixel = str(device), bytes_per_pixel
        self.device_type = self.device.partition(":")[0]
        self.is_on_gpu = self.device_type != "cpu"
        self.lock, self.gate = threading.RLock(), Gate()
        self.most_workers: int | None = None
        self.most_bytes: int | None = None
        self.leave_gpu: Callable[[], bool] = lambda: False
        self._room_bytes: int | None = None
        self._most_pixels: int | None = None
        self._fixed: dict[Size, Workload] = {}
        self.reported: set[object] = set()

    @property
    def room_bytes(self) -> int:
        """Return what the model may take."""
        with self.lock:
            if self._room_bytes is None:
                free = free_bytes(self.device)
                self._room_bytes = int(min(free, self.most_bytes or free) * SHARE_OF_FREE)
            return self._room_bytes

    def for_stills(self) -> Planner:
        """Return the planner of images that are computed independently. It differs for a model that reads clips."""
        return self

    def room_px(self, options: UpscaleOptions) -> int:
        """Return how many output pixels fit at once; guidance runs the UNet on twice the batch."""
        return self.room_bytes // (self.bytes_per_pixel * (1 if options.guidance == 1 else 2))

    def plan(
        self,
        size: Size,
        options: UpscaleOptions,
        report: Callable[[str], None] = lambda _: None,
        workers: int = 1,
    ) -> Workload:
        """Return the workload for output images of this size.

        workers: how many images a CPU works on at once.
        """
        with self.lock:
            height, width = size
            room_px = self.room_px(options)
            fitting = room_px // (height * width)
            if size in self._fixed:
                workload = self._fixed[size]
            elif options.tile_px or fitting:
                most = workers if self.device_type == "cpu" else MAX_BATCH
                workload = Workload(options.batch or min(most, max(1, fitting)), options.tile_px)
            else:
                tile_px = max(SMALLEST_TILE_PX, int(room_px**0.5) // LATENT_PX * LATENT_PX)
                workload = self.completed(Workload(options.batch or 1, tile_px), size)
                if size not in self.reported:
                    report(f"{width} x {height} is more than fits in memory: working in {workload.division}")
                    self.reported.add(size)
            return self.completed(self._within_most(workload, size), size)

    def choose_array_device(self, size: Size, workload: Workload) -> str | None:
        """Return the GPU on which frames of this size stay; None is the host. It follows from what a job stores."""
        room_bytes = workload.tile_px**2 * self.bytes_per_pixel if workload.tile_px else math.inf
        has_room = self.keeps_frames and room_bytes >= RESIDENT_BYTES * size[0] * size[1]
        return self.device if self.device_type == "cuda" and has_room else None

    def has_room_for_graphs(self, size: Size) -> bool:
        """Return whether a video of this output size may keep CUDA graphs. They change no result."""
        return self.keeps_graphs and self.room_bytes >= (self.bytes_per_pixel + GRAPH_BYTES) * size[0] * size[1]

    def completed(self, workload: Workload, size: Size) -> Workload:  # noqa: ARG002
        """Return the workload with what a planner decides beyond batch and tile."""
        return workload

    def layout(self, size: Size, options: UpscaleOptions, threads: int | None = None) -> WorkerLayout:
        """Return how many workers a CPU and its memory hold for this size. threads: of each, where a job began so."""
        cores = THREADS.cores()
        if self.is_on_gpu:
            return WorkerLayout(1, threads or cores)
        with self.lock:
            one = replace(self.plan(size, options), batch=options.batch or 1)
            layout = layout_for(cores, self.room_px(options) // one.pixels(*size), threads)
            return replace(layout, workers=min(layout.workers, self.most_workers or layout.workers))

    def fix(self, size: Size, workload: Workload) -> None:
        """Use this workload for images of this size, such as one that an interrupted job began with."""
        with self.lock:
            self._fixed[size] = workload

    def lower(self, size: Size, failed: Workload) -> Workload:
        """Return what to try after a shortage, which from now on bounds every plan. Raises OutOfMemoryError."""
        with self.lock:
            try:
                lighter = failed.lighter(*size)
            except OutOfMemoryError as error:
                raise OutOfMemoryError(f"{error}{self._other_device}") from None
            pixels = lighter.pixels(*size)
            self._most_pixels = min(pixels, self._most_pixels or pixels)
            return self.completed(lighter, size)

    def move_to_cpu(self) -> bool:
        """Plan anew for the RAM if the engine can leave its GPU, and return whether it did."""
        if not self.leave_gpu():
            return False
        with self.lock:
            self.most_bytes = self._room_bytes = self._most_pixels = None
            self._fixed.clear()
        return True

    @property
    def _other_device(self) -> str:
        return ", or --device cpu" if self.is_on_gpu else ""

    def _within_most(self, workload: Workload, size: Size) -> Workload:
        while self._most_pixels is not None and workload.pixels(*size) > self._most_pixels:
            try:
                workload = workload.lighter(*size)
            except OutOfMemoryError:  # the smallest there is; whether it fits will be seen
                break
        return workload


class TilePlanner(Planner):
    """Plan by the pixels that a network of a fixed scale writes, which may be more than the output's: always in tiles.

    shares_cores: all cores work on one image, so their number decides neither the tiles nor torch's threads.
    """

    def __init__(self, device: str, bytes_per_pixel: int, shares_cores: bool = False) -> None:
        super().__init__(device, bytes_per_pixel)
        self.shares_cores = shares_cores

    def plan(
        self, size: Size, options: UpscaleOptions, report: Callable[[str], None] = lambda _: None, workers: int = 1
    ) -> Workload:
        workload = super().plan(size, options, report, workers)
        at_once = 1 if self.is_on_gpu or self.shares_cores else THREADS.cores()
        side = int((self.room_bytes / self.bytes_per_pixel / at_once) ** 0.5) // LATENT_PX * LATENT_PX
        return replace(workload, tile_px=workload.tile_px or max(SMALLEST_TILE_PX, side))

    def layout(self, size: Size, options: UpscaleOptions, threads: int | None = None) -> WorkerLayout:
        return super().layout(size, options, threads or (1 if self.shares_cores else None))

    def lower(self, size: Size, failed: Workload) -> Workload:
        self.fix(size, lighter := super().lower(size, failed))
        return lighter


def is_out_of_memory(error: BaseException) -> bool:
    """Tell whether an error means that memory ran out, on any device."""
    if isinstance(error, MemoryError) or type(error).__name__ == "OutOfMemoryError":  # torch's, without its import
        return True
    return isinstance(error, RuntimeError) and any(words in str(error).lower() for words in SAYS_NO_MEMORY)


def caused_by_gpu_shortage(error: BaseException) -> bool:
    """Tell whether torch ran out of memory, also where a stage reports that as its own failure."""
    cause = error.__cause__ if isinstance(error, StageError) else error
    return isinstance(cause, RuntimeError) and is_out_of_memory(cause)


def empty_cache(device: object) -> None:
    """Return what torch keeps for later to the device. After an `except`, when nothing holds tensors of the failure."""
    if (kind := str(device).partition(":")[0]) in ("cuda", "mps", "xpu"):
        import torch

        getattr(torch, kind).empty_cache()


def drop_graphs(device: object) -> bool:
    """Delete all CUDA graphs, whose memory `empty_cache` cannot return otherwise. Return whether there were any."""
    if not str(device).startswith("cuda"):
        return False
    from image_core.device.graphs import drop_all_graphs

    return drop_all_graphs()


def trim_heap() -> None:
    """Return what this process has freed to the system, where the C library keeps it, which glibc does.

    Buffers that live long lie between those that come and go, so that holes of much memory stay in its heaps.
    """
    if sys.platform == "linux" and (trim := getattr(ctypes.CDLL(None), "malloc_trim", None)):
        trim(0)


def attempt[T](work: Callable[[], T]) -> tuple[T | None, bool]:
    """Do `work`; return its result and whether memory sufficed. Any other error is raised."""
    try:
        return work(), True
    except (RuntimeError, MemoryError) as error:
        if not is_out_of_memory(error):
            raise
        # leaving the frame frees what the traceback holds: the tensors of the failed attempt
        return None, False
