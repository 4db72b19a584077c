"""Cuts, repeats and the film repairs on film and tape as they come: grey, interlaced, slow, with bars."""

from fractions import Fraction
from itertools import pairwise

import cv2
import numpy as np
import pytest

from benchmarks.film_cases import CASES, measure_case, measure_rates
from benchmarks.support.film_damage import measure_jitter
from benchmarks.support.film_transfers import CARRIERS, NTSC, add_spots, list_shown, shoot, write_transfer
from osediff_video import UpscaleOptions, VideoOptions, load_upscaler, probe
from osediff_video.chain import build_pipeline
from osediff_video.shots.edits import Edit, find_edits
from osediff_video.stages.film.deflicker import Deflicker
from osediff_video.stages.film.despot import Despot
from osediff_video.stages.film.stabilize import Stabilize, TrackCamera
from osediff_video.stages.pictures import Pictures, get_showing
from osediff_video.types import Frame
from tests.osediff_video.stages.test_film import (
    STABILIZE,
    draw_wall,
    film,
    make_frames,
    read_luma,
    repair,
    run_stages,
    subtract,
)
from tests.support.motion import pan, scene

pytestmark = pytest.mark.integration

SIZE = 144, 192


def list_edits(frames, rate=25):
    edits = enumerate(edit for _, edit in find_edits(frames, Fraction(rate)))
    return {number: edit for number, edit in edits if number and edit is not Edit.NONE}


@pytest.mark.parametrize("border", [0, 30])
@pytest.mark.parametrize("hold", [1, 3])
def test_a_cut_is_found_in_faded_grey_film(border, hold):
    shots = np.concatenate([film(1, 1, 6), film(1, 1, 6, draw_wall()[::-1])]) // 4 + 100
    framed = np.pad(shots, ((0, 0), (border, border), (border, border)), constant_values=16)
    assert list_edits(make_frames(framed.repeat(hold, 0))) == {6 * hold: Edit.CUT}


def test_a_change_of_light_is_no_edit():
    lights = np.repeat([(1, 1, 1), (1, 0.3, 0.2), (0.2, 0.3, 1), (0.7, 0.7, 0.7)], 6, 0)
    assert not list_edits(Frame((pan(number, SIZE) * light).astype(np.uint8)) for number, light in enumerate(lights))


def test_a_fast_pan_of_repeated_pictures_has_no_edit():
    assert not list_edits(make_frames(film(14, count=6).repeat(5, 0)), 60)


def test_a_short_step_of_a_shaking_camera_is_no_repeat():
    frames = make_frames(film([0, 1.5, -1.5, 0.4, 1.5, -1.5], count=6))
    assert not any(get_showing(frame).start for frame in Pictures(Fraction(25)).run(iter(frames)))


def test_a_leap_of_the_camera_is_a_cut():
    assert list_edits(make_frames(film(12 * (np.arange(12) == 6), 0.2, 12))) == {6: Edit.CUT}


def test_a_subtitle_begins_no_scene():
    source = film(0, 0.3, 12)
    for frame in source[6:]:
        cv2.putText(frame, "Summer of 1974", (20, 125), 0, 0.6, 235, 2)
    assert Edit.CUT not in list_edits(make_frames(source)).values()


@pytest.mark.slow
@pytest.mark.parametrize("rate", [25, 60])
@pytest.mark.parametrize("kind", ["pulse", "dips"])
def test_recurring_changes_of_light_go(rate, kind):
    numbers = np.arange(rate * 3 // 2)
    gains = {"pulse": 1 + 0.1 * np.sin(4 * np.pi * numbers / rate), "dips": np.where(numbers % 5, 1, 0.7)}[kind]
    source = (film(count=len(numbers))[:, :48, :64] * gains[:, None, None]).astype(np.uint8)
    before, after = (one.mean((1, 2))[5:-5].std() for one in (source, repair(source, Deflicker(Fraction(rate)))))
    assert after < 0.3 * before


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["stage", "flashes"])
def test_stage_lights_and_several_flashes_stay(kind):
    gains = {"stage": np.repeat([1, 0.5, 0.9, 0.6], 10), "flashes": np.where(np.arange(40) % 14 == 6, 1.2, 0.6)}[kind]
    source = (film(count=40)[:, :48, :64] * gains[:, None, None]).astype(np.uint8)
    assert np.abs(subtract(repair(source, Deflicker()), source)).mean((1, 2)).max() < 1


@pytest.mark.parametrize("kind", ["coloured", "strobe"])
def test_lighting_stays_however_often_it_changes(kind):
    times = np.arange(30)[:, None]
    colours = 0.7 + 0.2 * np.sin(2 * np.pi * (times / 12 + np.arange(3) / 3))
    gains = colours if kind == "coloured" else np.where(times % 4 < 2, (1, 1, 1), 0.3)
    source = (film(count=30)[:, :48, :64, None] * gains[:, None, None]).astype(np.uint8)
    result = np.stack([255 * frame.values for frame in run_stages(list(map(Frame, source)), Deflicker())])
    assert np.abs(result - source).mean((1, 2, 3)).max() < 1


def test_unrelated_pictures_keep_their_exposure():
    noise = np.random.default_rng(0).normal(size=(8, *SIZE))
    levels = 120 + 10 * (-1) ** np.arange(8)
    source = np.uint8(
        [level + 200 * cv2.GaussianBlur(one, (0, 0), 3) for level, one in zip(levels, noise, strict=True)]
    )
    assert np.array_equal(repair(source, Deflicker()), source)


def test_a_limb_that_moves_in_the_last_picture_stays():
    source = film(count=6, wall=np.full((300, 600), 160.0))
    source[:, 60:90, 60:90] = 40
    source[-1, 70:78, 90:93] = 40
    assert np.array_equal(repair(source, Despot()), source)


@pytest.mark.slow
def test_a_passing_vehicle_does_not_take_the_picture_along():
    rng = np.random.default_rng(0)
    frames = []
    for time, (x, y) in enumerate(rng.integers(3, size=(24, 2))):
        world = draw_wall() / 3 + 80
        world[44:, 12 * time : 12 * time + 170] = draw_wall()[:43:-1, :170]
        frames.append(world[y:, 150 + x :][:144, :192].astype(np.uint8))
    source = np.stack(frames)
    assert measure_jitter(repair(source, *STABILIZE)[:, :36]) < 0.3 * measure_jitter(source[:, :36])


@pytest.mark.slow
def test_the_frozen_noise_of_a_sky_is_no_tripod():
    source = film(0, 1)
    source[:, :70] = 115 + cv2.GaussianBlur(np.random.default_rng(0).normal(0, 3, (70, 192)), (0, 0), 1)
    assert measure_jitter(repair(source, *STABILIZE)[:, 80:]) < 0.3 * measure_jitter(source[:, 80:])


def test_unrelated_pictures_are_not_moved():
    source = np.stack([pan(0, SIZE, seed)[..., 1] for seed in range(8)])
    assert np.array_equal(repair(source, *STABILIZE), source)


@pytest.mark.slow
def test_a_sway_goes_at_any_rate():
    for rate in (30, 60):
        source = film(60 / rate * np.cos(2 * np.pi * 2.4 * np.arange(rate) / rate), count=rate)[:, :80, :112]
        result = repair(source, TrackCamera(rate=Fraction(rate)), Stabilize())
        before, after = (measure_jitter(one[:: rate // 30][5:-5]) for one in (source, result))
        assert after < 0.25 * before


@pytest.mark.slow
def test_the_grey_noisy_bars_of_a_tape_stay():
    rng = np.random.default_rng(0)
    source = film(1, 1.5)
    bars = np.r_[:20, -20:0]
    source[:, bars] = rng.normal(33, 3, source[:, bars].shape)
    source[:, -4:] = rng.integers(16, 160, source[:, -4:].shape)
    result = repair(source, *STABILIZE)
    assert np.array_equal(result[:, bars], source[:, bars])
    assert measure_jitter(result[:, 20:-20]) < 0.2 * measure_jitter(source[:, 20:-20])


@pytest.mark.ci_cases("18-50i")
@pytest.mark.parametrize(("rate", "name"), [(16, "60i"), (NTSC * 3 / 10, "60i"), (18, "50i"), (18, "60p")])
def test_slow_film_keeps_its_pictures_and_their_timing(tmp_path, rate, name):
    carrier = CARRIERS[name]
    shown = list_shown(20, Fraction(rate), carrier)
    pictures = shoot(scene(0), SIZE, np.outer(range(-10, 10), (2, 0)))
    plan = probe(write_transfer(tmp_path / "in.mkv", pictures[shown], carrier))
    assert plan.info.frame_rate == carrier.rate
    repeats = [get_showing(frame).start < 0 for frame in Pictures(carrier.rate).run(plan.source.frames())]
    assert repeats[1:] == [early == late for early, late in pairwise(shown)]


@pytest.mark.parametrize("option", ["stabilize", "despot", "deflicker"])
@pytest.mark.slow
def test_a_repair_does_as_well_in_every_video_format(tmp_path, option):
    shares = measure_rates(scene(0), SIZE, option, tmp_path / "in.mkv")
    assert max(shares.values()) - min(shares.values()) <= 0.15 and max(shares.values()) < 0.4, shares


@pytest.mark.slow
def test_a_segment_of_interlaced_film_has_the_bits_of_the_whole_run(tmp_path):
    rng = np.random.default_rng(0)
    pictures = np.concatenate([shoot(scene(seed), (64, 96), rng.normal(0, 1, (140, 2))) for seed in (0, 1)])
    add_spots(pictures, rng)
    pictures *= rng.normal(0.9, 0.04, (280, 1, 1, 1))
    shown = list_shown(280, Fraction(18), CARRIERS["50i"])
    video = VideoOptions(deflicker=True, despot=True, stabilize=True, interpolate="1x")
    plan = probe(write_transfer(tmp_path / "in.mkv", pictures[shown], CARRIERS["50i"]), scale=1, video=video)
    pipeline = build_pipeline(plan, load_upscaler("none", UpscaleOptions(1)))
    whole = read_luma(frame for _, frame in pipeline.frames())
    for start in (0, 3 * plan.segment_frames):
        end = start + plan.segment_frames
        assert np.array_equal(read_luma(frame for _, frame in pipeline.frames(start, end)), whole[start:end])


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_a_known_complaint_is_met(shared, name):
    row = measure_case(name, next((shared / "cases/film").glob(f"{name}.*")))
    assert row["right"], row
