"""A known failure of a quality bound is expected only between the bound and its ceiling."""

from types import SimpleNamespace

import pytest

from tests.support.bounds import check_bound


@pytest.mark.parametrize(("value", "is_expected"), [(1.5, True), (2.5, False), (float("nan"), False)])
def test_a_value_above_the_ceiling_is_a_plain_failure(value, is_expected):
    marks = []
    with pytest.raises(AssertionError):
        check_bound(SimpleNamespace(applymarker=marks.append), value, 1, ceiling=2)
    assert [mark.kwargs["strict"] for mark in marks] == [True] * is_expected
