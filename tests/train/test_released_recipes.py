"""The recipes, recipe keys and unfinished runs of releases still run."""

import shutil
from pathlib import Path

import pytest
import torch

from image_core.errors import RecipeError
from tests.releases.write_runs import RUNS
from tests.support.train_recipes import tiny, write_images
from tests.support.training_runs import quiet
from train.card import provenance
from train.data.material import open_material
from train.loop import run
from train.migrations.recipes import RENAMED, RETIRED
from train.runs import plan_runs
from train.settings.losses import NEGATIVE_PROMPT
from train.settings.read import load_recipe
from train.state import read_run, save_checkpoint

pytestmark = pytest.mark.integration

RELEASE = Path(__file__).parents[1] / "releases" / "0.4.0"


@pytest.fixture(scope="module")
def photos(tmp_path_factory):
    return write_images(tmp_path_factory.mktemp("photos"), size=160)


@pytest.mark.parametrize("name", [*RETIRED, *RENAMED])
def test_a_retired_recipe_loads_with_a_note(name, caplog):
    assert load_recipe(Path(f"train/recipes/{name}.toml"), ("loop.steps=7",)).loop.steps == 7
    assert name in caplog.text


def test_a_recipe_that_started_from_weights_in_the_history_runs(photos, tmp_path, caplog):
    small = (f"data.folder={photos}", "data.holdout=1", "data.crop_px=64", "loop.steps=1", "loop.batch=1")
    (planned,) = plan_runs([Path("lite-faithful")], (*small, "loop.precision=float32"), tmp_path / "run")
    assert run(planned.recipe, planned.folder, quiet) == 1 and "pool" in caplog.text


@pytest.mark.parametrize("name", RUNS)
def test_an_unfinished_run_of_0_4_0_goes_on(name, photos, tmp_path, caplog):
    steps, folder = [], shutil.copytree(RELEASE / name, tmp_path / name)
    assert run(tiny(tmp_path, photos, *RUNS[name], "loop.steps=2", "loop.log_every=1"), folder, steps.append) == 2
    assert [line["step"] for line in steps] == [2] and "epochs" in caplog.text


@pytest.mark.slow
def test_an_unfinished_face_run_of_0_9_0_goes_on_with_todays_sampling(tiny_base, photos, tmp_path, caplog):
    small = (
        f"data.folder={photos}", f"sd21.base={tiny_base}", "start.generator=", "data.holdout=1", "data.crop_px=32",
        "data.workers=0", "loss.lpips=0", "vsd.weight=0", "loop={steps=1,batch=1}",
    )  # fmt: skip
    then = ("data.whole=false", "data.turns=false", "data.mixture.heavy=1", f"vsd.negative_prompt={NEGATIVE_PROMPT}")
    run(load_recipe(Path("sd21-face"), (*small, *then)), tmp_path, quiet)
    today = load_recipe(Path("sd21-face"), (*small, "loop.steps=2"))
    with pytest.raises(RecipeError, match="another recipe"):  # a run of today keeps its settings
        run(today, tmp_path, quiet)

    content = read_run(tmp_path)
    stored = content["recipe"]
    del content["prompts"], stored["data"]["whole"], stored["data"]["enlarge"], stored["sd21"]["tagger"]
    save_checkpoint(content, tmp_path, keep=1)
    assert provenance(today, content, "")["recipe"]["data"]["mixture"] == {"heavy": 1.0}
    assert run(today, tmp_path, quiet) == 2 and "whole portraits" in caplog.text
    assert read_run(tmp_path)["recipe"]["data"]["mixture"] == {"face": 1.0}


@pytest.mark.parametrize(
    "keys", ["", ",pages=1,page_share=1.0,stored=0.5", ",overlays=1,overlay_share=1.0", ",half=1.0,recoloured=1.0"]
)
def test_the_keys_of_a_pool_give_aligned_and_repeatable_pairs(keys, photos, tmp_path):
    data = tiny(tmp_path, photos, f"data.pool={{shards=1,mixture={{clean=1.0}}{keys}}}").data
    samples = open_material(data, 0, 4)
    for number in range(4):
        low, high, _ = samples[number]
        assert low.shape == high.shape == (1, 3, 64, 64) and torch.equal(low, samples[number].low)
        assert (low - high).square().mean() <= (low.roll(4, -1) - high).square().mean()
