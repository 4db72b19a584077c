"""Options and sizes that an encoder does not know are refused before work, in one line."""

import os
import subprocess
import sys
import threading

import av.logging
import cv2
import numpy as np
import pytest

from image_core.errors import OutputError
from osediff_video.media.writing.encoder import plan_encoder
from osediff_video.media.writing.encoder_check import try_encoder
from osediff_video.media.writing.encoder_log import QUIET, refusing_ignored, restore_level
from osediff_video.options.encoding import Encoding
from tests.support.media_files import HEIGHT, WIDTH, copy, info, read, read_times, write_video

FORMATS = {".mp4": "mp4", ".mkv": "matroska", ".mov": "mov", ".webm": "webm"}


def check(suffix, encoding, width=64, height=48, **facts):
    return try_encoder(plan_encoder(info(**facts), width, height, encoding, suffix), FORMATS[suffix], encoding)


@pytest.mark.parametrize(
    ("suffix", "encoding", "words"),
    [
        (".mp4", Encoding(options={"tunee": "grain"}), "--encoder-option tunee=grain: libx264 has no option tunee"),
        (".mp4", Encoding(crf=-1), "--crf -1: libx264 knows 0 to 51"),
        (".mp4", Encoding(codec="x265", crf=52), "--crf 52: libx265 knows 0 to 51"),
        (".mkv", Encoding(codec="av1", crf=64), "--crf 64: libsvtav1 knows 0 to 63"),
        (".mkv", Encoding(codec="av1", preset="99"), "libsvtav1: an option is out of its range"),
        (".mp4", Encoding(preset="bogus"), "preset bogus"),
    ],
)
def test_options_that_mean_nothing_are_refused(suffix, encoding, words):
    with pytest.raises(OutputError) as caught:
        check(suffix, encoding)
    assert words in str(caught.value) and "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("suffix", "encoding", "words"),
    [
        (".mp4", Encoding(crf=99), "--crf 99: libx264 ends at 51"),
        (".mov", Encoding(codec="prores", crf=4), "--crf 4: without effect, prores_ks"),
        (".mov", Encoding(codec="prores", preset="slow"), "--preset slow: without effect, prores_ks"),
        (".mkv", Encoding(codec="ffv1", crf=10), "--crf 10: without effect, ffv1"),
        (".webm", Encoding(preset="slow"), "--preset slow: without effect, libvpx-vp9"),
    ],
)
def test_quality_that_a_codec_does_not_have_is_said_and_the_work_goes_on(suffix, encoding, words):
    (note,) = check(suffix, encoding)
    assert note.startswith(words)


def test_options_that_encoders_know_are_taken():
    check(".mp4", Encoding(crf=51, preset="veryfast", options={"tune": "grain", "g": "50", "bf": "2"}))
    check(".mp4", Encoding(crf=60), pix_fmt="yuv420p10le", bit_depth=10)
    check(".mp4", Encoding(codec="x265", crf=51, options={"x265-params": "aq-mode=2"}))
    check(".mov", Encoding(codec="prores", options={"profile": "3"}))
    check(".mkv", Encoding(codec="ffv1", options={"level": "3"}))
    check(".mkv", Encoding(codec="x264", options={"qp": "5"}))


@pytest.mark.parametrize(("codec", "suffix"), [("x264", ".mp4"), ("av1", ".mkv")])
def test_sizes_beyond_the_encoder_are_refused_with_its_limit(codec, suffix):
    with pytest.raises(OutputError, match=r"ends at 16384 pixels.*ffv1"):
        check(suffix, Encoding(codec=codec), width=16386)


def test_nothing_is_begun(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 512])
    with pytest.raises(OutputError, match="tunee"):
        copy(source, tmp_path / "out.mp4", Encoding(options={"tunee": "grain"}))
    assert [path.name for path in tmp_path.iterdir()] == ["in.mp4"]


@pytest.mark.parametrize("codec", ["x264", "x265", "svtav1"])
def test_a_misspelled_setting_among_an_encoders_own_is_refused(codec):
    for _ in range(2):  # FFmpeg does not repeat its messages
        with pytest.raises(OutputError, match=r"ignores.*foo"):
            check(".mkv", Encoding(codec=codec, options={f"{codec}-params": "aq-mode=1:foo=1"}))
    assert av.logging.get_level() == QUIET


def test_a_failure_is_told_in_the_encoders_own_words():
    with pytest.raises(OutputError, match="Error setting preset/tune bogus"):
        check(".mp4", Encoding(preset="bogus"))
    with pytest.raises(OutputError, match=r"option b .*many"):
        check(".mp4", Encoding(options={"b": "many"}))


@pytest.mark.parametrize("suffix", ["", ".gif"])
def test_settings_without_effect_on_images_are_said(suffix):
    plan = plan_encoder(info(), 64, 48, Encoding(crf=10, preset="slow"), suffix)
    assert any("--crf, --preset: without effect" in note for note in plan.notes)
    assert not any("without effect" in note for note in plan_encoder(info(), 64, 48, Encoding(), suffix).notes)


def test_ten_bits_go_through_a_pipe_as_y4m():
    """FFmpeg calls it unofficial; x265 and others read it."""
    plan = plan_encoder(info(bit_depth=10), 64, 48, Encoding("rawvideo"), ".mkv")
    assert plan.pix_fmt == "yuv420p10le"
    try_encoder(plan, "yuv4mpegpipe")


@pytest.mark.slow
def test_two_frames_of_hevc_are_written_whatever_memory_held(tmp_path):
    """glibc fills what it hands out, where it is told to."""
    source = write_video(tmp_path / "in.mkv", [0, 512])
    target = tmp_path / "out.mkv"
    command = [sys.executable, "-m", "cli", "upscale", source, "-o", target, "--codec", "libx265"]
    dirty = os.environ | {"MALLOC_PERTURB_": "1"}
    subprocess.run(command, env=dirty, check=True)
    with av.open(target) as container:
        assert container.streams.video[0].codec_context.name == "hevc"
    assert read_times(target) == read_times(source)
    originals = np.stack([frame.image for frame in read(source)]).astype(float)
    reduced = [cv2.resize(frame.image, (WIDTH, HEIGHT), interpolation=cv2.INTER_AREA) for frame in read(target)]
    errors = np.array([np.abs(originals - image).mean((1, 2, 3)) for image in reduced])
    assert errors.argmin(1).tolist() == [0, 1] and errors.diagonal().max() < 4, errors


TRIALS_BESIDE_WARNINGS = """
import sys, threading, time
from pathlib import Path
from osediff_video.media.container import open_container
from osediff_video.media.writing.encoder_log import refusing_ignored

def warn():
    for _ in range(1000):
        with open_container(Path(sys.argv[1]), packets_only=True):  # FFmpeg warns that it knows no pixel format
            pass

thread = threading.Thread(target=warn)
thread.start()
while thread.is_alive():
    with refusing_ignored("libx264"):
        sum(range(20_000))  # holds the GIL, for which a warning now waits
    time.sleep(0.0001)
"""


@pytest.mark.slow
@pytest.mark.integration
def test_a_warning_of_another_thread_at_the_end_of_a_trial_is_harmless(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 512])
    done = subprocess.run([sys.executable, "-c", TRIALS_BESIDE_WARNINGS, source], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("level", [QUIET, av.logging.ERROR])
def test_overlapping_trials_restore_the_log_level(level, request):
    request.addfinalizer(lambda: restore_level(None))
    restore_level(level)
    is_inside, is_released = threading.Event(), threading.Event()

    def second():
        with refusing_ignored("libx264"):
            is_inside.set()
            is_released.wait()

    with refusing_ignored("libx264"):
        (thread := threading.Thread(target=second)).start()
        is_inside.wait(0.05)
    is_released.set()
    thread.join()
    assert av.logging.get_level() == level


@pytest.mark.parametrize("preset", ["ultrafast", "medium", "veryslow"])
def test_x265_gets_smaller_blocks_in_a_narrow_frame(preset):
    encoding = Encoding("x265", preset=preset)
    narrow, wide = (plan_encoder(info(), width, 32, encoding, ".mkv") for width in (48, 64))
    assert "ctu=16" in dict(narrow.options)["x265-params"] and "ctu" not in dict(wide.options)["x265-params"]
    assert "cutree=0" in dict(narrow.options)["x265-params"] and "cutree" not in dict(wide.options)["x265-params"]
    assert not try_encoder(narrow, "matroska", encoding)
