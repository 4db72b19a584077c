"""After a crop, no copy of the whole picture remains in the result or beside it."""

import base64
import io
import struct

import numpy as np
import pytest
from PIL import Image, PngImagePlugin

from osediff_video.images.image_file import read_image
from osediff_video.images.metadata import EXTENDED_XMP_HEADER
from osediff_video.images.multi_picture import appended_images, joined
from osediff_video.metadata import photoshop
from osediff_video.metadata.exif import pack_exif, parse_exif
from osediff_video.metadata.tiff_block import LONG, SHORT, Field
from osediff_video.metadata.xmp_pictures import remove_pictures
from tests.cli.test_cli import run
from tests.support.media_files import write_video

CROP = "32x24+0+0"
CAPTION = b"A long walk by the river, " * 20


def encode(kind="JPEG", size=(64, 48), **more):
    pixels = np.random.default_rng(0).integers(0, 256, (*size[::-1], 3), np.uint8)
    Image.fromarray(pixels).save(file := io.BytesIO(), kind, **more)
    return file.getvalue()


WHOLE = encode(size=(40, 30))
TEXT = base64.b64encode(WHOLE)
TRACES = WHOLE[-400:-300], TEXT[20 * 76 : 21 * 76], WHOLE.hex().encode()[-400:-370]


def make_xmp(attributes=b"", elements=b""):
    return (
        b'<x:xmpmeta xmlns:x="adobe:ns:meta/"><rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#">'
        b'<rdf:Description xmlns:my="http://example.org/" %s><my:Caption>%s</my:Caption>%s</rdf:Description>'
        b"</rdf:RDF></x:xmpmeta>" % (attributes, CAPTION, elements)
    )


def make_jpeg(attributes=b"", elements=b"", **more):
    return encode(xmp=make_xmp(attributes, elements), **more)


def make_segment(marker, content):
    return bytes((0xFF, marker)) + struct.pack(">H", len(content) + 2) + content


def make_exif(is_in_notes):
    """Return a block with a preview in its maker notes, or an uncompressed thumbnail."""
    block = parse_exif(None)
    if is_in_notes:
        notes = block.append_directory([Field(0x927C, 7, b"Nikon\0\2" + WHOLE)])
        block.replace_main([block.pack(0x8769, LONG, notes)])
    else:
        thumbnail = block.append_directory([block.pack(273, LONG, block.append(WHOLE[20:]))])
        struct.pack_into(
            f"{block.order}I", block.data, 4, block.append_directory([block.pack(274, SHORT, 1)], thumbnail)
        )
    return pack_exif(block)


def make_png():
    chunks = PngImagePlugin.PngInfo()
    chunks.add_itxt("XML:com.adobe.xmp", make_xmp().decode())
    chunks.add(b"prVw", WHOLE)
    chunks.add_text("Raw profile type app2", f"\napp2\n{len(WHOLE)}\n{WHOLE.hex()}\n")
    return encode("PNG", pnginfo=chunks)


LINES = base64.encodebytes(WHOLE).replace(b"\n", b"&#xA;")
THUMBNAIL = b"<xmp:Thumbnails><rdf:Alt><rdf:li><xmpGImg:image>%s</xmpGImg:image></rdf:li></rdf:Alt></xmp:Thumbnails>"
RESOURCES = photoshop.HEADER + photoshop.pack_resources([photoshop.Resource(4000, WHOLE)])
FILES = {
    "motion.jpg": make_jpeg(b'GCamera:MicroVideo="1"') + WHOLE,
    "samsung.jpg": make_jpeg() + b"\0\0Original" + WHOLE + b"SEFT",
    "original.jpg": make_jpeg(b'GImage:Mime="image/jpeg" GImage:Data="%s"' % TEXT),
    "thumbnail.jpg": make_jpeg(elements=THUMBNAIL % LINES),
    "attribute.jpg": make_jpeg(b'my:Proof="%s"' % LINES),
    "element.jpg": make_jpeg(elements=b"<my:Proof>\n %s\n</my:Proof>" % TEXT),
    "extended.jpg": make_jpeg(extra=make_segment(0xE1, EXTENDED_XMP_HEADER + bytes(40) + TEXT)),
    "segment.jpg": make_jpeg(extra=make_segment(0xE4, WHOLE)),
    "photoshop.jpg": make_jpeg(extra=make_segment(0xED, RESOURCES)),
    "notes.jpg": make_jpeg(exif=make_exif(is_in_notes=True)),
    "strip.jpg": make_jpeg(exif=make_exif(is_in_notes=False)),
    "chunks.png": make_png(),
}


def process(source, *flags, suffix=None):
    target = (source.parent / "out" / source.name).with_suffix(suffix or source.suffix)
    target.parent.mkdir(exist_ok=True)
    run("image", source, "-o", target, "--model", "none", "--scale", 2, "--overwrite", *flags)
    return target


def has_traces(folder):
    return any(trace in path.read_bytes() for path in folder.iterdir() for trace in TRACES)


@pytest.mark.parametrize("name", FILES)
def test_a_crop_removes_the_copy_and_keeps_the_text(tmp_path, name):
    source = tmp_path / name
    source.write_bytes(FILES[name])
    assert has_traces(process(source).parent)
    target = process(source, "--crop", CROP)
    assert not has_traces(target.parent)
    assert CAPTION in read_image(target).metadata.xmp


def test_a_sidecar_loses_its_pictures(tmp_path):
    (tmp_path / "in.jpg").write_bytes(encode())
    (tmp_path / "in.xmp").write_bytes(make_xmp(b'my:Proof="%s"' % TEXT, THUMBNAIL % LINES))
    target = process(tmp_path / "in.jpg", "--crop", CROP)
    assert CAPTION in target.with_suffix(".xmp").read_bytes()
    assert not has_traces(target.parent)


@pytest.fixture
def motion_photo(tmp_path):
    """A photograph with a gain map and a video, as an Android phone writes it."""
    video = write_video(tmp_path / "part.mp4", [0, 1, 2]).read_bytes()
    gain_map = encode(size=(16, 12), xmp=make_xmp(b'hdrgm:Version="1.0"'))
    item = b'<rdf:li><Container:Item Item:Semantic="%s" Item:Length="%d"/></rdf:li>'
    items = item % (b"Primary", 0) + item % (b"GainMap", len(gain_map)) + item % (b"MotionPhoto", len(video))
    directory = b"<Container:Directory><rdf:Seq>%s</rdf:Seq></Container:Directory>" % items
    primary = make_jpeg(b'hdrgm:Version="1.0" GCamera:MotionPhoto="1"', directory)
    (tmp_path / "in.jpg").write_bytes(joined(primary, gain_map + video))
    return tmp_path / "in.jpg"


def test_the_gain_map_stays_and_the_video_goes(motion_photo):
    target = process(motion_photo, "--crop", CROP)
    assert [path.name for path in target.parent.iterdir()] == ["in.jpg"]
    metadata = read_image(target).metadata
    behind = metadata.attached.data
    assert appended_images(behind) == [(0, len(behind))]
    assert Image.open(io.BytesIO(behind)).size == (8, 6)
    assert b'"GainMap" Item:Length="%d"' % len(behind) in metadata.xmp
    assert b"MotionPhoto" not in metadata.xmp


def test_no_video_is_written_beside_another_format(motion_photo):
    target = process(motion_photo, "--crop", CROP, suffix=".png")
    assert list(target.parent.iterdir()) == [target]


def test_the_plan_names_the_video_and_strict_refuses(motion_photo):
    assert "its moving part" in run("image", motion_photo, "--crop", CROP, "--model", "none", "--dry-run")
    assert "its moving part" in run("image", motion_photo, "--crop", CROP, "--model", "none", "--strict", code=1)


def test_words_hashes_and_addresses_are_no_pictures():
    rng = np.random.default_rng(0)
    for _ in range(200):
        words = [rng.bytes(rng.integers(1, 19)).hex() for _ in range(rng.integers(1, 80))]
        for text in (" ".join(words), "https://example.org/" + "/".join(words), rng.bytes(64).hex()):
            xmp = make_xmp(b'my:Text="%s"' % text.encode(), b"<my:More>%s</my:More>" % text.encode())
            assert remove_pictures(xmp) == xmp
