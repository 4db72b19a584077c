"""AdcSR and PiSA-SR at inference, on tiny random weights. tests/oracle compares them with their makers' outputs."""

import numpy as np
import pytest
import torch
from PIL import Image
from torch import nn
from torch.nn import functional as F

from image_core import OSEDiffPipeline
from image_core.arrays.color import ColorStats
from image_core.device import memory
from image_core.errors import CheckpointError
from image_core.kernel.layers import Convolution
from image_core.lora import merge_lora
from image_core.models.importers.adcsr import AdcSR, AdcSRConfig, TF32Convolution, load_adcsr
from image_core.models.load_generator import load_generator, read_lora
from image_core.options.upscale import UpscaleOptions
from image_core.prompts.embedding import Prompts
from image_core.step import Conditioning
from image_core.upscalers.adcsr import BYTES_PER_PIXEL, AdcSRPlanner
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import Request
from image_core.upscalers.load import load_bundle
from osediff_video import chosen_model, restore
from tests.support.media_files import sample_image, write_video
from tests.support.real_vae import SumsInFloat32
from tests.support.tiny_lite import sample_images
from tests.support.tiny_successors import write_adcsr, write_pisa_sr

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def bundles(tmp_path_factory, tiny_bundle):
    folder = tmp_path_factory.mktemp("successors")
    return {"adcsr": write_adcsr(folder / "adcsr"), "pisa-sr": write_pisa_sr(folder / "pisa-sr", tiny_bundle.path)}


@pytest.fixture(scope="module")
def models(bundles):
    return {name: load_upscaler(str(bundle.path), device="cpu") for name, bundle in bundles.items()}


both = pytest.mark.parametrize("name", ["adcsr", "pisa-sr"])


def measure_difference(first, second):
    return np.abs(np.asarray(first, int) - second).max()


@both
def test_odd_sizes_and_flat_frames_are_right(models, name):
    assert models[name](sample_images(1, 9, 17, np.uint16), (25, 31))[0].shape == (25, 31, 3)
    for size in ((1, 1), (9, 17)):
        [flat] = models[name]([np.full((*size, 3), (0, 90, 200), np.uint8)])
        assert np.abs(flat.astype(int) - (0, 90, 200)).mean() < (1e-9 if name == "adcsr" else 1)


@both
def test_a_prompt_is_refused_with_the_way_out(models, name):
    with pytest.raises(CheckpointError, match=r"leave .* out"):
        models[name].with_options(UpscaleOptions(prompt="a cat"))


@both
def test_a_saved_pipeline_gives_the_same_result(bundles, name, tmp_path):
    images = sample_images(1, 9, 17)
    pipe = OSEDiffPipeline.from_pretrained(bundles[name].path)
    with torch.no_grad():
        next(pipe.unet.parameters()).mul_(1.5)
    pipe.save_pretrained(tmp_path / "saved")
    saved = OSEDiffPipeline.from_pretrained(tmp_path / "saved")
    assert measure_difference(saved(images, strength=0.6).images, pipe(images, strength=0.6).images) <= 1


@pytest.mark.slow
@both
def test_the_pipeline_gives_the_result_of_the_kernel(bundles, models, name):
    images = sample_images(1, 9, 17)
    pipe = OSEDiffPipeline.from_pretrained(bundles[name].path)
    expected = models[name].with_options(UpscaleOptions(strength=0.6))(images)
    assert measure_difference(pipe(images, strength=0.6).images, expected) <= 1
    with SumsInFloat32():
        half = pipe.to(torch.float16)(images, strength=0.6).images
    assert np.square(np.asarray(half, float) - expected).mean() < 1  # one code value RMS


@both
@pytest.mark.slow
def test_restore_passes_no_option_that_the_model_lacks(bundles, name, tmp_path):
    (tmp_path / "in").mkdir()
    Image.fromarray(sample_image(0, 16, 16)).save(tmp_path / "in" / "photo.png")
    write_video(tmp_path / "in" / "video.mp4", [0, 512], size=(16, 16))
    result = restore(tmp_path / "in", model=str(bundles[name].path), settings={"scale": 2}, device="cpu")
    assert [item.state for item in result.items] == ["done", "done"], result.items


@pytest.mark.slow
def test_only_pisa_sr_takes_fidelity(bundles):
    options = UpscaleOptions(fidelity=0.5)
    for name in ("auto", "lite-x2", "none", str(bundles["adcsr"].path)):
        assert "fidelity" in chosen_model(None, model=name).lacks
        with pytest.raises(CheckpointError, match="--fidelity"):
            load_upscaler(name, options)
    assert "fidelity" not in chosen_model(None, model=str(bundles["pisa-sr"].path)).lacks
    chain = load_upscaler(str(bundles["pisa-sr"].path), UpscaleOptions(prefilter="lite-x2"))
    assert chain.with_options(UpscaleOptions(prefilter="lite-x2", fidelity=0.5)).model.options.fidelity == 0.5


@pytest.mark.slow
def test_only_pisa_sr_takes_a_strength_above_one(bundles, models):
    images = sample_images(1, 9, 17)
    for prefilter in (None, "lite-x2"):
        options = UpscaleOptions(strength=1.5, prefilter=prefilter)
        for name in ("auto", str(bundles["adcsr"].path)):
            with pytest.raises(CheckpointError, match="--strength"):
                load_upscaler(name, options)
        strong = load_upscaler(str(bundles["pisa-sr"].path), options)
        usual = strong.with_options(UpscaleOptions(prefilter=prefilter))
        assert measure_difference(strong(images), usual(images)) > 0
    with pytest.raises(CheckpointError, match="--strength"):
        models["adcsr"].with_options(UpscaleOptions(strength=1.5))
    assert [chosen_model(None, model=str(bundles[name].path)).max_strength for name in ("adcsr", "pisa-sr")] == [1, 2]


@pytest.mark.slow
def test_the_dials_weigh_two_predictions_and_the_default_needs_one(bundles):
    bundle = bundles["pisa-sr"]
    generator, restorer = (load_generator(bundle) for _ in range(2))
    merge_lora(restorer.unet, read_lora(bundle.file("lora.detail.safetensors")), -1)
    latent = torch.randn(1, 4, 8, 8, generator=torch.Generator().manual_seed(0))
    embedding = Prompts(bundle)(None)
    detailed, restored = (one.predict_noise(latent, embedding) for one in (generator, restorer))
    assert (detailed - restored).abs().max() > 0.01
    calls = []
    generator.unet.conv_in.register_forward_hook(lambda *_: calls.append(1))
    for fidelity, strength, count in [(1, 1, 1), (0.7, 1.3, 2), (1.5, 0, 1), (0, 0, 0), (0.5, 0.5, 1)]:
        calls.clear()
        result = generator.restore_latent(latent, Conditioning(embedding, strength, fidelity=fidelity))
        assert torch.allclose(result, latent - fidelity * restored - strength * (detailed - restored), atol=1e-5)
        assert len(calls) == count


def test_the_dials_reach_pisa_sr_in_strips(models):
    def upscale(**options):
        return models["pisa-sr"].with_options(UpscaleOptions(1, **options))(sample_images(1, 136, 64))

    whole = upscale(strength=0.4, fidelity=0.7)
    assert measure_difference(upscale(strength=0.4, fidelity=0.7, tile_px=128), whole) <= 1
    assert measure_difference(upscale(strength=0.4), whole) > 1
    assert measure_difference(upscale(strength=0), upscale(strength=0, fidelity=0)) > 1


def test_adcsr_convolves_on_the_kernel(models):
    network = models["adcsr"].network
    for part in (network.unet, network.decoder):
        assert isinstance(part.mid_block.resnets[0].conv1, Convolution)


@pytest.mark.slow
def test_adcsr_has_the_makers_epsilons():
    with torch.device("meta"):
        network = AdcSR(AdcSRConfig())
    for name, norm in network.named_modules():
        if isinstance(norm, nn.GroupNorm | nn.LayerNorm):
            assert norm.eps == (1e-6 if name.startswith("decoder") or name.endswith(".norm") else 1e-5), name


@pytest.mark.slow
def test_adcsr_in_half_precision_bears_large_activations(bundles):
    results = []
    peaks = []
    for dtype in (torch.float32, torch.float16):
        network = load_adcsr(bundles["adcsr"], dtype=dtype)
        block = network.decoder.up_blocks[2]
        block.resnets[0].conv2.weight.mul_(1e6)
        block.register_forward_hook(lambda _, __, output: peaks.append(output.abs().max()))
        with SumsInFloat32():
            results.append(network(torch.linspace(-1, 1, 3 * 16 * 32).view(1, 3, 16, 32)))
    assert network.unet.dtype == torch.float16 and min(peaks) > 72_372
    assert (results[0] - results[1]).square().mean().sqrt() < 1 / 127.5


def test_adcsr_allows_tf32_in_its_float32_layers_alone(bundles):
    network = load_adcsr(bundles["adcsr"])
    image = torch.linspace(-1, 1, 3 * 16 * 32).view(1, 3, 16, 32)
    expected = network(image)
    network.allow_tensor_cores()
    assert torch.equal(network(image), expected)  # a CPU has no TF32
    network.set_precision(torch.float16)
    layers = [layer for layer in network.modules() if isinstance(layer, nn.Conv2d)]
    assert all(isinstance(layer, TF32Convolution) == (layer.weight.dtype == torch.float32) for layer in layers)


class Tinted(nn.Module):
    """Repeat pixels, with other colours and beyond white."""

    decoder = unet = None

    def __init__(self, most_px=10**9):
        super().__init__()
        self.shapes = []
        self.most_px = most_px

    def forward(self, tiles):
        if tiles[:, 0].numel() > self.most_px:
            raise torch.OutOfMemoryError
        self.shapes.append(tuple(tiles.shape))
        return 3 * F.interpolate(tiles, scale_factor=4) + 1


def load_with(network, bundles, **options):
    return load_bundle(bundles["adcsr"], UpscaleOptions(**options), device="cpu", dtype="float32", module=network)


@pytest.mark.parametrize(
    ("tile_px", "most_px", "batches", "side"),
    [
        (None, 10**9, 6 * [1], 128),
        (1024, 10**9, [4, 2], 128),
        (1024, 128**2, 6 * [1], 128),
        (888, 128**2, 6 * [1], 128),
        (None, 64**2, 15 * [1], 64),
    ],
)
def test_adcsr_runs_batches_of_tiles_and_fixes_colours_before_the_clamp(bundles, tile_px, most_px, batches, side):
    [image] = sample_images(1, 131, 250)
    network = Tinted(most_px)
    [result] = load_with(network, bundles, tile_px=tile_px)([image])
    assert network.shapes == [(batch, 3, side, side) for batch in batches]
    assert np.array_equal(result, image.repeat(4, 0).repeat(4, 1))


def test_adcsr_follows_the_smoothed_colours_of_a_scene(bundles):
    image = sample_images(1, 16, 16)[0] // 2
    [result] = load_with(Tinted(), bundles).predict([Request(image, ColorStats(3 * (0.1,), 3 * (0.5,)), deep=True)])
    assert result.image.mean() / 257 == pytest.approx(image.mean() + 25.5, abs=0.1)
    assert result.image.std((0, 1)) / 257 == pytest.approx(image.std((0, 1)) / 2, abs=0.1)


@pytest.mark.parametrize("value_bytes", [2, 4])
def test_adcsr_plans_1080p_within_a_gpu_of_6_gb(monkeypatch, value_bytes):
    context_bytes = 10**9
    free = 6 * 10**9 - context_bytes - 456 * 10**6 * value_bytes
    monkeypatch.setattr(memory, "free_bytes", lambda _: free)
    planner = AdcSRPlanner("cuda", BYTES_PER_PIXEL)
    tiles = planner.plan((1080, 1920), UpscaleOptions()).tile_px ** 2 // 512**2
    assert tiles > 1 and tiles * 512**2 * BYTES_PER_PIXEL <= planner.room_bytes
