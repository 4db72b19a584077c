"""The list of models: one entry for each name, what the large ones need, and how a download's end is told."""

import re
import shutil
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from cli.web_ui import model_downloads
from cli.web_ui.model_rows import list_choices, list_rows
from cli.web_ui.models import Models
from image_core.models import catalogue
from image_core.models.download import faces, requirements
from image_core.models.published import KNOWN
from osediff_video import DownloadError, ModelNotFoundError, list_models, pull_model, verify_model
from osediff_video.options.model_labels import label_model
from osediff_video.workflow.models.verdict import locate_verdict
from tests.support.hub_server import hash_file
from tests.support.recorded_calls import invoke

MANUAL = Path(__file__).parents[2] / "docs" / "sd21.md"
LARGE = ("sd21", "pisa-sr", "adcsr", "seedvr2")


@pytest.fixture(autouse=True)
def empty_home(tmp_path, monkeypatch):
    monkeypatch.setattr("image_core.models.catalogue.models_folder", lambda: tmp_path / "models")
    monkeypatch.setattr("image_core.models.download.pull.downloads_folder", lambda: tmp_path / "downloads")
    monkeypatch.setattr("platformdirs.user_state_path", lambda *_, **__: tmp_path / "state")


def find_row(name, **options):
    return next(row for row in Models().listed(**options)["models"] if row["name"] == name)


def test_a_model_has_one_label():
    assert set(map(label_model, ("auto", "standard", "auto-crisp", "lite", "lite-x2"))) == {"Standard"}
    assert [label_model(name) for name in ("sd21", "models/mine.pth", "deh264")] == ["OSEDiff", "mine.pth", "deh264"]


def test_standard_is_one_entry_and_no_description_names_its_networks():
    labels = [label for label, _ in list_choices(list_models())]
    assert labels == ["Fast", "Standard", "Faithful", "lite-x2-fast", "Resize only"]
    assert not [row for row in list_rows(list_models()) if re.search(r"\blite\b", row["description"])]
    assert find_row("lite-x2")["label"] == "Standard" and find_row("lite-x2")["variant"]


@pytest.mark.parametrize("name", LARGE)
def test_a_large_model_is_offered_with_the_figures_of_the_manual(name):
    [model] = [model for model in list_models() if model.name == name]
    assert not model.installed and model.untested and "Apache-2.0" in model.licence
    needed = {one.resource: one.needed_bytes / 1e9 for one in model.requirements}
    figures = f"| `{name}` | {needed['vram']:g} | {needed['ram']:g} | {needed['disk']:.1f} |"
    assert figures in MANUAL.read_text(encoding="utf-8")


def test_the_gpu_is_measured_only_on_request(monkeypatch):
    card = SimpleNamespace(get_device_properties=lambda _: SimpleNamespace(total_memory=6.4e9))
    monkeypatch.setitem(sys.modules, "torch", SimpleNamespace(cuda=card, __spec__=True))
    monkeypatch.setattr(requirements, "may_have_gpu", lambda: True)
    monkeypatch.setattr(requirements, "choose_device_name", lambda _: "cuda:0")
    assert find_row("sd21")["needs"][1]["is_met"] is None
    assert [find_row(name, find_gpu=True)["needs"][1]["is_met"] for name in LARGE] == [True, True, True, False]


@pytest.mark.slow
@pytest.mark.integration
def test_listing_does_not_import_torch():
    program = (
        "import sys, image_core.models.download.requirements as requirements; "
        "requirements.may_have_gpu = lambda: True; "
        "from cli.web_ui.models import Models; Models().listed(); assert 'torch' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", program], check=True)


def test_a_verdict_is_kept_until_the_model_is_installed_again(tmp_path):
    folder = shutil.copytree(catalogue.EMBEDDED / "lite-x2-fast", tmp_path / "models" / "mine")
    (folder / "network.safetensors").write_bytes(b"damaged")
    assert "altered or damaged" in verify_model("mine").problems[0]
    assert find_row("mine")["verdict"]["passed"] is False
    stored = locate_verdict("mine").read_text()
    locate_verdict("mine").write_text(stored[:20])
    assert find_row("mine")["verdict"] is None
    locate_verdict("mine").write_text(stored)
    (folder / "bundle.json").touch()
    assert find_row("mine")["verdict"] is None
    with pytest.raises(ModelNotFoundError, match="not installed"):
        verify_model("sd21")


@pytest.mark.integration
def test_a_process_that_dies_gives_one_line(monkeypatch):
    monkeypatch.setattr(model_downloads, "COMMAND", [sys.executable, "-S", "-c", "raise SystemExit(9)"])
    models = Models()
    with pytest.raises(DownloadError, match=r"^ended unexpectedly while preparing \(exit code 9\).*gui$"):
        models.pull("sd21")
    assert not models.progress()
    assert [row["name"] for row in models.listed()["models"] if row["failure"]] == ["sd21"]


@pytest.mark.integration
def test_a_disk_without_room_gives_one_line_and_keeps_what_was_downloaded(tmp_path, monkeypatch):
    program = (
        "import shutil, sys; from cli.web_ui.model_process import main; "
        "shutil.disk_usage = lambda _: shutil._ntuple_diskusage(10**9, 10**9, 0); main(sys.argv[1])"
    )
    monkeypatch.setattr(model_downloads, "COMMAND", [sys.executable, "-c", program])
    for name, value in {"XDG_CACHE_HOME": tmp_path, "XDG_DATA_HOME": tmp_path, "HF_HUB_OFFLINE": 1}.items():
        monkeypatch.setenv(name, str(value))
    part = tmp_path / "osediff" / "downloads" / KNOWN["sd21"].download.folder / "osediff.pkl.0.part"
    part.parent.mkdir(parents=True)
    part.write_bytes(b"begun")
    with pytest.raises(DownloadError, match=r"^.*5\.2 GB are needed.*make room$"):
        Models().pull("sd21")
    assert part.read_bytes() == b"begun"


INSTALLING_FOR_EVER = """
import sys, time, pathlib, osediff_video
from cli.web_ui.model_process import main
from image_core.bundle import new_bundle

def install(name, progress):
    with new_bundle(pathlib.Path(sys.argv[1], name)):
        progress(1, 1)
        while True:
            time.sleep(0.01)

osediff_video.pull_model = install
main(sys.argv[2])
"""


@pytest.mark.integration
def test_a_cancelled_installation_leaves_no_folder(tmp_path, monkeypatch):
    (folder := tmp_path / "installed").mkdir()
    monkeypatch.setattr(model_downloads, "COMMAND", [sys.executable, "-c", INSTALLING_FOR_EVER, str(folder)])
    download = model_downloads.Download("sd21")
    while download.is_running and not download.describe()["text"].startswith("Installing (0:0"):
        time.sleep(0.02)
    assert list(folder.iterdir())
    download.stop()
    download.wait()
    assert not list(folder.iterdir()) and not download.error


def test_the_face_models_are_pulled_and_checked_like_the_others(hub, monkeypatch):
    for name in faces.HASHES:
        (hub.root / name).write_text(name)
        monkeypatch.setitem(faces.URLS, name, f"{hub.address}/{name}")
        monkeypatch.setitem(faces.HASHES, name, hash_file(hub.root / name, as_blob=False))
    assert find_row("faces")["state"] == "absent" and "faces" not in [model.name for model in list_models()]
    steps = []
    pull_model("faces", lambda done, total: steps.append(done == total))
    assert steps == [False, False, True] and not verify_model("faces").problems
    assert find_row("faces")["verdict"]["passed"] and not find_row("faces")["is_upscaler"]


def test_the_command_and_the_web_ui_agree_on_speeds_at_x2():
    minutes = dict(re.findall(r"^([\w-]+): +x2 .* ([\d.]+) min", invoke("models", "list", code=0), re.M))
    shown = {row["name"]: float(row["job_speed"]) for row in list_rows(list_models()) if row["name"] in minutes}
    assert len(shown) > 4
    assert shown == pytest.approx({name: float(minutes["lite-x2"]) / float(minutes[name]) for name in shown}, rel=0.1)
