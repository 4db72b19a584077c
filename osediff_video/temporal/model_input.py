"""Define what a model for single images is given with a frame, and attach optical flow to it. Imports no torch."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import chain, pairwise
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from image_core.images import AnyImage, with_depth
from image_core.upscalers.interface import Prediction
from osediff_video.prefetch import parallel_map
from osediff_video.temporal.flow import Estimator, Motion, motion
from osediff_video.types import Frame, ImageArray

if TYPE_CHECKING:
    from torch import Tensor

    from image_core.color import ColorStats


@dataclass(frozen=True)
class ModelInput:
    """Hold a frame, its number, and what a model gets beside it; None is the model's default.

    motion: optical flow to the previous frame of the scene. repeated: it equals that frame.
    color_stats: smoothed, for the colour fix. start: the multi-frame upscale, in place of bicubic. known: its luma, and
    how far the result is pulled towards that. embedding: of the scene's prompt, (1, L, D). plain: as in `Request`.
    """

    position: int
    frame: Frame
    motion: Motion | None
    repeated: bool = False
    color_stats: "ColorStats | None" = None
    start: AnyImage | None = None
    known: "tuple[Tensor, Tensor] | None" = None
    embedding: "Tensor | None" = None
    plain: AnyImage | None = None

    @property
    def source(self) -> ImageArray:
        """Return the image that the model starts from, in the frame's depth: an earlier upscale, or else the frame."""
        image = self.frame.image
        start = image if self.start is None else Prediction(self.start).array()
        return with_depth(start.astype(np.uint16) if start.dtype == np.float32 else start, image.dtype)

    def with_prediction(self, prediction: Prediction) -> "Predicted":
        fields: dict[str, Any] = {**vars(self), "prediction": prediction}
        return Predicted(**fields)


@dataclass(frozen=True, kw_only=True)
class Predicted(ModelInput):
    """Add the model's result."""

    prediction: Prediction


def model_input(frame: Frame) -> ModelInput:
    """Return what earlier stages have prepared for the model; its frame has the source's size."""
    if (step := frame.side.get(ModelInput)) is None:
        return ModelInput(frame.index, frame, None)
    return replace(cast(ModelInput, step), frame=replace(step.frame, boundary=frame.boundary))


def predicted(frame: Frame) -> Predicted:
    """Return the input and the result of the model that a frame has passed."""
    return cast(Predicted, frame.side[Predicted])


def as_frame(step: ModelInput) -> Frame:
    """Return a frame that carries a step to the next stage."""
    frame = replace(step.frame, index=step.position).with_side(step)
    return replace(frame, pixels=step.prediction.image) if isinstance(step, Predicted) else frame


def with_optical_flow(
    frames: Iterable[Frame],
    first: int,
    estimate: Estimator | None,
    wanted: Callable[[], bool] = lambda: True,
    threads: int = 1,
    rough: bool = False,
) -> Iterator[ModelInput]:
    """Number frames from `first` on, and compare each with the previous frame of its scene.

    estimate: None estimates no flow. wanted: False skips it for the present frame. threads: how many pairs are
    processed at once, which changes no result. rough: see `motion`.
    """

    def compare(item: tuple[int, tuple[Any, Any]]) -> ModelInput:
        position, (previous, frame) = item
        if previous is None or frame.cut:
            return ModelInput(position, frame, None)
        repeated = np.array_equal(frame.image, previous.image)
        flow = motion(previous.image, frame.image, estimate, rough) if estimate and not repeated and wanted() else None
        return ModelInput(position, frame, flow, repeated)

    return parallel_map(enumerate(pairwise(chain([None], frames)), first), compare, threads)
