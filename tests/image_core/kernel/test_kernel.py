"""The kernel of our own: torch's results in any size, batch and number of threads, on every kind of processor."""

import platform
import shutil
import subprocess
import sys

import numpy as np
import pytest
import torch
from diffusers import UNet2DConditionModel
from torch import nn
from torch.nn import functional as F

from image_core.autoencoder import LiteAutoencoder, LiteAutoencoderConfig, clamped
from image_core.device import choice as device_choice
from image_core.engines import tuned
from image_core.engines.tuned import Tuned, write_tuned
from image_core.errors import ModelNotFoundError
from image_core.generator import Generator
from image_core.kernel import choice, replace_layers, usable
from image_core.kernel.array_layers import ArrayConv
from image_core.kernel.choice import NEEDED, Kernel, find_kernel
from image_core.kernel.generator import ArrayAutoencoder
from image_core.kernel.layers import Convolution, LeanConvolution, Projection
from image_core.kernel.library import Library
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.choice import choose_model
from image_core.upscalers.one_step import OneStepUpscaler
from tests.support.kernels import HERE
from tests.support.tiny_lite import write_plain

pytestmark = pytest.mark.skipif(not HERE, reason="no library was built for this processor")


@pytest.fixture(params=HERE)
def library(request):
    return Library(HERE[request.param])


def layer_of(inputs, outputs, side=3):
    return nn.Conv2d(inputs, outputs, side, padding=side // 2).requires_grad_(False)


def convolve_array(library, layer, image, **how):
    """Apply a layer to the first image of a batch as `ArrayConv` does."""
    conv = ArrayConv(library, layer.weight.numpy(), layer.bias.numpy())
    return torch.from_numpy(conv(image[0].permute(1, 2, 0).contiguous().numpy(), **how)).permute(2, 0, 1)[None]


def test_weights_that_are_transformed_when_used_give_the_same_bits(library):
    layers, image = [layer_of(32, 48), layer_of(32, 48), layer_of(32, 16)], torch.randn(2, 32, 7, 13)
    lean = [LeanConvolution(layer, library) for layer in layers]
    for number in (0, 0, 1, 2, 0):
        assert torch.equal(lean[number](image), Convolution(layers[number], library)(image))


@pytest.mark.parametrize("side", [1, 3])
@pytest.mark.parametrize("channels", [(16, 16), (32, 48), (80, 64), (64, 64), (16, 112)])
@pytest.mark.parametrize("size", [(1, 1), (2, 3), (6, 6), (7, 13), (19, 12), (14, 50)])
def test_a_convolution_is_the_sum_that_it_stands_for(library, size, channels, side):
    torch.manual_seed(0)
    layer, image = layer_of(*channels, side), torch.randn(2, channels[0], *size)
    exact = F.conv2d(image.double(), layer.weight.double(), layer.bias.double(), padding=side // 2)
    own = Convolution(layer, library)
    assert (own(image) - exact).abs().max() < 1e-4
    assert (convolve_array(library, layer, image, silu=True) - F.silu(exact[:1])).abs().max() < 1e-4
    before = np.ones((*size, channels[1]), np.float32)
    added = convolve_array(library, layer, image, into=before)
    assert np.shares_memory(added.numpy(), before) and (added - exact[:1] - 1).abs().max() < 1e-4


def test_tokens_are_multiplied_as_by_torch(library):
    layer, tokens = nn.Linear(48, 32), torch.randn(2, 7, 48)
    with torch.no_grad():
        assert (Projection(layer, library)(tokens) - layer(tokens)).abs().max() < 1e-5


def test_silu_holds_far_out(library):
    values = torch.tensor([-1e6, -200.0, -88.0, -20.0, -1e-3, 0.0, 1e-3, 20.0, 88.0, 200.0, 1e6])
    layer = layer_of(16, 16, 1)
    layer.weight.data, layer.bias.data = torch.eye(16)[:, :, None, None], torch.zeros(16)
    image = values.view(1, 1, 1, -1).expand(1, 16, 1, -1)
    result = convolve_array(library, layer, image, silu=True)[0, 0, 0]
    assert torch.allclose(result, F.silu(values.double()).float(), rtol=2e-6, atol=1e-30)


@pytest.mark.parametrize("odd", [float("nan"), float("inf")])
def test_what_is_no_number_does_not_get_lost(library, odd):
    image = torch.zeros(1, 16, 20, 20)
    image[0, 3, 9, 9] = odd
    for layer in (layer_of(16, 16), layer_of(16, 16, 1)):
        result = convolve_array(library, layer, image, silu=True)
        assert not result[0, :, 9, 9].isfinite().all() and result[0, :, 0, 0].isfinite().all()


@pytest.fixture(scope="module")
def generators():
    """Return a small model whose every layer matters, and the same with the kernel."""
    shape = LiteAutoencoderConfig(16, encoder_width=32, encoder_blocks=1, decoder_width=16, decoder_blocks=2)
    blocks = {"down_block_types": ("DownBlock2D",) * 3, "up_block_types": ("UpBlock2D",) * 3}
    widths = {"in_channels": 16, "out_channels": 16, "block_out_channels": (16, 32, 48), "norm_num_groups": 8}
    unet = dict(**blocks, **widths, cross_attention_dim=12, attention_head_dim=4)

    def made():
        torch.manual_seed(0)
        generator = (
            Generator(LiteAutoencoder(shape), UNet2DConditionModel(**unet), 0.6, 280).eval().requires_grad_(False)
        )
        for parameter in generator.parameters():
            nn.init.normal_(parameter, std=0.1)
        return generator

    replace_layers.use_kernel_for_generator(converted := made(), pytest.fail)
    return made(), converted


@pytest.mark.parametrize("size", [(64, 64), (72, 104)])  # the second is odd on the lower levels
def test_a_model_makes_the_same_image_with_it(generators, size):
    plain, own = generators
    image, text = torch.rand(2, 3, *size) * 2 - 1, torch.randn(1, 5, 12)
    with torch.inference_mode():
        difference = own(image, text) - plain(image, text)
    assert difference.abs().max() * 127.5 < 0.01


@pytest.mark.parametrize("skip_px", [1, 2, 8])
def test_a_decoder_with_other_cells_makes_the_same_image_with_it(skip_px):
    plain = LiteAutoencoder(LiteAutoencoderConfig(16, 16, 0, 16, 1, skip_px)).requires_grad_(False)
    latent, image = torch.randn(2, 16, 3, 5), torch.rand(2, 3, 24, 40) * 2 - 1
    own = ArrayAutoencoder({key: tensor.numpy() for key, tensor in plain.state_dict().items()}, usable.shared_binding())
    made = own.decode(*(tensor[0].permute(1, 2, 0).contiguous().numpy() for tensor in (latent, image)))
    assert np.abs(made - plain.decode(latent, image)[0].permute(1, 2, 0).numpy()).max() * 127.5 < 0.01


def test_threads_and_batches_change_no_bit(generators):
    embedding, options = torch.randn(1, 5, 12), UpscaleOptions()
    upscaler = OneStepUpscaler(generators[1], embedding, options, bytes_per_pixel=600)
    images = list(np.random.default_rng(0).integers(0, 256, (3, 25, 38, 3), np.uint8))
    threads, results = torch.get_num_threads(), []
    try:
        for count in (1, 3):
            torch.set_num_threads(count)
            results.append(upscaler(images))
    finally:
        torch.set_num_threads(threads)
    alone = [upscaler([image])[0] for image in images]
    assert np.array_equal(results[0], results[1]) and np.array_equal(results[0], alone)


def test_all_kinds_but_plain_give_the_same_bits():
    layer, image = layer_of(32, 48), torch.randn(1, 32, 13, 20)
    results = [Convolution(layer, Library(kernel))(image) for kind, kernel in HERE.items() if kind != "plain"]
    assert all(torch.equal(result, results[0]) for result in results)


def test_all_kinds_move_an_image_alike():
    draw = np.random.default_rng(0)
    image, other = draw.random((2, 30, 41, 3), np.float32)
    motion, results = np.stack([*draw.normal(0, 9, (2, 8, 41)), draw.random((8, 41))]).astype(np.float32), {}
    for kind, kernel in HERE.items():
        results[kind] = np.empty_like(image)
        Library(kernel).carry(image, motion, other, 0, results[kind])
    best = next(iter(results.values()))
    assert np.abs(best - other).max() > 0.1
    assert all(np.allclose(result, best, atol=0 if kind != "plain" else 1e-5) for kind, result in results.items())


@pytest.mark.parametrize("channels", [(), (3,)])
def test_pixels_that_move_together_get_the_bits_that_they_get_alone(library, channels):
    draw = np.random.default_rng(0)
    image, other, together, alone = draw.random((4, 20, 70, *channels), np.float32)
    motion = draw.uniform(0.05, 0.95, (3, 20, 70)).astype(np.float32)
    library.carry(image, motion, other, 0, together)
    motion[1, :, 1::2] += 3
    library.carry(image, motion, other, 0, alone)
    assert np.array_equal(together[:, ::2], alone[:, ::2]) and not np.array_equal(together, alone)


def test_infinity_is_not_clamped_to_white(library):
    values = torch.tensor([-7, -1, 0.3, 1.01, torch.inf, -torch.inf, torch.nan]).repeat(1, 3, 1, 9)
    library.by_rows("shuffle", 1, 0, values.numpy(), None, 63, 3, 1, result := np.empty_like(values.numpy()))
    assert np.array_equal(result, clamped(values).numpy(), equal_nan=True)


@pytest.mark.parametrize("content", [b"", b"no library", None])
def test_a_library_that_cannot_be_used_is_said_and_torch_goes_on(generators, tmp_path, monkeypatch, content):
    if content is not None:
        (tmp_path / "broken.so").write_bytes(content)
    monkeypatch.setattr(usable, "find_kernel", lambda: Kernel(tmp_path / "broken.so", "avx2"))
    said = []
    assert replace_layers.use_kernel_for_generator(generators[0], said.append) == "none"
    assert len(said) == 1 and "torch is used" in said[0] and "reinstall" in said[0]


def test_a_library_that_computes_wrong_is_not_used(generators, monkeypatch):
    monkeypatch.setattr(Library, "convolve_array", lambda *_, **__: None)
    usable.open_checked.cache_clear()
    said = []
    assert replace_layers.use_kernel_for_generator(generators[0], said.append) == "none"
    assert "wrong" in said[0]


def test_a_processor_gets_the_best_kind_that_it_can_run(monkeypatch):
    monkeypatch.setattr(platform, "system", lambda: "Linux")
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")
    for features, kind in (
        (set(), "plain"),
        (NEEDED["avx2"], "avx2"),
        (NEEDED["avx512"], "avx512"),
        (NEEDED["avx512"] | {"avx512_vnni"}, "avx512vnni"),
        ({"avx2"}, "plain"),
    ):
        monkeypatch.setattr(choice, "processor_features", lambda features=features: features)
        assert find_kernel.__wrapped__().kind == kind
    monkeypatch.setattr(platform, "machine", lambda: "riscv64")
    assert find_kernel.__wrapped__() is None


@pytest.mark.skipif("avx2" not in HERE or not shutil.which("qemu-x86_64"), reason="needs AVX2 and qemu-user")
@pytest.mark.parametrize(("processor", "kind"), [("Nehalem", "plain"), ("Haswell", "avx2")])
def test_an_emulated_processor_is_not_taken_for_its_host(monkeypatch, processor, kind):
    monkeypatch.delenv("OPENBLAS_CORETYPE", raising=False)  # it would force the host's instructions on NumPy
    code = "from image_core.kernel.choice import find_kernel; print(find_kernel().kind)"
    said = subprocess.check_output(["qemu-x86_64", "-cpu", processor, sys.executable, "-c", code], text=True)
    assert said.strip() == kind


@pytest.mark.skipif("avx2" not in HERE or sys.platform != "linux", reason="needs the flags of Linux, with AVX2")
def test_flags_that_the_processor_denies_do_not_count(monkeypatch):
    monkeypatch.setitem(np._core._multiarray_umath.__cpu_features__, "AVX2", False)
    assert find_kernel.__wrapped__().kind == "plain"


def test_auto_takes_it_for_float32_and_where_it_was_measured_to_be_fastest(monkeypatch, tmp_path):
    monkeypatch.setattr(tuned, "tuned_file", lambda: tmp_path / "tuned.json")
    chosen = choose_model("lite", "cpu", "fp32")
    assert chosen.engine == "kernel" and "kernel" in str(chosen)
    assert choose_model("lite", "cpu", "bf16").engine == "torch"
    monkeypatch.setattr(device_choice, "processor_features", lambda: {"avx512_bf16"})
    plain = str(write_plain(tmp_path / "plain").path)
    assert choose_model(plain, "cpu").precision == "bf16" and choose_model("lite", "cpu").engine == "kernel"
    with monkeypatch.context() as before:  # a release without a kernel could not measure it
        before.setattr(tuned, "find_kernel", lambda: None)
        write_tuned(Tuned("torch", 1))
    assert choose_model("lite", "cpu", "fp32").engine == "kernel"
    write_tuned(Tuned("kernel", 1))
    chosen = choose_model(plain, "cpu")
    assert (chosen.engine, chosen.precision) == ("kernel", "fp32")
    with pytest.raises(ModelNotFoundError, match="computes in fp32"):
        choose_model("lite", "cpu", "bf16", engine="kernel")
