"""Companions follow their video, ours are replaced with the result, and no other is lost."""

import os
import shutil
import sys
from pathlib import Path
from unittest.mock import Mock

import av
import numpy as np
import pytest
from PIL import Image

from osediff_video import OutputError, VideoOptions, find_sources, upscale, upscale_image
from osediff_video.job.companions import finding
from osediff_video.job.companions.finding import find_companions
from tests.support.media_files import sample_image, write_video
from tests.support.recorded_calls import invoke

SRT = "1\n00:00:00,500 --> 00:00:00,700\nHello\n"
SHIFTED = "1\n00:00:00,100 --> 00:00:00,300\nHello\n"
integration = pytest.mark.integration


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("out").mkdir()


@pytest.fixture
def film():
    write_video(Path("Film.mkv"), [512 * number for number in range(25)], size=(24, 32))
    Path("Film.srt").write_text(SRT)


def make(target="out/a.mp4", **video):
    return upscale("Film.mkv", target, model="none", scale=1, overwrite=True, video=VideoOptions(**video))


def read_subtitles(folder="out"):
    return {path.name: path.read_text() for path in Path(folder).glob("*.srt")}


@pytest.mark.parametrize(
    ("source", "others", "expected"),
    [
        ("Film.mkv", "Film.en.forced.srt Film.idx Film.sub Film2.srt Film.nfo", "r.en.forced.srt r.idx r.sub"),
        ("Film.mkv", "Film.ger.mka Film.ac3 Film.sup Film.mkv.vtt Film.ger.jpg", "r.ac3 r.ger.mka r.mp4.vtt r.sup"),
        ("Tape.mp4", "TAPE.SRT", "r.SRT"),
        ("Caf\u00e9.avi", "Cafe\u0301.fr.ass", "r.fr.ass"),
        ("a.avi", "a.b.mp4 a.b.srt a.b.en.srt a.c.srt", "r.c.srt"),
        ("a.b.mp4", "a.avi a.b.srt a.srt", "r.srt"),
        ("Film.mkv", "Film_de.srt Film-fre.ac3 Film_(English).sdh.vtt", "r.English.sdh.vtt r.de.srt r.fre.ac3"),
        ("a.b.mkv", "a.b_pt-BR.srt a.b_returns.srt a.b_II.srt a.b_x2.srt a.b_C.srt", "r.pt-BR.srt"),
        ("B.mkv", "B_track3_[eng].srt B-ENG_sdh.srt B_old.srt B-it_follows.srt", "r.ENG.sdh.srt r.track3.eng.srt"),
        ("E1.mkv", "E2.mkv Subs/E1_eng.srt Subs/German/E1.srt Subs/German/E2.srt", "r.German.srt r.eng.srt"),
        ("Ep1.mkv", "Subs/Ep1.srt Subs/Ep2.srt Subs/2_English.srt", "r.2.English.srt r.srt"),
        ("Trailer_Park_1.mkv", "Trailer_Park_2.mkv Subs/x.srt", ""),
        ("Film.mkv", "Film.Trailer.1080p.mkv film-sample-720p.mkv Subs/x.srt", "r.x.srt"),
        ("Film.mkv", "Film-featurette.mkv sample-film.mkv Subs/x.srt", "r.x.srt"),
        ("Tape.mkv", "Tape_raw.avi Tape_raw.srt Tape_de.mp4 Tape_de.en.srt Tape_en.jpg", ""),
        ("a.avi", "a.mov a.srt a.mov.en.srt", "r.srt"),
        ("Film.mkv", "Subs/2_English.srt film-sample.mkv", "r.2.English.srt"),
        (
            "F.mkv",
            "F_de_forced.srt F_pt_BR.srt F.sami Subs/No_Country.srt",
            "r.No_Country.srt r.de.forced.srt r.pt-BR.srt r.sami",
        ),
        ("E1.mkv", "E2.mkv Audio/E1.mka Audio/E2.mka Subs/Team/E1.srt Subs/Team/x.srt", "r.Team.srt r.mka"),
        ("E1.mkv", "RUS_Sound/[A]/E1.mka Sub/A/Signs/E1.ass Sub/A/E2.ass", "r.A.Signs.ass r.RUS.[A].mka"),
        ("F.mkv", "Audio/German.ac3 Audio/song.mp3 Sound_of_Music/F.srt Subs/Other/en.srt", "r.German.ac3"),
        ("S.E1.mkv", "S.E10.mkv S.mkv S.E1.en.srt S.E10.en.srt S.en.srt", "r.en.srt"),
        ("E1.mkv", "E2.mkv subs/x.srt subs/E1/2_en.srt subs/E2/3.srt subs/E1.de.srt", "r.2.en.srt r.de.srt"),
    ],
)
def test_what_belongs_to_a_video(source, others, expected):
    for path in map(Path, [source, *others.split()]):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    assert sorted(find_companions(Path(source), Path("out/r.mp4")).values()) == expected.split()


@pytest.mark.parametrize("layout", ["{}.en.srt", "{}_en.srt", "Subs/{}/en.srt", "Subs/A/{}.srt", "Audio/{}.mka"])
def test_a_folder_is_listed_once_and_an_episode_is_compared_with_no_other(layout, monkeypatch):
    episodes = [Path(f"Show.S01.E{number:02}.mkv") for number in range(60)]
    for path in (*episodes, *(Path(layout.format(episode.stem)) for episode in episodes)):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    for path in (Path(), *Path().rglob("*/")):
        os.utime(path, (0, 0))
    monkeypatch.setattr(os, "listdir", listing := Mock(wraps=os.listdir))
    monkeypatch.setattr(finding, "measure_fit", fitting := Mock(wraps=finding.measure_fit))
    assert all(len(find_companions(episode, episode)) == 1 for episode in episodes)
    assert len({call.args for call in listing.call_args_list}) == listing.call_count
    assert fitting.call_count < 5 * len(episodes)


@integration
@pytest.mark.usefixtures("film")
def test_ours_are_replaced_and_others_move_aside():
    for language in ("de", "fr"):
        Path(f"Film.{language}.srt").write_text(SRT.replace("Hello", language))
    make()
    Path("Film.de.srt").unlink()
    Path("out/a.fr.srt").write_text("corrected")
    Path("out/a.it.srt").write_text("downloaded")
    Path("out/ab.srt").write_text("of another")
    notes = make(start_s=0.4).notes
    assert read_subtitles() == {
        "a.srt": SHIFTED,
        "a.fr.srt": SHIFTED.replace("Hello", "fr"),
        "a (edited).de.srt": SRT.replace("Hello", "de"),
        "a (edited).fr.srt": "corrected",
        "a (edited).it.srt": "downloaded",
        "ab.srt": "of another",
    }
    assert "a (edited).fr.srt" in str(notes)


@pytest.mark.slow
@integration
@pytest.mark.usefixtures("film")
def test_ours_are_known_after_the_result_is_deleted_and_those_of_a_copy_stay():
    make(start_s=0.4)
    shutil.copy("out/a.mp4", "out/b.mp4")
    make("out/b.mp4")
    assert read_subtitles() == {"a.srt": SHIFTED, "b.srt": SRT}
    Path("out/a.mp4").unlink()
    make()
    assert read_subtitles() == {"a.srt": SRT, "b.srt": SRT}


@pytest.mark.slow
@integration
@pytest.mark.usefixtures("film")
def test_a_repeat_takes_corrected_subtitles_but_keeps_edited_ones():
    Path("Film.de.srt").write_text(SRT)
    words = "upscale", "Film.mkv", "-o", "out/a.mp4", "--model", "none"
    invoke(*words, code=0)
    Path("out/a.de.srt").write_text("edited")
    for name in ("Film.srt", "Film.de.srt"):
        Path(name).write_text(SHIFTED)
    invoke(*words, code=0)
    assert read_subtitles() == {"a.srt": SHIFTED, "a.de.srt": "edited"}


@pytest.mark.slow
@integration
@pytest.mark.skipif(sys.platform == "win32", reason="it has no such modes")
@pytest.mark.usefixtures("film")
def test_an_unchanged_companion_becomes_as_private_as_its_result():
    make()
    Path("out/a.mp4").chmod(0o600)
    make()
    assert Path("out/a.srt").stat().st_mode & 0o077 == 0


@pytest.mark.slow
@integration
@pytest.mark.usefixtures("film")
def test_a_folder_leaves_out_a_result_that_lies_beside_its_source():
    Path("Film.mkv").rename("out/Film.mkv")
    invoke("upscale", "out/Film.mkv", "--model", "none", "--scale", "2", code=0)
    invoke("upscale", "out", "-o", "all", "--model", "none", "--scale", "2", code=0)
    assert [path.name for path in Path("all").glob("*.mkv")] == ["Film_x2.mkv"]


@pytest.mark.slow
@integration
@pytest.mark.usefixtures("film")
def test_an_edited_result_takes_its_companions_aside():
    make(start_s=0.4)
    Path("out/a.mp4").write_text("edited")
    make()
    assert read_subtitles() == {"a (edited).srt": SHIFTED, "a.srt": SRT}


@pytest.mark.slow
@integration
@pytest.mark.usefixtures("film")
@pytest.mark.parametrize(
    ("target", "trimmed", "whole"),
    [
        ("Film.mp4", {"Film.mp4.srt": SHIFTED, "Film.mp4.en.srt": SHIFTED + "."}, {}),
        (
            "Film.en.mp4",
            {"Film.en.mp4.srt": SHIFTED, "Film.en.en.srt": SHIFTED + "."},
            {"Film.en.mp4.srt": SRT, "Film.en.en.srt": SRT + "."},
        ),
    ],
)
def test_the_companions_of_the_source_are_never_touched(target, trimmed, whole):
    Path("Film.en.srt").write_text(SRT + ".")
    before = read_subtitles(".")
    for _ in range(2):
        make(target, start_s=0.4)
        assert read_subtitles(".") == before | trimmed
    make(target)
    assert read_subtitles(".") == before | whole


@pytest.mark.slow
@integration
@pytest.mark.usefixtures("film")
@pytest.mark.parametrize("source", ["Film.mkv", "Other.mkv"])
def test_an_original_is_not_taken_for_its_copy_when_the_result_has_moved_beside_it(source):
    shutil.copy("Film.mkv", "Other.mkv")
    make("out/Film.mp4")
    Path("out/Film.mp4").rename("Film.mp4")
    upscale(source, "Film.mp4", model="none", scale=2, overwrite=True)
    assert read_subtitles(".") == {"Film.srt": SRT}


@pytest.mark.slow
@integration
@pytest.mark.usefixtures("film")
def test_what_was_written_under_the_name_of_the_source_is_not_taken_for_its_companion():
    Path("Subs").mkdir()
    Path("Film.srt").rename("Subs/en.srt")
    for video, text in (({"start_s": 0.4}, SHIFTED), ({}, SRT)):
        make("Film.mp4", **video)
        assert read_subtitles(".") == {"Film.en.srt": text}


@integration
@pytest.mark.usefixtures("film")
@pytest.mark.parametrize(("video", "click_s", "length_s"), [({"start_s": 0.4}, 0.1, 0.6), ({"slow_motion": 2}, 1, 2)])
def test_an_audio_file_gets_the_times_of_the_result(video, click_s, length_s):
    samples = np.zeros((1, 48000), np.int16)
    samples[0, 24000:24480] = 20000
    with av.open("Film.ger.wav", "w") as container:
        stream = container.add_stream("pcm_s16le", 48000, layout="mono")
        frame = av.AudioFrame.from_ndarray(samples, layout="mono")
        frame.sample_rate = 48000
        container.mux([*stream.encode(frame), *stream.encode()])
    make(**video)
    with av.open("out/a.ger.mka") as container:
        frames = list(container.decode(audio=0))
    sound = np.abs(np.concatenate([frame.to_ndarray()[0] for frame in frames]).astype(float))
    assert frames[0].time + np.argmax(sound > sound.max() / 2) / 48000 == pytest.approx(click_s, abs=0.04)
    assert frames[0].time + len(sound) / 48000 == pytest.approx(length_s, abs=0.1)


@integration
@pytest.mark.usefixtures("film")
def test_what_cannot_follow_a_trim_is_named_and_with_strict_refused():
    Path("Film.ac3").write_text("no audio")
    assert "Film.ac3 is left out" in str(make(start_s=0.4).notes)
    with pytest.raises(OutputError, match=r"Film\.ac3"):
        make(start_s=0.2, strict=True)
    assert {path.name for path in Path("out").glob("a.*") if path.is_file()} == {"a.mp4", "a.srt"}


@pytest.mark.slow
@integration
@pytest.mark.usefixtures("film")
def test_an_assembled_result_gets_them_and_a_preview_does_not():
    job = "Film.mkv", "-o", "out/a.mp4", "--model", "none", "--scale", "1", "--start", "0.4"
    invoke("plan", *job, code=0)
    invoke("upscale", *job, "--segments", "0", code=0)
    invoke("assemble", "out/a.mp4", code=0)
    invoke("preview", "Film.mkv", "-o", "out/p.mp4", "--model", "none", "--at", "0", code=0)
    assert read_subtitles() == {"a.srt": SHIFTED}


@integration
def test_what_lies_beside_an_image_is_no_source_and_goes_with_it():
    Path("in").mkdir()
    first, second = (Image.fromarray(sample_image(number)) for number in range(2))
    for name in ("in/a.gif", "in/logo.animation.gif"):
        first.save(name, save_all=True, append_images=[second], duration=100)
    upscale_image("in/a.gif", model="none", scale=2)
    assert Path("in/a_x2.animation.gif").exists()
    found = {item.name for item in find_sources("in") if item.state == "found"}
    assert "logo.animation.gif" in found and "a_x2.animation.gif" not in found
    first.save("in/a.gif")
    upscale_image("in/a.gif", model="none", scale=2, overwrite=True)
    assert not list(Path("in").glob("a_x2*.gif"))


def test_the_thumbnails_of_jellyfin_are_no_sources():
    sheet = Path("in/Film.trickplay/320 - 10x10/0.jpg")
    sheet.parent.mkdir(parents=True)
    Image.fromarray(sample_image(0)).save(sheet)
    assert find_sources("in") == []
