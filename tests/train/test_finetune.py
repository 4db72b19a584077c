"""`finetune` writes a recipe that `train` takes, exports what it trained, and says whether that helped."""

import dataclasses
import json
import re
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from image_core.bundle import read_bundle
from image_core.errors import CheckpointError, OutputError, RecipeError
from image_core.images import to_images, to_tensor
from image_core.kinds import CASCADE
from image_core.models.catalogue import find_model
from image_core.models.onnx_file import read_plain
from osediff_video import ModelCache, Task, UpscaleOptions, list_models, load_upscaler, upscale_frames, upscale_image
from tests.support.media_files import write_video
from tests.support.pairs import draw_picture, reduce_picture, save_picture, to_bytes, write_pairs
from tests.support.tiny_compact import write_clip
from tests.support.training_runs import quiet
from train.export import export_run
from train.finetune import Comparison, finetune
from train.finetune.settings import LEAST_CROP_PX
from train.loop import run
from train.settings.read import load_recipe
from train.stages.tuning import load_start
from train.state import averaged, read_run

pytestmark = pytest.mark.integration

SMALL = ("data.holdout=1", "data.crop_px=64", "loop.batch=2", "loop.warmup_steps=0", "loop.ema=0.0")


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def steps(monkeypatch):
    """Fix the length of the schedule, which the clock would decide."""

    def set_steps(count):
        monkeypatch.setattr("train.finetune.api.FineTuning.fit_steps", lambda *_: count)

    return set_steps


@pytest.fixture
def small_crops(monkeypatch):
    """Train on the smallest crops that `finetune` takes, for tests that do not ask what is learnt."""
    for name in ("IMAGE_CROP_PX", "CLIP_CROP_PX"):
        monkeypatch.setattr(f"train.finetune.settings.{name}", LEAST_CROP_PX)


def command(*words, code=0):
    outcome = CliRunner().invoke(cli, [str(word) for word in words])
    assert outcome.exit_code == code, (outcome.output, outcome.exception)
    assert code == 0 or isinstance(outcome.exception, SystemExit)
    return outcome.output


def lack_extra(_):
    raise CheckpointError("not installed")


def load_small(*overrides):
    return load_recipe(Path("finetune"), ("data.folder=high", "data.low=low", *SMALL, *overrides))


def compute_psnr(result, truth):
    return 10 * np.log10(255**2 / np.mean(np.square(np.float32(result) - truth)))


@pytest.mark.slow
def test_pairs_teach_a_model_what_the_default_cannot_do(tmp_path, steps):
    write_pairs(tmp_path, count=9)
    steps(24)
    said = command("finetune", "high", "--low", "low", "--model", "lite-x2-fast", "-o", "mine")
    assert all(words in said for words in ("Fine-tuning helped", "bicubic", "starting model", "PSNR"))
    config = read_bundle(Path("mine")).config
    assert (config.scale, config.controls, config.networks) == (2, (), ("network",))
    assert "helped" in config.card["measured"]
    assert len(config.card["held_out"]["scores"]["bicubic"]["psnr"]) == 3
    assert Image.open("mine.training/comparison/01-6.png").width > 2 * 128

    unseen = [np.roll(draw_picture(50), 2 * number, 1) for number in range(4)]
    lows = [to_bytes(reduce_picture(picture)) for picture in unseen]
    truths = to_bytes(np.stack(unseen))
    before, after = ([upscale_image(low, model=model, scale=2) for low in lows] for model in ("auto", "mine"))
    assert compute_psnr(after, truths) > compute_psnr(before, truths) + 1
    assert compute_psnr(list(upscale_frames(lows, model="mine")), truths) > compute_psnr(after, truths) - 0.5

    command("train", "mine.training/recipe.toml", "-o", "mine.training", "--export", "same")
    assert read_bundle(Path("same")).config.files == config.files


@pytest.mark.ci_cases("lite-x2-small-2-{denoise=0.2}", "lite-x2-fast-4-{}")
@pytest.mark.parametrize(
    ("model", "scale", "controls"),
    [("lite-x2-small", 2, "{denoise=0.2}"), ("lite-x2-fast", 1, "{}"), ("lite-x2-fast", 4, "{}"), ("lite", 4, "{}")],
)
def test_the_bundle_computes_what_was_trained(tmp_path, model, scale, controls):
    write_pairs(tmp_path, count=2, scale=scale)
    recipe = load_small(f"start.generator={model}", f"start.controls={controls}", "loop.steps=2")
    run(recipe, Path("run"), quiet)
    bundle = read_bundle(export_run(Path("run"), recipe, Path("mine")))
    trained = load_start(recipe, torch.device("cpu")).requires_grad_(False)
    trained.load_state_dict(averaged(read_run(Path("run/best.pt"))))
    low = to_bytes(reduce_picture(draw_picture(9), scale))
    frames = torch.nn.functional.pad(to_tensor([low, low]), (0, 0, 0, 0, 0, 3))
    (expected,) = to_images(trained(frames[None], (96, 128))[0].clamp(-1, 1), np.uint8)
    for engine in ("auto", "torch"):
        assert compute_psnr(upscale_image(low, model="mine", engine=engine), expected) > 52
    if scale == 2 or bundle.config.kind == CASCADE:
        exported = read_plain(bundle)(to_tensor([low]) / 2 + 0.5).detach()
        assert compute_psnr(255 * exported[0].permute(1, 2, 0), expected) > 45
    with pytest.raises(CheckpointError, match="denoise"):
        load_upscaler("mine", UpscaleOptions(scale, denoise=0.5))


@pytest.mark.usefixtures("small_crops")
def test_the_best_checkpoint_is_exported_and_no_gain_is_said_plainly(tmp_path, steps, monkeypatch):
    write_pairs(tmp_path)
    steps(4)
    monkeypatch.setattr("train.loop.learning_rate_share", lambda *_: 300)
    monkeypatch.setattr("train.finetune.settings.weights_path", lack_extra)
    scores = iter([1.0, 3.0, 2.0, 2.5])
    monkeypatch.setattr("train.stages.tuning.TuningStage.scores", lambda *_: {"held_out/psnr": next(scores)})
    said = command("finetune", "high", "--low", "low", "--model", "lite-x2-fast", "-o", "mine")
    assert all(words in said for words in ("no clear difference", "step 2 of 4", "without LPIPS", "extra `train`"))
    card = read_bundle(Path("mine")).config.card
    assert "did not beat lite-x2-fast" in card["summary"]
    assert not card["held_out"]["helped"]


@pytest.mark.slow
@pytest.mark.usefixtures("small_crops")
def test_a_video_without_pairs_gives_a_multi_frame_model_within_the_time(tmp_path):
    frames = [np.roll(draw_picture(number // 14), number, 1) for number in range(42)]
    write_clip(tmp_path / "film.mkv", [to_bytes(frame) for frame in frames])
    result = finetune("film.mkv", "mine", model="lite-x2-fast", minutes=0.001)
    assert result.steps == 1
    assert load_recipe(result.recipe).data.holdout_frames == {"film.mkv": (14, 28)}
    assert result.comparison.names == ["film-14", "film-20"]
    assert not read_bundle(result.bundle).config.single_frame


@pytest.mark.usefixtures("small_crops")
def test_a_model_names_none_of_its_material_and_one_run_has_its_output(tmp_path, steps):
    (tmp_path / "Patients").mkdir()
    for number in range(3):
        save_picture(tmp_path / f"Patients/Miller{number}.png", draw_picture(number))
    write_video(tmp_path / "Patients/Smith.mp4", [512 * n for n in range(30)], size=(96, 128))
    refusals = []

    def start_second(_activity):
        if not refusals:
            with pytest.raises(OutputError, match="another training is using it") as refused:
                finetune("Patients", "my", model="lite-x2-fast")
            refusals.append(refused)

    steps(2)
    bundle = finetune("Patients", "my", model="lite-x2-fast", activity=start_second).bundle
    assert refusals
    for path in bundle.iterdir():
        assert not re.search(b"Patients|Miller|Smith", path.read_bytes()), path
    assert re.search(r"\d images", read_bundle(bundle).config.card["data"])


@pytest.mark.usefixtures("small_crops")
def test_a_stopped_run_resumes_only_with_its_own_data_and_model(tmp_path, steps):
    write_pairs(tmp_path)
    (tmp_path / "other").mkdir()
    write_pairs(tmp_path / "other", count=5)
    steps(3)

    def stop(values):
        if values["step"] == 2:
            raise TimeoutError

    with pytest.raises(TimeoutError):
        finetune("high", "mine", low="low", model="lite-x2-fast", progress=stop)
    with pytest.raises(RecipeError, match=r"other data.*remove mine\.training"):
        finetune("other/high", "mine", low="other/low", model="lite-x2-fast")
    with pytest.raises(OutputError, match=r"mine\.training"):
        finetune("high", "mine", low="low", model="fast")
    steps(50)
    lines = []
    Path("high").rename("moved")
    assert finetune("moved", "mine", low="low", model="lite-x2-fast", report=lines.append).steps == 3
    assert any("resuming at step 1" in line for line in lines)


@pytest.mark.slow
def test_more_minutes_train_on_and_replace_the_own_result(tmp_path, steps):
    write_pairs(tmp_path)
    words = ("finetune", "high", "--low", "low", "--model", "lite-x2-fast", "-o", "mine", "--minutes")
    steps(2)
    assert "--minutes 20" in command(*words, 10)
    first = read_bundle(Path("mine")).config.files
    assert "more --minutes" in command(*words, 10)
    assert read_bundle(Path("mine")).config.files == first

    def stop(values):
        if values["step"] == 3:
            raise TimeoutError

    steps(6)
    with pytest.raises(TimeoutError):
        finetune("high", "mine", low="low", model="lite-x2-fast", minutes=20, progress=stop)
    assert read_bundle(Path("mine")).config.files == first
    steps(50)
    cache = ModelCache()  # as the web UI keeps one
    task = Task(Path("low/0.png"), Path("0.png"), model="mine")
    loaded = cache.load(task, print)
    assert "of 8;" in command(*words, 20)
    assert read_bundle(Path("mine")).config.files != first
    assert cache.load(task, print) is not loaded
    assert sorted(path.name for path in tmp_path.iterdir()) == ["high", "low", "mine", "mine.training"]

    Path("mine.training/plan.json").unlink()  # as release 0.10.0 has left a finished run
    steps(1)
    assert "of 9;" in command(*words, 1)
    Path("mine/notes.txt").write_text("mine")
    assert "notes.txt" in command(*words, 30, code=1)
    shutil.rmtree("mine")
    shutil.copytree(find_model("lite-x2-fast").path, "mine")
    assert "exists already" in command(*words, 30, code=1)


@pytest.mark.usefixtures("small_crops")
def test_the_result_can_be_shown_and_installed(tmp_path, steps, monkeypatch):
    monkeypatch.setattr("image_core.models.catalogue.models_folder", lambda: tmp_path / "models")
    write_pairs(tmp_path)
    steps(1)
    result = finetune("high", "mine", low="low", model="lite-x2-fast", device="cpu")
    shown = command("models", "show", "mine").splitlines()
    assert shown[0].startswith("verdict: Fine-tuning")
    assert len(shown) < 30
    assert "--model mine" in command("models", "import", "mine")
    assert "models remove mine" in command("models", "import", "mine", code=1)
    result.bundle.rename("lite")
    assert "rename" in command("models", "import", "lite", code=1)
    assert find_model("mine").config == read_bundle(Path("lite")).config
    assert [model.name for model in list_models() if model.is_own] == ["mine"]


@pytest.mark.slow
def test_a_short_run_draws_no_pattern_on_a_sky(tmp_path, steps):
    for number in range(4):
        picture = draw_picture(number)
        picture[:64] = np.linspace(0.3, 0.4, 64)[:, None, None] + np.random.default_rng(number).random(3) / 2
        save_picture(tmp_path / f"high/{number}.png", picture)
    steps(16)
    finetune("high", "mine")
    sky = to_bytes(np.linspace([0.35, 0.5, 0.7], [0.45, 0.6, 0.8], 48)[:, None].repeat(48, 1))
    result = np.float32(upscale_image(sky, model="mine"))[32:160, 32:160]
    assert result.reshape(128, 16, 8, 3).mean((0, 1)).std(0).max() < 0.15


@pytest.mark.parametrize(
    ("gains", "ssim_gain", "outcome"),
    [
        ([0.32, -0.21], -0.01, "no clear difference"),
        ([4, 5], 0.1, "no clear difference"),
        ([0.1, 0.11, 0.12, 0.1, 0.13, 0.1], 0.01, "no clear difference"),
        ([2.5, 0.9, 0.4, 0.3, -0.5, -0.4], 0.01, "no clear difference"),
        ([0.5, 0.6, 0.4, 0.5], -0.01, "no clear difference"),
        ([0.5, 0.6, 0.4, 0.5], 0.01, "helped"),
        ([2, 3, 12], 0.01, "helped"),
        ([-0.5, -0.6, -0.4, -0.5], -0.01, "worse"),
    ],
)
def test_only_a_consistent_gain_that_matters_has_helped(gains, ssim_gain, outcome):
    start = {"psnr": [30.0] * len(gains), "ssim": [0.8] * len(gains)}
    tuned = {"psnr": [30.0 + gain for gain in gains], "ssim": [0.8 + ssim_gain] * len(gains)}
    comparison = Comparison("lite", [], {"bicubic": start, "starting model": start, "fine-tuned": tuned}, [])
    assert comparison.outcome == outcome
    assert outcome in comparison.verdict
    assert comparison.helped is (outcome == "helped")


def test_the_table_shows_no_medians_that_seem_to_contradict_the_verdict():
    start = {"psnr": [20.0, 28.0, 36.0], "ssim": [0.8] * 3}
    tuned = {"psnr": [19.0, 29.0, 33.0], "ssim": [0.8] * 3}  # a higher median, although most samples are worse
    comparison = Comparison("lite", [], {"bicubic": start, "starting model": start, "fine-tuned": tuned}, [])
    assert "median -1.00" in comparison.verdict
    assert comparison.format_table()[-1].split() == ["fine-tuned", "27.00", "0.800"]


def test_a_gain_that_stays_below_bicubic_has_not_helped():
    def judge(bicubic_db):
        rows = {"bicubic": (bicubic_db, 0.5), "starting model": (20.75, 0.3551), "fine-tuned": (22.12, 0.3554)}
        scores = {
            name: {"psnr": [db] * 3, "ssim": [0.8] * 3, "lpips": [lpips] * 3} for name, (db, lpips) in rows.items()
        }
        return Comparison("lite", [], scores, [])

    assert not judge(22.31).helped and "below bicubic" in judge(22.31).verdict
    assert judge(22).helped and "LPIPS" not in judge(22).verdict


@pytest.mark.slow
def test_sd21_is_fine_tuned_from_its_bundle_at_the_scale_of_the_pairs(tmp_path, tiny_bundle, steps):
    write_pairs(tmp_path, count=2)
    steps(1)
    result = finetune("high", "mine", low="low", model=tiny_bundle.path)
    recipe = load_recipe(result.recipe)
    assert recipe.model == "sd21"
    assert recipe.vsd.weight
    assert "critic/gradient" in json.loads(Path("mine.training/log.jsonl").read_text().splitlines()[0])
    low = to_bytes(reduce_picture(draw_picture(9)))
    start = upscale_image(low, model=tiny_bundle.path, scale=2)
    tuned = upscale_image(low, model="mine")
    assert tuned.shape == start.shape
    assert 30 < compute_psnr(tuned, start) < 90  # one step from the model's own adapters
    assert finetune("high", "mine", low="low", model=tiny_bundle.path, minutes=20).steps == 2


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        ("empty", "no images or videos"),
        ("missing", "no such folder"),
        ("one", "too few"),
        ("low --low high", "swapped"),
        ("high --low high", "themselves"),
        ("high --low empty", "no images or videos"),
        ("high --low low --model lite", "for x2 fine-tune lite-x2"),
        ("high --model none", "cannot be fine-tuned"),
        ("high --device tpu", "device 'tpu' is not known"),
        ("high -o low", "exists already"),
        ("high -o foreign", "holds other work"),
    ],
)
def test_bad_input_gets_one_line_with_its_cause(tmp_path, words, cause):
    write_pairs(tmp_path, count=10)
    save_picture(tmp_path / "one/a.png", draw_picture(0))
    save_picture(tmp_path / "foreign.training/a.png", draw_picture(0))
    (tmp_path / "empty").mkdir()
    said = command("finetune", "-o", "mine", *words.split(), code=1)
    assert cause in said.splitlines()[-1]
    assert not Path("mine.training").exists()


@pytest.mark.parametrize(("wrong", "error"), [({"minutes": 0}, ValueError), ({"low": 3}, TypeError)])
def test_python_names_a_wrong_argument(wrong, error):
    with pytest.raises(error, match=next(iter(wrong))):
        finetune("high", "mine", **wrong)


def test_keys_that_would_do_nothing_are_refused():
    recipe = load_small()
    with pytest.raises(RecipeError, match=r"data\.tones does nothing"):
        dataclasses.replace(recipe, data=dataclasses.replace(recipe.data, tones=True))
    with pytest.raises(RecipeError, match=r"data\.reuse"):
        load_recipe(Path("lite-one-stage"), ("data.reuse=4",))
