"""The stage that feeds a model with clips: joins, scene changes, work, resumption, memory and stopping."""

import math
import random
import threading
import tracemalloc
from dataclasses import replace
from fractions import Fraction
from itertools import pairwise
from types import SimpleNamespace

import numpy as np
import pytest

from image_core.device.memory import Workload
from image_core.errors import CheckpointError, NotFiniteError
from osediff_video import Format, Frame, Runner, Task, VideoOptions, probe, upscale, upscale_frames
from osediff_video.planning.resolve import resolve_job
from osediff_video.prefetch import prefetch
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stages.clips import Clips, describe_clips
from osediff_video.warmup import NEVER, Driver, Link, Span
from osediff_video.workflow.batch.rough_time import Estimator
from tests.support.media_files import write_video
from tests.support.toned_clips import TONE, HashedClips, TonedClips

SOURCE = Format(4, 6, 8, Fraction(25), Fraction(1, 25))
GREY = np.full((16, 24, 3), 128, np.uint8)


def make_frames(count, cuts=()):
    """Each frame has a grey of its own, so that a result tells which frames it was made of."""
    images = (np.full((*SOURCE.size, 3), 60 + 37 * index % 131, np.uint8) for index in range(count))
    return [Frame(image, index, 1, cut=index in (0, *cuts), index=index) for index, image in enumerate(images)]


def run_stage(model, frames, start=0, end=NEVER):
    stage = Clips(SceneOverrides((), VideoOptions(), model), SOURCE, (8, 12))
    link = Link(stage, Span(start, end, 100), stage.output(SOURCE))
    return Driver(link, iter(frames[max(0, start - stage.context) : end + stage.lookahead])).results()


def measure_tones(results, frames):
    pairs = zip(results, frames, strict=True)
    return np.array([2 * (result.values.mean() - frame.values.mean()) for result, frame in pairs])


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("batch", [None, 25, 41])
def test_the_jump_at_a_join_is_at_most_a_third_of_that_without_overlap(batch):
    def measure_jump(temporal):
        video = VideoOptions(temporal=temporal)
        results = upscale_frames([GREY] * 210, model=TonedClips(batch=batch), video=video)  # three segments
        return np.abs(np.diff([result.mean() for result in results])).max()

    without = measure_jump("off")
    assert without == pytest.approx(255 * TONE, abs=1)
    assert measure_jump("pixel") <= without / 3


@pytest.mark.ci_cases("1")
@pytest.mark.integration
@pytest.mark.parametrize("count", [1, 66, 100, 300])
def test_overlap_and_warm_up_add_at_most_a_third(count):
    model = TonedClips()
    assert len(list(upscale_frames([GREY] * count, model=model))) == count
    assert count <= model.work["restored"] == model.work["decoded"] <= 4 / 3 * count


@pytest.mark.parametrize("seed", range(20))
def test_every_frame_is_its_own_and_no_clip_spans_a_cut(seed):
    draw = random.Random(seed)
    cuts = sorted(draw.sample(range(1, 150), draw.choice([0, 2, 5, 40])))
    frames = make_frames(150, cuts)
    model = TonedClips(batch=draw.choice([None, 1, 6, 17, 30]))
    tones = measure_tones(run_stage(model, frames), frames)
    assert np.abs(tones).max() < TONE + 1e-3  # frames differ by much more
    scenes = [{id(frame.image) for frame in frames[first:end]} for first, end in pairwise([0, *cuts, 150])]
    assert all(any({*map(id, clip.frames)} <= scene for scene in scenes) for clip in model.clips)


@pytest.mark.parametrize("length", [1, 2, 6])
def test_a_short_scene_is_one_short_clip(length):
    model = TonedClips()
    list(run_stage(model, make_frames(7 + length + 3, (7, 7 + length))))
    assert [len(clip.frames) for clip in model.clips] == [9, {1: 1, 2: 5, 6: 9}[length], 5]


@pytest.mark.ci_cases("0", "6", "10", "11", "16", "21", "25", "28")
@pytest.mark.parametrize("seed", range(30))
def test_any_range_has_the_bits_of_the_whole(seed):
    draw = random.Random(seed)
    frames = make_frames(draw.randrange(120, 260), draw.sample(range(1, 260), draw.choice([0, 1, 4, 30])))
    model = HashedClips(batch=draw.choice([None, 5, 13, 17, 33]))
    whole = [frame.image for frame in run_stage(model, frames)]
    for start in draw.sample(range(len(frames)), 5):
        end = start + draw.choice([1, 24, 100])
        assert np.array_equal([frame.image for frame in run_stage(model, frames, start, end)], whole[start:end])


def test_a_range_computes_only_the_clips_that_it_shows():
    model = TonedClips()
    list(run_stage(model, make_frames(400), 170, 200))
    assert [clip.first for clip in model.clips] == [156]
    assert model.work["decoded"] == 45


@pytest.mark.slow
def test_memory_does_not_grow_with_the_length():
    def measure_peak(count):
        model = HashedClips()
        model.clips = type("Discarded", (list,), {"append": lambda *_: None})()
        tracemalloc.start()
        for _ in upscale_frames((np.full((48, 64, 3), 128, np.uint8) for _ in range(count)), model=model):
            pass
        peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        return peak

    assert measure_peak(1000) < 1.15 * measure_peak(130)


def test_a_reader_that_stops_ends_the_work_within_a_clip():
    class Endless(TonedClips):
        def restore_clip(self, clip, workload):
            while clip.first:
                started.set()
                self.progress(0.5)
            return super().restore_clip(clip, workload)

    started = threading.Event()
    results = prefetch(prefetch(run_stage(Endless(), make_frames(9, [1])), 1), 1)
    next(results)
    assert started.wait(60)
    results.close()


def test_a_result_that_is_not_finite_names_its_clip():
    model = TonedClips()
    model.find_tone = lambda clip: np.nan if clip.first else 0
    with pytest.raises(NotFiniteError, match=r"the clip from frame 11, at 0\.400 s"):
        list(run_stage(model, make_frames(20, [10])))


def test_the_strength_and_the_colour_fix_apply():
    frames = make_frames(9)
    assert measure_tones(run_stage(TonedClips(strength=0.25), frames), frames) == pytest.approx(TONE / 4, abs=1e-3)
    assert measure_tones(run_stage(TonedClips(color_fix="wavelet"), frames), frames) == pytest.approx(0, abs=1e-3)


@pytest.mark.parametrize(("option", "flag"), [({"realtime": True}, "--realtime"), ({"fuse": True}, "--fuse")])
def test_options_that_need_single_frames_are_refused(option, flag):
    with pytest.raises(CheckpointError, match=f"toned .*{flag}"):
        resolve_job(TonedClips(), video=VideoOptions(**option)).accept()


@pytest.mark.parametrize(
    ("length", "temporal", "extra", "warning"),
    [
        (65, "pixel", "25%", None),
        (25, "pixel", "108%", None),
        (13, "pixel", "62%", "only partly"),
        (5, "pixel", "25%", "cannot be cross-faded"),
        (5, "off", "25%", None),
    ],
)
def test_the_length_and_the_extra_work_are_named(length, temporal, extra, warning):
    cost, *warnings = describe_clips(TonedClips(), (8, 12), Workload(length, None), VideoOptions(temporal=temporal))
    assert f"{length} frames" in cost and extra in cost
    assert [warning in line for line in warnings] == ([True] if warning else [])


@pytest.mark.integration
def test_plan_and_job_name_the_clips_that_an_unfinished_job_began_with(tmp_path, monkeypatch):
    def stop(progress):
        if progress.kept:
            raise KeyboardInterrupt

    source = write_video(tmp_path / "in.mkv", [2133 * n for n in range(40)], size=(16, 16), rate=Fraction(6))
    with monkeypatch.context() as short_of_ram, pytest.raises(KeyboardInterrupt):
        short_of_ram.setattr("image_core.upscalers.clips.USUAL_LATENTS", 1)
        upscale(source, tmp_path / "out.mkv", model=HashedClips(), progress=stop)
    model = HashedClips()
    task = Task(source, tmp_path / "out.mkv", model=model, options=model.options)
    for restart, length in ((False, 5), (True, 65)):
        notes = Runner().plan(replace(task, restart=restart)).plan.warnings
        assert any(f"clips of {length} frames" in note for note in notes)
    said = []
    model.report = said.append
    model.clips.clear()
    assert upscale(source, tmp_path / "out.mkv", model=model).resumed
    assert max(len(clip.frames) for clip in model.clips) == 5
    assert any("cannot be cross-faded" in line for line in said)


def test_the_estimate_counts_the_overlap_and_moves_the_weights_once_a_clip(tmp_path):
    class Timed(TonedClips):
        """Take a microsecond for a pixel, and a minute to fetch the weights."""

        copying_s = property(lambda self: 60.0 * len(self.clips))

        def restore_clip(self, clip, workload):
            pixels.append(len(clip.frames) * math.prod(clip.size))
            return super().restore_clip(clip, workload)

    pixels = []
    model = Timed()
    source = write_video(tmp_path / "in.mkv", [512, 1024], size=(128, 128))
    plan = probe(source, tmp_path / "out.mkv", video=VideoOptions(size="1000x1000"))
    plan = replace(plan, source=SimpleNamespace(info=replace(plan.info, frame_count_estimate=13 + 52 * 10)))
    estimator = Estimator(clock=lambda: model.copying_s + sum(pixels) / 1e6)
    assert estimator.estimate_video(plan, model) == pytest.approx(10 * (60 + 65), rel=0.05)
    assert estimator.estimate_image((500, 500), (1000, 1000), model) == pytest.approx(60 + 1, rel=0.01)


@pytest.mark.integration
@pytest.mark.parametrize(("planned_s", "amount"), [(0, "1 min"), (5 * 3600, "5 hours")])
def test_a_job_on_a_cpu_reports_its_time_before_the_first_clip(tmp_path, planned_s, amount):
    def report(message):
        if "this video takes" in message:
            notes.append(message)
            assert all(clip.size != (32, 32) for clip in model.clips)

    notes = []
    model = TonedClips()
    model.report = report
    source = write_video(tmp_path / "in.mkv", [512, 1024], size=(16, 16))
    task = Task(source, tmp_path / "out.mkv", model=model, options=model.options, planned_s=planned_s)
    assert Runner().run(task).state == "done"
    [note] = notes
    assert amount in note
