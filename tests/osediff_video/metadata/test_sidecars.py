"""Sidecars follow their file under its new name, and describe the result."""

import re

import pytest
from PIL import ExifTags, Image

from osediff_video.job.companions.repeat import update_companions
from osediff_video.job.result_record import ResultRecord
from osediff_video.options.video import VideoOptions
from tests.support.media_files import write_video
from tests.support.tagged_files import XMP, make_photo

LONG = "Screenshot_20190412-101112_Gallery"


@pytest.fixture
def folders(tmp_path):
    for name in ("in", "out"):
        (tmp_path / name).mkdir()
    return tmp_path / "in", tmp_path / "out"


def copy(folders, source, target, sidecars, orientation=1):
    """Return the content of each file beside the result."""
    source, target = folders[0] / source, folders[1] / target
    source.write_bytes(make_photo(orientation=orientation))
    Image.new("RGB", (96, 128) if orientation > 4 else (128, 96)).save(target)
    for name, data in sidecars.items():
        source.with_name(name).write_bytes(data)
    update_companions(ResultRecord(), source, target, VideoOptions())
    return {path.name: path.read_bytes() for path in folders[1].iterdir() if path != target}


@pytest.mark.parametrize(
    ("source", "sidecar", "target", "expected"),
    [
        ("a.jpg", "a.jpg.xmp", "a.jpg", "a.jpg.xmp"),
        ("a.JPG", "a.XMP", "a.JPG", "a.XMP"),
        ("a.heic", "a.heic.xmp", "a.jpg", "a.jpg.xmp"),
        ("a.heic", "a.xmp", "a.heic.jpg", "a.heic.xmp"),
        ("a.jpg", "a.jpg.json", "a.jpg", "a.jpg.json"),
        ("a.bmp", "a.json", "a.png", "a.png.json"),
        ("a.HEIC", "a.HEIC.supplemental-metadata.json", "a.jpg", "a.jpg.supplemental-metadata.json"),
        ("a(1).jpg", "a.jpg(1).json", "a(1).jpg", "a.jpg(1).json"),
        ("a(1).bmp", "a.bmp.supplemental-metadata(1).json", "a(1).png", "a(1).png.supplemental-metadata.json"),
        ("a-edited.bmp", "a.bmp.json", "a-edited.png", "a-edited.png.json"),
        (f"{LONG}.bmp", f"{LONG}.bmp.supplem.json", f"{LONG}.png", f"{LONG}.png.supplemental-metadata.json"),
    ],
)
def test_a_sidecar_follows_under_the_results_name(folders, source, sidecar, target, expected):
    others = dict.fromkeys(["ab.jpg.json", "a.png.xmp", "a.jpg(2).json", "metadata.json"], b"other")
    assert copy(folders, source, target, others | {sidecar: b"K\xc3\xb6ln"}) == {expected: b"K\xc3\xb6ln"}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize(("stored", "stated", "left"), [(6, 6, 1), (7, 7, 1), (6, 1, 1), (1, 6, 6), (6, 3, 6)])
def test_only_a_rotation_that_was_not_applied_stays(folders, encoding, stored, stated, left):
    copies = copy(folders, "a.jpg", "a.jpg", {"a.xmp": (XMP % stated).decode().encode(encoding)}, stored)
    text = copies["a.xmp"].decode(encoding)
    assert f'Orientation="{left}"' in text and "Zoë" in text
    if stored == 6:
        assert re.findall(r'st(?:Dim|Area):[xywh]="([^"]*)', text) == ["96", "128", "0.875", "0.25", "0.125", "0.25"]


def test_a_finished_result_keeps_the_sidecar_that_it_has(folders):
    (folders[1] / "a.jpg.json").write_bytes(b"copy")
    assert copy(folders, "a.jpg", "a.jpg", {"a.jpg.json": b"new"}) == {"a.jpg.json": b"copy"}


def test_a_video_takes_the_files_of_its_camera_along(folders):
    source, target = write_video(folders[0] / "a.mov", [0]), write_video(folders[1] / "a.mp4", [0], size=(96, 128))
    for name in ("a.THM", "aM01.XML", "a.mov.xmp"):
        source.with_name(name).write_bytes(XMP % 1)
    update_companions(ResultRecord(), source, target, VideoOptions())
    assert {path.name for path in folders[1].iterdir()} == {"a.mp4", "a.THM", "aM01.XML", "a.mp4.xmp"}
    assert b'stDim:w="128"' in target.with_name("a.mp4.xmp").read_bytes()


def test_a_cameras_thumbnail_keeps_only_its_date_after_a_crop(folders):
    source, target = write_video(folders[0] / "a.mov", [0]), write_video(folders[1] / "a.mp4", [0])
    exif = Image.Exif()
    exif[ExifTags.Base.DateTime] = "2009:07:14 12:00:00"
    Image.new("RGB", (160, 120), "red").save(source.with_suffix(".THM"), "JPEG", exif=exif)
    update_companions(ResultRecord(), source, target, VideoOptions(crop="16x16+0+0"))
    with Image.open(target.with_suffix(".THM")) as copied:
        assert copied.getextrema() == (0, 0) and copied.getexif() == exif
