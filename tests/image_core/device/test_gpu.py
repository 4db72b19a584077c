"""On a real card: half precision against float32, the card against the CPU, and the ladder of memory.

Needs CUDA: `pytest -m gpu`. With OSEDIFF_REQUIRE_GPU=1 a machine without it fails instead of skipping.
"""

import os
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import torch

from image_core.device.free_memory import free_bytes
from image_core.device.graphs import MAX_GRAPHS, Graphs
from image_core.engines.compiled import Compilation, CompiledPart
from image_core.models.catalogue import find_model
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.load import load_bundle
from tests.support.media_files import sample_image

pytestmark = pytest.mark.gpu
MODELS = ["tiny", "lite"]


@pytest.fixture(scope="module", autouse=True)
def card():
    if torch.cuda.is_available():
        return torch.device("cuda", 0)
    if os.environ.get("OSEDIFF_REQUIRE_GPU") == "1":
        pytest.fail("OSEDIFF_REQUIRE_GPU=1, but torch finds no CUDA device", pytrace=False)
    pytest.skip("no CUDA device")


def restored(name, tiny_bundle, device, dtype, image, **options):
    bundle = tiny_bundle if name == "tiny" else find_model(name)
    upscaler = load_bundle(bundle, UpscaleOptions(scale=2, **options), device=torch.device(device), dtype=dtype)
    return upscaler([image])[0].astype(int)


@pytest.fixture
def photo():
    return sample_image(3, 96, 128)


@pytest.mark.parametrize("name", MODELS)
def test_the_card_computes_what_the_cpu_does(name, tiny_bundle, photo):
    there = restored(name, tiny_bundle, "cuda", torch.float32, photo)
    here = restored(name, tiny_bundle, "cpu", torch.float32, photo)
    assert np.abs(there - here).max() <= 2 and (there != here).mean() < 0.01


@pytest.mark.parametrize("name", MODELS)
@pytest.mark.parametrize(("dtype", "most"), [(torch.float16, 1.0), (torch.bfloat16, 3.0)])
def test_half_precision_stays_close_to_float32(name, dtype, most, tiny_bundle, photo):
    half = restored(name, tiny_bundle, "cuda", dtype, photo)
    whole = restored(name, tiny_bundle, "cuda", torch.float32, photo)
    assert np.abs(half - whole).mean() < most


@pytest.mark.parametrize("share", [0.5, 0.2, 0.1])
def test_less_memory_takes_smaller_tiles_and_gives_the_same_image(share, tiny_bundle):
    image = sample_image(1, 384, 512)
    expected = restored("lite", tiny_bundle, "cuda", torch.float16, image)
    torch.cuda.empty_cache()
    used = torch.cuda.mem_get_info()[1] - free_bytes(torch.device("cuda"))
    most = (used + 600e6 * share) / torch.cuda.mem_get_info()[1]
    try:
        torch.cuda.set_per_process_memory_fraction(min(1.0, most))
        result = restored("lite", tiny_bundle, "cuda", torch.float16, image)
    finally:
        torch.cuda.set_per_process_memory_fraction(1.0)
    assert np.abs(result - expected).mean() < 0.5


@torch.inference_mode()
def test_a_graph_gives_the_same_bits_for_any_shape():
    layer = torch.nn.Conv2d(8, 8, 3).cuda()
    graphs = Graphs("cuda:0")
    calls = []

    def convolve(image):
        calls.append(1)
        return layer(image)

    sides = [side for side in (16, *range(17, 18 + MAX_GRAPHS), 16) for _ in range(4)]
    images = [torch.randn(1, 8, side, side).cuda() for side in sides]
    results = [graphs.call(convolve, convolve, [image]) for image in images[:4]]
    assert len(calls) == 3  # the first call, then one to warm up, and one to capture
    results += [graphs.call(convolve, convolve, [image]) for image in images[4:]]
    assert all(map(torch.equal, results, map(layer, images)))
    assert len(graphs.graphs[convolve]) == MAX_GRAPHS


@torch.inference_mode()
def test_the_graph_of_a_unet_follows_weights_that_have_moved():
    layer = torch.nn.Conv2d(8, 8, 3).cuda()
    replayed = CompiledPart(layer, layer, Compilation(is_wanted=False), replays=True)
    image = torch.randn(1, 8, 16, 16).cuda()
    for _ in range(2):
        assert all(torch.equal(replayed(image), layer(image)) for _ in range(3))
        layer.weight.data = 2 * layer.weight


def test_threads_share_a_graph_while_others_are_captured():
    graphs = Graphs("cuda:0")

    @torch.inference_mode()
    def is_right(number):
        with torch.cuda.stream(torch.cuda.Stream()):
            values = torch.full((200 + number // 4 % 7, 64), float(number), device="cuda")
            return bool((graphs.call(None, lambda one: one @ one.mT, [values]) == 64 * number**2).all())

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(is_right, range(100)))


@torch.inference_mode()
def test_the_graphs_of_many_scenes_reserve_no_more_than_those_of_a_few():
    values = torch.ones(4096, 4096, device="cuda")
    graphs = Graphs("cuda:0")
    reserved = []
    for scene in range(4 * MAX_GRAPHS):
        for _ in range(2):
            assert graphs.call(None, lambda one, _: ((one + 1) * (one + 2)).sum(), [values, scene]) == 6 * 4096**2
        reserved.append(torch.cuda.memory_reserved())
    assert reserved[-1] <= reserved[2 * MAX_GRAPHS]
