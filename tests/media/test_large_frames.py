"""Memory that does not grow with the frame: queues bounded by bytes, motion in parts, RAFT at 512 px."""

import time
from contextlib import closing

import cv2
import numpy as np
import pytest
import torch
from torchvision.models.optical_flow import raft_small

from osediff_video.pipeline import MOST_QUEUED, Pipeline
from osediff_video.plain_resize import PlainResize
from osediff_video.prefetch import QUEUE_BYTES
from osediff_video.stages.flow import OpticalFlow
from osediff_video.temporal import flow, raft
from osediff_video.temporal.flow import dis_flow, motion, motion_of_part
from osediff_video.temporal.raft import MOST_SIDE_PX, Raft, fitting_size
from osediff_video.types import Frame
from tests.support.stages import format_of, through


def textured(height, width, seed=0):
    noise = np.random.default_rng(seed).integers(0, 256, (height // 8 + 8, width // 8 + 8, 3), dtype=np.uint8)
    return cv2.resize(noise, (width + 16, height + 16), interpolation=cv2.INTER_CUBIC)


def test_a_frame_with_its_flow_is_as_large_as_counted():
    image = textured(64, 96)[:64, :96]
    frames = [Frame(image, 0), Frame(np.roll(image, 1, 0), 1)]
    stage = OpticalFlow(format_of(frames[0]), dis_flow)
    _, frame = through(stage, frames)
    assert frame.flow.nbytes + frame.flow_confidence.nbytes == stage.frame_bytes


@pytest.mark.parametrize(("item_bytes", "most"), [(1000, MOST_QUEUED + 1), (QUEUE_BYTES, 2), (QUEUE_BYTES + 1, 0)])
def test_small_frames_are_worked_on_ahead_and_large_ones_one_at_a_time(item_bytes, most):
    """most: items beyond the reader's, in the queue and in the hand of its thread."""
    begun, runner = [], Pipeline(None, None, (), PlainResize())
    with closing(runner.queued((begun.append(number) or number for number in range(9)), item_bytes)) as reader:
        assert next(reader) == 0
        deadline = time.monotonic() + 30
        while len(begun) <= most and time.monotonic() < deadline:
            time.sleep(0.01)
        time.sleep(0.05)
        assert len(begun) == 1 + most and list(reader) == list(range(1, 9))


def test_a_rough_check_trusts_what_moved_and_not_what_is_new():
    page = textured(200, 400)
    before, after = page[3:123, 5:165], page[:120, :160].copy()
    after[40:80, 60:100] = page[150:190, 300:340]
    fine, rough = (motion(before, after, rough=rough) for rough in (False, True))
    assert np.array_equal(rough.flow, fine.flow) and not np.array_equal(rough.confidence, fine.confidence)
    assert rough.confidence[10:110, 10:40].mean() > 0.9 and rough.confidence[45:75, 65:95].mean() < 0.1
    motion(before[:20, :30], after[:20, :30], rough=True)  # OpenCV would keep what it chooses for so small a one
    assert np.array_equal(motion(before, after, rough=True).confidence, rough.confidence)


def test_motion_in_parts_is_the_motion_of_the_whole(monkeypatch):
    """Moved by (3, 5) px: both know it everywhere but at the edge, in parts with leftovers of every size."""
    page = textured(700, 1000)
    before, after = page[3:703, 5:1005], page[:700, :1000]
    whole = motion_of_part(before, after, dis_flow)
    monkeypatch.setattr(flow, "MOST_PX", 100_000)
    monkeypatch.setattr(flow, "PART_PX", 256)
    monkeypatch.setattr(flow, "MARGIN_PX", 64)
    parts = motion(before, after)
    assert parts.flow.shape == whole.flow.shape and parts.confidence.dtype == np.float32
    inner = slice(16, -16), slice(16, -16)
    for result in (whole, parts):
        assert np.abs(result.flow[inner] - (-5, -3)).mean() < 0.1 and result.confidence[inner].mean() > 0.9


def test_up_to_4k_is_looked_at_as_a_whole():
    assert 2160 * 4096 <= flow.MOST_PX < 4320 * 7680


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
        assert np.array_equal(estimate(after, before), dis_flow(after, before))
    assert len(messages) == len(network.seen) == 1 and "DIS" in messages[0]
    network.error = RuntimeError("something else")
    with pytest.raises(RuntimeError, match="something else"):
        Raft(network)(after, before)


def test_the_real_network_takes_what_fits():
    page = textured(640, 200)
    result = raft.Raft(raft_small(weights=None, progress=False).eval())(page[:640, :200], page[:640, :200])
    assert result.shape == (640, 200, 2) and np.isfinite(result).all()
