"""The runs of a cascade, and that a job computes what was trained."""

import shutil

import cv2
import numpy as np
import pytest
import torch
from PIL import Image

from image_core.engines.vulkan.gpus import find_gpu
from image_core.engines.vulkan.modules import ExternalUNet
from image_core.images import resize_bicubic, to_images, to_tensor
from image_core.models.load_generator import load_generator
from image_core.models.onnx_file import read_plain
from image_core.options.upscale import Draws
from image_core.upscalers.interface import Request
from image_core.upscalers.traits import BlendProfile
from image_core.upscalers.uncertainty import measure_spread
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale_frames
from osediff_video.chain import build_pipeline
from osediff_video.flow.warp import resize_flow
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.stages.upscale.stage import Detail
from tests.image_core.networks.test_small_print import letters
from tests.support.tiny_compact import pan, write_clip
from tests.support.train_recipes import ROOT, tiny_plain_cascade
from train.data.shots.doubled import KEPT_FRAMES
from train.export import export_run
from train.loop import run
from train.settings.read import load_recipe
from train.settings.recipe import MAX_CASCADE_FRAMES
from train.stages.cascade import DEFAULT_BLEND, CascadeStage
from train.state import read_run

pytestmark = pytest.mark.integration

RECIPE = ROOT / "train" / "recipes" / "lite-detail.toml"
CPU = torch.device("cpu")


@pytest.fixture(scope="module")
def small(tmp_path_factory):
    return tiny_plain_cascade(tmp_path_factory.mktemp("material"))


@pytest.fixture(scope="module")
def trained(small, tmp_path_factory):
    folder, recipe, said = tmp_path_factory.mktemp("cascade"), load_recipe(RECIPE, small), []
    run(recipe, folder / "run", said.append)
    assert {"held_out/luma_db", "held_out/lpips_ratio"} <= said[-1].keys()
    return export_run(folder / "run", recipe, folder / "model")


def pipeline(clip, model, **video):
    order = Order(clip, clip.with_name("out.mkv"), 4, Encoding("ffv1"), VideoOptions(**video))
    return build_pipeline(plan_video(order), load_upscaler(str(model), precision="fp32"))


def test_a_cascade_resumes_to_the_same_bits_and_continues_from_its_bundle(small, trained, tmp_path):
    recipe = load_recipe(RECIPE, (*small, "loop.validate_every=0"))
    assert run(recipe, tmp_path / "parts", print, deadline=0) == 1
    run(recipe, tmp_path / "parts", print)
    whole, parts = (read_run(run)["modules"]["generator"] for run in (trained.with_name("run"), tmp_path / "parts"))
    assert all(torch.equal(whole[name], parts[name]) for name in whole)
    assert str(tmp_path.parent) not in (trained / "bundle.json").read_text()
    start = f"start.generator='{trained}'", "loop.steps=1", "loss.perceptual_from_step=0"
    assert run(load_recipe(RECIPE.with_stem("lite-detail-faithful"), (*small, *start)), tmp_path / "more", print) == 1


@pytest.mark.slow
def test_a_recipe_without_a_shape_fine_tunes_a_cascade_and_outlives_its_start(small, trained, tmp_path):
    start = shutil.copytree(trained, tmp_path / "start")
    words = small[0], f"start.generator='{start}'", "data.holdout=1", "data.crop_px=32", "data.workers=0"
    words += "loop.steps=2", "loop.batch=1", "loop.precision=float32"
    recipe = load_recipe(RECIPE.with_stem("lite-one-stage"), words)
    assert run(recipe, tmp_path / "run", print, deadline=0) == 1
    shutil.rmtree(start)
    assert run(recipe, tmp_path / "run", print) == 2
    tuned, before = (load_upscaler(str(one)) for one in (export_run(tmp_path / "run", recipe, start), trained))
    before, images = before.model, pan(1, 18, 22)
    assert not tuned.is_cascade and np.abs(tuned(images)[0].astype(int) - before(images)[0]).mean() < 0.5


@pytest.mark.slow
def test_uncertainty_is_drawn_over_the_result_with_the_latent_blend_too(trained, tmp_path):
    clip = write_clip(tmp_path / "in.mkv", pan(1, 18, 22))
    for name in ("pixel", "latent"):
        list(pipeline(clip, trained, temporal=name, uncertainty=str(tmp_path / name), draws=2).frames())
    for path in (tmp_path / "pixel").iterdir():
        one, other = (np.asarray(Image.open(file), int) for file in (path, tmp_path / "latent" / path.name))
        assert np.abs(one - other).max() <= 1


@pytest.mark.slow
def test_a_job_computes_what_was_trained(small, trained, tmp_path, monkeypatch):
    images, model, seen = pan(3, 24, 32), load_upscaler(str(trained)), []
    clip, make_request = write_clip(tmp_path / "in.mkv", images, "bgr0"), Detail.make_request
    monkeypatch.setattr(Detail, "make_request", lambda *given: seen.append(given[1]) or make_request(*given))
    chain = pipeline(clip, trained, temporal="latent", guard=False)
    generator = load_generator(model.spec.bundle)
    chain.upscaler.model = chain.upscaler.model.with_torch_network()
    chain.upscaler.model.network.generator = generator
    generator.autoencoder.from_latent.weight.data *= 100  # two steps have left the latent almost without effect
    chain.upscaler.blend = BlendProfile(limit=0)  # the pixel blend follows what is trained
    monkeypatch.setattr("image_core.upscalers.cascade.SHARP_SHARE", 1.0)  # and so does this mix
    made, low = [frame.image for _, frame in chain.frames()][-1].astype(int), torch.zeros(3, 6, 96, 128)
    for planes, frame in zip(low, seen, strict=True):
        planes[:3] = to_tensor([resize_bicubic(frame.rgb, 96, 128)])[0]
        if frame.flow is not None:
            motion = np.dstack([resize_flow(frame.flow, 96, 128), cv2.resize(frame.flow_confidence, (128, 96))])
            planes[3:] = torch.from_numpy(motion).permute(2, 0, 1)
    stage = CascadeStage(load_recipe(RECIPE, small), generator, CPU, None)
    blended, alone = (
        np.abs(to_images(stage.restored(frames), np.uint8)[0] - made).mean() for frames in (low, low[-1:])
    )
    assert blended < 0.1 * alone and blended < 0.5
    assert VideoOptions.temporal_strength == DEFAULT_BLEND and KEPT_FRAMES == MAX_CASCADE_FRAMES


@pytest.mark.slow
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
    assert measure_spread(model, Request(image), Draws(2)).levels.shape == result.shape[:2]
    assert not np.array_equal(model.model([image])[0], result)


@pytest.mark.parametrize("temporal", ["pixel", "latent"])
def test_small_text_stays_near_the_restoration_with_either_blend(trained, temporal):
    page, model = letters(), load_upscaler(str(trained), precision="fp32")
    (restored,) = upscale_frames([page], model=model.first_stage)
    start, distances = resize_bicubic(restored, 4 * len(page), 4 * len(page)).astype(int), []
    for model.model.protects_detail in (True, False):
        (result,) = upscale_frames([page], model=model, video=VideoOptions(temporal=temporal))
        distances.append(np.abs(result - start).mean())
    assert distances[0] < 0.5 * distances[1]


def test_small_text_keeps_what_other_frames_added_to_the_start(trained):
    page, model = letters() // 2, load_upscaler(str(trained), precision="fp32")
    size = 4 * len(page), 4 * len(page)
    start = resize_bicubic(page, *size)
    alone, brighter = (
        model.predict([Request(page, start=start + step, is_multi_frame=True)], size)[0].image for step in (0, 20)
    )
    assert np.median(brighter.astype(int) - alone) == pytest.approx(20, abs=2)


@pytest.mark.parametrize("size", [(24, 32), (19, 33)])
def test_the_kernel_and_the_network_for_onnx_agree_with_torch(trained, size):
    image = pan(1, *size)[0]
    plain, quick = (load_upscaler(str(trained), engine=name, precision="fp32") for name in ("torch", "kernel"))
    expected = plain([image])[0].astype(int)
    exported = to_images(read_plain(plain.spec.bundle)(to_tensor([image]) / 2 + 0.5) * 2 - 1, np.uint8)[0]
    assert np.abs(quick([image])[0] - expected).mean() < 0.05 and np.abs(exported - expected).mean() < 1.5


@pytest.mark.parametrize(("engine", "package"), [("vulkan", "ncnn")])
@pytest.mark.parametrize("is_covered", [True, False])
def test_other_engines_agree_with_torch(trained, monkeypatch, engine, package, is_covered):
    monkeypatch.setattr("image_core.engines.kernel.is_generator_covered", lambda *_: is_covered)
    pytest.importorskip(package, reason=f"the extra {engine} is not installed")
    if engine == "vulkan" and find_gpu() is None:
        pytest.skip("no driver for Vulkan")
    image, said = pan(1, 19, 33), []
    plain, other = (
        load_upscaler(str(trained), engine=e, precision="fp32", report=said.append) for e in ("torch", engine)
    )
    assert np.abs(other(image)[0].astype(int) - plain(image)[0]).mean() < 0.05
    assert isinstance(other.generator.unet, ExternalUNet) != is_covered
    assert other.uses_vulkan and not any("on the CPU" in line for line in said)
