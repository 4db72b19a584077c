"""The planned size of a rotated and cropped image is the size that a job reads."""

import pytest
from PIL import Image

from osediff_video import VideoOptions
from osediff_video.sources.image_size import read_framed_size
from osediff_video.sources.still_image import read_source_image

ORIENTATION = 0x0112


def write_photo(path, orientation=1):
    photo = Image.new("RGB", (200, 120))
    photo.paste(Image.effect_noise((200, 80), 40).convert("RGB"), (0, 16))
    exif = Image.Exif()
    exif[ORIENTATION] = orientation
    photo.save(path, exif=exif)
    return path


@pytest.mark.parametrize("crop", [None, "auto", "65x33+9+6"])
@pytest.mark.parametrize("rotate", [0, 90])
@pytest.mark.parametrize("orientation", [1, 6])
@pytest.mark.parametrize("suffix", [".jpg", ".png", ".tif", ".webp"])
def test_the_planned_size_is_that_of_the_pixels(tmp_path, suffix, orientation, rotate, crop):
    photo = write_photo(tmp_path / f"photo{suffix}", orientation)
    options = VideoOptions(rotate=rotate, crop=crop)
    assert read_framed_size(photo, options) == read_source_image(photo, options).image.shape[:2]


def test_a_given_crop_is_planned_without_decoding(tmp_path, monkeypatch):
    photo = write_photo(tmp_path / "photo.jpg")
    monkeypatch.delattr("osediff_video.sources.image_size.read_image")
    assert read_framed_size(photo, VideoOptions(rotate=90, crop="64x32+8+6")) == (32, 64)
