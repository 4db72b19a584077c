"""Compact and SPAN on the kernel compute what spandrel's networks do."""

import numpy as np
import pytest
import torch

from image_core.device.processor import processor_features
from image_core.kernel.binding import Binding
from image_core.kernel.choice import BUILT, NEEDED, Kernel, find_kernel
from image_core.kernel.feedforward import Feedforward, candidates
from image_core.networks.community.torch_network import TorchNetwork
from osediff_video import load_upscaler
from tests.support.community_models import compact, span, write_model

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(find_kernel() is None, reason="no library was built for this processor"),
]
NETWORKS = {
    "compact x4": compact,
    "compact x1": lambda: compact(scale=1, width=64),
    "compact x3, 24 wide": lambda: compact(scale=3, width=24),
    "span x2": span,
    "span x4, normalized": lambda: span(scale=4, width=48, norm=True),
}


def bindings():
    best = find_kernel()
    kinds = [kind for kind, needed in NEEDED.items() if needed <= processor_features()]
    paths = {kind: BUILT / best.path.name.replace(best.kind, kind) for kind in kinds}
    return [Binding(Kernel(path, kind)) for kind, path in paths.items() if path.exists()]


@pytest.mark.ci_cases("compact x4", "compact x3, 24 wide")
@pytest.mark.parametrize("name", NETWORKS)
def test_every_library_size_and_thread_count_gives_the_image_of_torch(name):
    own = NETWORKS[name]()
    network = TorchNetwork(own.state_dict(), name)
    for height, width in ((1, 1), (5, 70), (47, 13), (61, 58)):
        image = torch.rand(1, 3, height, width, generator=torch.Generator().manual_seed(height))
        expected, fused = own(image).clamp(0, 1)[0].permute(1, 2, 0).numpy() * 2 - 1, set()
        for binding in bindings():
            ours = candidates(binding, network.convs())[-1 if "normalized" in name else 0]
            for threads in (1, 3):  # one writes over its input, several must not
                binding.threads = lambda threads=threads: threads
                found = ours(image[0].permute(1, 2, 0).numpy() * 2 - 1)
                assert np.abs(found - expected).max() < 2e-4 and expected.std() > 0.01
                fused |= set() if binding.kind == "plain" else {found.tobytes()}
        assert len(fused) <= 1


@pytest.mark.parametrize("name", NETWORKS)
def test_they_run_wholly_on_the_kernel_unasked(name, tmp_path):
    upscaler = load_upscaler(str(write_model(tmp_path / "model.pth", NETWORKS[name]())), device="cpu")
    assert isinstance(upscaler.network.run.args[0], Feedforward)


def test_an_overflow_is_not_clamped_away():
    own = compact()
    own.body[-1].bias[0] = 3e38
    with np.errstate(over="ignore"):
        (network,) = candidates(bindings()[0], TorchNetwork(own.state_dict(), "huge").convs())
    assert np.isnan(network(np.zeros((4, 4, 3), np.float32))).any()
