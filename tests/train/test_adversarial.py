"""The stage "adversarial": its ring holds what a job would compute, and its runs resume and export."""

import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import torch
from PIL import Image
from torch.utils.data import default_collate

from image_core.errors import RecipeError
from image_core.images import to_images, with_depth
from image_core.kinds import CONTROLS
from image_core.options.controls import Controls
from osediff_video import UpscaleOptions, load_upscaler
from tests.support.tiny_compact import pan
from tests.support.train_recipes import ENVIRONMENT, tiny_adversarial
from tests.support.training_runs import learnt, quiet, same
from train.check import check
from train.data.pans.flaws import Flaws
from train.data.pans.samples import PanSamples
from train.export import export_run
from train.first_stage import FirstStage
from train.item_random import ItemRandom
from train.loop import run
from train.losses.target import sharpen_truth
from train.losses.unit_features import compare_features, extract_features
from train.networks.crops import cut_squares
from train.ring import Ring, count_bytes, ring_batches
from train.runs import Run
from train.settings.read import load_recipe
from train.stage import build_stage, load_perceptual
from train.state import ADVERSARY, build_optimizer

CPU = torch.device("cpu")


@pytest.fixture(scope="module")
def photos(tmp_path_factory):
    folder = tmp_path_factory.mktemp("photos")
    for number, image in enumerate(pan(2, 160, 200, step=50)):
        Image.fromarray(image).save(folder / f"{number}.png")
    return folder


@pytest.fixture(autouse=True)
def _small_chunks_and_discriminators(monkeypatch):
    monkeypatch.setattr("train.losses.adversary.PIXEL_WIDTHS", (8, 8))
    monkeypatch.setattr("train.losses.adversary.HEAD_WIDTH", 8)
    monkeypatch.setattr("train.ring.CHUNK", 2)
    monkeypatch.setattr("train.ring.FIRST_CHUNKS", 1)


def read_pans(data, count):
    samples = PanSamples(data, 0, count)
    return default_collate([samples[number] for number in range(count)])


def draw_batches(data, steps, items=range(2)):
    passes = [(step, ItemRandom(0, [2 * step + item for item in items], CPU)) for step in steps]
    return list(ring_batches(data, PanSamples(data, 0, 99), passes, steps[0], 2, CPU))


def test_a_batch_depends_on_neither_the_first_step_nor_the_process(photos):
    data = tiny_adversarial(photos, "data.ring=6", "data.reuse=1").data
    whole = draw_batches(data, range(6))
    resumed = draw_batches(data, range(4, 6), items=[1])  # the first pans are overwritten by then
    for batch, share in zip(whole[4:], resumed, strict=True):
        for name in ("low", "high", "previous_start", "previous_corners"):
            assert torch.equal(getattr(batch, name)[1:], getattr(share, name))


def test_starts_and_ground_truth_are_aligned(photos, monkeypatch):
    monkeypatch.setattr("train.data.pans.samples.draw_flaws", lambda *_: Flaws(0.5, 0, 0, 0, 0, 1))
    monkeypatch.setattr("train.data.pans.samples.draw_places", lambda *_: np.array([[-6, 9], [-3, 5], [0, 0]]))
    data = tiny_adversarial(photos, "data.frames=3", "data.drawn=0").data
    ring = Ring(data, CPU)
    assert ring.truths.nbytes + ring.doubled.nbytes == count_bytes(data)
    ring.add(read_pans(data, 4))
    batch = ring.draw(ItemRandom(0, range(8), CPU), 0)
    previous = cut_squares(batch.previous_start, batch.previous_corners, data.crop_px)
    shifts = [(0, 0), (0, 1), (0, -1), (1, 0), (-1, 0)]
    for start in (batch.low, previous):
        errors = [(start.roll(shift, (2, 3)) - batch.high)[..., 1:-1, 1:-1].abs().mean() for shift in shifts]
        assert np.argmin(errors) == 0


@pytest.mark.parametrize("controls", [Controls(0, 0, 0, 0), Controls(0.5, 0.25, 0, 0.25)], ids=["clean", "damaged"])
def test_a_still_is_restored_as_an_image_is(photos, controls):
    data = tiny_adversarial(photos).data
    pans = read_pans(data, 2)._replace(controls=torch.tensor([controls] * 2, dtype=torch.float32))
    (restored,) = to_images(2 * FirstStage(data, CPU).restore(pans)[0, 1:] - 1, np.uint8)
    model = load_upscaler(data.shots.doubler, UpscaleOptions(2, **controls._asdict()), device="cpu", precision="fp32")
    (expected,) = model([with_depth(pans.frames[0, -1].numpy(), np.uint16)])
    assert np.abs(restored - expected / 257).mean() < 1


def test_video_follows_its_flow(photos, monkeypatch):
    monkeypatch.setattr("train.data.pans.samples.draw_flaws", lambda *_: Flaws(0.5, 0, 12, 0, 0, 1))
    monkeypatch.setattr("train.data.pans.samples.draw_places", lambda *_: np.array([[-9, 6], [-5, 3], [0, 0]]))
    data = tiny_adversarial(photos, "data.frames=3", "data.drawn=0").data
    pans = read_pans(data, 6)
    truth = torch.nn.functional.avg_pool2d(pans.truth.permute(0, 3, 1, 2) / 255, 2)
    first_stage = FirstStage(data, CPU)
    errors = [
        (first_stage.restore(pans._replace(places=sign * pans.places))[:, -1] - truth)[1::2].square().mean()
        for sign in (1, 0, -1)
    ]
    assert np.argmin(errors) == 0


def test_the_distance_of_the_features_is_lpips(photos):
    lpips = load_perceptual(tiny_adversarial(photos).loss)
    images = torch.rand(2, 2, 3, 48, 48, generator=torch.Generator().manual_seed(0)) * 2 - 1
    distance = compare_features(lpips, *(extract_features(lpips, batch) for batch in images))
    assert distance.item() == pytest.approx(lpips(*images).mean().item(), rel=0.01)


def test_the_target_has_steeper_edges_without_halos_and_knows_where_it_is_flat():
    edge = torch.linspace(-16, 16, 48).tanh().expand(1, 3, 48, 48) / 2
    target, flatness = sharpen_truth(edge, 1)
    assert target.diff().max() > 1.1 * edge.diff().max()
    assert target.abs().max() <= edge.abs().max()
    assert flatness[..., :8].min() > 0.99
    assert flatness[..., 24].max() < 0.1


def test_the_target_loses_faint_grain():
    grain = torch.randn(1, 3, 48, 48, generator=torch.Generator().manual_seed(0)) / 255
    assert sharpen_truth(grain, 1)[0].std() < 0.6 * grain.std()


def test_each_turn_moves_its_own_module_also_in_bfloat16_and_the_adversary_learns(photos):
    recipe = tiny_adversarial(photos)
    torch.manual_seed(0)
    stage = build_stage(recipe, CPU)
    stage.network.generator.autoencoder.to_patch.weight.data.normal_(std=0.01)
    (batch,) = draw_batches(recipe.data, range(1))
    with torch.autocast("cpu"):
        losses = stage.losses("generator", batch)
    assert losses.keys() == {"pixel", "flat", "mesh", "warp", "lpips", "adversarial", "feature_adversarial"}
    sum(losses.values()).backward()
    assert all(weight.grad.any() for weight in stage.network.parameters())
    assert all(weight.grad is None for weight in stage.adversary.parameters())

    stage.network.zero_grad()
    stage.losses("generator", batch)
    optimizer = build_optimizer(ADVERSARY, stage.adversary, stage.learning_rates[ADVERSARY], recipe.loop)
    history = []
    for _ in range(3):
        history.append(stage.losses(ADVERSARY, batch))
        sum(history[-1].values()).backward()
        optimizer.step()
        optimizer.zero_grad()
    assert all(history[-1][name] < history[0][name] for name in ("pixels", "features"))
    assert all(weight.grad is None for weight in stage.network.parameters())


@pytest.mark.integration
def test_a_run_resumes_to_the_same_bits_and_exports_a_cascade_with_controls(photos, tmp_path):
    recipe = tiny_adversarial(photos, "loop.validate_every=2", "data.reuse=1", "data.ring=2")
    reports = []
    run(recipe, tmp_path / "whole", reports.append)
    assert "held_out/psnr" in reports[-1]
    assert run(recipe, tmp_path / "parts", quiet, deadline=0) == 1
    with pytest.raises(RecipeError, match=r"data\.ring was 2"):
        run(tiny_adversarial(photos, "data.reuse=1"), tmp_path / "parts", quiet)
    run(recipe, tmp_path / "parts", quiet)
    assert same(learnt(tmp_path / "whole"), learnt(tmp_path / "parts"))
    model = load_upscaler(str(export_run(tmp_path / "whole", recipe, tmp_path / "model")), device="cpu")
    assert model.controls == CONTROLS
    assert model(pan(1, 18, 22))[0].shape == (72, 88, 3)


@pytest.mark.integration
def test_the_check_reports_the_ring_and_the_rate_also_without_discriminators(photos, tmp_path):
    recipe = tiny_adversarial(photos, "loss={}")
    report = "\n".join(check([Run(recipe, tmp_path)]))
    assert "in a ring of 4" in report
    assert "samples a second, limited by" in report
    assert ADVERSARY not in report


@pytest.mark.slow
def test_steps_and_new_pans_never_wait_for_a_gpu(photos, tmp_path):
    command = [sys.executable, "-m", "tests.support.pretended_training", photos, tmp_path]
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=600)
    assert not done.returncode, done.stderr
    assert {line.split()[0] for line in json.loads(done.stdout)} == {"up"}, done.stdout


@pytest.mark.parametrize(
    ("recipe", "setting"),
    [
        ("lite-adversarial", "data.ring=5"),
        ("lite-adversarial", "data.frames=1"),
        ("lite-adversarial", "data.crop_px=40"),
        ("lite-adversarial", "data.clips=videos"),
        ("lite-adversarial", "data.shots.count=9"),
        ("lite-adversarial", "data.shots.damaged=false"),
        ("lite-adversarial", "loss.lpips=0"),
        ("lite-adversarial", "loss.stipple=1"),
        ("lite-detail", "data.ring=64"),
        ("sd21", "loss.feature_adversarial=1"),
    ],
)
def test_a_setting_that_cannot_work_is_named(recipe, setting):
    with pytest.raises(RecipeError, match=setting.partition("=")[0]):
        load_recipe(Path(recipe), (setting,))
