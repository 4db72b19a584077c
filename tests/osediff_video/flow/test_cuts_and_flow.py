"""Cuts, optical flow and repeated frames."""

from dataclasses import replace
from fractions import Fraction

import cv2
import numpy as np
import pytest

from image_core.errors import MediaError
from osediff_video.flow import estimate as flow_module
from osediff_video.flow.matching import match_images
from osediff_video.flow.warp import resize_flow, warp
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.shots.cuts import SETTLED, mark_cuts, mark_listed_cuts, read_cut_list
from osediff_video.stages.motion import Motion
from osediff_video.types import Frame
from tests.support.jobs import upscale_video
from tests.support.media_files import copy, info, read, write_video
from tests.support.pans import frames, lossless_video, pan, scene, view
from tests.support.plain_resize import PlainResize
from tests.support.stages import format_of, with_motion


@pytest.mark.parametrize("shift", [(0, 0), (3, 0), (-2.4, 1.7), (0.5, -0.5), (6, 5)])
def test_known_shifts_are_found(shift):
    texture = scene(1)
    actual = match_images(view(texture, *shift), view(texture, 0, 0))
    error = np.hypot(actual.flow[..., 0] - shift[0], actual.flow[..., 1] - shift[1])[16:-16, 16:-16]
    assert error.mean() < 0.15
    assert actual.confidence[16:-16, 16:-16].mean() > 0.85


def test_a_known_rotation_is_found():
    texture = scene(2)
    large = np.rint(texture * 255).astype(np.uint8)
    turn = cv2.getRotationMatrix2D((64 + 16, 48 + 16), 2, 1)
    turned = cv2.warpAffine(large, turn, large.shape[1::-1], flags=cv2.INTER_CUBIC)
    actual = match_images(turned[16:112, 16:144], large[16:112, 16:144])
    y, x = np.mgrid[0:96, 0:128].astype(np.float32)
    inverse = cv2.invertAffineTransform(turn)
    expected_x = inverse[0, 0] * (x + 16) + inverse[0, 1] * (y + 16) + inverse[0, 2] - 16 - x
    expected_y = inverse[1, 0] * (x + 16) + inverse[1, 1] * (y + 16) + inverse[1, 2] - 16 - y
    error = np.hypot(actual.flow[..., 0] - expected_x, actual.flow[..., 1] - expected_y)[16:-16, 16:-16]
    assert error.mean() < 0.2


def test_warping_by_whole_pixels_is_exact_and_stays_inside():
    image = np.random.default_rng(0).random((20, 30, 3)).astype(np.float32)
    flow = np.zeros((20, 30, 2), np.float32)
    flow[..., 0], flow[..., 1] = 4, -3
    moved = warp(image, flow)
    assert np.array_equal(moved[3:, :-4], image[:-3, 4:])
    assert np.array_equal(warp(image, flow * 0), image)


def test_what_the_other_frame_does_not_show_is_not_trusted():
    texture = scene(3)
    before, now = view(texture, 0, 0), view(texture, 8, 0)  # the right edge is new
    actual = match_images(now, before)
    assert actual.confidence[:, -6:].mean() < 0.2 < 0.8 < actual.confidence[16:-16, 16:-24].mean()
    unrelated = match_images(now, view(scene(4), 0, 0))
    assert unrelated.confidence.mean() < 0.15


@pytest.mark.parametrize("size", [(1, 1), (3, 40), (8, 8), (9, 15), (17, 16)])
def test_tiny_frames_have_some_sane_motion(size):
    image = np.random.default_rng(0).integers(0, 256, (*size, 3), dtype=np.uint8)
    actual = match_images(image, image)
    assert actual.flow.shape == (*size, 2) and actual.confidence.shape == size
    assert np.isfinite(actual.flow).all() and actual.confidence.min() > 0.9


def test_enlarged_motion_is_in_the_larger_pixels():
    texture = scene(1)
    actual = match_images(view(texture, 3, 0), view(texture, 0, 0))
    large = resize_flow(actual.flow, 384, 512)
    assert large.shape == (384, 512, 2) and abs(np.median(large[..., 0]) - 12) < 0.5


def test_cuts_do_not_depend_on_where_reading_began():
    images = pan(7, 20)[0] + pan(8, 20)[0] + pan(9, 20)[0]
    whole = [frame.cut for frame in mark_cuts(frames(images))]
    for begin in (3, 15, 19, 20, 33):
        part = [frame.cut for frame in mark_cuts(frames(images[begin:]))]
        assert part[SETTLED:] == whole[begin + SETTLED :]


def test_a_list_of_cuts(tmp_path):
    (tmp_path / "cuts.txt").write_text("# two\n0.2\n0:00:00.4\n")
    times = read_cut_list(tmp_path / "cuts.txt")
    marked = mark_listed_cuts(frames([np.zeros((4, 4, 3), np.uint8)] * 15), times, info(time_base=Fraction(1, 25)))
    assert [frame.pts for frame in marked if frame.cut] == [0, 5, 10]
    (tmp_path / "cuts.txt").write_text("soon")
    for path in (tmp_path / "cuts.txt", tmp_path / "none.txt"):
        with pytest.raises(MediaError, match=path.name):
            read_cut_list(path)


class Counting(PlainResize):
    has_user_code = True  # the job then runs this object and no copy

    def __init__(self, scale=1.0):
        super().__init__(scale)
        self.seen = 0

    def forward(self, batch):
        self.seen += len(batch.requests)
        return super().forward(batch)


@pytest.mark.slow
@pytest.mark.integration
def test_repeated_frames_cost_no_model_run_and_come_out_equal(tmp_path):
    moving = pan(5, 5, noise=4)[1]
    images = [image for image in moving for _ in range(4)]
    source = lossless_video(tmp_path / "in.mkv", images)
    for temporal in ("pixel", "off"):
        counting = Counting()
        upscale_video(source, tmp_path / f"{temporal}.mkv", counting, Encoding("ffv1"), VideoOptions(temporal=temporal))
        result = read(tmp_path / f"{temporal}.mkv")
        assert counting.seen == 5
        assert all(np.array_equal(result[n].image, result[n - n % 4].image) for n in range(20))


@pytest.mark.slow
@pytest.mark.integration
def test_off_is_what_images_alone_would_give(tmp_path):
    images = pan(5, 6, noise=4)[1]
    source = lossless_video(tmp_path / "in.mkv", images)
    copy(source, tmp_path / "out.mkv", Encoding("ffv1"), scale=2)
    alone = [PlainResize(2)([image])[0] for image in images]
    assert all(
        np.array_equal(frame.image, image) for frame, image in zip(read(tmp_path / "out.mkv"), alone, strict=True)
    )


@pytest.mark.integration
def test_a_video_of_one_frame(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0])
    assert copy(source, tmp_path / "out.mp4", temporal="pixel").frames == 1


def test_a_list_of_cuts_that_is_none_fails_before_work(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 512])
    with pytest.raises(MediaError, match=r"none\.txt"):
        copy(source, tmp_path / "out.mp4", temporal="pixel", cuts=str(tmp_path / "none.txt"))
    assert [path.name for path in tmp_path.iterdir()] == ["in.mp4"]


def test_pairs_looked_at_at_once_give_the_same_motion_in_the_same_order(monkeypatch):
    images = frames(pan(5, 9, noise=4)[0])
    images[4] = replace(images[4], cut=True)
    alone = with_motion(images)
    monkeypatch.setattr("osediff_video.stages.motion.default_threads", lambda: 8)
    for one, other in zip(alone, with_motion(images), strict=True):
        assert (one.flow is None) == (other.flow is None) == (other.index in (0, 4))
        assert np.array_equal(one.flow, other.flow) and np.array_equal(one.flow_confidence, other.flow_confidence)


def test_what_stops_the_frames_is_raised_after_the_pairs_before_it(monkeypatch):
    def broken():
        yield from frames(pan(6, 4)[0])
        raise MediaError("the end")

    monkeypatch.setattr("osediff_video.stages.motion.default_threads", lambda: 8)
    related = Motion(format_of(Frame(pan(6, 1)[0][0])), ()).run(broken())
    assert [next(related).pts for _ in range(4)] == [0, 1, 2, 3]
    with pytest.raises(MediaError, match="the end"):
        next(related)


def test_as_many_pairs_are_looked_at_at_once_as_cores_and_memory_bear(monkeypatch):
    for cores, small, large in ((1, 1, 1), (4, 1, 1), (16, 4, 1), (128, 8, 1)):
        monkeypatch.setattr(flow_module, "default_threads", lambda cores=cores: cores)
        assert flow_module.count_flow_threads(180, 320) == small
        assert flow_module.count_flow_threads(2160, 3840) == large
