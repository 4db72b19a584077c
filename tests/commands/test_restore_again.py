"""`restore` on a folder with results: which count as finished, and which one a printed command redoes."""

import html
import json
import re
import shlex
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from osediff_video import Restorer, find_sources, restore
from tests.commands.test_restore import invoke, write_clip, write_photo

pytestmark = pytest.mark.integration


def keep_both(source, name, **arguments):
    """Restore a file under another name, as the web UI does."""
    restorer = Restorer("out", **arguments)
    item = replace(find_sources(source, "out")[0], target=restorer.output / name, is_named=True)
    assert restorer.run(restorer.plan(item, estimate=False)).state == "done"
    restorer.write_page()


def check(source, **arguments):
    item = Restorer("out", **arguments).check(find_sources(source, "out")[0])
    return item.state, item.target.name


def read_files(pattern):
    return {path.name: path.read_bytes() for path in Path("out").glob(pattern)}


def rewrite_records(change):
    for path in Path("out/.report").glob("*-record.json"):
        path.write_text(json.dumps(change(json.loads(path.read_text()))))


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
    rewrite_records(lambda record: record | {"suggestions": [["--scale 2", "a reason"]]})
    page = Restorer("out").write_page().read_text()
    before = read_files("*a*.??g")
    commands = re.findall("<code>osediff-video (restore .*?)</code>", page)
    (command,) = (html.unescape(one) for one in commands if "a (2)" in one)
    with monkeypatch.context() as patch:
        patch.chdir("out")
        assert "1 restored" in invoke(*shlex.split(command)).stdout
    after = read_files("*a*.??g")
    assert [name for name in after if after[name] != before[name]] == ["-a (2).png"]
    assert len(read_files(".report/*-record.json")) == 2

    refused = invoke("restore", write_clip(family / "b.mkv"), "-o", "out/a.jpg", "--overwrite")
    assert "is the result of one photo" in refused.output
