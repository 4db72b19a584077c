"""Blend each output with the previous one, warped by the optical flow of the input."""

import math
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.device.recycling import recycled
from image_core.images import AnyImage, AnyValues, strips, white_of
from osediff_video.options import VideoOptions
from osediff_video.temporal.flow import Motion, largest, resize_motion, warp
from osediff_video.temporal.model_input import Predicted
from osediff_video.temporal.moving import WarpMixer
from osediff_video.types import ImageArray

if TYPE_CHECKING:
    from torch import Tensor

BANDS_SIGMA_PX = 1.5
STEADY_LIGHT = 0.5
"""The change of brightness in a frame, in 8-bit code values, from which on a firm blend would trail behind a fade."""

STILL_CHANGE, STILL_FLOW_PX, STILL_SIGMA_PX = 2.0, 0.5, 2.0
"""A place of the source is still below this change in 8-bit code values, in the mean around it, and this flow."""

UNSETTLED = 4.0
"""The change with which a scene begins. It fades in a few frames, in which a recurrent first stage settles."""


@dataclass(frozen=True)
class State:
    """Carry images from frame to frame, (H, W, 3), in the units of the output.

    image: the last output, before rounding. guide: the upsampled input that its decoder saw.
    source: the source frames blended like the output, in 8-bit code values. features: see `FeatureBlend`.
    """

    image: AnyValues
    guide: AnyValues | None = None
    source: AnyValues | None = None
    features: "Tensor | None" = None


@dataclass(frozen=True)
class PixelBlend:
    """Mix the previous output, warped, into the next one.

    low, high: weights of the previous output, at full confidence, for low and high spatial frequencies. Equal weights
    are one blend. A generative model invents texture that is not coherent in time and would be averaged away: it gets
    less in the high band.
    limit: how far the result may be from the model's own, in 8-bit code values; no ghost can be stronger.
    """

    low: float
    high: float
    limit: float = math.inf

    @staticmethod
    def of(strength: float, generative: bool) -> "PixelBlend":
        """Return the blend of a strength; 0.7 gives what measured best for `lite`, 0.7 in both bands.

        For a generative model that is 0.85 and 0.3, measured on the VAE of Stable Diffusion without its UNet.
        """
        if generative:
            return PixelBlend(1 - (1 - strength) / 2, strength * 3 / 7)
        return PixelBlend(strength, strength)

    def begin(self, step: Predicted) -> State:
        return State(values_of(step))

    def carry(self, state: State, step: Predicted) -> State:
        image = step.prediction.image
        current = image if isinstance(image, np.ndarray) else values_of(step)
        return State(self.mixed(current, state.image, motion_at(step), white_of(image)))

    def mixed(
        self, current: AnyImage | AnyValues, previous: AnyValues, motion: "Motion | Tensor", white: int = 255
    ) -> AnyValues:
        """Warp `previous` and mix it into `current`. motion: from current to previous, see `motion_at`."""
        limit = self.limit * white / 255
        if not isinstance(motion, Motion):
            from osediff_video.temporal import on_device

            assert not isinstance(current, np.ndarray) and not isinstance(previous, np.ndarray)
            mixture = on_device.mixed(current, previous, motion, self.low, self.high, BANDS_SIGMA_PX)
            return mixture if limit == math.inf else mixture.clamp(current - limit, current + limit)
        assert isinstance(current, np.ndarray) and isinstance(previous, np.ndarray)
        if self.low == self.high:
            height, width = previous.shape[:2]
            mixer, result = WarpMixer(motion, height, width, self.low, limit), recycled(*previous.shape)
            for rows in strips(height, width):
                mixer.mix(previous, current[rows].astype(np.float32, copy=False), rows, result[rows])
            return result
        large = resize_motion(motion, *previous.shape[:2])
        difference = warp(previous, large.flow) - current
        low = cv2.GaussianBlur(difference, (0, 0), BANDS_SIGMA_PX)
        change = large.confidence[..., None] * (self.high * difference + (self.low - self.high) * low)
        return current + change.clip(-limit, limit)


@dataclass(frozen=True)
class LimitedBlend:
    """Blend more firmly than `strength`, but stay within `limit` of the model's result; see `PixelBlend`.

    Flicker is many small differences, while ghosts and lost detail are a few large ones.
    """

    strength: float
    limit: float

    def begin(self, step: Predicted) -> State:
        return State(values_of(step))

    def carry(self, state: State, step: Predicted) -> State:
        assert step.motion is not None
        steady = math.exp(-((step.motion.light / STEADY_LIGHT) ** 2) / 2)
        weight = self.strength * (1 + steady * (1 - self.strength))
        return PixelBlend(weight, weight, self.limit).carry(state, step)


@dataclass(frozen=True)
class StillBlend:
    """Blend as `PixelBlend` does, but keep the previous output where the source is still.

    There the model's result shimmers with what moves nearby, and so does the flow. The source is compared with its own
    blend, not with the previous one, so that slow changes add up and get through.
    """

    strength: float

    def begin(self, step: Predicted) -> State:
        return State(values_of(step), source=source_values(step) + UNSETTLED)

    def carry(self, state: State, step: Predicted) -> State:
        assert step.motion is not None and isinstance(state.source, np.ndarray)
        current = source_values(step)
        motion = holding_still(step.motion, largest(current - state.source), self.strength)
        whole = PixelBlend(1, 1)
        image = whole.carry(state, replace(step, motion=motion)).image
        return State(image, source=whole.mixed(current, state.source, motion))


def holding_still(motion: Motion, difference: NDArray[np.float32], strength: float) -> Motion:
    """Return the flow with the weight of the previous result. difference: of the source from its own blend."""
    flow, change = motion.flow, cv2.GaussianBlur(difference, (0, 0), STILL_SIGMA_PX)
    still = np.exp(-np.square(change / STILL_CHANGE) - np.square(cv2.magnitude(*cv2.split(flow)) / STILL_FLOW_PX))
    kept = min(1, strength / VideoOptions.temporal_strength)
    return Motion(flow * (1 - still[..., None]), still * kept + (1 - still) * strength * motion.confidence)


def values_of(step: Predicted) -> AnyValues:
    image = step.prediction.image
    return image.astype(np.float32) if isinstance(image, np.ndarray) else image.float()


def source_values(step: Predicted) -> NDArray[np.float32]:
    """Return the source frame in 8-bit code values."""
    return step.frame.image * np.float32(255 / white_of(step.frame.image))


def motion_at(step: Predicted) -> "Motion | Tensor":
    """Return the optical flow; for an output on a GPU, uploaded and at the output's size."""
    assert step.motion is not None
    image = step.prediction.image
    if not isinstance(image, np.ndarray):
        from osediff_video.temporal import on_device

        return on_device.upload_motion(step.motion, image)
    return step.motion


def rounded(values: AnyValues, like: AnyImage) -> AnyImage:
    """Round to the nearest code value of `like`, clamped."""
    if not isinstance(values, np.ndarray):
        from osediff_video.temporal import on_device

        assert not isinstance(like, np.ndarray)
        return on_device.rounded(values, like)
    depth = cv2.CV_8U if like.dtype == np.uint8 else cv2.CV_16U
    return cast(ImageArray, cv2.addWeighted(values, 1, values, 0, 0, dtype=depth))
