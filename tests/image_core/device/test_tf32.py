"""On a GPU, float32 is float32 while our models compute, and the caller's TF32 settings stay as they were."""

from types import SimpleNamespace

import pytest
import torch

from image_core.device.memory import Planner, Workload
from image_core.device.scheduler import Scheduler
from image_core.device.workers import Workers
from image_core.engines.torch import TorchEngine
from image_core.options.upscale import UpscaleOptions

SIZE = (8, 8)


def read_precisions(_=None):
    return torch.backends.cudnn.conv.fp32_precision, torch.backends.cuda.matmul.fp32_precision


def create_scheduler(device):
    planner = Planner(device, 1)
    planner.most_bytes = planner._room_bytes = 1 << 20
    planner.fix(SIZE, Workload(1, None))
    return Scheduler(planner, Workers(planner.device_type), UpscaleOptions(), print, tuple)


@pytest.fixture
def host_with_tf32():
    state = torch.backends._get_fp32_precision_state()
    torch.set_float32_matmul_precision("high")
    yield
    torch.backends._set_fp32_precision_state(state)


@pytest.mark.usefixtures("host_with_tf32")
def test_tf32_is_off_only_within_a_call_or_a_job():
    before = torch.backends._get_fp32_precision_state()
    TorchEngine(SimpleNamespace(device="cuda:0"), None)
    assert read_precisions() == ("tf32", "tf32")

    scheduler = create_scheduler("cuda:0")
    assert scheduler.run(read_precisions, SIZE) == ("ieee", "ieee")
    with pytest.raises(KeyboardInterrupt), scheduler.running(*SIZE):
        scheduler.run(read_precisions, SIZE)
        assert read_precisions() == ("ieee", "ieee")  # the end of a call is not that of the job
        assert not torch.backends.cudnn.allow_tf32 and not torch.backends.cuda.matmul.allow_tf32  # these must not raise
        assert torch.get_float32_matmul_precision() == "highest"
        raise KeyboardInterrupt

    assert torch.backends._get_fp32_precision_state() == before
    assert torch.get_float32_matmul_precision() == "high" and torch.backends.cudnn.allow_tf32


@pytest.mark.usefixtures("host_with_tf32")
def test_a_cpu_leaves_the_switches_alone():
    assert create_scheduler("cpu").run(read_precisions, SIZE) == ("tf32", "tf32")
