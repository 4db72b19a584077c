"""The runs of the stage "adversarial" still export, all else of it is refused, and other runs of 0.13.0 go on."""

import json
import shlex
import tarfile
from pathlib import Path

import pytest
import torch
from click.testing import CliRunner

from cli.main import cli
from image_core.errors import RecipeError
from tests.releases.write_train_runs import build_command
from train.settings.read import load_recipe
from train.settings.recipe import Recipe
from train.state import read_run

ARCHIVE = Path(__file__).parents[1] / "releases" / "0.13.0" / "train.tar.xz"
CHECKPOINT = Path("runs/lite-adversarial/step-00000002.pt")


@pytest.fixture(autouse=True)
def _stored_runs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(filter="data")
    Path("exported").rename("released")


def succeed(*words):
    result = CliRunner().invoke(cli, words)
    assert result.exit_code == 0, result.output


def read_refusal(*words):
    result = CliRunner().invoke(cli, words)
    assert result.exit_code != 0
    return result.stderr.splitlines()[-1]


def assert_released_weights(bundle):
    for name in ("autoencoder.safetensors", "unet.safetensors"):
        assert Path(bundle, name).read_bytes() == Path("released", name).read_bytes()


@pytest.mark.integration
@pytest.mark.parametrize("command", [build_command("lite-adversarial"), ["train", "lite-adversarial"]], ids=len)
def test_a_finished_run_exports_what_its_release_did(command):
    succeed(*command, "--export", "exported")
    assert_released_weights("exported")
    today, released = (json.loads(Path(name, "bundle.json").read_text()) for name in ("exported", "released"))
    for key in ("name", "kind", "controls", "card"):
        assert today[key] == released[key]


@pytest.mark.integration
def test_an_unfinished_run_of_several_gpus_is_refused_with_a_command_that_exports_it():
    content = torch.load(CHECKPOINT, weights_only=True)
    content["items_per_step"] *= 4
    content["recipe"]["loop"]["steps"] = 20_000
    content["recipe"]["data"]["crop_px"] = 256  # more than other cascades allow
    torch.save(content, CHECKPOINT)
    refusal = read_refusal("train", "lite-adversarial")
    succeed(*shlex.split(refusal.split("`")[1].replace("\\", "/"))[1:])
    assert_released_weights("NAME")


@pytest.mark.integration
@pytest.mark.parametrize("more", ["--check", "--set=loop.steps=3", "--output=new"])
def test_nothing_trains_under_the_name_of_the_recipe(more):
    assert "lite-detail" in read_refusal("train", "lite-adversarial", more)


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ('model = "cascade"\nstage = "adversarial"\ndata.ring = 64\nloss.adversarial = 0.02', "--export"),
        ("data.ring = 64", "data.ring"),
        ("loss.feature_adversarial = 0.02", "loss.feature_adversarial"),
    ],
)
def test_a_recipe_file_that_needs_the_stage_is_refused(text, named, caplog):
    Path("mine.toml").write_text(text)
    with pytest.raises(RecipeError, match=rf"^mine\.toml: .*{named}.*$"):
        load_recipe(Path("mine.toml"))
    assert not caplog.messages


def test_a_recipe_file_may_hold_the_former_defaults(caplog):
    Path("mine.toml").write_text("data.ring = 4096\nloss.feature_adversarial = 0.0")
    assert load_recipe(Path("mine.toml")) == Recipe()
    assert not caplog.messages


@pytest.mark.integration
def test_a_run_of_another_stage_resumes_and_exports():
    run = Path("runs/lite-one-stage")
    assert not read_run(run)["notes"]
    succeed(*build_command(run.name), "--export", "mine")
    assert read_run(run)["step"] == 2
    assert Path("mine/bundle.json").is_file()
