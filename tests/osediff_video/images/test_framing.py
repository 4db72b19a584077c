"""`--crop auto` on images, and the crop that Lightroom has stored."""

import numpy as np
import pytest

from osediff_video import VideoOptions
from osediff_video.images.image_file import ImageFile
from osediff_video.images.metadata import Metadata
from osediff_video.images.restore import check_nothing_is_lost
from osediff_video.metadata.xmp import Names
from osediff_video.sources.still_image import frame_image

CROP = b'<rdf:Description crs:CropLeft="0.1" crs:CropTop="0.2" crs:CropRight="0.5" crs:CropBottom="1"'
WHITE = np.full((20, 40, 3), 250, np.uint8)


def frame(file, **options):
    return frame_image(file, VideoOptions(**options), "image")


def read_crop(more=b"", **options):
    xmp = frame(ImageFile(WHITE, metadata=Metadata(xmp=CROP + more + b"/>")), **options).metadata.xmp
    return [Names(xmp).get_number(xmp, f"crs:Crop{side}") for side in ("Left", "Top", "Right", "Bottom")]


@pytest.mark.parametrize("seed", range(5))
def test_auto_keeps_every_visible_pixel_of_a_transparent_image(seed):
    rows, columns = np.random.default_rng(seed).integers(1, 19, (2, 3))
    alpha = np.zeros((20, 40), np.uint8)
    alpha[rows, columns] = 9
    cropped = frame(ImageFile(0 * WHITE, alpha), crop="auto").alpha
    assert cropped.sum() == alpha.sum()
    assert cropped.shape == (np.ptp(rows) + 1, np.ptp(columns) + 1)


def test_auto_says_that_it_found_no_border_which_is_no_loss(tmp_path):
    file = frame(ImageFile(WHITE), crop="auto")
    assert "found no black or transparent border" in file.notes[0]
    check_nothing_is_lost(file, tmp_path / "out.png")


def test_an_editors_crop_turns_with_the_pixels():
    assert read_crop(rotate=90) == [0, 0.1, 0.8, 0.5]
    assert read_crop(rotate=180) == [0.5, 0, 0.9, 0.8]
    assert read_crop(b' crs:AlreadyApplied="True"', rotate=90) == [0.1, 0.2, 0.5, 1]


def test_an_editors_crop_is_removed_where_it_would_be_wrong():
    assert read_crop(b' crs:CropAngle="3"', rotate=90) == [None] * 4
    assert read_crop(crop="10x10+0+0") == [None] * 4
