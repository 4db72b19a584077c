"""Detail that a frame has lost comes from the frames before it, and nothing else does."""

from types import SimpleNamespace

import cv2
import numpy as np
import pytest
import torch

from image_core.compat.bundles import FUSIONS
from image_core.errors import StageError
from image_core.images import resize_bicubic
from image_core.kinds import Fusion
from image_core.upscalers.interface import Prediction, Request
from osediff_video import UpscaleOptions, load_upscaler, upscale_frames
from osediff_video.job.manifest import Manifest
from osediff_video.job.resume import job_defaults
from osediff_video.metrics.image import luma, psnr
from osediff_video.options import VideoOptions
from osediff_video.plain_resize import PlainResize
from osediff_video.shots.overrides import fuses
from osediff_video.stages import inputs
from osediff_video.stages.flow import OpticalFlow
from osediff_video.temporal import fusion, fusion_network, moving, planes
from osediff_video.temporal.flow import dis_flow
from osediff_video.temporal.hold import held_to_known
from osediff_video.temporal.model_input import model_input, with_optical_flow
from osediff_video.temporal.neighbours import fused_shot, with_neighbours
from osediff_video.types import Frame
from tests.guards import material
from tests.support.stages import format_of, through
from tests.support.tiny_lite import write_plain
from train.data.encoders import encoder_options, transcode

HEIGHT, WIDTH, SCALE = 192, 256, 4


def shown(image, x, y):
    """A part of a page, seen by a camera that has moved by so many pixels of it."""
    matrix = np.array([[1, 0, -x - 16.0], [0, 1, -y - 16]])
    return cv2.warpAffine(image, matrix, (WIDTH, HEIGHT), flags=cv2.INTER_CUBIC)


def hand_held(image, count=12, shake=1.4):
    path = np.cumsum(np.random.default_rng(4).normal(0, shake, (count, 2)), 0)
    return [shown(image, *place) for place in path - path[-1]]


def small(image):
    return cv2.resize(image, (WIDTH // SCALE, HEIGHT // SCALE), interpolation=cv2.INTER_AREA)


def fused_steps(images, cuts=(0,), size=(HEIGHT, WIDTH), device=None, model=""):
    fusion = FUSIONS.get(model, Fusion())
    frames = [Frame(image, n, cut=n in cuts) for n, image in enumerate(images)]
    return list(with_neighbours(with_optical_flow(frames, 0, dis_flow), *size, device, fusion))


def started(*given, **named):
    """What the model would start from."""
    return [step.start for step in fused_steps(*given, **named)]


def held(step, image):
    """What becomes of the image that a model has made of a step."""
    return held_to_known(step.with_prediction(Prediction(image))).prediction.image


def gain(start, low, truth):
    """By how many dB a start is nearer to the truth than the plain enlargement."""
    return psnr(luma(start), luma(truth)) - psnr(luma(resize_bicubic(low, HEIGHT, WIDTH)), luma(truth))


def printed(words, side=320):
    """A page of lines of growing letters."""
    page = np.full((4 * side, 4 * side, 3), 235, np.uint8)
    for line in range(12):
        at, size = (40, 100 + 100 * line), 1.6 + 0.12 * line
        cv2.putText(page, f"{line} {words}", at, cv2.FONT_HERSHEY_COMPLEX, size, (40, 30, 20), 5, cv2.LINE_AA)
    return cv2.resize(page, (side, side), interpolation=cv2.INTER_AREA)


@pytest.fixture(scope="module")
def page():
    return printed("The quick brown fox jumps")


@pytest.mark.parametrize(("crf", "least"), [(None, 1.3), (24, 0.6)])
def test_letters_come_back_from_a_hand_held_camera(page, crf, least):
    truths = hand_held(page)
    lows = np.stack([small(truth) for truth in truths])
    lows = lows if crf is None else transcode(lows, "libx264", encoder_options("libx264", crf))
    assert gain(started(lows)[-1], lows[-1], truths[-1]) > least


@pytest.fixture(scope="module", params=fusion_network.MODELS)
def model(request):
    return load_upscaler(request.param)


@pytest.mark.parametrize("name", fusion_network.MODELS)
def test_a_long_shot_does_not_drift(page, name):
    truths = 12 * [shown(page, 3 * np.cos(turn), 3 * np.sin(turn)) for turn in np.arange(12) * np.pi / 6]
    lows = [small(truth) for truth in truths]
    starts = started(lows, model=name)
    early, settled, last = (gain(starts[n], lows[n], truths[n]) for n in (23, 71, -1))
    assert last > max(2, early - 0.2, settled - 0.02)


def test_detail_outlasts_a_pause_and_what_rests_for_long_is_enlarged_plainly(page):
    truths, draw = hand_held(page), np.random.default_rng(0)
    lows = [small(truth) for truth in truths]
    lows += [lows[-1] + draw.integers(0, 2, (*lows[-1].shape[:2], 1), np.uint8) for _ in range(60)]
    starts = started(lows, model="lite")
    assert gain(starts[14], lows[14], truths[-1]) > 1
    assert np.abs(starts[-1].astype(int) - resize_bicubic(lows[-1], HEIGHT, WIDTH)).mean() < 0.2


def test_a_scene_that_is_gone_leaves_no_ghost(page):
    lows = [small(truth) for truth in hand_held(page, 8)]
    plain = [np.full_like(lows[0], level) for level in (200, 201)]
    assert np.ptp(started([*lows, *plain])[-2:]) <= 3


def test_each_model_is_shown_its_own_detail(page):
    lows = [small(truth) for truth in hand_held(page, 3)]
    lite, faithful, other = (started(lows, model=name)[-1] for name in (*fusion_network.MODELS, ""))
    assert not np.array_equal(lite, faithful) and np.array_equal(other, faithful)
    assert np.array_equal(started(lows, model="lite-cascade")[-1], lite)


@pytest.mark.parametrize("name", fusion_network.MODELS)
def test_a_video_is_fused_for_the_model_that_makes_it(page, name, tmp_path):
    model = load_upscaler(write_plain(tmp_path / name, fusion_head=FUSIONS[name].head, hold="full").path)
    lows = [small(truth) for truth in hand_held(page, 2)]
    first, made = upscale_frames(lows, model=model, video=VideoOptions(temporal_strength=1e-4))
    assert np.array_equal(first, model(lows[:1])[0])
    _, step = fused_steps(lows, model=model.name)
    (draft,) = model.predict([Request(lows[1], start=step.start)])
    assert np.abs(made.astype(int) - held(step, draft.image)).max() <= 1


@pytest.mark.parametrize("deep", [np.uint8(1), np.uint16(257)])
@pytest.mark.parametrize("size", [(HEIGHT, WIDTH), (101, 130), (288, 384)])
def test_what_a_model_wipes_out_comes_back_as_far_as_the_frames_are_sure(page, size, deep):
    truths = hand_held(page)
    step = fused_steps([small(truth) * deep for truth in truths], size=size, model="lite")[-1]
    truth, wiped = resize_bicubic(truths[-1] * deep, *size).astype(int), cv2.GaussianBlur(step.start, (0, 0), 4)
    result = held(step, wiped)
    assert np.std(result - truth) < 0.85 * np.std(wiped - truth)
    assert np.abs(held(step, torch.from_numpy(wiped)).numpy().astype(int) - result).max() <= deep


def test_the_hold_leaves_the_finest_texture_to_the_cascade_alone(page):
    lows, kept = [small(truth) for truth in hand_held(page // 2 + 60)], {}
    texture = np.uint8(np.indices((HEIGHT, WIDTH, 1)).sum(0) % 2 * 20)
    for name in ("lite-cascade", "lite"):
        step = fused_steps(lows, model=name)[-1]
        kept[name] = np.std(held(step, step.start + texture).astype(int) - held(step, step.start + 10)) / texture.std()
    assert kept["lite-cascade"] > 0.98 and kept["lite"] < 0.9


def test_small_text_is_taken_from_the_fusion_and_not_from_the_first_stage(model):
    lows = [small(truth) for truth in hand_held(np.pad(material.text(), ((32, 32), (32, 32), (0, 0)), "edge"), 4)]
    *_, made = upscale_frames(lows, model=model, video=VideoOptions(temporal_strength=1e-4))
    step = fused_shot(lows, HEIGHT, WIDTH, model.fusion)[-1]
    assert np.median(np.abs(made.astype(int) - held(step, step.start)).mean((1, 2))) < 0.3


def test_restored_scenes_are_not_fused(page, monkeypatch):
    monkeypatch.setattr("osediff_video.temporal.neighbours.with_neighbours", None)
    lows = [small(truth) for truth in hand_held(page, 2)]
    assert len(list(upscale_frames(lows, model=load_upscaler("lite", UpscaleOptions(4, denoise=0.3))))) == 2
    with pytest.raises(StageError, match=r"Fusion.*not callable"):
        list(upscale_frames(lows, model=load_upscaler("lite")))


def test_the_latent_blend_holds_its_result_too(page):
    model = load_upscaler("lite-faithful", precision="fp32")
    lows = [small(truth) for truth in hand_held(page, 4)]
    pixel, latent = (
        list(upscale_frames(lows, model=model, video=VideoOptions(temporal=name, temporal_strength=1e-4)))[-1]
        for name in ("pixel", "latent")
    )
    assert np.abs(pixel.astype(int) - latent).mean() < 0.2


def test_nothing_is_held_at_rest_nor_of_an_unknown_model(page):
    lows, made = [small(truth) for truth in hand_held(page, 3)], np.full((HEIGHT, WIDTH, 3), 90, np.uint8)
    for step in (fused_steps(lows, model="")[-1], fused_steps([lows[0], lows[0] + 1], model="lite")[-1]):
        assert np.array_equal(held(step, made), made)


def test_bands_of_a_large_frame_leave_no_seam(page, monkeypatch):
    lows = [small(truth) for truth in hand_held(page, 5)]
    whole = started(lows)[-1].astype(int)
    monkeypatch.setattr(fusion, "MOST_PX", 40 * WIDTH)
    apart = np.abs(started(lows)[-1] - whole)
    assert apart.max() <= 1 and apart.mean() < 1e-3


def without_kernel(monkeypatch):
    monkeypatch.setattr(moving, "shared_binding", lambda: None)
    for module in (fusion_network, planes):
        monkeypatch.setattr(module, "kernel", lambda: None)
    monkeypatch.setattr("osediff_video.temporal.neighbours.load_network", fusion_network.load_network.__wrapped__)


def test_frames_are_fused_alike_without_the_kernel(page, monkeypatch):
    lows = [small(truth) for truth in hand_held(page, 6)]
    usual = started(lows)[-1].astype(int)
    without_kernel(monkeypatch)
    assert np.abs(started(lows)[-1] - usual).max() <= 1


def test_a_segment_depends_on_its_lead_alone(page):
    lows = [small(truth) for truth in hand_held(page, 56, shake=0.7)]
    lows[30] = lows[29]  # an equal frame, where the estimate of the next segment begins
    frames = [Frame(low, number) for number, low in enumerate(lows)]
    frames = through(OpticalFlow(format_of(frames[0]), dis_flow), frames)
    stage = inputs.Fusion(PlainResize(), (HEIGHT, WIDTH))
    segment = 30 + stage.context
    whole, late = ([model_input(one).start for one in through(stage, frames, segment, start)] for start in (0, segment))
    assert all(np.array_equal(a, b) for a, b in zip(whole[segment:], late, strict=True))
    assert np.array_equal(whole[30], whole[29])


@pytest.mark.parametrize("dtype", [np.uint8, np.uint16])
@pytest.mark.parametrize("size", [(HEIGHT, WIDTH), (101, 130), (288, 384)])
def test_tensors_are_fused_as_arrays_are(page, size, dtype, monkeypatch):
    """Tensors of the CPU stand in for those of a device."""
    white = np.iinfo(dtype).max
    lows = [small(truth).astype(dtype) * (white // 255) for truth in hand_held(page, 26)]
    lows[5] = lows[4]
    arrays = started(lows, size=size)
    without_kernel(monkeypatch)
    monkeypatch.setattr(planes, "is_array", lambda _: False)
    for there, here in zip(started(lows, size=size, device=torch.device("cpu")), arrays, strict=True):
        assert there.numpy().dtype == dtype
        apart = np.abs(there.numpy().astype(int) - here) * 255 / white
        assert (apart > 1).mean() <= 1e-3 and apart.mean() < 0.1
    assert np.abs(here.astype(int) - resize_bicubic(lows[-1], *size)).max() > white / 10  # something was fused


@pytest.mark.parametrize("size", [(1, 1), (1, 17), (4, 1), (17, 3)])
@pytest.mark.parametrize("device", [None, torch.device("cpu")])
def test_the_smallest_frames_are_fused_too(size, device):
    rows, columns = size
    images = [np.full((*size, 3), 100 + n, np.uint8) for n in range(4)]
    for start, image in zip(started(images, size=(4 * rows, 4 * columns), device=device), images, strict=True):
        assert start.shape == (4 * rows, 4 * columns, 3)
        assert np.abs(np.asarray(start).astype(int) - int(image[0, 0, 0])).max() <= 1


def test_what_is_deep_stays_deep(page):
    lows = [small(truth) for truth in hand_held(page, 4)]
    usual, deep = started(lows), started([low.astype(np.uint16) * 257 for low in lows])
    assert deep[-1].dtype == np.uint16
    assert np.abs(deep[-1] / 257 - usual[-1]).max() < 3


def test_neighbours_help_unasked_where_that_was_measured():
    lite = SimpleNamespace(device=torch.device("cpu"), can_skip_unet=True, is_recurrent=False)
    card, other = (SimpleNamespace(**vars(lite) | change) for change in ({"device": torch.device("cuda")},
                                                                        {"can_skip_unet": False}))  # fmt: skip
    assert fuses(VideoOptions(), lite) and not fuses(VideoOptions(fuse=False), lite)
    assert fuses(VideoOptions(), card) and fuses(VideoOptions(fuse=True), other)
    assert not any((fuses(VideoOptions(), other), fuses(VideoOptions(temporal="off"), lite)))
    assert not fuses(VideoOptions(realtime=True), lite)


def test_a_job_begun_before_goes_on_without_neighbours():
    assert job_defaults(VideoOptions(), Manifest({}, {}))["fuse"] is False
