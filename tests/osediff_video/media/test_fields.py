"""Interlaced video keeps all of its motion, and telecined film is film again; flags may say what they like."""

import json
from collections import Counter
from fractions import Fraction
from itertools import pairwise

import av
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image, ImageDraw, ImageFont

from cli.main import cli
from osediff_video.job.record import parse_detected
from osediff_video.media.file_tags import timecode_at
from osediff_video.media.reading.fields import Fields
from osediff_video.migrations.detection import recover_detected
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.sources.comparison import open_comparison
from osediff_video.sources.interlacing import as_found
from osediff_video.sources.open import open_source
from osediff_video.types import Bookmark, checksum_of
from tests.support.media_files import copy, read, read_times, write_video
from tests.support.released_jobs import read_recorded
from tests.support.woven import NTSC, PAL, WIDTH, as_film, as_video, moments, woven, write_woven

pytestmark = pytest.mark.integration

LOSSLESS = Encoding("ffv1")


def images_of(path, **options):
    """The images of a video, and what is said of it."""
    source, notes = open_source(path, VideoOptions(**options))
    frames = list(source.frames())
    assert not source.faults
    return [frame.image for frame in frames], [frame.pts * source.info.time_base for frame in frames], notes


def psnr(images, truth):
    """The worst PSNR of images to the truth but for the edges and the first and last three."""
    pairs = list(zip(images, truth, strict=True))[3:-3]
    return min(
        10 * np.log10(255**2 / np.square(one[8:-8, 8:-8].astype(float) - other[8:-8, 8:-8]).mean().clip(1e-3))
        for one, other in pairs
    )


@pytest.mark.slow
@pytest.mark.parametrize(("first", "flag"), [("tff", None), ("bff", None), ("bff", "bff"), ("bff", "tff")])
def test_each_field_becomes_an_image_at_its_time(tmp_path, first, flag):
    truth = moments(32)
    source = write_woven(tmp_path / "in.mkv", as_video(truth, first), PAL, flag)
    result = copy(source, tmp_path / "out.mp4", Encoding("x264", crf=4))
    assert result.frames == 32 and result.verification.ok and result.complete
    assert read_times(result.target) == [number * PAL / 2 for number in range(32)]
    assert psnr([frame.image for frame in read(result.target)], truth) > 35  # 17 with the fields in the wrong order
    words = (
        f"interlaced video, {'top' if first == 'tff' else 'bottom'} field first: double-rate deinterlacing to 50 fps"
    )
    assert any(words in note for note in result.notes)


@pytest.mark.parametrize("first", ["tff", "bff"])
def test_one_image_for_each_frame_where_that_is_asked_for(tmp_path, first):
    truth = moments(32)
    source = write_woven(tmp_path / "in.mkv", as_video(truth, first))
    images, times, notes = images_of(source, deinterlace="on")
    assert len(times) == 16 and not notes and psnr(images, truth[::2]) > 35


@pytest.mark.slow
@pytest.mark.parametrize(("first", "flag"), [("bff", None), ("tff", "tff")])
def test_telecined_film_is_film_again(tmp_path, first, flag):
    truth = moments(64, step=5)
    frames = as_film(truth, first)
    assert len(frames) == 80
    source = write_woven(tmp_path / "in.mkv", frames, flag=flag)
    result = copy(source, tmp_path / "out.mkv", LOSSLESS)
    assert result.frames == 64 and result.verification.ok and "telecined film" in result.notes[0]
    assert psnr([frame.image for frame in read(result.target)], truth) > 35
    steps = [after - before for before, after in pairwise(read_times(result.target))]
    assert max(abs(step - NTSC * 5 / 4) for step in steps) <= Fraction(1, 1000)


@pytest.mark.slow
def test_film_with_video_between_keeps_the_motion_of_both(tmp_path):
    film, video = moments(96, step=5), moments(60, seed=1)
    source = write_woven(tmp_path / "in.mkv", as_film(film[:48]) + as_video(video) + as_film(film[48:]))
    images, times, notes = images_of(source)
    assert "telecined film in " in notes[0] and len(images) == 48 + 60 + 48
    assert psnr(images, film[:48] + video + film[48:]) > 30
    lengths = [round(float((after - before) / NTSC), 1) for before, after in pairwise(times)]
    assert lengths.count(0.5) >= 58 and sum(1.2 <= length <= 1.3 for length in lengths) >= 90


@pytest.mark.slow
def test_fields_that_lie_in_different_frames_come_together(tmp_path):
    truth = moments(61, step=5)
    source = write_woven(tmp_path / "in.mkv", [woven(b, a) for a, b in pairwise(truth)], PAL)
    images, _, notes = images_of(source)
    assert "field-shifted video" in notes[0]
    assert psnr(images[-58:], truth[-59:-1]) > 35  # the first frame has a field of its own


@pytest.mark.slow
@pytest.mark.parametrize("flag", [None, "tff"])
def test_whole_images_stay_as_they_are(tmp_path, flag):
    source = write_woven(tmp_path / "in.mkv", moments(40, step=5), flag=flag)
    images, times, notes = images_of(source)
    assert len(times) == 40 and not notes
    assert all(
        np.array_equal(one, other) for one, other in zip(images, images_of(source, deinterlace="off")[0], strict=True)
    )


@pytest.mark.parametrize("name", ["camera_pcm.avi", "old.wmv"])
def test_a_running_clock_is_no_interlaced_video(shared, name):
    """Where little more than digits changes, whole images fit the next one nearly as well as themselves."""
    _, notes = open_source(shared / "cases" / "complaints" / name, VideoOptions())
    assert not notes


@pytest.mark.slow
@pytest.mark.parametrize("size", [(160, 90), (320, 180)])
def test_drawn_shapes_of_few_pixels_are_no_interlaced_video(tmp_path, size):
    """The test picture of FFmpeg: hard edges, noise and digits fit the next image nearly as well as their own."""
    graph = av.filter.Graph()
    picture, sink = graph.add("testsrc2", f"size={size[0]}x{size[1]}:rate=30"), graph.add("buffersink")
    picture.link_to(sink)
    graph.configure()
    images = [graph.pull().to_ndarray(format="rgb24") for _ in range(75)]
    how = {"time_base": Fraction(1, 30), "size": size[::-1], "codec": "ffv1", "pix_fmt": "yuv420p", "last_duration": 1}
    path = write_video(tmp_path / "in.mkv", range(75), images=images, **how)
    assert not open_source(path, VideoOptions())[1]


def test_one_place_alone_makes_no_video_interlaced(tmp_path):
    """Text that moves up combs as fields do, and in a lecture or a short video little else may move."""
    info = open_source(write_woven(tmp_path / "in.mkv", moments(9)), VideoOptions())[0].info
    assert as_found(info, Fields(Counter(whole=2, video=1))) == (None, [])
    assert as_found(info, Fields(Counter(whole=1, video=2)))[0].kind == "fields"


@pytest.mark.slow
@pytest.mark.parametrize("rows", [2, -2])
def test_a_page_that_scrolls_is_no_interlaced_video(tmp_path, rows):
    page = Image.new("RGB", (128, 400), "white")
    for line in range(20):
        ImageDraw.Draw(page).text((4, 20 * line), f"{line} a page of small print", "black", ImageFont.load_default(14))
    frames = [np.asarray(page)[top : top + 96].copy() for top in range(0, 200, 2)][:: rows // 2]
    images, _, notes = images_of(write_woven(tmp_path / "in.mkv", frames))
    assert len(images) == len(frames) and not notes


@pytest.mark.slow
def test_where_nothing_moves_the_file_has_the_word(tmp_path):
    for flag, count in ((None, 30), ("tff", 60)):
        source = write_woven(tmp_path / f"{flag}.mkv", moments(1) * 30, flag=flag)
        assert len(images_of(source)[0]) == count


@pytest.mark.ci_cases("film")
@pytest.mark.parametrize("kind", ["fields", "film"])
def test_any_place_is_reached_by_its_bookmark_and_by_its_time(tmp_path, monkeypatch, kind):
    """So segments can be made alone: the groups of film do not depend on where reading begins."""
    monkeypatch.setattr("osediff_video.media.reading.reader.SEEK_MARGIN_S", 1)
    images = moments(200 if kind == "fields" else 160, step=1)
    source = write_woven(tmp_path / "in.mkv", (as_video if kind == "fields" else as_film)(images))
    opened, _ = open_source(source, VideoOptions(deinterlace=kind))
    whole = list(opened.frames())
    assert len(whole) == len(images)

    def facts(frames):
        return [(frame.pts, frame.duration, checksum_of(frame.image)) for frame in frames]

    start_s = whole[-33].pts * opened.info.time_base
    part, _ = open_source(source, VideoOptions(deinterlace=kind, start_s=start_s))
    assert facts(part.frames()) == facts(whole[-33:])
    assert abs(part.info.frame_count_estimate - 33) <= 1
    opened.start_s = Fraction(1000)  # from where it would be read if the bookmark were not known
    marked = Bookmark(len(whole) - 30, whole[-30].pts, checksum_of(whole[-30].image))
    assert facts(opened.frames(marked.position, marked)) == facts(whole[-30:])


def test_a_time_code_names_the_same_moment_at_another_rate():
    assert timecode_at("01:00:00:12", Fraction(25), Fraction(50)) == "01:00:00:24"
    assert timecode_at("01:00:00;29", 1 / NTSC, 2 / NTSC) == "01:00:00;58"
    assert timecode_at("01:00:00;29", 1 / NTSC, Fraction(24000, 1001)) == "01:00:00:23"
    assert timecode_at("01:00:00;29", 1 / NTSC, Fraction(30000, 1001)) == "01:00:00;29"


@pytest.mark.parametrize(("make", "flag"), [(as_video, "tff"), (as_video, None), (as_film, "tff")])
def test_work_of_the_first_releases_keeps_one_frame_for_each(tmp_path, make, flag):
    source = write_woven(tmp_path / "in.mkv", make(moments(40)), flag=flag)
    stored = recover_detected(read_recorded("0.2.0")["settings"], source)
    begun, _ = open_source(source, VideoOptions(), detected=parse_detected(stored))
    assert len(list(begun.frames())) == len(images_of(source, deinterlace="off")[1])


@pytest.mark.slow
def test_a_single_rate_result_is_compared_with_the_same_moments_of_its_source(tmp_path):
    source = write_woven(tmp_path / "in.mkv", as_video(moments(40)), flag="tff")
    result = copy(source, tmp_path / "out.mkv", deinterlace="on").target
    fields = [frame.image for frame in open_source(source, VideoOptions())[0].frames()]
    shown = [frame.image[:, :WIDTH] for frame in open_comparison(source, result, "side").frames()]
    assert np.array_equal(shown, fields[::2])


@pytest.mark.parametrize("count", [1, 2, 6])
def test_the_shortest_videos_come_out_whole(tmp_path, count):
    source = write_woven(tmp_path / "in.mkv", moments(6)[:count])
    found = {kind: len(images_of(source, deinterlace=kind)[0]) for kind in ("auto", "on", "fields", "film")}
    assert found == {"auto": count, "on": count, "fields": 2 * count, "film": count}  # none repeats another


def test_probe_tells_the_source_rate_from_the_deinterlaced_one(tmp_path):
    source = write_woven(tmp_path / "in.mkv", as_video(moments(8), "tff"), PAL, "tff")
    output = CliRunner().invoke(cli, ["probe", str(source), "--deinterlace", "fields"]).output
    assert "25 fps, 50 fps after deinterlacing" in output and "matrix BT." in output
    facts = json.loads(CliRunner().invoke(cli, ["probe", str(source), "--deinterlace", "fields", "--json"]).stdout)
    assert (facts["input"]["frame_rate"], facts["output"]["frame_rate"]) == ("25", "50")
