"""What a recipe says reaches the losses and the judges; each on the smallest model."""

import pytest
import torch
from torch.nn import functional as F

from tests.support.train_recipes import tiny
from train import stage as stages
from train.batch import Batch
from train.item_random import ItemRandom
from train.losses import vsd
from train.losses.pixel import charbonnier
from train.schedule import alpha_bars
from train.settings.losses import LossConfig
from train.stage import build_stage
from train.stages import generator as generator_stage

pytestmark = pytest.mark.integration

CPU = torch.device("cpu")


def batch_of(step=0, seed=0, count=2):
    draw = torch.Generator().manual_seed(seed)
    low, high = (torch.rand(count, 3, 64, 64, generator=draw) * 2 - 1 for _ in range(2))
    return Batch(low, high, [""] * count, 1, ItemRandom(seed, range(count), CPU), step)


def stage_of(recipe):
    torch.manual_seed(0)
    return build_stage(recipe, CPU)


@pytest.mark.slow
def test_losses_are_those_of_the_recipe(tmp_path, images):
    for kind, distance in (("mse", F.mse_loss), ("charbonnier", charbonnier)):
        stage, batch = stage_of(tiny(tmp_path, images, f"loss.pixel={kind}", "loss.pixel_weight=0.7",
                                     "loss.latent=0.5")), batch_of()  # fmt: skip
        losses = stage.losses("generator", batch)
        assert torch.allclose(losses["pixel"], 0.7 * distance(batch.made_image, batch.high))
        expected = 0.5 * F.l1_loss(batch.made_latent, stage.parts.latent(batch.high))
        assert set(losses) == {"pixel", "latent"} and torch.allclose(losses["latent"], expected)


@pytest.mark.slow
@pytest.mark.parametrize("balance", [True, False])
def test_shares_are_balanced_only_when_asked(tmp_path, images, monkeypatch, balance):
    asked = []
    monkeypatch.setattr(generator_stage, "balanced", lambda loss, *words: asked.append(words[-1]) or loss)
    made = tiny(tmp_path, images, f"loss.balance={str(balance).lower()}", "loss.adversarial=0.2")
    stage_of(made).losses("generator", batch_of())
    assert asked == [0.2] * balance


@pytest.mark.slow
def test_distillation_is_as_the_recipe_says(recipe, monkeypatch):
    settings = ("vsd.from_step=5", "vsd.low=300", "vsd.high=310", "vsd.guidance=3.5", "vsd.negative_prompt='ugly'")
    stage, asked, texts = stage_of(recipe(*settings)), [], []

    def loss(_score, clean, **named):
        asked.append(named)
        return clean.sum() * 0 + 2

    real = stage.parts.captions
    stage.parts.captions = lambda captions: texts.append(list(captions)) or real(captions)
    monkeypatch.setattr(vsd, "generator_loss", loss)
    assert "vsd" not in stage.losses("generator", batch_of(step=4)) and not asked
    losses = stage.losses("generator", batch_of(step=5, count=12))
    assert float(losses["vsd"].detach()) == pytest.approx(0.3 * 2)
    assert int(asked[0]["timesteps"].min()) >= 300 and int(asked[0]["timesteps"].max()) < 310
    assert asked[0]["guidance"] == 3.5 and texts[-1] == ["ugly"]


@pytest.mark.slow
def test_judges_see_what_was_made(recipe, monkeypatch):
    """The critic the latent, the adversary the image beside the good one, and each moves in its own turn alone."""
    stage, batch, seen = stage_of(recipe("loss.adversarial=0.1")), batch_of(), {}
    parameters = list(stage.parts.discriminator.parameters())
    total = sum(stage.losses("generator", batch).values())
    total.backward()
    assert all(p.grad is None for p in parameters) and all(p.requires_grad for p in parameters)

    def critic(_score, latent, **_):
        seen["latent"] = latent
        return latent.sum()

    monkeypatch.setattr(vsd, "critic_loss", critic)
    stage.losses("critic", batch)
    assert torch.equal(seen["latent"], batch.made_latent) and not seen["latent"].requires_grad
    monkeypatch.setattr(generator_stage, "crop_parts", lambda _batch, _name, _side, *pictures: list(pictures))
    stage.modules["discriminator"] = lambda pictures: seen.update(shown=pictures) or (pictures[:, :1], [])
    stage.losses("discriminator", batch)
    assert torch.equal(seen["shown"], torch.cat([batch.high, batch.made_image]))


def test_distillation_pulls_towards_the_teacher():
    latent = torch.zeros(1, 2, 4, 4, requires_grad=True)
    teacher, critic = torch.ones(1, 2, 4, 4), -torch.ones(1, 2, 4, 4)
    vsd.loss_of_gradient(latent, vsd.distillation_gradient(latent.detach(), teacher, critic)).backward()
    assert (latent.grad < 0).all()  # a step down the gradient makes it larger: to the teacher, from the critic


def test_the_critic_s_loss_moves_the_critic_alone():
    latent, weight = torch.zeros(1, 2, 4, 4, requires_grad=True), torch.ones(1, requires_grad=True)
    loss = vsd.critic_loss(
        lambda noisy, *_, adapted: noisy * weight * adapted,
        latent * 1,
        noise=torch.ones(1, 2, 4, 4),
        timesteps=torch.tensor([500]),
        alpha_bars=alpha_bars(),
        embedding=torch.zeros(1, 1, 1),
    )
    loss.backward()
    assert latent.grad is None and weight.grad is not None


@pytest.mark.slow
def test_the_critic_is_as_large_as_asked(recipe):
    sizes = [
        sum(p.numel() for p in stage_of(recipe(f"vsd.critic={kind}")).parts.score.parameters() if p.requires_grad)
        for kind in ("all", "mid")
    ]
    assert sizes[0] > sizes[1] > 0


@pytest.mark.parametrize(("network", "expected"), [("vgg", "vgg"), ("alex", "alex"), ("st-alex", "alex, blurred")])
def test_the_perceptual_network_is_the_one_named(monkeypatch, network, expected):
    monkeypatch.setattr(stages, "load_lpips", lambda name, _: name)
    monkeypatch.setattr(stages, "load_shift_tolerant", lambda name: f"{name}, blurred")
    assert stages.load_perceptual(LossConfig(lpips=1.0, lpips_network=network)) == expected
