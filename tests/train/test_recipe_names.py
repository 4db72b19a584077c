"""Recipes of the package are found by name, and a name that is none is one line."""

from pathlib import Path

import pytest

from image_core.errors import RecipeError
from train.settings.read import SHIPPED, load_recipe


@pytest.mark.parametrize("name", ["sd21", "SD21.toml", "train/recipes/sd21.toml"])
def test_a_shipped_recipe_is_found_from_anywhere(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert load_recipe(Path(name)) == load_recipe(SHIPPED / "sd21.toml")


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("nosuch.toml", "one of finetune, lite-"),
        ("sd12", "did you mean 'sd21'"),
        ("else/sd21.toml", "no such"),
        (".", "no such"),
    ],
)
def test_a_missing_recipe_is_an_error_with_a_hint(name, said):
    with pytest.raises(RecipeError, match=said):
        load_recipe(Path(name))
