"""Values, texts and names of files as people write them."""

import os
from fractions import Fraction

import pytest

from cli.jobs.typed import as_meant, number_words
from image_core.errors import MediaError
from osediff_video.options.parsing import parse_rate, parse_size, parse_time
from osediff_video.shots.cuts import read_cut_list
from osediff_video.shots.shot_list import read_shot_list
from train.data.files import caption

ENCODINGS = ("utf-8", "utf-8-sig")


@pytest.mark.parametrize(("words", "seconds"), [
    ("90", 90), ("1:30", 90), ("0:01:30.5", 90.5), ("00:01:30,500", 90.5), ("90s", 90), ("1m30s", 90), ("1,5", 1.5),
    ("1h 2m 3s", 3723), ("2 min", 120), (" 1.30 ", 1.3),
])  # fmt: skip
def test_times(words, seconds):
    assert parse_time(words) == Fraction(seconds).limit_denominator(1000)


@pytest.mark.parametrize("words", ["", "s", "-3", "1e9", "soon", "1:2:3:4:5"])
def test_what_is_no_time_is_refused_with_an_example(words):
    with pytest.raises(ValueError, match="such as 90, 1:30"):
        parse_time(words)


def test_frames_in_a_time_are_named():
    with pytest.raises(ValueError, match="counts frames"):
        parse_time("01:30:00:12")


@pytest.mark.parametrize(("words", "size"), [
    ("1920×1080", (1080, 1920)), ("1920 X 1080", (1080, 1920)), ("FullHD", (960, 1920)), ("Full HD", (960, 1920)),
    ("UHD", (1920, 3840)), ("1080i", (960, 1920)), ("360p", (320, 640)), ("4K", (1920, 3840)), ("720", (720, 1440)),
])  # fmt: skip
def test_sizes(words, size):
    assert parse_size(words, 100, 200) == size


def test_sizes_that_are_none_say_what_to_type():
    with pytest.raises(ValueError, match=r"--scale 2$"):
        parse_size("200%", 100, 100)
    for words in ("²", "2K", "big", "0"):
        with pytest.raises(ValueError, match="like 1080p"):
            parse_size(words, 100, 100)


def test_rates_of_ntsc_are_exact():
    rates = {
        "23.976": (24000, 1001),
        "29,97": (30000, 1001),
        "59.94 fps": (60000, 1001),
        "12.5": (25, 2),
        "25": (25, 1),
    }
    for words, (above, below) in rates.items():
        assert parse_rate(words) == Fraction(above, below)


def test_numbers():
    words = {"0,6": "0.6", "60%": "0.6", "2x": "2", "x4": "4", "1.5": "1.5", "soon": "soon", "1,2,3": "1,2,3"}
    assert {word: number_words(word) for word in words} == words


def test_names_of_files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", "/home/me")
    monkeypatch.setenv("USERPROFILE", "/home/me")
    words = {
        "-holiday.avi": "./-holiday.avi", "-oout.mp4": "-oout.mp4", "-": "-", "--fast": "--fast",
        "~/out": "/home/me/out",
        "--output=~/m": "--output=/home/me/m", '"in.mp4"': "in.mp4", "file:///a%20b.mp4": f"{os.sep}a b.mp4",
        '"a cat"': '"a cat"', "a~b": "a~b", "100%.mp4": "100%.mp4",
    }  # fmt: skip
    assert {word: as_meant(word) for word in words} == words


@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_texts_are_read_as_every_system_saves_them(tmp_path, encoding, end):
    (tmp_path / "a.txt").write_bytes(f"ein Café{end}".encode(encoding))
    (tmp_path / "cuts.txt").write_bytes(f"# Schnitte für uns{end}0:01{end}{end}2,5{end}".encode(encoding))
    (tmp_path / "shots.toml").write_bytes(f'[[shot]]{end}start = 00:00:01{end}prompt = "Café"{end}'.encode(encoding))
    assert caption(tmp_path / "a.png") == "ein Café"
    assert read_cut_list(tmp_path / "cuts.txt") == [1, Fraction(5, 2)]
    (shot,) = read_shot_list(tmp_path / "shots.toml")
    assert (shot.start_s, shot.given["prompt"]) == (1, "Café")


def test_mistakes_are_named_with_their_line(tmp_path):
    path = tmp_path / "cuts.txt"
    path.write_text("1\nsoon\n")
    with pytest.raises(MediaError, match=r"line 2: expected a time"):
        read_cut_list(path)
    path.write_text("# none\n")
    with pytest.raises(MediaError, match="lists no scene changes"):
        read_cut_list(path)


@pytest.mark.parametrize("read", [read_cut_list, read_shot_list])
def test_another_encoding_is_refused_with_the_name_of_the_file(tmp_path, read):
    path = tmp_path / "list.txt"
    path.write_text("1\n", encoding="utf-16")
    with pytest.raises(MediaError, match=r"list\.txt.*save it as UTF-8"):
        read(path)
