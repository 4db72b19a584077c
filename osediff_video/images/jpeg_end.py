"""Read a JPEG that lacks its end marker, which network cameras leave out, but no pixel."""

import io

import numpy as np
from PIL import Image

from osediff_video.images.multi_picture import end_of_jpeg

START, END = b"\xff\xd8", b"\xff\xd9"


def with_end(data: bytes) -> bytes:
    """Return the file with an end marker where that alone is missing, and any other file as it is.

    Decoders ignore what follows the last pixel. So where other bytes there change the image, it is not whole. Raises
    whatever Pillow's decoder happens to meet.
    """
    if not data.startswith(START) or data.endswith(END) or end_of_jpeg(data) < len(data):
        return data
    images = []
    for rest in (b"", b"\xaa" * 256):
        with Image.open(io.BytesIO(data + rest + END)) as opened:
            images.append(np.asarray(opened))
    return data + END if np.array_equal(images[0], images[1]) else data
