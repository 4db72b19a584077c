"""What a recipe says of steps, rates, precision and samples holds; each on the smallest model."""

import numpy as np
import pytest
import torch

from tests.support.train_recipes import tiny
from tests.support.training_runs import learnt, quiet, same
from train.data.pairs import draw_kind
from train.data.samples import open_samples
from train.item_random import ItemRandom
from train.loop import run
from train.schedule import learning_rate_share
from train.settings.data import DataConfig
from train.settings.loop import LoopConfig
from train.settings.losses import NEGATIVE_PROMPT, LossConfig, VsdConfig
from train.stage import build_stage
from train.stages.generator import GeneratorStage
from train.state import read_run
from train.validation import Validation

pytestmark = pytest.mark.integration

CPU = torch.device("cpu")


def test_the_defaults_are_the_papers():
    loop, distillation = LoopConfig(), VsdConfig()
    assert (loop.learning_rate, loop.weight_decay, loop.clip_norm, loop.schedule) == (5e-5, 1e-2, 1.0, "constant")
    assert (distillation.low, distillation.high, distillation.guidance) == (20, 980, 7.5)
    assert distillation.critic_learning_rate == 5e-5 and distillation.negative_prompt == NEGATIVE_PROMPT
    assert LossConfig() == LossConfig(pixel="mse", pixel_weight=1.0, lpips=0.0, latent=0.0, adversarial=0.0)


@pytest.mark.slow
def test_the_optimizers_follow_the_recipe(recipe, tmp_path, monkeypatch):
    """Learning rates of both turns along the schedule, weight decay, and gradients no longer than asked."""
    steps, told, real = [], [], torch.optim.AdamW.step

    def step(self, *words, **named):
        (group,) = self.param_groups
        squares = [p.grad.square().sum() for p in group["params"] if p.grad is not None]
        steps.append((group["lr"], group["weight_decay"], float(torch.stack(squares).sum().sqrt())))
        return real(self, *words, **named)

    monkeypatch.setattr(torch.optim.AdamW, "step", step)
    settings = ("loop.learning_rate=1e-3", "vsd.critic_learning_rate=3e-4", "loop.schedule=cosine", "loop.steps=3",
                "loop.warmup_steps=1", "loop.weight_decay=0.07", "loop.clip_norm=1e-4", "loop.log_every=1",
                "loop.batch=1")  # fmt: skip
    made = recipe(*settings)
    run(made, tmp_path / "run", told.append)
    shares = [learning_rate_share(number, made.loop) for number in range(3)]
    assert [lr for lr, _, _ in steps] == pytest.approx([rate * share for share in shares for rate in (1e-3, 3e-4)])
    assert {decay for _, decay, _ in steps} == {0.07} and shares[0] == 1 and len(set(shares)) >= 2
    assert all(norm <= 1.001e-4 for *_, norm in steps) and any(norm > 0.9e-4 for *_, norm in steps)
    assert [values["step"] for values in told] == [1, 2, 3]


@pytest.mark.slow
def test_validation_sees_the_average(tmp_path, images, monkeypatch):
    seen = []

    def scores(self, _):
        seen.append({name: p.detach().clone() for name, p in self.modules["generator"].named_parameters()})
        return {"held_out/psnr": 1.0}

    monkeypatch.setattr(GeneratorStage, "scores", scores)
    settings = ("loop.ema=0.9", "loop.validate_every=2", "loop.steps=2", "loop.batch=1", "loop.checkpoint_every=2")
    made = tiny(tmp_path, images, *settings)
    first = dict(stage_of(made).modules["generator"].named_parameters())
    run(made, tmp_path / "run", quiet)
    content = read_run(tmp_path / "run")
    assert any(not torch.equal(first[name], tensor) for name, tensor in content["average"].items())
    assert content["average"] and all(torch.equal(seen[0][name], tensor) for name, tensor in content["average"].items())
    weights = content["modules"]["generator"]
    assert any(not torch.equal(weights[name], tensor) for name, tensor in content["average"].items())


@pytest.mark.slow
def test_another_seed_is_another_model(tmp_path, images):
    results = []
    for name, seed in (("a", 1), ("b", 2)):
        made = tiny(tmp_path, images, f"loop.seed={seed}", "loop.steps=1", "loop.batch=1", "loop.learning_rate=0")
        run(made, tmp_path / name, quiet)
        results.append(learnt(tmp_path / name)["modules"])
    assert not same(*results)


@pytest.mark.slow
def test_every_step_draws_its_own_noise(tmp_path, images, monkeypatch):
    items = []

    class Noted(ItemRandom):
        def __init__(self, seed, numbers, device):
            items.append(list(numbers))
            super().__init__(seed, numbers, device)

    monkeypatch.setattr("train.feed.ItemRandom", Noted)
    run(tiny(tmp_path, images, "loop.steps=3"), tmp_path / "run", quiet)
    assert items == [[0, 1], [2, 3], [4, 5]]


def test_draws_of_different_purposes_differ():
    draws = ItemRandom(0, [3, 4], CPU)
    one, other = (draws.normal(purpose, (4,)) for purpose in ("vsd/noise", "critic/noise"))
    assert not torch.equal(one, other) and torch.equal(one, ItemRandom(0, [3, 4], CPU).normal("vsd/noise", (4,)))


@pytest.mark.slow
def test_half_precision_reaches_the_network_where_it_is_native(tmp_path, images, monkeypatch):
    kinds = set()
    real = GeneratorStage.losses

    def losses(self, turn, batch):
        kinds.add(torch.is_autocast_enabled("cpu"))
        return real(self, turn, batch)

    monkeypatch.setattr(GeneratorStage, "losses", losses)
    for precision, is_native in (("float32", True), ("bf16", True), ("bf16", False)):
        monkeypatch.setattr("train.device.computes_bf16", lambda _, is_native=is_native: is_native)
        made = tiny(tmp_path, images, f"loop.precision={precision}", "loop.steps=1", "loop.batch=1")
        run(made, tmp_path / f"{precision}-{is_native}", quiet)
        assert kinds == {precision == "bf16" and is_native}
        kinds.clear()


def stage_of(recipe):
    torch.manual_seed(0)
    return build_stage(recipe, CPU)


def test_a_held_out_pair_is_scored_against_the_good_one():
    low, high = torch.full((3, 64, 64), -0.5), torch.full((3, 64, 64), 0.5)
    asked = []

    def perfect(given, _prompt):
        asked.append(float(given.mean()))
        return torch.full_like(given, 0.5)

    scores = Validation([(low, high)], CPU).scores(perfect)
    assert asked == [-0.5] and scores["held_out/psnr"] > 70


def test_the_mixture_is_drawn_by_its_chances():
    config = DataConfig(mixture={"light": 0.9, "heavy": 0.1})
    rng = np.random.default_rng(0)
    kinds = [draw_kind(config, rng) for _ in range(2000)]
    assert kinds.count("heavy") / 2000 == pytest.approx(0.1, abs=0.03)


def test_no_two_items_are_alike(images):
    config = DataConfig(folder=str(images), holdout=0, crop_px=32, mixture={"light": 1.0})
    samples = open_samples(config, seed=0, length=300)
    first = samples[0]
    assert not any(torch.equal(first.high, samples[number].high) for number in (1, 64, 100, 128, 256, 299))


def test_low_and_high_are_of_one_frame(images, monkeypatch):
    """Of the neighbours that a codec needs, the last: the low one is of the same place in time as the good one."""

    def numbered(clip, *_):
        numbers = torch.arange(float(len(clip)))[:, None, None, None].expand(-1, 3, 8, 8)
        return numbers, numbers

    monkeypatch.setattr("train.data.samples.make_pair", numbered)
    for frames in (1, 2):
        config = DataConfig(folder=str(images), holdout=0, crop_px=32, frames=frames, mixture={"video": 1.0})
        low, high, _ = open_samples(config, seed=0, length=1)[0]
        assert torch.equal(low, high) and low[:, 0, 0, 0].tolist() == [1.0, 2.0][-frames:]


def test_a_rate_rises_to_its_full_height_within_the_steps_asked_for():
    """Its first step moves already, and the last of the rise is whole."""
    assert [learning_rate_share(step, LoopConfig(warmup_steps=4)) for step in range(5)] == [0.25, 0.5, 0.75, 1.0, 1.0]
