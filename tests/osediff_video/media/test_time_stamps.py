"""When each image is shown, whatever the stamps of its container mean; "damaged" is said of damage only."""

from fractions import Fraction

import numpy as np
import pytest

from osediff_video.media.deinterlace import Deinterlacer
from osediff_video.media.probe import probe
from osediff_video.media.reading.reader import VideoSource
from tests.support import odd_clocks
from tests.support.media_files import copy, packets, read, read_times, sample_image, write_video

TICK = Fraction(1, 25)
STEADY = [n * TICK for n in range(24)]
PYRAMID = {"bf": "3", "x264-params": "b-pyramid=normal"}


FIELDS = {"x264-params": "b-pyramid=normal:tff=1"}


def h264(path, count=24, options=PYRAMID, **others):
    return write_video(path, list(range(count)), time_base=TICK, options=options, last_duration=1, **others)


def seconds(path, times):
    return write_video(path, [12800 * time for time in times], options={"bf": "3"}, last_duration=12800)


SLOW, STILL = [*range(12)], [0, 1, 2, 3, 15, 16, 17, 30, 48, 49]
MIDDLE = (0, 0.4), (2, 0.4)
GAP = [n * TICK for n in range(20) if n not in (11, 12, 13)]
CASES = {
    "AVI stores the order of decoding": ("a.avi", h264, STEADY),
    "ASF does so too": ("a.wmv", h264, STEADY),
    "FLV stores both times": ("a.flv", h264, [2 * TICK + time for time in STEADY]),
    "packed DivX": ("a.avi", odd_clocks.packed_divx, STEADY),
    "packed DivX put into Matroska": ("a.mkv", odd_clocks.packed_divx, STEADY),
    "packed DivX put into MP4": ("a.mp4", odd_clocks.packed_divx, STEADY),
    "empty VOPs say that nothing changes": ("a.avi", odd_clocks.still_xvid, STEADY),
    "empty chunks do so too": ("a.avi", odd_clocks.still_capture, GAP),
    "and samples of no bytes": ("a.mp4", odd_clocks.still_samples, STEADY),
    "AVI with images of two fields": ("a.avi", lambda path: h264(path, options=PYRAMID | FIELDS), STEADY),
    "Matroska without decoding times, an image a second": ("a.mkv", lambda path: seconds(path, SLOW), SLOW),
    "Matroska with long still parts": ("a.mkv", lambda path: seconds(path, STILL), STILL),
    "an edit list shows a part": ("a.mp4", lambda path: odd_clocks.edited(path, (1, 0.8)), STEADY[:20]),
    "an edit list leaves out the middle": ("a.mp4", lambda path: odd_clocks.edited(path, *MIDDLE), STEADY[:20]),
    "leading images of an open group are never shown": ("a.mkv", odd_clocks.open_gop, [n * TICK for n in range(40)]),
}  # fmt: skip


@pytest.mark.integration
@pytest.mark.parametrize(("name", "write", "times"), CASES.values(), ids=CASES)
def test_each_image_has_its_time(tmp_path, name, write, times):
    facts = probe(write(tmp_path / name))
    source = VideoSource(facts)
    frames = list(source.frames())
    assert not source.faults, str(source.faults)
    begins = frames[0].pts if write is odd_clocks.open_gop else 0  # where the cut was
    assert [(frame.pts - begins) * facts.time_base for frame in frames] == times
    assert frames[0].pts * facts.time_base == facts.begins_s
    if len(frames) == 24 and write not in (odd_clocks.still_xvid, odd_clocks.still_samples):
        wrong = [n for n, frame in enumerate(frames) if np.abs(frame.image - sample_image(n).astype(int)).mean() > 6]
        assert not wrong, "images changed places"


@pytest.mark.parametrize("repeat", [b"\1\0\0\x80", b"\1\0\0\xc0" + bytes(20), b"\4\0\0\x40" + bytes(4)])
def test_a_repeat_of_fraps_is_no_damage(tmp_path, repeat):
    source = VideoSource(probe(odd_clocks.still_fraps(tmp_path / "a.avi", repeat)))
    frames = list(source.frames())
    assert not source.faults, str(source.faults)
    assert [frame.pts for frame in frames] == list(range(24))
    assert np.array_equal(frames[13].image, sample_image(5))


def test_the_last_image_stays_as_long_as_empty_chunks_say(tmp_path):
    assert read(odd_clocks.still_capture(tmp_path / "a.avi"))[-1].duration == 5


def test_an_image_lost_in_an_avi_moves_none_after_it(tmp_path):
    whole = h264(tmp_path / "whole.avi")
    data, lost = whole.read_bytes(), packets(whole, "video")[9][1]
    (tmp_path / "a.avi").write_bytes(data.replace(lost, b"\0\0\0\1\x09\xf0".ljust(len(lost), b"\0")))
    source = VideoSource(probe(tmp_path / "a.avi"))
    frames = list(source.frames())
    assert [frame.pts for frame in frames] == list(range(24)) and len(source.faults.repeated) == 1
    assert np.abs(frames[-1].image - read(whole)[-1].image.astype(int)).mean() < 6


def test_a_recording_cut_within_a_fragment_is_not_complete(tmp_path):
    source = VideoSource(probe(odd_clocks.cut_fragment(tmp_path / "a.mp4")))
    assert 75 <= len(list(source.frames())) < 100 and "the index lists 100 frames" in str(source.faults)


def test_tape_has_the_rate_of_its_images_not_of_its_clock(tmp_path):
    path = write_video(tmp_path / "a.dv", [0, 1], time_base=TICK, codec="dvvideo", size=(576, 720), tags=None,
                       last_duration=1)  # fmt: skip
    facts = probe(path)
    assert facts.frame_rate == 25 and facts.frame_count_estimate == 2 and facts.color.matrix == 5


@pytest.mark.parametrize("name", ["a.wmv", "a.ts"])
def test_a_recording_of_uneven_steps_has_the_rate_of_its_images(tmp_path, name):
    """Browsers and screen recorders store to the millisecond when an image came, and no rate."""
    steps = np.random.default_rng(0).integers(0, 15, 60)
    times = [33 * n + int(step) for n, step in enumerate(steps)]
    codec = {"a.wmv": "wmv2", "a.ts": "libx264"}[name]
    path = write_video(tmp_path / name, times, time_base=Fraction(1, 1000), codec=codec, last_duration=33, tags=None)
    facts = probe(path)
    assert abs(facts.frame_rate - 30) <= 1 and abs(facts.frame_count_estimate - 60) <= 5


def test_a_woven_image_lasts_as_long_as_its_own(tmp_path):
    fields = {"flags": "+ildct+ilme", "bf": "0"}
    path = write_video(tmp_path / "a.mkv", list(range(6)), time_base=TICK, codec="mpeg2video", options=fields,
                       last_duration=1)  # fmt: skip
    frames = list(VideoSource(probe(path), deinterlace=Deinterlacer("frames")).frames())
    assert [frame.duration for frame in frames] == [40] * 6


@pytest.mark.slow
@pytest.mark.integration
def test_times_and_sound_of_an_avi_go_through_together(tmp_path):
    result = copy(h264(tmp_path / "a.avi", sound_from=Fraction(0)), tmp_path / "out.mp4")
    assert result.verification.ok and result.complete and read_times(tmp_path / "out.mp4") == STEADY


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".mp4", ".mkv"])
def test_sound_that_an_edit_list_leaves_out_stays_out(tmp_path, suffix):
    source = odd_clocks.edited(tmp_path / "a.mp4", (0.2, 0.2), (0.7, 0.2), sound_from=Fraction(0))
    result = copy(source, tmp_path / f"out{suffix}")
    assert result.complete and result.verification.ok and not [note for note in result.notes if "packets" in note]
    times = [time for time, _ in packets(tmp_path / f"out{suffix}", "audio")]
    assert Fraction(38, 100) < times[-1] - times[0] < Fraction(45, 100)


@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".avi", ".wmv"])
def test_a_part_is_found_where_only_decoding_times_are_stored(tmp_path, suffix):
    source = h264(tmp_path / f"a{suffix}", 400, options=PYRAMID | {"g": "25"})
    result = copy(source, tmp_path / "out.mkv", start_s=Fraction(13), end_s=Fraction(14))
    assert result.frames == 25 and result.complete and not result.faults
    first = read(tmp_path / "out.mkv")[0].image
    assert np.abs(first - sample_image(325).astype(int)).mean() < 6
