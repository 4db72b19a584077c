"""Up to 0.12.0, a strength of 1 with an automatic deblur was what auto is now."""

import json
from dataclasses import replace

import pytest

from cli.web_ui.memory import Memory
from cli.web_ui.migrations import migrate_entry
from osediff_video import read_preset
from osediff_video.migrations.settings import migrate_manifest
from osediff_video.workflow.restore.comparing import list_stored_forms
from osediff_video.workflow.restore.settings import Settings
from tests.support.released_jobs import RELEASES, read_recorded

each_case = pytest.mark.parametrize(
    ("strength", "deblur", "expected"), [(1.0, "auto", "auto"), (1.0, 0.3, 1), (0.5, "auto", 0.5)]
)


@each_case
def test_a_job_or_a_result(strength, deblur, expected):
    stored = read_recorded("0.12.0")
    stored["settings"] |= {"strength": strength, "deblur": deblur}
    assert migrate_manifest(stored, {}, {})[0]["settings"]["strength"] == expected
    assert migrate_manifest(stored, {"strength": strength}, {})[0]["settings"]["strength"] == strength
    stored["usual"].remove("strength")  # as a number is stored today
    assert migrate_manifest(stored, {}, {})[0]["settings"]["strength"] == strength


@each_case
def test_a_queue_entry(strength, deblur, expected):
    stored = json.loads((RELEASES / "0.12.0" / "queue" / "000001.json").read_text())
    stored["request"] |= {"strength": strength, "restoration": {} if deblur == "auto" else {"deblur": deblur}}
    request = migrate_entry(stored)["request"]
    assert "strength" not in request and request["restoration"].get("strength", "auto") == expected


@each_case
def test_the_remembered_settings(strength, deblur, expected, tmp_path):
    settings = {"strength": strength, "deblur": deblur}
    memory = Memory(tmp_path)
    memory.file.write_text(json.dumps({"settings": settings}))
    assert memory.recall_settings()["settings"]["strength"] == expected
    memory.store_settings(settings, "", [])
    assert memory.recall_settings()["settings"] == settings


def test_a_written_1_stays_in_a_preset(tmp_path):
    (tmp_path / "own.toml").write_text('[image]\nstrength = 1.0\ndeblur = "auto"\n')
    assert read_preset(tmp_path / "own.toml").image.strength == 1


@pytest.mark.parametrize("name", ["web", RELEASES / "0.11.0" / "settings" / "Family tapes.toml"], ids=["web", "saved"])
def test_a_preset_of_a_release_has_auto_and_its_restored_files_still_count(name):
    preset = read_preset(name)
    assert preset.image.strength == "auto"
    former = Settings(replace(preset, given={**preset.given, "strength": 1.0})).compute_fingerprint(False)
    assert former in [form.compute_fingerprint(False) for form in list_stored_forms(Settings(preset))]
