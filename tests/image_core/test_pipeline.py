"""`OSEDiffPipeline` has the habits of diffusers, and the results of the upscaler."""

import numpy as np
import pytest
import torch
from PIL import Image

from image_core import OSEDiffPipeline
from image_core.errors import CheckpointError, ModelNotFoundError, OutputError
from image_core.upscalers.by_name import load_upscaler
from tests.support.tiny_lite import sample_images

IMAGES = sample_images(2, 16, 20)
TENSORS = torch.from_numpy(np.stack(IMAGES)).permute(0, 3, 1, 2) / 255


@pytest.fixture(scope="module")
def lite():
    return OSEDiffPipeline.from_pretrained("lite")


@pytest.fixture(scope="module")
def expected():
    return np.stack(load_upscaler("lite", device="cpu", precision="fp32", engine="torch")(IMAGES))


FORMS = {
    "pil": [Image.fromarray(image) for image in IMAGES],
    "rgba": [Image.fromarray(image).convert("RGBA") for image in IMAGES],
    "arrays": IMAGES,
    "floats": np.stack(IMAGES) / 255,
    "batch": TENSORS.clone().requires_grad_(),
    "mixed": (TENSORS[0], IMAGES[1]),
}


@pytest.mark.parametrize("form", FORMS)
def test_every_form_of_input_gives_the_result_of_the_upscaler(lite, expected, form):
    images = lite(FORMS[form]).images
    assert all(isinstance(image, Image.Image) for image in images)
    assert np.abs(np.stack(images).astype(int) - expected).max() <= 1


def test_arrays_and_tensors_are_floats_from_0_to_1(lite, expected):
    arrays = lite(IMAGES, output_type="np").images
    assert arrays.dtype == np.float32 and np.abs(255 * arrays - expected).max() < 0.51
    assert np.array_equal(lite(IMAGES, output_type="pt").images.permute(0, 2, 3, 1).numpy(), arrays)


def test_sizes_may_differ_and_16_bit_grey_keeps_its_tone(lite):
    grey, other = lite([Image.new("I;16", (9, 17), 257 * 100), IMAGES[0]], scale=3).images
    assert (grey.size, other.size) == ((27, 51), (60, 48))
    assert np.abs(np.asarray(grey, int) - 100).max() <= 1


@pytest.mark.parametrize(
    ("image", "arguments", "cause"),
    [
        (2 * TENSORS - 1, {}, "0 to 1, got -1"),
        (255 * TENSORS, {}, "0 to 1, got 0 to 255"),
        (TENSORS * torch.nan, {}, "NaN"),
        (TENSORS.permute(0, 2, 1, 3), {}, "shape"),
        (TENSORS.numpy(), {}, "channels last"),
        (TENSORS[:0], {}, "shape"),
        (TENSORS.long() + 256, {}, "int64"),
        ([], {}, "empty"),
        ("a cat", {}, "got str"),
        (IMAGES, {"prompt": [""]}, "1 prompts for 2"),
        (IMAGES, {"prompt": "a cat"}, "leave the prompt out"),
        (IMAGES, {"fidelity": 0.5}, "fidelity"),
        (IMAGES, {"output_type": "tensor"}, "output_type"),
        ([IMAGES[0], IMAGES[1][1:]], {"output_type": "pt"}, "one size"),
    ],
)
def test_a_wrong_argument_is_named_in_one_line(lite, image, arguments, cause):
    with pytest.raises((TypeError, ValueError, CheckpointError), match=cause) as caught:
        lite(image, **arguments)
    assert "\n" not in str(caught.value)


def test_other_models_and_devices_are_refused(lite):
    with pytest.raises(CheckpointError, match="no one-step generator"):
        OSEDiffPipeline.from_pretrained("lite-x2")
    with pytest.raises(ModelNotFoundError, match="tpu"):
        lite.to("tpu")


@pytest.mark.parametrize("name", ["lite", "sd21"])
def test_a_trained_generator_is_the_one_that_runs_in_any_precision(tiny_bundle, name):
    pipe = OSEDiffPipeline.from_pretrained("lite" if name == "lite" else tiny_bundle.path)
    before = pipe(IMAGES[0], output_type="np").images
    image = torch.rand(1, 3, 64, 64, generator=torch.Generator().manual_seed(0), requires_grad=True)
    pipe.generator(image, pipe.encode_prompt()).square().mean().backward()
    assert image.grad.any()
    assert all(parameter.grad is not None for parameter in pipe.generator.parameters())
    torch.optim.Adam(pipe.generator.parameters(), 1e-3).step()
    trained = pipe(IMAGES[0], output_type="np").images

    assert pipe.to(torch.float16).to("cpu", torch.float16) is pipe
    assert next(pipe.generator.parameters()).dtype == pipe.dtype == torch.float16
    half = pipe(IMAGES[0], output_type="np").images
    assert np.abs(half - trained).mean() < np.abs(before - trained).mean() / 5


def test_each_image_may_have_its_own_prompt(tiny_bundle):
    pipe = OSEDiffPipeline.from_pretrained(str(tiny_bundle.path))
    cat, dog = pipe(2 * IMAGES[:1], ["a cat", "a dog"]).images
    assert cat != dog == pipe(IMAGES[0], prompt="a dog").images[0]
    assert dog != pipe(IMAGES[0], "a dog", negative_prompt="a cat", guidance_scale=3).images[0]


@pytest.mark.parametrize("name", ["lite", "sd21"])
def test_the_parts_and_the_latent_give_the_result_of_a_call(tiny_bundle, name):
    pipe = OSEDiffPipeline.from_pretrained("lite" if name == "lite" else tiny_bundle.path)
    assert {*pipe.unet.parameters(), *pipe.vae.parameters()} == set(pipe.generator.parameters())
    called = 2 * pipe(IMAGES, color_fix="none", output_type="pt").images - 1
    upsampled = pipe.upsample(IMAGES)
    generated = pipe.generator(upsampled, pipe.encode_prompt())
    decoded = pipe.generator.decode(pipe(IMAGES, output_type="latent").images, upsampled)
    assert generated.requires_grad
    for result in (generated, decoded):
        assert (result - called).abs().max() < 1 / 255


@pytest.mark.parametrize(("name", "dtype"), [("lite", torch.float32), ("sd21", torch.float32), ("sd21", torch.float16)])
def test_a_saved_model_has_the_trained_weights(tiny_bundle, tmp_path, name, dtype):
    pipe = OSEDiffPipeline.from_pretrained("lite" if name == "lite" else tiny_bundle.path, dtype=dtype)
    with torch.no_grad():
        for parameter in pipe.generator.parameters():
            parameter.mul_(1.02)
    pipe.save_pretrained(tmp_path)
    saved = OSEDiffPipeline.from_pretrained(tmp_path, dtype=dtype)
    weights = saved.generator.state_dict(), pipe.generator.state_dict()
    torch.testing.assert_close(*weights, rtol=torch.finfo(dtype).eps, atol=1e-7)
    if dtype == torch.float32:
        loaded = load_upscaler(tmp_path, device="cpu", precision="fp32")(IMAGES)
        assert np.abs(np.stack(pipe(IMAGES).images).astype(int) - loaded).max() <= 1


@pytest.mark.parametrize("name", ["lite", "sd21"])
def test_a_model_is_saved_again_into_its_own_folder_and_into_no_other(tiny_bundle, tmp_path, name):
    pipe = OSEDiffPipeline.from_pretrained("lite" if name == "lite" else tiny_bundle.path)
    folder = tmp_path / "mine"
    pipe.save_pretrained(folder)
    (folder / "notes.txt").write_text("kept")
    for saving in (pipe, loaded := OSEDiffPipeline.from_pretrained(folder), loaded):
        with torch.no_grad():
            next(saving.unet.parameters()).add_(0.01)
        saving.save_pretrained(folder)
        saved = OSEDiffPipeline.from_pretrained(folder)
        torch.testing.assert_close(saved.unet.state_dict(), saving.unet.state_dict())
    assert loaded(IMAGES).images and (folder / "notes.txt").read_text() == "kept"
    assert not list(tmp_path.rglob(".*"))
    for other in (tmp_path, folder):
        with pytest.raises(OutputError, match="exists"):
            OSEDiffPipeline.from_pretrained("lite-faithful").save_pretrained(other)


def test_a_generator_is_taken_as_in_diffusers():
    pipe = OSEDiffPipeline.from_pretrained("lite")
    seeded = pipe(TENSORS, generator=torch.Generator().manual_seed(1), output_type="pt").images
    assert torch.equal(seeded, pipe(TENSORS, generator=[torch.Generator()] * 2, output_type="pt").images)
    with pytest.raises(TypeError, match=r"^generator"):
        pipe(TENSORS, generator=1)


@pytest.mark.parametrize("images", ["in.png", [None]])
def test_an_upscaler_names_what_it_takes(images):
    with pytest.raises(TypeError, match="tensor"):
        load_upscaler("lite")(images)
