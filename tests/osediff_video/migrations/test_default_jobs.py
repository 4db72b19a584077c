"""Jobs that a release began with its default model and encoder finish as they began, whatever the defaults are now."""

import shutil
from pathlib import Path

import av
import pytest

from image_core.storage.sealed import read_sealed
from tests.releases import write_tv_job
from tests.releases.write_default_jobs import ARGUMENTS, run
from tests.support.decoder_buffer import simulate_buffer

pytestmark = pytest.mark.integration

RELEASES = Path(__file__).parents[2] / "releases"


@pytest.mark.ci_cases(
    "0.3.0-x2",
    "0.4.0-odd_size",
    "0.5.0-x2",
    "0.6.0-anamorphic",
    "0.7.0-x2",
    "0.8.0-ten_bit",
    "0.9.0-x2",
    "0.10.0-anamorphic",
    "0.11.0-anamorphic",
)
@pytest.mark.parametrize("name", ARGUMENTS)
@pytest.mark.parametrize("release", [f"0.{minor}.0" for minor in range(3, 12)])
def test_a_default_job_resumes(release, name, tmp_path, monkeypatch):
    folder = Path(shutil.copytree(RELEASES / release, tmp_path / "jobs"))
    begun = read_sealed(folder / f"{name}_out.mp4.osediff" / "manifest.json")
    monkeypatch.setattr("torch.backends.cpu.get_cpu_capability", lambda: begun["computation"].get("processor", "AVX2"))
    result = run(folder, name)
    assert (result.frames, result.resumed) == (30, 24) and result.verification.ok
    with av.open(str(result.target)) as container:
        frames = [(frame.width, frame.height, frame.format.name) for frame in container.decode(video=0)]
    assert frames == [tuple(begun["settings"][key] for key in ("width", "height", "pix_fmt"))] * 30
    assert run(folder, name).already_finished


@pytest.mark.parametrize("release", ["0.10.0", "0.11.0", "0.12.0", "0.13.0", "0.14.0"])
def test_a_tv_job_resumes_within_its_level(release, tmp_path):
    folder = Path(shutil.copytree(RELEASES / release, tmp_path / "jobs"))
    result = write_tv_job.run(folder)
    assert (result.frames, result.resumed) == (60, 24)
    assert result.verification.ok
    assert simulate_buffer(result.target).least_fill > 0
    assert write_tv_job.run(folder).already_finished
