"""Read and write the chunks of PNG files, and encode 16 bits per sample, which Pillow cannot."""

import math
import re
import struct
import zlib
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

SIGNATURE = b"\x89PNG\r\n\x1a\n"
HEADER_END = len(SIGNATURE) + 25
"""Where the header chunk ends, which always comes first and has 13 bytes."""
COLOR_TYPES = {1: 0, 2: 4, 3: 2, 4: 6}
"""Channels -> colour type: grey, grey with alpha, RGB, RGBA."""
UP = 2
"""The filter that stores a row as its difference from the one above."""

NAME = re.compile(rb"[A-Za-z]{4}")
PICTURE = re.compile(rb"IHDR|PLTE|IDAT|fdAT")
LEAST_BYTES = {b"acTL": 8, b"fcTL": 26, b"pHYs": 9}
TRANSPARENCY_BYTES = {b"\0": 2, b"\2": 6}
"""Of the chunk tRNS, by colour type: grey and RGB."""

Chunk = tuple[bytes, bytes]
"""Name and data."""


def chunks(data: bytes) -> Iterator[Chunk]:
    """Yield every chunk before the end. Raises ValueError where one of the picture is cut off or damaged.

    The checksums of the others are ignored, since editors patch them in place. One with a wrong length is skipped.
    """
    position = len(SIGNATURE)
    while (found := NAME.match(data, position + 4) or PICTURE.search(data, position)) and found[0] != b"IEND":
        name, start = found[0], found.end()
        end = start + int.from_bytes(data[start - 8 : start - 4])
        is_intact = zlib.crc32(data[start - 4 : end]).to_bytes(4) == data[end : end + 4]
        if not is_intact and PICTURE.match(name):
            problem = "is cut off in" if end + 4 > len(data) else "is damaged: there is a wrong checksum in"
            raise ValueError(f"the PNG {problem} its chunk {name.decode()}")
        if is_intact or NAME.match(data, end + 8):
            yield name, data[start:end]
            position = end + 4
        else:
            position = following.start() - 4 if (following := PICTURE.search(data, start)) else len(data)


def pack(name: bytes, body: bytes) -> bytes:
    """Return a chunk as it stands in a file."""
    return struct.pack(">I", len(body)) + name + body + struct.pack(">I", zlib.crc32(name + body))


def pack_picture(found: Sequence[Chunk]) -> bytes:
    """Return a file of those chunks that make the picture, its animation and its resolution."""
    least = LEAST_BYTES | {b"tRNS": TRANSPARENCY_BYTES.get(dict(found).get(b"IHDR", b"")[9:10], 1)}
    kept = [chunk for chunk in found if PICTURE.match(chunk[0]) or len(chunk[1]) >= least.get(chunk[0], math.inf)]
    return SIGNATURE + b"".join(pack(*chunk) for chunk in [*kept, (b"IEND", b"")])


def with_chunks(png: bytes, added: Sequence[Chunk]) -> bytes:
    """Return the file with more chunks, right after its header."""
    return png[:HEADER_END] + b"".join(pack(*chunk) for chunk in added) + png[HEADER_END:]


def encode_deep(pixels: NDArray[Any]) -> bytes:
    """Encode (H, W, C) of uint16 with one to four channels as a PNG."""
    height, width, channels = pixels.shape
    rows = np.ascontiguousarray(pixels.astype(">u2")).view(np.uint8).reshape(height, -1)
    filtered = np.empty((height, rows.shape[1] + 1), np.uint8)
    # the first row has none above it
    filtered[:, 0] = UP
    filtered[0, 1:] = rows[0]
    filtered[1:, 1:] = rows[1:] - rows[:-1]
    header = struct.pack(">IIBBBBB", width, height, 16, COLOR_TYPES[channels], 0, 0, 0)
    body = zlib.compress(filtered.data, 1)  # 16 bits are too noisy to repay a long search
    return SIGNATURE + pack(b"IHDR", header) + pack(b"IDAT", body) + pack(b"IEND", b"")
