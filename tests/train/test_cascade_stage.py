"""The samples, losses and settings that a cascade learns from."""

import math
from functools import partial

import cv2
import numpy as np
import pytest
import torch

from image_core.compact.rgb import TO_YUV
from image_core.errors import RecipeError
from image_core.images import resize_bicubic, to_tensor
from tests.support.tiny_compact import pan
from tests.support.train_recipes import ROOT, tiny_plain_cascade
from train.batch import Batch
from train.data.shots import doubled_samples
from train.data.shots.doubled import DoubledPool
from train.data.shots.doubled_samples import FACES, TEXT, DoubledSamples
from train.item_random import ItemRandom
from train.losses.discriminator import grey_detail
from train.losses.pixel import ERROR_FLOOR, error_on_flat
from train.losses.projected import FrozenFeatures
from train.losses.skin import with_true_skin
from train.losses.warp import warp_tensor
from train.muon import Muon
from train.settings.read import load_recipe
from train.stage import build_stage
from train.stages import feature_adversary
from train.stages.cascade import OUTPUT_RATE

pytestmark = pytest.mark.integration

RECIPE = ROOT / "train" / "recipes" / "lite-cascade.toml"
CPU = torch.device("cpu")


@pytest.fixture(scope="module")
def small(tmp_path_factory):
    return tiny_plain_cascade(tmp_path_factory.mktemp("material"))


def test_the_solid_loss_sees_what_the_decoder_does_to_a_border(small):
    recipe = load_recipe(RECIPE, (*small, "loss.solid=1"))
    stage, (low, high, _) = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0]
    batch = Batch(low, high, [""], len(low), ItemRandom(0, range(1), CPU), 0)
    assert stage.losses("generator", batch)["solid"].item() == pytest.approx(math.log(ERROR_FLOOR))
    weight = stage.network.get_parameter("generator.autoencoder.to_patch.weight")
    with torch.no_grad():
        weight[:, :, 1, 0], weight[:, :, 1, 2] = 10, -10  # a difference of neighbours: 0 but at the border
    assert stage.losses("generator", batch)["solid"].item() > math.log(ERROR_FLOOR) + 0.1


def test_perceptual_losses_begin_at_their_step_and_leave_pages_of_text_alone(small):
    recipe = load_recipe(RECIPE, small)
    stage, (low, high, _) = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0]
    early, on_text, usual = (
        stage.losses("generator", Batch(low, high, [caption], len(low), ItemRandom(0, range(1), CPU), step))
        for caption, step in (("", 0), (TEXT, 1), ("", 1))
    )
    assert usual.keys() - early.keys() >= {"lpips", "adversarial", "stipple"}
    assert all(on_text[name] == 0 < usual[name] for name in ("lpips", "adversarial", "features"))
    assert usual["exact"] == 0 < on_text["exact"]
    assert list(usual) == list(on_text)  # processes with different samples must log the same losses


@pytest.mark.parametrize(("caption", "is_judged"), [("", True), (TEXT, False)])
def test_losses_on_frozen_features_are_shares_of_the_gradient_and_spare_text(small, monkeypatch, caption, is_judged):
    monkeypatch.setattr(feature_adversary, "FrozenFeatures", partial(FrozenFeatures, pretrained=False))
    recipe = load_recipe(RECIPE, (*small, "loss.discriminator='features'", "loss.adversarial=0.5", "loss.lpips=0"))
    stage, (low, high, _), outputs = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0], []
    stage.network.register_forward_hook(lambda _, __, output: outputs.append(output))
    batch = Batch(low, high, [caption], len(low), ItemRandom(0, range(1), CPU), 1)
    losses = stage.losses("generator", batch)
    assert (losses["exact"] == 0) == is_judged
    pixel = sum(losses.get(name, 0) for name in ("luma", "chroma", "low_band", "fine_chroma", "warp", "exact", "flat"))
    pull, reference = (
        torch.autograd.grad(loss, outputs[-1], retain_graph=True)[0].norm() for loss in (losses["adversarial"], pixel)
    )
    assert pull / reference == pytest.approx(0.5 * is_judged, abs=1e-3)
    stage.losses("discriminator", batch)["discriminator"].backward()
    assert all(parameter.grad is not None for parameter in stage.modules["discriminator"].parameters())
    assert all(parameter.grad is None for parameter in stage.network.parameters())


def test_matching_frozen_features_takes_no_turn_of_its_own(small, monkeypatch):
    monkeypatch.setattr(feature_adversary, "FrozenFeatures", partial(FrozenFeatures, pretrained=False))
    recipe = load_recipe(RECIPE, (*small, "loss.discriminator='features'", "loss.adversarial=0"))
    stage, (low, high, _) = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0]
    losses = stage.losses("generator", Batch(low, high, [""], len(low), ItemRandom(0, range(1), CPU), 1))
    assert list(stage.modules) == ["generator"] and losses["feature_matching"] > 0


@pytest.mark.parametrize(
    ("recipe", "words", "message"),
    [
        ("lite-cascade", ["loss.discriminator='grey'"], "never sees colour"),
        ("lite-cascade-faithful", ["loss.discriminator='features'"], "does nothing without loss.adversarial"),
        ("lite-cascade", ["loss.discriminator='features'", "data.crop_px=40"], "the discriminator needs 48"),
        ("lite-one-stage", ["loss.discriminator='features'", "loss.adversarial=1"], "needs model = 'cascade'"),
        ("lite-one-stage", ["loss.perceptual_from_step=1"], "needs model = 'cascade'"),
    ],
)
def test_perceptual_settings_without_effect_are_refused(recipe, words, message):
    with pytest.raises(RecipeError, match=message):
        load_recipe(RECIPE.with_stem(recipe), words)


def test_a_single_image_is_made_once_for_its_uses_and_in_any_order(small, monkeypatch):
    monkeypatch.setattr(doubled_samples, "STILL_PERIOD", 2)
    data = load_recipe(RECIPE, (*small, "data.mixture={clean=1.0}")).data
    samples, made = DoubledSamples(data, 0, 10), []
    samples.still = lambda *arguments: made.append(1) or DoubledSamples.still(samples, *arguments)
    in_order = [samples[number] for number in range(10)]
    assert len(made) == 4 and not all(torch.equal(in_order[0].high, one.high) for one in in_order[2:8:2])
    assert all(torch.equal(DoubledSamples(data, 0, 10)[number].low, in_order[number].low) for number in (5, 9))


def test_the_discriminator_waits_for_its_step_and_learns_to_tell_the_output_from_the_truth(small):
    recipe = load_recipe(RECIPE, small)
    stage, (low, high, _) = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0]
    early, batch = (Batch(low, high, [""], len(low), ItemRandom(0, range(1), CPU), step) for step in (0, 1))
    assert stage.losses("discriminator", early) == {}
    stage.losses("generator", batch)
    optimizer, losses = Muon(stage.modules["discriminator"].parameters(), 3e-3, 0.0), []
    for _ in range(8):
        losses.append(stage.losses("discriminator", batch)["discriminator"])
        losses[-1].backward()
        optimizer.step()
        optimizer.zero_grad()
    assert losses[-1] < 0.8 * losses[0]
    assert all(parameter.grad is None for parameter in stage.network.parameters())


def test_the_output_layer_of_a_cascade_learns_more_slowly(small):
    network = build_stage(load_recipe(RECIPE, small), CPU).network
    output, hidden = (
        network.generator.autoencoder.get_parameter(f"{n}.weight") for n in ("to_patch", "decoder.0.conv2")
    )
    for weight in (output, hidden):  # both start at zero
        weight.grad = torch.randn_like(weight)
    Muon(network.parameters(), 0.01, 0.0).step()
    assert (output.std() / hidden.std()).item() == pytest.approx(OUTPUT_RATE, rel=0.3)


def test_start_flow_and_ground_truth_stay_aligned(small, tmp_path, monkeypatch):
    monkeypatch.setattr("train.data.shots.pool.ShotPool.scene", lambda *_: np.stack(scene))
    monkeypatch.setattr("train.data.shots.scenes.with_events", lambda frames, *_: frames)
    for share in ("LINE_SHARE", "SINGLE_FRAME_SHARE"):
        monkeypatch.setattr(f"train.data.shots.doubled_samples.{share}", 0)
    scene = [resize_bicubic(image // 2 + 64, 256, 320) for image in pan(12, 64, 80)]
    data = load_recipe(RECIPE, (*small, f"data.shots.folder='{tmp_path}'", "data.mixture={video=1.0}")).data
    for number in range(12):
        low, (previous, truth), _ = DoubledSamples(data, 0, 12)[number]
        start, flow, confidence = low[-1].split([3, 2, 1])
        unmoved = (previous - truth).abs().mean()
        assert (confidence * (warp_tensor(previous[None], flow[None]) - truth)).abs().mean() < 0.2 * unmoved
        assert confidence.mean() > 0.3 and (start - truth).abs().mean() < 0.7 * unmoved


def test_the_doubler_must_be_a_compact_model(small):
    with pytest.raises(RecipeError, match="not a compact model"):
        DoubledPool(load_recipe(RECIPE, (*small, "data.shots.doubler=lite")).data)


@pytest.mark.parametrize(
    ("override", "words"),
    [
        ("lite.prompt_width=8", "does nothing"),
        ("data.shots.doubler=''", "need each other"),
        ("data.frames=9", "at most 8"),
        ("data.crop_px=216", "at most 208"),
    ],
)
def test_what_a_cascade_cannot_use_is_refused(override, words):
    with pytest.raises(RecipeError, match=words):
        load_recipe(RECIPE, (override,))


def test_video_gets_less_of_the_perceptual_losses_than_a_soft_photograph(small):
    recipe = load_recipe(RECIPE, small)
    stage, (low, high, _) = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0]
    video, soft = (
        stage.losses("generator", Batch(low, high, [kind], len(low), ItemRandom(0, range(1), CPU), 1))
        for kind in ("video", "soft")
    )
    assert 0 < video["lpips"] < soft["lpips"] and video["luma"] == soft["luma"]


@pytest.mark.parametrize(
    ("colour", "is_skin"),
    [((224, 172, 140), True), ((150, 115, 100), True), ((80, 52, 40), True)]
    + [(colour, False) for colour in ((128, 128, 128), (70, 120, 50), (110, 150, 220), (230, 60, 10))],
)
def test_the_perceptual_losses_see_little_of_the_error_on_skin(colour, is_skin):
    truth = to_tensor([np.full((16, 16, 3), colour, np.uint8)])
    seen = (with_true_skin(truth + 0.1, truth) - truth) / 0.1
    assert seen.max() < 0.4 if is_skin else seen.min() > 0.99


def test_a_faint_pattern_counts_on_flat_ground_alone():
    pattern = torch.tensor([1.0, -1.0]).repeat(1, 1, 32, 16)
    assert error_on_flat(pattern, 0 * pattern) > 100 * error_on_flat(pattern, 8 * pattern.mT)


def test_colours_cannot_stand_in_for_texture():
    pattern = torch.randn(1, 1, 16, 16)
    red, green, _ = TO_YUV[0]
    assert grey_detail(pattern * torch.tensor([green, -red, 0])[:, None, None] / 255).abs().max() < 1e-4
    assert grey_detail(pattern.expand(1, 3, 16, 16)).std() > 1


def test_a_table_of_faces_adds_samples_of_them(small, tmp_path):
    cv2.imwrite(str(tmp_path / "face.png"), np.full((90, 90, 3), (0, 0, 250), np.uint8))
    (table := tmp_path / "faces.csv").write_text(f"file,x,y,width\n{tmp_path / 'face.png'},45,45,40\n")
    data = load_recipe(RECIPE, (*small, f"data.shots.faces='{table}'", "data.mixture={clean=1.0}")).data
    samples = DoubledSamples(data, 0, 60)
    faces = [high[-1] for _, high, caption in map(samples.__getitem__, range(60)) if caption == FACES]
    assert 0 < len(faces) < 20 and all(face[0].min() > 0 and face[1:].max() == -1 for face in faces)
    table.unlink()
    with pytest.raises(RecipeError, match=r"faces\.csv: cannot read"):
        DoubledSamples(data, 0, 1)
