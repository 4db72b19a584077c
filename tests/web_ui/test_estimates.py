"""The web UI shows a file's measured estimate where it has one, and else the rough one."""

from dataclasses import replace

from cli.web_ui.estimates import Cost, Estimates
from cli.web_ui.request import Request

PREVIEWED = Request("first.mp4", "out/first.mp4")
ROUGH = Cost(55, 1000)


def test_a_measurement_counts_for_its_file_and_settings_wherever_the_result_goes():
    estimates = Estimates()
    estimates.measured[PREVIEWED.key] = Cost(15, 1500)
    assert estimates.choose(replace(PREVIEWED, target="other.mp4", seconds=5), ROUGH) == (15, 1500)
    assert estimates.choose(replace(PREVIEWED, size="x2"), ROUGH) == ROUGH
    assert estimates.choose(replace(PREVIEWED, source="second.mp4"), ROUGH) == ROUGH


def test_a_preview_without_a_size_keeps_the_rough_size():
    estimates = Estimates()
    estimates.measured[PREVIEWED.key] = Cost(15)
    assert estimates.choose(PREVIEWED, ROUGH) == (15, 1000)
