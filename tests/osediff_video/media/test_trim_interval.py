"""A trim is the interval that was asked for, wherever the frames of the source begin."""

from dataclasses import replace
from fractions import Fraction
from functools import partial

import av
import numpy as np
import pytest
from PIL import Image, ImageSequence

from osediff_video import VideoOptions, upscale
from osediff_video.job import begin
from osediff_video.media.reading.reader import VideoSource
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.sources.detected import Detected
from tests.support.media_files import copy, packets, read, write_video

pytestmark = pytest.mark.integration

TENTH = Fraction(1, 10)
STILL = [0, 1, 8, 9]
"""The tenths of a second at which the frames of a screen recording begin."""


def write_recording(path, tenths=STILL, time_base=Fraction(1, 1000), **more):
    """Write a video of 10 fps whose frames have the luma 20 times their number."""
    images = [np.full((24, 32, 3), 20 * number % 256, np.uint8) for number in range(len(tenths))]
    ticks = int(TENTH / time_base)
    pts = [tenth * ticks for tenth in tenths]
    return write_video(
        path, pts, time_base=time_base, images=images, size=(24, 32), last_duration=ticks, rate=10, **more
    )


def list_shown(path):
    """Return the number of each frame in the source, and the milliseconds at which each begins and the last ends."""
    with av.open(path) as container:
        stored = sorted(
            (one.pts * one.time_base, one.duration * one.time_base) for one in container.demux(video=0) if one.size
        )
    edges_s = [*(time_s for time_s, _ in stored), sum(stored[-1])]
    return [round(frame.image.mean() / 20) for frame in read(path)], [round(1000 * (s - edges_s[0])) for s in edges_s]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tenths", "target", "start", "end", "numbers", "edges_ms"),
    [
        (STILL, "a.mp4", "0.3", "0.95", [1, 2, 3], [0, 500, 600, 650]),
        (STILL, "a.mkv", "0.3", "0.6", [1], [0, 300]),
        (STILL, "a.mov", "0.05", "0.6", [0, 1], [0, 50, 550]),
        (range(10), "a.mp4", "0.23", "0.61", [2, 3, 4, 5, 6], [0, 70, 170, 270, 370, 380]),
        (range(10), "a.mp4", "0.1995", "0.5", [2, 3, 4], [0, 100, 200, 300]),
    ],
)
def test_frames_audio_and_subtitles_cover_the_interval(tmp_path, tenths, target, start, end, numbers, edges_ms):
    source = write_recording(tmp_path / "in.mkv", tenths, sound_from=Fraction(0))
    (tmp_path / "in.srt").write_text("1\n00:00:00,000 --> 00:00:01,000\nHello\n")
    result = copy(source, tmp_path / target, start_s=start, end_s=end)
    assert result.verification.ok
    assert list_shown(result.target) == (numbers, edges_ms)
    audio = packets(result.target, "audio")
    assert audio[-1][0] - max(0, audio[0][0]) == pytest.approx(edges_ms[-1] / 1000, abs=0.1)
    assert f"00:00:00,000 --> 00:00:00,{edges_ms[-1]:03}" in (tmp_path / "a.srt").read_text()


@pytest.mark.slow
def test_a_clock_of_whole_frames_becomes_finer(tmp_path):
    source = write_recording(tmp_path / "in.avi", range(10), TENTH, codec="ffv1")
    result = copy(source, tmp_path / "a.mp4", start_s="0.23", end_s="0.45")
    assert list_shown(result.target) == ([2, 3, 4], [0, 70, 170, 220])


@pytest.mark.slow
@pytest.mark.parametrize(("options", "length_ms"), [({"interpolate": "20"}, 320), ({"slow_motion": 2}, 640)])
def test_no_new_frame_lies_outside(tmp_path, options, length_ms):
    result = copy(write_recording(tmp_path / "in.mp4"), tmp_path / "a.mp4", start_s="0.33", end_s="0.65", **options)
    edges_ms = list_shown(result.target)[1]
    assert result.verification.ok and edges_ms[-1] == length_ms and min(np.diff(edges_ms)) > 10


@pytest.mark.slow
def test_an_animation_and_a_gif_are_trimmed_alike(tmp_path):
    images = [Image.new("RGB", (32, 24), (20 * number,) * 3) for number in range(4)]
    images[0].save(tmp_path / "in.webp", append_images=images[1:], duration=[100, 700, 100, 100], lossless=True)
    upscale(
        tmp_path / "in.webp", tmp_path / "a.gif", model="none", scale=1, video=VideoOptions(start_s=0.3, end_s=0.95)
    )
    with Image.open(tmp_path / "a.gif") as gif:
        assert [frame.info["duration"] for frame in ImageSequence.Iterator(gif)] == [500, 100, 50]


@pytest.mark.slow
def test_verification_misses_the_frame_on_screen_if_the_reader_does(tmp_path, monkeypatch):
    decoded = VideoSource.decoded
    monkeypatch.setattr(
        VideoSource, "decoded", lambda self, start_s, skip: decoded(self, start_s and start_s + TENTH, skip)
    )
    source = write_recording(tmp_path / "in.mp4")
    result = copy(source, tmp_path / "a.mp4", start_s="0.3")
    assert "1 of the source's frames is missing" in str(result.verification) and not result.verification.ok


def test_a_job_of_an_earlier_release_keeps_the_numbers_of_its_frames(tmp_path, monkeypatch):
    def stop(progress):
        if progress.kept:
            raise KeyboardInterrupt

    source = write_recording(tmp_path / "in.mp4", range(100))
    job = partial(upscale, source, tmp_path / "a.mp4", model="none", scale=1, video=VideoOptions(start_s=0.23))
    with monkeypatch.context() as earlier, pytest.raises(KeyboardInterrupt):
        earlier.setattr(begin, "as_begun", lambda order: replace(order, detected=Detected(None, None)))
        earlier.setattr(Bookmarks, "take", lambda *_: None)  # so that the resumed job counts frames
        job(progress=stop)
    result = job()
    assert result.resumed and result.verification.ok
    assert list_shown(result.target)[1] == [0, *range(170, 9771, 100)]
