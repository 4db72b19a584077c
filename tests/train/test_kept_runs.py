"""What is kept of a run, and what goes on from it; each on the smallest model."""

import dataclasses
import math
import shutil
from types import SimpleNamespace

import pytest
import torch
from safetensors.torch import load_file, save_file

from image_core.errors import RecipeError
from tests.support.train_recipes import tiny
from tests.support.training_runs import learnt, quiet, same
from train import runs
from train import stage as stages
from train.export import export_run
from train.loop import run
from train.stages.generator import GeneratorStage
from train.start import build_lite
from train.state import read_run

pytestmark = pytest.mark.integration

CPU = torch.device("cpu")


@pytest.mark.slow
def test_as_many_checkpoints_are_kept_as_asked(tmp_path, images):
    made = tiny(tmp_path, images, "loop.steps=5", "loop.checkpoint_every=1", "loop.keep=3", "loop.batch=1")
    run(made, tmp_path / "run", quiet)
    assert [path.name[-4:-3] for path in sorted((tmp_path / "run").glob("*.pt"))] == ["3", "4", "5"]


@pytest.mark.slow
def test_a_stopped_run_goes_on_to_the_same_bits(tmp_path, images, monkeypatch):
    steps, real = [], GeneratorStage.losses
    monkeypatch.setattr(GeneratorStage, "losses", lambda *words: steps.append(words[2].step) or real(*words))
    settings = ("loop.checkpoint_every=1", "loop.ema=0.9", "loop.batch=1")
    run(tiny(tmp_path, images, *settings, "loop.steps=2"), tmp_path / "whole", quiet)
    for last in (1, 2):
        run(tiny(tmp_path, images, *settings, f"loop.steps={last}"), tmp_path / "cut", quiet)
    assert steps == [0, 1, 0, 1]  # nothing is done again
    assert same(learnt(tmp_path / "cut"), learnt(tmp_path / "whole"))


@pytest.mark.slow
def test_a_falling_rate_cannot_be_stretched(tmp_path, images):
    """Its length is part of the learning rate; a constant rate may go on for longer."""
    settings = ("loop.batch=1", "loop.checkpoint_every=1", "loop.schedule=cosine")
    run(tiny(tmp_path, images, *settings, "loop.steps=2"), tmp_path / "run", quiet)
    with pytest.raises(RecipeError, match=r"loop\.steps was 2, is 3"):
        run(tiny(tmp_path, images, *settings, "loop.steps=3"), tmp_path / "run", quiet)


class Code:
    def __reduce__(self):
        return print, ("code ran",)


def test_a_checkpoint_runs_no_code(tmp_path, capsys):
    torch.save({"format": 1, "modules": Code()}, tmp_path / "step-00000001.pt")
    with pytest.raises(RecipeError, match="not a readable checkpoint"):
        read_run(tmp_path)
    assert "code ran" not in capsys.readouterr().out


@pytest.fixture(scope="module")
def averaged_run(images, tmp_path_factory):
    """A run whose average is far from its weights."""
    folder = tmp_path_factory.mktemp("averaged")
    made = tiny(folder, images, "loop.ema=0.99", "loop.steps=2", "loop.batch=1", "loop.learning_rate=1e-2")
    run(made, folder / "run", quiet)
    return made, folder / "run"


@pytest.mark.slow
def test_what_is_exported_is_the_average(averaged_run, tmp_path):
    made, folder = averaged_run
    content = read_run(folder)
    out = export_run(folder, made, tmp_path / "bundle", "abc", {"summary": "mine"})
    name = "to_patch.weight"
    written = load_file(out / "autoencoder.safetensors")[name].float()
    average = content["average"][f"generator.autoencoder.{name}"]
    assert torch.allclose(written, average, atol=1e-3)
    assert not torch.allclose(written, content["modules"]["generator"][f"generator.autoencoder.{name}"], atol=1e-3)
    assert '"summary": "mine"' in (out / "bundle.json").read_text()


@pytest.mark.slow
def test_a_start_takes_the_average(averaged_run, tmp_path, images):
    _, folder = averaged_run
    made = tiny(tmp_path, images, f"start.generator={folder.as_posix()!r}")
    restorer = build_lite(made, stages.block_latent(made), None)
    name = "generator.autoencoder.to_patch.weight"
    assert torch.equal(dict(restorer.named_parameters())[name].detach(), read_run(folder)["average"][name])


def test_minutes_are_minutes(monkeypatch):
    deadlines, started = [], 1000.0
    monkeypatch.setattr(runs.time, "monotonic", lambda: started)
    monkeypatch.setattr(runs, "run", lambda *words, **_: deadlines.append(words[-1]) or 9)
    one = SimpleNamespace(recipe=SimpleNamespace(loop=SimpleNamespace(steps=9)), folder="run")
    assert list(runs.train_runs([one], quiet, minutes=3)) == [(one, 9)] and deadlines == [started + 180]
    assert list(runs.train_runs([one], quiet)) == [(one, 9)] and deadlines[-1] == math.inf


def test_a_copied_run_is_gone_on_with_by_its_content(averaged_run, tmp_path):
    """Where a run lies is no part of it."""
    made, folder = averaged_run
    shutil.copytree(folder, tmp_path / "elsewhere")
    assert run(dataclasses.replace(made, name="another"), tmp_path / "elsewhere", quiet) == 2


def test_the_autoencoder_s_stage_leaves_the_unet_alone(tmp_path, images):
    for stage, learns in (("autoencoder", False), ("generator", True)):
        made = tiny(tmp_path, images, f"stage={stage}")
        restorer = build_lite(made, stages.block_latent(made), None)
        assert restorer.use_unet == learns
        assert {p.requires_grad for p in restorer.generator.unet.parameters()} == {learns}


def test_the_latent_of_the_whole_comes_from_a_file(tmp_path):
    state = {"weight": torch.rand(8, 192, 1, 1), "bias": torch.rand(8)}
    save_file(state, tmp_path / "latent.safetensors")
    setting = f"data.latent={(tmp_path / 'latent.safetensors').as_posix()!r}"
    assert same(dict(stages.block_latent(tiny(tmp_path, tmp_path, setting)).state_dict()), state)
    with pytest.raises(RecipeError, match="bias"):
        stages.block_latent(tiny(tmp_path, tmp_path, setting, "lite.latent_channels=4"))
