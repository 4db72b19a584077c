"""`restore` on a folder with results: which count as finished, and which one a printed command redoes."""

import html
import re
import shlex
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from osediff_video import RestoreItem, Restorer, find_sources, restore
from osediff_video.job.result_store import store_in_output
from osediff_video.workflow.restore.records import read_records
from tests.cli.test_restore import invoke, write_clip, write_photo
from tests.support.media_files import write_video

pytestmark = pytest.mark.integration
FADED = "--restore-color", "the colours look faded"


def keep_both(source, name, folder="out", **arguments):
    """Restore a file under another name, as the web UI does."""
    restorer = Restorer(folder, **arguments)
    item = replace(find_sources(source, folder)[0], target=restorer.output / name, is_named=True)
    assert restorer.run(restorer.plan(item, estimate=False)).state == "done"
    restorer.write_page()


def check(source, **arguments):
    item = Restorer("out", **arguments).check(find_sources(source, "out")[0])
    return item.state, item.target.name


def read_files(pattern):
    return {path.name: path.read_bytes() for path in Path("out").glob(pattern)}


def suggest_in_records(suggestions):
    for record in list(read_records(Path("out"))):
        restored = replace(record.restored, suggestions=suggestions)
        store_in_output(replace(record, restored=restored), Path("out", restored.target))


@pytest.mark.slow
@pytest.mark.parametrize(("write", "suffix"), [(write_photo, ".jpg"), (write_clip, ".mp4")])
def test_a_result_is_finished_under_whichever_name_it_was_kept(family, write, suffix):
    source = write(family / f"a{suffix}")
    small = {"model": "none", "settings": {"scale": 1.0}}
    large = {"model": "none", "settings": {"scale": 2.0}}
    restore(family, "out", **small)
    keep_both(source, f"a (x2){suffix}", **large)
    before = read_files(".report/*")
    assert check(source, **small) == ("finished", f"a{suffix}")
    assert check(source, **large) == ("finished", f"a (x2){suffix}")
    assert "1 finished" in invoke("restore", family, "-o", "out", "--model", "none", "--scale", 2, "--overwrite").stdout
    assert read_files(".report/*") == before

    copy = shutil.copy(source, family / f"b{suffix}")
    assert check(copy, **large) == ("found", f"b{suffix}")
    with Path(f"out/a (x2){suffix}").open("ab") as file:
        file.write(b"edited")
    assert check(source, **large) == ("skipped", f"a{suffix}")


def test_the_report_redoes_exactly_the_result_above_its_command(family, monkeypatch):
    source = write_photo(family / "a.jpg")
    restore(family, "out", model="none")
    keep_both(source, "-a (2).png", model="none")
    suggest_in_records([["--scale 2", "a reason"]])
    page = Restorer("out").write_page().read_text()
    unfolded = re.sub('<details class="command">.*?</details>', "", page)
    assert "Try “Resolution: 2”" in unfolded
    assert "<code>" not in unfolded
    before = read_files("*a*.??g")
    commands = re.findall("<code>osediff-video (restore .*?)</code>", page)
    (command,) = (html.unescape(one) for one in commands if "a (2)" in one and "--scale" in one)
    with monkeypatch.context() as patch:
        patch.chdir("out")
        assert "1 restored" in invoke(*shlex.split(command)).stdout
    after = read_files("*a*.??g")
    assert [name for name in after if after[name] != before[name]] == ["-a (2).png"]
    assert len(read_files(".report/*-record.json")) == 2

    refused = invoke("restore", write_clip(family / "b.mkv"), "-o", "out/a.jpg", "--overwrite")
    assert "is the result of one photo" in refused.output


@pytest.mark.slow
def test_a_model_has_one_name_and_its_results_count_under_any(family):
    source = write_photo(family / "a.jpg")
    restore(family, "out", model="lite-x2-small", settings={"scale": 1.0})
    keep_both(source, "a (Standard).jpg")
    assert check(source, model="fast", settings={"scale": 1.0}) == ("finished", "a.jpg")
    assert check(source, model="standard") == ("finished", "a (Standard).jpg")
    assert re.findall(r"Model: (.*)\.", Path("out/restore-report.html").read_text()) == ["Standard", "Fast"]
    said = invoke("restore", family, "-o", "out", "--restore-color", "--crf", 20, "--dry-run").stdout
    assert "other options (model Fast, --scale 1, without --restore-color 1);" in said


@pytest.mark.slow
def test_corrections_count_as_finished_and_other_options_are_named(family, monkeypatch):
    monkeypatch.setattr("osediff_video.workflow.restore.earlier.suggest_look_options", lambda _: [FADED])
    source = write_photo(family / "a b.jpg")
    write_photo(family / "Album/-c.jpg", 26)
    plain = "restore", "Family", "-o", "out", "--model", "none"
    plan, _, hints = invoke(*plain).stdout.partition("The colours look faded; try:\n")
    assert "2 photographs ->" in plan
    command = shlex.split(hints.splitlines()[0])
    assert command[2:8] == ["Family/Album/-c.jpg", "Family/a b.jpg", "-o", "out", "--root", "Family"]
    assert check(source, model="none", settings={"restore_color": 1.0})[0] == "skipped"
    assert "2 restored" in invoke(*command[1:]).stdout
    assert "2 finished" in invoke(*plain, "--overwrite").stdout
    assert check(source, model="none", settings={"restore_color": 1.0})[0] == "finished"
    assert "other options (--restore-color 1)" in invoke(*plain, "--restore-color", 0).stdout
    assert "other options (without --scale 2)" in invoke(*plain, "--scale", 2).stdout
    invoke(*plain, "--restore-color", 0.5, "--overwrite")
    assert "other options (--restore-color 0.5)" in invoke(*plain, "--restore-color").stdout
    assert "2 finished" in invoke(*plain).stdout


@pytest.mark.slow
def test_another_model_keeps_the_corrections_that_were_accepted(family, monkeypatch):
    monkeypatch.setattr("osediff_video.workflow.restore.earlier.suggest_look_options", lambda _: [FADED])
    write_photo(family / "a.jpg")
    restore(family, "out", model="none", settings={"restore_color": 1.0})
    restore(family, "expected", model="fast", settings={"restore_color": 1.0})
    (item,) = restore(family, "out", model="fast", overwrite=True).items
    assert (item.state, item.followed, item.suggestions) == ("done", ("restore_color",), ())
    assert Path("out/a.jpg").read_bytes() == Path("expected/a.jpg").read_bytes()


@pytest.mark.slow
def test_corrections_of_a_video_stay_but_another_option_does_not(family):
    source = write_video(family / "tape.mkv", [0], size=(480, 720), codec="ffv1")
    plain = {"scale": 1.0, "crop": "64x48+0+0"}
    restore(family, "out", model="none", settings=plain | {"aspect": "16:9", "deflicker": True, "crf": 20})
    assert check(source, model="none", settings=plain | {"crf": 20})[0] == "finished"
    (item,) = restore(family, "out", model="none", settings=plain, dry_run=True).items
    assert item.summary.endswith("other options (--crf 20)")


def test_the_report_lists_a_failed_file_under_the_name_of_its_source(family):
    restore(write_photo(family / "a.jpg"), "out", model="none")
    failed = RestoreItem(family / "Tapes/<b>.mov", "Tapes/<b>.mp4", state="failed", summary="<i> is no video")
    page = Restorer("out").write_page([failed]).read_text()
    assert "Tapes/&lt;b&gt;.mov: <span>&lt;i&gt; is no video" in page
