"""`restore` and `image` keep metadata, or name what is lost and fail with --strict."""

from pathlib import Path

import av
import numpy as np
import pytest

from osediff_video import OutputError, restore, upscale_image
from osediff_video.images.image_file import read_image
from osediff_video.media.probe import probe
from osediff_video.types import ColorTags
from tests.cli.test_cli import run
from tests.support.media_files import write_video
from tests.support.tagged_files import XMP, make_photo, needs_exiftool, run_exiftool, save_jpeg

pytestmark = pytest.mark.integration

REGION_TAGS = *(f"-RegionArea{key}" for key in "XYWH"), *(f"-RegionAppliedToDimensions{key}" for key in "WH")


@pytest.fixture
def family(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("Family").mkdir()
    return Path("Family")


def restore_plainly(source, **settings):
    return {item.name: item for item in restore(source, "out", model="none", settings={"scale": 1, **settings}).items}


@pytest.mark.slow
def test_sidecars_follow_new_and_finished_results(family):
    (family / "a.jpg").write_bytes(make_photo(orientation=6))
    (family / "a.jpg.xmp").write_bytes(XMP % 6)
    write_video(family / "b.mov", [0])
    restore_plainly(family)
    (family / "b.mov.supplemental-metadata.json").write_text("{}")
    assert {item.state for item in restore_plainly(family).values()} == {"finished"}
    assert b'Orientation="1"' in Path("out/a.jpg.xmp").read_bytes()
    assert Path("out/b.mp4.supplemental-metadata.json").read_text() == "{}"


def test_a_loss_is_a_note_and_with_strict_a_failure(family):
    (family / "whole.jpg").write_bytes(make_photo())
    (family / "edited.jpg").write_bytes(make_photo(">"))
    (family / "edited.AAE").write_text("<plist/>")
    (family / "preview.jpg").write_bytes(make_photo() + save_jpeg(np.zeros((8, 8), np.uint8)))
    items = restore_plainly(family, strict=True)
    assert [name for name, item in items.items() if item.state == "done"] == ["whole.jpg"]
    assert "--strict" in items["whole.jpg"].command and [path.name for path in Path("out").glob("*.jpg")] == [
        "whole.jpg"
    ]
    items = restore_plainly(family)
    assert "edited.AAE" in str(items["edited.jpg"].notes) and "preview" in str(items["preview.jpg"].notes)


def test_image_refuses_a_loss_with_strict(family):
    source = family / "a.jpg"
    source.write_bytes(make_photo())
    assert "IPTC" in run("image", source, "-o", "a.webp", "--model", "none", "--strict", code=1)
    with pytest.raises(OutputError, match="IPTC"):
        upscale_image(source, "a.webp", model="none", strict=True)
    run("image", source, "-o", "a.png", "--model", "none", "--strict")
    assert Path("a.png").exists() and not Path("a.webp").exists()


@pytest.mark.slow
@pytest.mark.parametrize(("settings", "color"), [({}, (1, 1, 1, False)), ({"tv": False}, (5, 2, 2, True))])
def test_restore_writes_for_a_tv(family, settings, color):
    write_video(family / "a.mkv", [0], size=(120, 160), tags=(5, 2, 2, 2))
    restore(family, "out", model="none", settings={"size": "720p", **settings})
    assert probe(Path("out/a.mp4")).color == ColorTags(*color)


@needs_exiftool
@pytest.mark.usefixtures("family")
@pytest.mark.slow
def test_the_albums(shared):
    albums = shared / "cases" / "albums"
    expected = {
        "caption.jpg": ("-ImageDescription -Artist", "Дом бабушки, Köln\nZoë Example"),
        "avchd.MTS": ("-CreationDate", "2010:08:14 11:22:33+01:00"),
        "minidv.dv": ("-CreateDate", "2003:08:09 10:11:12"),
        "tagged_video.mp4": ("-DateTimeOriginal -Subject -Rating", "1988:07:22 14:06:38\nAirshow\n5"),
        "face_region.jpg": (" ".join(REGION_TAGS), "0.25\n0.45\n0.2\n0.3\n192\n128"),
        "maker_note.jpg": ("-LensModel", "Sample 18-55mm"),
        "planar_16bit.tif": ("-BitsPerSample", "16 16 16"),
    }
    items = restore_plainly([albums / name for name in (*expected, "sidecars")])
    for name, (tags, values) in expected.items():
        assert run_exiftool("-s3", *tags.split(), items[name].target) == values and not items[name].notes
    assert {path.name for path in Path("out").rglob("*.jpg.*")} == {
        "barn.jpg.xmp",
        "hats.jpg.supplemental-metadata.json",
    }
    with av.open(albums / "planar_16bit.tif") as container:
        planar = next(container.decode(video=0)).to_ndarray(format="rgb48le")
    assert np.array_equal(read_image(items["planar_16bit.tif"].target).image, planar)
