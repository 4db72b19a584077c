"""A PIL image comes back with its EXIF, wherever Pillow found that, and with its 16 bits."""

import io

import numpy as np
import pytest
from PIL import Image
from PIL.ExifTags import IFD, Base

from osediff_video import upscale_image
from tests.support.media_files import sample_image

DATE = "2020:01:02 03:04:05"
XMP = b'<x:xmpmeta xmlns:x="adobe:ns:meta/"><rdf:Description tiff:Orientation="6"/></x:xmpmeta>'


def open_saved(kind, **settings):
    file = io.BytesIO()
    Image.fromarray(sample_image(0)).save(file, kind, **settings)
    return Image.open(file)


def double(image):
    return upscale_image(image, model="none", scale=2)


def camera_exif():
    exif = Image.Exif()
    exif[Base.Make] = "Maker"
    exif[IFD.Exif] = {Base.DateTimeOriginal: DATE, Base.ExifImageWidth: 64, Base.ExifImageHeight: 48}
    return exif.tobytes()


def test_an_orientation_in_xmp_is_kept():
    assert double(open_saved("JPEG", xmp=XMP)).getexif()[Base.Orientation] == 6


@pytest.mark.parametrize("settings", [{}, {"exif": camera_exif()}], ids=["new", "added"])
def test_an_orientation_set_through_getexif_is_kept(settings):
    image = open_saved("JPEG", **settings)
    image.getexif()[Base.Orientation] = 8
    assert double(image).getexif()[Base.Orientation] == 8


@pytest.mark.parametrize(("kind", "settings"), [("JPEG", {}), ("PNG", {}), ("TIFF", {}), ("TIFF", {"big_tiff": True})])
def test_exif_is_kept_and_states_the_new_size(kind, settings):
    exif = double(open_saved(kind, exif=camera_exif(), **settings)).getexif()
    assert set(exif) == {Base.Make, IFD.Exif}  # nothing on how a TIFF stored its pixels
    assert exif.get_ifd(IFD.Exif) == {Base.DateTimeOriginal: DATE, Base.ExifImageWidth: 128, Base.ExifImageHeight: 96}


def test_a_tiff_is_not_turned_twice():
    result = double(open_saved("TIFF", tiffinfo={Base.Orientation: 6}))
    assert result.size == (96, 128)  # Pillow turns it when it loads it
    assert Base.Orientation not in result.getexif()


def test_unchanged_exif_keeps_the_data_that_pillow_does_not_know():
    image = open_saved("JPEG", exif=camera_exif() + b"data of a maker note")
    assert b"data of a maker note" in double(image).info["exif"]


@pytest.mark.parametrize("block", [b"Exif\0\0nonsense", b"Exif\0\0II*\0", b"Exif\0\0II*\0\xff\xff\0\0"])
@pytest.mark.filterwarnings("ignore:Corrupt EXIF")
def test_malformed_exif_is_copied(block):
    image = Image.fromarray(sample_image(0))
    image.info["exif"] = block
    assert double(image).info["exif"] == block


def test_an_image_without_exif_gets_none():
    assert double(Image.fromarray(sample_image(0))).info == {}


def test_a_pgm_of_16_bits_is_16_bit_grey():
    grey = sample_image(0, dtype=np.uint16)[..., 0]
    opened = Image.open(io.BytesIO(b"P5 64 48 65535\n" + grey.astype(">u2").tobytes()))
    result = double(opened)
    assert (opened.mode, result.mode) == ("I", "I;16")
    assert np.array_equal(result, double(grey))


@pytest.mark.parametrize("value", [-1, 65536])
def test_integers_beyond_16_bits_are_refused(value):
    with pytest.raises(ValueError, match="32-bit integers"):
        double(Image.new("I", (16, 16), value))
