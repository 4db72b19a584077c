"""The samples, losses and settings that a cascade learns from."""

import math

import cv2
import numpy as np
import pytest
import torch

from image_core.errors import RecipeError
from image_core.images import resize_bicubic
from image_core.networks.compact.rgb import TO_YUV
from tests.support.tiny_compact import pan
from tests.support.train_recipes import ROOT, tiny_plain_cascade
from train.batch import Batch
from train.data.shots.doubled import DoubledPool
from train.data.shots.doubled_samples import STILLS_PER_SHOT, DoubledSamples, sharpen_edges
from train.item_random import ItemRandom
from train.losses.discriminator import grey_detail
from train.losses.mesh import measure_mesh
from train.losses.pixel import ERROR_FLOOR, error_on_flat
from train.losses.warp import warp_tensor
from train.muon import Muon
from train.settings.read import load_recipe
from train.stage import build_stage
from train.stages.cascade import LATENT_RATE, OUTPUT_RATE

pytestmark = pytest.mark.integration

RECIPE = ROOT / "train" / "recipes" / "lite-detail.toml"
CPU = torch.device("cpu")


@pytest.fixture(scope="module")
def small(tmp_path_factory):
    return tiny_plain_cascade(tmp_path_factory.mktemp("material"))


@pytest.mark.slow
def test_the_solid_loss_sees_what_the_decoder_does_to_a_border(small):
    recipe = load_recipe(RECIPE, (*small, "loss.solid=1"))
    stage, (low, high, _) = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0]
    batch = Batch(low, high, [""], len(low), ItemRandom(0, range(1), CPU), 0)
    assert stage.losses("generator", batch)["solid"].item() == pytest.approx(math.log(ERROR_FLOOR))
    weight = stage.network.get_parameter("generator.autoencoder.to_patch.weight")
    with torch.no_grad():
        weight[:, :, 1, 0], weight[:, :, 1, 2] = 10, -10  # a difference of neighbours: 0 but at the border
    assert stage.losses("generator", batch)["solid"].item() > math.log(ERROR_FLOOR) + 0.1


def compute_losses(stage, recipe, step=1):
    low, high, _ = DoubledSamples(recipe.data, 0, 1)[0]
    return stage.losses("generator", Batch(low, high, [""], len(low), ItemRandom(0, range(1), CPU), step))


@pytest.mark.slow
def test_perceptual_losses_begin_at_their_step(small):
    recipe = load_recipe(RECIPE, (*small, "loss.shift=1", "loss.mesh=1", "loss.gradient=1", "loss.steepness=1"))
    stage = build_stage(recipe, CPU)
    early = compute_losses(stage, recipe, step=0)
    assert early["gradient_error"] > 0
    late = compute_losses(stage, recipe).keys() - early.keys()
    assert late >= {"lpips", "stipple", "shift", "mesh", "steepness"}


@pytest.mark.slow
@pytest.mark.parametrize("period", [4, 8])
def test_the_shift_loss_sees_a_mesh_but_no_change_that_moves_with_the_picture(small, period):
    recipe = load_recipe(RECIPE, (*small, "loss.shift=1"))
    stage = build_stage(recipe, CPU)
    autoencoder = stage.network.generator.autoencoder
    with torch.no_grad():
        autoencoder.to_patch.bias.fill_(1)
    assert compute_losses(stage, recipe)["shift"] < 1e-3
    with torch.no_grad():
        torch.manual_seed(0)
        if period == 4:
            autoencoder.to_patch.bias.normal_()
        else:  # all pixels of a cell show the first feature, which differs among the cells of a latent position
            autoencoder.to_patch.weight[:, 0, 1, 1] = 1
            autoencoder.from_image.weight.zero_()
            autoencoder.from_latent.bias.normal_()
    assert compute_losses(stage, recipe)["shift"] > 1


@pytest.mark.parametrize("period", [2, 4, 8])
def test_a_faint_mesh_outweighs_stronger_irregular_detail(period):
    torch.manual_seed(0)
    detail = torch.randn(4, 3, 144, 144)
    mesh = 0.3 * torch.randn(4, 3, period, period).repeat(1, 1, 144 // period, 144 // period)
    assert measure_mesh(detail + mesh) > 3 * measure_mesh(detail)
    assert measure_mesh(torch.full_like(detail, 5)) == 0


def test_the_first_samples_start_from_their_sources(small):
    usual, changed = (load_recipe(RECIPE, (*small, f"data.shots.unrestored={count}")).data for count in (0, 1))
    for number in (0, 1):
        before, after = (DoubledSamples(data, 0, 2)[number] for data in (usual, changed))
        assert torch.equal(before.high, after.high)
        assert torch.equal(before.low, after.low) == (number == 1)


def test_bfloat16_computes_the_blocks_and_lpips_but_no_pixels(small, monkeypatch):
    monkeypatch.setattr("train.stages.cascade.computes_bf16", lambda _: True)
    losses = {}
    types = {}
    for precision in ("float32", "bf16"):
        recipe = load_recipe(RECIPE, (*small, f"loop.precision='{precision}'"))
        torch.manual_seed(0)
        stage = build_stage(recipe, CPU)
        autoencoder = stage.network.generator.autoencoder
        autoencoder.to_patch.weight.data.normal_(std=0.01)
        layers = {
            "block": autoencoder.decoder[0].conv1,
            "lpips": stage.lpips.net.slice5,
            "input": autoencoder.from_image,
            "output": autoencoder.to_patch,
        }
        for name, layer in layers.items():
            layer.register_forward_hook(lambda _, __, output, name=name: types.update({name: output.dtype}))
        with torch.autocast("cpu", enabled=precision == "bf16"):  # as the loop does
            losses[precision] = compute_losses(stage, recipe)
        sum(losses[precision].values()).backward()
        assert autoencoder.decoder[0].conv2.weight.grad.abs().max() > 0
    assert types == {"block": torch.bfloat16, "lpips": torch.bfloat16, "input": torch.float32, "output": torch.float32}
    for name in ("luma", "chroma", "lpips"):
        assert losses["bf16"][name].item() == pytest.approx(losses["float32"][name].item(), rel=0.03)


@pytest.mark.parametrize(
    ("recipe", "words", "message"),
    [
        ("lite-one-stage", ["loss.perceptual_from_step=1"], "needs model = 'cascade'"),
        ("lite-one-stage", ["loss.shift=1"], "needs model = 'cascade'"),
        ("lite-x2", ["data.shots.sharpen=1"], "does nothing without model = 'cascade'"),
        ("lite-detail-faithful", ["loss.shift=1", "data.crop_px=40"], "loss.shift needs 48"),
    ],
)
def test_perceptual_settings_without_effect_are_refused(recipe, words, message):
    with pytest.raises(RecipeError, match=message):
        load_recipe(RECIPE.with_stem(recipe), words)


def test_a_single_image_is_made_once_for_all_runs_and_in_any_order(small, tmp_path, monkeypatch):
    def open_samples(cache):
        words = "data.mixture={clean=1.0}", f"data.shots.folder='{tmp_path / cache}'"
        return DoubledSamples(load_recipe(RECIPE, (*small, *words)).data, 0, 30)

    samples = open_samples("first")
    in_order = [samples[number] for number in range(30)]
    assert len(list(tmp_path.rglob("*.npy"))) <= STILLS_PER_SHOT
    assert all(torch.equal(open_samples("second")[number].low, in_order[number].low) for number in (29, 5))
    monkeypatch.setattr("train.data.shots.stills.StillPool.make", lambda *_: pytest.fail("made again"))
    assert torch.equal(open_samples("first")[7].high, in_order[7].high)


def test_sharpening_steepens_an_edge_without_halos():
    step = np.tile(np.repeat(np.float32([-0.5, 0.5]), 16), (8, 1))
    edge = cv2.GaussianBlur(step, (0, 0), 1)
    sharpened = sharpen_edges(edge, 1)
    assert np.diff(sharpened).max() > 1.2 * np.diff(edge).max()
    assert np.abs(sharpened).max() <= 0.5 + 1e-6


@pytest.mark.slow
def test_sharpening_changes_only_the_ground_truth_of_training(small):
    plain, sharp = (load_recipe(RECIPE, (*small, f"data.shots.sharpen={amount}")).data for amount in (0, 1))
    before, after = (DoubledSamples(data, 0, 1)[0] for data in (plain, sharp))
    assert torch.equal(before.low, after.low)
    assert after.high.diff().square().mean() > before.high.diff().square().mean()
    assert torch.equal(*(DoubledSamples(data, 0, 1, held_out=True)[0].high for data in (plain, sharp)))


@pytest.mark.parametrize(
    ("layer", "rate"),
    [("autoencoder.to_patch", OUTPUT_RATE), ("autoencoder.from_latent", LATENT_RATE), ("unet.conv_in", LATENT_RATE)],
)
def test_the_output_and_the_latent_path_learn_more_slowly_than_the_decoder(small, layer, rate):
    network = build_stage(load_recipe(RECIPE, small), CPU).network
    slow = network.generator.get_parameter(f"{layer}.weight")
    hidden = network.generator.get_parameter("autoencoder.decoder.0.conv2.weight")
    for weight in (slow, hidden):
        weight.detach().zero_()
        weight.grad = torch.randn_like(weight)
    Muon(network.parameters(), 0.01, 0.0).step()
    assert (slow.std() / hidden.std()).item() == pytest.approx(rate, rel=0.3)


def test_the_last_weight_takes_its_rate_although_adamw_moves_it(small):
    network = build_stage(load_recipe(RECIPE, small), CPU).network
    last = network.generator.get_parameter("unet.conv_out.weight")
    last.detach().zero_()
    last.grad = torch.ones_like(last)
    Muon(network.parameters(), 0.01, 0.0).step()
    assert torch.allclose(last, torch.tensor(-0.01 * LATENT_RATE))


@pytest.mark.slow
def test_an_untrained_cascade_returns_its_input_and_every_layer_learns_from_the_second_step(small):
    recipe = load_recipe(RECIPE, small)
    stage = build_stage(recipe, CPU)
    low, high, _ = DoubledSamples(recipe.data, 0, 1)[0]
    assert torch.equal(stage.restored(low), low[-1:, :3].clamp(-1, 1))
    optimizer = Muon(stage.network.parameters(), 1e-3, 0.0)
    batch = Batch(low, high, [""], len(low), ItemRandom(0, range(1), CPU), 0)
    sum(stage.losses("generator", batch).values()).backward()
    optimizer.step()
    optimizer.zero_grad()
    sum(stage.losses("generator", batch).values()).backward()
    assert all(parameter.grad.any() for parameter in stage.network.parameters())


def test_start_flow_and_ground_truth_stay_aligned(small, tmp_path, monkeypatch):
    monkeypatch.setattr("train.data.shots.pool.ShotPool.scene", lambda *_: np.stack(scene))
    monkeypatch.setattr("train.data.shots.scenes.with_events", lambda frames, *_: frames)
    monkeypatch.setattr("train.data.shots.doubled_samples.SINGLE_FRAME_SHARE", 0)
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


def test_a_faint_pattern_counts_on_flat_ground_alone():
    pattern = torch.tensor([1.0, -1.0]).repeat(1, 1, 32, 16)
    assert error_on_flat(pattern, 0 * pattern) > 100 * error_on_flat(pattern, 8 * pattern.mT)


def test_colours_cannot_stand_in_for_texture():
    pattern = torch.randn(1, 1, 16, 16)
    red, green, _ = TO_YUV[0]
    assert grey_detail(pattern * torch.tensor([green, -red, 0])[:, None, None] / 255).abs().max() < 1e-4
    assert grey_detail(pattern.expand(1, 3, 16, 16)).std() > 1


@pytest.mark.parametrize("faces", ["faces.csv", "portraits"])
def test_a_table_or_folder_of_faces_adds_samples_of_them(small, tmp_path, faces):
    (tmp_path / "portraits").mkdir()
    portrait = tmp_path / "portraits" / "face.png"
    cv2.imwrite(str(portrait), np.full((110, 90, 3), (0, 0, 250), np.uint8))
    (tmp_path / "faces.csv").write_text(f"file,x,y,width\n{portrait},45,45,40\n")
    data = load_recipe(RECIPE, (*small, f"data.shots.faces='{tmp_path / faces}'", "data.drawn=0")).data
    stills = DoubledSamples(data, 0, 1).stills
    images = [stills.draw_image(np.random.default_rng(seed)) for seed in range(60)]
    assert 0 < sum(image[..., 0].min() > 0 and image[..., 1:].max() == 0 for image in images) < 20


def test_a_missing_table_of_faces_is_named(small, tmp_path):
    data = load_recipe(RECIPE, (*small, f"data.shots.faces='{tmp_path / 'faces.csv'}'")).data
    with pytest.raises(RecipeError, match=r"faces\.csv: cannot read"):
        DoubledSamples(data, 0, 1)
