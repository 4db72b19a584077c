"""The stored results of the benchmarks were measured with today's weights and defaults."""

import json

import pytest

from benchmarks.support.stamp import KEY, ROOT, is_bundled, outdated


@pytest.mark.parametrize("file", sorted((ROOT / "benchmarks" / "results").iterdir()), ids=lambda file: file.stem)
def test_no_stored_result_is_stale(file):
    for number, row in enumerate(map(json.loads, file.read_text(encoding="utf-8").splitlines()), 1):
        assert not outdated(row), f"{file.name}:{number}: measure it again (see benchmarks/README.md), or drop it"
        name = row.get("method", row.get("model", "")).partition(" ")[0]
        assert not is_bundled(name) or name in row[KEY]["weights"], f"{file.name}:{number} names other weights"
