"""Auto removes a photograph's grain and ringing, leaves a good one alone, and nothing is drawn on remaining noise."""

import cv2
import numpy as np
import pytest
from PIL import Image

from benchmarks.photos import CASES, add_grain, measure_psnr, read_picture, resize
from image_core.images import resize_bicubic
from image_core.networks.compact.photo_estimator import estimate_image_damage
from image_core.options.controls import Controls, chosen_controls, name_degrees
from osediff_video import UpscaleOptions, load_upscaler
from tests.guards.test_content import building

pytestmark = pytest.mark.integration


def choose(image):
    return chosen_controls(UpscaleOptions(), estimate_image_damage(image), is_image=True)


@pytest.fixture(params=[3, 9, 15])
def truth(shared, request):
    return read_picture(shared / "data" / "val" / "kodak24" / f"kodim{request.param:02}.png")


@pytest.mark.slow
def test_coarse_grain_is_removed(truth):
    source = CASES["coarse"](resize(truth, 0.5))
    (result,) = load_upscaler("lite-x2")([source])
    assert measure_psnr(result, truth) > measure_psnr(resize(source, 2), truth) + 2


def test_a_clean_photograph_and_a_good_jpeg_keep_their_texture(truth):
    source = resize(truth, 0.5)
    assert choose(source) == Controls()
    assert choose(CASES["jpeg-90"](source)).denoise <= 0.1


@pytest.mark.parametrize(("quality", "word"), [(92, "slight"), (25, "strong")])
def test_the_word_for_compression_follows_the_jpeg_quality(truth, quality, word, tmp_path):
    Image.fromarray(truth).save(tmp_path / "photo.jpg", quality=quality)
    found = estimate_image_damage(read_picture(tmp_path / "photo.jpg"))
    assert name_degrees(found, is_image=True)[-1] == word


@pytest.mark.parametrize(("name", "least"), [("oldphoto2.png", 0.75), ("0014.jpg", 0.4)])
def test_real_grain_and_ringing_are_seen(shared, name, least):
    assert choose(read_picture(shared / "data" / "bench" / "RealSRSet_noref" / name)).denoise >= least


@pytest.mark.parametrize("sigma_px", [0, 0.7, 1])
def test_grain_of_any_size_is_seen_at_any_bit_depth(sigma_px):
    image = add_grain(building(144, 192), 11, sigma_px)
    assert choose(image).denoise >= 0.6
    assert choose(image.astype(np.uint16) * 257) == choose(image)


@pytest.mark.parametrize("shape", [(1, 1), (47, 300), (64, 64)])
def test_a_tiny_or_flat_image_has_no_estimate(shape):
    assert estimate_image_damage(np.full((*shape, 3), 90, np.uint8)) is None


@pytest.mark.slow
def test_the_reported_flags_repeat_auto():
    image = CASES["coarse"](building(64, 64))
    model = load_upscaler("lite")
    fixed = model.with_options(UpscaleOptions(**choose(image)._asdict()))
    assert np.array_equal(model([image]), fixed([image]))


@pytest.fixture
def grainy_edge():
    image = np.full((64, 96, 3), 70, np.uint8)
    image[:, 72:] = 190
    return CASES["coarse"](image)


@pytest.mark.slow
def test_best_adds_detail_on_contours_and_not_on_remaining_noise(grainy_edge, shared):
    too_little = Controls(denoise=0.2)._asdict()
    peer = shared / "data" / "peers" / "realesr-general-x4v3.safetensors"
    model = load_upscaler(str(peer), UpscaleOptions(prefilter="lite-x2", **too_little))
    (restored,) = load_upscaler("lite-x2", UpscaleOptions(2, **too_little))([grainy_edge])
    added = np.abs(model([grainy_edge])[0].astype(int) - resize_bicubic(restored, 256, 384))
    assert added[:, :256].mean() < 0.5
    assert added[:, 284:292].mean() > 2


def test_the_generator_does_not_amplify_the_noise_that_auto_leaves(grainy_edge):
    (restored,) = load_upscaler("lite-x2")([grainy_edge])
    (result,) = load_upscaler("lite")([grainy_edge])
    assert result[:, :256].std() < restored[:, :128].std()


@pytest.mark.slow
def test_a_soft_lens_is_not_oversharpened(shared):
    folder = shared / "data" / "bench" / "RealSR20"
    model = load_upscaler("lite")
    gains = []
    for paths in zip(sorted(folder.glob("*LR*/*")), sorted(folder.glob("*HR*/*")), strict=True):
        source, truth = map(read_picture, paths)
        gains.append(measure_psnr(model([source])[0], truth) - measure_psnr(resize(source, 4), truth))
    assert np.mean(gains) > -0.2


@pytest.mark.parametrize("side", [110, 150, 200])
@pytest.mark.parametrize("words", [4, 30])
def test_a_resized_qr_code_keeps_its_contrast(side, words):
    code = Image.fromarray(cv2.QRCodeEncoder.create().encode(words * "lorem ipsum ").repeat(8, 0).repeat(8, 1))
    source = np.asarray(code.convert("RGB").resize((side, side), Image.Resampling.LANCZOS))
    assert choose(source).dehalo <= 0.05
    assert load_upscaler("lite-x2")([source])[0].std() > 0.95 * resize(source, 2).std()
