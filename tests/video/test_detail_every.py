"""With --detail-every the model runs on key frames, and its detail moves with the picture."""

import cv2
import numpy as np
import pytest

from image_core.upscalers.one_step import OneStepUpscaler
from osediff_video import UpscaleOptions, VideoOptions, upscale_frames
from tests.guards.test_content import building

CLEAN = {"denoise": 0, "deblur": 0, "dehalo": 0, "deblock": 0}
AT_BOUNDARY = 1
"""The model also computes the frame at which the lookahead of a previous segment would end."""


def pan(count):
    return [building(96, 128)[20:68, 10 + n : 74 + n].astype(np.uint8) for n in range(count)]


@pytest.fixture
def run(monkeypatch):
    """Return what upscales frames, and tells how many of them the model computed."""
    forward, computed = OneStepUpscaler.forward, []
    monkeypatch.setattr(OneStepUpscaler, "forward", lambda *call: computed.extend(call[1].images) or forward(*call))

    def upscaled(frames, every, model="lite"):
        computed.clear()
        video = VideoOptions(detail_every=every, cuts="off", guard=False)
        made = upscale_frames(frames, model=model, options=UpscaleOptions(4, **CLEAN), video=video)
        return np.array(list(made), np.float32), len(computed)

    return upscaled


def test_a_pan_keeps_the_detail_of_the_model_with_fewer_calls(run):
    (usual, _), (carried, computed), (without, _) = run(pan(9), 1), run(pan(9), "auto"), run(pan(9), 1, "lite-x2")
    assert computed == 3 + AT_BOUNDARY
    assert np.abs(carried - usual)[[2, 6]].mean() < 0.5 * np.abs(without - usual)[[2, 6]].mean()


def test_auto_computes_a_frame_that_is_like_no_other(run):
    frames = pan(5)
    frames[2] = 255 - frames[2]
    assert run(frames, "auto")[1] == 3 + AT_BOUNDARY and run(frames, 4)[1] == 2 + AT_BOUNDARY


def test_a_subtitle_neither_arrives_early_nor_sticks(run):
    frames = [np.full((48, 64, 3), 70, np.uint8) for _ in range(9)]
    for frame in frames[3:6]:
        cv2.putText(frame, "Hi!", (8, 34), 0, 1, (255, 255, 255), 2)
    usual, carried = (np.abs(run(frames, every)[0][[1, 2, 6, 7]] - 70).max() for every in (1, 4))
    assert carried <= usual + 2


@pytest.mark.parametrize("count", [1, 2, 3])
def test_a_short_video_keeps_its_frames(run, count):
    made, computed = run(pan(count), 8)
    assert len(made) == count and computed == min(count, 2)


@pytest.mark.parametrize("given", [{"temporal": "off"}, {"realtime": True}, {"detail_every": 2.5}, {"detail_every": 0}])
def test_what_cannot_work_is_refused(given):
    with pytest.raises(ValueError, match="detail_every"):
        VideoOptions(**{"detail_every": 2} | given)
