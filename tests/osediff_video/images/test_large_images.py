"""Free memory limits the size of an image, and Pillow's own limit stays as the calling program set it."""

import numpy as np
import pytest
from PIL import Image, ImageFile

from image_core.errors import ImageError, MediaError
from osediff_video import upscale_image
from osediff_video.images.geometry import read_geometry
from osediff_video.images.image_file import ImageFile as Picture
from osediff_video.images.image_file import read_image, write_image
from tests.support.media_files import sample_image

PIXELS = 64 * 48


@pytest.mark.ci_cases("in.png-uint8-3071", "in.avif-uint8-3072")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "dtype", "limit"),
    [
        ("in.png", np.uint8, PIXELS // 3),
        ("in.jpg", np.uint8, PIXELS // 3),
        ("in.webp", np.uint8, PIXELS // 3),
        ("in.tif", np.uint8, PIXELS // 3),
        ("in.png", np.uint8, PIXELS - 1),  # Pillow only warns
        ("in.avif", np.uint8, PIXELS),  # its decoder gets half the limit
        ("in.tif", np.uint16, PIXELS),  # each byte is decoded as a pixel
    ],
)
@pytest.mark.filterwarnings("error")
def test_a_file_above_the_callers_limit_is_read_and_the_limit_never_changes(name, dtype, limit, tmp_path, monkeypatch):
    source = tmp_path / name
    write_image(source, Picture(sample_image(0, dtype=dtype)))
    expected = upscale_image(source, tmp_path / f"expected{source.suffix}", model="none", scale=2)
    geometry = read_geometry(source)
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", limit)
    seen = set()
    open_image = Image.open

    def open_and_look(*arguments, **keywords):
        seen.add(Image.MAX_IMAGE_PIXELS)
        return open_image(*arguments, **keywords)

    monkeypatch.setattr(Image, "open", open_and_look)
    result = upscale_image(source, tmp_path / f"result{source.suffix}", model="none", scale=2)
    assert result.read_bytes() == expected.read_bytes()
    assert read_geometry(source) == geometry
    assert seen == {limit}
    assert limit == Image.MAX_IMAGE_PIXELS


@pytest.mark.integration
def test_a_file_above_the_limit_is_still_refused_if_memory_cannot_hold_it(tmp_path, monkeypatch):
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", PIXELS)
    (tmp_path / "huge.pgm").write_bytes(b"P5 900000 900000 255\n")
    with pytest.raises(ImageError, match=r"huge\.pgm.*900000 x 900000 px take .* TB of memory"):
        read_image(tmp_path / "huge.pgm")


def test_a_pil_image_that_memory_cannot_hold_is_refused_before_it_is_decoded(tmp_path, monkeypatch):
    Image.fromarray(sample_image(0)).save(tmp_path / "in.png")
    monkeypatch.setattr("osediff_video.images.decoded.free_ram", lambda: PIXELS)
    monkeypatch.setattr(ImageFile.ImageFile, "load", None)
    with Image.open(tmp_path / "in.png") as opened, pytest.raises(MediaError, match=r"^source: 64 x 48 px .* memory"):
        upscale_image(opened, model="none")
