"""New weights, defaults and presets end no job, and what was finished before them counts."""

import json
import shutil
from dataclasses import replace
from fractions import Fraction

import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from image_core.errors import OutputError
from image_core.options.upscale import UpscaleOptions
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video import Encoding, VideoOptions, read_preset
from osediff_video.job.result_record import UNKNOWN_SETTINGS
from osediff_video.job.result_store import find_record, locate_state
from osediff_video.migrations.results import hash_path
from osediff_video.migrations.settings import BEFORE_IT_EXISTED, RELEASED_PRESETS
from osediff_video.planning import presets
from osediff_video.planning.order import Order
from osediff_video.run import segments as missing_segments
from osediff_video.sources.identity import stamp_of
from tests.cli.test_cli import run as command
from tests.support.jobs import upscale_video
from tests.support.media_files import write_video
from tests.support.plain_resize import PlainResize
from tests.support.released_jobs import record_as_released
from tests.support.split_jobs import plan_job

pytestmark = pytest.mark.integration


def by_preset(source, target, name, **image):
    preset = read_preset(name)
    model = PlainResize().with_options(replace(preset.image, **image))
    return upscale_video(source, target, model, preset.encoding, preset.video)


def as_released(name):
    """Return the arguments that a preset stood for in the releases."""
    given = RELEASED_PRESETS[name]
    image, video = (
        kind(**{key: value for key, value in given.items() if key in kind.__dataclass_fields__})
        for kind in (UpscaleOptions, VideoOptions)
    )
    video = replace(video, deinterlace=read_preset(name).video.deinterlace)
    return PlainResize().with_options(image), Encoding(crf=float(given["option crf"])), video


def without_later_settings(settings):
    return {name: value for name, value in settings.items() if name not in BEFORE_IT_EXISTED}


@pytest.mark.parametrize("name", RELEASED_PRESETS)
def test_the_result_of_a_released_preset_counts(here, name):
    source, target = here / "in.mkv", here / "out.mkv"
    upscale_video(source, target, *as_released(name))
    record_as_released(target, without_later_settings)
    assert by_preset(source, target, name).already_finished
    with pytest.raises(OutputError, match="other settings"):
        by_preset(source, target, name, strength=0.123)
    with pytest.raises(OutputError, match="other settings"):
        by_preset(source, target, "vhs" if name != "vhs" else "dvd")


@pytest.mark.slow
def test_a_video_whose_settings_are_only_a_hash_counts_with_a_note(here):
    words = "upscale", here / "in.mkv", "-o", here / "out.mkv", "--model", "none"
    command(*words)
    record_as_released(here / "out.mkv")
    said = command(*words)
    assert "nothing to do" in said and said.count(UNKNOWN_SETTINGS) == 1


@pytest.mark.parametrize("model", ["lite 453ea4038fbf5ea1 float32", "lite-x2 491179fdc1102713 float32"])
def test_the_command_finds_what_a_released_model_finished(here, model):
    upscale_video(here / "in.mkv", here / "in_x2.mkv", *as_released("vhs"))
    record_as_released(here / "in_x2.mkv", lambda settings: without_later_settings(settings) | {"model": model})
    assert "nothing to do" in command("upscale", here / "in.mkv", "--preset-file", "vhs", "--device", "cpu")


def test_the_job_of_a_released_preset_keeps_its_size(here):
    model, encoding, video = as_released("dvd")
    plan_job(Order(here / "in.mkv", here / "out.mkv", 2.0, encoding, video), model)
    path = here / "out.mkv.osediff" / "manifest.json"
    values = read_sealed(path)
    write_sealed(path, values | {"settings": without_later_settings(values["settings"])})
    by_preset(here / "in.mkv", here / "out.mkv", "dvd")
    assert find_record(here / "out.mkv").settings["settings"]["width"] == values["settings"]["width"]


@pytest.mark.slow
def test_work_outlasts_a_change_of_its_preset(tmp_path, monkeypatch):
    folder = shutil.copytree(presets.SHIPPED, tmp_path / "planning" / "preset_files")
    monkeypatch.setattr(presets, "SHIPPED", folder)
    source = write_video(tmp_path / "in.mkv", [0, 40], time_base=Fraction(1, 1000), last_duration=40)
    (folder / "web.toml").write_text("[image]\nscale = 2\nkeep_tones = true\n[encoding]\ncrf = 20\n")
    by_preset(source, tmp_path / "done.mkv", "web")
    old = read_preset("web")
    plan_job(Order(source, tmp_path / "begun.mkv", 2, old.encoding, old.video), PlainResize().with_options(old.image))
    (folder / "web.toml").write_text("[image]\nscale = 2\nstrength = 0.5\n[encoding]\ncrf = 22\n")
    assert by_preset(source, tmp_path / "done.mkv", "web").already_finished
    seen, build_pipeline = [], missing_segments.build_pipeline
    monkeypatch.setattr(missing_segments, "build_pipeline", lambda *given: seen.append(given) or build_pipeline(*given))
    by_preset(source, tmp_path / "begun.mkv", "web")
    assert seen[0][1].options == old.image and dict(seen[0][0].encoder.options)["crf"] == "20"


def test_an_image_of_a_release_counts_with_a_note_while_its_source_is_unchanged(tmp_path):
    source = tmp_path / "in.png"
    target = tmp_path / "out.png"
    Image.new("RGB", (8, 8)).save(source)
    Image.new("RGB", (32, 32), "teal").save(target)
    journal = locate_state() / "images" / f"{hash_path(tmp_path)}.jsonl"
    journal.parent.mkdir(parents=True, exist_ok=True)
    settings = "cc9f2d755d5618da"  # what 0.4.0 wrote for --preset-file dvd
    journal.write_text(json.dumps([target.name, stamp_of([target]), stamp_of([source]), settings]))
    words = ["image", str(source), "-o", str(target), "--model", "none"]
    said = command(*words)
    assert "nothing to do" in said and said.count(UNKNOWN_SETTINGS) == 1
    Image.new("RGB", (8, 9)).save(source)
    assert "another source" in CliRunner().invoke(cli, words).output
