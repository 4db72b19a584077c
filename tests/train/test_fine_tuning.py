"""A fine-tuned model keeps the description of the model that it started from, whatever either is called."""

import pytest

from image_core.bundle import inherit_description, read_bundle
from tests.cli.test_cli import run
from tests.image_core.bundle.test_description import copy_of
from tests.support.train_recipes import write_images

pytestmark = pytest.mark.integration

SHOTS = "data.clips=''", "data.shots.count=1", "data.shots.holdout=[]", "data.shots.folder='cache'", "data.frames=2"
UNUSUAL = {"precision": "fp32", "partner": "lite-x2-fast", "fusion_head": "faithful", "hold": "low-band"}
OF_OLDER_RECIPES = {"lite-one-stage": ("lite", ())}
"""It trains the generator for another start than the restoration network's, and so exports a model without it."""


@pytest.mark.ci_cases("lite-lite-one-stage-settings0-changes0")
@pytest.mark.parametrize(
    ("model", "recipe", "settings", "changes"),
    [
        ("lite", "lite-one-stage", ["data.drawn=0", "loop.precision=float32"], {}),
        ("lite", "lite-detail-faithful", SHOTS, UNUSUAL),
        ("lite-x2", "lite-x2-faithful", SHOTS, {"precision": "half"}),
    ],
)
def test_the_description_is_carried_on(model, recipe, settings, changes, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_images(tmp_path / "images", count=2, size=400)
    before = read_bundle(copy_of(model, tmp_path / "mine", name="mine", **changes)).config
    settings = [*settings, "start.generator=mine", "data.folder=images", "data.holdout=1", "data.crop_px=48"]
    settings += ["data.workers=0", "loop.steps=1", "loop.batch=1", "loop.validate_every=0", "loop.sample_every=0"]
    run("train", recipe, *(f"--set={setting}" for setting in settings), "--export", "tuned")
    after = read_bundle(tmp_path / "tuned").config
    assert (after.kind, after.controls) == OF_OLDER_RECIPES.get(recipe, (before.kind, before.controls))
    assert after.scale == before.scale
    assert inherit_description(after) == inherit_description(before) and after.files != before.files
