"""Define the interface of models that read a clip: frames of one scene in, frames out. Imports no torch."""

import copy
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

import numpy as np

from image_core.device.memory import Planner, Size, Workload
from image_core.device.workers import THREADS, WorkerLayout
from image_core.errors import OutOfMemoryError
from image_core.images import ImageArray, Values, check_finite, with_depth
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.arrays import upsample
from image_core.upscalers.image_network import finish_whole, predict_each
from image_core.upscalers.interface import Batch, Prediction, Request, Upscaler

USUAL_LATENTS = 16
"""Of a clip, after that of its first frame. The overlap with the next clip then adds at most 31 % to the work."""


@dataclass(frozen=True)
class Clip:
    """Hold consecutive frames of one scene: one more than a multiple of the model's `frames_per_latent`.

    size: of the results. first: the number of the first frame in its video; seed random numbers with it.
    """

    frames: Sequence[ImageArray]
    size: Size
    first: int = 0

    def upsample(self, number: int) -> Values:
        """Return a frame at the size of the results: (H, W, 3) of float32 in [-1, 1]."""
        return upsample(with_depth(self.frames[number], np.uint16), self.size)  # 8 bits would be rounded


class ClipPlanner(Planner):
    """Plan the length of clips, which is `Workload.batch`. All cores work on one clip."""

    batch_changes_result = True

    def __init__(self, device: object, frames_per_latent: int = 1) -> None:
        super().__init__(device, bytes_per_pixel=1)
        self.frames_per_latent = frames_per_latent
        self.is_for_stills = False
        self._stills: ClipPlanner | None = None

    def for_stills(self) -> ClipPlanner:
        """Return a twin with plans of its own, since a still needs far less memory than a clip of its size."""
        with self.lock:
            if self._stills is None:
                self.room_bytes  # noqa: B018 - measured before weights take any of it, and once for both
                self._stills = twin = copy.copy(self)
                twin.is_for_stills = True
                twin._fixed = {}
                twin._stills = twin
            return self._stills

    def plan(
        self,
        size: Size,
        options: UpscaleOptions,
        report: Callable[[str], None] = lambda _: None,
        workers: int = 1,  # noqa: ARG002
    ) -> Workload:
        with self.lock:
            return self._fixed.get(size) or self.choose_workload(size, options, report)

    def choose_workload(self, size: Size, options: UpscaleOptions, report: Callable[[str], None]) -> Workload:  # noqa: ARG002
        """Return the workload where no job has fixed one. A model that knows its memory overrides this."""
        return Workload(self.count_frames(options), options.tile_px)

    def count_frames(self, options: UpscaleOptions, fitting_latents: int = USUAL_LATENTS) -> int:
        """Return the length of a clip: `--batch`, rounded up to whole latents, or the usual one if that fits."""
        latents = min(fitting_latents, USUAL_LATENTS)
        if options.batch:
            latents = -(-(options.batch - 1) // self.frames_per_latent)
        return max(1, latents) * self.frames_per_latent + 1

    def count_pixels(self, size: Size, workload: Workload, options: UpscaleOptions) -> int:  # noqa: ARG002
        """Return how many pixels are decoded for one frame, with any padding and the overlap of tiles."""
        return math.prod(size)

    def layout(self, size: Size, options: UpscaleOptions, threads: int | None = None) -> WorkerLayout:  # noqa: ARG002
        return WorkerLayout(1, threads or THREADS.cores())

    def lower(self, size: Size, failed: Workload) -> Workload:  # noqa: ARG002
        """Raise OutOfMemoryError: the length of clips cannot change within a job."""
        raise OutOfMemoryError(
            f"not enough memory for an output of {size[1]} x {size[0]}; close other programs, or use a smaller "
            "--scale, or for a video a smaller --batch with --restart"
        )


class ClipUpscaler(Upscaler):
    """Upscale clips. A subclass implements `restore_clip`, and `decode_latents` if its latents are not frames.

    A video is cut into overlapping clips, whose latents are cross-faded. An image is a clip of one frame.
    Both methods should call `progress` now and then with the finished share of the clip. It is shown, and may stop
    the job.
    """

    generative = True
    reads_clips = True
    planner: ClipPlanner
    overflowed: set[str]
    """The networks that have changed to float32, if the model does that. Each video gives it an empty set."""

    @property
    def copying_s(self) -> float:
        """Return the time spent so far on moving weights, which does not grow with the size of a clip."""
        return 0.0

    def restore_clip(self, clip: Clip, workload: Workload) -> Values:
        """Return one array of latents: one for the first frame, then one for each `frames_per_latent` frames."""
        raise NotImplementedError

    def decode_latents(self, latents: Values, size: Size, workload: Workload) -> Values:  # noqa: ARG002
        """Return the frames, (N, H, W, 3) of float32 in [-1, 1]. No frame may depend on a later latent."""
        return latents

    def finish_frame(self, result: Values, request: Request) -> ImageArray:
        """Apply the strength and the colour fix to a decoded frame, and round it. Raises NotFiniteError."""
        size = len(result), result.shape[1]
        return finish_whole(self, size, request, np.ascontiguousarray(check_finite(result).clip(-1, 1)))

    def upscale_clip(self, clip: Clip) -> list[ImageArray]:
        """Upscale one clip alone, in the steps of a video. Raises NotFiniteError or OutOfMemoryError."""
        latents = self.scheduler.run(partial(self.restore_clip, clip), clip.size)
        results = self.scheduler.run(partial(self.decode_latents, latents, clip.size), clip.size)
        return [self.finish_frame(result, Request(frame)) for result, frame in zip(results, clip.frames, strict=True)]

    def forward(self, batch: Batch) -> list[Prediction]:
        return predict_each(batch, partial(self.upscale_image, batch))

    def upscale_image(self, batch: Batch, request: Request) -> ImageArray:
        latents = self.restore_clip(Clip([request.image], batch.size), batch.workload)
        [result] = self.decode_latents(latents, batch.size, batch.workload)
        return self.finish_frame(result, request)
