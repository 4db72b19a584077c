"""The bundled cascade: input that it must leave alone, and its place in a job."""

import copy

import numpy as np
import pytest

from image_core.color import tones
from image_core.images import to_tensor
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale_frames
from osediff_video.metrics.image import luma, psnr
from osediff_video.options import Order
from osediff_video.plan import plan_video
from osediff_video.run import pipeline_for
from tests.image_core.test_lite_guards import COLOURS, line_art, mean_error, scene, text
from tests.support.embedded import SCALE, plain, small
from tests.support.tiny_compact import pan, write_clip


@pytest.fixture(scope="module")
def model():
    return load_upscaler("lite-cascade", UpscaleOptions(SCALE), device="cpu", precision="fp32")


@pytest.mark.parametrize("colour", COLOURS, ids=str)
def test_flat_stays_flat(model, colour):
    difference = np.abs(model([np.full((24, 40, 3), colour, np.uint8)])[0].astype(int) - colour)
    assert difference.mean() < 1 and difference.max() <= 8


def test_grey_stays_grey(model):
    assert np.ptp(model([small(scene())[..., :1].repeat(3, 2)])[0], axis=2).mean() < 1


@pytest.mark.parametrize("name", ["lite", "lite-faithful", "lite-cascade"])
def test_small_letters_are_those_of_bicubic(name):
    model, low = load_upscaler(name, precision="fp32"), small(text())
    assert mean_error(model([low])[0], plain(low)) < 0.5


@pytest.mark.parametrize("draw", [line_art, scene])
def test_it_is_nearer_to_the_truth_than_bicubic(model, draw):
    truth, low = luma(draw()), small(draw())
    assert psnr(luma(model([low])[0]), truth) > psnr(luma(plain(low)), truth)


def test_the_tones_that_are_kept_are_those_of_the_input_and_not_of_lite_x2(model):
    low = small(line_art()) // 2 + 64
    (result,) = model.with_options(UpscaleOptions(SCALE, keep_tones=True))([low])
    assert (tones(to_tensor([result])) - tones(to_tensor([plain(low)]))).abs().max() * 127.5 < 0.3


def test_a_renamed_cascade_gives_the_same_frames(model):
    renamed, images = copy.copy(model), pan(3, 24, 32)
    renamed.name = "mine"
    assert np.array_equal(*(list(upscale_frames(images, model=one)) for one in (model, renamed)))


def test_the_queue_counts_all_that_waits_for_the_latent_blend(model, tmp_path):
    clip = write_clip(tmp_path / "in.mkv", pan(2, 24, 32), "bgr0")
    plan = plan_video(Order(clip, tmp_path / "out.mkv", SCALE, Encoding("ffv1"), VideoOptions(temporal="latent")))
    restorer = pipeline_for(plan, model).restorer
    _, step = restorer.predicted(restorer.inputs(plan.source.frames(), 0), 0)
    result = step.prediction
    held = step.frame.image, step.motion.flow, step.start, *step.known, result.image, result.latent, result.reference
    assert 0.8 < sum(part.nbytes for part in held) / restorer.sizes.predicted <= 1
