"""The bundled cascade: input that it must leave alone, and its place in a job."""

from dataclasses import replace

import pytest

from image_core.color import tones
from image_core.images import to_tensor
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler
from osediff_video.options import Order
from osediff_video.pipeline import frame_bytes
from osediff_video.plan import plan_video
from osediff_video.run import pipeline_for
from osediff_video.stages.model import Model
from osediff_video.temporal.model_input import predicted
from tests.guards.material import bicubic, line_art, mean_error, small, text
from tests.support.tiny_compact import pan, write_clip


@pytest.fixture(scope="module")
def model():
    return load_upscaler("lite", UpscaleOptions(4), device="cpu", precision="fp32")


@pytest.mark.parametrize("name", ["lite", "lite-faithful"])
def test_small_letters_are_those_of_bicubic(name):
    model, low = load_upscaler(name, precision="fp32"), small(text())
    assert mean_error(model([low])[0], bicubic(low)) < 0.5


def test_the_tones_that_are_kept_are_those_of_the_input_and_not_of_lite_x2(model):
    low = small(line_art()) // 2 + 64
    (result,) = model.with_options(UpscaleOptions(4, keep_tones=True))([low])
    assert (tones(to_tensor([result])) - tones(to_tensor([bicubic(low)]))).abs().max() * 127.5 < 0.3


def test_the_queue_counts_all_that_waits_for_the_latent_blend(tmp_path):
    model = load_upscaler("lite-faithful", device="cpu", precision="fp32")  # it has the hold, whose planes wait too
    clip = write_clip(tmp_path / "in.mkv", pan(2, 24, 32), "bgr0")
    plan = plan_video(Order(clip, tmp_path / "out.mkv", 4, Encoding("ffv1"), VideoOptions(temporal="latent")))
    stages = pipeline_for(plan, model).stages
    stages = stages[: [type(stage) for stage in stages].index(Model) + 1]
    frames = list(plan.source.frames())
    for stage in stages:
        frames = list(stage.run(replace(frame, index=index) for index, frame in enumerate(frames)))
    step = predicted(frames[-1])
    result = step.prediction
    held = step.frame.image, step.motion.flow, step.start, *step.known, result.image, result.latent, result.reference
    assert 0.7 < sum(part.nbytes for part in held) / frame_bytes(stages, plan.source_format) <= 1
