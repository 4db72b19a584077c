"""`auto` follows lasting changes of the light, in the same way in jobs, trims, previews and streams."""

from contextlib import suppress
from fractions import Fraction

import numpy as np
import pytest

from osediff_video import (
    Encoding,
    UpscaleOptions,
    VideoOptions,
    load_upscaler,
    preview_frame,
    probe,
    upscale,
    upscale_frames,
    upscale_image,
)
from osediff_video.color.following import follow_light
from osediff_video.sources.open import open_source
from tests.osediff_video.stages.test_corrections import draw_scene, light
from tests.support.media_files import write_video

RATE = 8
SIZE = 48, 64
AUTO = UpscaleOptions(1, brightness="auto", white_balance="auto")
JOB = {"model": "none", "options": AUTO, "encoding": Encoding("ffv1")}
DAY = draw_scene(0, SIZE)
DARK = light(DAY, -1.5, 1.5)


def hold(image, seconds):
    return [image] * round(seconds * RATE)


def dissolve(first, last, seconds):
    shares = np.linspace(0, 1, round(seconds * RATE))
    return [np.rint((1 - share) * first + share * last).astype(np.uint8) for share in shares]


WALK = hold(DARK, 10) + dissolve(DARK, DAY, 3) + hold(DAY, 11)


def write(folder, images, ticks=None):
    times = [12800 // RATE * tick for tick in ticks or range(len(images))]
    return write_video(folder / "in.mkv", times, images=images, size=SIZE, rate=Fraction(RATE), codec="ffv1")


def read(path):
    return np.array([frame.image for frame in open_source(path, VideoOptions())[0].frames()], float)


def run(folder, images):
    source = write(folder, images)
    return read(source), read(upscale(source, folder / "out.mkv", **JOB).target)


def correct(image):
    """Return the mean that auto gives a single image."""
    return upscale_image(np.uint8(image), model="none", options=AUTO).mean()


def follow(lifts):
    lights = np.array([(lift, 0, 0, 0.1, 0.3) for lift in lifts])
    return np.array([follow_light(lights, at)[0] for at in range(len(lights))])


@pytest.mark.parametrize("period", [2, 5, 9, 16, 22])
def test_a_light_that_swings_does_not_pump(period):
    assert np.ptp(follow(1 + np.sin(np.arange(100) * 2 * np.pi / period))[20:-20]) < 0.25


@pytest.mark.parametrize("other", [0, 2.5])
def test_a_flash_or_a_passing_shadow_changes_nothing(other):
    assert follow([1.5] * 20 + [other] * 8 + [1.5] * 20) == pytest.approx(1.5)


@pytest.mark.slow
def test_a_walk_into_daylight_is_even(tmp_path):
    source, result = run(tmp_path, WALK)
    levels = result.mean((1, 2, 3))
    assert np.abs(result[-8 * RATE :] - source[-8 * RATE :]).mean() < 3
    assert levels == pytest.approx(list(map(correct, source)), abs=5)
    assert np.abs(np.diff(levels)).max() < 3
    assert result.mean((1, 2)) / levels[:, None] == pytest.approx(1, abs=0.06)


@pytest.mark.ci_cases("scene0-1")
@pytest.mark.integration
@pytest.mark.parametrize(("scene", "seconds"), [(DAY, 1), (DAY, 6), (DARK, 4)])
def test_fades_stay_fades(tmp_path, scene, seconds):
    images = dissolve(0, scene, seconds) + hold(scene, 4) + dissolve(scene, 0, seconds) + hold(0 * scene, 1)
    decoded, corrected = run(tmp_path, images)
    source = decoded.mean((1, 2, 3))
    result = corrected.mean((1, 2, 3))
    assert result / result.max() == pytest.approx(source / source.max(), abs=0.05)
    assert result.max() == pytest.approx(correct(decoded[seconds * RATE]), abs=3)


@pytest.mark.slow
@pytest.mark.integration
def test_the_correction_changes_exactly_at_a_cut(tmp_path):
    source, result = run(tmp_path, hold(DARK, 2.1) + hold(draw_scene(1, SIZE), 2))
    gains = result.mean((1, 2, 3)) / source.mean((1, 2, 3))
    assert result[0].mean() == pytest.approx(correct(source[0]), abs=1)
    assert np.ptp(gains[:17]) < 0.01 and gains[17:] == pytest.approx(1, abs=0.03)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("has_stills", [False, True])
def test_a_resumed_job_a_trim_and_a_frame_equal_the_whole_job(tmp_path, has_stills):
    ticks = [tick for tick in range(len(WALK)) if not has_stills or tick % 16 == 0 or tick > 80]
    source = write(tmp_path, [WALK[tick] for tick in ticks], ticks)
    whole = read(upscale(source, tmp_path / "whole.mkv", **JOB).target)
    at = ticks.index(11 * RATE)

    def stop(progress):
        if progress.frames > at + 30:
            raise KeyboardInterrupt

    with suppress(KeyboardInterrupt):
        upscale(source, tmp_path / "resumed.mkv", progress=stop, **JOB)
    assert upscale(source, tmp_path / "resumed.mkv", **JOB).resumed
    assert np.array_equal(read(tmp_path / "resumed.mkv"), whole)

    trim = upscale(source, tmp_path / "trim.mkv", video=VideoOptions(start_s=11, end_s=12), **JOB)
    assert np.abs(read(trim.target) - whole[at : at + RATE]).max() <= 2  # the dither begins anew
    plan = probe(source, tmp_path / "planned.mkv", scale=1)
    assert np.abs(preview_frame(plan, load_upscaler("none", AUTO), 11)[1] - whole[at]).mean() < 1


@pytest.mark.integration
@pytest.mark.parametrize("delay", [None, 0])
def test_a_stream_follows_the_light_smoothly(delay):
    frames = upscale_frames(iter(WALK), model="none", options=AUTO, fps=RATE, max_delay_frames=delay)
    levels = np.array([frame.mean() for frame in frames])
    assert levels[[0, -1]] == pytest.approx([correct(DARK), correct(DAY)], abs=3)
    assert np.abs(np.diff(levels)).max() < 6
