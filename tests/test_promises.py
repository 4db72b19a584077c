"""What releases offered works on: see `tests/releases/README.md`."""

import json
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import click
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from cli.web_ui.memory import Memory
from cli.web_ui.queue import read_entry
from image_core.models.catalogue import ALIASES, find_model
from osediff_video import MADE_EARLIER, Damage, read_preset
from osediff_video.resolve.job import resolve_job
from osediff_video.workflow.restore.settings import Settings
from tests.releases.list_offers import NOT_REPORTED, commands, positions, public_names, recipe_words, reported
from tests.releases.write_finished import COMMANDS
from tests.support.every_kind import KIND_NAMES, models  # noqa: F401
from tests.support.media_files import sample_image, write_video
from train.settings.data import DataConfig
from train.settings.read import build
from train.settings.recipe import Recipe

ROOT = Path(__file__).parents[1]
RELEASES = ("0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0")
"""Commits: 0.1.0 is 0a90805, 0.2.0 fe4f04b, 0.3.0 0fdfca2 (it reports 0.2.0), 0.4.0 447d705, 0.5.0 978b048,
0.6.0 3338da1, 0.7.0 a10a5f94, 0.8.0 82151bc0, 0.9.0 66c3e6c5, and 0.10.0 d7b67824."""

WITH_QUEUE = RELEASES[3:]


@pytest.fixture(params=RELEASES)
def offers(request):
    return json.loads((ROOT / "tests" / "releases" / request.param / "offers.json").read_text())


def test_every_command_takes_the_options_that_it_took(offers):
    now = dict(commands(cli, click.Context(cli)))
    for name, options in offers["commands"].items():
        command = cli
        for word in name.split():
            command = command.get_command(click.Context(command), word)
        for flag, choices in options.items():
            assert flag in now[name] or flag in command.former, f"{name} {flag}"
            assert set(choices) <= set(now[name].get(flag, choices)), f"{name} {flag}"


def test_every_word_of_a_recipe_is_read(offers):
    now = dict(recipe_words(Recipe))
    for name, choices in offers["recipe"].items():
        assert name in now and set(choices) <= set(now[name] or choices), name  # without choices it takes any word
    words = {"mixture": {"film": 0.5, "light": 0.5}}
    assert build(DataConfig, words, "recipe").mixture == {"video": 0.5, "light": 0.5}


@pytest.mark.integration
def test_reports_keep_their_names(offers):
    controls = Damage((0, 0, 0, 0)).controls()  # `probe` prints these as the library names them
    assert set(offers["reported"]) - NOT_REPORTED <= reported(ROOT / "cli") | {*controls, MADE_EARLIER}


def test_every_model_has_a_successor(offers):
    for name in offers["models"]:
        said = []
        assert find_model(name, said.append).config.name == ALIASES.get(name, name) or "successor" in said[0]


def test_public_names_keep_their_parameters(offers):
    now = public_names()
    for name, parameters in offers["public"].items():
        assert name in now and set(parameters) <= set(now[name]), name


def test_arguments_keep_their_positions(offers):
    """A new parameter or field goes last, or is keyword-only."""
    now = positions()
    for name, before in offers.get("positions", {}).items():
        assert name == "VideoOptions" or now[name][: len(before)] == before, name  # it has two orders, see below


@pytest.mark.parametrize("release", WITH_QUEUE)
def test_a_stored_queue_opens_with_all_that_was_asked(release):
    files = sorted((ROOT / "tests/releases" / release / "queue").iterdir())
    assert [read_entry(file).state for file in files] == ["done", "paused", "waiting"]
    for file in files:
        request = read_entry(file).request
        assert json.loads(file.read_text())["request"].items() <= vars(request).items() and request.words()


def test_the_stored_settings_of_the_web_ui_open_whole():
    folder = ROOT / "tests/releases/0.10.0/settings"
    stored = json.loads((folder / "memory.json").read_text())["settings"]
    assert stored.items() <= Memory(folder).recall_settings()["settings"].items()
    preset = read_preset(folder / "Family tapes.toml")
    assert (preset.model, preset.image.denoise, preset.video.size) == ("lite-x2-small", 0.4, "1080p")
    assert preset.encoding.tv


@pytest.mark.integration
@pytest.mark.parametrize("release", ["0.9.0", "0.10.0"])
@pytest.mark.parametrize("result", COMMANDS)
def test_what_a_release_finished_counts(release, result, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(ROOT / "tests/releases" / release / "finished", tmp_path / "copy"))
    monkeypatch.setattr("platformdirs.user_state_path", lambda *_, **__: tmp_path / "copy" / "state")
    written = Path(result).stat().st_mtime_ns
    outcome = CliRunner().invoke(cli, [*COMMANDS[result].split(), "--device", "cpu"])
    assert outcome.exit_code == 0 and "finished by an earlier run" in outcome.output, outcome.output
    assert Path(result).stat().st_mtime_ns == written


def test_the_version_is_not_that_of_a_release():
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    assert tuple(map(int, version.split("."))) > tuple(map(int, RELEASES[-1].split(".")))


@pytest.mark.integration
def test_the_package_runs_as_a_module():
    done = subprocess.run([sys.executable, "-m", "osediff_video", "--help"], capture_output=True, text=True, check=True)
    assert "osediff-video" in done.stdout and "upscale" in done.stdout


COMMANDS_OF_MODELS = {
    "upscale in.mkv -o out.mkv": "out.mkv",
    "upscale in.mkv --dry-run": None,
    "image in.png -o out.png": "out.png",
    "image in.png --dry-run": None,
    "restore in.mkv in.png -o out --scale 2": "out/in.mp4",
    "restore in.mkv in.png --dry-run --scale 2": None,
    "probe in.mkv": None,
    "probe in.png": None,
    "preview in.mkv --at 0 -o out.mp4": "out.mp4",
    "plan in.mkv -o out.mkv": "out.mkv.osediff",
    "watch . -o ../watched --once --settle 0.1": "../watched",
    "still in.mkv --at 0 -o out.png": "out.png",
}
"""What took a model in 0.8.0 to 0.10.0, and what it writes. `still` took only those with a latent."""

WITH_STILL = ("none", "cascade", "lite", "stable-diffusion", "dual-lora")
ALWAYS = "restore in.mkv in.png -o out --scale 2"


def list_model_commands():
    for kind in KIND_NAMES:
        for line in COMMANDS_OF_MODELS:
            if kind in WITH_STILL or not line.startswith("still"):
                is_quick = line == ALWAYS and kind in ("none", "community", "distilled")
                yield pytest.param(kind, line, marks=pytest.mark.integration if is_quick else pytest.mark.slow)


@pytest.mark.parametrize(("kind", "line"), list(list_model_commands()))
def test_every_kind_of_model_runs_through_every_command(kind, line, models, tmp_path, monkeypatch):  # noqa: F811
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    write_video(Path("in.mkv"), [0, 512], size=(16, 16))
    Image.fromarray(sample_image(0, 16, 16)).save("in.png")
    outcome = CliRunner().invoke(cli, [*line.split(), "--model", models[kind]])
    assert outcome.exit_code == 0 and "without effect" not in outcome.output, outcome.output
    assert Path(COMMANDS_OF_MODELS[line] or ".").exists()


@pytest.mark.parametrize(
    ("kinds", "settings"),
    [
        ("none community onnx stable-diffusion distilled seedvr2", {"reuse": False}),
        ("none compact seedvr2", {"detail_every": 2}),
        ("none seedvr2", {"temporal_strength": 0.5}),
        ("none", {"fuse": True}),
        ("none", {"realtime": True}),
        ("none", {"strength": 0.5, "adaptive": True, "color_fix": "adain", "keep_tones": True, "tile_px": 256}),
        ("none compact cascade stable-diffusion distilled seedvr2", {"keep_grid": True}),
        ("compact cascade", {"prefilter": "lite-x2"}),
        ("cascade lite", {"prompt_mode": "none"}),
    ],
    ids=str,
)
@pytest.mark.integration
def test_what_was_accepted_without_effect_gets_a_note(kinds, settings, models):  # noqa: F811
    asked = Settings(values=settings)
    for kind in kinds.split():
        resolved = resolve_job(models[kind], asked.image, asked.video)
        assert not resolved.refusals and len(resolved.notes) == len(settings), kind
