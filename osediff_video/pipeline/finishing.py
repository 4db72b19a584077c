"""Round the chain's results, and bring them to the host. A GPU's thread only begins that, and another one waits."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.placement import start_download
from image_core.device.nested import flatten, map_arrays
from image_core.errors import NotFiniteError
from image_core.images import are_finite, resize_bicubic, with_depth
from image_core.step import Array
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.levels import strip_frame
from osediff_video.types import Frame, Planes

if TYPE_CHECKING:
    from image_core.device.session import GpuSession


class Transfer(NamedTuple):
    """Hold a rounded frame. wait: returns so many `planes` of its picture, and then the checksums."""

    frame: Frame
    wait: Callable[[], Sequence[NDArray[Any]]]
    planes: int


def round_frame(
    frame: Frame, bit_depth: int, encoder: EncoderPlan | None, downloads: bool, session: "GpuSession | None"
) -> Transfer:
    """Round a frame, drop what only stages need, and begin its download with the checksums of all that led to it.

    encoder: a frame on a GPU is converted for it there, so that only its planes come down.
    """
    result = replace(strip_frame(frame), pixels=frame.quantize(bit_depth))
    if encoder and result.device and (planes := encoder.round_planes(result)):
        result = replace(result, pixels=planes)
    arrays: list[Array] = []
    if downloads and result.device:
        flatten(result.pixels, arrays)
    checksums = session.take_checksums() if session else []
    return Transfer(result, start_download([*arrays, *checksums]), len(arrays))


def finish_frame(transfer: Transfer) -> Frame:
    """Wait for a frame, and resize its alpha. Raises NotFiniteError."""
    frame = transfer.frame
    arrays = transfer.wait()
    if not are_finite(arrays[transfer.planes :]):
        raise NotFiniteError(0)
    if transfer.planes:
        downloaded = iter(arrays)
        frame = replace(frame, pixels=map_arrays(lambda _: next(downloaded), frame.pixels))
    if frame.alpha is None:
        return frame
    samples = frame.rounded.y if isinstance(frame.rounded, Planes) else frame.rounded
    dtype = np.uint8 if samples.itemsize == 1 else np.uint16
    return replace(frame, alpha=with_depth(resize_bicubic(frame.alpha, *frame.size), dtype))
