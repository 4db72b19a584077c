"""The compact network: every backend computes the same, and its bundles are checked."""

import json
import multiprocessing
import sys
import threading
import time
from functools import partial

import numpy as np
import pytest
import torch
from torch.utils.flop_counter import FlopCounterMode

from image_core.bundle import read_bundle, write_config
from image_core.engines.compact_kernel import KernelDoubler
from image_core.engines.vulkan.gpus import find_gpu
from image_core.errors import CheckpointError
from image_core.kernel.binding import Binding
from image_core.kernel.usable import load_binding, load_library
from image_core.models.catalogue import find_model
from image_core.models.mixing import mix_models
from image_core.networks.compact import step
from image_core.networks.compact.doubler import FrameInput, Neighbour
from image_core.networks.compact.export import read_compact
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.on_torch import TorchDoubler
from image_core.networks.compact.shape import CompactShape
from image_core.networks.compact.weights import CompactWeights
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from tests.support.tiny_compact import TINY, TINY_RESTORATION, pan, random_network, write_model, write_restoration_model


def planes(height=28, width=44):
    """Luma, chroma, the previous output and the next luma."""
    draw = partial(torch.rand, generator=torch.Generator().manual_seed(0))
    shapes = (1, height, width), (2, height // 2, width // 2), (1, 2 * height, 2 * width), (1, height, width)
    return [100 + 40 * draw(1, *shape) for shape in shapes]


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    return write_model(tmp_path_factory.mktemp("compact"))


def frame_input(height, width, neighbours=True):
    luma, chroma, previous, following = (plane.squeeze(0).squeeze(0).numpy() for plane in planes(height, width))
    flows = np.random.default_rng(0).normal(0, 2, (2, 2, height // 2, width // 2)).astype(np.float32)
    flows[:, :, 0, 0] = 1e6
    colours = [np.stack([plane, 240 - plane]) for plane in (following[::-1], luma[::2, ::2])]
    beside = map(Neighbour, (previous, following), flows, colours) if neighbours else (None, None)
    return FrameInput(luma, chroma, *beside, temporal_bias=0.4)


@pytest.mark.parametrize("neighbours", [True, False])
@pytest.mark.parametrize("size", [(4, 4), (28, 44)])
@pytest.mark.parametrize(
    "shape", [TINY, TINY_RESTORATION, CompactShape(48, 1, 96, 2), CompactShape(32, 1, 16, 0)], ids=str
)
def test_the_kernel_computes_what_torch_does_on_any_number_of_threads(neighbours, size, shape):
    network, binding, frame = (
        random_network(shape=shape),
        load_binding(Binding, pytest.fail),
        frame_input(*size, neighbours),
    )
    doubler = KernelDoubler(CompactWeights(shape, {k: v.numpy() for k, v in network.state_dict().items()}), binding)
    results = []
    for binding.threads in (lambda: 1, lambda: 3):
        results.append(doubler(frame))
    for expected, one, three in zip(TorchDoubler(network)(frame), *results, strict=True):
        assert np.array_equal(one, three) and np.abs(one - expected).max() < 2e-3


def test_the_kernel_warps_as_torch_does_and_along_the_flow():
    plane, library = planes()[2], load_library(pytest.fail)
    flow = 3 * torch.randn(1, 2, 14, 22, generator=torch.Generator().manual_seed(0))
    assert (library.warp(plane, flow) - step.warp(plane, flow)).abs().max() < 0.01
    assert (library.warp(planes()[0], flow) - step.warp(planes()[0], flow)).abs().max() < 0.01
    right = torch.tensor([1.0, 0.0]).view(1, 2, 1, 1).expand_as(flow)
    assert torch.allclose(library.warp(plane, right)[..., :-4], plane[..., 4:], atol=1e-3)


@pytest.mark.parametrize("name", ["lite-x2", "lite-x2-faithful", "lite-x2-fast"])
def test_the_shipped_networks_keep_their_budget(name):
    network = read_compact(find_model(name))
    with FlopCounterMode(display=False) as counter:
        network(torch.zeros(1, 32, 8, 8))
    assert counter.get_total_flops() / 2 / 16**2 == network.shape.multiply_adds < 52_000


def test_an_untrained_network_is_bicubic():
    luma, chroma, *_ = planes()
    made = step.double(CompactNetwork(CompactShape(16, 1, 16, 1)), luma, chroma)
    assert torch.equal(made[0], step.bicubic(luma)) and torch.equal(made[1], step.bicubic(chroma))


def test_the_gates_can_renew_the_samples_and_keep_the_detail_between_them(monkeypatch):
    def network(features):
        outputs = torch.zeros_like(features)
        outputs[:, 24], outputs[:, 25:28] = -1e9, 1e9
        return outputs

    monkeypatch.setattr(step, "drop_vanished", lambda carried, _: carried)  # the planes are unrelated
    luma, chroma, previous, _ = planes()
    made = step.to_bands(step.double(network, luma, chroma, previous)[0])
    assert torch.allclose(made[:, :4], step.to_bands(step.bicubic(luma))[:, :4], atol=1e-3)
    assert torch.allclose(made[:, 4:], step.to_bands(previous)[:, 4:], atol=1e-3)


@pytest.mark.ci_cases("kernel-size0", "kernel-size1")
@pytest.mark.parametrize("size", [(1, 1), (17, 23)])
@pytest.mark.parametrize("engine", ["kernel", pytest.param("vulkan", marks=pytest.mark.integration)])
def test_engines_give_the_images_of_torch(model, engine, size, monkeypatch):
    if engine == "vulkan" and find_gpu() is None:
        pytest.skip("no Vulkan driver")
    on_gpu = []
    monkeypatch.setattr(
        "image_core.engines.vulkan.fallback.GpuNetwork.count_call", lambda network: on_gpu.append(network)
    )
    said, image = [], pan(1, *size)
    upscaler = load_upscaler(model, engine=engine, report=said.append)
    made = upscaler(image)[0]
    expected = load_upscaler(model, engine="torch")(image)[0]
    assert made.shape == (2 * size[0], 2 * size[1], 3) and np.abs(made.astype(int) - expected).max() <= 1
    assert len(said) == 1, "the backend was not given up"
    assert bool(on_gpu) == (engine == "vulkan"), "only that engine uses the GPU"


@pytest.mark.integration
@pytest.mark.parametrize("dtype", [np.uint8, np.uint16])
@pytest.mark.parametrize(
    "options",
    [
        {"scale": 1, "denoise": 0.4},
        {"scale": 2.6, "strength": 0.6, "color_fix": "wavelet"},
        {"scale": 2, "adaptive": True, "color_fix": "adain"},
        {"scale": 3, "keep_tones": True, "deblur": 0.5},
    ],
    ids=str,
)
def test_numpy_adjusts_images_as_torch_does(tmp_path, options, dtype):
    model, white = write_restoration_model(tmp_path), np.iinfo(dtype).max
    image = ((pan(1, 37, 50)[0] / 100 - 0.8).clip(0, 1) * white).astype(dtype)  # with black and white, which clip
    made, expected = (
        load_upscaler(model, UpscaleOptions(**options), engine=e)([image])[0] for e in ("kernel", "torch")
    )
    assert made.dtype == dtype and np.abs(made.astype(int) - expected).max() <= white / 255


def test_strips_of_an_image_leave_no_seam(model, monkeypatch):
    upscaler, image, shares = load_upscaler(model, engine="kernel"), pan(1, 701, 18), []
    whole = upscaler(image)[0]
    monkeypatch.setattr("image_core.upscalers.compact_images.STRIP_PX", 1)
    upscaler.progress = shares.append
    assert np.abs(upscaler(image)[0].astype(int) - whole).max() <= 1 and len(shares) > 2 and shares[-1] == 1


@pytest.mark.parametrize("engine", ["kernel", "torch"])
def test_tiles_leave_no_seam(model, engine):
    doubler, frame = load_upscaler(model, engine=engine, precision="fp32").doubler, frame_input(96, 160)
    assert np.abs(doubler(frame)[0] - doubler(frame, 128)[0]).max() < 1e-3


def test_tiles_round_otherwise_in_int16_by_far_less_than_a_code_value(model):
    doubler, frame = load_upscaler(model, engine="kernel").doubler, frame_input(96, 160)
    assert np.abs(doubler(frame)[0] - doubler(frame, 128)[0]).max() < 0.1


def test_what_the_network_does_not_have_is_refused(model):
    with pytest.raises(CheckpointError, match="--guidance"):
        load_upscaler(model, UpscaleOptions(guidance=2))
    with pytest.raises(CheckpointError, match="--precision mixed"):
        load_upscaler(model, precision="mixed")


@pytest.mark.parametrize("change", [{"width": 10**9}, {"layers": "2"}, {"layers": 3}, {"more": 1}], ids=str)
def test_a_wrong_shape_is_named(tmp_path, change):
    bundle = find_model(write_model(tmp_path))
    file = bundle.path / "network.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | change))
    write_config(bundle.path, bundle.config)
    with pytest.raises(CheckpointError, match="network"):
        read_compact(read_bundle(bundle.path))


def test_the_two_looks_can_be_mixed(tmp_path):
    first, second = find_model("lite-x2-faithful"), find_model("lite-x2")
    mixed = mix_models(first, second, 0.5, tmp_path / "between")
    a, b, between = (read_compact(bundle)[0].weight for bundle in (first, second, mixed))
    assert torch.allclose(between, (a + b) / 2, atol=1e-3) and not torch.equal(a, b)


@pytest.mark.slow
def test_the_onnx_file_gives_the_same_images(tmp_path):
    runtime = pytest.importorskip("onnxruntime")
    pytest.importorskip("onnxscript")
    from image_core.models.onnx_file import export

    export(find_model("lite-x2"), tmp_path / "x2.onnx")
    (image,) = pan(1, 37, 50)
    given = {"input": image.transpose(2, 0, 1)[None] / np.float32(255)}
    made = runtime.InferenceSession(tmp_path / "x2.onnx").run(None, given)[0][0].transpose(1, 2, 0)
    assert np.abs(255 * made - load_upscaler("lite-x2")([image])[0]).max() < 1


def test_a_failed_part_is_raised_once_the_others_have_stopped_writing():
    binding, failed, done = load_binding(Binding, pytest.fail), threading.Event(), []
    binding.threads, started = lambda: 3, threading.Barrier(3)

    def work(_, first, __):
        started.wait(10)
        if first == 1:
            failed.set()
            raise MemoryError
        if first == 2 and failed.wait(10):
            time.sleep(0.05)
        done.append(first)

    with pytest.raises(MemoryError):
        binding.in_parts(work, 1, 3)
    assert sorted(done) == [0, 2]


@pytest.mark.parametrize("threads", [1, 2, 5, 16])
@pytest.mark.parametrize("count", [0, 1, 7, 45, 1080])
def test_each_row_of_each_image_is_computed_once(threads, count):
    binding, done = load_binding(Binding, pytest.fail), []
    binding.threads = lambda: threads
    binding.in_parts(lambda number, first, last: done.extend([(number, row) for row in range(first, last)]), 2, count)
    assert sorted(done) == [(number, row) for number in range(2) for row in range(count)]


def test_a_slow_thread_leaves_its_share_to_the_others():
    binding, finished, rows = load_binding(Binding, pytest.fail), threading.Event(), []
    binding.threads = lambda: 2

    def work(_, first, last):
        if first == 0:
            assert finished.wait(10)
            rows.append(last)
        if last == 100:
            finished.set()

    binding.in_parts(work, 1, 100)
    assert rows[0] <= 25


@pytest.mark.skipif(sys.platform != "linux", reason="needs fork")
@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")
def test_a_forked_child_has_threads_of_its_own():
    binding = load_binding(Binding, pytest.fail)
    binding.threads = lambda: 2
    binding.check()
    child = multiprocessing.get_context("fork").Process(target=binding.in_parts, args=(max, 1, 2), daemon=True)
    child.start()
    child.join(60)
    assert child.exitcode == 0
