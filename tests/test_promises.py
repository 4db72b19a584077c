"""The manual of the last release still holds, and what releases stored still opens: see `tests/releases/README.md`."""

import json
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from click.testing import CliRunner
from packaging.version import Version
from PIL import Image

from cli.main import cli
from cli.web_ui.entries import read_entry
from cli.web_ui.memory import Memory
from osediff_video import read_preset
from osediff_video.planning.resolve import resolve_job
from osediff_video.workflow.restore.settings import Settings
from tests.releases.list_names import list_commands, list_json_keys, list_models, list_python_names, list_recipe_keys
from tests.releases.write_finished import COMMANDS
from tests.support.every_kind import KIND_NAMES, models  # noqa: F401
from tests.support.media_files import sample_image, write_video

ROOT = Path(__file__).parents[1]
RELEASES = ROOT / "tests" / "releases"

REMOVED = ()
"""Names that the manual of 0.14.0 shows and that are gone. The changelog gives the upgrade step of each."""


def list_releases(with_folder):
    return sorted(path.parent.name for path in RELEASES.glob(f"*/{with_folder}"))


def test_the_names_in_the_manual_of_the_last_release_exist():
    shown = set((RELEASES / "0.14.0" / "names.txt").read_text().splitlines())
    offered = {*list_commands(), *list_recipe_keys(), *list_json_keys(), *list_models()}
    imports = {tuple(name.split()[1:3]) for name in shown if re.fullmatch(r"python \S+ \w+", name)}
    for module, name in imports:
        offered.update(list_python_names(module, name))
    missing = {re.split(r"[ .]", name)[-1] for name in shown - offered}
    assert missing == set(REMOVED), shown - offered


def test_the_changelog_names_what_was_removed():
    upgrade_steps = (ROOT / "CHANGELOG.md").read_text().partition("\n## 0.14.0")[0]
    assert not [name for name in REMOVED if name not in upgrade_steps]


@pytest.mark.parametrize("release", list_releases("queue"))
def test_a_stored_queue_opens_with_all_that_was_asked(release):
    files = sorted((RELEASES / release / "queue").iterdir())
    assert [read_entry(file).state for file in files] == ["done", "paused", "waiting"]
    for file in files:
        request = read_entry(file).request
        stored = json.loads(file.read_text())["request"]
        if (strength := stored.pop("strength", 1)) != 1:  # a field of its own up to 0.12.0
            stored["restoration"] = {"strength": strength}
        assert stored.items() <= vars(request).items() and request.words()


@pytest.mark.parametrize("release", list_releases("settings"))
def test_the_stored_settings_of_the_web_ui_open_whole(release):
    folder = RELEASES / release / "settings"
    stored = json.loads((folder / "memory.json").read_text())["settings"]
    stored.pop("fixed", None)  # stored up to 0.11.0
    assert stored.items() <= Memory(folder).recall_settings()["settings"].items()
    preset = read_preset(folder / "Family tapes.toml")
    assert (preset.model, preset.image.denoise, preset.video.size) == ("lite-x2-small", 0.4, "1080p")
    assert preset.encoding.tv


@pytest.mark.parametrize("name", ["lite-cascade", "Lite-Cascade", "lite-vivid"])
def test_stored_settings_that_name_a_former_model_get_its_successor(name, tmp_path):
    preset = tmp_path / "preset.toml"
    preset.write_text(f'model = "{name}"')
    assert read_preset(preset).model == "lite"

    entry = json.loads((RELEASES / "0.4.0" / "queue" / "000003.json").read_text())
    entry["request"]["model"] = name
    (tmp_path / "000003.json").write_text(json.dumps(entry))
    assert read_entry(tmp_path / "000003.json").request.model == "lite"

    memory = Memory(tmp_path)
    memory.store_settings({"model": name}, "", [])
    assert memory.recall_settings()["settings"] == {"model": "lite"}


def test_a_preset_keeps_the_users_own_model_of_a_former_name(tiny_bundle, tmp_path, monkeypatch):
    monkeypatch.setattr("image_core.models.catalogue.models_folder", lambda: tmp_path)
    shutil.copytree(tiny_bundle.path, tmp_path / "lite-cascade")
    preset = tmp_path / "preset.toml"
    preset.write_text('model = "lite-cascade"')
    assert read_preset(preset).model == "lite-cascade"


@pytest.mark.integration
@pytest.mark.parametrize("release", list_releases("finished"))
@pytest.mark.parametrize("result", COMMANDS)
def test_what_a_release_finished_counts(release, result, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(RELEASES / release / "finished", tmp_path / "copy"))
    monkeypatch.setattr("platformdirs.user_state_path", lambda *_, **__: tmp_path / "copy" / "state")
    written = Path(result).stat().st_mtime_ns
    outcome = CliRunner().invoke(cli, [*COMMANDS[result].split(), "--device", "cpu"])
    assert outcome.exit_code == 0 and "finished by an earlier run" in outcome.output, outcome.output
    assert Path(result).stat().st_mtime_ns == written


def test_the_version_is_not_that_of_a_release():
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    assert Version(version) > max(Version(release) for release in list_releases("in.mkv"))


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


def list_model_commands():
    for kind in KIND_NAMES:
        for line in COMMANDS_OF_MODELS:
            if kind in WITH_STILL or not line.startswith("still"):
                yield kind, line


@pytest.mark.ci_cases(
    "none-image in.png -o out.png",
    "none-image in.png --dry-run",
    "none-probe in.png",
    "compact-image in.png -o out.png",
    "compact-probe in.mkv",
    "compact-probe in.png",
    "compact-plan in.mkv -o out.mkv",
    "cascade-image in.png -o out.png",
    "cascade-probe in.mkv",
    "cascade-probe in.png",
    "cascade-plan in.mkv -o out.mkv",
    "cascade-still in.mkv --at 0 -o out.png",
    "lite-image in.png -o out.png",
    "lite-probe in.mkv",
    "lite-probe in.png",
    "lite-plan in.mkv -o out.mkv",
    "lite-still in.mkv --at 0 -o out.png",
    "community-upscale in.mkv --dry-run",
    "community-image in.png -o out.png",
    "community-image in.png --dry-run",
    "community-probe in.mkv",
    "community-probe in.png",
    "community-plan in.mkv -o out.mkv",
    "community-bundle-image in.png -o out.png",
    "community-bundle-image in.png --dry-run",
    "community-bundle-probe in.mkv",
    "community-bundle-probe in.png",
    "community-bundle-plan in.mkv -o out.mkv",
    "onnx-image in.png -o out.png",
    "onnx-image in.png --dry-run",
    "onnx-probe in.mkv",
    "onnx-probe in.png",
    "onnx-plan in.mkv -o out.mkv",
    "stable-diffusion-probe in.mkv",
    "stable-diffusion-probe in.png",
    "dual-lora-probe in.png",
    "distilled-restore in.mkv in.png -o out --scale 2",
    "distilled-probe in.mkv",
    "distilled-probe in.png",
    "seedvr2-probe in.png",
)
@pytest.mark.integration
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
