"""A repeat gives a result the companions of a first run, and loses none."""

import errno
import os
import random
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import pytest

from osediff_video import VideoOptions, upscale
from osediff_video.job.companions import placing
from osediff_video.job.result_store import find_record, store_for_user
from tests.support.media_files import write_video
from tests.support.recorded_calls import invoke

pytestmark = pytest.mark.integration

ORIGINALS = ["Film.srt", "Film.en.srt", "Film_en.srt", "Subs/Film.en.srt", "Subs/2_English.srt", "Subs/Team/Film.srt"]
STEPS = 7


def write_subtitles(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"1\n00:00:00,500 --> 00:00:00,700\n{text}\n")


@pytest.fixture(autouse=True)
def film(tmp_path, monkeypatch):
    """Write a video that begins late, and stands still where the trims begin."""
    monkeypatch.chdir(tmp_path)
    for name in ("in", "out"):
        Path(name).mkdir()
    pts = [1280 * tenths for tenths in (1, 2, 8, 9)]
    write_video(Path("in/Film.mkv"), pts, size=(16, 16), sound_from=Fraction(0), rate=Fraction(10))


def make(folder="out", start_s=None, overwrite=False):
    video = VideoOptions(start_s=start_s)
    upscale("in/Film.mkv", Path(folder, "Film.mkv"), model="none", scale=1, overwrite=overwrite, video=video)


def read_all(folder="out"):
    return {path.name: path.read_text() for path in Path(folder).glob("*.srt")}


def stamp_all():
    return {path: (path.stat().st_ino, path.stat().st_mtime_ns) for path in Path("out").iterdir()}


def get_text(content):
    return content.splitlines()[-1]


def change_a_file(draw, step):
    """Add, edit, spoil or remove an original, or edit or remove a copy. Each text names its original."""
    original = Path("in", draw.choice(ORIGINALS))
    copies = sorted(path for path in Path("out").glob("Film.*srt"))
    action = draw.choice(["write"] * 4 + ["remove", "spoil", "edit copy", "remove copy"])
    if action in ("write", "remove", "spoil"):
        original.unlink(missing_ok=True)
    if action == "write":
        write_subtitles(original, f"{original} {step}")
    elif action == "spoil" and original.parent.exists():
        original.symlink_to("nowhere")
    elif action == "edit copy" and copies:
        write_subtitles(draw.choice(copies), f"edited {step}")
    elif action == "remove copy" and copies:
        draw.choice(copies).unlink()


@pytest.mark.slow
@pytest.mark.skipif(os.name == "nt", reason="links need a privilege")
@pytest.mark.parametrize("seed", range(20))
def test_any_history_ends_as_a_first_run_does(seed):
    draw = random.Random(seed)
    start_s = draw.choice([None, "0.25"])
    for step in range(STEPS):
        for number in range(draw.randint(1, 5)):
            change_a_file(draw, f"{step}.{number}")
        before = read_all()
        overwrite = draw.random() < 0.4
        earlier_start_s = start_s
        start_s = draw.choice([None, "0.25", "0.35"]) if overwrite else start_s
        make(start_s=start_s, overwrite=overwrite)
        after = read_all()
        Path(f"first{step}").mkdir()
        make(f"first{step}", start_s)
        first = read_all(f"first{step}")

        for name, content in first.items():
            stands_in = not overwrite and "edited" in before.get(name, "") and after[name] == before[name]
            assert after[name] == content or stands_in
        is_precious = {name: not Path(get_text(content).split()[0]).is_file() for name, content in before.items()}
        precious = [content for name, content in before.items() if is_precious[name] or "(edited)" in name]
        assert sorted(content for name, content in after.items() if content != first.get(name)) == sorted(precious)
        for name in after.keys() - first.keys():
            assert "(edited)" in name or start_s == earlier_start_s
        if start_s == earlier_start_s:
            assert all(name in after for name in before if is_precious[name])

        stamps = stamp_all()
        make(start_s=start_s)
        assert stamp_all() == stamps


@pytest.mark.parametrize("command", ["upscale in/Film.mkv -o out/Film.mkv", "restore in -o out"])
def test_a_repeat_fails_on_a_full_disk_and_names_what_it_cannot_read(command, monkeypatch):
    def fail(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    words = *command.split(), "--model", "none", "--scale", "1", "--slow-motion", "2"
    invoke(*words, code=0)
    write_subtitles(Path("in/Film.srt"), "late")
    with monkeypatch.context() as patch:
        patch.setattr(placing, "replacing", fail)
        assert "Film.srt: cannot be written (No space" in invoke(*words, code=1)
    Path("in/Film.de.srt").write_text("no times")
    assert "Film.de.srt is left out" in invoke(*words, code=0)
    assert read_all() == {"Film.srt": "1\n00:00:01,000 --> 00:00:01,400\nlate\n"}


@pytest.mark.parametrize("repeats", [True, False])
def test_companions_of_release_0_13_are_renamed_or_kept(repeats):
    for name in ("Subs/2_English.srt", "Film.de.srt"):
        write_subtitles(Path("in", name), name)
    make()
    target = Path("out/Film.mkv")
    record = find_record(target)
    Path("out/Film.2.English.srt").rename("out/Film.2_English.srt")
    hashes = {name.replace("2.", "2_"): digest for name, digest in record.companions.items()}
    store_for_user(replace(record, companions=hashes, origins={}, shape=None), target, target)
    Path("in/Film.de.srt").unlink()
    if repeats:
        make()
        assert read_all().keys() == {"Film.2.English.srt", "Film.de.srt"}
    make(start_s="0.25", overwrite=True)
    assert read_all().keys() == {"Film.2.English.srt", "Film (edited).de.srt"}
