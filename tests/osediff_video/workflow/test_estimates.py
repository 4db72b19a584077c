"""Estimates of time and file size, and the standard size of `--size auto`."""

from dataclasses import replace
from fractions import Fraction

import pytest

from osediff_video import Progress, VideoOptions, preview, probe, upscale
from osediff_video.options.parsing import parse_size
from osediff_video.planning.output_format import output_size
from osediff_video.run.measured_estimate import EncodedSample, extrapolate_frames
from tests.support.media_files import write_video
from tests.support.plain_resize import PlainResize

pytestmark = pytest.mark.integration

AS_IT_IS = VideoOptions(temporal="off", cuts="off")


@pytest.mark.parametrize(
    ("source", "aspect", "wanted"),
    [
        ((640, 360), 1, (1920, 1080)),
        ((320, 240), 1, (1440, 1080)),
        ((720, 480), Fraction(32, 27), (1920, 1080)),
        ((720, 480), Fraction(8, 9), (1440, 1080)),
        ((720, 576), Fraction(64, 45), (1920, 1080)),
        ((1280, 720), 1, (1920, 1080)),
        ((1280, 536), 1, (1920, 804)),
        ((1920, 800), 1, (3840, 1600)),
        ((1440, 1080), Fraction(4, 3), (3840, 2160)),
        ((1920, 1080), 1, (3840, 2160)),
        ((1080, 1920), 1, (2160, 3840)),
        ((3840, 2160), 1, (3840, 2160)),
        ((4097, 2160), 1, (4098, 2160)),
        ((320, 180), 1, (1280, 720)),
        ((160, 90), 1, (640, 360)),
    ],
)
def test_auto_is_the_next_standard_size_with_square_pixels(source, aspect, wanted):
    assert output_size(*source[::-1], 4, "auto", aspect) == wanted[::-1]
    assert parse_size(" Auto", *source[::-1], aspect) == wanted[::-1]


def test_a_result_of_auto_is_named_by_its_size(tmp_path):
    source = write_video(tmp_path / "in.mkv", [0], size=(16, 24))
    assert upscale(source, model=PlainResize(), video=replace(AS_IT_IS, size="auto")).target.name == "in_96x64.mkv"


def test_the_rate_leaves_out_the_start_and_waits_for_bursts_to_even_out():
    assert Progress(8, 100, elapsed_s=3.1, startup_s=3).eta_s is None  # eight workers deliver at once
    steady = Progress(21, 101, elapsed_s=13, startup_s=3)
    assert (steady.fps, steady.eta_s) == (2, 40)
    assert Progress(121, 201, elapsed_s=13, resumed=100, startup_s=3).eta_s == 40


@pytest.mark.slow
def test_a_running_job_predicts_its_file_size_from_the_first_segment(tmp_path):
    source = write_video(tmp_path / "in.mkv", [512 * n for n in range(250)], size=(32, 48), sound_from=Fraction(0))
    seen = []
    result = upscale(source, tmp_path / "out.mkv", model=PlainResize(2), video=AS_IT_IS, progress=seen.append)
    assert seen[99].estimated_bytes is None and seen[0].startup_s == seen[0].elapsed_s == seen[-1].startup_s
    assert seen[100].estimated_bytes == pytest.approx(result.target.stat().st_size, rel=0.25)


@pytest.mark.parametrize(("frames", "keyframes"), [(10, 1), (100, 1), (130, 2), (250, 3)])
def test_samples_of_any_length_count_one_keyframe_for_each_segment_of_the_job(tmp_path, frames, keyframes):
    plan = probe(write_video(tmp_path / "in.mkv", [0, 512, 1024]))
    assert plan.segment_frames == 100
    sample = EncodedSample(frames, 10 * frames + 500 * keyframes, keyframe_bytes=500)
    assert extrapolate_frames(plan, sample, 250) == pytest.approx(10 * 250 + 500 * 3)


@pytest.mark.slow
def test_a_preview_counts_audio_that_is_converted(tmp_path):
    source = write_video(tmp_path / "in.mkv", [512 * n for n in range(50)], size=(16, 16), sound_from=Fraction(0))
    slow = replace(AS_IT_IS, slow_motion=2)
    made = preview(source, tmp_path, model=PlainResize(2), seconds=0.4, suffix=".mp4", video=slow)
    result = upscale(source, tmp_path / "out.mp4", model=PlainResize(2), video=slow)
    assert 1 <= made.whole_bytes / result.target.stat().st_size <= 2  # a pure tone does not use up the bitrate


@pytest.mark.slow
def test_a_sample_in_a_still_part_begins_with_the_frame_that_is_shown(tmp_path):
    video = write_video(tmp_path / "screen.mkv", [0, 512, 1024, 12 * 12800, 12 * 12800 + 512])
    made = preview(video, tmp_path, model=PlainResize(2), at_s=Fraction(5), seconds=1)
    assert made.frames == 1
