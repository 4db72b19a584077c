"""The restoration controls on a random model: they arrive, hold for a scene, and survive a resume and workers."""

import json

import numpy as np
import pytest
from PIL import Image

from image_core.errors import CheckpointError, MediaError, PresetError
from image_core.options.controls import CALIBRATIONS, Controls, chosen_controls, round_controls
from osediff_video import (
    Encoding,
    UpscaleOptions,
    VideoOptions,
    estimate_damage,
    load_upscaler,
    probe,
    read_preset,
    upscale,
    upscale_image,
)
from osediff_video.chain import build_pipeline
from osediff_video.options.parsing import parse_segments
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.workflow.cluster.assemble import assemble_job
from tests.cli.test_cli import run
from tests.support.jobs import upscale_video
from tests.support.media_files import packets
from tests.support.split_jobs import make_range, plan_job
from tests.support.tiny_compact import pan, write_clip, write_model, write_restoration_model
from tests.support.tiny_lite import write_plain

EXACT, OFF = Encoding("ffv1"), Controls()._asdict()
BRIGHT_FRAMES = range(18, 30)
"""A short scene across the first boundary of segments, which have 24 frames."""


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    return write_restoration_model(tmp_path_factory.mktemp("controls"))


@pytest.fixture(scope="module")
def clip(tmp_path_factory):
    """Dark frames around a bright scene, which gets darker as it goes."""
    frames = [frame // 4 for frame in pan(56, 48, 64)]
    for number in BRIGHT_FRAMES:
        frames[number] = frames[number][::-1] + np.uint8(230 - 3 * number)
    return write_clip(tmp_path_factory.mktemp("clip") / "in.mkv", frames)


def by_brightness(model, report=lambda _: None, **controls):
    """Load the model with an estimator that takes brightness for noise, so that it differs from frame to frame."""
    upscaler = load_upscaler(model, UpscaleOptions(2, **controls), report=report)
    upscaler.estimator = lambda luma, *_: round_controls(Controls(denoise=float(luma.mean()) / 200))
    return upscaler


def frames_of(clip, upscaler, **video):
    plan = plan_video(Order(clip, clip.with_name("unused.mkv"), 2, EXACT, VideoOptions(**video)))
    return [frame for _, frame in build_pipeline(plan, upscaler).frames()]


@pytest.mark.parametrize("name", Controls._fields)
def test_each_control_changes_an_image_through_the_command_as_through_python(model, tmp_path, name):
    (image,) = pan(1, 24, 32)
    Image.fromarray(image).save(tmp_path / "in.png")
    run("image", tmp_path / "in.png", "-o", tmp_path / "out.png", "--model", model, f"--{name}", "0.7")
    some, more = (upscale_image(image, model=model, options=UpscaleOptions(2, **{name: x})) for x in (0.6, 0.7))
    assert np.array_equal(Image.open(tmp_path / "out.png"), more) and not np.array_equal(some, more)


@pytest.mark.slow
@pytest.mark.integration
def test_all_at_zero_is_the_network_for_clean_sources(model, clip, tmp_path):
    ours, plain = frames_of(clip, by_brightness(model, **OFF)), frames_of(clip, load_upscaler(write_model(tmp_path)))
    assert all(np.array_equal(a.image, b.image) for a, b in zip(ours, plain, strict=True))


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("video", [{}, {"fuse": False}], ids=str)
def test_auto_holds_for_a_steady_scene_and_changes_only_for_one_that_is_unlike_the_video(model, clip, video):
    said = []
    found = [frame.damage.denoise for frame in frames_of(clip, by_brightness(model, said.append), **video)]
    bright, dark = ({x for n, x in enumerate(found) if (n in BRIGHT_FRAMES) == is_bright} for is_bright in (1, 0))
    assert len(bright) == len(dark) == 1 and min(bright) > min(dark) + 0.3
    assert [line.partition(":")[0] for line in said[1:]] == ["found", "found in the scene at 3.0 s"]


@pytest.mark.slow
@pytest.mark.integration
def test_the_reported_flags_repeat_the_result(model, clip):
    said = []
    automatic = frames_of(clip, by_brightness(model, said.append, deblur=0.2), end_s=2)
    words = said[1].partition("using: ")[2].split()[:8]
    flags = {flag[2:]: float(value) for flag, value in zip(words[::2], words[1::2], strict=True)}
    repeated = frames_of(clip, by_brightness(model, **flags), end_s=2)
    assert flags["deblur"] == 0.2 and flags["denoise"] > 0
    assert all(np.array_equal(a.image, b.image) for a, b in zip(automatic, repeated, strict=True))


def with_levels(path, levels):
    """Write one scene whose noise, to `by_brightness`, is about these levels."""
    frames = zip(pan(len(levels), 48, 64), levels, strict=True)
    return write_clip(path, [frame // 16 + np.uint8(200 * level) for frame, level in frames])


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(
    ("levels", "is_followed"),
    [
        ([0.1] * 27 + [0.5] * 21, True),
        ([0.5] * 27 + [0.1] * 21, True),
        ([0.1] * 15 + [0.7] * 7 + [0.1] * 26, False),
        ([0.3, 0.36, 0.3, 0.24, 0.3] * 10, False),
        (([0.45] + [0.2] * 15) * 3, False),
    ],
    ids=["rises", "falls", "flash", "wavers", "keyframes"],
)
def test_auto_follows_only_a_lasting_change_of_noise(model, tmp_path, levels, is_followed):
    frames = frames_of(with_levels(tmp_path / "in.mkv", levels), by_brightness(model), cuts="off")
    found = [frame.damage.denoise for frame in frames]
    assert len(set(found[:24])) == len(set(found[39:])) == 1
    if is_followed:
        assert found[-1] - found[0] == pytest.approx(levels[-1] - levels[0], abs=0.06)
    else:
        assert len(set(found)) == 1


def test_the_context_of_a_segment_has_the_noise_of_a_whole_run(model, tmp_path):
    clip = with_levels(tmp_path / "in.mkv", 0.5 - 0.4 * np.cos(np.arange(80) / 14))
    plan = plan_video(Order(clip, tmp_path / "unused.mkv", 2, EXACT, VideoOptions(cuts="off")))
    analysis = build_pipeline(plan, by_brightness(model)).analysis
    whole = [frame.damage for frame in analysis.frames(0, 0, Bookmarks(24, 0))]
    analysis.damage.carried = lambda start: {24: whole[23], 48: whole[47], 72: whole[71]}.get(start)
    assert len(set(whole)) > 3
    for first, start in ((9, 24), (15, 48), (48, 48), (55, 72)):
        assert [frame.damage for frame in analysis.frames(first, start, Bookmarks(24, 0))] == whole[first:]


@pytest.mark.slow
@pytest.mark.parametrize("drifts", [False, True], ids=["scenes", "changing noise"])
def test_a_resumed_job_and_workers_give_the_bits_of_one_run(model, clip, tmp_path, drifts):
    clip = with_levels(tmp_path / "in.mkv", np.arange(56) / 56) if drifts else clip

    def stop_in_the_bright_scene(progress):
        if progress.kept == 24:
            raise KeyboardInterrupt

    whole = upscale_video(clip, tmp_path / "whole.mkv", by_brightness(model), EXACT)
    with pytest.raises(KeyboardInterrupt):
        upscale_video(clip, tmp_path / "resumed.mkv", by_brightness(model), EXACT, progress=stop_in_the_bright_scene)
    resumed = upscale_video(clip, tmp_path / "resumed.mkv", by_brightness(model), EXACT)
    order = Order(clip, tmp_path / "joined.mkv", 2, EXACT, VideoOptions())
    plan_job(order, by_brightness(model))
    for segment in "210":
        make_range(order, by_brightness(model), parse_segments(segment))
    assert resumed.resumed == 24
    for other in (resumed, assemble_job(order.target)):
        assert packets(other.target, "video") == packets(whole.target, "video")


@pytest.mark.slow
@pytest.mark.integration
def test_a_shot_file_sets_controls_for_its_scene(model, clip, tmp_path):
    (shots := tmp_path / "shots.toml").write_text('[[shot]]\nnumber = 2\ndeblur = 0.5\ndenoise = "auto"\n')
    plain, own = (frames_of(clip, by_brightness(model, **OFF), shots=file) for file in (None, str(shots)))
    differ = [n for n, (a, b) in enumerate(zip(plain, own, strict=True)) if not np.array_equal(a.image, b.image)]
    assert differ == list(BRIGHT_FRAMES)
    shots.write_text("[[shot]]\nnumber = 2\ndeblur = 5\n")
    with pytest.raises(MediaError, match="deblur"):
        frames_of(clip, by_brightness(model), shots=str(shots))


def test_a_preset_sets_controls(tmp_path):
    (file := tmp_path / "own.toml").write_text('[image]\ndenoise = 0\ndeblur = "auto"\ndehalo = 0.5\n')
    assert chosen_controls(read_preset(file).image, Controls(1, 1, 1, 1))[:3] == (0, 0.35, 0.5)
    file.write_text('[image]\ndenoise = "strong"\n')
    with pytest.raises(PresetError, match="denoise"):
        read_preset(file)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("level", [0, 128])
def test_flat_and_very_short_videos_work(model, tmp_path, count, level):
    clip = write_clip(tmp_path / "in.mkv", [np.full((48, 64, 3), level, np.uint8)] * count)
    assert upscale(clip, model=model, encoding=EXACT).frames == count


@pytest.mark.parametrize("value", [-0.1, 1.5, float("nan"), "strong", True, None])
def test_a_value_out_of_range_is_refused(value):
    with pytest.raises(ValueError, match="dehalo"):
        UpscaleOptions(dehalo=value)


def test_a_model_without_a_control_refuses_it(tmp_path):
    plain = write_plain(tmp_path / "mine").path
    with pytest.raises(CheckpointError, match="--denoise"):
        load_upscaler(plain, UpscaleOptions(denoise=0))
    with pytest.raises(CheckpointError, match="--deblur"):
        load_upscaler(plain).with_options(UpscaleOptions(deblur=0.5))


@pytest.mark.integration
@pytest.mark.parametrize("name", ["lite-x2-faithful", "lite-x2-fast"])
def test_the_settings_of_lite_x2_restore_as_it_does(name):
    image = np.random.default_rng(0).integers(90, 160, (48, 64, 3), np.uint8)
    options = UpscaleOptions(2, denoise=0.4, deblur=0.1, dehalo=0, deblock=0.2)
    assert np.array_equal(*(load_upscaler(one, options)([image])[0] for one in (name, "lite-x2")))


def test_the_settings_of_lite_x2_have_their_own_defaults(tmp_path):
    frames = np.random.default_rng(0).normal(128, 12, (4, 96, 128, 1)).repeat(3, 3).astype(np.uint8)
    plan = probe(write_clip(tmp_path / "noisy.mkv", list(frames)), scale=2)
    usual, faithful = (estimate_damage(plan, model=name).controls() for name in ("auto", "auto-faithful"))
    assert usual["denoise"] > 0.3 and faithful["denoise"] == 0
    fast = load_upscaler("lite-x2-fast")
    assert not fast.restores and fast.with_options(UpscaleOptions(2, deblur=0.5)).options.denoise == 0


@pytest.mark.slow
@pytest.mark.integration
def test_probe_reports_the_controls_that_the_job_takes(model, clip):
    facts = json.loads(run("probe", clip, "--model", model, "--deblur", "0.4", "--json"))["damage"]
    said = []
    frames_of(clip, load_upscaler(model, UpscaleOptions(2, deblur=0.4), report=said.append), end_s=1)
    assert f"found: {facts['found']}" in said and facts["controls"]["deblur"] == 0.4


@pytest.mark.slow
@pytest.mark.integration
def test_lite_has_its_own_automatic_values_and_its_flags_repeat_the_result(tmp_path):
    noise = np.random.default_rng(0).normal(60, 10, (3, 48, 64, 1))
    clip, said = write_clip(tmp_path / "in.mkv", list((np.array(pan(3, 48, 64)) // 2 + noise).astype(np.uint8))), []
    own = estimate_damage(probe(clip), model="lite")
    assert own.controls() == CALIBRATIONS["x4"].controls(own.amounts)._asdict()
    automatic = frames_of(clip, load_upscaler("lite", report=said.append))
    repeated = frames_of(clip, load_upscaler("lite", UpscaleOptions(**own.controls())))
    assert f"found: {own.describe()}" in said
    assert all(np.array_equal(a.image, b.image) for a, b in zip(automatic, repeated, strict=True))


def test_a_number_leaves_the_choice_of_the_model_to_the_factor():
    names = [load_upscaler("auto-crisp", UpscaleOptions(scale, denoise=0.3)).name for scale in (2, 4)]
    assert names == ["lite-x2", "lite"]


def test_nothing_is_estimated_after_a_prefilter(model, clip):
    plan = probe(clip, model=model)
    assert estimate_damage(plan, model=model) is not None
    assert estimate_damage(plan, UpscaleOptions(2, prefilter="deh264"), model=model) is None


def test_auto_never_chooses_the_denoise_that_keeps_grain():
    soft = Controls(deblur=0.7)
    assert chosen_controls(UpscaleOptions(), soft).denoise == 0.05
    assert chosen_controls(UpscaleOptions(denoise=0), soft).denoise == 0
    assert chosen_controls(UpscaleOptions(), Controls(deblock=0.3)) == Controls()


def test_damage_that_is_to_stay_does_not_call_for_restoration():
    assert chosen_controls(UpscaleOptions(denoise=0), Controls(denoise=0.5, deblock=0.3)) == Controls()


@pytest.mark.parametrize("row", CALIBRATIONS)
@pytest.mark.parametrize("name", Controls._fields)
def test_a_control_rises_with_its_damage_without_a_jump(row, name):
    chosen = [CALIBRATIONS[row].controls(Controls(**{name: step / 20})) for step in range(21)]
    steps = np.diff(chosen, axis=0)
    assert steps.min() >= 0 and steps.max() < 0.101
    if (row, name) == ("x1", "dehalo"):  # without upscaling, auto leaves a camera's halos
        assert not any(controls.dehalo for controls in chosen)
    elif name == "deblur":
        assert chosen[-1].deblur == CALIBRATIONS[row].most_deblur
    else:
        assert getattr(chosen[-1], name) > 0.5


def test_at_x4_ordinary_compression_is_restored():
    """The network for clean sources leaves its edges soft, which shows at this factor."""
    assert chosen_controls(UpscaleOptions(), Controls(deblock=0.4), video=CALIBRATIONS["x4"]).deblock > 0


@pytest.mark.slow
@pytest.mark.integration
def test_still_regions_are_computed_again_when_the_controls_change(model, tmp_path):
    frames = np.stack(pan(1, 128, 192) * 44)
    frames[32:, :8, :8] = 255
    frames[:32, :8, :8] = 0
    frames[::2, 8:16, :8] //= 2  # or the frames would only be repeated
    upscaler = load_upscaler(model, UpscaleOptions(2))
    upscaler.estimator = lambda luma, *_: Controls(deblur=0.8 if luma[0, 0] < 128 else 0.4)
    results = frames_of(write_clip(tmp_path / "in.mkv", list(frames), rate=25), upscaler, cuts="off", guard=False)
    before, after = results[20], results[40]
    assert (before.damage.deblur, after.damage.deblur) == (0.8, 0.4)
    assert not np.array_equal(before.image[-64:, -64:], after.image[-64:, -64:])
