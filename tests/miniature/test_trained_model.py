"""Check with the demo's trained model what random weights cannot: that each path of `sd21` restores the picture.

This trains the whole demo first. With OSEDIFF_DEMO=FOLDER it resumes or reuses the runs in that folder.
"""

# ruff: noqa: T201 - .ci/release shows the measurements

import os
from itertools import permutations
from pathlib import Path

import cv2
import numpy as np
import pytest

from image_core.device.memory import Workload
from image_core.images import resize_bicubic, to_tensor
from image_core.options.upscale import UpscaleOptions
from osediff_video.api.model import load_upscaler
from train.data.degrade import BLURRY, degrade
from train.demo.drawings import TAGS, draw
from train.demo.model import export_model
from train.demo.runs import prepare_demo
from train.demo.scores import GroundTruth
from train.demo.video import film_pans, score_pans, upscale_pans
from train.runs import train_runs

pytestmark = pytest.mark.slow

SIDE_PX = 256
DRAWINGS = 4  # of each tag
TILES = {"tile_px": 128, "tile_overlap_px": 32}


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    demo = prepare_demo(Path(os.environ.get("OSEDIFF_DEMO") or tmp_path_factory.mktemp("demo")))
    for run, _ in train_runs([demo.vae, demo.unet, demo.with_vsd], lambda _: None):
        demo.update_base(run)
    return export_model(demo.with_vsd, tmp_path_factory.mktemp("model"))


@pytest.fixture(scope="module")
def truth():
    rng = np.random.default_rng(1000)
    return {tag: [draw(tag, SIDE_PX, rng) for _ in range(DRAWINGS)] for tag in TAGS}


@pytest.fixture(scope="module")
def inputs(truth):
    rng = np.random.default_rng(1001)
    return {tag: [degrade(image / np.float32(255), BLURRY, rng) for image in truth[tag]] for tag in TAGS}


@pytest.fixture(scope="module")
def upscale(model, inputs):
    def upscale_all(precision="fp32", workload=None, prompts=TAGS, **options):
        """Return the results of all tags in one array. workload: in place of the planner's."""
        results = []
        for tag, prompt in zip(TAGS, prompts, strict=True):
            settings = UpscaleOptions(prompt=prompt, **options)
            upscaler = load_upscaler(str(model), settings, device="cpu", precision=precision)
            if workload:
                upscaler.planner.fix((SIDE_PX, SIDE_PX), workload)
            results += upscaler(inputs[tag])
        return np.stack(results)

    return upscale_all


@pytest.fixture(scope="module")
def whole(upscale):
    return upscale()


@pytest.fixture(scope="module")
def score(truth):
    ground_truth = GroundTruth(list(to_tensor([image for tag in TAGS for image in truth[tag]])))

    def score_and_print(name, images):
        scores = ground_truth.score(list(to_tensor(list(images))))
        print(name, scores)
        return scores

    return score_and_print


def rms(first, second):
    """Return the RMS difference in code values."""
    return float(np.sqrt(np.square(first.astype(float) - second).mean()))


def test_the_model_beats_bicubic(whole, inputs, score):
    bicubic = score("bicubic", [resize_bicubic(image, SIDE_PX, SIDE_PX) for tag in TAGS for image in inputs[tag]])
    restored = score("whole", whole)
    assert restored.psnr > bicubic.psnr + 2
    assert restored.distance < bicubic.distance / 4


def test_strips_give_the_whole_frame(upscale, whole):
    strips = upscale(workload=Workload(1, 128, in_strips=True), **TILES)
    assert np.abs(strips.astype(int) - whole).max() <= 1


def test_tiles_restore_as_well_as_the_whole_frame(upscale, whole, score):
    tiles = upscale(workload=Workload(1, 128, in_strips=False), **TILES)
    print("tiles differ by", rms(tiles, whole))
    assert 0.5 < rms(tiles, whole) < 6  # each tile is normalized alone, so they must differ from strips
    assert score("tiles", tiles).psnr > score("whole", whole).psnr - 0.2


@pytest.mark.parametrize(("precision", "most"), [("fp16", 0.3), ("bf16", 1.5), ("mixed", 1.5)])
def test_half_precision_changes_little(upscale, whole, precision, most):
    difference = rms(upscale(precision), whole)
    print(precision, "differs by", difference)
    assert 0 < difference < most


def test_strength_leads_from_the_encoders_picture_to_the_restored_one(upscale, whole, score):
    none, half = (upscale(strength=strength) for strength in (0, 0.5))
    assert score("strength 0", none).distance > max(score("0.5", half).distance, score("1", whole).distance)
    assert max(rms(half, none), rms(half, whole)) < 0.7 * rms(none, whole)


def test_the_right_prompts_restore_best(upscale, whole, score):
    """By PSNR: the patch distance pools all drawings, so it cannot see that tags were swapped."""
    wrong = [prompts for prompts in permutations(TAGS) if not any(map(str.__eq__, prompts, TAGS))]
    right = score("right prompts", whole)
    for prompts in wrong:
        assert score(prompts, upscale(prompts=prompts)).psnr < right.psnr


def test_the_wavelet_colour_fix_keeps_the_contrast_that_adain_takes(upscale, whole, score):
    adain, wavelet = (score(fix, upscale(color_fix=fix)) for fix in ("adain", "wavelet"))
    assert wavelet.sharpness > 0.97 * score("whole", whole).sharpness > adain.sharpness


@pytest.fixture(scope="module")
def pans():
    return film_pans()


@pytest.fixture(scope="module")
def videos(model, pans):
    return upscale_pans(model, pans)


def test_both_temporal_modes_remove_flicker_and_keep_the_picture(pans, videos):
    scores = {mode: score_pans(clips, pans) for mode, clips in videos.items()}
    print(scores)
    own = scores["--temporal off"]
    for mode in ("default", "--temporal latent"):
        assert scores[mode].flicker <= 0.4 * own.flicker
        assert scores[mode].detail >= 0.95 * own.detail
        assert scores[mode].psnr > own.psnr
    assert scores["--temporal latent"].flicker < scores["default"].flicker


def test_the_filter_adds_no_colour_noise_to_flat_areas(pans, videos):
    is_paper = pans[0].high[..., 0] == pans[0].high[..., 0].max()
    is_flat = np.stack([cv2.erode(frame.astype(np.uint8), np.ones((13, 13))) > 0 for frame in is_paper])
    green_to_magenta = np.array([0.5, -1, 0.5])
    noise = {mode: float(np.std(clips[0][is_flat] @ green_to_magenta)) for mode, clips in videos.items()}
    print(noise)
    assert noise["default"] <= 1.5 * noise["--temporal off"]
