"""The names of frames give their order, whatever the numbering; what is not one sequence is refused or named."""

import random
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from image_core.errors import MediaError
from osediff_video.sources.frame_order import order_frames

SEEDS = range(40)
PREFIXES = "", "frame", "shot.", "a_", "take 2 ", "frame-", "v1.2_", "2024-03-01_a", "кадр"
TAILS = "", "", "_final", ".left", "_v2"


def order(names, seed=0):
    paths = [Path(name if name.endswith(".jpg") else f"{name}.png") for name in names]
    random.Random(seed).shuffle(paths)
    ordered, notes = order_frames(tuple(paths))
    return [path.stem for path in ordered], "; ".join(notes)


def draw_names(seed, numbers, prefixes=PREFIXES):
    draw = random.Random(seed)
    prefix = draw.choice(prefixes)
    tail = draw.choice(TAILS)
    width = draw.choice((1, 4, 6))
    return [f"{prefix}{number:0{width}d}{tail}" for number in numbers]


@pytest.mark.parametrize("starts", [(0, 1200), (-12, -1)], ids=["positive", "negative"])
def test_consecutive_numbers_play_in_order_without_a_note(starts):
    for seed in SEEDS:
        start = random.Random(seed).randint(*starts)
        names = draw_names(seed, range(start, start + 15))
        assert order(names, seed) == (names, "")


def test_missing_numbers_are_counted_exactly():
    for seed in SEEDS:
        numbers = sorted(random.Random(seed).sample(range(2000, 6000), 4))
        names = draw_names(seed, numbers)
        played, note = order(names, seed)
        assert played == names
        assert note.startswith(f"{numbers[-1] - numbers[0] - 3} numbers are missing")


def test_a_counter_that_rolls_over_plays_in_the_order_of_shooting():
    for seed in SEEDS:
        draw = random.Random(seed)
        numbers = [*range(draw.randint(9950, 9999), 10000), *range(draw.randint(0, 1), draw.randint(2, 50))]
        names = [f"DSC_{number:04d}" for number in numbers]
        played, note = order(names, seed)
        assert played == names
        assert "roll over" in note
        assert "missing" not in note


def test_decimals_play_by_their_value():
    for seed in SEEDS:
        draw = random.Random(seed)
        step = draw.choice((0.04, 0.25, 0.125, 0.5, 0.1))
        form = draw.choice(("t_{:g}", "{:g}s", "t{:.3f}", "sim_{}"))
        start = draw.choice((0, -7, 30))
        names = [form.format(round(step * number, 3)) for number in range(start, start + 40)]
        played, note = order(names, seed)
        assert played == names
        assert "missing" not in note
        assert "sequences" not in note


@pytest.mark.parametrize("day", ["%d-%m-%Y", "%d.%m.%y", "%m_%d_%Y", "%d%m%Y", "%Y%m%d", "%Y-%m-%d", "%d-%b-%Y"])
def test_dates_play_in_the_order_of_time(day):
    for seed in SEEDS:
        draw = random.Random(seed)
        start = datetime(2023, draw.randint(1, 12), 26, 5)
        clock = draw.choice(("", "_%H%M", " %H.%M.%S", "T%H%M%S"))
        step = timedelta(hours=7, minutes=11) if clock else timedelta(days=1)
        names = [(start + number * step).strftime(f"cam_{day}{clock}") for number in range(30)]
        played, note = order(names, seed)
        assert played == names
        assert note in ("", "the dates in the names are read day first", "the dates in the names are read month first")


@pytest.mark.parametrize(
    ("names", "said"),
    [
        (["frame-001", "frame-002", "frame-003"], ""),
        (["01_dawn", "02_noon3", "03_dusk"], ""),
        (["shot1.8", "shot1.9", "shot1.10", "shot1.11"], ""),
        (["00-59-58", "00-59-59", "01-00-00"], ""),
        (["01-01-39", "01-01-40", "01-02-01", "01-02-02"], ""),
        (["a.-001", "a.-002"], "not as a minus sign"),
        (["f0001", "f0002", "f9999"], "9996 numbers are missing"),
        (["f1", "f2", "f2a", "f2b", "f3"], "f2a.png"),
        (["f1", "f2", "poster"], "f%01d.png (2 files), poster.png"),
        (["beauty.01", "beauty.02", "depth.01", "depth.02"], "other: beauty.%02d.png (2 files), depth.%02d.png"),
        (["cam1_01", "cam1_02", "cam2_01", "cam2_02"], "cam1_%02d.png (2 files), cam2_%02d.png"),
        (["01_c0", "01_c1", "02_c0", "02_c1", "03_c0", "03_c1"], "mixed, in the order of their names: %02d_c0.png"),
    ],
)
def test_other_names_keep_their_natural_order_with_a_true_note(names, said):
    played, note = order(names)
    assert played == names
    assert said in note
    assert bool(said) == bool(note)


@pytest.mark.parametrize("tails", [("_L", "_R"), (".beauty", ".depth"), ("", "_mask"), ("l", "r"), ("", ".jpg")])
def test_sequences_that_would_alternate_are_refused(tails):
    for seed in SEEDS:
        prefix = random.Random(seed).choice(PREFIXES)
        with pytest.raises(MediaError, match=f"same frame.*%03d{tails[1]}"):
            order([f"{prefix}{number:03d}{tail}" for number in range(1, 5) for tail in tails], seed)


@pytest.mark.parametrize("mark", [" (1)", " copy", " - Copy (2)"])
def test_a_copy_is_no_frame(mark):
    with pytest.raises(MediaError, match=r"same frame.*f%03d\.png$"):
        order(["f001", "f002", f"f002{mark}", "f003"])


def test_one_number_in_two_widths_is_refused():
    with pytest.raises(MediaError, match="same frame"):
        order(["f1", "f01", "f02"])


def test_any_names_give_each_file_once_in_one_order():
    parts = [*"0123456789-._ ,%aL", "00", "12", "2024", "9999", "Jan", " (1)", "٣", "²"]
    for seed in range(400):
        draw = random.Random(seed)
        names = sorted({"x" + "".join(draw.choices(parts, k=draw.randint(0, 7))) for _ in range(draw.randint(1, 6))})
        try:
            played = order(names, 1)
        except MediaError:
            continue
        assert sorted(played[0]) == names
        assert order(names, 2) == played
