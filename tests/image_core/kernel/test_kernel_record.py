"""The committed libraries belong to the committed C. This needs no compiler; test_kernel.py rebuilds them."""

import json

import pytest

from image_core.kernel.build import RECORD, hash_libraries
from image_core.kernel.choice import BUILT


def test_the_libraries_were_built_from_these_sources():
    recorded = json.loads(RECORD.read_text(encoding="utf-8"))
    assert hash_libraries() == recorded, "run `python -m image_core.kernel.build`, and commit all that it writes"
    assert {path.name for path in BUILT.iterdir()} == set(recorded)


@pytest.mark.parametrize("change", ["flow.c", "lanes.h", "windows.c", "new.h", "FLAGS"])
def test_any_change_of_the_source_outdates_the_libraries(change, tmp_path, monkeypatch):
    for path in RECORD.parent.glob("*.[ch]"):
        (tmp_path / path.name).write_text(path.read_text(encoding="utf-8"), encoding="utf-8", newline="\r\n")
    before = hash_libraries()
    monkeypatch.setattr("image_core.kernel.build.HERE", tmp_path)
    assert hash_libraries() == before
    if change == "FLAGS":
        monkeypatch.setattr("image_core.kernel.build.FLAGS", ("-O2",))
    else:
        (tmp_path / change).write_text("int changed;")
    assert all(hashes["source"] != before[name]["source"] for name, hashes in hash_libraries().items())
