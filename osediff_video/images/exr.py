"""Read and write EXR through the library OpenEXR (extra exr). Pixels are the code values of `scene_linear`."""

import io
import operator
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, BinaryIO, ClassVar, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.device.installation import import_complaint
from image_core.errors import OutputError
from osediff_video.images.hdr_stills import NARROW
from osediff_video.images.scene_linear import BLACK, LARGEST, Primaries, to_codes, to_light
from osediff_video.opencv import merge_planes

SIGNATURE = b"v/1\x01"
LAYOUTS = (("Y",), ("Y", "A"), ("R", "G", "B"), ("R", "G", "B", "A"))
LOSSY = ("B44", "DWA", "LJ2K")
"""How the compressions begin that would add a second loss; PXR24 has one for single floats only."""
DERIVED = ("channels", "chunkCount", "dataWindow", "displayWindow", "pixelAspectRatio")
TIMES = ("timeCode", "keyCode", "framesPerSecond", "FramesPerSecond")
INTEGER, HALF = 0, 1
DAMAGED = "the EXR is cut off or damaged"
SPLIT = "extract the picture first: oiiotool IN.exr --ch R,G,B,A -o OUT.exr"


class Box(NamedTuple):
    """Hold a window. right, bottom: the first column and row outside it."""

    left: int
    top: int
    right: int
    bottom: int

    @property
    def size(self) -> tuple[int, int]:
        """Return width and height."""
        return self.right - self.left, self.bottom - self.top

    def union(self, other: Box) -> Box:
        return Box(*map(min, self[:2], other[:2]), *map(max, self[2:], other[2:]))

    def grow(self, overscan: Box) -> Box:
        return Box(*map(operator.add, self, overscan))

    def within(self, outer: Box) -> tuple[slice, slice]:
        """Return its rows and columns in the picture of a window that holds it."""
        rows = slice(self.top - outer.top, self.bottom - outer.top)
        return rows, slice(self.left - outer.left, self.right - outer.left)


NO_OVERSCAN = Box(0, 0, 0, 0)


@dataclass(frozen=True)
class ExrHeader:
    """Hold the header of a file.

    types: of each channel, in the order of `LAYOUTS`. attributes: the library's, without those that are derived.
    data, display: the file's windows. canvas: what the picture in memory covers, which holds both.
    """

    suffix: ClassVar = ".exr"
    content: ClassVar = "the EXR attributes and windows"
    types: tuple[type, ...]
    attributes: Mapping[str, Any]
    data: Box
    display: Box
    canvas: Box
    aspect: float

    @property
    def size(self) -> tuple[int, int]:
        return self.canvas.size

    @property
    def channels(self) -> int:
        return len(self.types)

    @property
    def overscan(self) -> Box:
        """Return how far each edge of the canvas lies from that of the display window."""
        return Box(*map(operator.sub, self.canvas, self.display))

    @property
    def primaries(self) -> Primaries:
        points = self.attributes.get("chromaticities")
        return tuple(zip(points[:6:2], points[1:6:2], strict=True)) if points and all(points[1:6:2]) else NARROW

    def with_aspect(self, aspect: float) -> ExrHeader:
        return replace(self, aspect=aspect)

    def resize(self, size: tuple[int, int]) -> ExrHeader:
        """Return it for a canvas of another width and height."""
        origin = np.array(2 * self.canvas[:2])
        factors = np.divide(2 * size, 2 * self.canvas.size)

        def scale(box: Box) -> Box:
            return Box(*(np.rint(origin * factors) + np.rint((box - origin) * factors)).astype(int).tolist())

        return replace(self, data=scale(self.data), display=scale(self.display), canvas=scale(self.canvas))

    def reframe(self, size: tuple[int, int]) -> ExrHeader:
        """Return it for a picture that was cropped or turned, and now fills both windows."""
        whole = Box(0, 0, *size)
        return replace(self.without("preview"), data=whole, display=whole, canvas=whole)

    def without_times(self) -> ExrHeader:
        return self.without(*TIMES)

    def without(self, *names: str) -> ExrHeader:
        return replace(self, attributes={name: value for name, value in self.attributes.items() if name not in names})


def import_library() -> Any:
    """Return OpenEXR. Raises ValueError."""
    try:
        import OpenEXR
    except ImportError as error:
        raise ValueError(f"EXR needs the extra exr: {import_complaint(error, 'exr')}") from error
    return OpenEXR


def check_writable(target: Path | str) -> None:
    """Raise OutputError without the extra."""
    try:
        import_library()
    except ValueError as error:
        raise OutputError(f"{target}: {error}") from error


def open_file(file: BinaryIO, header_only: bool) -> Any:
    """Return the library's file. Raises ValueError."""
    file.seek(0)
    try:
        opened = import_library().File(file, separate_channels=True, header_only=header_only)
    except RuntimeError as error:
        raise ValueError(DAMAGED) from error
    if not opened.parts:  # it skips a part whose pixels fail
        raise ValueError(DAMAGED)
    return opened


def read_header(file: BinaryIO) -> ExrHeader:
    """Raises ValueError for a damaged file, and for one that holds more than a picture."""
    opened = open_file(file, header_only=True)
    if len(opened.parts) > 1:
        raise ValueError(f"the EXR has {len(opened.parts)} parts, and only one can be carried; {SPLIT}")
    attributes = dict(opened.header())
    has_levels = "tiles" in attributes and attributes["tiles"].mode.name != "ONE_LEVEL"
    if has_levels or attributes["type"].name.startswith("deep"):
        raise ValueError("the EXR has deep samples or mipmaps, which cannot be carried; write it as a flat image")
    channels = {channel.name: channel for channel in attributes["channels"]}
    layout = next((layout for layout in LAYOUTS if set(layout) == channels.keys()), None)
    if layout is None:
        names = ", ".join(list(channels)[:8]) + ", ..." * (len(channels) > 8)
        raise ValueError(f"the EXR has the channels {names}, and only R, G, B or Y, and A can be carried; {SPLIT}")
    kinds = read_pixel_types(file)
    if INTEGER in kinds.values() or any(channel.xSampling * channel.ySampling > 1 for channel in channels.values()):
        raise ValueError("the EXR holds integers or subsampled channels; expected half or float")
    types = tuple(np.float16 if kinds[name] == HALF else np.float32 for name in layout)
    data, display = (parse_window(*attributes[name]) for name in ("dataWindow", "displayWindow"))
    aspect = attributes["pixelAspectRatio"]
    return ExrHeader(types, attributes, data, display, data.union(display), aspect).without(*DERIVED)


def read_pixel_types(file: BinaryIO) -> dict[str, int]:
    """Return the type of each channel of a valid file, which the library tells only once it has decoded the pixels."""
    file.seek(8)
    while True:
        name, _ = (b"".join(iter(lambda: file.read(1).strip(b"\0"), b"")) for _ in range(2))
        value = file.read(int.from_bytes(file.read(4), "little"))
        if name in (b"channels", b""):
            return {name.decode(): kind[0] for name, kind in re.findall(rb"([^\0]+)\0(.{16})", value, re.DOTALL)}


def parse_window(first: NDArray[Any], last: NDArray[Any]) -> Box:
    return Box(*first.tolist(), *(edge + 1 for edge in last.tolist()))


def create_header(size: tuple[int, int], channels: int) -> ExrHeader:
    """Return the header of a new file of half floats."""
    whole = Box(0, 0, *size)
    return ExrHeader((np.float16,) * channels, {}, whole, whole, whole, 1.0)


def decode(data: bytes, header: ExrHeader) -> tuple[NDArray[np.uint16], bool]:
    """Return the canvas (H, W, C), and whether all samples are finite as half floats. Raises ValueError."""
    channels = open_file(io.BytesIO(data), header_only=False).channels()
    planes = []
    for name in LAYOUTS[header.channels - 1]:
        samples = channels[name].pixels
        if name == "A":
            opacity = np.nan_to_num(samples.astype(np.float32)).clip(0, 1)
            planes.append(change_window(np.rint(opacity * 65535).astype(np.uint16), header.data, header.canvas, 0))
        else:
            planes.append(change_window(to_codes(samples), header.data, header.canvas, BLACK))
    is_finite = all(are_finite(channel.pixels) for channel in channels.values())
    return np.atleast_3d(merge_planes(planes)), is_finite


def are_finite(samples: NDArray[Any]) -> bool:
    if samples.dtype == np.float16:  # by the exponent's bits, which is several times as fast
        return bool((samples.view(np.uint16) & 0x7C00).max() < 0x7C00)
    return bool(samples.min() >= -LARGEST and samples.max() <= LARGEST)


def change_window(pixels: NDArray[Any], own: Box, window: Box, empty: int) -> NDArray[Any]:
    """Return a picture cut to a window within its own, or extended to one around it with empty pixels."""
    if own.union(window) == own:
        return pixels[window.within(own)]
    result = np.full((*window.size[::-1], *pixels.shape[2:]), empty, pixels.dtype)
    result[own.within(window)] = pixels
    return result


def encode(pixels: NDArray[np.uint16], header: ExrHeader) -> bytes:
    """Encode a canvas (H, W, C). Raises ValueError."""
    assert pixels.shape == (*header.size[::-1], header.channels)
    library = import_library()
    planes = cv2.split(pixels[header.data.within(header.canvas)])
    channels = {
        name: (plane / np.float32(65535)).astype(dtype) if name == "A" else to_light(plane, dtype)
        for name, plane, dtype in zip(LAYOUTS[header.channels - 1], planes, header.types, strict=True)
    }
    attributes = {"compression": library.ZIP_COMPRESSION, **header.attributes, "pixelAspectRatio": float(header.aspect)}
    for name, box in (("dataWindow", header.data), ("displayWindow", header.display)):
        attributes[name] = np.array(box[:2], np.int32), np.array(box[2:], np.int32) - 1
    compression = attributes["compression"].name
    if compression.startswith(LOSSY) or (compression.startswith("PXR24") and np.float32 in header.types):
        attributes["compression"] = library.ZIP_COMPRESSION
    file = io.BytesIO()
    try:
        library.File(attributes, channels).write(file)
    except RuntimeError as error:
        raise ValueError(str(error)) from error
    return file.getvalue()
