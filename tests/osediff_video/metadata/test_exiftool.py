"""By ExifTool, each tag of a source is equal in the result, or bound to change, or reported."""

from datetime import datetime

import pytest

from benchmarks.metadata_kept import compare_files, convert, find_silent_changes, list_sources, read_tags
from osediff_video.images.image_file import read_image
from tests.support.media_files import write_video
from tests.support.tagged_files import (
    add_phone_boxes,
    encode_dv_frame,
    make_photo,
    needs_exiftool,
    stamp_dv_frame,
    write_avchd,
)

pytestmark = [needs_exiftool, pytest.mark.integration]

FORMATS = ".jpg", ".png", ".tif", ".webp", ".avif", ".bmp"
LARGE_BYTES = 250_000
UNREADABLE = {
    "image_float_pillow_10ct.tiff", "image_int32_gray.tif", "androidx_full_blocks.mkv", "androidx_sample_with_dts.mkv",
    "androidx_invalid-bitstream.webm", "androidx_sample_audio_only.mp4", "androidx_sample_malformed_free_box.mp4",
}  # fmt: skip
"""Files without a picture that can be decoded."""

SUPERSEDED = {"androidx_sample_with_ass_subtitles.mkv": ["Matroska:DateTimeOriginal"]}
"""The day of muxing, where a tag of the file states that of recording."""


def assert_nothing_is_silent(changes):
    expected = dict.fromkeys(UNREADABLE) | SUPERSEDED
    assert changes and {path.name: tags for path, tags in changes.items() if tags != expected.get(path.name, [])} == {}


@pytest.fixture(scope="module")
def photos(tmp_path_factory):
    """A turned photograph in each byte order, and in each format."""
    folder = tmp_path_factory.mktemp("photos")
    for name, order in (("little", "<"), ("big", ">")):
        (folder / f"{name}.jpg").write_bytes(make_photo(order, 6))
        for suffix in FORMATS[1:-1]:
            convert(folder / f"{name}.jpg", folder / f"{name}{suffix}")
    return sorted(folder.iterdir())


@pytest.mark.ci_cases(".bmp")
@pytest.mark.parametrize("suffix", FORMATS)
def test_each_format_to_each(photos, tmp_path, suffix):
    assert_nothing_is_silent(compare_files(photos, tmp_path, suffix))


@pytest.mark.slow
def test_every_format_keeps_exif_maker_notes_and_xmp_and_three_keep_iptc(photos):
    for path, tags in read_tags(photos).items():
        assert {("MakerNotes:LensModel", '"Sample 18-55mm"'), ("IFD0:ImageDescription", '"Дом бабушки, Köln"')} < tags
        assert ("XMP-xmp:Label", '"Zoë"') in tags
        assert (("IPTC:Keywords", '"hats!"') in tags) == (path.suffix in FORMATS[:3])
        assert not [value for name, value in tags if name == "ExifTool:Warning"], path
        assert all("the file says" in note for note in read_image(path).notes)


def test_the_comparison_finds_a_changed_tag_unless_it_is_reported():
    source = {("MakerNotes:LensModel", "400"), ("IPTC:City", "Köln"), ("IFD0:Orientation", "6")}
    result = {("MakerNotes:LensModel", "35076")}
    assert find_silent_changes(source, result, []) == ["IPTC:City", "MakerNotes:LensModel"]
    assert find_silent_changes(source, result, ["lost: captions (IPTC)"]) == ["MakerNotes:LensModel"]


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".mp4", ".mov"])
def test_videos_of_phones_and_camcorders(tmp_path, suffix):
    time = datetime(2003, 8, 9, 10, 11, 12)
    (tmp_path / "tape.dv").write_bytes(stamp_dv_frame(encode_dv_frame(), time))
    phones = (add_phone_boxes(write_video(tmp_path / name, [0, 512])) for name in ("phone.mp4", "phone.mov"))
    sources = [tmp_path / "tape.dv", write_avchd(tmp_path / "card.mts", [time] * 3), *phones]
    assert_nothing_is_silent(compare_files(sources, tmp_path, suffix))


@pytest.mark.ci_cases("cases/albums-False")
@pytest.mark.parametrize(
    ("folder", "is_large"),
    [
        ("cases/albums", False),
        ("cases/ordinary", False),
        ("data/video/io", False),
        pytest.param("data/video/io", True, marks=pytest.mark.slow),
    ],
)
def test_the_shared_files(shared, tmp_path, folder, is_large):
    sources = [path for path in list_sources([shared / folder]) if (path.stat().st_size > LARGE_BYTES) == is_large]
    assert_nothing_is_silent(compare_files(sources, tmp_path))
