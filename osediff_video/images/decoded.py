"""Hold what was decoded of an image file, and refuse what memory cannot hold."""

from dataclasses import dataclass, field

from humanize import naturalsize

from image_core.device.free_memory import free_ram
from osediff_video.images.metadata import Metadata
from osediff_video.images.sampling import Sampling
from osediff_video.types import ImageArray, Plane

BYTES_PER_PIXEL = 12
"""What decoding takes at its peak: Pillow's image, the array, and a copy in RGB."""


@dataclass
class Decoded:
    """Hold a decoded image, upright.

    color: (H, W, 3) RGB, or (H, W) for grey. notes: sentences on what differs from the file.
    pages: the further ones, by offset in a TIFF and by index in a HEIC.
    is_animated: the file has further frames.
    """

    color: ImageArray
    alpha: Plane | None = None
    icc: bytes | None = None
    exif: bytes | None = None
    metadata: Metadata = field(default_factory=Metadata)
    notes: list[str] = field(default_factory=list)
    sampling: Sampling = "lossless"
    pages: tuple[int, ...] = ()
    is_animated: bool = False


def check_memory(width: int, height: int) -> None:
    """Refuse an image that memory cannot hold, before it is decoded. Raises ValueError."""
    needed, free = width * height * BYTES_PER_PIXEL, free_ram()
    if needed > free:
        raise ValueError(
            f"{width} x {height} px take {naturalsize(needed)} of memory, {naturalsize(free)} are free; close other "
            "programs, or cut it into parts"
        )
