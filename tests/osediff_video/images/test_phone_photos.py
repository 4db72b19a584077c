"""Photos as phones make them: HEIC at its depth and in its colours, and what lies behind a JPEG."""

import io
import re
import sys

import numpy as np
import pytest
from PIL import Image

from image_core.errors import ImageError, MediaError
from osediff_video import ImagePlan, VideoOptions, probe, read_frame
from osediff_video.images.image_file import read_image, write_image
from osediff_video.images.multi_picture import end_of_jpeg
from osediff_video.images.profiles import to_srgb
from osediff_video.sources.open import open_source
from osediff_video.workflow.batch.watch import complete_files
from tests.support.media_files import sample_image

XMP = b"""<x:xmpmeta xmlns:x="adobe:ns:meta/"><rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#">
<rdf:Description rdf:about="" xmlns:GCamera="http://ns.google.com/photos/1.0/camera/"
 xmlns:hdrgm="http://ns.adobe.com/hdr-gain-map/1.0/" xmlns:Container="http://ns.google.com/photos/1.0/container/"
 xmlns:Item="http://ns.google.com/photos/1.0/container/item/" %s xmp:Rating="4"><Container:Directory><rdf:Seq>
 <rdf:li rdf:parseType="Resource"><Container:Item Item:Mime="video/mp4" Item:Length="5000"/></rdf:li></rdf:Seq>
</Container:Directory></rdf:Description></rdf:RDF></x:xmpmeta>"""
MOTION, GAIN = b'GCamera:MotionPhoto="1" GCamera:MotionPhotoVersion="1"', b'hdrgm:Version="1.0"'
BEHIND = b"\0\0\0\x18ftypmp42" + bytes(range(256)) * 20


def phone_jpeg(said, orientation=1):
    exif = Image.Exif()
    exif[0x0112] = orientation
    file = io.BytesIO()
    Image.fromarray(sample_image(0)).save(file, "JPEG", quality=95, xmp=XMP % said, exif=exif, progressive=True)
    return file.getvalue() + BEHIND


def heic(image, **saved):
    library = pytest.importorskip("pillow_heif")
    mode = "RGB;16" if image.dtype == np.uint16 else "RGB"
    file = io.BytesIO()
    library.from_bytes(mode, image.shape[1::-1], image.tobytes()).save(file, quality=100, chroma=444, **saved)
    return file.getvalue()


def read(tmp_path, name, data):
    (tmp_path / name).write_bytes(data)
    return read_image(tmp_path / name)


def test_a_heic_of_ten_bits_keeps_them(tmp_path):
    ramp = np.linspace(0, 65535, 1024).astype(np.uint16)
    found = read(tmp_path, "x.heic", heic(np.broadcast_to(ramp[None, :, None], (64, 1024, 3)).copy()))
    assert found.image.dtype == np.uint16 and len(np.unique(found.image[..., 1])) > 900
    assert found.image.min() == 0 and found.image.max() == 65535
    assert np.abs(found.image[32, :, 1].astype(int) - ramp).mean() < 150


def test_a_heic_is_upright_once_and_keeps_what_it_says(tmp_path):
    exif = Image.Exif()
    exif[0x0112], exif[0x010F] = 6, "A phone"
    found = read(tmp_path, "x.jpg", heic(sample_image(0), exif=exif.tobytes(), xmp=XMP % MOTION))
    assert found.image.shape[:2] == sample_image(0).shape[1::-1]
    assert np.abs(found.image.astype(int) - np.rot90(sample_image(0), -1)).mean() < 3
    result, lost = found.fitted(".jpg")
    assert lost == ["left out: its moving part"] and b"MotionPhoto=" not in result.metadata.xmp
    write_image(tmp_path / "out.jpg", result)
    with Image.open(tmp_path / "out.jpg") as written:
        tags = written.getexif()
    assert tags[0x010F] == "A phone" and tags.get(0x0112, 1) == 1


def test_a_heic_is_an_image_wherever_it_is_named(tmp_path):
    """FFmpeg would read it as a video of one frame, or of one tile."""
    path = tmp_path / "x.HEIC"
    path.write_bytes(heic(sample_image(0)))
    assert isinstance(probe(path, scale=2), ImagePlan) and read_frame(path).shape == sample_image(0).shape
    assert list(complete_files(tmp_path, 0, once=True)) == [path]
    with pytest.raises(MediaError, match="is an image"):
        open_source(path, VideoOptions())


def test_wide_colours_without_a_profile_get_one(tmp_path):
    image = np.empty((64, 64, 3), np.uint8)
    image[:] = color = (150, 120, 90)
    saved = {"color_primaries": 12, "transfer_characteristics": 13, "matrix_coefficients": 6, "full_range_flag": 1}
    found = read(tmp_path, "x.heic", heic(image, save_nclx_profile=True, **saved))
    light = ((np.array(color) / 255 + 0.055) / 1.055) ** 2.4
    matrix = [[1.2249, -0.2247, 0], [-0.0420, 1.0419, 0], [-0.0197, -0.0786, 1.0979]]  # linear sRGB from Display P3
    expected = (1.055 * (matrix @ light) ** (1 / 2.4) - 0.055) * 255
    assert np.abs(to_srgb(found.image, found.icc)[32, 32] - expected).max() < 2.5
    bright = read(tmp_path, "x.heic", heic(image, save_nclx_profile=True, **saved | {"transfer_characteristics": 16}))
    assert bright.icc is None and bright.metadata.colors == ((b"cICP", bytes((12, 16, 0, 1))),)


@pytest.mark.integration
def test_a_heic_without_the_library_says_what_to_do(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "pillow_heif", None)
    with pytest.raises(ImageError, match="heif-convert"):
        read(tmp_path, "x.heic", bytes(4) + b"ftypheic" + bytes(99))


@pytest.mark.parametrize(
    ("said", "orientation", "name"),
    [(MOTION, 1, "its moving part"), (MOTION, 6, "its moving part"), (GAIN, 1, "its HDR gain map")],
)
def test_what_lies_behind_a_jpeg_goes_on_in_a_jpeg(tmp_path, said, orientation, name):
    data = phone_jpeg(said, orientation)
    found = read(tmp_path, "x.jpg", data)
    assert data[end_of_jpeg(data) :] == BEHIND and not found.notes
    kept, lost = found.fitted(".jpg")
    write_image(tmp_path / "out.jpg", kept)
    written = (tmp_path / "out.jpg").read_bytes()
    assert not lost and written.endswith(BEHIND) and said in written and b'Item:Length="5000"' in written
    other, lost = found.fitted(".png")
    assert lost == [f"left out: {name}; a .jpg takes it over"]
    assert b'Rating="4"' in other.metadata.xmp and b"Container:Directory" not in other.metadata.xmp
    assert said.split(b"=")[0] not in other.metadata.xmp and b"Item:Length" not in other.metadata.xmp


def test_an_unreadable_gain_map_does_not_lie_across_a_turned_image(tmp_path):
    found = read(tmp_path, "x.jpg", phone_jpeg(GAIN, 6))
    result, lost = found.fitted(".jpg")
    assert lost == ["left out: its HDR gain map"] and not result.metadata.attached.data


def test_raw_is_explained(tmp_path):
    Image.new("L", (8, 8)).save(tmp_path / "x.tif", tiffinfo={50706: b"\1\4\0\0"})
    (tmp_path / "x.cr3").write_bytes(b"raw")
    for name in ("x.tif", "x.cr3"):
        with pytest.raises(ImageError, match=r"RAW.*developed"):
            read_image(tmp_path / name)


def plain_jpeg(size, **saved):
    file = io.BytesIO()
    Image.new("RGB", size, (90, 90, 90)).save(file, "JPEG", **saved)
    return file.getvalue()


ISO = b"\xff\xe2\0\x22urn:iso:std:iso:ts:21496:-1\0\0\0\0\0"
APPLE = b"<apdi:AuxiliaryImageType>urn:com:apple:photo:2020:aux:hdrgainmap</apdi:AuxiliaryImageType>"


@pytest.mark.parametrize(
    ("primary", "gain_map"),
    [({"xmp": XMP % GAIN}, {"xmp": XMP % GAIN}), ({}, {"xmp": APPLE}), ({"extra": ISO}, {"extra": ISO})],
    ids=["Ultra HDR", "Apple", "ISO"],
)
def test_a_gain_map_is_kept_with_an_index_that_leads_to_it(tmp_path, primary, gain_map):
    second = plain_jpeg((8, 6), **gain_map)
    found = read(tmp_path, "x.jpg", plain_jpeg((32, 24), **primary) + second + BEHIND)
    kept, lost = found.with_image(np.zeros((48, 64, 3), np.uint8)).fitted(".jpg")
    write_image(tmp_path / "out.jpg", kept)
    written = (tmp_path / "out.jpg").read_bytes()
    with Image.open(tmp_path / "out.jpg") as opened:
        first, entry = (getattr(opened, "mpinfo", None) or opened._getmp())[0xB002]
    start = written.index(b"MPF\0") + 4 + entry["DataOffset"]
    assert written[start : start + entry["Size"]] == second and first["Size"] == start and written.endswith(BEHIND)
    assert (ISO in written[:start]) == ("extra" in primary)
    again = read_image(tmp_path / "out.jpg")  # now with an index, as phones write it
    assert not lost and not again.notes and again.fitted(".png")[1][0].startswith("left out: its HDR gain map")


def test_the_other_prefix_of_a_motion_photo_goes_with_its_video(tmp_path):
    found = read(tmp_path, "x.jpg", phone_jpeg(MOTION.replace(b"GCamera", b"Camera")))
    assert b"MotionPhoto" not in found.fitted(".png")[0].metadata.xmp


def test_a_heic_with_premultiplied_alpha_and_more_images(tmp_path):
    library, file = pytest.importorskip("pillow_heif"), io.BytesIO()
    images = library.from_bytes("RGBa", (64, 64), bytes((100, 50, 25, 128)) * 64 * 64)
    images.add_frombytes("RGB", (64, 64), bytes(3 * 64 * 64))
    images.save(file, quality=100, chroma=444)
    found = read(tmp_path, "x.heic", file.getvalue())
    assert np.abs(found.image[32, 32].astype(int) - (199, 100, 50)).max() <= 4 and abs(found.alpha[0, 0] - 128) <= 1
    assert not found.notes


def test_sizes_in_xmp_and_exif_grow_with_the_image(tmp_path):
    xmp = b"""<rdf:Description GPano:FullPanoWidthPixels="64" GPano:CroppedAreaTopPixels='-2'
    GPano:PoseHeadingDegrees="9" exif:PixelXDimension="32">
    <GPano:CroppedAreaImageHeightPixels>24</GPano:CroppedAreaImageHeightPixels>
    <mwg-rs:AppliedToDimensions stDim:w="32" stDim:h="24"/><xmpTPg:MaxPageSize stDim:w="21"/></rdf:Description>"""
    exif = Image.Exif()
    exif[256], exif[257] = 32, 24
    found = read(tmp_path, "x.jpg", plain_jpeg((32, 24), xmp=xmp, exif=exif)).with_image(
        np.zeros((72, 64, 3), np.uint8)
    )
    assert re.findall(rb"-?\d+", found.metadata.xmp) == [b"128", b"-6", b"9", b"64", b"72", b"64", b"72", b"21"]
    exif.load(found.exif)
    assert (exif[256], exif[257]) == (64, 72)


@pytest.mark.parametrize("orientation", range(2, 9))
def test_a_gain_map_is_turned_with_its_image(tmp_path, orientation):
    picture = Image.fromarray(sample_image(0))
    exif = Image.Exif()
    exif[0x0112] = orientation
    gain_map = io.BytesIO()
    picture.convert("L").save(gain_map, "JPEG", quality=95, xmp=XMP % GAIN, exif=exif, extra=ISO)
    primary = io.BytesIO()
    xmp = (XMP % (GAIN + b" " + MOTION)).replace(b"5000", b"%d" % gain_map.tell())
    picture.save(primary, "JPEG", quality=95, xmp=xmp, exif=exif)
    result, lost = read(tmp_path, "x.jpg", primary.getvalue() + gain_map.getvalue() + BEHIND).fitted(".jpg")
    write_image(tmp_path / "out.jpg", result)

    written = (tmp_path / "out.jpg").read_bytes()
    behind = written[end_of_jpeg(written) :].removesuffix(BEHIND)
    assert not lost and written.endswith(BEHIND) and GAIN in behind and ISO in behind
    assert b'Item:Length="%d"' % len(behind) in result.metadata.xmp
    with Image.open(io.BytesIO(behind)) as turned, Image.open(tmp_path / "out.jpg") as image:
        assert not turned.getexif()
        assert np.abs(np.asarray(turned, int) - np.asarray(image.convert("L"))).mean() < 2
