"""Several processes share the segments of a job: the same bits, and no lost work."""

import os
import subprocess
import sys
import time
from functools import partial

import numpy as np
import psutil
import pytest

import osediff_video
from image_core.device.cgroups import read_cpu_quota
from image_core.device.processor import default_threads
from osediff_video import Encoding, VideoOptions, load_upscaler, probe, unfinished_frames
from osediff_video.chain import build_pipeline
from osediff_video.files.suffixes import job_folder
from osediff_video.run.look_ahead import survey_segments
from osediff_video.run.processes import layout, pool
from tests.cli.test_cli import run
from tests.osediff_video.stages.test_interpolation import clip
from tests.support.media_files import packets
from tests.support.motion import pan
from tests.support.train_recipes import ENVIRONMENT

integration = pytest.mark.integration
upscale = partial(osediff_video.upscale, encoding=Encoding("ffv1"))  # x264 is not deterministic on tiny frames
FRAMES = 130


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """Six segments, with a cut and rising noise."""
    rng = np.random.default_rng(0)
    images = [rng.normal(pan(n, (32, 48), n // 70), 12 * (n > 40)).clip(0, 255).astype(np.uint8) for n in range(FRAMES)]
    return clip(tmp_path_factory.mktemp("processes") / "in.mkv", images, 6, options={"crf": "16", "g": "10"})


@pytest.fixture(scope="module")
def resized(source):
    """The result of one process without a model."""
    return upscale(source, model="none")


def share(monkeypatch):
    monkeypatch.setattr(pool, "count_processes", lambda *_: 2)


def list_workers(parent=None):
    alive = [one for one in psutil.Process(parent).children() if one.status() != psutil.STATUS_ZOMBIE]
    return [one for one in alive if pool.PROGRAM in one.cmdline()]


@pytest.mark.parametrize(
    ("segments", "cores", "most", "count"),
    [(1, 16, 99, 1), (0, 8, 8, 1), (3, 2, 9, 1), (4, 2, 9, 2), (896, 16, 99, 16), (900, 128, 5, 5),
     (900, 8, 0, 1), (5, 128, 99, 5), (900, 16, 99, 16)],
)  # fmt: skip
def test_the_number_of_processes(segments, cores, most, count):
    assert layout.Costs(layout.SERIAL).choose_count(segments, cores, most) == count


@pytest.mark.parametrize(
    ("group", "files", "quota"),
    [("0::/", {"cpu.max": "250000 100000"}, 3), ("0::/", {"cpu.max": "max 100000"}, None),
     ("4:cpu,cpuacct:/x", {"cpu/cpu.cfs_quota_us": "50000", "cpu/cpu.cfs_period_us": "100000"}, 1),
     ("4:cpu,cpuacct:/x", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, None)],
)  # fmt: skip
def test_the_quota_of_a_container_counts(group, files, quota, tmp_path):
    for name, text in [("proc/self/cgroup", group), *((f"sys/fs/cgroup/{name}", text) for name, text in files.items())]:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert read_cpu_quota(tmp_path) == quota


@integration
def test_memory_and_the_user_limit_the_processes(source, monkeypatch):
    job = probe(source), load_upscaler("none")
    monkeypatch.setattr("image_core.device.processor.cores", lambda: 128)
    monkeypatch.setattr(os, "environ", dict(os.environ, OMP_NUM_THREADS=""))
    monkeypatch.setattr(layout, "free_ram", lambda: 2e9)
    assert [layout.count_processes(*job, segments) for segments in (6, 9000)] == [1, 5]
    run("probe", source, "--threads", 3)
    assert default_threads() == layout.count_processes(*job, 9000) == 3


@pytest.mark.slow
@integration
@pytest.mark.parametrize(
    ("scale", "video"),
    [
        (2, VideoOptions()),
        pytest.param(4, VideoOptions(), marks=pytest.mark.slow),
        pytest.param(2, VideoOptions(start_s=1, stabilize=True, interpolate="8"), marks=pytest.mark.slow),
    ],
)
def test_the_bits_are_those_of_one_process(scale, video, source, tmp_path, monkeypatch):
    whole, said, states = upscale(source, tmp_path / "whole.mkv", scale=scale, video=video), [], []
    share(monkeypatch)
    result = upscale(source, tmp_path / "out.mkv", scale=scale, video=video, report=said.append, progress=states.append)
    assert [line for line in said if " process" in line] == ["2 processes share the segments"]
    assert result.verification.ok and packets(result.target, "video") == packets(whole.target, "video")
    assert [state.frames for state in states] == list(range(1, whole.frames + 1)) and not list_workers()


@pytest.mark.slow
@integration
def test_a_segment_is_ready_before_the_whole_video_is_read(source):
    pipeline = build_pipeline(probe(source, scale=2), load_upscaler("lite-x2"))
    cuts = []
    runs = survey_segments(pipeline, on_cut=cuts.append)
    first = next(runs)
    assert set(range(24 + pipeline.lookahead_frames)) <= first.marks.keys() and 70 not in cuts
    assert [run.first for run in runs] == [1, 2, 3, 4, 5] and 70 in cuts


ON_GPU = """
import sys
MOCK = "from tests.support import pretended; pretended.install('cuda'); "
exec(MOCK)
from osediff_video import Encoding, VideoOptions, upscale
from osediff_video.run.processes import pool
pool.PROGRAM = pool.PROGRAM.replace("from osediff", MOCK + "from osediff")
for count in (1, 2):
    pool.count_processes = lambda *_: count
    options = {"device": "cuda", "precision": "fp32", "encoding": Encoding("ffv1"), "report": print}
    upscale(sys.argv[1], f"{sys.argv[1]}.{count}.mkv", video=VideoOptions(end_s=8), **options)  # two segments
"""


@pytest.mark.slow
def test_processes_share_a_gpu_with_the_same_bits(source):
    said = subprocess.check_output([sys.executable, "-c", ON_GPU, source], env=ENVIRONMENT, text=True)
    assert "2 processes share" in said and "worker stopped" not in said
    assert packets(f"{source}.1.mkv", "video") == packets(f"{source}.2.mkv", "video")


@pytest.mark.parametrize(("free", "count"), [(0.5e9, 1), (2e9, 2), (24e9, 3)])
def test_the_memory_of_a_gpu_limits_the_processes(free, count, source, monkeypatch):
    model = load_upscaler("lite-x2")
    model.planner.is_on_gpu = True
    for name, value in {"free_ram": 64e9, "free_bytes": free, "default_threads": 16}.items():
        monkeypatch.setattr(layout, name, lambda *_, value=value: value)
    assert layout.count_processes(probe(source), model, 90000) == count
    assert count == 1 or count * (layout.divide_memory(model, count) + layout.CONTEXT_BYTES) <= free


def test_an_estimate_counts_the_processes_of_a_long_job(source, monkeypatch):
    monkeypatch.setattr(layout, "default_threads", lambda: 8)
    monkeypatch.setattr(layout, "free_ram", lambda: 64e9)
    short, long = (layout.estimate_speedup(probe(source), load_upscaler("lite-x2"), one) for one in (20, 10**6))
    assert short == 1 and 2 < long < 8


@integration
def test_the_job_survives_a_killed_worker(source, resized, tmp_path, monkeypatch):
    said, victims = [], []

    def kill(state):
        if state.kept and not victims:
            victims.append(list_workers()[0].kill())

    share(monkeypatch)
    result = upscale(source, tmp_path / "out.mkv", model="none", progress=kill, report=said.append)
    assert "one process" in said[-1] and packets(result.target, "video") == packets(resized.target, "video")


@integration
def test_a_slow_disk_loses_no_segment(source, resized, tmp_path, monkeypatch):
    said = []
    sync = os.fsync
    slow = "import os, time; sync = os.fsync; os.fsync = lambda file: time.sleep(0.25) or sync(file); "
    share(monkeypatch)
    monkeypatch.setattr(pool, "PROGRAM", slow + pool.PROGRAM)
    monkeypatch.setattr(os, "fsync", lambda file: time.sleep(0.1) or sync(file))
    result = upscale(source, tmp_path / "out.mkv", model="none", report=said.append)
    assert "worker stopped" not in str(said) and packets(result.target, "video") == packets(resized.target, "video")


@pytest.mark.slow
@integration
def test_an_interrupt_ends_the_workers(source, tmp_path, monkeypatch):
    def interrupt(state):
        if state.kept:
            raise KeyboardInterrupt

    share(monkeypatch)
    with pytest.raises(KeyboardInterrupt):
        upscale(source, tmp_path / "out.mkv", model="none", progress=interrupt)
    assert unfinished_frames(tmp_path / "out.mkv") >= 24 and not list_workers()


PAUSING = """
import sys, time
from osediff_video import Encoding, VideoOptions, upscale
from osediff_video.run.processes import pool
pool.count_processes = lambda *_: 2
pause = lambda state: state.kept >= 72 and (print(flush=True), time.sleep(99))
upscale(*sys.argv[1:], scale=2, encoding=Encoding("ffv1"), progress=pause)
"""


@pytest.mark.slow
@integration
@pytest.mark.parametrize("is_shared", [False, True])
def test_a_paused_and_killed_job_keeps_segments_after_a_gap(is_shared, source, tmp_path, monkeypatch):
    target = tmp_path / "out.mkv"
    with subprocess.Popen([sys.executable, "-c", PAUSING, source, target], stdout=subprocess.PIPE) as parent:
        parent.stdout.readline()
        whole = upscale(source, tmp_path / "whole.mkv", scale=2)  # meanwhile the workers could run ahead
        workers = list_workers(parent.pid)
        parent.kill()
    deadline = time.monotonic() + 20
    while any(one.status() != psutil.STATUS_ZOMBIE for one in psutil.wait_procs(workers, 0.1)[1]):
        assert time.monotonic() < deadline
    assert len(workers) == 2 and 72 <= unfinished_frames(target) < FRAMES
    (job_folder(target) / "00001.json").unlink(missing_ok=True)
    kept = unfinished_frames(target)
    if is_shared:
        share(monkeypatch)
    assert upscale(source, target, scale=2).resumed == kept >= 48
    assert packets(target, "video") == packets(whole.target, "video")
