"""The step stands in one place: an edit reaches every engine and training, and strips respect a subclass."""

import numpy as np
import pytest
import torch

from image_core import step
from image_core.device.memory import Workload
from image_core.device.transfer import upload_images
from image_core.engines.interface import Previous, Step
from image_core.engines.kernel import KernelGenerator
from image_core.generator import Generator, KLAutoencoder
from image_core.models.load_generator import load_generator
from image_core.options.upscale import UpscaleOptions
from image_core.prompts.embedding import Prompts
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import Request
from image_core.upscalers.one_step import OneStepUpscaler
from tests.support.latents import encode_and_decode
from tests.support.tiny_lite import sample_images
from train.networks.restorer import Restorer
from train.stages.cascade import BlendedGenerator

CPU = torch.device("cpu")
START, WARPED = (image.astype(np.float32) / 255 - 0.5 for image in sample_images(2, 64, 64))
CONFIDENCE = START[..., 0] + 0.5
FLOW = np.zeros((64, 64, 2), np.float32)
STRENGTH = 0.8
BLEND = 0.5

EDITS = {
    "step": (step, "predict_clean", lambda noisy, noise, _: noisy + noise),
    "strength": (step.OneStep, "restore_latent", lambda self, latent, *_: self.as_clean(latent)),
    "blend": (step.OneStep, "blend_latent", lambda _, latent, *__, **___: latent),
}


@pytest.fixture(scope="module")
def models():
    return [load_upscaler("lite", device="cpu", precision="fp32", engine=name).model for name in ("kernel", "torch")]


def run_inference(model):
    strengths = [np.full((8, 8), STRENGTH, np.float32)]
    inputs = Step([START], model.options, Workload(1, None), strengths=strengths, embedding=model.text)
    [latent] = model.network.predict_latents(inputs)
    return model.network.decode_latent(inputs, latent, Previous(WARPED, FLOW, CONFIDENCE, BLEND))[0].copy()


def run_training(generator):
    low = upload_images([np.dstack([START, FLOW, CONFIDENCE])], CPU)
    weights = (torch.full((1, 1, 1, 1), value) for value in (BLEND, STRENGTH))
    return BlendedGenerator(generator)(low, upload_images([WARPED], CPU), *weights)[0].permute(1, 2, 0).numpy()


@pytest.mark.parametrize("edit", EDITS)
def test_one_edit_changes_the_kernel_torch_and_training_alike(models, monkeypatch, edit):
    kernel, on_torch = models
    assert isinstance(kernel.network, KernelGenerator)
    before = run_inference(kernel)
    monkeypatch.setattr(*EDITS[edit])
    after = run_inference(kernel)
    assert np.abs(after - before).max() > 0.01
    assert np.abs(run_inference(on_torch) - after).max() < 2e-4
    assert np.abs(run_training(on_torch.generator) - after).max() < 2e-4


def test_the_edit_reaches_the_training_of_the_paper(generator, monkeypatch):
    monkeypatch.setattr(step, "predict_clean", lambda noisy, *_: torch.ones_like(noisy))
    clean, _ = Restorer(generator)(upload_images([START], CPU), torch.zeros(1, 1, 8))
    assert clean.eq(1).all()


class OwnGenerator(Generator):
    def encode(self, image):
        return super().encode(-image)

    def denoise(self, latent, embedding):
        return latent - self.predict_noise(latent, embedding)

    def decode(self, latent, image):
        return super().decode(latent, image).flip(1)


class OwnAutoencoder(KLAutoencoder):
    def decode(self, latent, _image):
        return self.vae.decode(latent / self.vae.config.scaling_factor).sample.tanh()


@pytest.mark.parametrize("is_deferred", [False, True])
@pytest.mark.parametrize(("outer", "inner"), [(OwnGenerator, KLAutoencoder), (Generator, OwnAutoencoder)])
def test_strips_and_the_latent_blend_respect_a_subclass(tiny_bundle, outer, inner, is_deferred):
    plain = load_generator(tiny_bundle)
    own = outer(inner(plain.autoencoder.vae, plain.autoencoder.latent_scale), plain.unet, plain.alpha_bar)
    embedding = Prompts(tiny_bundle)(None)
    [image] = sample_images(1, 136, 64)
    expected = own(upload_images([image / np.float32(127.5) - 1], CPU), embedding)[0].permute(1, 2, 0).numpy()
    rows = []
    own.autoencoder.vae.decoder.conv_out.register_forward_hook(lambda _, __, output: rows.append(output.shape[2]))

    model = OneStepUpscaler(own, embedding, UpscaleOptions(1, tile_px=128), bytes_per_pixel=7000)
    result = encode_and_decode(model, Request(image)) if is_deferred else model(image)
    assert np.abs(result - (expected + 1) * 127.5).max() < 0.6
    assert max(rows) < 128
