"""The recipes and checkpoints of every release are read in today's form."""

import dataclasses
import tarfile
from pathlib import Path

import pytest
import torch

from image_core.errors import RecipeError
from train.migrations.runs import migrate_run
from train.runs import plan_runs
from train.settings.read import build, load_recipe
from train.settings.recipe import Recipe
from train.state import read_run

RELEASES = Path(__file__).parents[1] / "releases"
RECORDED = sorted([*RELEASES.glob("*/*/step-*.pt"), *RELEASES.glob("*/finetune/*.tar.xz")])


def store(recipe):
    """Return the entries of a checkpoint of today that the migration reads."""
    return {"recipe": dataclasses.asdict(recipe), "prompts": ["captions"]}


def test_the_recorded_runs_are_found():
    assert {path.parents[1].name for path in RECORDED} >= {"0.4.0", "0.10.0", "0.11.0", "0.12.0", "0.13.0", "0.14.0"}


@pytest.mark.parametrize("path", RECORDED, ids=lambda path: path.relative_to(RELEASES).as_posix())
def test_a_recorded_run_gives_a_recipe_of_today(path, tmp_path, monkeypatch):
    """This fails when a recipe key is removed without a migration, since a checkpoint stores every key."""
    monkeypatch.chdir(tmp_path)
    is_archive = path.suffix == ".xz"
    if is_archive:
        with tarfile.open(path) as archive:
            archive.extractall(filter="data")
    content = read_run(Path("mine.training") if is_archive else path)
    recipe = build(Recipe, content["recipe"], "checkpoint")
    assert recipe.data.most_bad is None
    assert {"prompts", "data", "scale"} <= content.keys()
    if is_archive:
        assert load_recipe(Path("mine.training/recipe.toml")) == recipe


def test_a_run_of_today_is_unchanged():
    content = store(load_recipe(Path("lite-detail"), ("data.most_bad=20",)))
    migrated = migrate_run(content)
    assert migrated["recipe"] == content["recipe"]
    assert not migrated["notes"]
    assert not migrated["free_keys"]


def test_a_cascade_run_of_0_10_0_is_told_of_the_new_losses():
    content = store(load_recipe(Path("lite-detail")))
    del content["recipe"]["loss"]["mesh"]
    (note,) = migrate_run(content)["notes"]
    assert "losses" in note


def test_a_cascade_run_of_0_12_0_goes_on_without_its_discriminator_and_critic():
    today = load_recipe(Path("lite-detail"))
    content = store(today)
    stored = content["recipe"]
    losses = {"low_band": 2.0, "min_contrast": 3.0, "adversarial": 0.4, "feature_matching": 16.0}
    stored["loss"] |= losses | {"discriminator": "features", "reconstruction": False}
    stored["vsd"]["weight"] = 0.3
    stored["start"]["prior"] = "runs/lite-prior"
    stored["lora"]["rank"] = 8
    migrated = migrate_run(content)
    assert build(Recipe, migrated["recipe"], "checkpoint") == today
    (note,) = migrated["notes"]
    assert all(name in note for name in (*losses, "vsd.weight"))


@pytest.mark.parametrize("is_in_file", [True, False])
@pytest.mark.parametrize(
    ("setting", "noted"),
    [
        ("data.pool.shards=4", "data.pool"),
        ("loss.spared=0.1", "loss.spared"),
        ("loss.honest=0.6", "loss.honest"),
        ("loss.pattern=6.0", "loss.pattern"),
        ("loss.reconstruction=true", "loss.reconstruction"),
        ("loss.discriminator='grey'", "loss.discriminator"),
        ("loss.discriminator='colour'", None),
        ("loss.low_band=2.0", None),
        ("data.pool.crops=2", None),
        ("loss.pattern=0.0", None),
    ],
)
def test_a_removed_key_is_dropped_with_a_note_if_it_had_an_effect(setting, noted, is_in_file, tmp_path, caplog):
    file = tmp_path / "mine.toml"
    file.write_text(setting if is_in_file else "")
    assert load_recipe(file, () if is_in_file else (setting,)) == Recipe()
    if noted:
        (note,) = caplog.messages
        assert noted in note
        assert "mine.toml" in note
    else:
        assert not caplog.messages


def test_a_recipe_file_keeps_its_limit_and_gets_todays_degradations(tmp_path):
    file = tmp_path / "mine.toml"
    file.write_text("[data]\nmost_bad = 20\nmixture = { film = 0.5, light = 0.5 }")
    data = load_recipe(file).data
    assert data.most_bad == 20
    assert data.mixture == {"video": 0.5, "light": 0.5}


def test_a_recipe_that_does_not_exist_comes_from_its_run_or_is_an_error(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(RecipeError, match=r"lite-crisp.*no such file"):
        plan_runs([Path("lite-crisp")])

    content = torch.load(RELEASES / "0.4.0/pool/step-00000001.pt", weights_only=True)
    content["recipe"]["data"]["licence"] = "of the shipped recipe"
    folder = Path("runs/lite-crisp")
    folder.mkdir(parents=True)
    torch.save(content, folder / "step-00000001.pt")
    (planned,) = plan_runs([Path("train/recipes/lite-crisp.toml")], ("loop.steps=7",))
    assert planned.folder == folder
    assert planned.recipe.lite.widths == (8, 8)
    assert planned.recipe.loop.steps == 7
    assert not planned.recipe.data.licence
    assert "step-00000001.pt" in caplog.text
