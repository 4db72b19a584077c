"""An image whose pixels are whole opens, whatever is wrong in its metadata; one that lacks pixels does not."""

import io
import struct
import zlib

import numpy as np
import pytest
from PIL import Image, ImageCms

from image_core.errors import ImageError
from osediff_video.images import png
from osediff_video.images.geometry import read_geometry
from osediff_video.images.image_file import read_image, write_image
from osediff_video.sources.frame_headers import read_header

PIXELS = np.random.default_rng(0).integers(0, 256, (24, 32, 3), np.uint8)
NOISE = np.random.default_rng(1).bytes(3000)
PROFILE = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
LONG_TEXT = b"<x:xmpmeta xmlns:x='adobe:ns:meta/'>" + b"<a/>" * 500_000 + b"</x:xmpmeta>"
BROKEN_EXIF = b"II*\0\x08\0\0\0\x02\0" + struct.pack("<HHIIHHII", 274, 3, 1 << 30, 26, 34665, 4, 1, 1 << 31)


def save(kind, **options):
    file = io.BytesIO()
    Image.fromarray(PIXELS).save(file, kind, **options)
    return file.getvalue()


PNG, JPEG, GIF = save("PNG"), save("JPEG"), save("GIF")
PROGRESSIVE = save("JPEG", progressive=True)
WEBP = save("WEBP", exif=b"Exif\0\0" + BROKEN_EXIF, xmp=b"<x>" * 30)
AVIF = save("AVIF", exif=b"Exif\0\0MM\0*" + struct.pack(">IHHHI4sI", 8, 1, 271, 2, 4, b"Cam", 0))
DEEP = png.encode_deep(PIXELS.astype(np.uint16) * 257)
TAGS = {270: "a description", 700: b"<x>" * 30, 34675: PROFILE}
TIFFS = {"raw": save("TIFF", tiffinfo=TAGS, dpi=(72, 72)), "lzw": save("TIFF", tiffinfo=TAGS, compression="tiff_lzw")}


def insert(data, at, added):
    return data[:at] + added + data[at:]


def segment(marker, content):
    return bytes((0xFF, marker)) + (len(content) + 2).to_bytes(2) + content


def with_entry(tiff, tag, new):
    """Return a TIFF in which a tag's entry is replaced by a tag, a type, a count and a value."""
    main = int.from_bytes(tiff[4:8], "little")
    at = next(at for at in range(main + 2, len(tiff), 12) if tiff[at : at + 2] == tag.to_bytes(2, "little"))
    return tiff[:at] + struct.pack("<HHII", *new) + tiff[at + 12 :]


def with_link(tiff, offset):
    main = int.from_bytes(tiff[4:8], "little")
    at = main + 2 + 12 * int.from_bytes(tiff[main : main + 2], "little")
    return tiff[:at] + offset.to_bytes(4, "little") + tiff[at + 4 :]


def with_riff_size(webp, size):
    return webp[:4] + size.to_bytes(4, "little") + webp[8:]


CHUNKS = {
    **{f"checksum of {name.decode()}": png.pack(name, body)[:-4] + bytes(4) for name, body in [
        (b"tEXt", b"Software\0editor"), (b"iCCP", b"p\0\0" + zlib.compress(PROFILE)), (b"pHYs", bytes(9)),
        (b"gAMA", (45455).to_bytes(4)), (b"eXIf", BROKEN_EXIF), (b"prVt", b"private"),
    ]},
    **{f"short {name.decode()}": png.pack(name, b"") for name in (
        b"gAMA", b"cHRM", b"sRGB", b"pHYs", b"iCCP", b"tRNS", b"cICP", b"iTXt", b"zTXt", b"acTL"
    )},
    "tRNS of a palette": png.pack(b"tRNS", bytes(3)),
    "long XMP": png.pack(b"iTXt", b"XML:com.adobe.xmp\0\1\0\0\0" + zlib.compress(LONG_TEXT)),
    "long text": png.pack(b"zTXt", b"Comment\0\0" + zlib.compress(LONG_TEXT)),
    "long profile": png.pack(b"iCCP", b"p\0\0" + zlib.compress(PROFILE + bytes(2 << 20))),
    "unknown compression": png.pack(b"zTXt", b"Comment\0\7text"),
    "wrong length": b"\0\0\0\3" + png.pack(b"tEXt", b"Software\0editor")[4:],
    "huge length": b"\x7f\0\0\3" + png.pack(b"tEXt", b"Software\0editor")[4:],
    "text named like a key of Pillow": png.pack(b"tEXt", b"transparency\0none"),
}  # fmt: skip
SEGMENTS = {
    "EXIF": segment(0xE1, b"Exif\0\0" + BROKEN_EXIF),
    "EXIF of noise": segment(0xE1, b"Exif\0\0" + NOISE),
    "profile": segment(0xE2, b"ICC_PROFILE\0"),
    "index of pictures": segment(0xE2, b"MPF\0" + BROKEN_EXIF),
    "JFIF": segment(0xE0, b"JFIF\0"),
    "Photoshop": segment(0xED, b"Photoshop 3.0\08BIM\4"),
    "stray bytes": segment(0xFE, b"comment") + b"stray",
}
ENTRIES = {
    "text beyond the end": (270, (270, 2, 99, 1 << 30)),
    "huge text": (270, (270, 2, 1 << 31, 8)),
    "unknown type": (270, (270, 99, 1, 0)),
    "profile beyond the end": (34675, (34675, 7, 500, 1 << 30)),
    "profile of numbers": (34675, (34675, 4, 1, 5)),
    "XMP of numbers": (700, (700, 4, 1, 5)),
    "EXIF beyond the end": (34675, (34665, 4, 1, 1 << 30)),
    "EXIF as text": (34675, (34665, 2, 2, 65)),
    "resolution as text": (270, (282, 2, 2, 65)),
}
GIF_HEADER = 13 + 3 * 256
WHOLE = {
    **{f"png, {name}": (PNG, insert(PNG, png.HEADER_END, chunk)) for name, chunk in CHUNKS.items()},
    **{f"png, late, {name}": (PNG, insert(PNG, -12, chunk)) for name, chunk in CHUNKS.items()},
    "png, 16 bits": (DEEP, insert(DEEP, png.HEADER_END, CHUNKS["checksum of tEXt"] + CHUNKS["long XMP"])),
    "png, 16 bits, tRNS": (DEEP, insert(DEEP, png.HEADER_END, CHUNKS["tRNS of a palette"])),
    "png, no end": (PNG, PNG[:-12]),
    "png, checksum of the end": (PNG, PNG[:-4] + bytes(4)),
    "png, cut in a text": (PNG, PNG[:-12] + CHUNKS["long text"][:99]),
    "png, trailer": (PNG, PNG + NOISE),
    **{f"jpg, {name}": (JPEG, insert(JPEG, 2, added)) for name, added in SEGMENTS.items()},
    "jpg, trailer": (JPEG, JPEG + NOISE),
    "jpg, no end": (JPEG, JPEG[:-2]),
    "jpg, no end before a trailer": (JPEG, JPEG[:-2] + NOISE),
    "jpg, no end before fill bytes": (JPEG, JPEG[:-2] + b"\0\0\xff\xff\xaa" + NOISE),
    "jpg, no end before a preview": (JPEG, JPEG[:-2] + b"\0\0preview" + JPEG),
    "jpg, progressive, no end before a trailer": (PROGRESSIVE, PROGRESSIVE[:-2] + b"\xff\x12" + NOISE),
    "avif, EXIF without its header": (AVIF, AVIF.replace(b"MM\0*", bytes(4))),
    "avif, EXIF": (AVIF, AVIF.replace(b"MM\0*" + bytes([0, 0, 0, 8]), b"MM\0*\x7f\0\0\x08")),
    "webp, EXIF": (WEBP, WEBP),
    "webp, trailer": (WEBP, WEBP + NOISE),
    "webp, trailer within its size": (WEBP, with_riff_size(WEBP + NOISE, len(WEBP + NOISE) - 8)),
    "webp, cut in its XMP": (WEBP, WEBP[:-20]),
    "webp, wrong size": (WEBP, with_riff_size(WEBP, len(WEBP))),
    "webp, wrong length of EXIF": (WEBP, WEBP.replace(b"EXIF" + bytes([len(BROKEN_EXIF)]), b"EXIF\xf0")),
    **{f"tif, {kind}, {name}": (tiff, with_entry(tiff, *entry)) for name, entry in ENTRIES.items()
       for kind, tiff in TIFFS.items()},
    **{f"tif, {kind}, wrong link": (tiff, with_link(tiff, 1 << 30)) for kind, tiff in TIFFS.items()},
    "tif, trailer": (TIFFS["raw"], TIFFS["raw"] + NOISE),
    "gif, trailer": (GIF, GIF + b"<p>Hello, world!</p>" * 40),
    "gif, no end": (GIF, GIF[:-1]),
    "gif, no end before text": (GIF, GIF[:-1] + b"<p>Hello, world!</p>"),
    "gif, cut in a comment": (GIF, GIF[:-1] + b"!\xfe\x20comm"),
    "gif, short loop count": (GIF, insert(GIF, GIF_HEADER, b"!\xff\x0bNETSCAPE2.0\1\1\0")),
    "gif, profile": (GIF, insert(GIF, GIF_HEADER, b"!\xff\x0bICCRGBG1012\3abc\0")),
}  # fmt: skip


def store(folder, name, data):
    path = folder / f"in.{name.partition(',')[0]}"
    path.write_bytes(data)
    return path


@pytest.mark.parametrize("name", WHOLE)
def test_whole_pixels_open_and_can_be_written(tmp_path, name):
    intact, damaged = WHOLE[name]
    expected = read_image(store(tmp_path, name, intact)).image
    path = store(tmp_path, name, damaged)
    file = read_image(path)
    assert np.array_equal(file.image, expected) and file.alpha is None
    assert read_geometry(path)[1] == read_header(path).size == (32, 24)
    for suffix in (".png", ".jpg"):
        write_image(tmp_path / f"out{suffix}", file.fitted(suffix)[0])
        assert read_image(tmp_path / f"out{suffix}").image.shape == expected.shape


def test_long_metadata_and_that_with_a_wrong_checksum_is_kept(tmp_path):
    added = CHUNKS["long XMP"] + CHUNKS["long profile"] + CHUNKS["checksum of tEXt"]
    file = read_image(store(tmp_path, "png", insert(PNG, png.HEADER_END, added)))
    assert file.metadata.xmp == LONG_TEXT and file.icc.startswith(PROFILE)
    assert file.metadata.texts == ((b"tEXt", b"Software\0editor"),)


@pytest.mark.parametrize(
    ("name", "data", "pixels_end"),
    [
        ("png", PNG, len(PNG) - 16),
        ("jpg", JPEG, len(JPEG) - 4),
        ("jpg", PROGRESSIVE, len(PROGRESSIVE) - 4),
        ("webp", WEBP, WEBP.index(b"EXIF") - 2),
        ("gif", GIF, len(GIF) - 8),
    ],
    ids=["png", "jpg", "progressive", "webp", "gif"],
)
def test_an_image_that_lacks_pixels_is_refused(tmp_path, name, data, pixels_end):
    for length in range(pixels_end, 0, -7):
        with pytest.raises(ImageError):
            read_image(store(tmp_path, name, data[:length]))
