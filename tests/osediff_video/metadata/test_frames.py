"""The metadata of frames and the colour profile of a GIF are named when they are lost, and only then."""

import random
from dataclasses import replace
from fractions import Fraction

import av
import pytest
from PIL import Image, ImageCms

from osediff_video import OutputError, VideoOptions, probe
from osediff_video.images.image_file import ImageFile, read_image, write_image
from osediff_video.images.metadata import Metadata
from osediff_video.images.record import Record
from osediff_video.metadata.gif import ICC_EXTENSION, find_profile
from osediff_video.sources.folder import FolderSource
from osediff_video.sources.frame_headers import read_header
from tests.osediff_video.metadata.test_videos import convert
from tests.support.media_files import sample_image
from tests.support.tagged_files import XMP, make_exif, make_photo, pack_segment

SRGB = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
SWAPPED = SRGB.replace(b"rXYZ", b"####").replace(b"gXYZ", b"rXYZ").replace(b"####", b"gXYZ")
"""A profile in which red and green change places."""


def pack_profile(icc):
    blocks = (icc[at : at + 255] for at in range(0, len(icc), 255))
    return ICC_EXTENSION + b"".join(bytes([len(block)]) + block for block in blocks) + b"\0"


def write_gif(path, icc, count=2):
    frames = [Image.fromarray(sample_image(index)) for index in range(count)]
    frames[0].save(path, save_all=True, append_images=frames[1:], duration=40)
    data = path.read_bytes()
    palette_end = 13 + 3 * (2 << (data[10] & 7))
    path.write_bytes(data[:palette_end] + pack_profile(icc) + data[palette_end:])
    return path


@pytest.fixture
def frames(tmp_path):
    (tmp_path / "frames").mkdir()
    return tmp_path / "frames"


@pytest.mark.parametrize("suffix", [".jpg", ".png", ".tif", ".webp", ".avif"])
def test_a_header_names_each_kind_of_metadata(tmp_path, suffix):
    (tmp_path / "photo.jpg").write_bytes(make_photo())
    write_image(tmp_path / f"1{suffix}", read_image(tmp_path / "photo.jpg").fitted(suffix)[0])
    expected = ("EXIF", "XMP") if suffix in (".webp", ".avif") else ("EXIF", "XMP", "IPTC")
    assert read_header(tmp_path / f"1{suffix}").metadata == expected


@pytest.mark.parametrize("suffix", [".jpg", ".png", ".tif", ".webp", ".avif"])
def test_our_record_and_a_resolution_are_no_metadata(tmp_path, suffix):
    file = ImageFile(sample_image(0), metadata=Metadata(dpi=(300, 300)))
    write_image(tmp_path / f"1{suffix}", replace(file, record=Record("Restored with osediff-video 1, model a")))
    header = read_header(tmp_path / f"1{suffix}")
    assert not header.problem and not header.metadata


@pytest.mark.parametrize(("codec", "pix_fmt"), [("png", "rgb24"), ("tiff", "rgb24"), ("mjpeg", "yuvj420p")])
def test_frames_from_ffmpeg_have_no_metadata(tmp_path, codec, pix_fmt):
    with av.open(tmp_path / "frame", "w", format="image2pipe") as container:
        stream = container.add_stream(codec, width=64, height=48, pix_fmt=pix_fmt)
        container.mux([*stream.encode(av.VideoFrame.from_ndarray(sample_image(0))), *stream.encode()])
    header = read_header(tmp_path / "frame")
    assert not header.problem and not header.metadata


@pytest.mark.integration
@pytest.mark.parametrize("name", ["out.mp4", "out"])
def test_a_sequence_gets_one_note_and_fails_strict(frames, name):
    Image.fromarray(sample_image(0)).save(frames / "1.jpg")
    for number in (2, 3):
        (frames / f"{number}.jpg").write_bytes(make_photo())
    target = frames.with_name(name)
    assert sum("EXIF, IPTC, XMP" in note for note in probe(frames, target).warnings) == 1
    with pytest.raises(OutputError, match="EXIF"):
        probe(frames, target, video=VideoOptions(strict=True))
    assert "EXIF" not in str(probe(frames, target, video=VideoOptions(end_s=Fraction(1, 100))).warnings)


@pytest.mark.parametrize("exif", [b"nonsense", b"II*\0\xff\xff\0\0", make_exif()[:200]])
@pytest.mark.parametrize("suffix", [".jpg", ".png", ".webp"])
def test_damaged_exif_does_not_stop_a_sequence(frames, suffix, exif):
    Image.fromarray(sample_image(0)).save(frames / f"1{suffix}", exif=b"Exif\0\0" + exif)
    assert len(list(FolderSource(frames, Fraction(25)).frames())) == 1


def test_a_segment_that_pillow_refuses_does_not_stop_a_sequence(frames):
    (frames / "1.jpg").write_bytes(make_photo(extra=pack_segment(0xE2, b"ICC_PROFILE\0")))
    assert len(list(FolderSource(frames, Fraction(25)).frames())) == 1


def test_a_header_has_the_size_of_a_png_that_xmp_turns(tmp_path):
    write_image(tmp_path / "1.png", ImageFile(sample_image(0), metadata=Metadata(xmp=XMP % 6)))
    assert read_header(tmp_path / "1.png").size == read_image(tmp_path / "1.png").image.shape[1::-1] == (48, 64)


def test_xmp_in_utf_16_is_named(tmp_path):
    (tmp_path / "1.jpg").write_bytes(make_photo(xmp=(XMP % 1).decode().encode("utf-16")))
    assert "XMP" in read_header(tmp_path / "1.jpg").metadata


def test_a_still_gif_keeps_its_profile(tmp_path):
    assert read_image(write_gif(tmp_path / "a.gif", SWAPPED, 1)).icc == SWAPPED


@pytest.mark.slow
@pytest.mark.integration
def test_the_profile_of_an_animated_gif_is_named_unless_it_is_srgb(tmp_path):
    source = write_gif(tmp_path / "a.gif", SWAPPED)
    assert sum("colour profile" in note for note in convert(source, tmp_path / "a.mkv")[1]) == 1
    with pytest.raises(OutputError, match="colour profile"):
        convert(source, tmp_path / "b.gif", strict=True)
    probe(write_gif(tmp_path / "c.gif", SRGB), tmp_path / "d.gif", video=VideoOptions(strict=True))


def test_a_gif_profile_is_read_as_far_as_it_is_there():
    generator = random.Random(0)
    for _ in range(200):
        icc = generator.randbytes(generator.randrange(1, 900))
        data = bytearray(pack_profile(icc))
        assert find_profile(bytes(data)) == icc
        assert icc.startswith(find_profile(bytes(data[: generator.randrange(len(data))])) or b"")
        data[generator.randrange(len(data))] = generator.randrange(256)
        assert len(find_profile(bytes(data)) or b"") < len(data)
