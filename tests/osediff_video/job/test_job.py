"""Interrupted at any moment, the same command gives the same result."""

import hashlib
import json
import os
import random
import shutil
import signal
import subprocess
import sys
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest

from image_core.errors import MediaError, OutputError
from osediff_video.job.folder import Job, job_folder
from osediff_video.job.manifest import Manifest
from osediff_video.media.probe import probe
from osediff_video.options.encoding import Encoding
from tests.support.media_files import FAST, copy, packets, read, read_times, write_video
from tests.support.rich_video import write_rich

pytestmark = pytest.mark.integration

SLOW = pytest.mark.slow
ROOT = Path(__file__).parents[3]
NURSERY = """
import os, signal, sys, time, traceback
from pathlib import Path
from tests.support.plain_resize import PlainResize
from osediff_video.options.encoding import Encoding
from tests.support.jobs import upscale_video

class Slow(PlainResize):
    def forward(self, batch):
        time.sleep(0.01)
        return super().forward(batch)

for line in sys.stdin:
    source, target, kill_after_s = line.rstrip().split("|")
    child = os.fork()
    if not child:
        code = 1
        try:
            upscale_video(Path(source), Path(target), Slow(2.0), Encoding(preset="ultrafast", options={"bf": "2"}))
            code = 0
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(code)
    if kill_after_s:
        time.sleep(float(kill_after_s))
        os.kill(child, signal.SIGKILL)  # nobody else waits for it: the number is still its own
    print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)
"""
UNEVEN = [0]
"""Times of 60 images, so few a second that a segment is as short as can be: 24 of them."""
for step in np.random.default_rng(0).integers(1, 9000, 59):
    UNEVEN.append(UNEVEN[-1] + int(step))


def content(path):
    """Hash of every decoded frame with its time, and of every copied packet."""
    digest = hashlib.sha256()
    for frame in read(path):
        digest.update(str(frame.pts).encode() + frame.image.tobytes())
    for _, data in packets(path, "audio"):
        digest.update(data)
    return digest.hexdigest()


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    return write_video(
        tmp_path_factory.mktemp("job") / "video.mp4", UNEVEN, sound_from=Fraction(0), options={"bf": "3"}
    )


class Nursery:
    """A process that has imported everything and gives birth to one that copies slowly, which may be killed."""

    def __init__(self):
        self.process = subprocess.Popen(
            [sys.executable, "-c", NURSERY],
            env={**os.environ, "PYTHONPATH": str(ROOT)},
            cwd=ROOT,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def copy(self, source, target, kill_after_s=None):
        """Returns the exit code: 0 when it was done before the kill."""
        print(f"{source}|{target}|{kill_after_s or ''}", file=self.process.stdin, flush=True)
        return int(self.process.stdout.readline())


@pytest.fixture(scope="module")
def nursery():
    nursery = Nursery()
    yield nursery
    nursery.process.communicate(timeout=30)


@pytest.mark.parametrize(
    ("suffix", "times"), [(".mp4", 4), *(pytest.param(suffix, 10, marks=SLOW) for suffix in (".mp4", ".mkv"))]
)
def test_killed_many_times_the_result_is_the_same(video, tmp_path, suffix, times, nursery):
    uninterrupted, killed = tmp_path / f"whole{suffix}", tmp_path / f"killed{suffix}"
    assert nursery.copy(video, uninterrupted) == 0
    draw, kills = random.Random(suffix), 0
    while kills < times:
        kills += nursery.copy(video, killed, draw.uniform(0, 0.8)) == -signal.SIGKILL
        if killed.exists():  # only ever whole
            assert content(killed) == content(uninterrupted)
            killed.unlink()
    assert nursery.copy(video, killed) == 0
    assert content(killed) == content(uninterrupted)
    assert sorted(path.name for path in tmp_path.iterdir()) == [f"killed{suffix}", f"whole{suffix}"]


class StopAt(BaseException):
    pass


def stopped_copy(source, target, frames, encoding=FAST, **options):
    """Copy and stop after so many frames, as Ctrl-C would."""
    from osediff_video.options.video import VideoOptions
    from tests.support.jobs import upscale_video
    from tests.support.plain_resize import PlainResize

    def progress(state):
        if state.frames >= frames:
            raise StopAt

    with pytest.raises(StopAt):
        upscale_video(
            source, target, PlainResize(), encoding, VideoOptions(**{"temporal": "off", **options}), progress=progress
        )


@pytest.fixture(scope="module")
def stopped_job(video, tmp_path_factory):
    """The folder of a job that was stopped in its second segment."""
    target = tmp_path_factory.mktemp("stopped") / "out.mp4"
    stopped_copy(video, target, 36)
    assert not target.exists()
    return job_folder(target)


@pytest.mark.slow
def test_what_is_finished_is_not_done_again(video, stopped_job, tmp_path):
    target = tmp_path / "out.mp4"
    stopped_job.copy(job_folder(target))
    assert list(job_folder(target).glob("*.mkv"))
    result = copy(video, target)
    assert result.resumed == 24 and result.frames == 60 and result.verification.ok and not job_folder(target).exists()


@pytest.mark.slow
def test_frames_that_one_container_could_not_take_serve_another(video, tmp_path, monkeypatch):
    def fails(*_):
        raise OutputError("joining the segments failed")

    with monkeypatch.context() as patch:
        patch.setattr("osediff_video.job.finalize.assemble", fails)
        with pytest.raises(OutputError, match="joining"):
            copy(video, tmp_path / "out.mp4")
    with pytest.raises(OutputError, match="joining"), monkeypatch.context() as patch:
        patch.setattr("osediff_video.job.finalize.assemble", fails)
        copy(video, tmp_path / "out.mov", scale=2)  # other frames: what is there already stays
    assert job_folder(tmp_path / "out.mp4").is_dir()
    result = copy(video, tmp_path / "out.mkv")
    assert result.resumed == result.frames and result.verification.ok
    assert not job_folder(tmp_path / "out.mp4").exists()


@pytest.mark.slow
def test_changed_settings_and_changed_input_are_noticed(video, tmp_path):
    source, target = tmp_path / "video.mp4", tmp_path / "out.mp4"
    source.write_bytes(video.read_bytes())
    stopped_copy(source, target, 36)
    with pytest.raises(OutputError, match=r"options|crf"):
        copy(source, target, Encoding(preset="veryfast", crf=30))
    with pytest.raises(OutputError, match="scale"):
        copy(source, target, scale=2)
    os.utime(source, (1, 1))
    stopped_copy(source, target, 40)  # the same content under another date is the same video
    middle = bytearray(source.read_bytes())
    middle[len(middle) // 2] ^= 1
    source.write_bytes(middle)
    os.utime(source, (1, 1))
    with pytest.raises(OutputError, match=r"the input file changed.*--restart"):  # another file may be a mistake
        copy(Path(shutil.copy(source, tmp_path / "other.mp4")), target)
    assert copy(source, target).resumed == 0


def test_a_second_run_on_the_same_result_is_refused(video, tmp_path):
    with Job(tmp_path / "out.mp4", [video], Manifest({}, {})), pytest.raises(OutputError, match="another run"):
        copy(video, tmp_path / "out.mp4")


def test_a_broken_manifest_or_a_lost_segment_is_no_catastrophe(video, stopped_job, tmp_path):
    target = tmp_path / "out.mp4"
    stopped_copy(video, target, 54)
    folder = job_folder(target)
    (folder / "00001.mkv").unlink()
    assert copy(video, target).resumed == 24
    target.unlink()
    stopped_job.copy(folder)
    (folder / "manifest.json").write_text("{")
    with pytest.raises(OutputError, match="--restart"):
        copy(video, target)
    assert copy(video, target, restart=True).verification.ok


@pytest.mark.slow
def test_segments_with_b_frames_and_uneven_times_join_exactly(video, tmp_path):
    for codec in ("libx264", "libx265"):
        target = tmp_path / f"{codec}.mp4"
        check = copy(video, target, Encoding(codec, preset="ultrafast", options={"bf": "3"})).verification
        assert check.ok and check.largest_error_s == 0
        with av.open(str(target)) as container:
            decoding = [p.dts for p in container.demux(video=0) if p.size]
        assert decoding == sorted(set(decoding))


def test_a_full_disk_is_said_and_the_work_is_kept(video, tmp_path):
    small = tmp_path / "small"
    small.mkdir()
    if os.geteuid() != 0 or subprocess.run(["mount", "-t", "tmpfs", "-o", "size=76k", "none", small]).returncode:
        pytest.skip("a small file system cannot be mounted here")
    try:
        with pytest.raises(OutputError, match=r"No space|room"):
            copy(video, small / "out.mkv", Encoding("ffv1"))
        assert not (small / "out.mkv").exists()
    finally:
        subprocess.run(["umount", small], check=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("is_full", "words"), [(True, ("failed", "again")), (False, ("too large", "out.mkv.osediff", "another disk"))]
)
def test_a_disk_that_takes_no_more_is_said_and_the_work_is_kept(video, tmp_path, is_full, words):
    """A file-size limit also stands for the full disk: the same failed write, if its number is not recognised."""
    target = tmp_path / "out.mkv"
    code = f"""
import errno, resource, sys
from pathlib import Path
from image_core.errors import OutputError
from osediff_video.options.encoding import Encoding
from tests.support.plain_resize import PlainResize
from tests.support.jobs import upscale_video
if {is_full}:
    errno.EFBIG = -1
resource.setrlimit(resource.RLIMIT_FSIZE, (40_000, 40_000))
try:
    upscale_video(Path(sys.argv[1]), Path(sys.argv[2]), PlainResize(), Encoding("ffv1"))
except OutputError as error:
    print(error)
"""
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-c", code, str(video), str(target)]
    output = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True).stdout
    assert all(word in output for word in words) and not target.exists()
    assert copy(video, target, Encoding("ffv1"), temporal="pixel").verification.ok


@pytest.mark.slow
def test_an_input_that_vanishes_is_said(video, tmp_path):
    source, target = tmp_path / "video.mp4", tmp_path / "out.mp4"
    source.write_bytes(video.read_bytes())
    stopped_copy(source, target, 36)
    source.unlink()
    with pytest.raises(MediaError, match="no such file"):
        copy(source, target)
    assert list(job_folder(target).glob("*.mkv"))


def test_the_manifest_says_what_it_is_of(video, stopped_job):
    values = json.loads((stopped_job / "manifest.json").read_text())
    assert values["source"]["sha256"] == hashlib.sha256(video.read_bytes()).hexdigest()
    assert values["settings"]["scale"] == 1 and values["settings"]["model"] == "plain resize"


@pytest.mark.slow
def test_a_stopped_rich_video_still_gets_everything(tmp_path):
    source, target = write_rich(tmp_path / "rich.mkv", frames=150), tmp_path / "out.mkv"
    stopped_copy(source, target, 120)
    result = copy(source, target)
    assert result.resumed and len(probe(target).path.name) and result.verification.ok
    with av.open(str(target)) as container:
        assert len(container.streams) == 7 and len(container.chapters()) == 3
    assert len(read_times(target)) == 150


@pytest.mark.slow
@pytest.mark.parametrize(("begun", "resumed"), [(1, "1"), ("1", 1)])
def test_a_whole_number_of_seconds_resumes_however_it_is_given(video, tmp_path, begun, resumed):
    target = tmp_path / "out.mp4"
    stopped_copy(video, target, 30, start_s=begun)
    with pytest.raises(OutputError, match="start_s was 1, is 2"):
        copy(video, target, start_s=2)
    assert copy(video, target, start_s=resumed).resumed > 0
