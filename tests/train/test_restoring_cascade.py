"""Check the cascade on the restoration network: it starts as that network, has its controls, and resumes exactly."""

import shutil
from pathlib import Path

import numpy as np
import pytest
import torch

from image_core.bundle import EMBEDDED, read_bundle
from image_core.errors import CheckpointError, RecipeError
from image_core.images import resize_bicubic, to_eight_bit
from image_core.kinds import CONTROLS
from image_core.options.controls import given_controls
from osediff_video import Encoding, Stage, UpscaleOptions, VideoOptions, estimate_damage, load_upscaler, probe, upscale
from osediff_video.chain import build_pipeline
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.stages.temporal import blend
from tests.support.tiny_compact import pan, write_clip, write_model
from tests.support.train_recipes import ROOT, tiny_cascade
from train.data.shots.restored import RestoredPool
from train.embed import embed
from train.export import export_run
from train.loop import run
from train.losses.smooth import with_true_smooth_areas
from train.settings.read import load_recipe

pytestmark = pytest.mark.integration

RECIPE = ROOT / "train" / "recipes" / "lite-detail.toml"
STRONG = {"denoise": 0.6, "deblur": 0.2, "dehalo": 0, "deblock": 0.3}


@pytest.fixture(scope="module")
def small(tmp_path_factory):
    return (
        *tiny_cascade(tmp_path_factory.mktemp("material")),
        "loop.batch=2",
        "loop.validate_every=0",
        "loss.lpips_px=0",
        "loss.lpips=0",
    )


def exported(folder, *words):
    recipe = load_recipe(RECIPE, words)
    run(recipe, folder / "run", print)
    return str(export_run(folder / "run", recipe, folder / "model"))


@pytest.fixture(scope="module")
def untrained(small, tmp_path_factory):
    return exported(tmp_path_factory.mktemp("untrained"), *small, "loop.steps=1", "loop.learning_rate=1e-12")


@pytest.fixture(scope="module")
def trained(small, tmp_path_factory):
    return exported(tmp_path_factory.mktemp("trained"), *small, "loop.steps=2", "loop.learning_rate=0.01")


def noisy(count, height=48, width=64):
    frames = np.array(pan(count, height, width)) // 2 + np.random.default_rng(0).normal(
        60, 10, (count, height, width, 1)
    )
    return list(frames.clip(0, 255).astype(np.uint8))


def frames_of(clip, model, scale, span=(), controls=STRONG, **video):
    order = Order(clip, clip.with_name("out.mkv"), scale, Encoding("ffv1"), VideoOptions(**video))
    upscaler = load_upscaler(model, UpscaleOptions(scale, **controls), device="cpu")
    plan = plan_video(order)
    with upscaler.scheduler.running(plan.height, plan.width):
        return np.array([np.rint(frame.values * 255) for _, frame in build_pipeline(plan, upscaler).frames(*span)])


@pytest.mark.slow
@pytest.mark.parametrize("controls", [{}, STRONG], ids=["auto", "given"])
def test_untrained_it_returns_the_restored_image(untrained, controls):
    image = noisy(1)[0]
    cascade = load_upscaler(untrained, UpscaleOptions(4, **controls), device="cpu")
    chosen = given_controls(cascade.for_damage(cascade.first_stage.find_damage(image), is_image=True).options)
    doubled = load_upscaler("lite-x2", UpscaleOptions(2, **chosen), device="cpu")([image * np.uint16(257)])[0]
    result = cascade([image])[0]
    assert np.abs(result.astype(int) - to_eight_bit(resize_bicubic(doubled, 192, 256))).max() <= 1


@pytest.mark.slow
@pytest.mark.parametrize("controls", [{}, STRONG], ids=["auto", "given"])
def test_untrained_it_returns_the_restored_video(untrained, tmp_path, controls, monkeypatch):
    monkeypatch.setattr(blend, "blend_plane", lambda own, *_: own)
    clip, unblended = write_clip(tmp_path / "in.mkv", noisy(4)), {"controls": controls, "temporal": "latent"}
    chosen = estimate_damage(probe(clip), model=untrained).controls(UpscaleOptions(**controls))
    doubled, first = [], UpscaleOptions(2, **chosen)
    unrounded = type("Tap", (Stage,), {"run": lambda _, frames: (doubled.append(one.rgb) or one for one in frames)})
    upscale(clip, model="lite-x2-faithful", options=first, device="cpu", stages=[unrounded()])
    starts = [to_eight_bit(resize_bicubic(image, 192, 256)) for image in doubled]
    assert np.abs(frames_of(clip, untrained, 4, **unblended) - starts).max() <= 1


@pytest.mark.slow
def test_it_has_the_controls_and_tells_what_auto_finds(trained, tmp_path):
    clip = write_clip(tmp_path / "in.mkv", noisy(3))
    assert load_upscaler(trained).controls == CONTROLS
    assert estimate_damage(probe(clip), model=trained).controls()["denoise"] > 0.2
    kept, removed = (frames_of(clip, trained, 4, controls={"denoise": amount}) for amount in (0, "auto"))
    assert np.diff(removed, axis=2).std() < np.diff(kept, axis=2).std()


@pytest.mark.slow
@pytest.mark.parametrize("temporal", ["pixel", "latent"])
def test_a_segment_has_the_same_bits_wherever_the_run_began(trained, tmp_path, temporal):
    clip = write_clip(tmp_path / "in.mkv", noisy(54, 16, 24))
    whole = frames_of(clip, trained, 4, temporal=temporal)
    assert len(whole) == 54
    assert np.array_equal(frames_of(clip, trained, 4, (24, 48), temporal=temporal), whole[24:48])


@pytest.mark.parametrize(("scale", "video"), [(1.5, {}), (4, {"fuse": False}), (4, {"temporal": "off"}), (6, {})])
def test_other_factors_and_single_frames_stay_close_to_the_source(untrained, tmp_path, scale, video):
    images = pan(3, 24, 32)
    result = frames_of(write_clip(tmp_path / "in.mkv", images, "yuv444p"), untrained, scale, controls={}, **video)
    assert np.abs(result - [resize_bicubic(image, *result.shape[1:3]) for image in images]).mean() < 4


def test_the_start_of_a_shot_lies_on_its_ground_truth(small):
    shot = RestoredPool(load_recipe(RECIPE, (*small, "data.drawn=0")).data)[0]
    shifts = [(0, 0, 0), *np.eye(3, dtype=int), *-np.eye(3, dtype=int)]  # by a frame, a row or a column
    start = np.stack([resize_bicubic(frame, *shot.high.shape[1:3]) for frame in shot.start]) / 257
    errors = [(np.roll(start, shift, (0, 1, 2)) - shot.high).std() for shift in shifts]
    assert np.argmin(errors) == 0


def test_a_doubler_without_a_restoration_network_is_refused(small, tmp_path):
    with pytest.raises(RecipeError, match="no restoration network"):
        RestoredPool(load_recipe(RECIPE, (*small, f"data.shots.doubler='{write_model(tmp_path)}'")).data)


def test_perceptual_losses_see_the_error_only_where_the_start_has_detail():
    start = torch.zeros(1, 3, 64, 128)
    start[..., 64:] = torch.randn(16, 16, generator=torch.Generator().manual_seed(0)).kron(torch.full((4, 4), 0.2))
    seen = with_true_smooth_areas(start + 1, start, start, 1.5) - start
    assert seen[..., :48].abs().max() == 0
    assert seen[..., 72:].min() > 0.9


@pytest.mark.parametrize("start", ["model", "run"])
def test_the_faithful_recipe_continues_a_model_with_its_shape_and_controls(small, trained, tmp_path, start):
    words = [word for word in small if "lpips" not in word and not word.startswith("lite.")]
    words += f"start.generator='{Path(trained).with_name(start)}'", "loop.steps=1", "loop.log_every=1"
    recipe, said = load_recipe(RECIPE.with_stem("lite-detail-faithful"), words), []
    run(recipe, tmp_path / "run", said.append)
    model = load_upscaler(str(export_run(tmp_path / "run", recipe, tmp_path / "model")), device="cpu")
    assert "generator/long_contours" in said[-1] and "generator/lpips" not in said[-1]
    assert model.controls == CONTROLS


def test_an_embedded_export_gives_the_same_image_and_keeps_the_description(trained, tmp_path):
    target = shutil.copytree(EMBEDDED / "lite", tmp_path / "lite")
    embed(Path(trained), target)
    image, before, after = noisy(1), read_bundle(EMBEDDED / "lite").config, read_bundle(target).config
    assert np.array_equal(*(load_upscaler(str(model), device="cpu")(image) for model in (trained, target)))
    assert (after.setting_of, after.description, after.card["samples_seen"]) == ("lite-x2", before.description, 4)
    with pytest.raises(CheckpointError, match="restoration network of lite"):
        embed(EMBEDDED / "lite-x2-fast", target)
