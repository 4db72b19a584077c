"""The rules that sort tests into suites."""

import random
from itertools import product
from pathlib import Path

import pytest

from tests.support.grids import choose_pairwise, list_pairs

pytest_plugins = ["pytester"]

TESTS = """
import subprocess, sys, pytest
from osediff_video.runner.pipeline import Pipeline

def test_plain(): pass
def test_process(): subprocess.run([sys.executable, "-c", ""])
def test_video(): Pipeline.frames(None)

@pytest.mark.integration
def test_marked(): subprocess.run([sys.executable, "-c", ""])
"""


@pytest.mark.parametrize("seed", range(5))
def test_every_two_values_of_a_grid_meet_in_its_pairwise_part(seed):
    sides = random.Random(seed).choices(range(2, 6), k=4)
    cases = [dict(enumerate(values)) for values in product(*map(range, sides))]
    chosen = [cases[index] for index in choose_pairwise(cases)]
    assert set().union(*map(list_pairs, chosen)) == set().union(*map(list_pairs, cases)) and len(chosen) < len(cases)


@pytest.mark.integration
def test_a_quick_test_that_starts_a_job_or_a_process_fails(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[1]))
    pytester.makepyfile(TESTS)
    outcome = pytester.runpytest_subprocess("-p", "tests.support.suites")
    outcome.assert_outcomes(passed=2, failed=2)
    outcome.stdout.fnmatch_lines(["*starts a Python process*integration*", "*runs a video*integration*"])
