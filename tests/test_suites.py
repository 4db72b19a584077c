"""The rules that sort tests into suites."""

import random
from itertools import product
from pathlib import Path

import pytest

from tests.support.grids import choose_pairwise, choose_sample, list_pairs

pytest_plugins = ["pytester"]

TESTS = """
import subprocess, sys, pytest
from osediff_video.pipeline.pipeline import Pipeline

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


@pytest.mark.parametrize("seed", range(20))
def test_a_sample_of_a_grid_has_every_value_and_no_spare_case(seed):
    draw = random.Random(seed)
    sides = draw.choices(range(2, 7), k=draw.randint(2, 4))
    count = draw.randint(1, 4)
    cases = [dict(enumerate(values)) for values in product(*map(range, sides))]
    chosen = [cases[index] for index in choose_sample(cases, count)]
    assert [len({case[name] for case in chosen}) for name in range(len(sides))] == sides
    assert len(chosen) == max(count, *sides)


@pytest.mark.parametrize(("total", "count"), [(60, 30), (60, 20), (61, 30), (40, 10)])
def test_a_sample_of_seeds_keeps_its_count_and_has_no_period(total, count):
    chosen = choose_sample([{"seed": seed} for seed in range(total)], count)
    assert len(chosen) == count
    assert all(len({seed % period for seed in chosen}) == period for period in (2, 3))


@pytest.mark.integration
def test_a_quick_test_that_starts_a_job_or_a_process_fails(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[1]))
    pytester.makepyfile(TESTS)
    outcome = pytester.runpytest_subprocess("-p", "tests.support.suites")
    outcome.assert_outcomes(passed=2, failed=2)
    outcome.stdout.fnmatch_lines(["*starts a Python process*integration*", "*runs a video*integration*"])
