"""Jobs of several stages and split jobs that a release began finish with the picture that it would have made."""

import shutil
from pathlib import Path

import av
import numpy as np
import pytest
from click.testing import CliRunner

from cli.main import cli
from image_core.storage.sealed import read_sealed
from tests.releases.write_chain_jobs import FINISHED, FRAMES, JOBS, PREFILTER, SPLIT_JOBS, run, write_prefilter
from tests.support.bounds import check_bound

RELEASE = Path(__file__).parents[1] / "releases" / "0.5.0"
MIN_PSNR_DB = 42
"""Other rounding, which the encoder amplifies, gives 46 or more; a missing prefilter or restoration less than 35."""

KNOWN_FAILURES = {"prefiltered": 7.5}
"""The ceiling of the squared error. This job runs lite-x2's network for clean sources, retrained since, on noise."""


@pytest.fixture(autouse=True)
def _in_a_copy(tmp_path, monkeypatch):
    """Work on a copy of the jobs, on the instruction set that they were begun with."""
    monkeypatch.chdir(shutil.copytree(RELEASE, tmp_path / "jobs"))
    write_prefilter(Path(PREFILTER))
    processor = read_sealed(Path("cascade.mp4.osediff", "manifest.json"))["computation"]["processor"]
    monkeypatch.setattr("torch.backends.cpu.get_cpu_capability", lambda: processor)


def decoded(path):
    with av.open(str(path)) as container:
        return np.array([frame.to_ndarray() for frame in container.decode(video=0)], float)


def check_result(request, name, job):
    """The finished frames are kept bit for bit, and each of the others is close to the release's."""
    result, whole = decoded(f"{name}.mp4"), decoded(f"{job}_whole.mp4")
    assert result.shape == whole.shape and len(result) == FRAMES
    assert np.array_equal(result[:FINISHED], whole[:FINISHED])
    assert not Path(f"{name}.mp4.osediff").exists()
    error = ((result - whole) ** 2).mean((1, 2)).max()
    check_bound(request, error, 255**2 / 10 ** (MIN_PSNR_DB / 10), KNOWN_FAILURES.get(name))


@pytest.mark.parametrize(("name", "job"), [*zip(JOBS, JOBS, strict=True), *SPLIT_JOBS.items()])
def test_the_same_command_resumes_a_job(request, name, job):
    outcome = run("upscale", name, *JOBS[job], "--json")
    assert outcome.exit_code == 0 and f'"resumed": {FINISHED}' in outcome.stdout, outcome.output
    assert run("upscale", name, *JOBS[job]).exit_code == 0  # it counts as finished
    check_result(request, name, job)


@pytest.mark.parametrize("is_planned_again", [False, True])
@pytest.mark.parametrize(("name", "job"), SPLIT_JOBS.items())
def test_a_split_job_goes_on_by_segments(request, name, job, is_planned_again):
    outcomes = [run("plan", name, *JOBS[job])] if is_planned_again else []
    outcomes.append(run("upscale", name, *JOBS[job], "--segments", "1-1"))
    outcomes.append(CliRunner().invoke(cli, ["assemble", f"{name}.mp4"]))
    assert not [outcome.output for outcome in outcomes if outcome.exit_code]
    assert "note: osediff-video 0.5.0" in outcomes[-2].output
    check_result(request, name, job)


@pytest.mark.parametrize("options", [JOBS["restored"], JOBS["prefiltered_cascade"]], ids=["no prefilter", "x4"])
def test_another_chain_does_not_continue_a_job(options):
    outcome = run("upscale", "prefiltered", *options)
    assert outcome.exit_code == 1 and "--restart" in outcome.output
    assert Path("prefiltered.mp4.osediff", "00000.mkv").is_file()
