"""Attach optical flow to frames, and define what the stages of a frame-by-frame restorer hand on."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any

import numpy as np
from torch import Tensor

from image_core.color import ColorStats
from image_core.device.transfer import Download
from image_core.images import AnyImage
from image_core.upscaler import Prediction
from osediff_video.prefetch import parallel_map
from osediff_video.temporal.flow import Estimator, Motion, motion
from osediff_video.types import Frame, ImageArray


@dataclass(frozen=True)
class Tracked:
    """Hold a frame, its number and its optical flow to the previous frame. same: it duplicates that frame."""

    position: int
    frame: Frame
    motion: Motion | None
    same: bool = False

    def with_inputs(self, **inputs: Any) -> "ModelInput":
        return ModelInput(**vars(self) | inputs)

    def with_prediction(self, prediction: Prediction) -> "Predicted":
        fields: dict[str, Any] = {**vars(self), "prediction": prediction}
        return Predicted(**fields)


@dataclass(frozen=True)
class ModelInput(Tracked):
    """Add what a model gets beside the frame; None is the model's default.

    color_stats: smoothed, for the colour fix. start: the multi-frame upscale, in place of bicubic. known: its luma, and
    how far the result is pulled towards that. embedding: of the scene's prompt, (1, L, D).
    """

    color_stats: ColorStats | None = None
    start: AnyImage | None = None
    known: tuple[Tensor, Tensor] | None = None
    embedding: Tensor | None = None

    @property
    def source(self) -> ImageArray:
        """Return what the model's image is compared with, once it is as large: its start, or the image as it came."""
        return self.frame.image if self.start is None else Download(self.start).array()


@dataclass(frozen=True, kw_only=True)
class Predicted(ModelInput):
    """Add the model's result."""

    prediction: Prediction


@dataclass(frozen=True)
class Pair:
    """Hold a frame, its number, and its predecessor's image: None at the start of a shot. measured: its motion too."""

    position: int
    frame: Frame
    before: ImageArray | None
    measured: bool


def steps(
    frames: Iterable[Frame],
    first: int,
    estimate: Estimator | None,
    wanted: Callable[[], bool] = lambda: True,
    threads: int = 1,
    rough: bool = False,
) -> Iterator[Tracked]:
    """Number frames from `first` on and relate each to its predecessor within the shot.

    estimate: None estimates no motion, nor is it while it is not `wanted`. threads: how many pairs are looked at at
    once; what is found does not depend on it. rough: see `motion`.
    """

    def related(pair: Pair) -> Tracked:
        same = pair.before is not None and np.array_equal(pair.frame.image, pair.before)
        moved = None
        if estimate and pair.before is not None and pair.measured and not same:
            moved = motion(pair.before, pair.frame.image, estimate, rough)
        return Tracked(pair.position, pair.frame, moved, same)

    return parallel_map(pairs(frames, first, wanted), related, threads)


def pairs(frames: Iterable[Frame], first: int, wanted: Callable[[], bool]) -> Iterator[Pair]:
    """Put every frame beside its predecessor."""
    previous: Frame | None = None
    for position, frame in enumerate(frames, first):
        before = None if previous is None or frame.cut else previous.image
        yield Pair(position, frame, before, wanted())
        previous = frame
