"""A photograph's metadata keeps its bytes, follows its pixels, and never stops it from being restored."""

import io
import re
import struct
import zlib

import numpy as np
import pytest
from PIL import Image, PngImagePlugin

from osediff_video.images.geometry import read_geometry
from osediff_video.images.image_file import read_image, write_image
from osediff_video.metadata.exif import parse_exif
from osediff_video.metadata.xmp_geometry import ORIENTATIONS, resize_xmp, turn_xmp
from osediff_video.sources.frame_headers import read_header
from osediff_video.types import UPRIGHT
from tests.support.media_files import sample_image
from tests.support.tagged_files import (
    ARTIST,
    CAPTION,
    IPTC,
    LENS,
    XMP,
    make_exif,
    make_photo,
    pack_directory,
    pack_segment,
    save_jpeg,
)

FORMATS = ".jpg", ".png", ".tif", ".webp", ".avif"


def convert(folder, data, suffix=".jpg", scale=2):
    """Return the result as it is read again, and all notes."""
    (folder / "source").write_bytes(data)
    file = read_image(folder / "source")
    result, lost = file.with_image(file.image.repeat(scale, 0).repeat(scale, 1)).fitted(suffix)
    write_image(folder / f"result{suffix}", result, overwrite=True)
    return read_image(folder / f"result{suffix}"), [*file.notes, *lost]


def read_lens(exif):
    """Follow the absolute offset in the maker note."""
    block = parse_exif(exif)
    (offset,) = struct.unpack_from(f"{block.order}I", block.get_bytes("exif", 0x927C), 22)
    return block.data[offset : offset + len(LENS)]


@pytest.mark.parametrize("order", "<>")
@pytest.mark.parametrize("suffix", FORMATS)
def test_text_and_maker_notes_keep_their_bytes(tmp_path, order, suffix):
    result, _ = convert(tmp_path, make_photo(order, 6), suffix)
    block = parse_exif(result.exif)
    assert (block.get_bytes("main", 270), block.get_bytes("main", 315)) == (CAPTION + b"\0", ARTIST + b"\0")
    assert read_lens(result.exif) == LENS and result.image.shape == (128, 96, 3)
    assert (block.get_integer("exif", 0xA002), block.get_integer("exif", 0xA003)) == (96, 128)
    assert result.metadata.dpi == pytest.approx((600, 600), abs=0.02) and not result.notes
    assert result.metadata.iptc == (IPTC if suffix in FORMATS[:3] else None)


def test_only_the_thumbnail_changes_at_the_same_size(tmp_path):
    result, notes = convert(tmp_path, make_photo(), scale=1)
    assert result.exif[6:806] == make_exif()[:800] and result.metadata.xmp == XMP % 1 and not notes


@pytest.mark.parametrize("padding", [0, 100, 63_500])
def test_the_thumbnail_shows_the_upright_result_and_the_block_fits_its_segment(tmp_path, padding):
    result, notes = convert(tmp_path, make_photo(exif=make_exif("<", 6, padding)))
    block = parse_exif(result.exif)
    start, length = block.get_integer("thumbnail", 513), block.get_integer("thumbnail", 514)
    with Image.open(io.BytesIO(block.data[start : start + length])) as thumbnail:
        expected = np.asarray(Image.fromarray(result.image).resize(thumbnail.size))
        assert thumbnail.height > thumbnail.width and np.abs(np.asarray(thumbnail).astype(int) - expected).mean() < 8
    assert block.get_integer("thumbnail", 274) == 1 and not notes


@pytest.mark.parametrize("suffix", [".jpg", ".tif"])
@pytest.mark.parametrize("orientation", range(1, 9))
def test_a_face_region_stays_on_the_face(tmp_path, orientation, suffix):
    image = np.zeros((48, 64, 3), np.uint8)
    image[3:9, 8:24] = 255
    file = io.BytesIO()
    Image.fromarray(image).save(file, "TIFF", tiffinfo={274: orientation, 700: XMP % orientation})
    source = make_photo(orientation=orientation, image=image) if suffix == ".jpg" else file.getvalue()
    result, _ = convert(tmp_path, source, ".png")
    rows, columns = np.nonzero(result.image[..., 0] > 128)
    height, width = result.image.shape[:2]
    face = (columns.mean() + 0.5) / width, (rows.mean() + 0.5) / height
    face += (np.ptp(columns) + 1) / width, (np.ptp(rows) + 1) / height
    stated = [float(value) for value in re.findall(rb'st(?:Dim|Area):[xywh]="([^"]*)', result.metadata.xmp)]
    assert stated == pytest.approx([width, height, *face]) and b'Orientation="1"' in result.metadata.xmp
    assert read_geometry(tmp_path / "source") == (ORIENTATIONS.get(orientation, UPRIGHT), (width // 2, height // 2))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("<MPReg:Rectangle>0.1, 0.2, 0.3, 0.4</MPReg:Rectangle>", "0.4 0.1 0.4 0.3"),
        ('<r:Regions xmlns:r="http://www.metadataworkinggroup.com/schemas/regions/"><r:Area rdf:parseType="Resource">'
         "<stArea:x>0.1</stArea:x><stArea:y>0.2</stArea:y></r:Area></r:Regions>", "0.8 0.1"),
        ('<mwg-rs:Regions><mwg-rs:AppliedToDimensions stDim:w="48" stDim:h="64"/>'
         '<mwg-rs:Area stArea:x="0.1" stArea:y="0.2"/></mwg-rs:Regions>', "96 128 0.1 0.2"),
        ('<acdsee-rs:Regions><acdsee-rs:DLYArea acdsee-stArea:x="0.1" acdsee-stArea:y="0.2"/></acdsee-rs:Regions>',
         "0.8 0.1"),
        ('<Iptc4xmpExt:RegionBoundary Iptc4xmpExt:rbUnit="pixel" Iptc4xmpExt:rbX="4" Iptc4xmpExt:rbY="8"'
         ' Iptc4xmpExt:rbW="10" Iptc4xmpExt:rbH="20"/>', "40 8 40 20"),
    ],
    ids=["Windows", "other prefix", "marked upright", "ACDSee", "IPTC"],
)  # fmt: skip
def test_regions_of_other_programs_follow_too(before, after):
    xmp = resize_xmp(turn_xmp(before.encode(), ORIENTATIONS[6], (64, 48)), (96, 128), (2, 2))
    assert re.findall(r'(?<=[">, ])[\d.]+', xmp.decode()) == after.split()


def test_the_regions_of_a_heic_follow_its_rotation(tmp_path):
    library, file = pytest.importorskip("pillow_heif"), io.BytesIO()
    image = library.from_bytes("RGB", (64, 48), sample_image(0).tobytes())
    image.save(file, exif=b"Exif\0\0" + make_exif(">", 6), xmp=XMP % 6)
    result, notes = convert(tmp_path, file.getvalue())
    assert b'stArea:x="0.875"' in result.metadata.xmp and read_lens(result.exif) == LENS and not notes
    assert read_geometry(tmp_path / "source") == (ORIENTATIONS[6], (48, 64))


def damage_exif(position, value):
    exif = bytearray(make_exif())
    struct.pack_into("<I", exif, position, value)
    return bytes(exif)


@pytest.mark.parametrize("suffix", FORMATS[:3])
@pytest.mark.parametrize(
    "source",
    [
        make_photo(exif=damage_exif(8 + 2 + 12 * 10, 8)),
        make_photo(exif=damage_exif(8 + 2 + 12 * 9 + 8, 8)),
        make_photo(exif=damage_exif(8 + 2 + 12 * 9 + 8, 2**31)),
        make_photo(exif=damage_exif(8 + 2 + 12 * 7 + 8, 60_000)),
        make_photo(xmp=b'<!DOCTYPE x [<!ENTITY a "&b;&b;"><!ENTITY b "&a;&a;">]><x:xmpmeta>&a;</x:xmpmeta>'),
        make_photo(extra=pack_segment(0xED, b"Photoshop 3.0\08BIM\4\x25\0\0\0\0\xff\xff")),
        make_photo(extra=pack_segment(0xE2, b"ICC_PROFILE\0")),
    ],
    ids=["chain loops", "pointer loops", "pointer outside", "value outside", "entities", "resource cut", "profile cut"],
)
def test_damage_gets_one_note_and_the_rest_is_kept(tmp_path, source, suffix):
    result, notes = convert(tmp_path, source, suffix)
    assert len([note for note in notes if "comment" not in note]) == 1
    assert read_lens(result.exif) == LENS and CAPTION in result.exif and result.metadata.iptc == IPTC
    assert not parse_exif(result.exif).is_damaged


def test_blocks_over_64_kb_get_one_note_in_a_jpeg(tmp_path):
    def save_png(**saved):
        file = io.BytesIO()
        Image.fromarray(sample_image(0)).save(file, "PNG", **saved)
        return file.getvalue()

    result, notes = convert(tmp_path, save_png(exif=make_exif(padding=70_000)))
    assert len(notes) == 1 and "64 KB" in notes[0] and len(result.exif) > 70_000 and read_lens(result.exif) == LENS
    for filler, is_kept in ((b" ", True), (b"x", False)):
        texts = PngImagePlugin.PngInfo()
        texts.add_itxt("XML:com.adobe.xmp", (XMP % 1).replace(b"<?xpacket end", filler * 70_000 + b"<?xpacket end"))
        result, notes = convert(tmp_path, save_png(pnginfo=texts))
        assert bool(result.metadata.xmp) == is_kept and ["XMP" in note for note in notes] == [True] * (not is_kept)


def test_exif_in_a_text_chunk_is_patched_too(tmp_path):
    exif = b"Exif\0\0" + make_exif("<", 6)
    texts, file = PngImagePlugin.PngInfo(), io.BytesIO()
    texts.add_text("Raw profile type exif", f"\nexif\n{len(exif):8}\n{exif.hex()}\n", zip=True)
    Image.fromarray(sample_image(0)).save(file, "PNG", pnginfo=texts)
    result, notes = convert(tmp_path, file.getvalue(), ".png")
    assert result.image.shape == (128, 96, 3) and read_lens(result.exif) == LENS and not notes


EXTENSION = b"http://ns.adobe.com/xmp/extension/\0" + b"A" * 32 + struct.pack(">II", 4, 0) + b"deep"


@pytest.mark.parametrize(
    ("extra", "trailer", "words"),
    [
        (pack_segment(0xE1, EXTENSION), b"", "depth map"),
        (pack_segment(0xEC, b"Ducky\0\1"), b"", "APP12"),
        (pack_segment(0xFE, b"more"), b"", "further comments"),
        (b"", b"Image_UTC_Data900000000000SEFT", "appended"),
    ],
)
def test_further_data_stays_in_a_jpeg_and_is_named_elsewhere(tmp_path, extra, trailer, words):
    source = make_photo(extra=extra) + trailer
    assert not convert(tmp_path, source)[1] and extra + trailer in (tmp_path / "result.jpg").read_bytes()
    assert words in str(convert(tmp_path, source, ".png")[1])


def test_a_preview_behind_the_image_is_named(tmp_path):
    assert convert(tmp_path, make_photo() + bytes(9) + save_jpeg(sample_image(1)))[1] == ["left out: its preview image"]


def test_maker_notes_that_cannot_keep_their_offset_are_named(tmp_path):
    far = 2 << 20
    tags = {256: (3, 4), 257: (3, 4), 258: (3, 8), 262: (3, 1), 273: (4, 200), 279: (4, 16), 0x8769: (4, far)}
    head = (b"II*\0\x08\0\0\0" + pack_directory("<", 8, tags)).ljust(far, b"\0")
    for note, lost in ((b"\1\0 absolute", True), (b"Nikon\0\2 relative", False)):
        result, notes = convert(tmp_path, head + pack_directory("<", far, {0x927C: (7, note)}), ".tif")
        assert ("maker notes" in str(notes)) == lost and (note in result.exif) != lost


def encode_tiff(pixels, order, is_planar, predictor, tile):
    """A TIFF of any sample type, with Deflate unless there is no predictor. tile: its side, or 0 for strips."""
    height, width, channels = pixels.shape
    rows, columns = (tile, tile) if tile else (5, width)
    parts = []
    for plane in np.split(pixels, channels if is_planar else 1, axis=2):
        for top in range(0, height, rows):
            for left in range(0, width, columns):
                part = plane[top : top + rows, left : left + columns]
                if tile:
                    part = np.pad(part, ((0, tile - part.shape[0]), (0, tile - part.shape[1]), (0, 0)))
                if predictor == 3:
                    by_byte = part.astype(part.dtype.newbyteorder(">")).view(np.uint8)
                    grouped = by_byte.reshape(len(part), -1, part.itemsize).swapaxes(1, 2)
                    part = grouped.reshape(len(part), -1, part.shape[2])
                if predictor > 1:
                    part = np.diff(part, axis=1, prepend=np.zeros_like(part[:, :1]))
                data = part.astype(part.dtype.newbyteorder(order)).tobytes()
                parts.append(zlib.compress(data) if predictor > 1 else data)
    starts = (4, *(8 + np.cumsum([0, *map(len, parts)]))[:-1].tolist())
    lengths = (4, *map(len, parts))
    tags = {
        256: (3, width), 257: (3, height), 258: (3, *[8 * pixels.itemsize] * channels), 262: (3, 1 + (channels > 2)),
        259: (3, 8 if predictor > 1 else 1), 277: (3, channels), 284: (3, 1 + is_planar), 317: (3, predictor),
        339: (3, *[3 if pixels.dtype.kind == "f" else 1] * channels),
    }  # fmt: skip
    tags |= {338: (3, 2)} if channels in (2, 4) else {}
    tags |= (
        {322: (3, tile), 323: (3, tile), 324: starts, 325: lengths}
        if tile
        else {273: starts, 278: (3, 5), 279: lengths}
    )
    end = 8 + sum(map(len, parts))
    head = struct.pack(f"{order}2sHI", b"II" if order == "<" else b"MM", 42, end)
    return head + b"".join(parts) + pack_directory(order, end, tags)


@pytest.mark.ci_cases("False-u2", "False-f2", "False-f8", "True-f4")
@pytest.mark.parametrize("dtype", ["u2", "f2", "f4", "f8"])
@pytest.mark.parametrize("is_planar", [False, True])
def test_deep_tiffs_are_read_in_every_layout(tmp_path, dtype, is_planar):
    random = np.random.default_rng(0)
    for order, is_predicted, tile, channels in np.ndindex(2, 2, 2, 4):
        values = random.random((19, 21, channels + 1))
        pixels = (values * 65535 if dtype == "u2" else values).astype(dtype)
        predictor = 1 + is_predicted * (1 if dtype == "u2" else 2)
        (tmp_path / "x.tif").write_bytes(encode_tiff(pixels, "<>"[order], is_planar, predictor, 16 * tile))
        file = read_image(tmp_path / "x.tif")
        found = np.dstack([file.image[..., : 1 if file.is_grey else 3], *[file.alpha] * (file.alpha is not None)])
        assert np.abs(found - pixels.astype(float) * (1 if dtype == "u2" else 65535)).max() < 0.51
        header = read_header(tmp_path / "x.tif")
        assert (header.size, header.deep, header.alpha) == ((21, 19), True, file.alpha is not None)


def test_float_highlights_are_clipped_and_reported(tmp_path):
    pixels = np.full((10, 10, 3), 0.5, np.float32)
    pixels[0] = 1.4
    (tmp_path / "x.tif").write_bytes(encode_tiff(pixels, "<", False, 1, 0))
    file = read_image(tmp_path / "x.tif")
    assert file.image[0].min() == 65535 and file.image[1].max() == 32768 and "10%" in file.notes[0]
