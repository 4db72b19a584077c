"""Bring a frame of any format to the 4:2:0 planes that the compact network reads, and its result to the output."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.color import fix_plane_colors
from image_core.arrays.expression import mix, read_plane, sum_weighted
from image_core.arrays.filters import stretch
from image_core.arrays.placement import Device, make_contiguous, move, repeat, stack, to_host
from image_core.arrays.steps import run_step
from image_core.images import ImageArray
from image_core.networks.compact.doubler import Doubled, Floats
from image_core.networks.local_strength.degradation import measure_degradation
from image_core.options.controls import LEAST_DENOISE, Controls, given_controls
from image_core.upscalers.compact_images import add_source_chroma
from osediff_video.media.writing.samples import planes_of
from osediff_video.opencv import merge_planes
from osediff_video.planes.resampling import Layout, make_layout, read_resampled, resample
from osediff_video.planes.yuv import halve_size, read_resized, resize_plane
from osediff_video.types import ColorTags, Frame, Planes
from osediff_video.types.color import BT709, FULL_RGB, get_conversion
from osediff_video.types.frame import Samples, Unrounded, reduce_depth
from osediff_video.types.planes import CENTER, TOP_LEFT

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler

FOR_RGB = ColorTags(BT709, BT709, BT709, full_range=False)
"""How RGB frames are converted and converted back; 16 bits and no subsampling lose nothing."""


def get_planes(frame: Frame) -> Planes:
    return frame.planes or Planes.from_rgb(frame.image, 16, FOR_RGB, (1, 1), TOP_LEFT)


def get_unit(planes: Planes) -> int:
    """Return how many code values of these planes make one of 8 bits, which is what the network computes in."""
    return 1 << (planes.bit_depth - 8)


def locate_plane(planes: Planes, index: int) -> tuple[NDArray[Any], Layout]:
    """Return Y, U or V with its place on the picture."""
    plane, grid = (planes.y, planes.u, planes.v)[index], (planes.subsampling, planes.siting) if index else ()
    return plane, make_layout(plane.shape, planes.y.shape, *grid)


def resample_source(planes: Planes, index: int, target: Layout) -> Floats:
    """Return Y, U or V on another grid, in 8-bit code values."""
    return resample(*locate_plane(planes, index), target, 1 / get_unit(planes))


def convert_for_network(planes: Planes) -> tuple[Floats, Floats]:
    """Return luma, padded to multiples of 4, and both chroma planes with centred siting."""
    size = planes.y.shape
    padded = [side + -side % 4 for side in size]
    cells = make_layout([side // 2 for side in padded], size, (2, 2), CENTER)
    chroma = stack([resample_source(planes, index, cells) for index in (1, 2)])
    return resample_source(planes, 0, make_layout(padded, size)), chroma


class PlacedPlane(NamedTuple):
    """Hold Y, U or V with its place on the picture. unit: see `get_unit`."""

    plane: NDArray[Any]
    layout: Layout
    unit: int


@dataclass(frozen=True)
class OutputGrid:
    """Place Y, U and V of a frame of the output size."""

    layouts: tuple[Layout, ...]
    subsampling: tuple[int, int]
    siting: tuple[float, float]


def place_on_output(planes: Planes, size: tuple[int, int], encoded_siting: tuple[float, float] | None) -> OutputGrid:
    """Return the grid for the result of a source. encoded_siting: of the encoder's chroma; None asks for 4:4:4."""
    subsampling, siting = planes.subsampling, planes.siting
    if encoded_siting is None:
        subsampling, siting = (1, 1), TOP_LEFT
    elif min(subsampling) >= 2:
        subsampling, siting = (2, 2), encoded_siting
    chroma_shape = [-(-side // step) for side, step in zip(size, subsampling[::-1], strict=True)]
    chroma = make_layout(chroma_shape, size, subsampling, siting)
    return OutputGrid((make_layout(size, size), chroma, chroma), subsampling, siting)


@dataclass(frozen=True)
class Picture(Unrounded):
    """Hold a source and the compact network's result, which is resampled to `grid` when it is asked for.

    planes: of the source, from `get_planes`. doubled: None gives Lanczos. is_rgb: the source was.
    device: the GPU that computes at the output's size; None is the host.
    """

    planes: Planes
    doubled: Doubled | None
    grid: OutputGrid
    model: "Upscaler"
    is_rgb: bool
    device: Device = None

    @cached_property
    def placed(self) -> Planes:
        """Return the source's planes on the device."""
        return self.planes.moved(self.device)

    @property
    def size(self) -> tuple[int, int]:
        rows, columns = self.grid.layouts[0]
        return rows.samples, columns.samples

    @property
    def strength(self) -> float:
        """Return the network's share. Without upscaling it errs as much as a source that is only compressed."""
        options = self.model.options
        if self.doubled is None or self.size != self.planes.y.shape or self.model.is_pinned:
            return options.base_strength
        damage = max(Controls(**given_controls(options))._replace(deblock=0))
        return options.base_strength * float(np.interp(damage, (LEAST_DENOISE, 0.2), (0.5, 1)))

    @property
    def is_adjusted(self) -> bool:
        return self.strength < 1 or self.model.adjusts_output

    def to_rgb(self) -> ImageArray:
        if self.is_adjusted:
            return Frame(pixels=self.quantize(16)).rgb
        planes = self.add_source_planes(self.list_restored())
        return run_step(self.device, resample_to_rgb, planes, self.grid.layouts[0], self.rgb_matrix.tolist())

    @property
    def rgb_matrix(self) -> NDArray[np.float64]:
        """Return the affine map (3, 4) from the network's planes to RGB in 16-bit code values."""
        planes = self.planes
        matrix = get_conversion(planes.color, planes.bit_depth, FULL_RGB, 16)
        return matrix[:3] * [*3 * [get_unit(planes)], 1]

    def get_coding(self, index: int, bit_depth: int) -> tuple[float, float]:
        """Return gain and offset from the network's Y, U or V to code values of at least the source's depth."""
        color, own = self.planes.color, self.planes.bit_depth
        row = get_conversion(color, own, color, max(bit_depth, own))[index]
        return float(row[index] * get_unit(self.planes)), float(row[3])

    def reduce_result(self) -> list[Floats]:
        """Return Y, U and V of the network's result, at the sizes that it has read."""
        return run_step(self.device, halve_planes, self.doubled)

    def add_changes(self, changes: Sequence[Floats | None]) -> Picture:
        """Add planes of those sizes to the network's result."""
        return replace(self, doubled=run_step(self.device, add_to_doubled, self.doubled, changes))

    def read_source_rgb(self) -> ImageArray:
        return self.planes.rgb

    def read_source_luma(self) -> Floats:
        """Return it in 8-bit code values."""
        return np.divide(self.planes.y, get_unit(self.planes), dtype=np.float32, order="C")

    def convert_result(self, frame: Frame) -> Planes:
        """Return what a model has made of this picture as 16-bit planes on the output's grid."""
        return planes_of(frame, 16, self.planes.color, self.grid.subsampling, self.grid.siting)

    def list_restored(self) -> list[tuple[Any, Layout]]:
        """Return those of the network's planes that the output gets: luma, and usually chroma."""
        planes, doubled = self.planes, self.doubled
        if doubled is None:
            return []
        twice = [2 * side for side in planes.y.shape]
        restored = [(doubled[0], make_layout(doubled[0].shape, twice))]
        # the network's chroma would lose what clean 4:2:2 and 4:4:4 have; flat chroma, as in black and white, stays so
        if (min(planes.subsampling) >= 2 or self.model.restores) and (np.ptp(planes.u) or np.ptp(planes.v)):
            chroma = self.add_source_chroma(doubled[1])
            restored += [(plane, make_layout(plane.shape, twice, (2, 2), CENTER)) for plane in chroma]
        return restored

    def add_source_chroma(self, restored: Floats) -> Floats:
        """Return the network's chroma with what a fine-tuned model keeps of a source that has more than 4:2:0."""
        planes, share = self.planes, self.model.source_chroma
        if not share or min(planes.subsampling) >= 2:
            return restored
        layout = make_layout(restored.shape[1:], planes.y.shape)
        source = np.stack([resample_source(planes, index, layout) for index in (1, 2)])
        return move(add_source_chroma(to_host(restored), source, convert_for_network(planes)[1], share), self.device)

    def list_layers(self) -> list[tuple[Floats, Layout]]:
        """Return Y, U and V in 8-bit code values, without padding: the network's, or else the source's."""
        layers = []
        for plane, axes in self.list_restored():
            rows, columns = (axis._replace(samples=round(1 / axis.pitch)) for axis in axes)
            layers.append((make_contiguous(plane[: rows.samples, : columns.samples]), (rows, columns)))
        for index in range(len(layers), 3):
            plane, own = locate_plane(self.placed, index)
            layers.append(((read_plane(plane) * (1 / get_unit(self.planes))).compute(), own))
        return layers

    def add_source_planes(self, restored: Sequence[tuple[Any, Layout]]) -> list[PlacedPlane]:
        """Return Y, U and V: the first ones from the network's result, and the others from the source."""
        rest = [locate_plane(self.planes, index) for index in range(len(restored), 3)]
        unit = get_unit(self.planes)
        return [PlacedPlane(*own, 1) for own in restored] + [PlacedPlane(*own, unit) for own in rest]

    def quantize(self, bit_depth: int) -> Samples:
        restored = self.list_restored()
        targets = self.grid.layouts
        if self.is_adjusted:
            resampled = [resample(*own, target) for own, target in zip(restored, targets, strict=False)]
            pairs = [
                (plane, resample_source(self.placed, index, targets[index])) for index, plane in enumerate(resampled)
            ]
            adjusted = apply_strength_and_colors(pairs, self)
            restored = list(zip(adjusted, targets, strict=False))
        planes = self.planes
        grid = self.grid
        codings = [self.get_coding(index, bit_depth) for index in range(3)]
        depth = max(bit_depth, planes.bit_depth)
        y, u, v = run_step(self.device, resample_and_round, self.add_source_planes(restored), targets, codings, depth)
        made = Planes(y, u, v, depth, planes.color, grid.subsampling, grid.siting)
        if not self.is_rgb:
            return made
        return reduce_depth(made.rgb) if bit_depth <= 8 else made.rgb


def resample_to_rgb(planes: Sequence[PlacedPlane], target: Layout, matrix: Sequence[Sequence[float]]) -> ImageArray:
    yuv = [resample(plane, layout, target, 1 / unit) for plane, layout, unit in planes]
    return merge_planes([sum_weighted(yuv, row[:3], row[3]).compute(16) for row in matrix])


def resample_and_round(
    planes: Sequence[PlacedPlane], targets: Sequence[Layout], codings: Sequence[tuple[float, float]], bit_depth: int
) -> list[NDArray[Any]]:
    """Return Y, U and V on their grids. codings: see `Picture.get_coding`."""
    return [
        (read_resampled(plane, layout, target) * (gain / unit) + offset).compute(bit_depth)
        for (plane, layout, unit), target, (gain, offset) in zip(planes, targets, codings, strict=True)
    ]


def halve_planes(doubled: Doubled) -> list[Floats]:
    return [resize_plane(plane, halve_size(plane.shape)) for plane in (doubled[0], *doubled[1])]


def add_to_doubled(doubled: Doubled, changes: Sequence[Floats | None]) -> Doubled:
    pairs = zip((doubled[0], *doubled[1]), changes, strict=True)
    y, u, v = (a if b is None else (read_resized(b, a.shape) + a).compute() for a, b in pairs)
    keeps_chroma = changes[1] is None and changes[2] is None
    return y, doubled[1] if keeps_chroma else stack([u, v])


def apply_strength_and_colors(pairs: list[tuple[Floats, Floats]], picture: Picture) -> list[Floats]:
    """Apply the strength and the colour fix to planes of the network, each with its Lanczos."""
    planes, subsampling, model = picture.planes, picture.grid.subsampling, picture.model
    options, results = model.options, []
    local = measure_degradation(np.divide(planes.y, get_unit(planes), dtype=np.float32)) if options.adaptive else None
    for index, (plane, plain) in enumerate(pairs):
        share = picture.strength if local is None else stretch(local, plane.shape) * picture.strength
        result = mix(plain, plane, share).compute()
        across, down = subsampling if index else (1, 1)
        if model.color_fix != "none" or options.keep_tones:
            large = [repeat(repeat(one, down, 0), across, 1) for one in (result, plain)]  # fixes count luma pixels
            fixed = fix_plane_colors(large[0], large[1], model.color_fix, options.keep_tones)
            result = stack([fixed[y::down, x::across] for y in range(down) for x in range(across)]).mean(0)
        results.append(result)
    return results
