"""Read the metadata chunks of a PNG, and write them."""

import struct
import zlib
from contextlib import suppress

from osediff_video.images.metadata import TEXTS, Metadata
from osediff_video.images.png import Chunk
from osediff_video.metadata import exif, photoshop

COLOR_CHUNK_BYTES = {b"gAMA": 4, b"cHRM": 32, b"sRGB": 1, b"cICP": 4, b"mDCV": 24, b"cLLI": 8}
XMP_KEYWORD = b"XML:com.adobe.xmp"
RAW_PROFILE = b"Raw profile type "
"""How ImageMagick, ExifTool and Exiv2 name a text that holds a block of another format, in hexadecimal."""

BLOCKS = {
    XMP_KEYWORD: "xmp",
    RAW_PROFILE + b"xmp": "xmp",
    RAW_PROFILE + b"exif": "exif",
    RAW_PROFILE + b"APP1": "exif",
    RAW_PROFILE + b"iptc": "iptc",
    RAW_PROFILE + b"8bim": "resources",
}
MOST_TEXT_BYTES = 1 << 26
METRES_PER_INCH = 0.0254


def read_chunks(chunks: list[Chunk]) -> tuple[bytes | None, bytes, Metadata]:
    """Return the EXIF block, Photoshop's resources and the rest."""
    blocks: dict[str, bytes] = {}
    kept = []
    for kind, body in chunks:
        name = BLOCKS.get(body.partition(b"\0")[0]) if kind in TEXTS else None
        if kind in (b"eXIf", b"exIf"):
            blocks["exif"] = body
        elif name and (block := read_block(kind, body)):
            is_wrapped = name == "iptc" and block.startswith((photoshop.HEADER, *photoshop.SIGNATURES))
            blocks.setdefault("resources" if is_wrapped else name, block)
        elif is_copied(kind):
            kept.append((kind, body))
    colors = tuple(chunk for chunk in chunks if len(chunk[1]) == COLOR_CHUNK_BYTES.get(chunk[0]))
    metadata = Metadata(xmp=blocks.get("xmp"), iptc=blocks.get("iptc"), texts=tuple(kept), colors=colors)
    return blocks.get("exif"), blocks.get("resources", b"").removeprefix(photoshop.HEADER), metadata


def read_profile(chunks: list[Chunk]) -> bytes | None:
    return next((read_block(kind, body) or b"malformed" for kind, body in chunks if kind == b"iCCP"), None)


def is_copied(kind: bytes) -> bool:
    """Return whether a chunk stays valid with other pixels, which a small last letter says (PNG, 5.4)."""
    is_safe = kind[:1].islower() and kind[3:].islower()
    return kind == b"tIME" or (is_safe and kind != b"pHYs")


def read_block(kind: bytes, body: bytes) -> bytes | None:
    """Return the block that a text chunk or iCCP holds; None if it is malformed."""
    keyword, _, text = body.partition(b"\0")
    with suppress(ValueError, IndexError, zlib.error):
        is_compressed = kind in (b"zTXt", b"iCCP") or (kind == b"iTXt" and text[0] == 1)
        if kind == b"iTXt":
            text = text[2:].split(b"\0", 2)[2]
        if is_compressed:
            text = zlib.decompressobj().decompress(text if kind == b"iTXt" else text[1:], MOST_TEXT_BYTES)
        if keyword == XMP_KEYWORD or kind == b"iCCP":
            return text
        return bytes.fromhex(b"".join(text.split(b"\n")[3:]).decode())  # after an empty line, a name and a length
    return None


def make_chunks(icc: bytes | None, block: bytes | None, metadata: Metadata) -> list[Chunk]:
    """Return the chunks for a colour profile, an EXIF block and the other metadata."""
    chunks = [(b"iCCP", b"ICC profile\0\0" + zlib.compress(icc))] if icc else []
    if block:
        chunks.append((b"eXIf", block.removeprefix(exif.HEADER)))
    chunks += [chunk for chunk in metadata.colors if not (icc and chunk[0] == b"sRGB")]  # the standard forbids both
    if metadata.dpi is not None:
        across, down = (min(2**31 - 1, max(1, round(value / METRES_PER_INCH))) for value in metadata.dpi)
        chunks.append((b"pHYs", struct.pack(">IIB", across, down, 1)))
    if metadata.xmp:
        chunks.append((b"iTXt", XMP_KEYWORD + bytes(5) + metadata.xmp))
    if resources := metadata.pack_resources():
        text = f"\nIPTC profile\n{len(resources):8}\n{resources.hex(chr(10), -36)}\n"
        chunks.append((b"zTXt", RAW_PROFILE + b"iptc\0\0" + zlib.compress(text.encode())))
    chunks += metadata.texts
    if metadata.comment:
        chunks.append(make_comment(metadata.comment.rstrip(b"\0").replace(b"\0", b" ")))
    return chunks


def make_comment(text: bytes) -> Chunk:
    is_utf8 = not text.isascii() and text.decode("utf-8", "ignore").encode() == text
    return (b"iTXt", b"Comment" + bytes(5) + text) if is_utf8 else (b"tEXt", b"Comment\0" + text)
