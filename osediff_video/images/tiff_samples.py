"""Decode TIFFs of 16-bit integers or of floats, chunky or planar, in strips or tiles.

Pillow reduces or refuses them, and OpenCV misreads planes. So Pillow only decompresses each plane, presented as an
image of bytes, and the samples are put together here.
"""

import io
from typing import Any

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from osediff_video.images.decoded import Decoded, check_memory
from osediff_video.images.deep import WHITE, scale_floats
from osediff_video.images.edges import unpremultiplied
from osediff_video.metadata.tiff_block import LONG, TiffBlock
from osediff_video.metadata.tiff_tags import create_block

WIDTH, HEIGHT, BITS, COMPRESSION, PHOTOMETRIC, FILL_ORDER = 256, 257, 258, 259, 262, 266
STRIP_OFFSETS, SAMPLES, ROWS_PER_STRIP, STRIP_BYTES, PLANAR, PREDICTOR = 273, 277, 278, 279, 284, 317
TILE_WIDTH, TILE_HEIGHT, TILE_OFFSETS, TILE_BYTES, EXTRA_SAMPLES, SAMPLE_FORMAT = 322, 323, 324, 325, 338, 339
WHITE_IS_ZERO, BLACK_IS_ZERO, RGB = 0, 1, 2
PREMULTIPLIED, STRAIGHT = 1, 2
DIFFERENCES, FLOAT_DIFFERENCES = 2, 3
PREDICTED = 5, 8, 32946, 34925, 50000
"""The compressions to which a predictor applies: LZW, Deflate under both numbers, LZMA and Zstandard."""

DTYPES = {(1, 16): "u2", (3, 16): "f2", (3, 32): "f4", (3, 64): "f8"}
"""By sample format and bits."""


def find_dtype(file: TiffBlock) -> str | None:
    """Return the type of the samples, if they are of a kind that is decoded here."""
    if len(set(file.get_integers("main", BITS))) != 1:
        return None
    return DTYPES.get((file.get_integer("main", SAMPLE_FORMAT, 1), file.get_integer("main", BITS)))


def has_alpha(file: TiffBlock) -> bool:
    return file.get_integer("main", EXTRA_SAMPLES) in (PREMULTIPLIED, STRAIGHT)


def decode_samples(file: TiffBlock, dtype: str) -> Decoded:
    """Return the first image with 16 bits, as it is stored. Raises ValueError, or what Pillow's decoders meet."""
    photometric = file.get_integer("main", PHOTOMETRIC, BLACK_IS_ZERO)
    colors = 3 if photometric == RGB else 1
    count = file.get_integer("main", SAMPLES, 1)
    if photometric > RGB or count < colors:
        raise ValueError("holds 16 or more bits per sample, but neither RGB nor grey; save it as one of those")
    check_memory(file.get_integer("main", WIDTH), file.get_integer("main", HEIGHT))
    used = min(count, colors + has_alpha(file))
    if file.get_integer("main", PLANAR) == 2:
        samples = np.dstack([read_plane(file, dtype, plane, count) for plane in range(used)])
    else:
        samples = read_plane(file, dtype, 0, 1)[..., :used]
    notes = []
    if samples.dtype.kind == "f":
        samples, note = scale_floats(samples)
        notes.append(note)
    color = WHITE - samples[..., :colors] if photometric == WHITE_IS_ZERO else samples[..., :colors]
    alpha = samples[..., colors] if used > colors else None
    if alpha is not None and file.get_integer("main", EXTRA_SAMPLES) == PREMULTIPLIED:
        color = unpremultiplied(color, alpha)
    return Decoded(color if colors == 3 else color[..., 0], alpha, notes=notes)


def read_plane(file: TiffBlock, dtype: str, plane: int, planes: int) -> NDArray[Any]:
    """Return one of so many planes as (H, W, C); a chunky file has one, with all channels."""
    width = file.get_integer("main", WIDTH)
    channels = file.get_integer("main", SAMPLES, 1) // planes
    sample_bytes = np.dtype(dtype).itemsize
    tile_width = file.get_integer("main", TILE_WIDTH) or width
    row_bytes = tile_width * channels * sample_bytes
    tiles_across = -(-width // tile_width)
    rows = decompress_plane(file, plane, planes, row_bytes, tiles_across).reshape(-1, row_bytes)

    predictor = file.get_integer("main", PREDICTOR) if file.get_integer("main", COMPRESSION) in PREDICTED else 1
    order = file.order
    if predictor == FLOAT_DIFFERENCES:  # of bytes, which are grouped by significance (Adobe's technical note 3)
        summed = rows.reshape(len(rows), -1, channels).cumsum(axis=1, dtype=np.uint8)
        rows = np.ascontiguousarray(summed.reshape(len(rows), sample_bytes, -1).swapaxes(1, 2))
        order = ">"
    words = (
        rows.view(f"{order}u{sample_bytes}")
        .reshape(len(rows), tile_width, channels)
        .astype(f"u{sample_bytes}", copy=False)
    )
    if predictor == DIFFERENCES:
        words = words.cumsum(axis=1, dtype=words.dtype)
    return words.view(dtype).reshape(-1, tiles_across * tile_width, channels)[:, :width]


def decompress_plane(file: TiffBlock, plane: int, planes: int, row_bytes: int, tiles_across: int) -> NDArray[np.uint8]:
    """Return the bytes of a plane as (H, tiles_across * row_bytes). row_bytes: of a row in one tile or strip."""
    is_tiled = bool(file.get_integer("main", TILE_WIDTH))
    offsets_tag, lengths_tag = (TILE_OFFSETS, TILE_BYTES) if is_tiled else (STRIP_OFFSETS, STRIP_BYTES)
    offsets = file.get_integers("main", offsets_tag)
    count = len(offsets) // planes
    own = slice(plane * count, (plane + 1) * count)
    lengths = file.get_integers("main", lengths_tag)[own]
    if not count or max(offsets) >= len(file.data) or sum(lengths) > len(file.data):
        raise ValueError("the TIFF is cut off or damaged")
    parts = [file.data[start : start + size] for start, size in zip(offsets[own], lengths, strict=True)]
    if not is_tiled and file.get_integer("main", COMPRESSION, 1) == file.get_integer("main", FILL_ORDER, 1) == 1:
        return np.frombuffer(b"".join(parts), np.uint8, row_bytes * file.get_integer("main", HEIGHT))
    grey = create_block("<")
    starts = [grey.append(part) for part in parts]
    values = {WIDTH: row_bytes * tiles_across, BITS: 8, PHOTOMETRIC: BLACK_IS_ZERO}
    values |= {TILE_WIDTH: row_bytes} if is_tiled else {}
    for tag in (HEIGHT, COMPRESSION, FILL_ORDER, TILE_HEIGHT if is_tiled else ROWS_PER_STRIP):
        values |= {tag: value} if (value := file.get_integer("main", tag)) else {}
    fields = [grey.pack(tag, LONG, value) for tag, value in values.items()]
    grey.replace_main([*fields, grey.pack(offsets_tag, LONG, *starts), grey.pack(lengths_tag, LONG, *lengths)])
    with Image.open(io.BytesIO(grey.data)) as opened:
        return np.asarray(opened)
