"""Slats, scanlines and dither in progressive video are no combs; real interlacing beside them is still found."""

from fractions import Fraction

import av
import cv2
import numpy as np
import pytest

from osediff_video.media.deinterlace import Deinterlacer
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.sources.detected import Detected
from osediff_video.sources.open import open_source
from osediff_video.workflow.cluster.assemble import assemble_job
from tests.osediff_video.media.test_fields import images_of
from tests.support.media_files import copy, write_video
from tests.support.plain_resize import PlainResize
from tests.support.released_jobs import rewrite_job
from tests.support.split_jobs import make_range, plan_job
from tests.support.woven import HEIGHT, WIDTH, as_video, moments

pytestmark = pytest.mark.integration

COUNT = 24
BAYER = np.array([[0, 8, 2, 10], [12, 4, 14, 6], [3, 11, 1, 9], [15, 7, 13, 5]])
ROWS, COLUMNS = np.mgrid[:200, :300]
DITHERS = {
    "checkerboard": (ROWS + COLUMNS) % 2,
    "dots": ROWS % 2 * (COLUMNS % 2),
    "ordered": BAYER[ROWS % 4, COLUMNS % 4] < COLUMNS // 12 % 16,
    "lines": ROWS % 2,
}
MOTIONS = {
    "sway": lambda n: (1.5 * np.sin(n / 5), 1.5 * np.sin(n / 3.3)),
    "tilt": lambda n: (0, 0.35 * n - 4),
    "pan": lambda n: (n - 12, 0.1 * n),
    "shake": lambda n: np.random.default_rng(n).normal(0, 0.7, 2),
}


def slats(motion, period=2.3, contrast=25, size=(50, 80), slope=0.0):
    """Return a camera's view of a wall with a louvre in it; the period is in rows."""
    wall, images = moments(1)[0][..., 0], []
    for number in range(COUNT):
        right, down = MOTIONS[motion](number)
        y, x = (grid.astype(np.float32) for grid in np.mgrid[:HEIGHT, :WIDTH] + np.reshape([down, right], (2, 1, 1)))
        seen = cv2.remap(wall, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT).astype(float)
        inside = np.clip(size[0] / 2 - abs(y - 50), 0, 1) * np.clip(size[1] / 2 - abs(x - 60), 0, 1)
        louvre = 100 + contrast * np.cos(2 * np.pi * (y + slope * x) / period)
        images.append(np.dstack([seen * 0.3 + 70 + inside * (louvre - seen * 0.3 - 70)] * 3).astype(np.uint8))
    return images


def game(dither, right, down=0):
    """Return a scrolling level with a dithered area, and a ground of tiles."""
    level = np.full(ROWS.shape, 150, np.uint8)
    level[30:70, 41:130] = np.where(DITHERS[dither], 40, 200)[30:70, 41:130]
    level[80:] = np.tile(np.random.default_rng(0).choice([20, 120, 220], (8, 8)), (15, 38))[:, :300]
    return [np.dstack([level[n * down :, n * right :][:HEIGHT, :WIDTH]] * 3) for n in range(COUNT)]


def write(path, images, fps=25, codec="libx264"):
    options = {"crf": "18", "preset": "veryfast"} if codec == "libx264" else {"b": "5M"} if codec == "mpeg4" else {}
    how = {"time_base": Fraction(1, fps), "rate": Fraction(fps), "last_duration": 1, "size": (HEIGHT, WIDTH)}
    return write_video(path, list(range(len(images))), images=images, codec=codec, options=options, **how)


def is_untouched(path, **options):
    return np.array_equal(images_of(path, **options)[0], images_of(path, deinterlace="off")[0])


PROGRESSIVE = {
    "swaying slats": lambda: slats("sway"),
    "faint slats": lambda: slats("sway", 2.5, 10),
    "slats in a tilt": lambda: slats("tilt", 2.15, slope=0.05),
    "slats in a pan": lambda: slats("pan", 2.5, 50, slope=0.05),
    "a small louvre": lambda: slats("shake", 2.3, 50, (24, 40)),
    "slanted slats": lambda: slats("shake", 2, size=(80, 120), slope=0.05),
    "blinds all over": lambda: slats("tilt", 2.5, size=(400, 400)),
    "checkerboard": lambda: game("checkerboard", 3),
    "checkerboard, diagonally": lambda: game("checkerboard", 1, 1),
    "dots": lambda: game("dots", 2, 1),
    "ordered dither": lambda: game("ordered", 3),
    "lines": lambda: game("lines", 1),
}


@pytest.mark.ci_cases("a small louvre-30-mpeg4", "slanted slats-25-libx264")
@pytest.mark.parametrize(("fps", "codec"), [(25, "libx264"), (60, "ffv1"), (30, "mpeg4")])
@pytest.mark.parametrize("name", PROGRESSIVE)
def test_fine_patterns_are_left_alone(tmp_path, name, fps, codec):
    assert is_untouched(write(tmp_path / "in.mkv", PROGRESSIVE[name](), fps, codec))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["progressive_louvres.mp4", "dithered_game.mp4"])
def test_the_reported_videos_are_left_alone(shared, name):
    assert is_untouched(shared / "cases" / "content" / name)


@pytest.mark.slow
@pytest.mark.parametrize("first", ["tff", "bff"])
def test_interlacing_beside_a_pattern_overrules_the_flag(tmp_path, first):
    frames = as_video(moments(2 * COUNT), first)
    for frame, other in zip(frames, slats("sway"), strict=True):
        frame[:, :32] = other[:, 30:62]
    images, _, notes = images_of(write(tmp_path / "in.mkv", frames))
    assert len(images) == 2 * COUNT and ("top" if first == "tff" else "bottom") in notes[0]


@pytest.mark.slow
def test_combs_in_a_capture_that_repeats_each_frame_are_removed(tmp_path):
    frames = [frame for frame in as_video(moments(COUNT)) for _ in range(2)]
    assert not is_untouched(write(tmp_path / "in.mkv", frames, 60))


def plan_as_released(source, target, detected, **options):
    """Plan a job as 0.5.0 did, whose detection may have decided otherwise than today's."""
    order = Order(source, target, 1, Encoding("ffv1"), VideoOptions(temporal="off", **options), detected=detected)
    rewrite_job(plan_job(order, PlainResize(1)).target, "0.5.0")


DECISIONS = {
    "progressive": None,
    "double rate": Deinterlacer("fields", adapts=True),
    "inverse telecine": Deinterlacer("film", repeats=True),
    "field matching": Deinterlacer("film"),
}


@pytest.mark.ci_cases("progressive-False", "double rate-False", "inverse telecine-False", "field matching-True")
@pytest.mark.parametrize("is_split", [False, True])
@pytest.mark.parametrize("decision", DECISIONS)
def test_a_job_of_a_release_goes_on_with_the_frame_times_that_it_began_with(tmp_path, decision, is_split):
    source, target = write(tmp_path / "in.mkv", slats("sway"), 30), tmp_path / "out.mkv"
    detected = Detected(DECISIONS[decision], None)
    begun = open_source(source, VideoOptions(), detected=detected)[0]
    times = [float(frame.pts * begun.info.time_base) for frame in begun.frames()]
    plan_as_released(source, target, detected)
    if is_split:
        order = Order(source, target, 1, Encoding("ffv1"), VideoOptions(temporal="off"))
        make_range(order, PlainResize(1), range(1))
        assemble_job(target)
    else:
        copy(source, target, Encoding("ffv1"))
    with av.open(str(target)) as container:
        assert [frame.time for frame in container.decode(video=0)] == pytest.approx(times, abs=1e-3)
    assert copy(source, target, Encoding("ffv1")).already_finished
