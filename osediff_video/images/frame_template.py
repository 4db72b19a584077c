"""Give the frames of an image sequence what the files of their source had: profile, channels and header."""

from dataclasses import dataclass, replace
from pathlib import Path

from image_core.storage.reading import open_input
from osediff_video.images.cinema import read_cinema_header
from osediff_video.images.exr import NO_OVERSCAN, Box, ExrHeader
from osediff_video.images.image_file import ImageFile, reporting_damage, wrap_frame
from osediff_video.images.metadata import CinemaHeader, resize_header
from osediff_video.images.sampling import Sampling
from osediff_video.types import ColorTags, ImageArray, Plane


@dataclass(frozen=True)
class FrameTemplate:
    """Hold what the files of a result take over from the source.

    sampling, icc, is_grey, is_uncompressed: as in `ImageFile` and `Metadata`.
    files: for each source frame, the DPX or EXR with its header; None for a damaged one.
    is_linear: they are EXR. overscan: what all their windows take around the display window.
    source_size: width and height of the frames that the stages get.
    is_reframed: these are cropped or turned. is_transposed: by a quarter.
    is_moved: pictures leave their data windows.
    is_retimed: the frames have new times. has_square_pixels: `--aspect` has made them so.
    """

    sampling: Sampling = "lossless"
    icc: bytes | None = None
    is_grey: bool = False
    is_uncompressed: bool = False
    files: tuple[Path | None, ...] = ()
    is_linear: bool = False
    overscan: Box = NO_OVERSCAN
    source_size: tuple[int, int] = (0, 0)
    is_reframed: bool = False
    is_transposed: bool = False
    is_moved: bool = False
    is_retimed: bool = False
    has_square_pixels: bool = False

    def wrap(self, index: int, image: ImageArray, alpha: Plane | None, color: ColorTags) -> ImageFile:
        """Return the result of a source frame as an image. Raises ImageError."""
        file = wrap_frame(image, alpha, color, self.sampling)
        if not self.files:
            metadata = replace(file.metadata, is_uncompressed=self.is_uncompressed)
            return replace(file, icc=self.icc, is_grey=self.is_grey, metadata=metadata)
        header = self.adapt_header(self.read_header(index), (image.shape[1], len(image)))
        alpha = None if header.channels % 2 else alpha
        return replace(file, alpha=alpha, is_grey=header.channels < 3, metadata=replace(file.metadata, header=header))

    def read_header(self, index: int) -> CinemaHeader:
        own = self.files[index]
        path = own or next(filter(None, self.files))
        with reporting_damage(path), open_input(path) as file:
            header = read_cinema_header(file)
        if isinstance(header, ExrHeader):
            canvas = header.display.grow(self.overscan)
            header = replace(header, canvas=canvas, data=canvas if self.is_moved or not own else header.data)
        return header if own and not self.is_retimed else header.without_times()

    def adapt_header(self, header: CinemaHeader, size: tuple[int, int]) -> CinemaHeader:
        if self.is_reframed or header.size != self.source_size:
            header = header.reframe(self.source_size)
        if self.is_transposed:
            header = header.with_aspect(1 / header.aspect)
        header = resize_header(header, size, (size[0] / self.source_size[0], size[1] / self.source_size[1]))
        return header.with_aspect(1.0) if self.has_square_pixels else header
