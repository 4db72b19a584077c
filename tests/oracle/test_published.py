"""Pull each published model from a local server, and compare it with its authors' code on the same seeded weights."""

import gzip
import json
import lzma
import sys

import numpy as np
import pytest
import torch

from image_core.images import to_tensor
from image_core.models.download.pull import pull
from image_core.models.importers.osediff import import_official
from image_core.models.load_generator import load_generator
from image_core.prompts.embedding import Prompts
from image_core.step import Conditioning
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import Request
from tests.support.published_files import redirect_downloads, serve_adcsr, serve_base, serve_file, write_adcsr

pytestmark = pytest.mark.integration

TOLERANCE = 2e-4


@pytest.fixture
def family(shared):
    return shared / "oracle" / "family"


def read_arrays(path):
    with np.load(path) as file:
        return dict(file)


def assert_close(name, actual, expected):
    assert actual.shape == expected.shape
    difference = np.abs(actual.numpy() - expected).max()
    sys.stdout.write(f"{name}: largest difference {difference:.1e}\n")
    assert difference < TOLERANCE


def test_decoder_adapters_change_nothing(family, tmp_path):
    base = family.parent / "tiny_sd21"
    plain = import_official(base, family.parent / "tiny_osediff.pkl", tmp_path / "plain", merge=False)
    extended = import_official(base, family / "tiny_osediff_with_decoder.pkl", tmp_path / "extended", merge=False)
    assert extended.config.files == plain.config.files


@pytest.mark.parametrize("size", ["small", pytest.param("full", marks=pytest.mark.slow)])
@torch.no_grad()
def test_adcsr(family, hub, tmp_path, monkeypatch, size):
    layout = json.loads(gzip.decompress((family / f"adcsr_{size}_keys.json.gz").read_bytes()))
    serve_adcsr(hub.root, *write_adcsr(tmp_path, layout))
    redirect_downloads(monkeypatch, hub.root, hub.address, tmp_path / "downloads")
    upscaler = load_upscaler(str(pull("adcsr", tmp_path / "adcsr").path), device="cpu")
    expected = read_arrays(family / f"adcsr_{size}.npz")
    raw = upscaler.network(to_tensor([expected["input_u8"]]))
    assert_close(f"AdcSR {size}", raw[..., ::3, ::3], expected["raw"])
    [result] = upscaler.predict([Request(expected["input_u8"], deep=True)])
    assert_close(f"AdcSR {size}, with AdaIN", to_tensor([result.image])[..., ::3, ::3], expected["adain"].clip(-1, 1))


@torch.no_grad()
def test_pisa_sr(family, hub, tmp_path, monkeypatch):
    weights = tmp_path / "pisa_sr.pkl"
    weights.write_bytes(lzma.decompress((family / "tiny_pisa_sr.pkl.xz").read_bytes()))
    serve_file(hub.root, "pisa-sr", weights)
    serve_base(hub.root, family.parent / "tiny_sd21")
    redirect_downloads(monkeypatch, hub.root, hub.address, tmp_path / "downloads")
    bundle = pull("pisa-sr", tmp_path / "pisa-sr")
    generator = load_generator(bundle)
    expected = read_arrays(family / "pisa.npz")
    image = to_tensor([expected["input_u8"]])
    embedding = Prompts(bundle)(None)
    latent = generator.encode(image)
    assert_close("PiSA-SR embedding", embedding, expected["prompt_embeds"])
    assert_close("PiSA-SR latent", latent, expected["lq_latent"])
    dials = {"strength": float(expected["lambda_sem"]), "fidelity": float(expected["lambda_pix"])}
    for name, settings in {"default": {}, "dials": dials}.items():
        clean = generator.restore_latent(latent, Conditioning(embedding, **settings))
        assert_close(f"PiSA-SR prediction, {name}", latent - clean, expected[f"pred_{name}"])
        assert_close(f"PiSA-SR output, {name}", generator.decode(clean, image).clamp(-1, 1), expected[f"output_{name}"])
    [result] = load_upscaler(str(bundle.path), device="cpu")([expected["small_u8"]])
    assert np.abs(result.astype(int) - expected["final_default_u8"]).max() <= 2  # the makers round down twice
