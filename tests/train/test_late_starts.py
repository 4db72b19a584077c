"""A loss that would never start gets a warning."""

from dataclasses import asdict
from pathlib import Path

import pytest
from click.testing import CliRunner

from cli.main import cli
from train.settings.late_starts import describe_late_starts
from train.settings.read import SHIPPED, load_recipe
from train.settings.recipe import Recipe

TABLES = {name: table for name, table in asdict(Recipe()).items() if isinstance(table, dict)}
START_KEYS = [f"{name}.{key}" for name, table in TABLES.items() for key in table if key.endswith("from_step")]


@pytest.mark.parametrize("key", START_KEYS)
@pytest.mark.parametrize(("step", "is_late"), [(99_999, False), (100_000, True)])
def test_every_start_is_compared_with_the_last_step(key, step, is_late):
    name = "lite-generator" if key.startswith("vsd.") else "lite-detail"
    warnings = describe_late_starts(load_recipe(Path(name), ("loop.steps=100_000", f"{key}={step}")))
    assert [key in warning for warning in warnings] == [True] * is_late


def test_shipped_recipes_and_disabled_losses_get_no_warning():
    for path in SHIPPED.glob("*.toml"):
        assert not describe_late_starts(load_recipe(path)), path.name
    assert not describe_late_starts(load_recipe(Path("lite-generator"), ("loop.steps=4", "vsd.weight=0")))


@pytest.mark.integration
@pytest.mark.parametrize("flags", [[], ["--check"]])
def test_the_command_warns_before_the_first_stage(flags, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # has no images, so the first stage fails
    recipes = ["lite-autoencoder", "lite-prior", "lite-generator"]
    result = CliRunner().invoke(cli, ["train", *recipes, "--set", "loop.steps=4", *flags])
    assert result.stderr.count("warning: lite-generator") == 1
    assert "vsd.from_step" in result.stderr
