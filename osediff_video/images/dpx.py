"""Read and write DPX (SMPTE 268M) with its code values as they are, and with a copy of its header.

FFmpeg decodes the samples. No library writes them back: FFmpeg lacks alpha and grey at 10 and 12 bits, and
OpenImageIO drops the user data, changes the orientation and misreads FFmpeg's padded rows.
"""

import struct
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Any, BinaryIO, ClassVar, Literal

import av
import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import with_depth
from osediff_video.opencv import merge_planes

SIGNATURES = (b"SDPX", b"XPDS")
GENERIC_BYTES = 1664
WHOLE_BYTES = 2048
"""With the film and the television header."""

DATA_OFFSET = 4
FILE_SIZE = 16
CREATOR = 160
ELEMENTS = 770
SIZE = 772
DESCRIPTOR = 800
BIT_DEPTH = 803
PACKING = 804
ENCODING = 806
ELEMENT_OFFSET = 808
INPUT_DEVICE = 1556
ASPECT = 1628
TEXTS = ((36, 660), (820, 852), (1432, 1620), (1664, 1712), (1732, 1864))
TIMES = ((1664, 1680, 0), (1712, 1728, 0xFF), (1920, 1924, 0xFF), (1940, 1944, 0xFF))
"""Keycode, position and frame rate, timecode, and television's frame rate, each with the byte for "undefined"."""

CHANNELS = {6: 1, 50: 3, 51: 4}
"""By descriptor: luma, RGB and RGBA."""
PACKED, FILLED_A, FILLED_B = range(3)
FILLED_BITS = {8: Fraction(8), 10: Fraction(32, 3), 12: Fraction(16), 16: Fraction(16)}
"""What a sample takes unless it is packed."""
BT709 = 6
UNDEFINED = 0xFFFFFFFF


@dataclass(frozen=True)
class DpxHeader:
    """Hold all that precedes the samples, user data included."""

    suffix: ClassVar = ".dpx"
    content: ClassVar = "the DPX header, with transfer, keycode and timecode"
    data: bytes

    @property
    def order(self) -> Literal["<", ">"]:
        return ">" if self.data.startswith(b"SDPX") else "<"

    def get(self, offset: int, layout: str) -> Any:
        return struct.unpack_from(self.order + layout, self.data, offset)[0]

    def put(self, offset: int, layout: str, *values: int) -> DpxHeader:
        packed = struct.pack(self.order + layout, *values)
        return DpxHeader(self.data[:offset] + packed + self.data[offset + len(packed) :])

    @property
    def size(self) -> tuple[int, int]:
        """Return width and height."""
        return self.get(SIZE, "I"), self.get(SIZE + 4, "I")

    @property
    def bits(self) -> int:
        return self.data[BIT_DEPTH]

    @property
    def channels(self) -> int:
        return CHANNELS[self.data[DESCRIPTOR]]

    @property
    def is_packed(self) -> bool:
        """Return whether samples cross the borders of words."""
        return self.bits in (10, 12) and self.get(PACKING, "H") == PACKED

    @property
    def aspect(self) -> float:
        """Return width / height of a pixel."""
        terms = self.get(ASPECT, "I"), self.get(ASPECT + 4, "I")
        return terms[0] / terms[1] if all(0 < term < UNDEFINED for term in terms) else 1.0

    def with_aspect(self, aspect: float) -> DpxHeader:
        ratio = Fraction(aspect).limit_denominator(10_000)
        return self if aspect == self.aspect else self.put(ASPECT, "II", *ratio.as_integer_ratio())

    def resize(self, size: tuple[int, int]) -> DpxHeader:  # noqa: ARG002 - the size is taken from the samples
        return self

    reframe = resize

    def without_times(self) -> DpxHeader:
        data = bytearray(self.data)
        for start, end, undefined in TIMES if len(data) >= WHOLE_BYTES else ():
            data[start:end] = [undefined] * (end - start)
        return replace(self, data=bytes(data))

    def count_bytes(self, pads_rows: bool) -> int:
        """Return the size of the samples. pads_rows: to 32 bits, as the standard says and not all programs do."""
        width, height = self.size
        row_bits = width * self.channels * (self.bits if self.is_packed else FILLED_BITS[self.bits])
        return int(-(-row_bits // 32) * 4 * height if pads_rows else row_bits * height // 8)

    @property
    def pads_rows(self) -> bool:
        """Return whether each row begins a word, by the rules of FFmpeg's decoder."""
        if self.is_packed:
            return True
        if self.bits == 10:
            is_scanity = self.data.startswith(b"Scanity", INPUT_DEVICE)
            return not (is_scanity or self.data.startswith(b"Lasergraphics Inc.", CREATOR))
        return bool(self.get(FILE_SIZE, "I") >= len(self.data) + self.count_bytes(pads_rows=True))


def read_header(file: BinaryIO, file_bytes: int) -> DpxHeader:
    """Read from the start of a file. Raises ValueError for one that is cut off, or of a layout that is not kept."""
    header = DpxHeader(file.read(GENERIC_BYTES))
    if len(header.data) < GENERIC_BYTES or not GENERIC_BYTES <= header.get(DATA_OFFSET, "I") < file_bytes:
        raise ValueError("the DPX is cut off or damaged")
    header = DpxHeader(header.data + file.read(header.get(DATA_OFFSET, "I") - GENERIC_BYTES))
    if (count := header.get(ELEMENTS, "H")) > 1:
        raise ValueError(f"the DPX has {count} image elements, and only one can be carried; export it as RGB or RGBA")
    is_plain = header.get(PACKING, "H") <= FILLED_B and not header.get(ENCODING, "H")
    if header.data[DESCRIPTOR] not in CHANNELS or header.bits not in FILLED_BITS or not is_plain:
        raise ValueError(
            f"the DPX has descriptor {header.data[DESCRIPTOR]} and {header.bits} bits; expected uncompressed grey, RGB "
            "or RGBA of 8, 10, 12 or 16 bits"
        )
    if not all(header.size) or len(header.data) + header.count_bytes(pads_rows=header.is_packed) > file_bytes:
        raise ValueError("the DPX is cut off or damaged")
    return header.put(FILE_SIZE, "I", min(file_bytes, UNDEFINED))


def create_header(channels: int, bits: int) -> DpxHeader:
    """Return the header for a picture in sRGB, with all else undefined."""
    data = bytearray(b"\xff" * WHOLE_BYTES)
    for start, end in TEXTS:
        data[start:end] = bytes(end - start)
    struct.pack_into(">4sI8sIIIII", data, 0, b"SDPX", WHOLE_BYTES, b"V2.0", UNDEFINED, 1, GENERIC_BYTES, 384, 0)
    struct.pack_into(">HHIII", data, ELEMENTS - 2, 0, 1, 1, 1, 0)
    descriptor = next(number for number, count in CHANNELS.items() if count == channels)
    struct.pack_into(">BBBBHH", data, DESCRIPTOR, descriptor, BT709, BT709, bits, PACKED, 0)
    struct.pack_into(">II", data, ASPECT, 1, 1)
    return DpxHeader(bytes(data))


def decode(data: bytes, header: DpxHeader) -> NDArray[Any]:
    """Return (H, W, C) of uint8, or of uint16 with white at 65535. Raises FFmpegError."""
    width, height = header.size
    if header.is_packed and header.bits == 10:  # FFmpeg has no decoder for it
        codes = unpack_bits(data, header).reshape(height, width, -1)
    else:
        frame = av.CodecContext.create("dpx", "r").decode(av.Packet(data))[0]
        assert isinstance(frame, av.VideoFrame)
        dtype = np.dtype("u1" if header.bits == 8 else ">u2" if frame.format.is_big_endian else "<u2")
        planes = [np.frombuffer(plane, dtype).reshape(height, -1) for plane in frame.planes]
        if len(planes) == 1:
            rows = planes[0][:, : width * header.channels]
            codes = rows.astype(dtype.newbyteorder("="), copy=False).reshape(height, width, -1)
        else:
            green, blue, red, *alpha = (plane[:, :width].astype(np.uint16, copy=False) for plane in planes)
            codes = merge_planes([red, green, blue, *alpha])
    return codes if header.bits in (8, 16) else multiply(codes, 65535 / ((1 << header.bits) - 1))


def multiply(samples: NDArray[Any], gain: float) -> NDArray[Any]:
    """Return the rounded product."""
    rows = samples.reshape(len(samples), -1)
    return cv2.addWeighted(rows, gain, rows, 0, 0).reshape(samples.shape)


def encode(pixels: NDArray[Any], header: DpxHeader | None) -> bytes:
    """Encode (H, W, C) of uint8 or uint16 in the layout of a header. Raises ValueError over 4 GB."""
    height, width, channels = pixels.shape
    header = header or create_header(channels, 8 * pixels.itemsize)
    assert channels == header.channels
    pixels = with_depth(pixels, np.uint8 if header.bits == 8 else np.uint16)
    if header.bits in (10, 12):
        pixels = multiply(pixels, ((1 << header.bits) - 1) / 65535)
    words = pack(pixels.reshape(height if header.pads_rows else 1, -1), header)
    if (file_bytes := len(header.data) + words.nbytes) >= UNDEFINED:
        raise ValueError("a DPX ends at 4 GB")
    header = header.put(SIZE, "II", width, height).put(FILE_SIZE, "I", file_bytes)
    header = header.put(ELEMENT_OFFSET, "III", len(header.data), 0, 0)  # no padding besides that of the words
    return b"".join([header.data, words.astype(words.dtype.newbyteorder(header.order), order="C", copy=False).data])


def pack(rows: NDArray[Any], header: DpxHeader) -> NDArray[Any]:
    """Return rows of code values as rows of words."""
    if header.is_packed:
        bits = np.unpackbits(rows.astype("<u2").view("u1"), bitorder="little").reshape(*rows.shape, 16)
        stream = pad_rows(bits[..., : header.bits].reshape(len(rows), -1), 32)
        return np.packbits(stream, axis=1, bitorder="little").view("<u4")
    is_at_top = header.get(PACKING, "H") == FILLED_A
    if header.bits != 10:
        rows = rows << 4 if header.bits == 12 and is_at_top else rows
        return pad_rows(rows, 4 // rows.itemsize) if header.pads_rows else rows
    rows = pad_rows(rows, 3)
    high, middle, low = (rows[:, start::3] for start in ((2, 1, 0) if header.channels == 1 else (0, 1, 2)))
    words = high.astype(np.uint32)
    for samples in (middle, low):
        words <<= 10
        words |= samples
    words <<= 2 * is_at_top
    return words


def pad_rows(rows: NDArray[Any], multiple: int) -> NDArray[Any]:
    missing = -rows.shape[1] % multiple
    return np.pad(rows, ((0, 0), (0, missing))) if missing else rows


def unpack_bits(data: bytes, header: DpxHeader) -> NDArray[np.uint16]:
    """Return the rows of code values of a packed file."""
    width, height = header.size
    words = np.frombuffer(data, f"{header.order}u4", header.count_bytes(pads_rows=True) // 4, len(header.data))
    stream = np.unpackbits(words.astype("<u4").view("u1"), bitorder="little").reshape(height, -1)
    bits = stream[:, : width * header.channels * header.bits].reshape(height, -1, header.bits)
    return np.packbits(bits, axis=2, bitorder="little").view("<u2")[..., 0]
