"""A description of damage says what was found and what is used, and why they differ."""

import itertools
import re

import pytest

from image_core.options.controls import (
    CALIBRATIONS,
    KINDS,
    USING,
    Controls,
    choose_strength,
    chosen_controls,
    describe,
    describe_repairs,
    name_degrees,
)
from image_core.options.upscale import UpscaleOptions

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("given", [{}, {"denoise": 0}, {"denoise": 0.4, "deblock": 0.2}])
@pytest.mark.parametrize(("is_image", "row"), [(False, "x2"), (False, "x4"), (True, "x4")])
def test_words_and_numbers_agree(given, is_image, row):
    options = UpscaleOptions(**given)
    for found in itertools.starmap(Controls, itertools.product((0, 0.05, 0.2, 0.4, 0.5), repeat=4)):
        words, using = describe(options, found, is_image, CALIBRATIONS[row]).split(USING)
        said = {kind: (float(amount), word) for kind, amount, word in re.findall(r"(\w+) ([\d.]+) \((\w+)\)", words)}
        expected = zip(KINDS, found, name_degrees(found, is_image), strict=True)
        assert said == {kind: (amount, word) for kind, amount, word in expected if amount}
        chosen = chosen_controls(options, found, is_image, CALIBRATIONS[row])
        flags, _, reasons = using.partition(" (")
        strength = choose_strength(options, found, is_image, CALIBRATIONS[row], 1)
        assert flags == f"{chosen.flags} --strength {strength:g}" and all(name in reasons for name in given)
        assert ("strength" in reasons) == (strength < 1)
        brief = describe_repairs(options, found, is_image, CALIBRATIONS[row]).brief
        assert not re.search(r"\d|--", brief) and ("nothing" in brief) == (not any(chosen)), (found, chosen)
        assert all(control or kind not in brief for kind, control in zip(KINDS, chosen, strict=True))
        automatic = [name for name in Controls._fields if name not in given]
        if any(abs(getattr(chosen, name) - getattr(found, name)) > 0.051 for name in automatic):
            assert "auto" in reasons or "too little" in reasons, (found, using)


@pytest.mark.parametrize(
    "found", [Controls(deblock=0.55), Controls(dehalo=0.05, deblock=0.5), Controls(deblur=0.05, deblock=0.5)]
)
def test_what_clean_hd_footage_shows_takes_the_network_for_clean_sources(found):
    assert chosen_controls(UpscaleOptions(2), found) == Controls()


@pytest.mark.parametrize("row", CALIBRATIONS.values(), ids=CALIBRATIONS)
def test_sharpening_rises_with_blur_and_then_levels_off(row):
    chosen = [row.controls(Controls(deblur=step / 20)).deblur for step in range(21)]
    assert chosen == sorted(chosen) and 0.3 < chosen[-1] <= 0.6
