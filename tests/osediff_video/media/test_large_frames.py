"""Memory that does not grow with the frame: queues bounded by bytes, motion in parts, RAFT at 512 px."""

import time
from contextlib import closing

import cv2
import numpy as np
import pytest
import torch
from torchvision.models.optical_flow import raft_small

from osediff_video.flow.estimate import estimate_image_flow
from osediff_video.flow.raft import MOST_SIDE_PX, Raft, fitting_size
from osediff_video.pipeline.pipeline import Pipeline
from osediff_video.prefetch import QUEUE_BYTES
from osediff_video.stages.motion import Motion
from osediff_video.stages.temporal.blend import Blend
from osediff_video.types import Frame
from tests.support.plain_resize import PlainResize
from tests.support.stages import format_of, through


def textured(height, width, seed=0):
    noise = np.random.default_rng(seed).integers(0, 256, (height // 8 + 8, width // 8 + 8, 3), dtype=np.uint8)
    return cv2.resize(noise, (width + 16, height + 16), interpolation=cv2.INTER_CUBIC)


def test_a_frame_with_its_flow_is_as_large_as_counted():
    image = textured(64, 96)[:64, :96]
    frames = [Frame(image, 0), Frame(np.roll(image, 1, 0), 1)]
    stage = Motion(format_of(frames[0]), [Blend])
    _, frame = through(stage, frames)
    assert frame.flow.nbytes + frame.flow_confidence.nbytes == stage.frame_bytes


@pytest.mark.parametrize(("item_bytes", "most"), [(1000, 2), (QUEUE_BYTES, 2), (QUEUE_BYTES + 1, 0)])
def test_small_frames_are_worked_on_ahead_and_large_ones_one_at_a_time(item_bytes, most):
    """most: items beyond the reader's, in the queue and in the hand of its thread."""
    begun, runner = [], Pipeline(None, None, (), PlainResize())
    with closing(runner.enqueue((begun.append(number) or number for number in range(9)), item_bytes, 1)) as reader:
        assert next(reader) == 0
        deadline = time.monotonic() + 30
        while len(begun) <= most and time.monotonic() < deadline:
            time.sleep(0.01)
        time.sleep(0.05)
        assert len(begun) == 1 + most and list(reader) == list(range(1, 9))


@pytest.mark.parametrize(
    ("size", "expected"),
    [((1080, 1920), (288, 512)), ((512, 100), (512, 100)), ((40, 4000), (5, 512)), ((1, 9999), (1, 512))],
)
def test_raft_sees_512_px_a_side_at_most(size, expected):
    assert fitting_size(*size) == expected


class Shifted(torch.nn.Module):
    """In the place of RAFT: one pixel to the right, of what it is given; or no room."""

    def __init__(self):
        super().__init__()
        self.weight, self.seen, self.error = torch.nn.Parameter(torch.zeros(1)), [], None

    def forward(self, first, _, num_flow_updates):  # noqa: ARG002 - as RAFT is called
        self.seen.append(tuple(first.shape[-2:]))
        if self.error:
            raise self.error
        return [torch.tensor([1.0, 0.0]).view(1, 2, 1, 1).expand(1, 2, *first.shape[-2:])]


def test_a_large_frame_is_made_smaller_and_its_motion_larger_again():
    network = Shifted()
    page = textured(300, 1024)
    result = Raft(network)(page[:300, :1024], page[:300, :1024])
    assert result.shape == (300, 1024, 2) and np.allclose(result, (2, 0)) and max(network.seen[0]) == MOST_SIDE_PX
    small = Raft(network)(page[:128, :136], page[:128, :136])
    assert network.seen[1] == (128, 136) and np.allclose(small, (1, 0))


def test_a_shortage_of_memory_goes_on_with_dis_and_says_so_once():
    network, messages = Shifted(), []
    network.error = RuntimeError("DefaultCPUAllocator: can't allocate memory")
    estimate, page = Raft(network, messages.append), textured(128, 128)
    before, after = page[3:131, 5:133], page[:128, :128]
    for _ in range(2):
        assert np.array_equal(estimate(after, before), estimate_image_flow(after, before))
    assert len(messages) == len(network.seen) == 1 and "DIS" in messages[0]
    network.error = RuntimeError("something else")
    with pytest.raises(RuntimeError, match="something else"):
        Raft(network)(after, before)


def test_the_real_network_takes_what_fits():
    page = textured(640, 200)
    result = Raft(raft_small(weights=None, progress=False).eval())(page[:640, :200], page[:640, :200])
    assert result.shape == (640, 200, 2) and np.isfinite(result).all()
