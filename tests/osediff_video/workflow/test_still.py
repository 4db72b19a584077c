"""One image of a moment: the frames around it help, and what the video does not have is refused."""

from fractions import Fraction

import cv2
import numpy as np
import pytest

from image_core.errors import MediaError, OutputError
from image_core.images import resize_bicubic
from osediff_video import read_frame, still
from osediff_video.metrics.image import luma, psnr
from osediff_video.workflow.preview.multi_frame import fuse_burst
from osediff_video.workflow.preview.still import around
from tests.cli.test_cli import run
from tests.support.filmed_pages import HEIGHT, WIDTH, hand_held, printed, small
from tests.support.media_files import write_video

FPS = 12.5


@pytest.fixture(scope="module")
def truths():
    return hand_held(printed("The quick brown fox jumps"), 10)


@pytest.fixture(scope="module")
def video(truths, tmp_path_factory):
    """Ten frames of a page filmed by hand, then four of another scene."""
    other = np.random.default_rng(0).integers(0, 255, (HEIGHT // 32, WIDTH // 32, 3), np.uint8)
    frames = [small(truth) for truth in truths] + [cv2.resize(other, (WIDTH // 4, HEIGHT // 4))] * 4
    return write_video(
        tmp_path_factory.mktemp("still") / "in.mkv", [1024 * n for n in range(14)], images=frames,
        options={"qp": "0", "preset": "ultrafast"},
    )  # fmt: skip


def nearness(image, truth):
    return psnr(luma(image), luma(truth))


def test_the_frames_around_a_moment_help(truths):
    lows = [small(truth) for truth in truths]
    result, used = fuse_burst(lows, 5, HEIGHT, WIDTH)
    plain = resize_bicubic(lows[5], HEIGHT, WIDTH)
    assert used == 10 and nearness(result, truths[5]) > nearness(plain, truths[5]) + 1.8


def test_another_scene_and_equal_frames_do_not_count(truths):
    lows = [small(truth) for truth in truths[:2]]
    other = np.random.default_rng(0).integers(0, 255, lows[0].shape, np.uint8)
    alone, _ = fuse_burst(lows[:1], 0, HEIGHT, WIDTH)
    result, used = fuse_burst([lows[0], other, lows[0]], 0, HEIGHT, WIDTH)
    assert used == 1 and np.array_equal(result, alone)


@pytest.mark.parametrize("size", [(1, 1), (1, 17), (2, 3), (17, 17)])
def test_the_smallest_frames_are_as_they_are(size):
    frames = np.random.default_rng(0).integers(0, 255, (3, *size, 3), np.uint8)
    result, used = fuse_burst(list(frames), 1, 4 * size[0], 4 * size[1])
    assert used == 1 and result.shape == (4 * size[0], 4 * size[1], 3)


def test_a_still_of_a_part_beside_a_cut(video, truths, tmp_path):
    done = still(video, tmp_path / "out.png", at_s=9 / FPS, crop="40x30+12+8")
    image = read_frame(done.target)
    assert (done.width, done.height, done.frames) == (160, 120, 8) and image.shape == (120, 160, 3)
    assert abs(done.time_s - 9 / FPS) < 0.01
    truth, plain = (each[32:152, 48:208] for each in (truths[9], resize_bicubic(small(truths[9]), HEIGHT, WIDTH)))
    assert nearness(image, truth) > nearness(plain, truth) + 1.3


def test_the_moment_is_the_frame_that_is_shown_then(video, tmp_path):
    shown = [around(video, Fraction(number, 25) * 2)[2] for number in range(14)]
    assert shown == [number * 0.08 for number in range(14)]
    slides = write_video(tmp_path / "in.mkv", [12800 * 40 * n for n in range(3)], last_duration=12800 * 40)
    assert [around(slides, Fraction(at_s))[2] for at_s in (0, 39, 40, 79, 100)] == [0, 0, 40, 40, 80]
    raw = write_video(tmp_path / "in.h264", [512 * n for n in range(5)])
    assert around(raw, Fraction(3, 25))[2] == 0.12
    with pytest.raises(MediaError, match=r"0\.200 s.*9 s"):
        around(raw, Fraction(9))


@pytest.mark.parametrize(
    ("wrong", "error", "words"),
    [
        ({"at_s": 7}, MediaError, "ends at 1"),
        ({"at_s": -1}, ValueError, "at_s must be from 0"),
        ({"crop": "40x30+40+8"}, MediaError, "is 64x48; the crop 40x30.40.8 reaches beyond it"),
        ({"crop": "half"}, ValueError, "crop must be like"),
        ({"crop": "4x4+0+0"}, ValueError, "at least 8 pixels"),
        ({"scale": 9}, ValueError, "scale must be from 1 to 8"),
    ],
    ids=str,
)
def test_what_the_video_does_not_have_is_refused(video, tmp_path, wrong, error, words):
    with pytest.raises(error, match=words):
        still(video, tmp_path / "out.png", **{"at_s": 0.2} | wrong)
    assert not list(tmp_path.iterdir())


def test_the_command_says_how_many_frames_helped(video, tmp_path):
    target = tmp_path / "sign.png"
    output = run("still", video, "--at", "0:00.9", "-o", target, "--scale", "2")
    assert "made of 1 frame" in output
    with pytest.raises(OutputError):
        still(video, target, at_s=0.9)
