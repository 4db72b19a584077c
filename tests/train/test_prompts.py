"""Where the prompts of a run of the full model come from, and what the run says about them."""

import shutil

import pytest
import torch

from image_core.errors import CheckpointError, RecipeError
from image_core.prompts.ram import RAM_FILE, read_ram
from tests.support.train_recipes import tiny_sd21, write_images
from tests.support.training_runs import learnt, quiet, same
from train.card import provenance
from train.data.material import held_out, open_material
from train.loop import run
from train.prompts import TrainingPrompts, check_same_prompts, choose_prompts
from train.settings.losses import NEGATIVE_PROMPT
from train.stages.generator import GeneratorStage
from train.state import read_run

pytestmark = pytest.mark.integration

CPU = torch.device("cpu")
SHORT = ("loop.steps=1", "loop.batch=1", "data.crop_px=32", "loop.validate_every=9")


@pytest.fixture
def photos(tmp_path):
    """Three images to train on, and one held out."""
    return write_images(tmp_path / "photos", count=4, size=64)


@pytest.fixture
def recipe(tiny_base, photos, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("image_core.models.download.pull.downloads_folder", lambda: tmp_path / "downloads")
    return lambda *more: tiny_sd21(tiny_base, photos, tmp_path, *SHORT, *more)


@pytest.fixture
def encoded(monkeypatch):
    """The prompts that reach the text encoder, in order: the sample's, the negative one, the held-out image's."""
    texts, real = [], GeneratorStage.__init__

    def watch(stage, recipe, parts):
        encode = parts.captions
        parts.captions = lambda prompts: texts.extend(prompts) or encode(prompts)
        real(stage, recipe, parts)

    monkeypatch.setattr(GeneratorStage, "__init__", watch)
    return texts


def write_captions(photos, numbers, text="photo {}"):
    for number in numbers:
        (photos / f"{number}.txt").write_text(text.format(number))


def test_tags_of_the_ground_truth_are_the_prompts(recipe, tiny_ram, encoded, tmp_path):
    made = recipe(f"sd21.tagger='{tiny_ram / RAM_FILE}'")
    run(made, tmp_path / "run", quiet)
    ram = read_ram(tiny_ram / RAM_FILE)
    high = open_material(made.data, 0, 1)[0].high
    expected = [", ".join(ram.tags(image)[0]) for image in (high, held_out(made.data)[0][1][None])]
    assert encoded == [expected[0], NEGATIVE_PROMPT, expected[1]] and all(expected)
    card = provenance(made, read_run(tmp_path / "run"), "")
    assert card["trained_with_prompts"] == "tags" and card["recipe"]["sd21"]["tagger"] == RAM_FILE


@pytest.mark.slow
def test_captions_are_the_prompts_in_validation_too(recipe, photos, encoded, tmp_path):
    write_captions(photos, range(4))
    run(recipe(), tmp_path / "run", quiet)
    assert encoded[0] in ("photo 0", "photo 1", "photo 2") and encoded[1:] == [NEGATIVE_PROMPT, "photo 3"]


@pytest.mark.slow
def test_without_either_the_run_warns_and_empties_the_negative_prompt(recipe, encoded, tmp_path, caplog):
    said = []
    run(recipe(), tmp_path / "run", lambda _: said.append(caplog.text))
    assert encoded == ["", "", ""] and "sd21.tagger" in said[0] and "empty" in said[0]
    assert provenance(recipe(), read_run(tmp_path / "run"), "")["recipe"]["vsd"]["negative_prompt"] == ""


@pytest.mark.parametrize(
    ("setting", "place", "captioned", "earlier", "sources"),
    [
        ("", "downloads/ram", 0, None, ["tags"]),
        ("", ".", 0, None, ["tags"]),
        ("", "downloads/ram", 1, None, ["captions", "tags"]),
        ("", "downloads/ram", 4, None, ["captions"]),
        ("", "elsewhere", 1, None, ["captions"]),
        ("elsewhere", "elsewhere", 3, None, ["tags"]),
        ("none", "downloads/ram", 0, None, []),
        ("", "downloads/ram", 0, [], []),
    ],
)
def test_the_sources_of_prompts(setting, place, captioned, earlier, sources, recipe, photos, tiny_ram, tmp_path):
    shutil.copytree(tiny_ram, tmp_path / place, dirs_exist_ok=True)
    write_captions(photos, range(captioned))
    prompts, notes = choose_prompts(recipe(f"sd21.tagger={setting}", "vsd.weight=0"), CPU, earlier)
    assert prompts.sources == sources and len(notes) == 1


@pytest.mark.slow
def test_a_caption_comes_before_tags_and_a_crop_without_tags_has_the_empty_prompt(tiny_ram):
    prompts = TrainingPrompts(read_ram(tiny_ram / RAM_FILE), uses_captions=True)
    clips = torch.zeros(2, 3, 3, 32, 32)
    captioned, tagged = prompts(clips, ["a fox", ""])
    assert captioned == "a fox" and tagged
    prompts.tagger.thresholds.fill_(1)
    assert prompts(clips[:1], [""]) == [""] and prompts.sources == ["captions", "tags"]


@pytest.mark.slow
def test_a_tagged_run_resumes_to_the_same_bits_and_not_without_its_tagger(recipe, tiny_ram, tmp_path):
    ram = shutil.copytree(tiny_ram, tmp_path / "downloads" / "ram")
    settings = ("loop.validate_every=0", "vsd.weight=0", "data.enlarge=random")
    run(recipe(*settings, "loop.steps=2"), tmp_path / "whole", quiet)
    run(recipe(*settings), tmp_path / "cut", quiet)
    ram.rename(tmp_path / "moved")
    with pytest.raises(RecipeError, match=r"sd21\.tagger"):
        run(recipe(*settings, "loop.steps=2"), tmp_path / "cut", quiet)
    run(recipe(*settings, "loop.steps=2", "sd21.tagger=moved"), tmp_path / "cut", quiet)
    assert same(learnt(tmp_path / "cut"), learnt(tmp_path / "whole"))


def test_a_tagger_on_one_machine_of_two_is_refused():
    check_same_prompts([["tags"], ["tags"]])
    with pytest.raises(RecipeError, match="tags; no prompts"):
        check_same_prompts([["tags"], []])


def test_prompts_that_are_cut_are_named_in_one_line(recipe, photos):
    write_captions(photos, [0])
    write_captions(photos, [1, 3], "word " * 500)
    _, (_, warning) = choose_prompts(recipe("vsd.negative_prompt=blurry"), CPU)
    assert "77" in warning and "1.png and 1 more" in warning


@pytest.mark.parametrize(("name", "message"), [("DAPE.pth", "adapters.*RAM itself"), ("gone.pth", "no such file")])
def test_other_files_are_refused_as_ram(name, message, recipe, tiny_ram):
    with pytest.raises(CheckpointError, match=message):
        choose_prompts(recipe(f"sd21.tagger='{tiny_ram / name}'"), CPU)
