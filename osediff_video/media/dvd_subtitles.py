"""Trim and move a DVD subpicture. Many cover the whole frame and are transparent but for the text.

A packet is its size, the offset of its control sequences, two run-length coded fields, and the sequences.
"""

import itertools
import struct
from collections.abc import Callable, Iterator

import numpy as np
from numpy.typing import NDArray

ALPHA, AREA, FIELDS, CHANGES, END = 4, 5, 6, 7, 0xFF
ARGUMENT_BYTES = {3: 2, ALPHA: 2, AREA: 6, FIELDS: 4}
Pixels = NDArray[np.uint8]


def moved_picture(
    data: bytes, shift_of: Callable[[tuple[int, int, int, int]], tuple[int, int]], canvas: tuple[int, int]
) -> bytes:
    """Return a packet with its visible pixels moved. Raises IndexError, ValueError or struct.error for a damaged one.

    shift_of: gives the offset for left, top, width and height of those pixels. canvas: width and height afterwards.
    """
    control = int.from_bytes(data[2:4])
    found = list(commands(data, control))
    first = dict(reversed(found))
    if AREA not in first or FIELDS not in first:
        return data
    area = int.from_bytes(data[first[AREA] : first[AREA] + 6])
    left, right, top, bottom = (area >> bits & 0xFFF for bits in (36, 24, 12, 0))
    pixels = np.zeros((bottom - top + 1, right - left + 1), np.uint8)
    for parity, offset in enumerate(struct.unpack_from(">HH", data, first[FIELDS])):
        decode(data[offset:], pixels[parity::2])
    alphas = [int.from_bytes(data[at : at + 2]) for kind, at in found if kind == ALPHA]  # several where it fades
    seen = np.isin(pixels, [value for value in range(4) if any(alpha >> 4 * value & 15 for alpha in alphas)])
    rows, columns = (np.flatnonzero(seen.any(axis)) if seen.any() else np.arange(2) for axis in (1, 0))
    pixels = pixels[rows[0] : max(rows[-1], rows[0] + 1) + 1, columns[0] : columns[-1] + 1]
    pixels = without_empty_rows(pixels, seen[rows[0] : rows[0] + len(pixels)], canvas[1])[: canvas[1], : canvas[0]]
    box = left + int(columns[0]), top + int(rows[0]), pixels.shape[1], pixels.shape[0]
    left, top = (max(0, place + shift) for place, shift in zip(box[:2], shift_of(box), strict=True))
    fields = encode(pixels[::2]), encode(pixels[1::2])
    result = bytearray(data[:4] + b"".join(fields) + data[control : int.from_bytes(data[:2])])
    moved = 4 + sum(map(len, fields)) - control
    area = left << 36 | left + box[2] - 1 << 24 | top << 12 | top + box[3] - 1
    for kind, at in found:
        if kind == AREA:
            result[at + moved : at + moved + 6] = area.to_bytes(6)
        elif kind == FIELDS:
            struct.pack_into(">HH", result, at + moved, 4, 4 + len(fields[0]))
        elif kind == END:
            struct.pack_into(">H", result, at + moved, int.from_bytes(data[at : at + 2]) + moved)
    struct.pack_into(">HH", result, 0, len(result), control + moved)
    return bytes(result)


def commands(data: bytes, at: int) -> Iterator[tuple[int, int]]:
    """Yield each command and where its argument lies; `END` with the place of its sequence's link to the next."""
    while True:
        begin, at = at, at + 4
        while (kind := data[at]) != END:
            yield kind, at + 1
            at += 1 + (int.from_bytes(data[at + 1 : at + 3]) if kind == CHANGES else ARGUMENT_BYTES.get(kind, 0))
        yield END, begin + 2
        if (at := int.from_bytes(data[begin + 2 : begin + 4])) <= begin:
            return


def without_empty_rows(pixels: Pixels, seen: NDArray[np.bool_], height: int) -> Pixels:
    """Return a picture that is too tall, with lines at the top and the bottom, without enough rows between them."""
    empty = np.flatnonzero(~seen.any(1))
    middle = empty[np.argsort(np.abs(empty - len(pixels) // 2))]
    return np.delete(pixels, middle[: max(0, len(pixels) - height)], 0)


def decode(data: bytes, field: Pixels) -> None:
    """Fill the rows of a field. A run is one to four hexadecimal digits, and each row begins at a byte."""
    digits, at = data.hex(), 0
    for row in field:
        x = 0
        while x < len(row):
            length = next((n for n in (1, 2, 3) if int(digits[at : at + n], 16) >= 4**n), 4)
            code, at = int(digits[at : at + length], 16), at + length
            run = code >> 2 or len(row) - x
            row[x : x + run] = code & 3
            x += run
        at += at % 2


def encode(field: Pixels) -> bytes:
    """Return the runs of a field."""
    rows = []
    for row in field:
        ends = [0, *(np.flatnonzero(np.diff(row)) + 1).tolist(), len(row)]
        digits = ""
        for begin, end in itertools.pairwise(ends):
            is_rest = end == len(row) and end - begin > 63
            for run in [0] if is_rest else (min(255, end - x) for x in range(begin, end, 255)):
                length = next((n for n in (1, 2, 3) if 0 < run < 4**n), 4)
                digits += f"{run << 2 | int(row[begin]):0{length}x}"
        rows.append(digits + "0" * (len(digits) % 2))
    return bytes.fromhex("".join(rows))
