"""Repairs are chosen for damage, and not for what resembles it."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from benchmarks.support.color_damage import delay_chroma, write_yuv
from osediff_video import probe
from osediff_video.types import Frame
from osediff_video.workflow.inspect.film.advice import advise_repairs, judge_evidence
from osediff_video.workflow.inspect.film.evidence import measure_samples
from osediff_video.workflow.inspect.film.samples import Sample
from osediff_video.workflow.restore.settings import Settings
from osediff_video.workflow.restore.videos import choose_for_video

COUNT = 12
TIMES = np.arange(COUNT)
STILL = np.zeros((COUNT, 2), int)
SWAY = np.rint(10 + 8 * np.sin(TIMES[:, None] / (1.2, 1.7) + (0, 2))).astype(int)
PAN_AND_REST = [(3 * min(time, 4), 0) for time in TIMES]
OVERSHOOT = 1 + 0.2 * np.sin((TIMES - 2) / 3.5)


def draw_scene(seed=0):
    noise = np.random.default_rng(seed).normal(0, 1, (2, 150, 200, 3))
    texture = cv2.GaussianBlur(noise[0, ..., 0], (0, 0), 2)[..., None]
    return 120 + 130 * texture + 200 * cv2.GaussianBlur(noise[1], (0, 0), 5)


def draw_cartoon():
    scene = np.full((150, 200, 3), (120.0, 170, 220))
    for x in range(20, 200, 40):
        cv2.circle(scene, (x, 20 + x // 2), 18, (220, x, 80), -1)
        cv2.circle(scene, (x, 20 + x // 2), 18, (20, 20, 20), 2)
    return scene


def shoot(positions=STILL, scene=None):
    scene = draw_scene() if scene is None else scene
    return np.stack([scene[y : y + 96, x : x + 128] for x, y in positions])


def add_spots(frames, value):
    rng = np.random.default_rng(1)
    for frame in frames:
        for centre in rng.integers(15, (113, 81), (2, 2)).tolist():
            cv2.circle(frame, centre, 1, (value,) * 3, -1)
    return frames


def add_flakes(frames):
    for time, frame in enumerate(frames):
        for x in (30, 90):
            cv2.circle(frame, (x + time, (x + 12 * time) % 96), 1, (255,) * 3, -1)
    return frames


def expose(frames, gains):
    return frames * np.reshape(gains, (COUNT, 1, 1, -1))


def flicker(frames, amount=0.04):
    return expose(frames, 1 + amount * np.resize([1, -1, 0.5, 0, -1], COUNT))


def add_noise(frames):
    """Add noise that is stronger in every second frame, as a codec leaves it."""
    amounts = np.resize([10, 2], COUNT)[:, None, None, None]
    return frames + amounts * np.random.default_rng(2).normal(0, 1, (*frames.shape[:3], 1))


def tint(frames):
    return frames.mean(3, keepdims=True) * (1.1, 0.9, 0.6)


def judge(*runs):
    runs = [list(run.clip(0, 255).round().astype(np.uint8)) for run in runs]
    verdict = judge_evidence(measure_samples([Sample(run, Frame(run[-1])) for run in runs]))
    return " ".join(["film"] * verdict.is_film + sorted(verdict.needed) + sorted(f"{one}?" for one in verdict.doubtful))


CASES = {
    "tripod": (shoot, ""),
    "black": (lambda: shoot() * 0, ""),
    "two frames": (lambda: flicker(shoot())[:2], ""),
    "pan with dropped frames": (lambda: shoot([(2 * (n + n // 2), 0) for n in TIMES]), ""),
    "fast pan with automatic exposure": (lambda: flicker(shoot([(5 * n, 0) for n in TIMES])), ""),
    "fade": (lambda: expose(shoot(), 1 - TIMES / 30), ""),
    "exposure that settles": (lambda: expose(shoot(), 1 + 0.5 * 0.75**TIMES), ""),
    "exposure in steps": (lambda: expose(shoot(), 1.2 - np.resize([0.03, 0.015, 0.015, 0.045], COUNT).cumsum()), ""),
    "exposure that overshoots after a pan": (lambda: expose(shoot(PAN_AND_REST), OVERSHOOT), ""),
    "film with a pan": (lambda: flicker(add_spots(shoot(PAN_AND_REST), 255)), "film deflicker despot"),
    "flicker during a fade": (lambda: flicker(expose(shoot(), 1 - TIMES / 60)), "deflicker"),
    "monochrome with the flicker of a codec": (lambda: flicker(tint(shoot()), 0.003), ""),
    "noise": (lambda: add_noise(shoot(scene=cv2.blur(draw_scene(), (15, 15)))), ""),
    "flash": (lambda: expose(shoot(), 1 + (TIMES == 6) / 2), ""),
    "strobe": (lambda: expose(shoot(), 0.3 + 0.7 * (TIMES % 2)), ""),
    "coloured light": (lambda: expose(shoot(), 0.7 + 0.2 * np.sin(TIMES[:, None] / 2 + (0, 2, 4))), ""),
    "pulsing colour of a tape": (
        lambda: expose(shoot(), 1 + np.outer(np.resize([1, -1, 0], COUNT), (0.01, -0.01, 0.03))),
        "deflicker?",
    ),
    "slides": (lambda: flicker(np.stack([draw_scene(seed) for seed in TIMES])), ""),
    "snow": (lambda: add_flakes(shoot()), ""),
    "snow under a flickering lamp": (lambda: flicker(add_flakes(shoot())), "deflicker"),
    "spots alone": (lambda: add_spots(shoot(), 0), "despot?"),
    "cartoon with leaves": (lambda: add_spots(shoot(scene=draw_cartoon()), 0), ""),
    "scanned cartoon": (lambda: flicker(add_spots(shoot(scene=draw_cartoon()), 0)), "deflicker? despot?"),
    "slow pulse": (lambda: expose(shoot(), 1 + 0.1 * np.sin(TIMES / 1.5)), "deflicker"),
    "film": (lambda: flicker(add_spots(shoot(), 255)), "film deflicker despot"),
    "clean tinted film": (lambda: flicker(tint(shoot())), "film deflicker despot?"),
    "tinted film with faint flicker": (lambda: flicker(tint(add_spots(shoot(), 0)), 0.005), "film deflicker despot"),
    "two signs of film": (lambda: tint(add_spots(shoot(), 0)), "deflicker? despot?"),
}


@pytest.mark.parametrize("case", CASES)
def test_strong_evidence_gives_a_repair_and_doubt_a_suggestion(case):
    make_frames, expected = CASES[case]
    assert judge(make_frames()) == expected


def test_shake_that_needs_much_zoom_is_only_suggested():
    assert judge(shoot(SWAY), shoot(SWAY).repeat(3, 0)) == "stabilize?"
    assert judge(shoot(SWAY), shoot(SWAY), shoot()) == "stabilize?"
    assert judge(flicker(add_spots(shoot(SWAY), 255))).endswith("stabilize?")


def test_a_film_after_a_long_title_gets_suggestions():
    title = shoot(scene=draw_cartoon())
    assert judge(title, title, flicker(add_spots(shoot(), 0))) == "deflicker? despot?"


@pytest.mark.parametrize(("delay_px", "kind", "shift"), [(0, "small video", None), (3, "tape", "auto")])
def test_late_chroma_is_aligned_whatever_the_codec(tmp_path, delay_px, kind, shift):
    blocks = np.random.default_rng(0).uniform(60, 200, (3, 12, 16)).repeat(12, 1).repeat(12, 2)
    source = write_yuv(tmp_path / "in.mkv", [delay_chroma(blocks, delay_px, 0)] * 2)
    choice = choose_for_video(source, Path("out.mp4"), Settings())
    assert (choice.kind, choice.settings.video.chroma_shift) == (kind, shift)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("name", ["samples/birthday.mp4", "cli/web_ui/static/sample.mp4"])
def test_the_samples_get_no_hints_for_film(name, tmp_path):
    assert advise_repairs(probe(Path(__file__).parents[3] / name, tmp_path / "out.mp4")) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "steps"),
    [
        ("cases/albums/slide_show.gif", ()),
        ("cases/albums/party_light.mp4", ()),
        ("cases/albums/cartoon_leaves.mp4", ()),
        ("cases/film/projector_pulse.mp4", ("remove flicker",)),
        ("data/video/old/film_market_street_1906.mp4", ("remove flicker", "remove dirt")),
    ],
)
def test_known_files_get_their_repairs(shared, name, steps):
    assert choose_for_video(shared / name, Path("out.mp4"), Settings()).list_steps() == list(steps)
