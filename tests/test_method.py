"""The one-step models and VSD still compute what they did when they matched their makers' code.

These tests need no outside file. After an intended change, `python -m tests.golden.write` stores the values again.
"""

import json

import pytest

from tests.golden.one_step import CASES, VALUES, summarize, write_seeded_base

TOLERANCE = 5e-4
"""Of a tensor's root mean square. float32 sums depend on their order: 3e-5 was measured between AVX-512 and torch's
plain code without oneDNN, and the makers' own outputs move by up to 3e-4 between versions of their libraries."""


@pytest.fixture(scope="module")
def base(tmp_path_factory):
    return write_seeded_base(tmp_path_factory.mktemp("seeded") / "base")


@pytest.mark.parametrize("case", CASES)
def test_seeded_weights_give_the_stored_values(case, base, tmp_path):
    stored = json.loads(VALUES.read_text(encoding="utf-8"))[case]
    computed = {name: summarize(tensor) for name, tensor in CASES[case](base, tmp_path).items()}
    assert computed == {name: pytest.approx(values, abs=TOLERANCE * values[0]) for name, values in stored.items()}
