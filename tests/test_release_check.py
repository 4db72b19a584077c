"""The release check starts only where ../shared is complete."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]

pytestmark = [pytest.mark.integration, pytest.mark.skipif(sys.platform != "linux", reason=".ci is for Linux")]


def run_release(project, *words):
    return subprocess.run([project / ".ci" / "release", *words], capture_output=True, text=True)


@pytest.fixture
def project(tmp_path):
    """The scripts, with parts that do nothing, beside a small ../shared with the right digests."""
    project = tmp_path / "project"
    shutil.copytree(ROOT / ".ci", project / ".ci")
    for part in ("run", "emulated"):
        (project / ".ci" / part).write_text("#!/bin/sh\n")
    page = Path(shutil.copy(ROOT / "CONTRIBUTING.md", project))
    (tmp_path / "shared").mkdir()
    for folder in re.findall(r"shared/(\S+) is missing", run_release(project, "run").stderr):
        (tmp_path / "shared" / folder).mkdir(parents=True)
        (tmp_path / "shared" / folder / "a file").write_text(folder)
    for found, listed in re.findall(r"digest is (\w+), not (\w+)", run_release(project, "run").stderr):
        page.write_text(page.read_text().replace(listed, found))
    return project


@pytest.mark.parametrize(
    ("command", "named"),
    [
        ("rm -r shared", "../shared is missing"),
        ("rm -r shared/data/val", "../shared/data/val is missing"),
        ("rm shared/oracle/*", "../shared/oracle is incomplete"),
        ("truncate -s 1 shared/cases/*", "../shared/cases is incomplete"),
    ],
)
def test_nothing_runs_without_all_of_shared(project, command, named):
    assert run_release(project, "run").returncode == 0
    subprocess.run(command, shell=True, cwd=project.parent, check=True)
    done = run_release(project, "emulated", "run")
    assert (done.returncode, done.stdout) == (1, "") and named in done.stderr


def test_what_does_not_need_shared_runs_without_it(project):
    shutil.rmtree(project.parent / "shared")
    assert run_release(project, "emulated").returncode == 0
    done = run_release(project, "--without-shared", "run")
    assert done.returncode == 0 and "../shared" in done.stdout.splitlines()[-1]
