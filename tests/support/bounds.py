"""Check a quality bound that today's weights are known to miss, so that neither a fix nor a worsening goes unseen."""

import pytest


def check_bound(request: pytest.FixtureRequest, value: float, bound: float, ceiling: float | None = None) -> None:
    """Assert that a value is below its bound. Call it last: an expected failure ends the test.

    ceiling: makes the test a strict expected failure, as long as the value is no higher than this.
    """
    if ceiling is not None:
        assert value <= ceiling, f"a known failure has become worse: {value:.4g}, ceiling {ceiling:g}"
        reason = f"{value:.4g}, bound {bound:.4g}, ceiling {ceiling:g}"
        request.applymarker(pytest.mark.xfail(strict=True, raises=AssertionError, reason=reason))
    assert value < bound
