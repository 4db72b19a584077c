"""Pull and import the published one-step models: what is downloaded when, and how each failure is reported."""

import errno
import shutil
from pathlib import Path

import pytest
import torch
from safetensors.torch import load_file

from image_core.bundle import read_bundle, verify_bundle
from image_core.models.download.pull import pull
from image_core.models.published import KNOWN
from osediff_video import list_models, pull_model
from tests.support import published_files
from tests.support.published_files import DECODER, NETWORK
from tests.support.recorded_calls import invoke

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def files(tmp_path_factory, tiny_base, tiny_weights):
    folder = tmp_path_factory.mktemp("published")
    published_files.write_adcsr(folder)
    published_files.write_pisa_sr(tiny_base, folder / "pisa_sr.pkl")
    shutil.copy(tiny_weights, folder)
    torch.save({"vae": {}, "unet": {}}, folder / "namesake.pkl")
    torch.save({"weight": torch.ones(1)}, folder / "foreign.pkl")
    (folder / "cut.pkl").write_bytes(tiny_weights.read_bytes()[:9000])
    return folder


@pytest.fixture(autouse=True)
def models(hub, files, tiny_base, tiny_ram, tmp_path, monkeypatch):
    """Serve every model, and return the empty folder of installed ones."""
    published_files.serve_base(hub.root, tiny_base)
    published_files.serve_file(hub.root, "sd21", files / "osediff.pkl")
    published_files.serve_file(hub.root, "pisa-sr", files / "pisa_sr.pkl")
    published_files.serve_adcsr(hub.root, files / NETWORK, files / DECODER)
    published_files.serve_tagger(hub.root, tiny_ram)
    published_files.redirect_downloads(monkeypatch, hub.root, hub.address, tmp_path / "downloads")
    monkeypatch.setattr("image_core.models.catalogue.models_folder", lambda: tmp_path / "models")
    monkeypatch.chdir(files)
    return tmp_path / "models"


def run(*words):
    return invoke("models", *words, code=0)


def read_error(*words):
    [line] = invoke("models", *words, code=1).partition("Error: ")[2].splitlines()
    return line


def list_requested(hub):
    return {Path(path.partition("?")[0]).name for _, path, _ in hub.seen}


def fill_disk(*_):
    raise OSError(errno.ENOSPC, "No space left on device")


@pytest.mark.ci_cases("adcsr")
@pytest.mark.parametrize("name", ["adcsr", "pisa-sr"])
def test_authors_and_licences_are_shown_before_the_download(hub, models, name):
    assert f"{name}:" in run("list").partition("models pull NAME")[2]
    before = []
    shown = run("show", name)
    pull(name, models / name, report=lambda line: hub.seen or before.append(line))
    for text in (shown, " ".join(before), run("show", name)):
        assert KNOWN[name].author in text and "Apache-2.0" in text and "RAIL++-M" in text
    assert all(KNOWN["adcsr"].download.revision in path for _, path, _ in hub.seen if "AdcSR" in path)
    assert name in [model.name for model in list_models() if model.installed]
    again = run("pull", name)
    assert "installed already" in again and f"models verify --run {name}" in again and "failed" not in again


@pytest.mark.ci_cases("adcsr")
@pytest.mark.parametrize("name", ["sd21", "adcsr"])
def test_python_pulls_with_one_rising_count_of_bytes(models, name):
    steps = []
    assert pull_model(name, lambda *step: steps.append(step)) == models / name
    total = KNOWN[name].download_bytes
    assert steps == sorted(set(steps)) and steps[-1] == (total, total) and len(steps) > 2
    [model] = [model for model in list_models() if model.name == name]
    assert model.installed and model.untested and model.scale == KNOWN[name].scale


@pytest.mark.slow
def test_adcsr_is_imported_under_any_names(models, tmp_path):
    decoder = shutil.copy(DECODER, tmp_path / "osediff.pkl")
    run("import", "--weights", decoder, "--weights", shutil.copy(NETWORK, tmp_path / "b"), "--half")
    assert {tensor.dtype for tensor in load_file(models / "adcsr" / "model.safetensors").values()} == {torch.float16}


def test_a_base_at_hand_is_not_downloaded_again(hub, models, tmp_path):
    run("pull", "sd21")
    hub.seen.clear()
    assert not list((tmp_path / "downloads").rglob("*.safetensors"))
    run("import", "--weights", "pisa_sr.pkl", "--half", "-o", tmp_path / "imported")
    assert str(models / "sd21") in run("pull", "pisa-sr")
    assert list_requested(hub) == {"pisa_sr.pkl"}
    assert read_bundle(models / "pisa-sr").config.files == read_bundle(tmp_path / "imported").config.files


@pytest.mark.slow
def test_a_base_stays_in_the_downloads_while_no_installed_model_holds_it(hub, models, tmp_path):
    pull("sd21", tmp_path / "elsewhere")
    hub.seen.clear()
    pull("pisa-sr", models / "pisa-sr")
    assert list_requested(hub) == {"pisa_sr.pkl"}


@pytest.mark.slow
@pytest.mark.parametrize("flaw", ["merged", "damaged", "another base"])
def test_an_installed_model_without_the_published_base_is_not_used(hub, models, tiny_base, tmp_path, flaw):
    if flaw == "another base":
        run("import", "--base", tiny_base, "--weights", "osediff.pkl")
    else:
        pull("sd21", models / "sd21", merge=flaw == "merged")
        shutil.rmtree(tmp_path / "downloads")
    if flaw == "damaged":
        (models / "sd21" / "unet.safetensors").write_bytes(b"cut")
    hub.seen.clear()
    run("pull", "pisa-sr")
    assert "diffusion_pytorch_model.fp16.safetensors" in list_requested(hub)


@pytest.mark.slow
def test_the_tagger_is_added_later_and_a_failure_keeps_the_model(hub, models, tmp_path, monkeypatch):
    expected = pull("sd21", tmp_path / "sd21", tagger=True)
    before = pull("sd21", models / "sd21")
    shutil.rmtree(tmp_path / "downloads")
    hub.seen.clear()
    with monkeypatch.context() as patch:
        patch.setattr("image_core.prompts.tagger.save_file", fill_disk)
        error = read_error("pull", "sd21", "--tagger")
    assert "disk space" in error and str(tmp_path / "downloads") in error
    assert read_bundle(before.path) == before and not list(before.path.glob(".*"))
    run("pull", "sd21", "--tagger", "--offline")
    assert all(name.startswith(("ram_", "DAPE")) for name in list_requested(hub))
    after = read_bundle(before.path)
    verify_bundle(after)
    assert after.config == expected.config


@pytest.mark.ci_cases("adcsr-decoder")
@pytest.mark.parametrize(("name", "role"), [("sd21", "weights"), ("pisa-sr", "weights"), ("adcsr", "decoder")])
def test_a_bad_small_file_stops_the_pull_before_the_large_ones(hub, models, tmp_path, monkeypatch, name, role):
    file = Path(KNOWN[name].files[role]).name
    content = {}
    if role == "weights":
        content = torch.load(file, weights_only=True)
        content["state_dict_unet"].popitem()
    torch.save(content, tmp_path / file)
    published_files.serve_file(hub.root, name, tmp_path / file, role)
    published_files.redirect_downloads(monkeypatch, hub.root, hub.address, tmp_path / "downloads")
    error = read_error("pull", name)
    assert file in error and "kept" in error and list((tmp_path / "downloads").rglob(file))
    assert not any(one.endswith((".safetensors", NETWORK)) for one in list_requested(hub))
    assert not (models / name).exists()


@pytest.mark.parametrize(
    ("name", "file", "content", "cause"),
    [
        ("pisa-sr", "pisa_sr.pkl", b"<!DOCTYPE html><title>Google Drive - Quota exceeded</title>", "quota"),
        ("pisa-sr", "pisa_sr.pkl", b"other", "wrong hash"),
        ("adcsr", DECODER, b"other", "wrong hash"),
    ],
)
def test_a_wrong_download_names_the_way_by_hand(hub, tmp_path, name, file, content, cause):
    hub.other[file] = content
    error = read_error("pull", name)
    assert cause in error and str(tmp_path / "downloads" / name) in error
    assert list_requested(hub) == {file} and not list((tmp_path / "downloads").rglob(f"{file}*"))


def test_bad_input_is_one_line(hub, models):
    causes = {
        f"import --weights {NETWORK}": DECODER,
        f"import --weights {DECODER}": NETWORK,
        f"import --weights {DECODER} --weights {NETWORK} --base b": "--base",
        "import --weights pisa_sr.pkl --weights osediff.pkl": "pisa-sr and sd21",
        "import --weights pisa_sr.pkl": "--base",
        "import --weights pisa_sr.pkl --base b --merge": "--merge",
        "import --weights namesake.pkl": "AdcSR's repository",
        "import --weights foreign.pkl": "--model foreign.pkl",
        "import --weights cut.pkl": "truncated",
        "pull adcsr --tagger": "--tagger",
        "pull adcsr --merge": "--merge",
        "pull adcsr --offline": NETWORK,
        "pull pisa-sr --prompt cat": "--prompt",
    }
    for line, cause in causes.items():
        assert cause in read_error(*line.split()), line
    assert not hub.seen and not list(models.glob("*"))


def test_a_disk_that_fills_while_a_single_file_is_converted_is_one_line(models, monkeypatch):
    monkeypatch.setattr("image_core.models.importers.base_formats.unfold_single_file", fill_disk)
    assert "disk space" in read_error("import", "--weights", "osediff.pkl", "--base", "foreign.pkl")
    assert not list(models.iterdir())
