"""Jobs on disks and shares as they are: reads fail, owners are mapped, locks are missing, file managers visit."""

import errno
import fcntl
import gc
import io
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from fractions import Fraction
from itertools import islice
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest
from PIL import Image

from image_core.errors import ImageError, MediaError, OutputError, ReadError
from image_core.storage import reading
from image_core.storage.files import write_whole
from image_core.storage.reading import InputFile, open_input
from osediff_video.job.folder import Job, job_folder, unfinished_frames
from osediff_video.job.manifest import Manifest
from osediff_video.media.container import LOCAL, open_container, readable_packets
from osediff_video.options.encoding import Encoding
from tests.osediff_video.job.test_job import stopped_copy
from tests.support.media_files import copy, packets, read, sample_image, write_video

LOSSLESS = Encoding("ffv1")
ROOT = Path(__file__).parents[3]
LITTER = [".DS_Store", "._00000.mkv", "._manifest.json", "Thumbs.db", "desktop.ini", ".nfs00001234", "@eaDir/a/b.jpg"]


@pytest.fixture(autouse=True)
def _no_waiting(monkeypatch):
    monkeypatch.setattr(reading, "RETRY_DELAYS_S", (0, 0))


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    noise = np.random.default_rng(0)
    images = [noise.integers(0, 255, (48, 64, 3), np.uint8) for _ in range(60)]
    clock = {"time_base": Fraction(1, 6), "rate": Fraction(6), "last_duration": 1}
    path = tmp_path_factory.mktemp("disks") / "in.mkv"
    return write_video(path, list(range(60)), codec="ffv1", images=images, sound_from=Fraction(0), **clock)


@pytest.fixture
def frames(tmp_path):
    (tmp_path / "in").mkdir()
    for number in range(60):
        Image.fromarray(sample_image(number)).save(tmp_path / "in" / f"{number:02}.png")
    return tmp_path / "in"


def fail_reads(monkeypatch, error, after, times=1 << 30):
    """Raise an error at so many reads past a position."""
    read_at, left = InputFile.read_at, [times]

    def failing(file, position, buffer):
        if position > after and left[0]:
            left[0] -= 1
            raise error
        return read_at(file, position, buffer)

    monkeypatch.setattr(InputFile, "read_at", failing)


def read_packets(path, into):
    with open_container(path) as container:
        into.extend(bytes(packet) for packet in readable_packets(container, list(container.streams)))
    return into


def test_a_file_is_reopened_where_its_descriptor_has_died(tmp_path):
    (tmp_path / "file").write_bytes(data := os.urandom(3 * io.DEFAULT_BUFFER_SIZE))
    with open_input(tmp_path / "file") as file, io.FileIO(os.devnull, "w") as unreadable:
        start = file.read(100)
        position = file.raw.tell()
        os.dup2(unreadable.fileno(), file.fileno())
        file.raw.tell = lambda: position  # a dead descriptor of a disk keeps its position
        start += file.read(position)
    assert data.startswith(start) and len(start) > position


def test_a_passing_read_error_changes_no_packet(video, monkeypatch):
    whole = read_packets(video, [])
    fail_reads(monkeypatch, OSError(errno.EIO, "Input/output error"), 150_000, times=2)
    assert read_packets(video, []) == whole


@pytest.mark.parametrize("error", [OSError(errno.EIO, "Input/output error"), KeyboardInterrupt()], ids=repr)
def test_no_packet_follows_a_lasting_read_error_or_an_interrupt(video, monkeypatch, capfd, error):
    whole, got = read_packets(video, []), []
    fail_reads(monkeypatch, error, 150_000)
    with pytest.raises(ReadError if isinstance(error, OSError) else KeyboardInterrupt):
        read_packets(video, got)
    assert got and got == whole[: len(got)] and b"" not in got
    assert not capfd.readouterr().err


@pytest.mark.skipif(not hasattr(signal, "setitimer"), reason="needs timers")
def test_an_interrupt_is_never_lost_in_a_read(video):
    """It may arrive at any instruction, also while FFmpeg calls back.

    PyAV itself can drop one at the end of a file and when a reader is collected, so neither happens here.
    """
    gc.collect()
    gc.disable()
    before = signal.signal(signal.SIGALRM, signal.default_int_handler)
    readers = []
    try:
        for delay_s in np.random.default_rng(0).uniform(1e-5, 2e-3, 40):
            with pytest.raises(KeyboardInterrupt), open_container(video) as container:
                signal.setitimer(signal.ITIMER_REAL, delay_s)
                for _ in range(1000):
                    container.seek(0)
                    readers.append(readable_packets(container, [container.streams.video[0]]))
                    list(islice(readers[-1], 50))
    finally:
        signal.signal(signal.SIGALRM, before)
        gc.enable()


@pytest.mark.parametrize("error", [OSError(errno.EIO, "Input/output error"), KeyboardInterrupt()], ids=repr)
def test_a_failed_or_interrupted_seek_is_no_damage(video, monkeypatch, capfd, error):
    monkeypatch.setattr(InputFile, "seek", Mock(side_effect=error))
    with pytest.raises(ReadError if isinstance(error, OSError) else KeyboardInterrupt):
        read_packets(video, [])
    assert not capfd.readouterr().err


def test_an_offset_that_cannot_be_read_is_the_end_of_the_file():
    """Where a file system lets any seek pass, as tmpfs does, the read fails instead."""
    if not Path("/dev/shm").is_dir():
        pytest.skip("needs tmpfs")
    with tempfile.NamedTemporaryFile(dir="/dev/shm") as empty, InputFile(Path(empty.name)) as file:
        file.seek(2**63 - 1)
        assert file.read(100) == b""


def test_a_playlist_may_name_only_files(tmp_path, monkeypatch):
    write_video(tmp_path / "part.ts", list(range(0, 512 * 25, 512)))
    playlist = tmp_path / "in.m3u8"
    playlist.write_text("#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\npart.ts\n#EXT-X-ENDLIST\n")
    assert len(read(playlist)) == 25
    assert LOCAL["protocol_whitelist"] == "file,crypto,data"
    monkeypatch.setitem(LOCAL, "protocol_whitelist", "data")  # shows that FFmpeg obeys the list
    with pytest.raises(MediaError):
        read(playlist)


@pytest.mark.integration
def test_a_lasting_read_error_keeps_the_finished_segments(video, tmp_path, monkeypatch):
    target = tmp_path / "out.mkv"
    stopped_copy(video, target, 30, LOSSLESS, deinterlace="off")
    with monkeypatch.context() as patch, pytest.raises(ReadError, match=r"in\.mkv: reading failed"):
        fail_reads(patch, OSError(errno.EIO, "Input/output error"), video.stat().st_size * 0.7)
        copy(video, target, LOSSLESS, deinterlace="off")
    assert unfinished_frames(target) == 24
    fail_reads(monkeypatch, OSError(errno.EIO, "Input/output error"), 0, times=1)
    result = copy(video, target, LOSSLESS, deinterlace="off")
    assert result.frames == 60 and result.verification.ok and any("check the disk" in note for note in result.notes)


@pytest.mark.integration
def test_a_frame_that_is_out_of_reach_is_no_damage(frames, tmp_path, monkeypatch):
    read_bytes = Path.read_bytes

    def failing(path):
        if path.name == "40.png":
            raise FileNotFoundError(errno.ENOENT, "No such file or directory")
        return read_bytes(path)

    monkeypatch.setattr(Path, "read_bytes", failing)
    with pytest.raises(ReadError, match=r"40\.png"):
        copy(frames, tmp_path / "out.mkv", LOSSLESS, allow_damaged=True)


@pytest.mark.integration
def test_a_job_resumes_once_its_damaged_frame_is_replaced(frames, tmp_path):
    options = {"encoding": LOSSLESS, "fps": Fraction(6)}
    copy(frames, tmp_path / "whole.mkv", **options)
    good = (frames / "40.png").read_bytes()
    (frames / "40.png").write_bytes(good[:60] + bytes(len(good) - 72) + good[-12:])
    for name in ("out.mkv", "other.mkv"):
        with pytest.raises(ImageError, match=r"40\.png.*replace the frame"):
            copy(frames, tmp_path / name, **options)
    (frames / "40.png").write_bytes(good)
    assert copy(frames, tmp_path / "out.mkv", **options).resumed == 24
    assert packets(tmp_path / "out.mkv", "video") == packets(tmp_path / "whole.mkv", "video")
    (frames / "03.png").write_bytes(good)
    with pytest.raises(OutputError, match="the input file changed"):
        copy(frames, tmp_path / "other.mkv", **options)


def refuse(number):
    def call(*_, **__):
        raise OSError(number, os.strerror(number))

    return call


@pytest.mark.integration
def test_a_job_resumes_on_a_share_without_owners_links_permissions_or_locks(video, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 4321)
    for name in ("link", "symlink", "chmod", "fchmod"):
        monkeypatch.setattr(os, name, refuse(errno.EPERM))
    monkeypatch.setattr(os, "fsync", refuse(errno.EINVAL))
    monkeypatch.setattr(fcntl, "flock", refuse(errno.ENOLCK))
    target = tmp_path / "out.mkv"
    stopped_copy(video, target, 30, LOSSLESS)
    write_whole(job_folder(target) / "manifest.json", (job_folder(target) / "manifest.json").read_text())
    for name in LITTER:
        (job_folder(target) / name).parent.mkdir(parents=True, exist_ok=True)
        (job_folder(target) / name).write_text("left here")
    result = copy(video, target, LOSSLESS)
    assert result.resumed == 24 and result.verification.ok and list(tmp_path.iterdir()) == [target]


@pytest.mark.skipif(sys.platform != "linux", reason="finds the path of a descriptor in /proc")
@pytest.mark.parametrize("number", [errno.ENOLCK, errno.ENOSYS, errno.EOPNOTSUPP], ids=errno.errorcode.get)
def test_without_locks_on_the_share_two_runs_still_exclude_each_other(tmp_path, monkeypatch, number):
    (local := tmp_path / "local").mkdir()
    (share := tmp_path / "share").mkdir()
    flock = fcntl.flock

    def only_local(file, operation):
        path = Path(f"/proc/self/fd/{file if isinstance(file, int) else file.fileno()}").readlink()
        return refuse(number)() if path.is_relative_to(share) else flock(file, operation)

    monkeypatch.setattr("tempfile.tempdir", str(local))
    monkeypatch.setattr(fcntl, "flock", only_local)
    for _ in range(2):
        with Job(share / "out.mkv", (), Manifest({}, {})), pytest.raises(OutputError, match="another run"):
            Job(share / "out.mkv", (), Manifest({}, {})).__enter__()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can make a folder for another user")
def test_a_folder_of_another_user_is_refused(tmp_path):
    job_folder(tmp_path / "out.mkv").mkdir()
    os.chown(job_folder(tmp_path / "out.mkv"), 4321, -1)
    with pytest.raises(OutputError, match="another user"):
        Job(tmp_path / "out.mkv", (), Manifest({}, {}), restart=True).__enter__()


def sweep(folder, *options):
    if sys.platform != "linux" or not shutil.which("cc"):
        pytest.skip("needs Linux and a C compiler")
    command = [sys.executable, "-m", "tests.support.io_faults", folder, *options]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    print(done.stdout)  # noqa: T201 - .ci/release shows the counts
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.count("calls of") >= 4


@pytest.mark.integration
def test_a_sample_of_io_faults_loses_nothing(tmp_path):
    sweep(tmp_path, "--sample", "1")


@pytest.mark.slow
@pytest.mark.parametrize("source", ["mkv", "mp4", "ts", "avi", "frames"])
def test_no_io_fault_loses_anything(tmp_path, source):
    sweep(tmp_path, "--sources", source, "--sample", "10")
