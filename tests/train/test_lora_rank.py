"""The LoRA rank comes from the recipe or from the start, and exports keep the scale 8 / rank."""

import pytest
import torch

from image_core.errors import RecipeError
from image_core.models.catalogue import find_model
from image_core.models.importers.osediff import import_official
from image_core.models.load_generator import load_generator
from image_core.prompts.embedding import Prompts
from tests.support.train_recipes import tiny, tiny_sd21
from tests.support.training_runs import learnt, quiet, same
from train.export import export_run
from train.loop import run
from train.networks.adapters import adapters_below
from train.start import build_sd21
from train.state import read_run

pytestmark = pytest.mark.integration

ONE_STEP = ("loop.steps=1", "loop.batch=1", "data.crop_px=32")


@torch.no_grad()
def assert_same_output(restorer, bundle):
    image = torch.rand(1, 3, 32, 32, generator=torch.Generator().manual_seed(0)) * 2 - 1
    embedding = Prompts(bundle)(None)
    assert (load_generator(bundle)(image, embedding) - restorer(image, embedding)[1]).abs().max() < 1e-4


@pytest.mark.parametrize("rank", [2, pytest.param(16, marks=pytest.mark.slow)])
def test_the_recipes_rank_is_trained_and_exported(rank, tiny_base, images, tmp_path):
    recipe = tiny_sd21(tiny_base, images, tmp_path, *ONE_STEP, f"lora.rank={rank}")
    run(recipe, tmp_path / "run", quiet)
    assert adapters_below(read_run(tmp_path / "run")["modules"]["critic"], "unet.").rank == rank
    published = torch.load(export_run(tmp_path / "run", recipe, tmp_path / "mine.pkl"), weights_only=True)
    assert published["rank_unet"] == published["rank_vae"] == rank
    bundle = find_model(str(export_run(tmp_path / "run", recipe, tmp_path / "mine")))
    assert_same_output(build_sd21(recipe.sd21, str(tmp_path / "run")), bundle)


@pytest.mark.slow
def test_a_published_file_keeps_its_two_ranks(tiny_base, tiny_weights, images, tmp_path):
    content = torch.load(tiny_weights, weights_only=True)
    for network, rank in {"unet": 3, "vae": 1}.items():
        content[f"rank_{network}"] = rank
        tensors = content[f"state_dict_{network}"]
        tensors |= {key: tensor[:rank] for key, tensor in tensors.items() if "lora_A" in key}
        tensors |= {key: tensor[:, :rank] for key, tensor in tensors.items() if "lora_B" in key}
    start = tmp_path / "start.pkl"
    torch.save(content, start)
    for steps in (1, 2):  # the second call resumes
        recipe = tiny_sd21(tiny_base, images, tmp_path, *ONE_STEP, f"start.generator='{start}'", f"loop.steps={steps}")
        run(recipe, tmp_path / "run", quiet)
    exported = export_run(tmp_path / "run", recipe, tmp_path / "mine.pkl")
    published = torch.load(exported, weights_only=True)
    assert (published["rank_unet"], published["rank_vae"]) == (3, 1)
    bundle = import_official(tiny_base, exported, tmp_path / "mine", merge=True)
    assert_same_output(build_sd21(recipe.sd21, str(tmp_path / "run")), bundle)


@pytest.mark.slow
def test_unused_decoder_adapters_do_not_change_training(shared, images, tmp_path):
    oracle = shared / "oracle"
    starts = {"plain": "tiny_osediff.pkl", "decoder": "family/tiny_osediff_with_decoder.pkl"}
    for name, file in starts.items():
        recipe = tiny_sd21(oracle / "tiny_sd21", images, tmp_path, f"start.generator='{oracle / file}'", "loop.steps=2")
        run(recipe, tmp_path / name, quiet)
    assert same(learnt(tmp_path / "plain"), learnt(tmp_path / "decoder"))


@pytest.mark.parametrize("rank", [0, 8], ids=["too low", "no adapters"])
def test_a_useless_rank_is_refused(rank, tmp_path):
    with pytest.raises(RecipeError, match=r"lora\.rank"):
        tiny(tmp_path, tmp_path, f"lora.rank={rank}")
