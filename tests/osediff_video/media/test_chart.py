"""A chart keeps its shape, greys, colours and the place of a spot, from every kind of source to every output."""

import io
import sys
from dataclasses import replace
from fractions import Fraction

import av
import numpy as np
import pytest

from osediff_video import read_frame, still
from osediff_video.files.suffixes import PIPE
from osediff_video.media.probe import probe
from osediff_video.media.writing.video_fields import VideoFields, reserve_fields, write_fields
from osediff_video.options.encoding import Encoding
from tests.support.chart import COLORS, GREYS, HEIGHT, WIDTH, Kind, look, write_chart
from tests.support.media_files import copy

pytestmark = pytest.mark.integration

SD, WIDE = (6, 6, 6), Fraction(4, 3)
SOURCES = {
    "hd": Kind(),
    "full range, centred, wide pixels": Kind(tags=SD, full_range=True, siting="center", aspect=Fraction(3, 2)),
    "narrow pixels": Kind(tags=(5, 5, 6), aspect=Fraction(8, 9)),
    "10 bit": Kind("yuv420p10le"),
    "10 bit, full range, 4:2:2": Kind("yuv422p10le", full_range=True),
    "12 bit, 4:4:4": Kind("yuv444p12le", codec="ffv1", suffix=".mkv"),
    "4:1:1": Kind("yuv411p", SD, codec="ffv1", suffix=".mkv"),
    "packed": Kind("uyvy422", codec="rawvideo", suffix=".mkv"),
    "rotated": Kind(rotation=90, aspect=WIDE),
    "upside down": Kind(rotation=180),
    "rgb": Kind("rgb24", (0, 1, 1), True, codec="libx264rgb"),
    "pq, top left": Kind("yuv420p10le", (9, 9, 16), siting="topleft"),
    "hlg as rgb": Kind("gbrp10le", (0, 9, 18), True, codec="ffv1", suffix=".mkv"),
    "wide gamut": Kind(tags=(9, 9, 14)),
}
VIDEOS = [
    *((suffix, None) for suffix in (".mp4", ".mov", ".mkv", ".webm", ".ts")),
    *((suffix, codec) for codec in ("x265", "av1", "vp9") for suffix in (".mp4", ".mkv")),
    (".ts", "x265"), (".webm", "av1"), (".mov", "prores"), (".mkv", "prores"), (".mkv", "ffv1"),
]  # fmt: skip
PICTURES = ["out.gif", "out/%d.png", "out/%d.tif", "out/%d.jpg", "out/%d.webp", "still.png", "still.jpg"]
HARDEST = "full range, centred, wide pixels"


def pairings(outputs):
    for source in SOURCES:
        for output in outputs:
            yield pytest.param(source, output, id=f"{source} to {output}")


def shape_of(kind):
    return WIDTH / HEIGHT * float(1 / kind.aspect if kind.rotation == 90 else kind.aspect)


def check(seen, kind, tolerance=3.5):
    assert seen.aspect == pytest.approx(shape_of(kind), rel=0.005)
    assert np.abs(seen.patches - (GREYS + COLORS)).max() < tolerance
    assert seen.spot_error < 0.3


@pytest.mark.ci_cases("full range, centred, wide pixels to ('.ts', 'x265')")
@pytest.mark.parametrize(("source", "output"), list(pairings(VIDEOS)))
def test_videos(tmp_path, source, output):
    kind, (suffix, codec) = SOURCES[source], output
    result = copy(write_chart(tmp_path, kind), tmp_path / f"out{suffix}", Encoding(codec), scale=2)
    assert result.verification.ok, result.verification
    check(look(result.target), kind)
    color = probe(result.target).color
    assert (color.primaries, color.transfer) == kind.tags[1:]


@pytest.mark.parametrize(("source", "output"), list(pairings(PICTURES)))
def test_pictures(tmp_path, source, output):
    kind, notes = SOURCES[source], []
    if output.startswith("still"):
        still(write_chart(tmp_path, kind), tmp_path / output, scale=2, report=notes.append)
    else:
        notes = copy(write_chart(tmp_path, kind), tmp_path / output, Encoding(), scale=2).notes
    seen = look(tmp_path / output.replace("%d", "1"))
    if kind.tags[1] != 9:
        check(replace(seen, aspect=seen.image.shape[1] / seen.image.shape[0]), kind, 5 if "gif" in output else 3.5)
    elif output.endswith(".png"):
        check(seen, kind)
        assert seen.tags == kind.tags[1:] and any("cICP" in note for note in notes)
    else:
        assert any("cannot state it" in note for note in notes)
        assert seen.patches[8, 0] < 20  # this green of BT.2020 lies outside sRGB


@pytest.mark.parametrize("pipe_format", ["matroska", "y4m"])
def test_pipes(tmp_path, monkeypatch, pipe_format):
    kind = replace(SOURCES[HARDEST], tags=(6, 2, 2))
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(io.BytesIO()))
    copy(write_chart(tmp_path, kind), PIPE, Encoding(), scale=2, pipe_format=pipe_format)
    (tmp_path / "piped").write_bytes(sys.stdout.buffer.getvalue())
    check(look(tmp_path / "piped"), kind)


def test_nut_keeps_the_aspect_ratio_and_says_that_it_loses_the_range(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(io.BytesIO()))
    notes = copy(write_chart(tmp_path, SOURCES[HARDEST]), PIPE, Encoding(), pipe_format="nut").notes
    with av.open(io.BytesIO(sys.stdout.buffer.getvalue())) as container:
        assert container.streams.video[0].sample_aspect_ratio == Fraction(3, 2)
    assert any("full range is lost" in note for note in notes)


@pytest.mark.parametrize(("transfer", "white"), [(16, 148), (18, 191)])
def test_diffuse_white_of_hdr_is_near_white_in_sdr(tmp_path, transfer, white):
    """203 nits are 58% of the signal in PQ and 75% in HLG (ITU-R BT.2408)."""
    kind = Kind("yuv420p10le", (9, 9, transfer), aspect=WIDE)
    source = write_chart(tmp_path, kind, image=np.full((HEIGHT, WIDTH, 3), white, np.uint8))
    shown = read_frame(source)
    assert 230 < shown.min() <= shown.max() < 245 and shown.shape == (HEIGHT, 171, 3)


def test_a_gif_of_hdr_is_tone_mapped(tmp_path):
    source = write_chart(tmp_path, SOURCES["pq, top left"], image=np.full((HEIGHT, WIDTH, 3), 148, np.uint8))
    assert 230 < look(copy(source, tmp_path / "out.gif", Encoding()).target).image.mean() < 245


@pytest.mark.slow
def test_hdr_survives_an_image_sequence(tmp_path):
    kind = SOURCES["pq, top left"]
    copy(write_chart(tmp_path, kind), tmp_path / "frames/%d.png", Encoding())
    seen = look(copy(tmp_path / "frames", tmp_path / "out.mp4", Encoding()).target)
    check(seen, kind)
    assert seen.tags == (9, 16)


def test_a_title_and_the_display_size_of_stereo_3d_are_kept(tmp_path):
    plain = write_chart(tmp_path, Kind())
    with av.open(str(plain)) as source, av.open(str(tmp_path / "3d.mkv"), "w") as output:
        stream = output.add_stream_from_template(source.streams.video[0], opaque=True)
        stream.metadata.update(stereo_mode="left_right", title="Both eyes")
        reserve_fields(stream, VideoFields())
        for packet in (packet for packet in source.demux() if packet.size):
            packet.stream = stream
            output.mux(packet)
    write_fields(tmp_path / "3d.mkv", VideoFields(Fraction(4, 3)))  # that of the frame, as mkvmerge leaves it
    result = copy(tmp_path / "3d.mkv", tmp_path / "out.mkv", scale=2)
    assert probe(result.target).view_aspect == Fraction(4, 3) and look(result.target).aspect == pytest.approx(8 / 3)
    with av.open(str(result.target)) as container:
        assert container.streams.video[0].metadata["title"] == "Both eyes"
