"""The cascade: its samples, its runs, and that a job computes what was trained."""

import shutil
from functools import partial

import cv2
import numpy as np
import pytest
import torch
from PIL import Image

from image_core.backends.bicubic import resize_plane
from image_core.backends.external import ExternalUNet
from image_core.backends.vulkan.gpus import find_gpu
from image_core.compact.on_torch import luma_doubler
from image_core.compact.rgb import TO_YUV, with_doubled_detail
from image_core.errors import RecipeError
from image_core.images import resize_bicubic, to_images, to_tensor
from image_core.models.load_generator import load_generator
from image_core.models.onnx_file import read_plain
from image_core.options import Draws
from image_core.upscalers.interface import Request
from image_core.upscalers.uncertainty import spread
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale_frames
from osediff_video.options import Order
from osediff_video.plan import plan_video
from osediff_video.run import pipeline_for
from osediff_video.temporal.flow import resize_motion
from osediff_video.temporal.neighbours import fused_shot
from tests.image_core.test_small_print import letters
from tests.support.tiny_compact import pan, write_clip, write_model
from tests.support.train_recipes import ROOT, tiny_cascade
from train.batch import Batch
from train.data.shots import doubled_samples
from train.data.shots.doubled import KEPT_FRAMES, DoubledPool
from train.data.shots.doubled_samples import FACES, TEXT, DoubledSamples
from train.export import export_run
from train.item_random import ItemRandom
from train.loop import run
from train.losses.discriminator import grey_detail
from train.losses.pixel import error_on_flat
from train.losses.projected import FrozenFeatures
from train.losses.skin import with_true_skin
from train.losses.warp import warp_tensor
from train.muon import Muon
from train.settings.read import load_recipe
from train.settings.recipe import MAX_CASCADE_FRAMES
from train.stage import build_stage
from train.stages import feature_adversary
from train.stages.cascade import DEFAULT_BLEND, OUTPUT_RATE, CascadeStage
from train.state import read_run

RECIPE = ROOT / "train" / "recipes" / "lite-cascade.toml"
CPU = torch.device("cpu")


@pytest.fixture(scope="module")
def small(tmp_path_factory):
    """Overrides that make the shipped recipe tiny."""
    folder = tmp_path_factory.mktemp("material")
    return (
        *tiny_cascade(folder), f"data.shots.doubler='{write_model(folder)}'", "data.frames=3", "loss.lpips_px=0",
        "loop.steps=3", "loop.batch=3", "loop.learning_rate=0.02", "loop.validate_every=3",
        "loss.perceptual_from_step=1",
    )  # fmt: skip


@pytest.fixture(scope="module")
def trained(small, tmp_path_factory):
    folder, recipe, said = tmp_path_factory.mktemp("cascade"), load_recipe(RECIPE, small), []
    run(recipe, folder / "run", said.append)
    assert {"held_out/luma_db", "held_out/lpips_ratio"} <= said[-1].keys()
    return export_run(folder / "run", recipe, folder / "model")


def pipeline(clip, model, **video):
    order = Order(clip, clip.with_name("out.mkv"), 4, Encoding("ffv1"), VideoOptions(**video))
    return pipeline_for(plan_video(order), load_upscaler(str(model), precision="fp32"))


def test_a_cascade_resumes_to_the_same_bits_and_continues_from_its_bundle(small, trained, tmp_path):
    recipe = load_recipe(RECIPE, (*small, "loop.validate_every=0"))
    assert run(recipe, tmp_path / "parts", print, deadline=0) == 1
    run(recipe, tmp_path / "parts", print)
    whole, parts = (read_run(run)["modules"]["generator"] for run in (trained.with_name("run"), tmp_path / "parts"))
    assert all(torch.equal(whole[name], parts[name]) for name in whole)
    assert str(tmp_path.parent) not in (trained / "bundle.json").read_text()
    start = f"start.generator='{trained}'", "loop.steps=1", "loss.perceptual_from_step=0"
    assert run(load_recipe(RECIPE.with_stem("lite-cascade-faithful"), (*small, *start)), tmp_path / "more", print) == 1


def test_a_recipe_without_a_shape_fine_tunes_a_cascade_and_outlives_its_start(small, trained, tmp_path):
    start = shutil.copytree(trained, tmp_path / "start")
    words = small[0], f"start.generator='{start}'", "data.holdout=1", "data.crop_px=32", "data.workers=0"
    words += "loop.steps=2", "loop.batch=1", "loop.precision=float32"
    recipe = load_recipe(RECIPE.with_stem("lite-one-stage"), words)
    assert run(recipe, tmp_path / "run", print, deadline=0) == 1
    shutil.rmtree(start)
    assert run(recipe, tmp_path / "run", print) == 2
    tuned, before = (load_upscaler(str(one)) for one in (export_run(tmp_path / "run", recipe, start), trained))
    before.start_of, images = lambda _, upsampled: upsampled, pan(1, 18, 22)
    assert not tuned.spec.bundle.is_cascade and np.abs(tuned(images)[0].astype(int) - before(images)[0]).mean() < 0.5


def test_uncertainty_is_drawn_over_the_result_with_the_latent_blend_too(trained, tmp_path):
    clip = write_clip(tmp_path / "in.mkv", pan(1, 18, 22))
    for name in ("pixel", "latent"):
        list(pipeline(clip, trained, temporal=name, uncertainty=str(tmp_path / name), draws=2).frames())
    for path in (tmp_path / "pixel").iterdir():
        one, other = (np.asarray(Image.open(file), int) for file in (path, tmp_path / "latent" / path.name))
        assert np.abs(one - other).max() <= 1


def test_perceptual_losses_begin_at_their_step_and_leave_pages_of_text_alone(small):
    recipe = load_recipe(RECIPE, small)
    stage, (low, high, _) = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0]
    early, on_text, usual = (
        stage.losses("generator", Batch(low, high, [caption], len(low), ItemRandom(0, range(1), CPU), step))
        for caption, step in (("", 0), (TEXT, 1), ("", 1))
    )
    assert usual.keys() - early.keys() >= {"lpips", "adversarial", "stipple"}
    assert all(on_text[name] == 0 < usual[name] for name in ("lpips", "adversarial", "features"))
    assert "exact" not in usual and on_text["exact"] > 0


@pytest.mark.parametrize(("caption", "is_judged"), [("", True), (TEXT, False)])
def test_losses_on_frozen_features_are_shares_of_the_gradient_and_spare_text(small, monkeypatch, caption, is_judged):
    monkeypatch.setattr(feature_adversary, "FrozenFeatures", partial(FrozenFeatures, pretrained=False))
    recipe = load_recipe(RECIPE, (*small, "loss.discriminator='features'", "loss.adversarial=0.5", "loss.lpips=0"))
    stage, (low, high, _), outputs = build_stage(recipe, CPU), DoubledSamples(recipe.data, 0, 1)[0], []
    stage.network.register_forward_hook(lambda _, __, output: outputs.append(output))
    batch = Batch(low, high, [caption], len(low), ItemRandom(0, range(1), CPU), 1)
    losses = stage.losses("generator", batch)
    assert ("exact" in losses) != is_judged
    pixel = sum(losses.get(name, 0) for name in ("luma", "chroma", "low_band", "fine_chroma", "warp", "exact", "flat"))
    pull, reference = (
        torch.autograd.grad(loss, outputs[-1], retain_graph=True)[0].norm() for loss in (losses["adversarial"], pixel)
    )
    assert pull / reference == pytest.approx(0.5 * is_judged, abs=1e-3)
    stage.losses("discriminator", batch)["discriminator"].backward()
    assert all(parameter.grad is not None for parameter in stage.modules["discriminator"].parameters())
    assert all(parameter.grad is None for parameter in stage.network.parameters())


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
    optimizer, losses = Muon(stage.discriminator.parameters(), 3e-3, 0.0), []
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


def test_a_job_computes_what_was_trained(small, trained, tmp_path, monkeypatch):
    monkeypatch.setattr("osediff_video.temporal.neighbours.hold_for", lambda *_: None)  # it follows the generator
    images, model = pan(3, 24, 32), load_upscaler(str(trained))
    clip = write_clip(tmp_path / "in.mkv", images, "bgr0")
    steps, low = fused_shot(images, 96, 128, model.fusion), torch.zeros(3, 6, 96, 128)
    for frame, step in zip(low, steps, strict=True):
        start = model.start_of([step.frame.image], to_tensor([step.start]))
        frame[:3] = to_tensor(to_images(start, np.uint8))[0]
        if step.motion:
            motion = resize_motion(step.motion, 96, 128)
            frame[3:] = torch.from_numpy(np.dstack([motion.flow, motion.confidence])).permute(2, 0, 1)
    stage = CascadeStage(load_recipe(RECIPE, small), load_generator(model.spec.bundle), CPU, None)
    made = [frame.image for _, frame in pipeline(clip, trained, temporal="latent").frames()][-1].astype(int)
    blended, alone = (
        np.abs(to_images(stage.restored(frames), np.uint8)[0] - made).mean() for frames in (low, low[-1:])
    )
    assert blended < 0.1 * alone and blended < 0.5
    assert VideoOptions.temporal_strength == DEFAULT_BLEND and KEPT_FRAMES == MAX_CASCADE_FRAMES


@pytest.mark.parametrize("video", [{}, {"temporal": "latent"}, {"fuse": False, "temporal": "latent"}], ids=str)
def test_a_segment_is_the_same_alone_as_in_the_whole(trained, tmp_path, video):
    images = pan(50, 18, 22)
    images[21:26] = [images[21]] * 5
    made = pipeline(write_clip(tmp_path / "in.mkv", images), trained, **video)
    whole, alone = ([frame.image for _, frame in made.frames(*part)] for part in ((), (24, 48)))
    assert len(whole) == 50 and whole[0].shape == (72, 88, 3) and np.array_equal(whole[24:48], alone)


@pytest.mark.parametrize(("scale", "dtype"), [(4, np.uint8), (1.5, np.uint8), (3, np.uint16)])
def test_an_image_starts_from_the_compact_network(trained, scale, dtype):
    image, model = pan(1, 18, 22)[0].astype(dtype), load_upscaler(str(trained), UpscaleOptions(scale))
    (result,) = model([image])
    assert result.shape == (18 * scale, 22 * scale, 3) and result.dtype == dtype
    assert spread(model, image, Draws(2)).levels.shape == result.shape[:2]
    model.start_of = lambda _, upsampled: upsampled
    assert not np.array_equal(model([image])[0], result)


@pytest.mark.parametrize("temporal", ["pixel", "latent"])
def test_small_text_stays_near_bicubic_with_either_blend(trained, temporal):
    page, model = letters(), load_upscaler(str(trained), precision="fp32")
    bicubic, distances = resize_bicubic(page, 4 * len(page), 4 * len(page)).astype(int), []
    for model.protects_detail in (True, False):
        (result,) = upscale_frames([page], model=model, video=VideoOptions(temporal=temporal))
        distances.append(np.abs(result - bicubic).mean())
    assert distances[0] < 0.5 * distances[1]


def test_small_text_keeps_what_other_frames_added_to_the_start(trained):
    page, model = letters() // 2, load_upscaler(str(trained), precision="fp32")
    size = 4 * len(page), 4 * len(page)
    start = resize_bicubic(page, *size)
    alone, brighter = (model.submit_batch([Request(page, start=start + step)], size)()[0].image for step in (0, 20))
    assert np.median(brighter.astype(int) - alone) == pytest.approx(20, abs=2)


@pytest.mark.parametrize("size", [(24, 32), (19, 33)])
def test_the_kernel_and_the_network_for_onnx_agree_with_torch(trained, size):
    image = pan(1, *size)[0]
    plain, quick = (load_upscaler(str(trained), engine=name, precision="fp32") for name in ("torch", "kernel"))
    expected = plain([image])[0].astype(int)
    exported = to_images(read_plain(plain.spec.bundle)(to_tensor([image]) / 2 + 0.5) * 2 - 1, np.uint8)[0]
    assert np.abs(quick([image])[0] - expected).mean() < 0.05 and np.abs(exported - expected).mean() < 1.5


@pytest.mark.parametrize(("engine", "package"), [("vulkan", "ncnn")])
def test_other_engines_agree_with_torch(trained, engine, package):
    pytest.importorskip(package, reason=f"the extra {engine} is not installed")
    if engine == "vulkan" and find_gpu() is None:
        pytest.skip("no driver for Vulkan")
    image, said = pan(1, 19, 33), []
    plain, other = (
        load_upscaler(str(trained), engine=e, precision="fp32", report=said.append) for e in ("torch", engine)
    )
    assert np.abs(other(image)[0].astype(int) - plain(image)[0]).mean() < 0.05
    assert isinstance(other.generator.unet, ExternalUNet) and not any("on the CPU" in line for line in said)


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


def test_the_start_has_the_luma_of_the_compact_network():
    model = load_upscaler("lite-x2", UpscaleOptions(2, denoise=0, deblur=0, dehalo=0, deblock=0), device="cpu")
    image = letters()[:61, :58] // 2 + 64
    bicubic, expected = (to_tensor([resize_bicubic(one, 244, 232)]) for one in (image, model([image])[0]))
    start = with_doubled_detail(luma_doubler(model.doubler), to_tensor([image]), bicubic, resize_plane)
    assert (start - expected).abs().mean() < 0.25 * (bicubic - expected).abs().mean()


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


@pytest.mark.parametrize("size", [(14, 18), (20, 9), (5, 31)])
def test_a_plane_is_resized_as_by_pillow(size):
    plane = torch.randn(1, 1, 7, 9)
    expected = np.array(Image.fromarray(plane[0, 0].numpy()).resize(size[::-1], Image.Resampling.BICUBIC))
    torch.testing.assert_close(resize_plane(plane, (1, 3, *size)), torch.from_numpy(expected).expand(1, 3, *size))
