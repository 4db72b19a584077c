"""Users learn of the model `best`, and images get it by default where it is installed."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from cli.jobs.best_hint import suggest_best_once
from image_core.bundle import EMBEDDED, read_bundle, write_config
from image_core.models.catalogue import models_folder
from image_core.models.download.community import write_bundle
from image_core.networks.community.catalogue import entries
from osediff_video import Runner, Task, UpscaleOptions, chosen_model, probe, restore, upscale, upscale_image
from osediff_video.planning.image_model import choose_image_model
from tests.cli.test_restore import invoke, plan_file, write_clip, write_photo
from tests.support.community_models import compact, write_model

SAMPLE = Path(__file__).parents[2] / "samples/birthday.jpg"


@pytest.fixture(autouse=True)
def new_user(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_data_path", lambda *_, **__: tmp_path / "data")
    monkeypatch.setattr("platformdirs.user_state_path", lambda *_, **__: tmp_path / "state")
    write_photo(tmp_path / "Family/a.png")


@pytest.fixture
def terminal(monkeypatch):
    monkeypatch.setattr("cli.jobs.best_hint.has_terminal", lambda: True)


def install_best(folder):
    entry = entries()["realesr-general"]
    files = {role: write_model(folder / f"{role}.pth", compact(4)) for role in entry.files}
    models_folder().mkdir(parents=True)
    write_bundle(entry, files, models_folder() / entry.name)


def run_image(*options, source="Family"):
    outcome = invoke("image", source, "--scale", "2", "-o", "out/", *options)
    assert outcome.exit_code == 0, outcome.output
    return outcome.output


def plan_model(*options):
    output = run_image("--dry-run", "--json", *options)
    return next(json.loads(line)["model"] for line in output.splitlines() if line.startswith("{"))


def list_video_hints(source, *options):
    outcome = invoke("upscale", source, "--scale", "2", "--overwrite", *options)
    assert outcome.exit_code == 0, outcome.output
    return [line for line in outcome.output.splitlines() if "--model best" in line]


def test_every_front_end_gives_an_image_the_pixels_of_best(tmp_path):
    install_best(tmp_path)
    (tmp_path / "Family").rename("best")  # a folder does not hide the model
    source = Image.open("best/a.png").convert("RGB")
    expected = np.asarray(upscale_image(source, model="best", scale=2))
    assert not np.array_equal(upscale_image(source, model="standard", scale=2), expected)
    assert np.array_equal(upscale_image(source, scale=2), expected)

    assert "hint" not in run_image(source="best")
    assert invoke("upscale", "best/a.png", "--scale", "2", "-o", "single.png").exit_code == 0
    upscale_image("best/a.png", "call.png", scale=2)
    Runner().run(Task(Path("best/a.png"), Path("task.png"), True, options=UpscaleOptions(2)))
    upscale("best/a.png", "any.png", scale=2)
    for result in ("out/a_x2.png", "single.png", "call.png", "task.png", "any.png"):
        assert np.array_equal(Image.open(result), expected), result
    assert chosen_model(probe("best/a.png")).name == "best"
    assert json.loads(invoke("probe", "best/a.png", "--json").stdout)["model"].startswith("best on")


@pytest.mark.parametrize(
    ("options", "model"),
    [
        ("", "best"),
        ("--model auto --denoise 0.2 --strength 0.5", "best"),
        ("--model standard", "lite-x2"),
        ("--model fast", "lite-x2-small"),
        ("--preset-file archive", "lite-x2-faithful"),
        ("--preset-file web", "lite-x2"),
        ("--strength 0", "lite-x2"),
        ("--precision mixed", "lite"),
        ("--uncertainty maps/", "lite"),
    ],
)
def test_a_named_model_or_an_option_that_best_cannot_take_keeps_the_bundled_one(tmp_path, options, model):
    install_best(tmp_path)
    assert plan_model(*options.split()) == model


@pytest.mark.parametrize(("device", "model"), [("cuda:0", "auto"), ("cpu", "best")])
def test_sd21_comes_first_only_on_a_gpu(tmp_path, monkeypatch, tiny_bundle, device, model):
    install_best(tmp_path)
    bundle = read_bundle(shutil.copytree(tiny_bundle.path, models_folder() / "sd21"))
    write_config(bundle.path, replace(bundle.config, card=bundle.config.card | {"published": "yes"}))
    monkeypatch.setattr("image_core.models.catalogue.choose_device_name", lambda _: device)
    assert choose_image_model(UpscaleOptions()).name == model


def test_an_incomplete_best_or_a_namesake_in_the_working_folder_is_not_the_default(tmp_path):
    install_best(tmp_path)
    shutil.copytree(EMBEDDED / "lite-x2-fast", "best")
    assert plan_model() == "lite-x2"
    shutil.rmtree("best")
    next(models_folder().glob("*/*.safetensors")).unlink()
    assert "best is skipped" in run_image()


def test_results_of_the_default_count_after_best_has_come_or_gone(tmp_path):
    run_image()
    install_best(tmp_path)
    write_photo(tmp_path / "Family/b.png", 16, 16)
    assert "1 of 2 images were finished" in run_image()
    made = {path: path.stat().st_mtime_ns for path in Path("out").iterdir()}
    assert "finished" in run_image("--model", "best", source="Family/b.png")
    upscale_image("Family/a.png", "out/a_x2.png", scale=2)
    for name, other in (("a", "best"), ("b", "standard")):
        refused = invoke("image", f"Family/{name}.png", "--scale", "2", "-o", "out/", "--model", other)
        assert "other settings" in refused.output
    shutil.rmtree(models_folder())
    assert "2 of 2 images were finished" in run_image()
    assert made == {path: path.stat().st_mtime_ns for path in Path("out").iterdir()}


def test_a_run_says_once_how_to_get_best_and_downloads_nothing(tmp_path):
    write_photo(tmp_path / "Family/b.png", 16, 16)
    [hint] = [line for line in run_image().splitlines() if "best" in line]
    assert "`osediff-video models pull best` once (10 MB)" in hint
    assert "best" not in run_image()  # nothing is made
    assert "best" not in run_image("--overwrite", "--model", "standard")
    messages = []
    upscale_image(np.zeros((2, 16, 16, 3), np.uint8), scale=2, report=messages.append)
    assert [message for message in messages if "best" in message] == [hint]
    assert not models_folder().exists()


@pytest.mark.integration
def test_only_the_first_video_on_a_terminal_names_best(tmp_path, request):
    clip = write_clip(tmp_path / "in.mp4")
    assert not list_video_hints(clip)
    request.getfixturevalue("terminal")
    assert not list_video_hints(clip, "--json") + list_video_hints(clip, "--model", "none")
    install_best(tmp_path)
    [hint] = list_video_hints(clip)
    assert "pull" not in hint
    assert not list_video_hints(clip)


@pytest.mark.usefixtures("terminal")
def test_a_hint_that_cannot_be_remembered_is_left_out(tmp_path, capsys):
    (tmp_path / "state").touch()
    suggest_best_once("lite")
    assert not capsys.readouterr().err


def test_restore_takes_best_for_photographs_unless_something_else_is_asked(tmp_path):
    photo = tmp_path / "Family/a.png"
    assert plan_file(photo).model == "auto-crisp"
    install_best(tmp_path)
    item = plan_file(photo)
    assert item.model == "best"
    assert "best" in item.command
    assert "best" in item.summary
    assert plan_file(photo, model="auto").model == "best"
    assert plan_file(photo, model="standard").model == "standard"
    assert plan_file(photo, model="fast").model == "fast"
    assert plan_file(photo, preset="old-film").model == "auto-crisp"
    assert plan_file(photo, settings={"fast": True}).model == "auto-crisp"  # which best would refuse
    assert plan_file(write_clip(tmp_path / "in.mp4")).model == "auto-crisp"


def test_restore_tells_a_default_result_of_best_from_one_of_standard(tmp_path):
    install_best(tmp_path)
    restore("Family")
    for model in (None, "auto", "best"):
        assert restore("Family", model=model).items[0].state == "finished"
    for model in ("standard", "auto-crisp"):
        [item] = restore("Family", model=model).items
        assert item.state == "skipped"
        assert "(model Best)" in item.summary
    assert restore("Family", model="standard", overwrite=True).items[0].state == "done"
    assert restore("Family").items[0].state == "finished"


@pytest.mark.slow
@pytest.mark.integration
def test_the_report_names_best_while_a_result_lacks_it_and_earlier_results_still_count(tmp_path):
    assert "<code>osediff-video models pull best</code>" in restore("Family").page.read_text(encoding="utf-8")
    install_best(tmp_path)
    write_photo(tmp_path / "Family/b.png", 16, 16)
    assert [item.state for item in restore("Family").items] == ["finished", "done"]
    report = restore("Family", model="best", overwrite=True).page.read_text(encoding="utf-8")
    assert report.count("Model: Best") == 2
    assert "--model best --overwrite." not in report


@pytest.mark.parametrize("scale", [1, 2.7])
def test_a_large_photograph_is_drawn_in_strips_without_a_seam(tmp_path, monkeypatch, scale):
    install_best(tmp_path)
    source = np.asarray(Image.open(SAMPLE).crop((90, 0, 137, 190)))
    options = UpscaleOptions(scale, keep_grid=True)  # the grid is estimated in each strip
    whole = upscale_image(source, options=options)
    monkeypatch.setattr("image_core.upscalers.image_network.STRIP_PX", 16 * 47 * 64)
    shares = []
    in_strips = upscale_image(source, options=options, progress=shares.append)
    assert np.abs(in_strips.astype(int) - whole).max() <= 1
    assert sum(0.3 < share < 0.96 for share in set(shares)) >= 3
