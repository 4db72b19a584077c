"""Segments made anywhere, in any order and by several processes, give the bits of one run."""

import os
import shutil
import subprocess
import sys
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest

from image_core.errors import OutputError
from image_core.images import resize_bicubic
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.job.folder import Job, job_folder
from osediff_video.job.locks import RangeOfJob
from osediff_video.options.encoding import Encoding
from osediff_video.options.parsing import parse_segments
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.stages.temporal.blend import Blend
from osediff_video.workflow.cluster.assemble import assemble_job
from tests.support.jobs import upscale_video
from tests.support.media_files import packets, write_video
from tests.support.plain_resize import PlainResize
from tests.support.split_jobs import make_range, plan_job
from tests.support.tiny_lite import upscaler

pytestmark = pytest.mark.integration

SLOW = pytest.mark.slow
ROOT = Path(__file__).parents[4]
EXACT = Encoding("ffv1")
FRAMES, SEGMENT = 86, 25
"""The video has about 6 frames a second: four segments, the last of 11 frames."""

SHORT_FRAMES = 11
SHORT_SEGMENT = 3


@pytest.fixture(scope="module")
def images():
    """A camera that moves over a wall, with a cut in the second segment and repeated images across a border."""
    draw = np.random.default_rng(0)
    walls = [resize_bicubic(draw.integers(0, 256, (24, 32, 3), np.uint8), 96, 128) for _ in range(2)]
    frames = []
    for number in range(FRAMES):
        place = min(number, 46) + max(0, number - 51)  # 46 to 51 show the same
        frames.append(walls[number >= 31][place % 40 : place % 40 + 24, place % 60 : place % 60 + 32].copy())
    return frames


@pytest.fixture(scope="module")
def video(images, tmp_path_factory):
    times = [2048 * number + number % 3 for number in range(FRAMES)]
    return write_video(
        tmp_path_factory.mktemp("farm") / "in.mp4",
        times,
        images=images,
        size=(24, 32),
        options={"qp": "0", "preset": "ultrafast"},
        sound_from=Fraction(0),
    )


@pytest.fixture
def short(tmp_path_factory, monkeypatch):
    """Four short segments, where only their bookkeeping matters."""
    monkeypatch.setattr("osediff_video.planning.plan.VideoPlan.segment_frames", SHORT_SEGMENT)
    path = tmp_path_factory.mktemp("short") / "in.mp4"
    return write_video(path, [2048 * number for number in range(SHORT_FRAMES)], size=(24, 32), sound_from=Fraction(0))


@pytest.fixture
def model(generator):
    """A fresh upscaler, as another process would load it."""
    return lambda: upscaler(generator, scale=2, color_fix="adain")


@pytest.fixture
def plain():
    """As `model`, where pixels do not matter."""
    return lambda: PlainResize(2.0)


def everything(path):
    """Every packet of a file; its header has a random number."""
    return packets(path, "video"), packets(path, "audio")


def by_stretches(source, target, model, stretches, options, encoding=EXACT):
    planned = plan_job(Order(source, target, 2, encoding, options), model())
    assert (planned.frames, planned.segments) == (FRAMES, range(4))
    for words in stretches:
        make_range(Order(source, target, 2, encoding, options), model(), parse_segments(words))
    return assemble_job(target)


@pytest.mark.parametrize("temporal", ["pixel", *(pytest.param(other, marks=SLOW) for other in ("latent", "off"))])
@pytest.mark.slow
def test_stretches_in_any_order_give_the_file_of_one_run(video, model, tmp_path, temporal):
    options = VideoOptions(temporal=temporal)
    whole = upscale_video(video, tmp_path / "whole.mkv", model(), EXACT, options)
    joined = by_stretches(video, tmp_path / "joined.mkv", model, ["3", "1-2", "0"], options)
    assert joined.frames == whole.frames == FRAMES and joined.verification.ok
    assert everything(joined.target) == everything(whole.target)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["joined.mkv", "whole.mkv"]
    loaded = model()
    loaded.has_user_code = False  # as `load_upscaler` returns it
    again = upscale_video(video, joined.target, loaded, EXACT, options)
    assert again.already_finished


@pytest.mark.slow
def test_shots_by_number_are_counted_once(video, model, tmp_path):
    (tmp_path / "shots.toml").write_text("[[shot]]\nnumber = 2\nstrength = 0.3\n")
    options = VideoOptions(shots=str(tmp_path / "shots.toml"))
    whole = upscale_video(video, tmp_path / "whole.mkv", model(), EXACT, options)
    joined = by_stretches(video, tmp_path / "joined.mkv", model, ["2-3", "0-1"], options)
    assert everything(joined.target) == everything(whole.target)


@pytest.mark.slow
def test_a_stretch_reads_no_more_than_its_warm_up(video, plain, tmp_path, monkeypatch):
    from osediff_video.media.reading.frame_converter import FrameConverter

    target = tmp_path / "out.mkv"
    plan_job(Order(video, target, 2, EXACT), plain())
    seen, convert = [], FrameConverter.__call__
    monkeypatch.setattr(FrameConverter, "__call__", lambda self, *rest: seen.append(1) or convert(self, *rest))
    made = make_range(Order(video, target, 2, EXACT), plain(), range(2, 3))
    assert made.frames == SEGMENT
    # its frames, the warm-up, the bookmarked one, what a queue runs ahead
    assert len(seen) <= SEGMENT + 2 * Blend.context + 1 + 10


@pytest.mark.slow
def test_one_run_finishes_what_stretches_left(video, model, tmp_path):
    options, target = VideoOptions(), tmp_path / "out.mkv"
    whole = upscale_video(video, tmp_path / "whole.mkv", model(), EXACT, options)
    plan_job(Order(video, target, 2, EXACT, options), model())
    make_range(Order(video, target, 2, EXACT, options), model(), range(2, 3))
    result = upscale_video(video, target, model(), EXACT, options)
    assert result.resumed == SEGMENT and everything(target) == everything(whole.target)


def test_what_is_missing_or_damaged_is_named(short, plain, tmp_path):
    target = tmp_path / "out.mkv"
    with pytest.raises(OutputError, match="osediff-video plan"):
        make_range(Order(short, target, 2, EXACT), plain(), range(1))
    with pytest.raises(OutputError, match="holds no planned job"):
        assemble_job(target)
    assert list(tmp_path.iterdir()) == []
    plan_job(Order(short, target, 2, EXACT), plain())
    with pytest.raises(OutputError, match="has segments 0-3, got 3-4"):
        make_range(Order(short, target, 2, EXACT), plain(), range(3, 5))
    make_range(Order(short, target, 2, EXACT), plain(), range(0, 3))
    file = job_folder(target) / "00001.mkv"
    file.write_bytes(file.read_bytes()[:-1] + b"x")
    with pytest.raises(OutputError, match=r"4 segments.*: 1, 3;"):
        assemble_job(target)
    make_range(Order(short, target, 2, EXACT), plain(), range(0, 4))
    assert assemble_job(target).frames == SHORT_FRAMES


@pytest.mark.slow
def test_a_segment_of_another_length_is_none_of_this_job(short, plain, tmp_path):
    target = tmp_path / "out.mkv"
    plan_job(Order(short, target, 2, EXACT), plain())
    make_range(Order(short, target, 2, EXACT), plain(), range(4))
    record = job_folder(target) / "00002.json"
    values = read_sealed(record)
    write_sealed(record, {**values, "order": values["order"][:-1]})
    with pytest.raises(OutputError, match="missing or damaged: 2;"):
        assemble_job(target)


def test_a_plan_of_another_input_or_other_settings_is_refused(short, plain, tmp_path):
    source, target = tmp_path / "in.mp4", tmp_path / "out.mkv"
    shutil.copy(short, source)
    plan_job(Order(source, target, 2, EXACT), plain())
    with pytest.raises(OutputError, match="temporal was pixel, is off"):
        make_range(Order(source, target, 2, EXACT, VideoOptions(temporal="off")), plain(), range(1))
    make_range(Order(short, target, 2, EXACT), plain(), range(4))  # a copy elsewhere is the same input
    write_video(source, [2048 * number for number in range(SHORT_FRAMES)])
    for work in (
        lambda: make_range(Order(source, target, 2, EXACT), plain(), range(1)),
        lambda: assemble_job(target),
    ):
        with pytest.raises(OutputError, match="the input file changed"):
            work()
    assert assemble_job(target, source=short).frames == SHORT_FRAMES


def test_two_runs_never_make_the_same_segments(short, plain, tmp_path):
    target = tmp_path / "out.mkv"
    plan_job(Order(short, target, 2, EXACT), plain())
    other = RangeOfJob(job_folder(target), range(1, 3))
    other.acquire()
    with pytest.raises(OutputError, match=r"another run.*segments 1-2"):
        make_range(Order(short, target, 2, EXACT), plain(), range(2, 4))
    with pytest.raises(OutputError, match=r"another run.*segments 1-2"):
        upscale_video(short, target, plain(), EXACT)
    make_range(Order(short, target, 2, EXACT), plain(), range(3, 4))
    other.release()
    make_range(Order(short, target, 2, EXACT), plain(), range(2, 4))


def test_no_stretch_begins_while_a_run_holds_the_job(short, plain, tmp_path, monkeypatch):
    target = tmp_path / "out.mkv"
    plan_job(Order(short, target, 2, EXACT), plain())
    monkeypatch.setattr("osediff_video.job.locks.PATIENCE_S", 0.1)
    with Job(target, [short], None), pytest.raises(OutputError, match="another run"):
        make_range(Order(short, target, 2, EXACT), plain(), range(1))


@pytest.mark.slow
def test_another_torch_is_refused_unless_bits_may_differ(short, plain, tmp_path, monkeypatch):
    target = tmp_path / "out.mkv"
    plan_job(Order(short, target, 2, EXACT), plain())
    monkeypatch.setattr("torch.__version__", "1.0")
    with pytest.raises(OutputError, match=r"torch was .*, is 1\.0"):
        make_range(Order(short, target, 2, EXACT), plain(), range(1))
    assert make_range(Order(short, target, 2, EXACT), plain(), range(1), mixed=True).frames == SHORT_SEGMENT


def test_a_damaged_first_pass_is_no_plan(video, model, tmp_path):
    target = tmp_path / "out.mkv"
    plan_job(Order(video, target, 2, EXACT), model())
    survey = job_folder(target) / "survey.json"
    survey.write_text(survey.read_text().replace('"frames": ', '"frames": 1'))
    with pytest.raises(OutputError, match="holds no plan"):
        make_range(Order(video, target, 2, EXACT), model(), range(1))


@pytest.mark.parametrize("words", ["", "a", "3-", "-3", "4-2", "1-2-3", "1,2"])
def test_words_that_name_no_segments_are_refused(words):
    with pytest.raises(ValueError, match="0-14 or 7"):
        parse_segments(words)


@pytest.mark.slow
def test_two_plain_processes_and_assemble_give_the_packets_of_one(video, tmp_path):
    words = [str(video), "--scale", "2", "--color-fix", "adain", "--codec", "x264"]

    def start(*more):
        command = [sys.executable, "-m", "cli", *more]
        return subprocess.Popen(command, cwd=ROOT, env={**os.environ, "PYTHONPATH": str(ROOT)})

    joined, whole = tmp_path / "joined.mp4", tmp_path / "whole.mp4"
    assert start("plan", *words, "-o", str(joined)).wait() == 0
    halves = [start("upscale", *words, "-o", str(joined), "--segments", part) for part in ("0-1", "2-3")]
    assert [half.wait() for half in halves] == [0, 0]
    assert start("assemble", str(joined)).wait() == 0
    assert start("upscale", *words, "-o", str(whole)).wait() == 0
    assert everything(joined) == everything(whole)
