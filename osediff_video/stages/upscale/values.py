"""Define the side data in which a frame carries a model's values from one of its steps to the next."""

from dataclasses import dataclass, replace
from typing import Any

from image_core.arrays.placement import to_host
from image_core.images import ImageArray
from image_core.upscalers.interface import Upscaler
from osediff_video.planes.picture import Picture
from osediff_video.types import Frame


@dataclass(frozen=True, eq=False)
class ModelInput:
    """Hold what `Upscaler.preprocess_request` has returned."""

    values: Any


@dataclass(frozen=True, eq=False)
class Latent:
    """Hold what `Upscaler.encode_batch` has returned for some inputs."""

    model: Upscaler
    inputs: Any
    values: Any


@dataclass(frozen=True, eq=False)
class ModelOutput:
    """Hold what `Upscaler.infer_batch` has returned for some inputs. Equal frames share one."""

    model: Upscaler
    inputs: Any
    values: Any


def attach_result(frame: Frame, image: ImageArray) -> Frame:
    """Return a frame with the model's result as planes, which take half the memory; an RGB source stays exact."""
    picture = frame.side[Picture]
    side = {kind: data for kind, data in frame.side.items() if kind not in (ModelInput, Latent, ModelOutput)}
    result = replace(frame, pixels=image if picture.device else to_host(image), side=side)
    return result if picture.is_rgb else replace(result, pixels=picture.convert_result(result))
