"""The reader returns every recorded job in today's form."""

import dataclasses
import re
from pathlib import Path

import pytest

from image_core.options.upscale import UpscaleOptions
from osediff_video.job.first_pass import read_first_pass
from osediff_video.job.manifest import UNDECISIVE, Manifest
from osediff_video.job.order import order_from, order_values
from osediff_video.job.record import read_record, write_record
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.migrations.jobs import INTERNAL_AUTO, JOB_FORMAT
from osediff_video.migrations.settings import migrate_manifest
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.sources.identity import is_unchanged
from tests.support.released_jobs import RELEASES, read_files, read_recorded

FIELDS = {field.name for kind in (UpscaleOptions, VideoOptions, EncoderPlan) for field in dataclasses.fields(kind)}
SETTINGS = FIELDS - UNDECISIVE | {"model", "segment_frames"}


@pytest.mark.parametrize("release", sorted(path.name for path in RELEASES.glob("[0-9]*")))
def test_every_recorded_job_has_todays_form(release, tmp_path):
    folders = sorted((RELEASES / release).glob("*.osediff"))
    assert folders
    for folder in folders:
        files = read_files(folder)
        sources = sorted(folder.parent.glob("*.mkv"))
        (record,) = (one for path in sources if is_unchanged([path], (one := read_record(folder, [path])).source))
        settings = record.manifest.settings
        assert record.migration.values["format"] == JOB_FORMAT and re.fullmatch(r"\d+\.\d+\.\d+", record.program)
        assert settings.keys() - {"stages"} == SETTINGS, folder
        assert {name for name in record.manifest.usual if not name.startswith("option ")} <= SETTINGS, folder
        assert settings["deinterlace"] == "auto"
        assert (read_first_pass(folder) is not None) == ("survey.json" in files), folder
        assert read_files(folder) == files

        write_record(tmp_path, record.source, record.source_name, record.manifest, record.program)
        again = read_record(tmp_path)
        assert again.manifest == record.manifest and again.migration.values == again.migration.stored, folder


def migrate(release, asked=None, digests=None, **settings):
    stored = {"settings": read_recorded(release)["settings"] | settings, "computation": {}, "usual": []}
    values, notes = migrate_manifest(stored, asked or {}, digests or {})
    return Manifest(**values), notes


@pytest.mark.parametrize(
    ("recorded", "expected"),
    [
        ("lite-vivid 9b8a051ed671706a bfloat16", "lite 9b8a051ed671706a bfloat16"),
        ("lite-cascade 47e7f51d1a627397 float32", "lite 47e7f51d1a627397 float32"),
        ("lite-cascade 0123456789abcdef float32", "lite-cascade 0123456789abcdef float32"),  # the user's own
        ("lite 453ea4038fbf5ea1 float32 openvino-int8 2026.2.0", "lite 453ea4038fbf5ea1 float32"),
        ("mine aaaaaaaaaaaaaaaa float32", "mine bbbbbbbbbbbbbbbb float32"),
    ],
)
def test_a_model_gets_its_present_identity(recorded, expected):
    manifest, notes = migrate("0.4.0", digests={"a" * 16: "b" * 16}, model=recorded)
    assert (manifest.settings["model"], notes) == (expected, [])


@pytest.mark.parametrize(("release", "is_replaced"), [("0.7.0", True), ("0.8.0", False)])
def test_the_model_that_fast_stood_for_counts_as_replaced_weights(release, is_replaced):
    present = "lite-x2-small 0123456789abcdef float32"
    manifest, notes = migrate(release, {"model": present}, model="lite-x2-fast fedcba9876543210 float32")
    assert (manifest.settings["model"] == present) == bool(notes) == is_replaced


def test_only_work_of_releases_without_the_option_counts_for_a_tv():
    assert migrate("0.8.0", {"tv": True})[0].settings["tv"]
    assert not migrate("0.9.0", {"tv": True})[0].settings["tv"]


@pytest.mark.parametrize("value", [*INTERNAL_AUTO, "matched"])
def test_internal_values_of_deinterlace_are_read_from_orders_and_refused_from_users(value):
    stored = order_values(Order(Path("in.mkv"), Path("out.mkv"), 2.0))
    stored["options"] |= {"deinterlace": value, "detection": 1}
    assert order_from(stored, Path("out.mkv")).options.deinterlace == ("film" if value == "matched" else "auto")
    with pytest.raises(ValueError, match="deinterlace must be one of"):
        VideoOptions(deinterlace=value)
