"""Run the deinterlacer's networks, a wide one for luma and a narrow one for chroma, on any engine. Needs no torch."""

from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.engines.compact_cpu import load_cpu_convolutions
from image_core.engines.interface import Convolutions, Engine
from image_core.kernel.binding import Floats
from image_core.networks.compact.shape import CompactShape
from image_core.networks.compact.weights import CompactWeights, read_arrays, with_biases
from osediff_video.flow.estimate import halve_luma
from osediff_video.media.interlace.learned.alignment import MULTIPLE_PX, Aligned, align_fields, estimate_motion
from osediff_video.media.interlace.learned.features import CELL_FEATURES, CELL_PX, TAPS, extract_features, weigh_taps

WEIGHTS = Path(__file__).parent

BAND_PIXELS, LEAST_BAND_ROWS = 1 << 19, 256
"""A larger plane is computed in bands, which bounds the memory."""


class FieldShape(CompactShape):
    features = CELL_PX * TAPS + CELL_FEATURES
    outputs = CELL_PX * TAPS


SHAPES = {"luma": FieldShape(48, 2, 64, 4), "chroma": FieldShape(16, 2, 32, 2)}


class FieldNetworks:
    """Hold both networks. engine: the model's; None is the CPU. Raises CheckpointError or ModelNotFoundError."""

    def __init__(self, engine: Engine | None = None, folder: Path = WEIGHTS) -> None:
        load = engine.load_convolutions if engine else load_cpu_convolutions
        self.networks = {
            name: load(CompactWeights(shape, read_arrays(folder / f"{name}.safetensors", with_biases(shape.weights))))
            for name, shape in SHAPES.items()
        }

    def fill_lines(self, frames: Sequence[Sequence[NDArray[Any]]], is_bottom: bool, bits: int, is_rgb: bool) -> None:
        """Replace the interpolated lines in the planes of `frames[0]`. The others are those of `list_neighbours`."""
        unit, motions = np.float32(2 ** (bits - 8)), list[Floats]()
        steps = np.rint(np.divide(frames[0][0].shape, [plane.shape for plane in frames[0]])).astype(int)
        multiple = np.lcm.reduce(steps) * MULTIPLE_PX  # of luma, so that one flow covers every padded plane
        size = -((steps * [plane.shape for plane in frames[0]]).max(0) // -multiple) * multiple
        for index, planes in enumerate(zip(*frames, strict=True)):
            own, *neighbours = (pad_plane(plane, size // steps[index]) / unit for plane in planes)
            if not motions:
                guide = halve_luma(own)
                motions = [estimate_motion(guide, halve_luma(other)) for other in neighbours]
            name = "luma" if index == 0 or is_rgb else "chroma"
            aligned = align_fields(own, neighbours, motions, is_bottom)
            lines = predict_in_bands(self.networks[name], aligned, SHAPES[name].reach)[:: -1 if is_bottom else 1]
            missing = planes[0][not is_bottom :: 2]
            lines = lines[: len(missing), : missing.shape[1]] * unit
            missing[:] = np.rint(lines).clip(0, 2**bits - 1)


def pad_plane(plane: NDArray[Any], size: NDArray[np.int64]) -> NDArray[Any]:
    """Mirror a plane at its last row and column, which keeps each row in its field."""
    return cv2.copyMakeBorder(plane, 0, size[0] - len(plane), 0, size[1] - plane.shape[1], cv2.BORDER_REFLECT_101)


def predict_in_bands(network: Convolutions, aligned: Aligned, reach: int) -> Floats:
    """Return the missing lines. Each band has a margin beyond the network's `reach`, so there is no seam."""
    (planes, shifts), margin, bands = aligned, reach // 2 + 1, []
    count = -(-planes.shape[1] // max(LEAST_BAND_ROWS, BAND_PIXELS // planes.shape[2]))
    for top, bottom in pairwise(np.arange(count + 1) * shifts.shape[1] // count):  # in blocks of four rows
        first, last = max(0, top - margin), bottom + margin
        lines = predict_lines(network, Aligned(planes[:, 4 * first : 4 * last], shifts[:, first:last]))
        bands.append(lines[2 * (top - first) : 2 * (bottom - first)])
    return np.concatenate(bands)


def predict_lines(network: Convolutions, aligned: Aligned) -> Floats:
    features = extract_features(aligned)
    weights = network(features.inputs.transpose(2, 0, 1)[None])[0].transpose(1, 2, 0)
    return aligned.planes[0, 1::2] + weigh_taps(features, weights)
