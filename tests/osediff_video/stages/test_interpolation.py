"""Whole jobs with `--interpolate` and `--model none`: times, cuts, duplicates, and the commands around them."""

import json
import tracemalloc
from fractions import Fraction
from itertools import accumulate

import av
import numpy as np
import pytest
from PIL import Image

from osediff_video import (
    Encoding,
    Frame,
    Stage,
    UpscaleOptions,
    VideoOptions,
    load_upscaler,
    preview,
    upscale,
    upscale_image,
)
from osediff_video.chain import build_pipeline
from osediff_video.media.probe import probe
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.sources.comparison import open_comparison
from tests.cli.test_cli import run
from tests.support.media_files import packets, read, read_times, write_video
from tests.support.motion import error, pan

pytestmark = pytest.mark.integration

FILM, MS = Fraction(24000, 1001), Fraction(1, 1000)
PLAIN = ["--model", "none", "--scale", "1"]


def clip(path, images, rate=25, pts=None, time_base=MS, **more):
    step = 1 / (rate * time_base)
    pts = pts or [round(number * step) for number in range(len(images))]
    more = {"options": {"qp": "0"}, "last_duration": round(step), "size": images[0].shape[:2]} | more
    return write_video(path, pts, time_base=time_base, images=images, rate=Fraction(rate), **more)


def pans(count, step=2):
    return [pan(step * number) for number in range(count)]


def interpolated(source, asked, name="out.mkv", **options):
    video, encoding = VideoOptions(interpolate=asked, **options), Encoding("x264", crf=0, preset="ultrafast")
    result = upscale(source, source.with_name(name), model="none", scale=1, video=video, encoding=encoding)
    assert result.verification.ok, result.verification
    return result.target


def lumas(path):
    return [frame.planes.y.tobytes() for frame in read(path)]


@pytest.mark.parametrize(
    ("words", "meant"),
    [("60fps", "60"), (60, "60"), ("59.94", "60000/1001"), ("X2", "2x"), ("2.0 ×", "2x"), ("2,5x", "2.5x")],
)
def test_spellings(words, meant):
    assert VideoOptions(interpolate=words).interpolate == VideoOptions(interpolate=meant).interpolate == meant


@pytest.mark.parametrize(
    ("words", "code", "named"),
    [("0", 2, "above 0"), ("0x", 2, "1x"), ("241", 2, "240"), ("fast", 2, "fast"), ("60/0", 2, "60/0"),
     ("24", 1, "25 fps"), ("10x", 1, "240"), ("60 -o out.gif", 1, "50 fps"), ("2x --realtime -o -", 2, "realtime")],
)  # fmt: skip
def test_an_impossible_rate_is_refused_before_the_work(words, code, named, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    source = clip(tmp_path / "in.mkv", pans(2))
    assert named in run("upscale", source, *PLAIN, "--interpolate", *words.split(), code=code).splitlines()[-1]
    assert list(tmp_path.iterdir()) == [source]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "time_base"), [("in.mkv", MS), ("in.mp4", Fraction(1, 24000))])
@pytest.mark.parametrize(("asked", "made"), [("2x", 4), ("59.94", 5), ("2.5x", 5)])
def test_times_are_exact_and_source_frames_stay(name, time_base, asked, made, tmp_path):
    source = clip(tmp_path / name, pans(6), FILM, time_base=time_base, sound_from=Fraction(0))
    target = interpolated(source, asked, "out.mp4")
    times = read_times(target)
    assert [time - times[0] for time in times] == [2 * number / FILM / made for number in range(3 * made)]
    assert read(target)[-1].duration * probe(target).time_base == 2 / FILM / made
    assert lumas(target)[::made] == lumas(source)[::2] and lumas(target)[-1] == lumas(source)[-1]
    assert [data for _, data in packets(target, "audio")] == [data for _, data in packets(source, "audio")]


@pytest.mark.slow
def test_a_variable_rate_is_divided_by_a_factor_and_evened_by_a_rate(tmp_path):
    pts = [0, 80, 90, 100, 160, 240]
    source = clip(tmp_path / "in.mkv", [pan(time // 10) for time in pts], pts=pts)
    assert read_times(interpolated(source, "2x"))[::2] == read_times(source)
    frames = read(interpolated(source, "50", "even.mkv", cuts="off"))
    assert [frame.pts for frame in frames] == list(range(0, 280, 20))
    assert max(error(frame.image, pan(frame.pts // 10)) for frame in frames[:-1]) < 3


def test_a_burst_of_frames_leaves_no_segment_empty(tmp_path):
    source = clip(tmp_path / "in.mkv", [pan(0)] * 52, 6, [*range(50), 167, 333])
    assert len(read(interpolated(source, "12", grain="auto"))) == 7


@pytest.mark.parametrize("fields", [(2, 3), (3, 2)])
def test_soft_pulldown_is_evened_out(fields, tmp_path):
    pts = [0, *accumulate(1001 * count for count in fields * 3)]
    source = clip(tmp_path / "in.mp4", pans(6, 4), FILM, pts[:6], Fraction(1, 60000), last_duration=pts[6] - pts[5])
    assert read_times(interpolated(source, "2x", "out.mp4")) == [number / FILM / 2 for number in range(12)]


def test_it_follows_the_deinterlacer_and_the_start(tmp_path):
    source = clip(tmp_path / "in.mkv", pans(5))
    target = interpolated(source, "2x", deinterlace="fields", start_s="0.08")
    assert read_times(target) == [10 * number * MS for number in range(12)]


@pytest.mark.slow
@pytest.mark.parametrize(("asked", "count"), [("3x", 3), ("60", 2)])
def test_one_frame_keeps_its_duration(asked, count, tmp_path):
    source = clip(tmp_path / "in.mkv", pans(1))
    assert lumas(interpolated(source, asked)) == count * lumas(source)


def test_a_gap_stands_still_in_flat_memory(tmp_path):
    source = clip(tmp_path / "in.mkv", pans(4), pts=[0, 40, 15_040, 15_080])
    assert lumas(interpolated(source, "30"))[2:452] == 450 * lumas(source)[1:2]
    plan = plan_video(Order(source, tmp_path / "no.mkv", 4, options=VideoOptions(interpolate="30", grain=1)))
    pipeline = build_pipeline(plan, load_upscaler("none"))
    tracemalloc.start()
    try:
        assert sum(1 for _ in pipeline.frames()) == 454
        assert tracemalloc.get_traced_memory()[1] < 20e6  # all of them take 45 MB
    finally:
        tracemalloc.stop()


@pytest.mark.slow
@pytest.mark.parametrize("repeats", [1, 2])
def test_nothing_morphs_across_a_cut(repeats, tmp_path):
    images = [pan(n, seed=seed) for seed in (0, 1) for n in range(4) for _ in range(repeats)]
    source = clip(tmp_path / "in.mkv", images)
    before, after = lumas(source)[4 * repeats - 1 :][:2]
    assert lumas(interpolated(source, "3x"))[12 * repeats - 3 :][:4] == [before, before, before, after]


@pytest.mark.slow
@pytest.mark.parametrize("repeats", [2, 3])
def test_compressed_duplicates_are_bridged(repeats, tmp_path):
    images = [image for image in pans(5, 2 * repeats) for _ in range(repeats)]
    frames = read(interpolated(clip(tmp_path / "in.mkv", images, 30, options={"crf": "16"}), "30"))
    assert find_shifts(frames, 30) == [2 * min(number, 4 * repeats) for number in range(5 * repeats)]


@pytest.mark.slow
def test_nothing_morphs_across_a_jump_cut(tmp_path):
    images = [pan(number, (96, 128)) for number in range(10)]
    for number, image in enumerate(images):
        image[30:54, 20 + 60 * (number > 4) :][:, :20] = 255 - pan(0, (24, 20), 1) // 4
    made = lumas(interpolated(clip(tmp_path / "in.mkv", images), "2x"))
    assert [number for number in range(9) if made[2 * number] == made[2 * number + 1]] == [4]


@pytest.mark.slow
def test_dropped_frames_are_no_cut(tmp_path, shared):
    (source := tmp_path / "in.mp4").write_bytes((shared / "cases/motion/dropped_frames.mp4").read_bytes())
    assert lumas(interpolated(source, "60")) == lumas(interpolated(source, "60", "uncut.mkv", cuts="off"))


@pytest.mark.slow
def test_closed_captions_are_spread(tmp_path, shared):
    (source := tmp_path / "in.ts").write_bytes((shared / "cases/closed_captions.ts").read_bytes())
    target = interpolated(source, "2x", deinterlace="off", grain=1)
    before, after = (
        [np.frombuffer(one.captions, np.uint8).reshape(-1, 3) for one in read(p)] for p in (source, target)
    )
    assert sum(map(len, before))
    for whole, first, second in zip(before, after[::2], after[1::2], strict=True):
        for kind in (0, 2):
            all_of_kind, early, late = (one[one[:, 0] & 2 == kind].tolist() for one in (whole, first, second))
            assert early + late == all_of_kind and len(late) == len(all_of_kind) // 2


def test_a_rate_beyond_the_levels_of_h264_gets_a_note(tmp_path):
    source = clip(tmp_path / "in.mkv", [np.zeros((270, 480, 3), np.uint8)] * 2, 30)
    plans = (
        plan_video(Order(source, tmp_path / "out.mkv", 8, options=VideoOptions(interpolate=n))) for n in ("2x", "4x")
    )
    assert [any("--codec x265" in note for note in plan.warnings) for plan in plans] == [False, True]


@pytest.mark.slow
def test_a_duplicate_that_the_codec_refines_is_bridged(tmp_path):
    images = [np.full((48, 64, 3), 30, np.uint8) for _ in range(6)]
    for number, image in enumerate(images):
        image[16:32, 10 + number // 2 * 8 :][:, :20] = 220
    images[3][:8, :8] += 20
    frames = read(interpolated(clip(tmp_path / "in.mkv", images), "1x"))
    assert [(frame.image[24, :, 1] > 125).argmax() for frame in frames] == pytest.approx(
        [10, 14, 18, 22, 26, 26], abs=1
    )


@pytest.mark.slow
def test_a_pause_and_a_slide_stay_still(tmp_path):
    source = clip(tmp_path / "in.mkv", [pan(shift) for shift in (0, 2, *[4] * 6, *[6] * 6, 8, 10)])
    before, after = lumas(source), lumas(interpolated(source, "2x", cuts="off"))
    assert after[4:27] == [before[2]] * 12 + [before[8]] * 11
    assert after[3] not in before and after[27] not in before


@pytest.mark.slow
@pytest.mark.parametrize("words", ["--model lite-x2 --interpolate 2x", "--model none --interpolate 10 --start 0.1"])
def test_a_split_job_gives_the_bits_of_a_whole_run(words, tmp_path):
    images = [pan((number + 1) // 2 * 2, (24, 32), seed=number // 21) for number in range(30)]
    job = [clip(tmp_path / "in.mkv", images, 6), *words.split(), "--scale", 2, "--codec", "ffv1", "--grain", "auto"]
    check_split(job, tmp_path)


@pytest.mark.slow
def test_a_split_loop_in_slow_motion_gives_the_bits_of_a_whole_run(tmp_path):
    source = write_loop(tmp_path / "in.gif", [round(8 * np.sin(n * np.pi / 5 + 0.3)) for n in range(50)], loop=0)
    check_split([source, "--model", "lite-x2", "--slow-motion", 1.5, "--codec", "ffv1"], tmp_path)


def check_split(job, tmp_path):
    whole, split = tmp_path / "whole.mkv", tmp_path / "split.mkv"
    run("upscale", *job, "-o", whole)
    run("plan", *job, "-o", split)
    for segment in ("1", "0"):
        run("upscale", *job, "-o", split, "--segments", segment)
    run("assemble", split)
    assert packets(split, "video") == packets(whole, "video")


@pytest.mark.slow
def test_each_new_frame_has_its_own_grain(tmp_path):
    assert len(set(lumas(interpolated(clip(tmp_path / "in.mkv", pans(2, 0)), "3x", grain=3)))) == 6


@pytest.mark.slow
@pytest.mark.parametrize("name", ["in.mov", "in.mkv", "in.mxf"])
def test_a_timecode_is_converted(name, tmp_path):
    how = {"codec": "mpeg2video", "options": {}, "time_base": Fraction(1, 25), "timecode": "01:00:00:20"}
    with av.open(interpolated(clip(tmp_path / name, pans(2), **how), "60", "out.mov")) as result:
        assert result.streams.video[0].metadata["timecode"] == "01:00:00:48"


def test_probe_presets_and_previews_know_the_new_rate(tmp_path, monkeypatch):
    monkeypatch.setattr("osediff_video.workflow.preview.sample.MOST_STARTUP", 0)
    source, preset = clip(tmp_path / "in.mkv", pans(10)), tmp_path / "smooth.toml"
    preset.write_text('model = "none"\n[video]\ninterpolate = 50\n')
    assert "50 fps (about 20 frames)" in run("probe", source, "--preset-file", preset)
    assert json.loads(run("probe", source, *PLAIN, "--interpolate", "3x", "--json"))["output"]["frame_rate"] == "75"
    made = preview(source, tmp_path, model="none", at_s=Fraction(0), seconds=0.2, video=VideoOptions(interpolate="2x"))
    assert (len(read(made.before)), len(read(made.after))) == (5, 10)
    assert made.whole_s == pytest.approx(2 * made.elapsed_s)
    left = [frame.planes.y[:, :128].tobytes() for frame in open_comparison(made.before, made.after, "side").frames()]
    assert left[::2] == left[1::2] and len(set(left)) == 5


@pytest.mark.slow
def test_no_model_is_lanczos(tmp_path):
    source = clip(tmp_path / "in.mkv", pans(2))
    assert lumas(interpolated(source, None)) == lumas(source)
    run("upscale", source, "--model", "none", "--scale", 3, "--codec", "ffv1", "-o", tmp_path / "large.mkv")
    found = read(tmp_path / "large.mkv")[0].planes.y, upscale_image(pan(0), model="none", options=UpscaleOptions(3))
    for before, after in zip((read(source)[0].planes.y, pan(0)), found, strict=True):
        assert error(after, np.asarray(Image.fromarray(before).resize((192, 144), Image.Resampling.LANCZOS))) < 0.3
    for words in (["--denoise", "0.5"], ["--prefilter", "lite-x2"]):
        assert words[0] in run("upscale", source, *PLAIN, *words, code=1)


def find_shifts(frames, most):
    return [min(range(most), key=lambda shift: error(frame.image, pan(shift))) for frame in frames]


@pytest.mark.slow
@pytest.mark.parametrize(("taken", "stored", "step"), [(24, 30, 5), (25, 30, 12), (24, 60, 5)])
def test_a_cadence_of_duplicates_comes_out_at_an_even_speed(taken, stored, step, tmp_path):
    images = [pan(step * ((number + 2) * taken // stored)) for number in range(28)]
    frames = read(interpolated(clip(tmp_path / "in.mkv", images, stored), "60", cuts="off"))
    shifts = np.array(find_shifts(frames, 25 * step)[2:-6])
    assert np.ptp(shifts - np.arange(len(shifts)) * step * taken / 60) <= 1


@pytest.mark.slow
def test_acceleration_is_followed(tmp_path):
    images = [pan(number**2 // 2, (96, 160)) for number in range(-6, 7)]
    frames = read(interpolated(clip(tmp_path / "in.mkv", images[::3]), "3x", cuts="off"))
    for number, straight in ((4, 3), (8, 3)):
        assert error(frames[number].image, images[number]) < 0.6 * error(frames[number].image, pan(straight, (96, 160)))


def write_loop(path, shifts, **tags):
    first, *others = (Image.fromarray(np.roll(pan(0)[..., 1], shift, 1)) for shift in shifts)
    first.save(path, save_all=True, append_images=others, duration=160, **tags)
    return path


@pytest.mark.ci_cases("in.png-8-tags1-True")
@pytest.mark.parametrize(
    ("name", "step", "tags", "loops"),
    [("in.gif", 8, {"loop": 0}, True), ("in.png", 8, {"loop": 0}, True), ("in.webp", 8, {"loop": 0}, True),
     ("in.gif", 8, {}, False), ("in.gif", 2, {"loop": 0}, False)],
)  # fmt: skip
def test_a_loop_moves_on_to_its_first_frame(name, step, tags, loops, tmp_path):
    source = write_loop(tmp_path / name, range(0, 8 * step, step), **tags)
    frames = read(interpolated(source, "2x"))
    wanted = np.roll(frames[-2].image, loops * step // 2, 1)
    assert len(frames) == 16 and error(frames[-1].image[:, 8:-8], wanted[:, 8:-8]) < 3


@pytest.mark.slow
def test_a_users_stage_may_build_its_own_frames(tmp_path):
    class Rebuild(Stage):
        def run(self, frames):
            return (Frame(one.image, one.pts, one.duration, index=one.index) for one in frames)

    source, video = clip(tmp_path / "in.mkv", pans(3, 4)), VideoOptions(interpolate="2x")
    result = upscale(source, model="none", scale=1, video=video, stages=[Rebuild()])
    assert find_shifts(read(result.target), 12) == [0, 2, 4, 6, 8, 8]


def test_a_job_outlasts_new_weights(tmp_path, monkeypatch):
    source = clip(tmp_path / "in.mkv", pans(26, 0), 6)
    job = [source, *PLAIN, "--interpolate", "2x", "-o", tmp_path / "out.mkv"]
    with monkeypatch.context() as earlier:
        earlier.setattr("osediff_video.stages.interpolation.stage.Interpolation.files", (source,))
        run("plan", *job)
        run("upscale", *job, "--segments", 0)
    assert "48 from an earlier run" in run("upscale", *job)


@pytest.mark.slow
@pytest.mark.integration
def test_the_frames_do_not_depend_on_the_threads(tmp_path, monkeypatch):
    source, results = clip(tmp_path / "in.mkv", [pan(n, (48, 64)) for n in range(8)], 12), []
    for count in (1, 3):
        monkeypatch.setattr("osediff_video.stages.interpolation.stage.count_flow_threads", lambda *_, n=count: n)
        options = {"video": VideoOptions(interpolate="4x"), "encoding": Encoding("ffv1")}
        results.append(packets(upscale(source, tmp_path / f"{count}.mkv", model="none", **options).target, "video"))
    assert results[0] == results[1]
