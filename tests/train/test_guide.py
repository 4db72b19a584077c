"""The guide's lines for OSEDiff run on the tiny base, and what would spoil a run is said before its models load."""

import json
import shutil
from pathlib import Path

import pytest
import torch
from PIL import Image

from image_core.errors import CheckpointError, RecipeError
from tests.image_core.models.test_models import command, published  # noqa: F401 - a fixture
from tests.support.train_recipes import write_images
from tests.support.training_runs import quiet
from tests.test_docs import DOCS, blocks, commands_of, read
from train.data.files import find_sources
from train.loop import run
from train.preflight import describe_holdout
from train.runs import plan_runs, train_runs
from train.settings.data import DataConfig
from train.settings.read import SHIPPED, load_recipe

SMALL = (
    "data.crop_px=32", "data.workers=0", "data.holdout=1", "loop.steps=1", "loop.batch=1", "loop.accumulate=1",
    "loop.precision=float32", "sd21.gradient_checkpointing=false",
)  # fmt: skip


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_data_path", lambda *_, **__: tmp_path / "data")
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "torch"))


@pytest.fixture
def no_models(monkeypatch):
    monkeypatch.setattr("train.loop.build_stage", lambda *_: pytest.fail("the models were loaded"))
    write_images(Path("IMAGES"), count=3, size=64)


@pytest.mark.integration
@pytest.mark.usefixtures("published")
def test_the_guides_lines_run(tiny_base, tiny_weights, caplog):
    shutil.copytree(tiny_base, "stable-diffusion-2-1-base")
    shutil.copy(tiny_weights, "osediff.pkl")
    write_images(Path("IMAGES"), count=3, size=64)
    Image.new("RGB", (8, 8)).save("in.png")
    (block,) = (block for block in blocks(read(DOCS / "training.md"), "sh") if "train sd21-one-gpu" in block)
    for words in commands_of(f"```sh\n{block}```"):
        command(*words, *(f"--set={setting}" for setting in SMALL if words[0] == "train"))
    assert "prompts: tags" in caplog.text and Image.open("tuned.png").size == (32, 32)
    last = json.loads(Path("runs/sd21-one-gpu/log.jsonl").read_text().splitlines()[-1])
    assert last["step"] == 1 and "held_out/psnr" in last


@pytest.mark.parametrize("name", sorted(path.stem for path in SHIPPED.glob("*.toml")))
def test_a_folder_alone_replaces_the_placeholders(name):
    data = load_recipe(Path(name), ("data.folder=IMAGES",)).data
    assert (data.folder, data.lists, data.clips) == ("IMAGES", (), "")


def test_a_users_own_lists_add_to_the_folder():
    folder = "data.folder=IMAGES"
    assert load_recipe(Path("sd21"), (folder, "data.lists=['mine.txt']")).data.lists == ("mine.txt",)
    copy = Path(shutil.copy(SHIPPED / "sd21.toml", "mine.toml"))
    assert load_recipe(copy, (folder,)).data.lists == ("lsdir.txt", "ffhq-10k.txt")
    with pytest.raises(RecipeError, match=r"lsdir\.txt.*data\.folder"):
        find_sources(load_recipe(Path("sd21")).data)
    Path("lsdir.txt").touch()
    assert load_recipe(Path("sd21"), (folder,)).data.lists == ("lsdir.txt",)


@pytest.mark.parametrize(("count", "is_warned"), [(17, True), (31, True), (32, False)])
def test_holding_out_most_images_gets_a_warning(count, is_warned):
    for number in range(count):
        Path(f"{number}.png").touch()
    warnings = describe_holdout(DataConfig(".", holdout=16))
    assert [f"16 of {count}" in warning and "data.holdout=" in warning for warning in warnings] == [True] * is_warned


@pytest.mark.integration
@pytest.mark.usefixtures("no_models")
@pytest.mark.parametrize("earlier", [[], [Path("lite-one-stage")]])
def test_missing_lpips_weights_are_named_first(earlier, tiny_base):
    runs = plan_runs(earlier, ("data.folder=IMAGES",))
    runs += plan_runs([Path("sd21")], (*SMALL, "data.folder=IMAGES", f"sd21.base='{tiny_base}'"))
    with pytest.raises(CheckpointError, match=r"models pull vgg16.*loss\.lpips_backbone.*loss\.lpips_network=st-alex"):
        list(train_runs(runs, quiet))


@pytest.mark.integration
@pytest.mark.usefixtures("no_models")
def test_a_base_that_predicts_v_is_refused_first(tiny_base):
    path = Path(shutil.copytree(tiny_base, "base")) / "scheduler" / "scheduler_config.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | {"prediction_type": "v_prediction"}))
    with pytest.raises(CheckpointError, match="v-prediction"):
        run(load_recipe(Path("sd21"), (*SMALL, "data.folder=IMAGES", "sd21.base=base")), Path("run"), quiet)
