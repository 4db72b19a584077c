"""`restore`: which files it takes, what it chooses, and what it leaves alone."""

import json
import os
import random
import shlex
import shutil
import subprocess
from collections import namedtuple
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from cli.printing import printable
from osediff_video import OseDiffError, Restorer, find_sources, restore
from osediff_video.options.quoting import join_arguments
from tests.osediff_video.media.test_sound import write_sound
from tests.support.media_files import read, sample_image, write_video

MARKUP = '<img src=x onerror=alert(1)> "it\'s" $(true) #1'
DATE_S = 900_000_000
PLAIN = "--model", "fast", "--scale", "1"


def invoke(*words):
    return CliRunner().invoke(cli, [*map(str, words)], catch_exceptions=False)


def write_photo(path, height=24, width=32):
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(sample_image(1, height, width)).save(path)
    return path


def write_clip(path, size=(24, 32), **settings):
    return write_video(path, [0, 512, 1024], size=size, **settings)


def plan_file(path, **arguments):
    return Restorer("out", **arguments).plan(find_sources(path, "out")[0], estimate=False)


def list_targets(*sources):
    return {item.name: item.target.name for item in find_sources(sources, "out") if item.target}


def test_results_keep_their_names_unless_two_would_share_one(family):
    for name in ("a.avi", "A.mov", "a.mp4", "a.JPG", "b.dv", "b.srt", "b.THM", "._b.dv", "c.tga"):
        (family / name).touch()
    expected = {"a.avi": "a.avi.mp4", "A.mov": "A.mov.mp4", "b.dv": "b.mp4", "c.tga": "c.png"}
    assert list_targets(family) == expected | {"a.mp4": "a.mp4", "a.JPG": "a.JPG"}
    assert list_targets(family / "a.avi") == {"a.avi": "a.avi.mp4"}
    twins = find_sources([family / "a.JPG", write_photo(family / "more/a.jpg")])
    assert [item.target.name for item in twins] == ["a.JPG", "a (2).jpg"]


def test_discs_links_and_the_output_are_named_and_not_entered(family):
    for name in ("a.jpg", "TV/a.jpg", ".hidden/a.jpg", "@eaDir/a.jpg"):
        write_photo(family / name)
    (family / "VIDEO_TS").mkdir()
    for name in ("VIDEO_TS.IFO", "VTS_01_1.VOB"):
        (family / "VIDEO_TS" / name).touch()
    (family / "loop").symlink_to(family)
    (family / "self.mp4").symlink_to("self.mp4")
    reasons = {item.name: item.summary for item in find_sources(family, family / "TV")}
    expected = {"a.jpg": "", "TV": "output folder", "VIDEO_TS": "is a DVD", "loop": "link", "self.mp4": "links"}
    assert reasons.keys() == expected.keys()
    assert all(words in reasons[name] for name, words in expected.items())


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        (["Family"], "holds no videos or photographs"),
        (["missing"], "No such file"),
        (["Family", "-o", "Family"], "is the source itself"),
        (["a.jpg", "-o", "a.jpg/TV"], "is not a folder"),
        (["a.jpg", "-o", "b.jpg"], "expected a folder"),
        (["a.jpg", "--model", "nothing"], "nothing"),
    ],
)
def test_what_cannot_start_is_refused_in_one_line(family, words, cause):
    write_photo(family.parent / "a.jpg")
    result = invoke("restore", *words)
    assert result.exit_code == 1
    assert cause in result.output
    assert len(result.output.splitlines()) == 1


@pytest.mark.parametrize("words", ["--restore-color Family", "--restore-color 0.5 Family", "--faces Family"])
def test_a_flag_with_an_optional_value_leaves_the_source_alone(family, words):
    assert f"{family}: holds no videos" in invoke("restore", *words.split()).output


def test_a_read_only_disk_asks_for_an_output(family, monkeypatch):
    monkeypatch.setattr(os, "access", lambda *_, **__: False)
    with pytest.raises(OseDiffError, match=r"read-only.*--output"):
        restore(family)


def test_even_overwrite_replaces_no_original(family):
    write_photo(Path("out/a.jpg"))
    assert "no result of this program" in plan_file(write_photo(family / "a.jpg")).summary
    assert "keeps the present file as a (edited).jpg" in plan_file(family / "a.jpg", overwrite=True).replaces
    assert "source itself" in plan_file("out/a.jpg", overwrite=True).summary


def test_photographs_are_planned_from_their_headers_and_never_shrink(family, monkeypatch):
    Image.new("L", (4000, 3000)).save(family / "large.jpg")
    Image.new("L", (1600, 1200)).save(family / "medium.jpg")
    monkeypatch.setattr("PIL.ImageFile.ImageFile.load", None)
    for settings, medium in (({}, "3200x2400"), ({"size": "4k"}, "2880x2160")):
        restorer = Restorer("out", settings=settings)
        items = [restorer.plan(item, estimate=False, quick=True) for item in find_sources(family)]
        assert items[0].summary.endswith("keep the size")
        assert items[1].summary.endswith(medium)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("size", "aspect", "expected"),
    [
        ((480, 720), None, "1440x1080"),
        ((576, 720), Fraction(64, 45), "1920x1080"),
        ((640, 360), None, "1080x1920"),
        ((144, 256), None, "1024x576"),
        ((64, 2560), None, "keep the size"),
        ((64, 3840), None, "already 4K"),
    ],
)
def test_each_video_gets_its_own_shape(family, size, aspect, expected):
    assert expected in plan_file(write_clip(family / "a.mp4", size, aspect=aspect)).summary


@pytest.mark.slow
@pytest.mark.integration
def test_options_and_presets_of_the_user_win(family):
    write_clip(family / "a.mp4", (480, 720))
    words = "--aspect 16:9 --size 720p --despot --no-keep-date --audio copy --crf 30 --preset-file dvd --model fast"
    lines = invoke("restore", family, "--dry-run", "--json", *words.split()).stdout.splitlines()
    item, plan = map(json.loads, lines)
    assert item["summary"].endswith("remove dirt, clean up, upscale to 1280x720")
    assert item["settings"].items() >= {"keep_date": False, "audio": "copy", "crf": 30}.items()
    assert (item["preset"], item["model"]) == ("dvd", "fast")
    assert plan["seconds"] > 0 and plan["bytes"] > 0
    assert not Path(plan["output"]).exists()


@pytest.mark.slow
@pytest.mark.integration
def test_a_folder_is_restored_once_and_as_its_printed_commands_do(family):
    sources = [write_clip(family / f"{MARKUP}.mkv"), write_photo(family / "Album" / f"{MARKUP}.png")]
    (family / "0 broken.avi").write_bytes(b"no video" * 100)
    for path in sources:
        os.utime(path, (DATE_S, DATE_S))
        path.chmod(0o444)
    before = [path.read_bytes() for path in sources]
    commands = invoke("restore", family, "--scale", 2, "-o", "by hand", "--dry-run").stdout.partition("commands:\n")[2]
    for program, *words in map(shlex.split, commands.splitlines()):
        if program == "mkdir":
            Path(words[-1]).mkdir()
        else:
            assert invoke(*words).exit_code == 0

    first = invoke("restore", family, "--scale", 2, "-o", "Family/TV")
    assert first.exit_code == 1
    assert "2 restored, 1 failed" in first.stdout
    video = f"{MARKUP}.mp4"
    photo = f"Album/{MARKUP}.png"
    assert np.array_equal(read(family / "TV" / video)[2].image, read(Path("by hand", video))[2].image)
    assert (family / "TV" / photo).read_bytes() == Path("by hand", photo).read_bytes()
    assert [(family / "TV" / name).stat().st_mtime for name in (video, photo)] == [DATE_S, DATE_S]

    assert "2 finished earlier" in invoke("restore", family, "--scale", 2, "-o", "Family/TV").stdout
    page = (family / "TV/restore-report.html").read_text()
    assert page.count("<img") == 4
    assert "0 broken.avi" in page
    assert invoke("restore", family, *PLAIN, "-o", "Family/TV").stdout.count("--overwrite") == 2
    assert "2 restored" in invoke("restore", family, *PLAIN, "-o", "Family/TV", "--overwrite").stdout
    assert "2 finished" in invoke("restore", family, *PLAIN, "-o", "Family/TV", "--overwrite").stdout
    assert not [name for name in list_targets(family) if name.startswith("TV")]
    assert [path.read_bytes() for path in sources] == before


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".jpg", ".png", ".webp", ".tif", ".avif", ".bmp"])
def test_restored_photographs_are_recognised_anywhere(family, suffix):
    restore(write_photo(family / f"a{suffix}"), "TV", model="fast")
    assert not list_targets(shutil.copytree("TV", "copy"))


@pytest.mark.integration
def test_a_full_disk_stops_the_run_and_the_same_call_resumes(family, monkeypatch):
    write_photo(family / "a.jpg")
    write_photo(family / "b.jpg")
    usage = namedtuple("usage", "free")
    with monkeypatch.context() as patch, pytest.raises(OseDiffError, match="the disk is full"):
        patch.setattr(shutil, "disk_usage", lambda _: usage(0 if Path("TV/a.jpg").exists() else 10**9))
        restore(family, "TV", model="none")
    assert "not finished" in Path("TV/restore-report.html").read_text()
    shutil.copytree("TV", "larger disk")
    assert [item.state for item in restore(family, "larger disk", model="none").items] == ["finished", "done"]


@pytest.mark.slow
@pytest.mark.integration
def test_an_interrupted_video_resumes_and_a_truncated_one_is_kept(family):
    source = write_video(family / "a.mkv", [2560 * n for n in range(48)], size=(24, 32), codec="ffv1", rate=5)
    os.truncate(source, source.stat().st_size * 3 // 4)

    def interrupt(_, progress):
        if progress.kept:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        restore(family, model="none", progress=interrupt)
    resumed = set()
    (item,) = restore(family, model="none", progress=lambda _, progress: resumed.add(progress.resumed)).items
    assert resumed == {24}
    assert item.state == "failed" and item.is_damaged and item.target.is_file()
    assert "damaged" in item.notes[-1]


@pytest.mark.integration
def test_deep_video_and_dvd_audio_become_what_any_player_decodes(family):
    with av.open(family / "a.mkv", "w") as container:
        video = container.add_stream("ffv1", rate=25, width=64, height=48, pix_fmt="yuv422p10le")
        audio = container.add_stream("ac3", rate=48000, layout="mono")
        silence = av.AudioFrame.from_ndarray(np.zeros((1, 6144), np.float32), "fltp", "mono")
        silence.sample_rate = 48000
        silence.pts = 0
        for index in range(3):
            container.mux(video.encode(av.VideoFrame.from_ndarray(sample_image(index))))
        container.mux([*video.encode(), *audio.encode(silence), *audio.encode()])
    (family / "a.en.srt").write_text("1\n00:00:00,000 --> 00:00:00,100\nHello\n")
    (item,) = restore(family, model="none").items
    with av.open(item.target) as container:
        assert [stream.codec_context.name for stream in container.streams] == ["h264", "aac"]
        assert container.streams.video[0].codec_context.pix_fmt == "yuv420p"
    assert Path("Family_restored/a.en.srt").is_file()
    (item,) = restore(family, "strict", model="none", settings={"strict": True, "pix_fmt": "yuv422p10le"}).items
    assert item.state == "done", item.summary


@pytest.mark.slow
@pytest.mark.integration
def test_a_dry_run_shows_what_strict_will_refuse(family):
    write_sound(family / "a.avi", "pcm_u8", "mono", 11025)
    write_clip(family / "b.mp4")
    items = restore(family, model="none", settings={"strict": True}, dry_run=True).items
    assert [item.state for item in items] == ["failed", "planned"]


@pytest.mark.integration
def test_a_result_that_is_named_as_a_source_is_not_replaced(family):
    (first,) = restore(write_photo(family / "a.jpg"), "TV", model="none").items
    before = first.target.read_bytes()
    result = restore([write_photo(family / "more/a.jpg", 30), first.target], "TV", model="none", overwrite=True)
    assert first.target.read_bytes() == before
    assert "is a source too" in result.items[0].summary


@pytest.mark.integration
def test_scans_with_the_same_name_size_and_date_are_told_apart(family):
    for album in ("red", "blue"):
        (family / album).mkdir()
        Image.new("RGB", (32, 24), album).save(family / album / "scan.tif")
        os.utime(family / album / "scan.tif", (DATE_S, DATE_S))
    restore(family / "red", "out", model="none")
    item = plan_file(family / "blue", model="none")
    assert item.state == "failed"
    assert "another or a changed file" in item.summary


@pytest.mark.integration
def test_the_command_of_a_video_restarts_too(family):
    assert "--restart" in plan_file(write_clip(family / "a.mp4"), restart=True).command
    assert "--restart" not in plan_file(write_photo(family / "a.jpg"), restart=True).command


@pytest.mark.integration
def test_a_size_that_would_shrink_a_video_is_reported(family):
    source = write_clip(family / "a.mp4", (48, 64))
    assert "--size 32 is not used" in " ".join(plan_file(source, settings={"size": "32"}).notes)
    assert not plan_file(source, settings={"size": "96"}).notes


@pytest.mark.integration
def test_only_a_scale_or_a_larger_size_restores_a_4k_video(family):
    source = write_clip(family / "a.mp4", (64, 3840))
    for size in ("1080p", "4k", "64"):
        assert plan_file(source, settings={"size": size}).state == "skipped"
    for settings in ({"size": "128"}, {"scale": 1}):
        assert plan_file(source, settings=settings).state == "planned"


@pytest.mark.integration
@pytest.mark.parametrize("step", ["store_in_output", "put_in_place"])
def test_an_interrupted_photograph_resumes(family, monkeypatch, step):
    def interrupt(*_):
        raise KeyboardInterrupt

    write_photo(family / "a.jpg")
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(f"osediff_video.job.ending.{step}", interrupt)
        restore(family, "out", model="none")
    assert restore(family, "out", model="none").items[0].state == "done"
    assert {path.name for path in Path("out").iterdir()} == {".report", "a.jpg", "restore-report.html"}


@pytest.mark.integration
def test_a_new_date_is_no_change_but_one_pixel_is(family):
    source = family / "a.tif"
    image = Image.new("RGB", (32, 24))
    image.save(source)
    restore(family, "out", model="none")
    os.utime(source, (DATE_S, DATE_S))
    assert plan_file(source, model="none").state == "finished"
    image.putpixel((0, 0), (1, 1, 1))
    image.save(source)
    os.utime(source, (DATE_S, DATE_S))
    assert plan_file(source, model="none").state == "failed"


@pytest.mark.integration
def test_results_keep_their_names_when_sources_come_and_go(family):
    for name in ("v.mkv", "v.mov"):
        write_clip(family / name)
        items = restore(family, "out", model="none").items
    assert [item.state for item in items] == ["finished", "done"]
    write_clip(family / "v.mp4")
    assert list_targets(family) == {"v.mkv": "v.mp4", "v.mov": "v.mov.mp4", "v.mp4": "v.mp4.mp4"}
    (family / "v.mkv").unlink()
    (family / "v.mp4").unlink()
    assert list_targets(family) == {"v.mov": "v.mov.mp4"}


@pytest.mark.integration
def test_a_codec_that_mp4_cannot_hold_fails_in_the_plan(family):
    source = write_clip(family / "a.mp4")
    assert plan_file(source, settings={"codec": "prores"}).target.name == "a.mov"
    item = plan_file(source, settings={"codec": "prores"}, format="mp4")
    assert item.state == "failed"
    assert "--codec" in item.summary


@pytest.mark.integration
@pytest.mark.skipif(os.name == "nt" or not shutil.which("bash"), reason="needs bash")
def test_a_shell_reads_printed_names_back():
    generator = random.Random(0)
    names = ["".join(generator.choices("a7 é\n\t\\'\"$!\udcff\u202e", k=5)) for _ in range(200)]
    line = printable(join_arguments(["printf", "%s/", *names]))
    assert subprocess.check_output(["bash", "-c", line]) == os.fsencode("/".join(names) + "/")


@pytest.mark.skipif(os.name == "nt", reason="quotes for POSIX")
def test_an_apostrophe_stays_readable_in_a_command():
    assert join_arguments(["Emma's steps.mp4"]) == '"Emma\'s steps.mp4"'


@pytest.mark.slow
@pytest.mark.integration
def test_messages_name_their_file_and_promise_only_what_is_known(family):
    write_photo(family / "a.jpg")
    write_clip(family / "b.mp4", (96, 128))
    output = invoke("restore", family, "--scale", 1, "--chroma-shift", "auto").output
    assert "align colour if it is shifted" in output
    assert "b.mp4: repairing" in output
    assert "restored in 0:00" not in output
