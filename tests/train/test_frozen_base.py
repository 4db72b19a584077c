"""`lora.freeze_base` adapts a small generator with LoRA."""

import shutil
from pathlib import Path

import pytest
import torch

from image_core.bundle import read_bundle
from image_core.errors import RecipeError
from image_core.models.load_generator import load_generator
from tests.support.train_recipes import tiny
from tests.support.training_runs import quiet
from train.export import export_run
from train.loop import run
from train.settings.read import load_recipe
from train.stage import build_stage
from train.state import averaged, load_partial, read_run


@pytest.mark.slow
def test_only_adapters_and_the_first_layer_learn_and_the_export_merges_them(recipe, images, tmp_path):
    first = tmp_path / "first"
    run(tiny(tmp_path, images, "stage=autoencoder"), first, quiet)
    adapted = recipe("lora.freeze_base=true", f"start.generator={first.as_posix()!r}")
    run(adapted, tmp_path / "run", quiet)
    weights = averaged(read_run(tmp_path / "run"))
    stage = build_stage(adapted, torch.device("cpu"))
    start = stage.parts.restorer.state_dict()
    moved = [name for name in weights if not torch.equal(weights[name], start[name])]
    assert all(".lora_" in name or "unet.conv_in." in name for name in moved)

    shutil.rmtree(first)  # the export needs only its own run
    model = export_run(tmp_path / "run", adapted, tmp_path / "model")
    image = torch.rand(1, 3, 32, 32, generator=torch.Generator().manual_seed(0)) * 2 - 1
    with torch.no_grad():
        untrained = stage.image(image)
        load_partial(stage.parts.restorer, weights, "run")
        trained = stage.image(image)
        exported = load_generator(read_bundle(model))(image, stage.parts.captions([""]))
    assert (exported - trained).abs().max() < 0.05 * (untrained - trained).abs().max()  # the export is float16


@pytest.mark.slow
def test_a_run_resumes_with_its_own_base_when_the_start_is_replaced(recipe, images, tmp_path):
    first = tmp_path / "first"
    run(tiny(tmp_path, images, "stage=autoencoder"), first, quiet)
    adapted = recipe("lora.freeze_base=true", f"start.generator={first.as_posix()!r}", "loop.checkpoint_every=1")
    run(adapted, tmp_path / "run", quiet)
    uninterrupted = averaged(read_run(tmp_path / "run"))

    max((tmp_path / "run").glob("step-*.pt")).unlink()
    assert read_run(tmp_path / "run")["step"] == adapted.loop.steps - 1
    shutil.rmtree(first)
    run(tiny(tmp_path, images, "stage=autoencoder", "loop.seed=5"), first, quiet)
    run(adapted, tmp_path / "run", quiet)
    torch.testing.assert_close(averaged(read_run(tmp_path / "run")), uninterrupted, rtol=0, atol=0)


@pytest.mark.parametrize("name", ["sd21", "lite-one-stage"])
def test_it_is_refused_where_it_does_nothing(name):
    with pytest.raises(RecipeError, match=r"lora\.freeze_base"):
        load_recipe(Path(name), ("lora.freeze_base=true",))
