"""--deflicker, --despot and --stabilize remove their damage, and leave what only looks like it."""

from dataclasses import replace
from functools import cache
from itertools import pairwise

import av
import cv2
import numpy as np
import pytest

from benchmarks.support.film_damage import draw_dirt, draw_flicker, measure_flicker, measure_jitter, track_corners
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from osediff_video import Encoding, VideoOptions, probe, upscale
from osediff_video.chain import build_pipeline
from osediff_video.flow.warp import warp
from osediff_video.pipeline.samples import PairRepair
from osediff_video.planes.picture import FOR_RGB
from osediff_video.stages.film.deflicker import Deflicker
from osediff_video.stages.film.despot import Despot
from osediff_video.stages.film.stabilize import Stabilize, TrackCamera, View
from osediff_video.stages.film.window import USUAL_RATE
from osediff_video.stages.motion import Motion
from osediff_video.stages.pictures import Pictures
from osediff_video.types import Frame, Planes
from osediff_video.workflow.inspect.film.advice import advise_repairs
from tests.support.media_files import read
from tests.support.stages import format_of, through, with_motion

pytestmark = pytest.mark.integration

HEIGHT, WIDTH, COUNT = 144, 192, 20
STABILIZE = TrackCamera(), Stabilize()
ALL = TrackCamera(), Deflicker(), Despot(), Stabilize()
REPAIRS = VideoOptions(deinterlace="off", deflicker=True, despot=True, stabilize=True)


@pytest.fixture
def rng():
    return np.random.default_rng(0)


@cache
def draw_wall():
    noise = np.random.default_rng(1).normal(size=(300, 600))
    return (115 + 35 * sum(cv2.GaussianBlur(noise, (0, 0), sigma) * sigma for sigma in (1.5, 4, 12))).clip(40, 200)


def film(speed=0.0, shake=0.0, count=COUNT, wall=None):
    """Return the luma of a pan, with slight noise. speed: a number, or one for each frame."""
    rng, frames, flags = np.random.default_rng(2), [], cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP
    for left in np.broadcast_to(speed, count).cumsum():
        view = cv2.getRotationMatrix2D((WIDTH / 2, HEIGHT / 2), rng.normal(0, shake / 5), 1)
        view[:, 2] += rng.normal((20 + left, 20), shake)
        frames.append(cv2.warpAffine(draw_wall() if wall is None else wall, view, (WIDTH, HEIGHT), None, flags))
    return rng.normal(frames, 1).round().clip(0, 255).astype(np.uint8)


def make_frames(luma, cut=0):
    grey = np.full_like(luma[0, ::2, ::2], 128)
    return [Frame(planes=Planes(y, grey, grey, 8, FOR_RGB), cut=n in (0, cut)) for n, y in enumerate(luma)]


def run_stages(frames, *stages):
    for stage in (Pictures(USUAL_RATE), Motion(format_of(frames[0]), (), repairs_film=True), *stages):
        frames = through(stage, frames)
    return frames


def read_luma(frames):
    return np.stack([one.planes.converted(8, one.planes.color, *one.planes.grid).y for one in frames])


def repair(luma, *stages, cut=0):
    return read_luma(run_stages(make_frames(luma, cut), *stages))


def subtract(first, second):
    return np.subtract(first, second, dtype=float)


def spoil(luma, rng):
    return draw_dirt(draw_flicker(luma, rng, is_local=False), rng)


@pytest.mark.slow
@pytest.mark.parametrize("is_local", [False, True])
def test_flicker_goes(rng, is_local):
    source = draw_flicker(clean := film(2), rng, is_local)
    before, after = (measure_flicker(subtract(one, clean), 8, 1) for one in (source, repair(source, Deflicker())))
    assert after < 0.25 * before


@pytest.mark.slow
def test_colour_flicker_goes(rng):
    source = (film(1)[..., None] * rng.normal((1, 0.9, 0.7), 0.04, (COUNT, 1, 1, 3))).astype(np.uint8)
    result = np.stack([255 * one.values for one in run_stages(list(map(Frame, source)), Deflicker())])
    assert measure_flicker(result, 1) < 0.15 * measure_flicker(source, 1)


LIGHTS = {
    "fade": np.interp(range(COUNT), (4, 15), (1, 0)),
    "lamp": np.interp(range(COUNT), (9, 10), (0.5, 1)),
    "slow lamp": np.interp(range(COUNT), (8, 12), (0.8, 1)),
    "flash": np.where(np.arange(COUNT) == 9, 1.2, 0.6),
}


@pytest.mark.slow
@pytest.mark.parametrize("light", LIGHTS)
def test_a_change_of_light_stays(light):
    source = (16 + (film(1) - 16) * LIGHTS[light][:, None, None]).round().astype(np.uint8)
    assert np.abs(subtract(repair(source, Deflicker(), Despot()), source)).mean((1, 2)).max() < 1


@pytest.mark.slow
def test_a_lamp_stays_abrupt_in_flickering_film(rng):
    clean = (16 + (film(1) - 16) * LIGHTS["lamp"][:, None, None]).astype(np.uint8)
    steps = [np.diff(one.mean((1, 2)))[9] for one in (clean, repair(draw_flicker(clean, rng, False), Deflicker()))]
    assert steps[1] > 0.8 * steps[0]


@pytest.mark.slow
def test_a_pan_into_shadow_stays():
    source = film(8, wall=draw_wall() * np.interp(range(600), (200, 230), (1, 0.4)))
    assert np.abs(subtract(repair(source, Deflicker()), source)).mean((1, 2)).max() < 1


@pytest.mark.slow
def test_bars_and_subtitles_get_no_flicker(rng):
    source = draw_flicker(film(1), rng, is_local=False)
    source[:, :16], source[8:, 120:124, 40:150] = 16, 210
    result = repair(source, Deflicker(), Despot())
    assert (result[:, :16] == 16).all() and (result[8:, 120:124, 40:150] == 210).all()


@pytest.mark.slow
@pytest.mark.parametrize("hold", [1, 2, 3])
def test_dirt_goes_also_from_held_frames(rng, hold):
    clean, dirty = (one.repeat(hold, 0) for one in (film(3), draw_dirt(film(3), rng)))
    result = run_stages(make_frames(dirty), Despot())
    errors = subtract(read_luma(result), clean)
    assert np.square(errors).sum() < 0.15 * np.square(subtract(dirty, clean)).sum()
    assert (np.abs(errors[dirty == clean]) > 12).mean() < 0.0005
    assert all(frame.original is frame.pixels for frame in result)  # which the guard compares with


def draw_object(kind, frame, time, rng):
    if kind in ("ball", "bouncing ball"):
        place = (24 * time - 80, 20 + time**2) if kind == "ball" else (12 * time, 130 - 18 * abs(time % 10 - 5))
        cv2.circle(frame, place, 4, 230, -1)
    elif kind == "arm":
        angle = 1.2 * np.sin(time / 2)
        cv2.line(frame, (90, 90), (round(90 + 45 * np.sin(angle)), round(90 - 45 * np.cos(angle))), 25, 4)
        cv2.circle(frame, (90, 105), 16, 25, -1)
    elif kind == "rain":
        for x, y in rng.integers((WIDTH, HEIGHT), size=(80, 2)):
            frame[y : y + 9, x] += 40
    elif kind == "fireworks":
        for speed in np.random.default_rng(3).normal(0, 4, (40, 2)):
            cv2.circle(frame, ((96, 60) + speed * time).astype(int).tolist(), 1, 235, -1)


@pytest.mark.parametrize("kind", ["ball", "bouncing ball", "arm", "rain", "fireworks"])
def test_fast_objects_stay(rng, kind):
    background, source = film(1), film(1)
    for time, frame in enumerate(source):
        draw_object(kind, frame, time, rng)
    lost, drawn = ((np.abs(subtract(one, source)) > 12).sum((1, 2)) for one in (repair(source, Despot()), background))
    assert (lost <= 0.1 * drawn).all(), (lost, drawn)


@pytest.mark.slow
def test_shake_goes_and_a_pan_stays():
    result = repair(source := film(3, 0.8), *STABILIZE)
    assert measure_jitter(result) < 0.15 * measure_jitter(source)
    assert np.mean([track_corners(a, b)[0] for a, b in pairwise(result)]) == pytest.approx(-3, 0.1)


@pytest.mark.parametrize("aspect", [1, 1.4])
@pytest.mark.parametrize(("speed", "shake"), [(0, 4), (np.interp(range(COUNT), (6, 10, 14), (0, 50, 0)), 0.5)])
def test_no_border_shows_within_the_zoom_limit(speed, shake, aspect):
    for view in [frame.side[View] for frame in run_stages(make_frames(film(speed, shake)), TrackCamera(aspect))]:
        assert view.measure_overhang() < 1e-9 and abs(view.turn) * 1.15 > 1 - 1e-9


@pytest.mark.slow
def test_a_person_does_not_move_a_tripod():
    source = film()
    for time, frame in enumerate(source):
        left = 5 * time + 3 * (time % 2)
        frame[10:, left : left + 80] = draw_wall()[-134:, -80:]
    assert np.array_equal(repair(source, *STABILIZE), source)


@pytest.mark.slow
def test_bars_and_their_subtitles_stay_still():
    source = film(1, 0.8)
    source[:, :16], source[:, -24:], source[5:, -14:-8, 60:130] = 16, 16, 235
    result = repair(source, *STABILIZE)
    assert np.array_equal(result[:, :16], source[:, :16]) and np.array_equal(result[:, -24:], source[:, -24:])
    assert result[:, 16:-24].min() > 30
    assert measure_jitter(result[:, 16:-24]) < 0.2 * measure_jitter(source[:, 16:-24])


@pytest.mark.ci_cases("2-False")
@pytest.mark.parametrize(("shake", "rests"), [(0.5, False), (2, False), (2, True)])
def test_a_burnt_in_subtitle_stays_still_and_shows_once(shake, rests):
    source = film(0, shake, 32)
    source[24:] = source[24] if rests else source[24:]
    letters = cv2.putText(np.zeros_like(source[0]), "JUL 4 1994", (40, 130), 0, 0.5, 255, 2) > 128
    outline = cv2.dilate(letters.view(np.uint8), np.ones((3, 3))) > 0
    source[7:, outline], source[7:, letters] = 16, 235
    result = repair(source, *STABILIZE)
    assert np.array_equal(result[7:, outline], source[7:, outline]) and result[:, ~outline].max() < 215
    assert measure_jitter(result[:, :100]) < 0.2 * measure_jitter(source[:, :100])


@pytest.mark.parametrize("black", [16, 26])
def test_bars_stay_still_in_a_fade(black):
    source = (black + (film(1, 1.5) - black) * LIGHTS["fade"][:, None, None]).astype(np.uint8)
    source[:, :20] = black
    assert (repair(source, *STABILIZE)[:, :20] == black).all()


@pytest.mark.slow
def test_a_night_sky_is_no_bar():
    night = cv2.circle(np.where(np.arange(300)[:, None] < 66, 16, draw_wall()), (110, 42), 6, 230, -1)
    source = film(0, 2, wall=night)
    moons = ([np.argwhere(y[:36] > 200).mean(0) for y in one] for one in (source, repair(source, *STABILIZE)))
    before, after = (np.diff(one, 2, axis=0).std() for one in moons)
    assert after < 0.2 * before


@pytest.mark.slow
def test_a_blinking_lamp_stays():
    source = film()
    source[9:12, 60:70, 60:70] = 235
    assert np.array_equal(repair(source, Despot()), source)


@pytest.mark.slow
@pytest.mark.parametrize("black", [0, 16])
def test_a_black_frame_stays_black(rng, black):
    source = draw_flicker(film(1), rng, is_local=False)
    source[9] = black
    assert repair(source, Deflicker(), Despot())[9].max() <= 17


def test_alpha_source_and_flow_move_with_the_picture():
    frames = with_motion([replace(one, alpha=one.planes.y) for one in make_frames(film(1, 1))], repairs_film=True)
    result = through(Stabilize(), through(TrackCamera(), frames))
    luma, frame = read_luma(result), result[9]
    for other in (frame.alpha, read_luma([frame.source])[0], warp(luma[8], frame.flow)):
        assert np.abs(subtract(other, luma[9])).mean() < 1.6


@pytest.mark.parametrize("kind", ["black", "sky", "title", "two frames", "tiny"])
def test_nothing_to_repair_changes_nothing(kind):
    sky, title = film(wall=np.full((300, 600), 150.0)), np.full((HEIGHT, WIDTH), 16, np.uint8)
    sources = {"black": np.stack([title] * 8), "sky": sky, "two frames": film(2, 2, 2), "tiny": film()[:, :3, :5]}
    source = sources.get(kind, np.stack([cv2.putText(title, "END", (40, 80), 0, 1.5, 235, 3)] * 8))
    assert np.abs(subtract(repair(source, *ALL), source)).max() <= 1


@pytest.mark.slow
def test_held_frames_stay_held(rng):
    result = repair(spoil(film(2, 1, 8), rng).repeat(2, 0), *ALL)
    assert np.array_equal(result[::2], result[1::2])


@pytest.mark.slow
def test_nothing_crosses_a_cut(rng):
    source = spoil(film(2, 1, 14), rng)
    assert np.array_equal(repair(source, *ALL, cut=7), [*repair(source[:7], *ALL), *repair(source[7:], *ALL)])


def test_the_estimator_gets_repaired_frames():
    source = film(count=4)
    source[1] += 12
    source[1, 50:54, 50:54] = 235
    assert np.abs(subtract(*read_luma(PairRepair(REPAIRS)(make_frames(source))))).max() < 12


def write_luma(path, luma, pix_fmt="yuv420p", rate=6):
    with av.open(path, "w") as container:
        stream = container.add_stream("ffv1", rate, width=luma.shape[2], height=luma.shape[1], pix_fmt=pix_fmt)
        for y in luma:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.vstack([y, 0 * y[::2] + 128]), "yuv420p")))
        container.mux(stream.encode(None))
    return path


@pytest.mark.parametrize("is_per_scene", [False, True])
@pytest.mark.slow
def test_a_segment_alone_has_the_bits_of_the_whole_run(tmp_path, rng, is_per_scene):
    luma = spoil(film(1, 0.5, 130)[:, :64, :96], rng).repeat(rng.choice([1, 1, 1, 2, 3, 5], 130), 0)
    (shots := tmp_path / "shots.toml").write_text("[[shot]]\nstart = 2\ndespot = true\nstabilize = true")
    video = VideoOptions(deinterlace="off", shots=str(shots)) if is_per_scene else REPAIRS
    plan = probe(write_luma(tmp_path / "in.mkv", luma), scale=1, video=replace(video, cuts="off"))
    pipeline, length = build_pipeline(plan, load_upscaler("none", UpscaleOptions(1))), plan.segment_frames
    whole = read_luma(frame for _, frame in pipeline.frames())
    assert np.array_equal(whole[:12], luma[:12]) == is_per_scene and not np.array_equal(whole[12:], luma[12:])
    for start in (length, 170 // length * length):
        part = read_luma(frame for _, frame in pipeline.frames(start, start + length))
        assert np.array_equal(part, whole[start : start + length])


@pytest.mark.ci_cases("none-yuv422p10le")
@pytest.mark.parametrize(("model", "pix_fmt"), [("none", "yuv422p10le"), ("lite-x2", "bgra"), ("lite", "yuv420p")])
def test_a_job_is_repaired_and_verified(tmp_path, rng, model, pix_fmt):
    luma = draw_flicker(film(1, 0.6, 12)[:, :96, :128], rng, is_local=False)
    luma[6, 40:46, 60:66] = 250
    source = write_luma(tmp_path / "in.mkv", luma, pix_fmt)
    result = upscale(source, model=model, scale=2, video=REPAIRS, encoding=Encoding("ffv1"))
    made = np.stack([(219 * one.values[::2, ::2, 1] + 16).astype(np.uint8) for one in read(result.target)])
    assert result.verification.ok and made[6, 32:54, 52:74].max() < 200
    assert measure_flicker(made, 1) < 0.2 * measure_flicker(luma, 1)
    assert measure_jitter(made) < 0.3 * measure_jitter(luma)


def test_probe_suggests_only_what_would_help(tmp_path, rng):
    on_twos = film(2, 1).repeat(2, 0) + (rng.random((2 * COUNT, HEIGHT, WIDTH)) < 0.1)
    sources = {"--deflicker": draw_flicker(film(), rng, False), "--stabilize": on_twos, "": film(2)}
    for flag, luma in sources.items():
        source = write_luma(tmp_path / f"in{flag}.mkv", luma)
        assert [flag in line for line in advise_repairs(probe(source))] == [True] * bool(flag)
        assert not advise_repairs(probe(source, video=REPAIRS))


def test_live_video_is_refused():
    with pytest.raises(ValueError, match="despot"):
        VideoOptions(realtime=True, despot=True)
