"""The stored results of the benchmarks were measured with today's weights and defaults."""

import json

import pytest

from benchmarks.support import stamp as stamps
from benchmarks.support.stamp import KEY, ROOT, is_bundled, outdated
from image_core.models.catalogue import find_model


@pytest.mark.parametrize("file", sorted((ROOT / "benchmarks" / "results").iterdir()), ids=lambda file: file.stem)
def test_no_stored_result_is_stale(file):
    for number, row in enumerate(map(json.loads, file.read_text(encoding="utf-8").splitlines()), 1):
        assert not outdated(row), f"{file.name}:{number}: measure it again (see benchmarks/README.md), or drop it"
        name = row.get("method", row.get("model", "")).partition(" ")[0]
        assert not is_bundled(name) or name in row[KEY]["weights"], f"{file.name}:{number} names other weights"


def test_another_photo_estimator_makes_only_results_on_images_stale(monkeypatch):
    on_images = stamps.stamp("lite", "image")
    on_video = stamps.stamp("lite")
    monkeypatch.setitem(stamps.AUXILIARY, "photo_estimator", stamps.AUXILIARY["small_print"])
    assert outdated(on_images)
    assert not outdated(on_video)


@pytest.mark.parametrize(
    ("change", "named"),
    [
        (lambda patch: patch.setitem(stamps.DEFAULTS, "temporal_strength", 0.5), "temporal_strength"),
        (lambda patch: patch.setitem(stamps.DEFAULTS, "keep_tones", True), "keep_tones"),
        (lambda patch: patch.setitem(stamps.DEFAULTS, "reuse", False), "reuse"),
        (lambda patch: patch.setitem(stamps.DEFAULTS, "a_new_option", "auto"), "a_new_option"),
        (lambda patch: patch.setitem(stamps.DEFAULTS, "a_new_option", False), None),
        (lambda patch: patch.setitem(stamps.AUXILIARY, "small_faces", stamps.AUXILIARY["small_print"]), "small_faces"),
        (lambda patch: patch.setattr(stamps, "find_model", lambda _: find_model("lite-faithful")), "lite"),
    ],
)
def test_other_weights_or_defaults_make_a_result_stale(change, named, monkeypatch):
    row = json.loads(json.dumps(stamps.stamp("lite")))
    assert not outdated(row) and outdated({"method": "lite"})
    change(monkeypatch)
    assert [reason.split()[0] for reason in outdated(row)] == [named] * bool(named)
