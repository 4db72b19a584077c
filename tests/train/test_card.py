"""An exported card names the data of its run, and a run shows what it is doing."""

import dataclasses
import threading
from pathlib import Path

import pytest

from cli import activity
from image_core.models.catalogue import find_model
from train.card import choose_name, provenance
from train.settings.read import SHIPPED, load_recipe


def describe(recipe, parent=None):
    content = {"recipe": dataclasses.asdict(recipe), "prompts": [], "step": 1, "items_per_step": 1}
    return provenance(recipe, content | {"removed_recipe": None}, "", parent)


def test_the_card_names_the_users_data_and_the_parents_apart(tmp_path):
    (folder := tmp_path / "scans").mkdir()
    for number in range(15):
        (folder / f"{number}.png").touch()
    recipe = load_recipe(Path("lite-detail"), (f"data.folder='{folder}'", "data.clips=", "data.drawn=0"))
    card = describe(recipe, find_model("lite"))
    assert card["data"] == "3 images from scans" and not card["recipe"]["data"]["licence"]
    assert card["fine_tuned_from"]["name"] == "lite" and "CID22" in card["fine_tuned_from"]["data"]


def test_a_licence_is_kept_only_with_the_data_that_it_was_written_for(tmp_path):
    own = tmp_path / "own.toml"
    own.write_text((SHIPPED / "lite-detail.toml").read_text())
    assert "CID22" in describe(load_recipe(own))["data"]
    assert "CID22" not in describe(load_recipe(own, ("data.folder=other",)))["data"]
    assert "CID22" not in describe(load_recipe(Path("lite-detail")))["data"]
    assert describe(load_recipe(own, ("data.licence=CC0", "data.folder=other")))["data"].endswith("; CC0")


@pytest.mark.parametrize("file", sorted(SHIPPED.glob("*.toml")), ids=lambda file: file.stem)
def test_an_export_is_named_after_its_folder_unless_the_recipe_is_renamed(file):
    assert choose_name(load_recipe(file), Path("my domain")) == "my-domain"
    assert choose_name(load_recipe(file, ("name=mine",)), Path("my domain")) == "mine"


def test_the_activity_is_shown_while_a_call_blocks(monkeypatch):
    shown = threading.Event()
    monkeypatch.setattr(activity, "FIRST_DELAY_S", 0.01)
    monkeypatch.setattr(activity, "LOG_INTERVAL_S", 0.01)
    monkeypatch.setattr(activity, "show_progress", lambda line: line.startswith("step 1") and shown.set())
    with activity.showing_activity("loading") as set_activity:
        set_activity("step 1 of 2")
        assert shown.wait(30)
