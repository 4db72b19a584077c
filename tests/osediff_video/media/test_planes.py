"""Frames carry their YUV planes from the decoder to the encoder."""

import itertools
from dataclasses import replace
from fractions import Fraction

import av
import numpy as np
import pytest

from osediff_video.media.probe import probe
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.writing.encoder import plan_encoder
from osediff_video.media.writing.segment import SegmentWriter
from osediff_video.media.yuv import Repacker
from osediff_video.options.encoding import Encoding
from osediff_video.types import ColorTags, Crop, Frame, Orientation, Planes
from osediff_video.types.planes import CENTER, LEFT, TOP_LEFT

HD = ColorTags(1, 1, 1, False)


def noise(depth=8, sampling=(2, 2), siting=LEFT):
    random, dtype = np.random.default_rng(0), np.uint8 if depth == 8 else np.uint16
    shapes = [(32, 48)] + [(32 // sampling[1], 48 // sampling[0])] * 2
    return Planes(*(random.integers(0, 1 << depth, shape, dtype) for shape in shapes), depth, HD, sampling, siting)


def write(path, planes, pix_fmt, codec, options=None):
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate=25, options=options)
        stream.codec_context.height, stream.codec_context.width = planes.y.shape
        stream.codec_context.pix_fmt = pix_fmt
        frame = Repacker().frame(planes, pix_fmt)
        frame.pts, frame.time_base = 0, Fraction(1, 25)
        container.mux(stream.encode(frame) + stream.encode(None))
    return path


def first(path):
    return next(VideoSource(probe(path)).frames())


def same(a, b):
    return all(np.array_equal(getattr(a, name), getattr(b, name)) for name in "yuv")


def test_a_copy_of_a_frame_converts_nothing_and_a_new_image_replaces_the_planes():
    planes = noise()
    frame = replace(Frame(planes=planes, pts=1), pts=2)
    assert frame.planes is planes and frame.pts == 2 and "rgb" not in vars(planes)
    assert frame.image is replace(frame, cut=True).image
    painted = replace(frame, image=np.zeros((4, 4, 3), np.uint8))
    assert painted.planes is None and painted.image.shape == (4, 4, 3) and painted.pts == 2
    assert replace(painted, planes=planes).image is frame.image


@pytest.mark.parametrize(
    ("pix_fmt", "depth", "sampling"),
    [("nv12", 8, (2, 2)), ("uyvy422", 8, (2, 1)), ("yuv411p", 8, (4, 1)), ("yuv422p10be", 10, (2, 1))],
)
def test_every_layout_gives_its_code_values(tmp_path, pix_fmt, depth, sampling):
    planes = noise(depth, sampling)
    found = first(write(tmp_path / "in.nut", planes, pix_fmt, "rawvideo")).planes
    assert same(found, planes) and (found.bit_depth, found.subsampling) == (depth, sampling)


def test_grey_gives_neutral_chroma(tmp_path):
    found = first(write(tmp_path / "in.nut", noise(), "gray", "rawvideo")).planes
    assert np.array_equal(found.y, noise().y) and (found.u == 128).all() and found.color.full_range


@pytest.mark.parametrize(("name", "siting"), [("left", LEFT), ("center", CENTER), ("topleft", TOP_LEFT)])
def test_the_siting_is_read(tmp_path, name, siting):
    path = write(tmp_path / "in.mp4", noise(), "yuv420p", "libx264", {"chroma_sample_location": name})
    assert first(path).planes.siting == siting


@pytest.mark.parametrize(("pix_fmt", "depth"), [("yuv420p", 8), ("yuv420p10le", 10)])
def test_planes_are_encoded_as_they_are(tmp_path, pix_fmt, depth):
    source = write(tmp_path / "in.mkv", noise(depth), pix_fmt, "ffv1")
    writer = SegmentWriter(tmp_path, 0, plan_encoder(probe(source), 48, 32, Encoding("ffv1", pix_fmt=pix_fmt), ".mkv"))
    writer.write(first(source))
    assert same(first(writer.finish().file(tmp_path)).planes, noise(depth))


@pytest.mark.parametrize("sampling", [(2, 2), (2, 1), (4, 1)])
@pytest.mark.parametrize("crop", [Crop(), Crop(1, 3, 2, 0), Crop(2, 2, 1, 1)])
def test_chroma_stays_in_place_when_cropped_and_turned(sampling, crop):
    """U holds its own x and V its own y, so a misplaced sample shows as a wrong value."""
    siting = (0.0, (sampling[1] - 1) / 2)
    y, x = np.mgrid[:32, :48]
    u, v = (100 * (axis[:: sampling[1], :: sampling[0]] + at) for axis, at in zip((x, y), siting, strict=True))
    planes = Planes(*(plane.astype(np.uint16) for plane in (x, u, v)), 16, HD, sampling, siting)
    for flags in itertools.product((False, True), repeat=3):
        turn = Orientation(*flags)
        full = planes.cropped(crop).oriented(turn).converted(16, HD, (1, 1), TOP_LEFT)
        for found, axis in ((full.u, x), (full.v, y)):
            assert np.abs(found / 100 - turn(crop(axis)))[8:-8, 8:-8].max() < 0.1
