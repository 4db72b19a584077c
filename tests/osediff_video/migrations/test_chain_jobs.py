"""A job that a release began keeps its segments, size and frame times, and goes on with a note."""

import shutil
from pathlib import Path

import av
import numpy as np
import pytest
from click.testing import CliRunner

from cli.main import cli
from image_core.storage.sealed import read_sealed
from tests.releases import write_extension_jobs as extensions
from tests.releases.write_chain_jobs import FINISHED, FRAMES, JOBS, PREFILTER, SOURCE, SPLIT_JOBS, run, write_prefilter

pytestmark = pytest.mark.integration

RELEASES = Path(__file__).parents[2] / "releases"
WITH_EXTENSIONS = ("0.6.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0", "0.11.0", "0.12.0", "0.13.0", "0.14.0")
SAME_CHAIN = ("0.9.0", "0.10.0", "0.11.0", "0.12.0", "0.13.0", "0.14.0")
"""They computed as this version does, so there is nothing to note."""


@pytest.fixture(params=["0.5.0", *WITH_EXTENSIONS])
def release(request, tmp_path, monkeypatch):
    """Work on a copy of the jobs, on the instruction set that they were begun with."""
    monkeypatch.chdir(shutil.copytree(RELEASES / request.param, tmp_path / "jobs"))
    write_prefilter(Path(PREFILTER))
    processors = (read_sealed(path)["computation"].get("processor") for path in Path().glob("*/manifest.json"))
    processor = next(filter(None, processors))
    monkeypatch.setattr("torch.backends.cpu.get_cpu_capability", lambda: processor)
    return request.param


def decode(path):
    with av.open(str(path)) as container:
        frames = list(container.decode(video=0))
    return np.array([frame.to_ndarray() for frame in frames]), [frame.time for frame in frames]


def check_result(release, name):
    (frames, times), kept = decode(f"{name}.mp4"), decode(RELEASES / release / f"{name}.mp4.osediff" / "00000.mkv")[0]
    assert (len(kept), len(frames)) == (FINISHED, FRAMES) and np.array_equal(frames[:FINISHED], kept)
    assert times == pytest.approx(decode(SOURCE)[1], abs=1e-3)
    assert abs(frames[FINISHED].mean() - kept[-1].mean()) < 3  # the prefilter adds 20
    assert not Path(f"{name}.mp4.osediff").exists()


@pytest.mark.ci_cases(
    "0.5.0-restored-restored",
    "0.5.0-prefiltered_cascade-prefiltered_cascade",
    "0.5.0-split-restored",
    "0.5.0-split_cascade-cascade",
    "0.13.0-cascade-cascade",
)
@pytest.mark.parametrize(("name", "job"), [*zip(JOBS, JOBS, strict=True), *SPLIT_JOBS.items()])
def test_the_same_command_resumes_a_job(release, name, job):
    outcome = run("upscale", name, *JOBS[job], "--json")
    assert outcome.exit_code == 0 and f'"resumed": {FINISHED}' in outcome.stdout, outcome.output
    assert release in SAME_CHAIN or f"note: osediff-video {release}" in outcome.output
    assert run("upscale", name, *JOBS[job]).exit_code == 0  # it counts as finished
    check_result(release, name)


@pytest.mark.ci_cases("0.5.0-split-restored-False")
@pytest.mark.parametrize("is_planned_again", [False, True])
@pytest.mark.parametrize(("name", "job"), SPLIT_JOBS.items())
def test_a_split_job_goes_on_by_segments(release, name, job, is_planned_again, monkeypatch):
    monkeypatch.setattr("image_core.kernel.binding.VERSION", 1000)
    monkeypatch.setattr("osediff_video.job.folder.version", lambda _: release)  # as in an updated checkout
    outcomes = [run("plan", name, *JOBS[job])] if is_planned_again else []
    outcomes.append(run("upscale", name, *JOBS[job], "--segments", "1-1"))
    outcomes.append(CliRunner().invoke(cli, ["assemble", f"{name}.mp4"]))
    assert not [outcome.output for outcome in outcomes if outcome.exit_code]
    assert f"note: osediff-video {release}" in outcomes[-2].output
    check_result(release, name)


@pytest.mark.ci_cases("own_upscaler-0.13.0", "own_generator-0.14.0")
@pytest.mark.parametrize("release", WITH_EXTENSIONS, indirect=True)
@pytest.mark.parametrize("name", extensions.JOBS)
def test_a_job_with_a_users_stage_or_model_goes_on(release, name):
    assert extensions.run(name).resumed == FINISHED
    check_result(release, name)


@pytest.mark.usefixtures("release")
@pytest.mark.parametrize("options", [JOBS["restored"], JOBS["prefiltered_cascade"]], ids=["no prefilter", "x4"])
def test_another_chain_does_not_continue_a_job(options):
    outcome = run("upscale", "prefiltered", *options)
    assert outcome.exit_code == 1 and "--restart" in outcome.output
    assert Path("prefiltered.mp4.osediff", "00000.mkv").is_file()
