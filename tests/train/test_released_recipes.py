"""The unfinished `train` runs of releases resume."""

import shutil
from pathlib import Path

import pytest
import torch
from click.testing import CliRunner

from cli.main import cli
from image_core.errors import RecipeError
from tests.releases.write_runs import RUNS
from tests.support.train_recipes import tiny, write_images
from tests.support.training_runs import quiet
from train.card import provenance
from train.loop import run
from train.settings.losses import NEGATIVE_PROMPT
from train.settings.read import load_recipe
from train.state import read_run, save_checkpoint

pytestmark = pytest.mark.integration

RELEASE = Path(__file__).parents[1] / "releases" / "0.4.0"


@pytest.fixture(scope="module")
def photos(tmp_path_factory):
    return write_images(tmp_path_factory.mktemp("photos"), size=160)


def resume_by_command(recipe, content, photos, *overrides):
    """Put a checkpoint into the recipe's run folder, train its second step, export it, and return the notes."""
    folder = Path("runs", recipe)
    save_checkpoint(content, folder, keep=1)
    settings = (f"data.folder='{photos}'", "loop.steps=2", *overrides)
    words = ["train", f"train/recipes/{recipe}.toml", *(f"--set={setting}" for setting in settings), "--export", "mine"]
    result = CliRunner().invoke(cli, words)
    assert result.exit_code == 0, result.output
    assert read_run(folder)["step"] == 2
    assert Path("mine/bundle.json").is_file()
    return result.stderr


def test_a_run_of_a_retired_recipe_resumes_from_its_checkpoints_recipe(photos, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    content = torch.load(RELEASE / "pool/step-00000001.pt", weights_only=True)
    content["recipe"]["name"] = "lite-faithful"
    content["recipe"]["start"]["generator"] = "lite-0.1.0"
    content["recipe"]["loss"] |= {"spared": 0.05, "honest": 0.6}
    notes = resume_by_command("lite-faithful", content, photos, "data.pool.shards=1")
    for name in ("lite-faithful.toml", "step-00000001.pt", "data.pool", "loss.spared", "loss.honest"):
        assert name in notes


def test_a_run_with_the_recipe_of_0_1_0_resumes(photos, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    content = torch.load(RELEASE / "plain/step-00000001.pt", weights_only=True)
    recipe = content["recipe"]
    del recipe["compact"], recipe["data"]["pool"], recipe["data"]["shots"], recipe["loop"]["optimizer"]
    recipe["loss"] = {"pixel": "charbonnier"}
    recipe["data"]["mixture"] = {"light": 0.5, "film": 0.5}
    resume_by_command("lite", content, photos)
    assert read_run(Path("runs/lite"))["recipe"]["data"]["mixture"] == {"light": 0.5, "video": 0.5}


@pytest.mark.parametrize("name", RUNS)
def test_an_unfinished_run_of_0_4_0_goes_on(name, photos, tmp_path, caplog):
    steps, folder = [], shutil.copytree(RELEASE / name, tmp_path / name)
    assert run(tiny(tmp_path, photos, *RUNS[name], "loop.steps=2", "loop.log_every=1"), folder, steps.append) == 2
    assert [line["step"] for line in steps] == [2] and "today's sampling" in caplog.text


@pytest.mark.slow
def test_an_unfinished_face_run_of_0_9_0_goes_on_with_todays_sampling(tiny_base, photos, tmp_path, caplog):
    small = (
        f"data.folder={photos}", f"sd21.base={tiny_base}", "start.generator=", "data.holdout=1", "data.crop_px=32",
        "data.workers=0", "loss.lpips=0", "vsd.weight=0", "loop={steps=1,batch=1}",
    )  # fmt: skip
    then = ("data.whole=false", "data.turns=false", "data.mixture={heavy=1}", f"vsd.negative_prompt={NEGATIVE_PROMPT}")
    run(load_recipe(Path("sd21-face"), (*small, *then)), tmp_path, quiet)
    today = load_recipe(Path("sd21-face"), (*small, "loop.steps=2"))
    with pytest.raises(RecipeError, match="another recipe"):  # a run of today keeps its settings
        run(today, tmp_path, quiet)

    content = read_run(tmp_path)
    stored = content["recipe"]
    del content["prompts"], stored["data"]["whole"], stored["data"]["enlarge"], stored["sd21"]["tagger"]
    save_checkpoint(content, tmp_path, keep=1)
    assert provenance(today, read_run(tmp_path), "")["recipe"]["data"]["mixture"] == {"heavy": 1.0}
    assert run(today, tmp_path, quiet) == 2 and "today's sampling" in caplog.text
    assert read_run(tmp_path)["recipe"]["data"]["mixture"] == {"face": 1.0}
