"""Training of the compact network: its shots, its gradients on the kernel, and its runs."""

import dataclasses

import numpy as np
import pytest
import torch
from PIL import Image, ImageFont

from image_core.errors import RecipeError
from image_core.networks.compact.step import bicubic, warp
from image_core.upscalers.by_name import load_upscaler
from tests.support.tiny_compact import pan, random_network, write_clip
from tests.support.train_recipes import ROOT
from train.data.shots import compression, graphics
from train.data.shots.pool import Shot, ShotPool
from train.data.shots.samples import ShotSamples, augmented, draw_times, tracked_crop
from train.export import export_run
from train.loop import run
from train.muon import orthogonalized
from train.networks.on_kernel import on_kernel
from train.settings.read import load_recipe
from train.stage import build_stage
from train.state import read_run

pytestmark = pytest.mark.integration

RECIPE = ROOT / "train" / "recipes" / "lite-x2-faithful.toml"


@pytest.fixture(scope="module")
def small(tmp_path_factory):
    """Overrides that make the shipped recipe tiny."""
    folder = tmp_path_factory.mktemp("material")
    for name, image in zip("ab", pan(2, 320, 400, step=50), strict=True):
        Image.fromarray(image).save(folder / f"{name}.png")
    for name in ("kept.mkv", "bee.mkv"):
        write_clip(folder / name, pan(8, 64, 96, step=2))
    return (
        *(f"data.{key}='{folder}'" for key in ("folder", "clips")), f"data.shots.folder='{folder / 'cache'}'",
        "data.shots.count=3", "data.shots.holdout=['bee.mkv']", "data.holdout=1", "data.crop_px=48", "data.frames=2",
        "compact.width=16", "compact.coarse_width=16", "compact.layers=1", "compact.coarse_layers=1",
        "loop.steps=4", "loop.batch=2", "loop.warmup_steps=0", "loop.validate_every=4",
    )  # fmt: skip


def test_a_run_resumes_to_the_same_bits_and_becomes_a_model(small, tmp_path):
    recipe, said = load_recipe(RECIPE, (*small, "loss.warp=0.1")), []
    run(recipe, tmp_path / "whole", said.append)
    assert run(recipe, tmp_path / "parts", said.append, deadline=0) == 1
    run(recipe, tmp_path / "parts", said.append)
    whole, parts = (read_run(tmp_path / name)["modules"]["network"] for name in ("whole", "parts"))
    assert all(torch.equal(whole[name], parts[name]) for name in whole) and "held_out/luma_db" in said[-1]
    model = export_run(tmp_path / "whole", recipe, tmp_path / "model")
    assert load_upscaler(str(model))(pan(1, 8, 8))[0].shape == (16, 16, 3)
    assert str(tmp_path.parent) not in (model / "bundle.json").read_text()
    crisp = load_recipe(RECIPE.with_name("lite-x2.toml"), (*small, f"start.generator='{model}'", "loop.steps=1"))
    assert run(crisp, tmp_path / "crisp", said.append) == 1


@pytest.mark.slow
def test_a_shot_depends_on_its_number_alone_and_held_out_sources_stay_out(small, tmp_path):
    data = load_recipe(RECIPE, small).data
    elsewhere = dataclasses.replace(data, shots=dataclasses.replace(data.shots, folder=str(tmp_path)))
    assert all(np.array_equal(a, b) for a, b in zip(ShotPool(data)[1], ShotPool(elsewhere)[1], strict=True))
    for held_out, names in ((False, ["a.png", "kept.mkv"]), (True, ["b.png", "bee.mkv"])):
        sources = ShotPool(data, held_out).sources
        assert [path.name for path in (*sources.images, *sources.videos)] == names


def test_count_seed_and_fonts_decide_the_shots(small, tmp_path):
    def data(*overrides):
        return load_recipe(RECIPE, (*small, f"data.shots.folder='{tmp_path}'", *overrides)).data

    samples = ShotSamples(data("data.shots.count=1"), 0, 5)
    assert len([samples[number] for number in range(5)]) > len(list(samples.pool.folder.iterdir())) == 1
    assert not np.array_equal(ShotPool(data("data.shots.seed=1"))[0].high, samples.pool[0].high)
    (font := tmp_path / "own.ttf").write_bytes(ImageFont.load_default(12).path.getvalue())
    assert ShotPool(data(f"data.shots.fonts='{tmp_path}'")).fonts == [font]
    assert font in {graphics.draw_font([font], 12, np.random.default_rng(seed)).path for seed in range(8)}


def test_the_shape_is_the_recipes(small):
    recipe = load_recipe(RECIPE, (*small, "compact.coarse_width=32", "compact.layers=2"))
    weights = build_stage(recipe, torch.device("cpu")).modules["network"].parameters()
    assert [len(weight) for weight in weights if weight.ndim == 4] == [16, 16, 32, 32, 64, 16, 32]


@pytest.mark.parametrize("seed", range(8))
def test_crops_flow_and_ground_truth_stay_aligned(seed):
    """The scene moves left by one cell a frame; times run back and forth, and crops are mirrored and transposed."""
    rng, high = np.random.default_rng(seed), compression.subsample_chroma(np.stack(pan(12, 256, 320, step=4)))
    flow = np.zeros((12, 2, 64, 80), np.float16)
    flow[:, 0] = 1
    shot = Shot(high, compression.scale_shot(high, "BICUBIC"), flow)
    (luma, _), (truth, _), flow = augmented(*tracked_crop(shot, draw_times(15, rng), 24, rng), rng)
    inner = np.s_[..., 16:-16, 16:-16]
    assert (warp(truth[:-1], flow[1:]) - truth[1:])[inner].abs().max() < 0.01
    assert (bicubic(luma) - truth)[inner].abs().mean() < 4


@pytest.mark.parametrize("codec", compression.CODECS)
def test_every_encoder_returns_the_frames_in_order(codec):
    shot = compression.subsample_chroma(np.stack(pan(4, 64, 96, step=6)))
    coded = compression.transcode_shot(shot, codec, compression.draw_options(codec, np.random.default_rng(0)))
    errors = np.abs(coded[:, None].astype(int) - shot).mean((2, 3))
    assert errors.argmin(1).tolist() == [0, 1, 2, 3]


@pytest.mark.parametrize("draw", [graphics.cartoon, lambda photo, rng: graphics.screen(photo, [], rng)])
def test_drawn_material_has_flat_areas_and_hard_edges(draw):
    steps = np.abs(np.diff(draw(pan(1, 384, 384)[0], np.random.default_rng(1)).astype(int), axis=1))
    assert (steps == 0).mean() > 0.2 and steps.max() > 80


def test_the_kernel_gives_the_gradients_of_torch():
    features = torch.randn(3, 32, 14, 8, generator=torch.Generator().manual_seed(0))
    plain, quick = (random_network().requires_grad_() for _ in range(2))
    kernel_warp = on_kernel(quick)
    for network in (plain, quick):
        network(features).square().sum().backward()
    for expected, found in zip(plain.parameters(), quick.parameters(), strict=True):
        assert (found.grad - expected.grad).norm() < 1e-4 * expected.grad.norm()
    plane, flow = torch.randn(1, 1, 32, 32, requires_grad=True), torch.full((1, 2, 8, 8), 0.3)
    expected, found = (torch.autograd.grad(f(plane, flow).square().sum(), plane)[0] for f in (warp, kernel_warp))
    assert torch.allclose(found[..., 4:-4, 4:-4], expected[..., 4:-4, 4:-4], atol=1e-3)


@pytest.mark.parametrize("shape", [(8, 40), (40, 8)])
def test_muon_evens_out_singular_values(shape):
    matrix = torch.randn(shape, generator=torch.Generator().manual_seed(0)) * torch.logspace(0, -1.5, shape[1])
    values = torch.linalg.svdvals(orthogonalized(matrix[None])[0])
    assert values.min() > 0.6 and values.max() < 1.3


@pytest.mark.parametrize(
    ("override", "words"),
    [
        ("loss.latent=1", "loss.latent does nothing"),
        ("data.shots.count=0", "data.shots.count"),
        ("data.crop_px=264", "256 px"),
        ("compact.width=0", "widths"),
        ("loop.precision=bf16", "float32"),
        ("model=lite", "say model = 'compact'"),
    ],
)
def test_what_cannot_work_is_refused(override, words):
    with pytest.raises(RecipeError, match=words):
        load_recipe(RECIPE, (override,))
