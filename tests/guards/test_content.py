"""Restoration keeps what is in the picture: with the guard, and whatever surrounds the picture."""

from functools import cache

import cv2
import numpy as np
import pytest

from osediff_video import Encoding, Stage, UpscaleOptions, VideoOptions, estimate_damage, probe, upscale
from tests.guards import material
from tests.support.media_files import read
from tests.support.tiny_compact import write_clip

pytestmark = pytest.mark.integration

HEIGHT, WIDTH, FRAMES, SETTLED = 72, 96, 14, 9
NOISY = {"denoise": 0.4, "deblur": 0, "dehalo": 0, "deblock": 0.2}


@cache
def building(height=HEIGHT, width=WIDTH):
    image = cv2.imread(material.__file__.replace("material.py", "building.png"))[..., ::-1]
    return cv2.resize(image, (width, height), interpolation=cv2.INTER_AREA).astype(np.float32)


def noisy(frames, sigma=4.0, seed=0):
    draw = np.random.default_rng(seed)
    return [
        (frame + sigma * draw.normal(size=(*frame.shape[:2], 1))).round().clip(0, 255).astype(np.uint8)
        for frame in frames
    ]


def flat(*colour):
    return np.full((HEIGHT, WIDTH, 3), colour, np.float32)


def restored(folder, frames, scale=2, guard=None, controls=NOISY):
    """Return the result at the source's size, in 8-bit code values."""
    source = write_clip(folder / "in.mkv", frames, rate=25)
    video, options = VideoOptions(guard=guard, deinterlace="off", cuts="off"), UpscaleOptions(scale, **controls)
    made = upscale(source, folder / "out.mkv", options=options, video=video, encoding=Encoding("ffv1"), overwrite=True)
    return np.array(
        [cv2.resize(255 * one.values, (WIDTH, HEIGHT), None, 0, 0, cv2.INTER_AREA) for one in read(made.target)]
    )


def kept(result, clean, background):
    """Return the share of an object's contrast that a result shows, once the recurrence has settled."""
    wanted, shown = ((np.array(frames) - background)[SETTLED:] for frames in (clean, result))
    return (wanted * shown).sum() / (wanted * wanted).sum()


@pytest.mark.ci_cases("red-2")
@pytest.mark.parametrize("scale", [2, 4])
@pytest.mark.parametrize("colour", [(220, 30, 30), (200, 40, 200)], ids=["red", "magenta"])
def test_a_ball_of_the_luma_of_the_grass_keeps_its_colour_and_draws_no_ghost(tmp_path, colour, scale):
    grass = flat(80, 110, 60) + 0.15 * (building() - 128)
    clean = [cv2.circle(grass.copy(), (6 + 6 * n, 60 - 3 * n), 3, colour, -1) for n in range(FRAMES)]
    result = restored(tmp_path, noisy(clean), scale)
    # 4:2:0 alone loses some of so small a ball
    source = [255 * frame.values for frame in read(tmp_path / "in.mkv")]
    earlier = [grass, grass, *clean[:-2]]
    assert kept(result, clean, grass) > 0.8 * kept(source, clean, grass)
    assert abs(kept(result, earlier, grass)) < 0.08


@pytest.mark.slow
@pytest.mark.parametrize("slant", [0, 3])
def test_rain_stays(tmp_path, slant):
    draw, sky, clean = np.random.default_rng(1), flat(90, 110, 140), []
    for _ in range(FRAMES):
        streaks = np.zeros((HEIGHT, WIDTH), np.uint8)
        for left, top in draw.integers(0, (WIDTH, HEIGHT), (14, 2)).tolist():
            cv2.line(streaks, (left, top), (left + slant, top + 10), 255, 1, cv2.LINE_AA)
        clean.append(sky + streaks[..., None] * np.float32(14 / 255))
    assert kept(restored(tmp_path, noisy(clean)), clean, sky) > 0.6


@pytest.mark.slow
@pytest.mark.parametrize("scale", [2, 4])
def test_faint_stars_stay_and_the_noise_goes(tmp_path, scale):
    night, points = flat(25, 28, 45), np.zeros((HEIGHT, WIDTH), np.float32)
    points[9::14, 8::13] = 45
    clean = [night + cv2.GaussianBlur(points, (0, 0), 0.8)[..., None]] * FRAMES
    result = restored(tmp_path, noisy(clean), scale)
    assert kept(result, clean, night) > 0.6 and result[SETTLED:].std(0).mean() < 0.3 * 4


@pytest.mark.slow
@pytest.mark.parametrize("step", [(0.6, 0), (-2, 1)])
def test_faint_stars_stay_in_a_pan(tmp_path, step):
    night, (y, x) = flat(25, 28, 45), np.mgrid[:HEIGHT, :WIDTH]
    stars = np.random.default_rng(2).uniform(-15, (WIDTH + 30, HEIGHT), (70, 2))
    shots = [
        sum(np.exp(-((x - a) ** 2 + (y - b) ** 2) / 1.3) for a, b in stars + n * np.array(step)) for n in range(14)
    ]
    clean = [night + 12 * shot[..., None] for shot in shots]
    assert kept(restored(tmp_path, noisy(clean)), clean, night) > 0.6


@pytest.mark.slow
@pytest.mark.parametrize("contrast", [-25, 25], ids=["birds", "snow"])
def test_small_fast_objects_stay(tmp_path, contrast):
    draw, sky = np.random.default_rng(3), flat(120, 140, 170)
    spots = [cv2.dilate(np.float32(draw.random((HEIGHT, WIDTH)) < 0.001), np.ones((2, 2))) for _ in range(FRAMES)]
    clean = [sky + contrast * one[..., None] for one in spots]
    assert kept(restored(tmp_path, noisy(clean)), clean, sky) > 0.6


@pytest.mark.slow
@pytest.mark.parametrize("guard", [None, False])
def test_a_red_clock_does_not_show_its_previous_digit(tmp_path, guard):
    wall = flat(80, 105, 70)
    one, eight = (cv2.putText(wall.astype(np.uint8), text, (20, 45), 0, 0.8, (230, 30, 30), 2) for text in ("21", "28"))
    clean = [one] * SETTLED + [eight] * 2
    result, before = restored(tmp_path, noisy(clean), guard=guard), one.astype(np.float32)
    source = [255 * frame.values for frame in read(tmp_path / "in.mkv")]
    assert kept(result, clean, before) > 0.8 * kept(source, clean, before)


@pytest.mark.slow
@pytest.mark.parametrize("controls", [NOISY, dict.fromkeys(NOISY, 0)], ids=["restoration", "clean"])
@pytest.mark.parametrize("speed", [0, 1])
def test_a_checkerboard_grows_no_stripes_or_colours(tmp_path, controls, speed):
    frames = [flat(128, 128, 128).astype(np.uint8) for _ in range(FRAMES)]
    for n, frame in enumerate(frames):
        frame[:8] = 90, 140, 250
        frame[20:60, 10 + speed * n :][:, :60] = 98 + 60 * (np.indices((40, 60)).sum(0) % 2)[..., None]
    error = (restored(tmp_path, frames, controls=controls) - frames)[:, 24:56, 28:66]
    assert max(np.abs(cv2.blur(one, (2, 2))).mean() for one in error) < 2


@pytest.mark.slow
def test_a_noisy_checkerboard_does_not_turn_into_diagonal_hatching(tmp_path):
    board = flat(90, 90, 90) + 70 * (np.indices((HEIGHT, WIDTH)).sum(0) % 2)[..., None]
    restored(tmp_path, noisy([board] * FRAMES, 2))
    last = 255 * list(read(tmp_path / "out.mkv"))[-1].values[8:-8, 8:-8, 1]
    falling, rising = np.abs(last[1:, 1:] - last[:-1, :-1]), np.abs(last[1:, :-1] - last[:-1, 1:])
    assert np.abs(cv2.blur(falling - rising, (8, 8))).mean() < 1


@pytest.mark.slow
def test_the_guard_does_not_undo_a_stage_of_the_user(tmp_path):
    class Mask(Stage):
        def run(self, frames):
            return (one.with_values(cv2.circle(one.values, (50, 50), 8, (0, 0, 0), -1)) for one in frames)

    source = write_clip(tmp_path / "in.mkv", noisy([flat(128, 128, 128)] * 2), rate=25)
    made = upscale(source, tmp_path / "out.mkv", options=UpscaleOptions(2, **NOISY), stages=[Mask()])
    assert all(frame.image[47:53, 47:53].max() < 8 for frame in read(made.target))


def with_bars(frame):
    frame[:14], frame[-14:] = 0, 0
    return frame


def jpeg(frame):
    return cv2.imdecode(cv2.imencode(".jpg", frame, [cv2.IMWRITE_JPEG_QUALITY, 12])[1], cv2.IMREAD_COLOR)


RAMP = np.linspace(30, 200, WIDTH, dtype=np.float32)[None, :, None] + flat(0, 0, 0)
EMPTY = {
    "grey": lambda: noisy([flat(128, 128, 128)] * FRAMES),
    "strong noise": lambda: noisy([flat(128, 128, 128)] * FRAMES, 10),
    "bars": lambda: [with_bars(frame) for frame in noisy([flat(128, 128, 128)] * FRAMES)],
    "fade": lambda: noisy([flat(1, 1, 1) * (40 + 10 * n) for n in range(FRAMES)]),
    "flash": lambda: noisy([flat(1, 1, 1) * (220 if n == 10 else 90) for n in range(FRAMES)]),
    "noisy shadows": lambda: noisy([RAMP] * FRAMES, 9 - RAMP[..., :1] / 25),
    "heavy blocks": lambda: [jpeg(frame) for frame in noisy([building()] * FRAMES)],
    "one frame": lambda: noisy([flat(128, 128, 128)]),
    "three frames": lambda: noisy([flat(128, 128, 128)] * 3),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", EMPTY)
def test_the_guard_brings_back_no_speckles(tmp_path, name):
    frames = EMPTY[name]()
    change = restored(tmp_path, frames) - restored(tmp_path, frames, guard=False)
    speckles = np.abs(change - np.array([cv2.GaussianBlur(frame, (0, 0), 3) for frame in change]))
    assert (speckles > 3).mean() < 0.001


@pytest.mark.slow
@pytest.mark.parametrize("margins", [(36, 0), (0, 44), (21, 30)], ids=["letterbox", "pillarbox", "window"])
@pytest.mark.parametrize("subtitle", [False, True])
def test_bars_do_not_hide_noise_from_auto(tmp_path, margins, subtitle):
    def found(frames, name):
        return estimate_damage(probe(write_clip(tmp_path / name, frames, rate=25)), model="lite-x2").controls(
            UpscaleOptions(2)
        )

    frames = noisy([building(120, 168)] * 4, 6)
    boxed = [np.pad(frame, [*((side + side % 2, side - side % 2) for side in margins), (0, 0)]) for frame in frames]
    for frame in boxed if subtitle else ():
        cv2.putText(frame, "a subtitle", (50, len(frame) - 8), cv2.FONT_HERSHEY_SIMPLEX, 0.45, (255, 255, 255))
    bare, barred = found(frames, "bare.mkv"), found(boxed, "barred.mkv")
    assert bare["denoise"] >= 0.2 and barred["denoise"] == pytest.approx(bare["denoise"], abs=0.101)
