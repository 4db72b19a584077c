"""Check that a look into a video is cheap wherever it goes, and leaves the source as it was."""

from fractions import Fraction

import numpy as np
import pytest

from osediff_video.media.probe import probe
from osediff_video.media.reading.glimpse import MOST_FRAMES, glimpse
from osediff_video.media.reading.reader import VideoSource
from tests.support.media_files import write_video

FRAMES = 200


def numbered(path, keyframes):
    images = [np.full((48, 64, 3), 20 + number, np.uint8) for number in range(FRAMES)]
    options = {"crf": "5", "g": str(keyframes), "sc_threshold": "0"}
    ticks = [512 * number for number in range(FRAMES)]
    return VideoSource(probe(write_video(path, ticks, images=images, size=(48, 64), options=options)))


def numbers_at(source, time_s):
    return [round(frame.image.mean()) - 20 for frame in glimpse(source, source.info.begins_s + Fraction(time_s), 2)]


@pytest.mark.parametrize("suffix", ["mp4", "mkv", "ts"])
def test_consecutive_frames_come_from_near_the_time(tmp_path, suffix):
    source = numbered(tmp_path / f"in.{suffix}", 25)
    first, second = numbers_at(source, 5.6)
    assert abs(first - 140) <= 25 and 0 <= second - first <= 2
    assert not source.faults


@pytest.mark.parametrize("suffix", ["mp4", "h264"])
def test_a_distant_keyframe_or_no_index_does_not_make_it_decode_more(tmp_path, suffix):
    assert numbers_at(numbered(tmp_path / f"in.{suffix}", FRAMES), 7)[-1] <= MOST_FRAMES
