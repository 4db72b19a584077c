"""Seeded properties of each parser: what is packed comes back, and truncated or mutated input does no harm."""

import io
import random
from contextlib import suppress
from datetime import datetime, timedelta, timezone

import pytest

from image_core.errors import ImageError
from osediff_video.images import png
from osediff_video.images.image_file import read_image, write_image
from osediff_video.images.metadata import Metadata
from osediff_video.images.png_metadata import make_chunks, read_chunks
from osediff_video.metadata import exif, photoshop
from osediff_video.metadata.boxes import Box, find_box, pack_boxes, parse_boxes
from osediff_video.metadata.camcorder import read_avchd_stamp, read_dv_stamp
from osediff_video.metadata.movie import read_movie_metadata
from osediff_video.metadata.tiff_block import TiffBlock
from osediff_video.metadata.tiff_tags import extract_exif
from osediff_video.metadata.xmp_geometry import ORIENTATIONS, resize_xmp, turn_xmp
from tests.osediff_video.metadata.test_photos import encode_tiff
from tests.support.media_files import sample_image, write_video
from tests.support.tagged_files import (
    IPTC,
    XMP,
    add_phone_boxes,
    encode_dv_frame,
    make_exif,
    make_mdpm,
    make_photo,
    stamp_dv_frame,
)

PATCHED = {256, 257, 274, 282, 283, 0xA002, 0xA003, 0x1001, 0x1002}


def mutate(data, count, start=0, end=None):
    """Yield copies with a few wrong bytes between `start` and `end`; every fourth is cut off there instead."""
    rng = random.Random(count)
    for number in range(count):
        copy = bytearray(data)
        for _ in range(rng.randint(1, 6)):
            at = rng.randrange(start, end or len(data))
            copy[at] = rng.choice([0, 1, 8, 255, rng.randrange(256)])
        yield bytes(copy) if number % 4 else data[:at]


def draw_times(count):
    rng = random.Random(1)
    return [datetime(1995, 1, 1) + timedelta(seconds=rng.randrange(10**9)) for _ in range(count)]


def list_texts(block):
    return {one for name in ("main", "exif", "gps") for one in block.list_fields(name) if one.tag not in PATCHED}


@pytest.mark.parametrize("order", "<>")
def test_patching_any_exif_block_changes_no_other_value(order):
    image, patched = sample_image(0, 8, 8), 0
    for data in mutate(make_exif(order, 6), 600, end=900):
        with suppress(ValueError):
            block = exif.parse_exif(data)
            block.drop_damage()
            block = exif.parse_exif(exif.pack_exif(block))
            shared = [entry for name in block.directories for entry in block.list_entries(name)]
            overlaps = any(not block.is_unused(one.start, one.end, one) for one in shared if one.end - one.start > 4)
            before = list_texts(block)
            exif.reset_orientation(block, True, True)
            exif.resize_exif(block, (96, 128), (2, 2))
            exif.replace_thumbnail(block, image)
            assert overlaps or list_texts(exif.parse_exif(exif.pack_exif(block))) == before
            patched += not overlaps
    assert patched > 400


def test_the_tags_of_any_tiff_become_a_block_without_damage():
    extracted = 0
    for data in mutate(make_exif(), 400, end=900):
        with suppress(ValueError):
            file = TiffBlock.view(data)
            block, _ = extract_exif(file)
            assert not (block and block.is_damaged)
            extracted += 1
    assert extracted > 300


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".jpg", ".png", ".tif", ".webp"])
@pytest.mark.integration
def test_a_photograph_is_restored_whatever_its_metadata_holds(tmp_path, suffix):
    for block, xmp in zip(mutate(make_exif("<", 6), 60, end=900), mutate(XMP % 6, 60), strict=True):
        (tmp_path / "in.jpg").write_bytes(make_photo(exif=block, xmp=xmp))
        file = read_image(tmp_path / "in.jpg")
        write_image(tmp_path / f"out{suffix}", file.with_image(file.image).fitted(suffix)[0], overwrite=True)
        assert read_image(tmp_path / f"out{suffix}").image.shape == file.image.shape


def test_a_damaged_deep_tiff_is_read_or_refused(tmp_path):
    data = encode_tiff(sample_image(0, 19, 21).astype("f4") / 255, "<", True, 3, 16)
    outcomes = set()
    for copy in mutate(data, 150, start=len(data) - 300):
        (tmp_path / "x.tif").write_bytes(copy)
        try:
            outcomes.add(read_image(tmp_path / "x.tif").image.ndim)
        except ImageError:
            outcomes.add("refused")
    assert outcomes == {3, "refused"}


def test_photoshop_resources_come_back_and_damage_loses_only_the_rest():
    rng = random.Random(2)
    resources = [photoshop.Resource(rng.randrange(2**16), rng.randbytes(rng.randrange(9))) for _ in range(20)]
    data = photoshop.pack_resources(resources)
    assert photoshop.parse_resources(data) == (resources, True)
    for copy in mutate(data, 300, start=len(photoshop.pack_resources(resources[:5]))):
        found, _ = photoshop.parse_resources(copy)
        assert found[:5] == resources[:5] and photoshop.parse_resources(photoshop.pack_resources(found))[0] == found


def test_png_chunks_come_back_and_damaged_ones_are_kept_as_text():
    chunks = make_chunks(None, make_exif(), Metadata(xmp=XMP % 1, iptc=IPTC))
    block, resources, metadata = read_chunks(chunks)
    assert (block, metadata.xmp) == (make_exif(), XMP % 1) and IPTC in resources
    for kind, body in chunks[1:]:
        for copy in mutate(body, 200):
            _, resources, metadata = read_chunks([(kind, copy), *png.chunks(png.SIGNATURE + png.pack(b"IEND", b""))])
            assert resources or metadata.xmp or metadata.iptc or metadata.texts == ((kind, copy),)


def test_xmp_patches_change_only_numbers_and_can_be_undone():
    def strip_numbers(xmp):
        return xmp.translate(None, b"0123456789.-+/ ")

    for value, turn in ORIENTATIONS.items():
        stored = (48, 64) if turn.transpose else (64, 48)
        assert (
            turn_xmp(turn_xmp(XMP % value, turn, (64, 48)), ORIENTATIONS[{6: 8, 8: 6}.get(value, value)], stored)
            == XMP % 1
        )
    for copy in mutate(XMP % 6, 300):
        patched = resize_xmp(turn_xmp(copy, ORIENTATIONS[6], (64, 48)), (96, 128), (2, 2))
        assert strip_numbers(patched) == strip_numbers(copy)


def test_boxes_come_back_and_damage_loses_only_the_rest():
    rng = random.Random(3)
    boxes = [Box(b"k%03d" % number, rng.randbytes(rng.randrange(20))) for number in range(20)]
    assert parse_boxes(pack_boxes(boxes)) == boxes
    for copy in mutate(pack_boxes(boxes), 300, start=len(pack_boxes(boxes[:5]))):
        found = parse_boxes(copy)
        assert found[:5] == boxes[:5] and len(pack_boxes(found)) <= len(copy)


def test_whatever_is_read_of_a_movie_can_be_written_and_read_again(tmp_path):
    plain = write_video(tmp_path / "x.mp4", [0]).read_bytes()
    movie = parse_boxes(find_box(parse_boxes(plain), b"moov"))
    data = add_phone_boxes(tmp_path / "x.mp4").read_bytes()
    for copy in mutate(data, 400, start=data.rindex(b"udta") - 4, end=data.rindex(b"uuid") + 20):
        found = read_movie_metadata(io.BytesIO(copy))
        merged = pack_boxes(found.merge_into(movie))
        again = read_movie_metadata(io.BytesIO(pack_boxes([Box(b"moov", merged)])))
        assert (again.keys, again.user_data) == (found.keys, found.user_data)
        assert len(merged) <= len(pack_boxes(movie)) + found.count_bytes() + 64


def test_a_dv_frame_gives_its_time_or_none():
    frame = encode_dv_frame()
    assert read_dv_stamp(frame).time is None and read_dv_stamp(stamp_dv_frame(frame, None)).time is None
    for time in draw_times(20):
        assert read_dv_stamp(stamp_dv_frame(frame, time)).time == time
    stamps = [read_dv_stamp(copy) for copy in mutate(stamp_dv_frame(frame, time), 400, end=500)]
    assert {stamp.time for stamp in stamps if stamp} <= {time, None}


def test_an_avchd_picture_gives_its_time_or_a_valid_one():
    for half_hours, time in enumerate([*draw_times(47), datetime(2010, 1, 1)], -24):
        packet = make_mdpm(time, abs(half_hours) | 0x20 * (half_hours < 0))
        assert read_avchd_stamp(packet).time == time.replace(tzinfo=timezone(timedelta(hours=half_hours / 2)))
    assert read_avchd_stamp(make_mdpm(None)).time is None and read_avchd_stamp(make_mdpm(time, 0xFF)).time == time
    for stamp in filter(None, map(read_avchd_stamp, mutate(packet, 600, start=20))):
        assert stamp.time is None or 1980 <= stamp.time.year < 2080
