"""The tracker follows lasting damage without a jump, and never takes a sharp frame for a blurred one."""

from fractions import Fraction
from types import SimpleNamespace

import numpy as np
import pytest

from image_core.options.controls import USUAL_CALIBRATION, Controls, round_controls
from osediff_video import UpscaleOptions
from osediff_video.pipeline.damage import OverallDamage
from osediff_video.pipeline.damage_tracker import GROUP_FRAMES, LASTING_GROUPS, DamageTracker
from osediff_video.types import Frame

SEGMENT_FRAMES = 36
BOARD = np.indices((128, 128)).sum(0) % 2


def draw_frame(index, amount, cut):
    """A frame whose amount is its brightness, and which has less fine detail the higher that is."""
    grey = np.uint8(50 + 100 * amount + (2 * BOARD - 1) * round(40 * (1 - amount)))
    return Frame(np.dstack(3 * [grey]), pts=index, index=index, cut=cut)


def track(name, amounts, usual=None, cuts=(), start=0, carried=None):
    """Return one control's amount in each frame from `start` on."""

    def estimator(luma, *_):
        grey = (float(luma.mean()) - 16) * 255 / 219
        return round_controls(Controls(**{name: (grey - 50) / 100}))

    info = SimpleNamespace(since_start=lambda pts: Fraction(pts, 25))
    plan = SimpleNamespace(info=info, segment_frames=SEGMENT_FRAMES)
    tracker = DamageTracker(
        plan, estimator, UpscaleOptions(2), lambda _: carried, lambda _: None, USUAL_CALIBRATION, None
    )
    tracker.overall = OverallDamage(None if usual is None else Controls(**{name: usual}))
    frames = (draw_frame(index, amounts[index], index in cuts) for index in range(start, len(amounts)))
    return np.array([getattr(frame.damage, name) for frame in tracker.marked(frames, start)])


def draw_spells(rng, count=150):
    """Return amounts that hold for 1 to 50 frames each."""
    return np.repeat(rng.choice([0, 0.3, 0.8], count), rng.integers(1, rng.choice([8, 50]), count))[:count]


@pytest.mark.parametrize("seed", range(6))
def test_no_frame_is_taken_for_much_more_blurred_than_it_is(seed):
    rng = np.random.default_rng(seed)
    blur = draw_spells(rng)
    found = track("deblur", blur, usual=(None, 0.0, 0.8)[seed % 3], cuts=rng.integers(150, size=seed % 4))
    assert (found - blur).max() < 0.11


@pytest.mark.parametrize("name", Controls._fields)
@pytest.mark.parametrize(("before", "after"), [(0.1, 0.7), (0.7, 0.1)])
def test_a_lasting_change_is_followed_gradually(name, before, after):
    found = track(name, [before] * 50 + [after] * 50, usual=before)
    assert set(found[:36]) == {before}
    assert set(found[50 + 2 * GROUP_FRAMES :]) == {after}
    assert np.abs(np.diff(found)).max() < 0.11


@pytest.mark.parametrize("name", Controls._fields)
@pytest.mark.parametrize(
    "amounts",
    [
        [0.1] * 30 + [0.7] * (LASTING_GROUPS - 1) * GROUP_FRAMES + [0.1] * 30,
        [0.7] * 4 + [0.1] * 40,
        [0.1] * 40 + [0.7] * 6,
        [0.1] * 30 + [0.2] * 30 + [0.0] * 30,
    ],
    ids=["jolt", "opening", "ending", "wavering"],
)
def test_a_short_or_slight_change_is_not_followed(name, amounts):
    assert set(track(name, amounts, usual=0.1)) == {0.1}


@pytest.mark.parametrize("name", Controls._fields)
def test_a_short_scene_has_its_own_damage_from_its_first_frame(name):
    amounts = [0.1] * 21 + [0.7] * 10 + [0.1] * 20
    assert track(name, amounts, usual=0.1, cuts=(21, 31)).tolist() == amounts


@pytest.mark.parametrize("name", ["denoise", "deblur"])
@pytest.mark.parametrize("seed", range(3))
def test_a_later_segment_has_the_damage_of_a_whole_run(name, seed):
    rng = np.random.default_rng(seed)
    amounts = draw_spells(rng, 3 * SEGMENT_FRAMES)
    cuts = rng.integers(len(amounts), size=2)
    whole = track(name, amounts, 0.3, cuts)
    for start in (SEGMENT_FRAMES, 2 * SEGMENT_FRAMES):
        carried = Controls(**{name: whole[start - 1]})
        assert track(name, amounts, 0.3, cuts, start, carried).tolist() == whole[start:].tolist()
