"""Training of the restoration network and its estimator: the damage, its labels, and the way to a bundle."""

from functools import partial

import numpy as np
import pytest
import torch
from safetensors.torch import load_file

from image_core.models.catalogue import find_model
from image_core.networks.compact.doubler import FrameInput
from image_core.networks.compact.estimator import DamageEstimator
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.on_torch import TorchDoubler, build_network
from image_core.networks.compact.patches import best_match, patch_features
from image_core.networks.compact.step import double
from image_core.networks.compact.weights import RESTORATION, read_weights
from image_core.options.controls import Controls
from tests.support.tiny_compact import TINY_RESTORATION, pan, random_network, write_restoration_model
from tests.train.test_compact import RECIPE, small  # noqa: F401
from train.data.shots import damage
from train.data.shots.pool import Shot
from train.data.shots.samples import told
from train.data.shots.scenes import HEIGHT, WIDTH, to_yuv
from train.export import export_run
from train.loop import run
from train.losses.projected import FrozenFeatures
from train.networks.compact_training import grown
from train.networks.pruning import prune_network
from train.settings.read import load_recipe
from train.small_networks import damage_estimator
from train.stages import compact, feature_adversary
from train.stages.compact import Unrolled, start_weights
from train.state import read_run

pytestmark = pytest.mark.integration


def measured(step=lambda _: None):
    signal = damage.Signal(np.stack([to_yuv(frame) for frame in pan(3, HEIGHT, WIDTH)]))
    signal.resize(HEIGHT // 2, WIDTH // 2, "bicubic")
    step(signal)
    return signal.controls()


STEPS = {
    "denoise": lambda s, x: s.add(8 * x * damage.noise(s.luma.shape, 0, 0, np.random.default_rng(0))),
    "deblur": lambda s, x: s.filter(damage.gaussian(0.7 * x, 0.7 * x)),
    "dehalo": lambda s, x: s.filter(lambda plane: plane + 0.5 * x * (plane - damage.gaussian(1.5, 1.5)(plane))),
    "deblock": lambda s, x: s.encode("mpeg4", {"qmin": str(4 * x), "qmax": str(4 * x)}),
}


@pytest.mark.parametrize("name", STEPS)
def test_each_kind_of_damage_raises_its_own_control_alone(name):
    assert max(measured()) < 0.01
    some, more = (measured(lambda signal, x=x: STEPS[name](signal, x))._asdict() for x in (1, 2))
    assert 0.1 < some.pop(name) < more.pop(name) and max(more.values()) < 0.05


def test_ringing_counts_more_than_lost_detail():
    def added(make):
        def step(signal):
            signal.luma[:] = signal.clean[:] = signal.noisy[:] = np.where(
                np.indices(signal.clean.shape)[1] < 80, 60, 180
            )
            signal.luma += make(signal.clean)

        return measured(step).deblock

    softer = lambda plane: damage.gaussian(0.6, 0)(plane) - plane  # noqa: E731
    assert added(lambda plane: -softer(plane)) > 1.5 * added(softer)


@pytest.mark.parametrize("seed", range(12))
def test_damage_moves_nothing_and_keeps_the_brightness(seed):
    frames = np.full((4, HEIGHT, WIDTH, 3), (70, 128, 128), np.uint8)
    frames[:, 96:160, 128:192, 0] = 170
    no_grain = np.zeros((4, HEIGHT // 2, WIDTH // 2), np.float32)  # and so no noise
    luma = damage.damaged(frames, np.random.default_rng(seed), no_grain)[0][2, : HEIGHT // 2] - 70.0
    square = luma[32:96, 48:112]
    centre = [(square.sum(1 - axis) * np.arange(64)).sum() / square.sum() for axis in (0, 1)]
    assert np.allclose(centre, 31.5, atol=0.4) and abs(square.mean() - 25) < 1.5


@pytest.mark.parametrize(("is_measurable", "noise", "expected"), [(True, 0, 0.05), (False, 0, 0), (False, 0.3, 0.05)])
def test_only_shots_that_keep_their_grain_are_told_denoise_0(is_measurable, noise, expected):
    shot = Shot(None, None, None, np.float32([noise, 0, 0, 0]), is_measurable)
    assert np.allclose(told(shot, np.float32([0.02, 0.1, 0.2, 0.3])), [expected, 0.1, 0.2, 0.3])


def test_a_grown_network_computes_what_the_small_one_does():
    network, features = random_network(0.1), torch.randn(1, 48, 8, 8)
    made = grown(network, TINY_RESTORATION)(features)
    assert torch.allclose(made[:, :32], network(features[:, :32]), atol=1e-5) and not made[:, 32:].any()


def test_folded_weights_compute_what_training_does(tmp_path):
    model, controls = write_restoration_model(tmp_path), Controls(0.3, 0, 0.8, 0.5)
    unrolled = Unrolled(CompactNetwork(TINY_RESTORATION), torch.device("cpu"))
    unrolled.load_state_dict(start_weights(model, TINY_RESTORATION))
    unrolled.controls.shift(unrolled.network, torch.tensor([controls]))
    luma, chroma = 255 * torch.rand(1, 1, 16, 16), 255 * torch.rand(1, 2, 8, 8)
    folded = build_network(read_weights(find_model(model), RESTORATION).folded(controls))
    made = TorchDoubler(folded)(FrameInput(luma[0, 0].numpy(), chroma[0].numpy()))[0]
    expected = double(unrolled.network, luma, chroma, other_chroma=(None, None))[0]
    assert np.abs(made - expected[0, 0].detach().numpy()).max() < 0.01


def test_warmup_frames_are_computed_alike_but_without_gradients():
    unrolled = Unrolled(random_network(0.1), torch.device("cpu"))
    low = torch.cat([255 * torch.rand(1, 6, 6, 8, 8), torch.zeros(1, 6, 2, 8, 8), torch.ones(1, 6, 1, 8, 8)], 2)
    luma = unrolled(low.requires_grad_(), warmup=3)[0]
    assert torch.equal(luma, unrolled(low)[0][:, 3:])
    assert torch.autograd.grad(luma.sum(), low)[0][0, :, :4].flatten(1).any(1).tolist() == [False] * 3 + [True] * 3


def test_the_losses_see_every_place_of_a_sequence_and_most_often_its_start():
    places = [compact.scored_frames(step, 10, 3) for step in range(21)]
    assert set(places) == {(first, first + 3) for first in range(8)} and places.count((0, 3)) == 7
    assert compact.scored_frames(5, 10, 0) == (0, 10)


def tiny_recipe(start, *settings):
    shape = [f"compact.{name}={size}" for name, size in vars(TINY_RESTORATION).items() if name != "restoration"]
    return load_recipe(RECIPE.with_name("lite-x2-restoration.toml"), (*settings, *shape, f"start.generator='{start}'"))


def test_each_loss_of_the_restoration_network_moves_its_weights(small, tmp_path, monkeypatch):  # noqa: F811
    monkeypatch.setattr(feature_adversary, "FrozenFeatures", partial(FrozenFeatures, pretrained=False))
    start, names, results = (
        write_restoration_model(tmp_path),
        ("gradient", "flat", "adversarial", "feature_matching"),
        set(),
    )
    for used in ("none", *names):
        losses = (f"loss.{name}={float(name == used)}" for name in names)
        recipe = tiny_recipe(start, *small, *losses, "data.crop_px=64", "loop.steps=1", "loop.validate_every=0")
        run(recipe, tmp_path / used, lambda _: None)
        modules = read_run(tmp_path / used)["modules"]
        assert ("discriminator" in modules) == (used == "adversarial")
        results.add(modules["network"]["network.0.weight"].numpy().tobytes())
    assert len(results) == 1 + len(names)


def test_a_run_becomes_a_model_with_controls(small, tmp_path):  # noqa: F811
    start = write_restoration_model(tmp_path)
    recipe = tiny_recipe(start, *small, "loop.steps=2", "loop.validate_every=2")
    run(recipe, tmp_path / "run", lambda _: None)
    before, after = (find_model(str(path)) for path in (start, export_run(tmp_path / "run", recipe, tmp_path / "out")))
    changed = {name for name, digest in after.config.files.items() if before.config.files[name] != digest}
    assert changed == {"restoration.safetensors"} and after.config.controls == Controls._fields


def test_pruning_to_the_same_shape_only_reorders_channels():
    whole = read_weights(find_model("lite-x2"), RESTORATION)
    features = torch.randn(1, whole.shape.features, 8, 8)
    networks = [build_network(one.folded(Controls(0.5, 0.2))) for one in (whole, prune_network(whole, whole.shape))]
    torch.testing.assert_close(networks[0](features), networks[1](features), atol=1e-3, rtol=1e-3)


def test_distillation_gives_a_smaller_restoration_network(small, tmp_path):  # noqa: F811
    recipe = tiny_recipe("lite-x2", *small, "loop.steps=2", "loop.log_every=1", "loss.distillation=1")
    lines = []
    run(recipe, tmp_path / "run", lines.append)
    student = find_model(str(export_run(tmp_path / "run", recipe, tmp_path / "out")))
    assert read_weights(student, RESTORATION).shape == recipe.compact
    assert "network/distillation" in str(lines)


def test_the_estimator_computes_in_numpy_what_it_was_trained_to(small, tmp_path):  # noqa: F811
    overrides = [word for setting in small for word in ("--set", setting)]
    out = tmp_path / "estimator.safetensors"
    damage_estimator.main(["lite-x2-restoration", str(out), "--shots=2", "--versions=2", "--steps=2", *overrides])
    network = damage_estimator.EstimatorNetwork().eval()
    network.load_state_dict(load_file(out))
    first, second = (to_yuv(frame).astype(np.float32) for frame in pan(2, 64, 128, step=3))
    chroma = first[::2, ::2, 1:].transpose(2, 0, 1)
    patches = np.stack([patch_features(first[..., 0], chroma, second[..., 0], 8, left) for left in (0, 32, 64)])
    made = DamageEstimator({key: value.numpy() for key, value in network.state_dict().items()}).amounts(patches)
    assert np.allclose(made, network(torch.from_numpy(patches)[None])[0].detach(), atol=1e-4)
    assert np.array_equal(best_match(first[8:56, 32:80, 0], second[..., 0], 8, 32), first[8:56, 32:80, 0])
