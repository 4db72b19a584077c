"""`--prefilter lite-x2`: the restored picture is the base, and the model adds detail."""

from dataclasses import replace

import cv2
import numpy as np
import pytest

from benchmarks.support.drawn_pages import text_page
from image_core.errors import CheckpointError
from image_core.images import resize_bicubic
from image_core.options.controls import Controls
from image_core.upscalers.added_detail import weigh_detail
from osediff_video import (
    Encoding,
    UpscaleOptions,
    VideoOptions,
    chosen_model,
    load_upscaler,
    upscale,
    upscale_frames,
    upscale_image,
)
from tests.guards import material
from tests.support.community_models import compact, write_model, write_onnx
from tests.support.media_files import read
from tests.support.tiny_compact import write_clip
from tests.support.tiny_lite import sample_images

pytestmark = pytest.mark.integration

FRAMES = [resize_bicubic(image, 32, 48) // 2 + 40 for image in sample_images(2, 4, 6)]
CLEAN, UNGUARDED = Controls()._asdict(), VideoOptions(guard=False)
OPTIONS = UpscaleOptions(2, prefilter="lite-x2", keep_grid=True, **CLEAN)  # the stripes below are a grid


def tinting():
    """Return a network that adds a red tint and fine stripes."""
    network = compact(2)
    network.body[-1].weight.zero_()
    bias = network.body[-1].bias.zero_()
    bias[:4] += 0.1
    bias[::2] += 0.1
    return network


@pytest.fixture(scope="module")
def chain(tmp_path_factory):
    return load_upscaler(str(write_model(tmp_path_factory.mktemp("models") / "2x.pth", tinting())), OPTIONS)


def of_video(model, image=FRAMES[0]):
    return next(upscale_frames([image], model=model, video=UNGUARDED)).astype(float)


def of_image(model, image=FRAMES[0]):
    return model([image])[0].astype(float)


def changed(chain, **options):
    return chain.with_options(replace(OPTIONS, **options))


@pytest.mark.parametrize("made", [of_video, of_image])
def test_strength_goes_from_the_restoration_to_the_detail_without_the_tint(chain, made):
    base = made(load_upscaler("lite-x2", replace(OPTIONS, prefilter=None, keep_grid=False, deblock=0.7)))
    none, half, full = (made(changed(chain, strength=share, deblock=0.7)) - base for share in (0, 0.5, 1))
    assert np.abs(none).max() <= 1 and np.abs(half - full / 2).max() <= 1.5
    assert full.std() > 10 and np.abs(full.mean((0, 1))).max() < 0.5


def test_a_clean_source_gets_less_at_a_small_factor(chain):
    def share(scale, **controls):
        return weigh_detail(face, (64 * scale, 64 * scale), changed(chain, **controls).options, False).weight.max()

    face = resize_bicubic(material.face(), 64, 64)
    assert share(2) < share(3) < share(4) <= share(2, denoise=0.7) == 1


def test_flat_colour_gets_no_pattern(chain):
    assert (
        of_image(changed(chain, keep_grid=False), np.full((24, 24, 3), (120, 40, 200), np.uint8)).std((0, 1)).max()
        < 0.5
    )


@pytest.mark.parametrize("made", [of_video, of_image])
def test_small_text_is_bicubic(chain, made):
    page = cv2.resize(text_page(0, 256), None, fx=0.25, fy=0.25, interpolation=cv2.INTER_AREA)
    difference = made(chain, page) - resize_bicubic(page, 2 * len(page), 2 * page.shape[1])
    assert np.abs(difference[16:-16, 16:64]).mean() < 1


@pytest.mark.slow
def test_an_onnx_file_gives_the_same(chain, tmp_path):
    other = load_upscaler(str(write_onnx(tmp_path / "2x.onnx", tinting())), OPTIONS, engine="onnxruntime")
    assert np.abs(of_video(other) - of_video(chain)).max() <= 1


@pytest.mark.slow
@pytest.mark.parametrize("pix_fmt", ["yuv420p", "yuv422p10le"])
def test_grey_and_the_bit_depth_are_kept(chain, pix_fmt, tmp_path):
    source = write_clip(tmp_path / "in.mkv", [frame[..., [0, 0, 0]].copy() for frame in FRAMES], pix_fmt)
    planes = read(upscale(source, model=chain, encoding=Encoding("ffv1")).target)[-1].planes
    assert planes.bit_depth == read(source)[0].planes.bit_depth and not np.ptp(planes.u) and not np.ptp(planes.v)


@pytest.mark.parametrize("size", [(1, 1), (4, 1), (3, 5), (17, 9)])
@pytest.mark.parametrize("scale", [1, 3])
def test_tiny_pictures(chain, size, scale):
    image, model = resize_bicubic(FRAMES[0], *size), changed(chain, scale=scale, adaptive=True, keep_tones=True)
    frames = upscale_frames([image, image // 2], model=model, video=VideoOptions(grain="auto", fuse=False))
    assert {one.shape for one in (*frames, upscale_image(image, model=model))} == {(*np.multiply(size, scale), 3)}


def test_the_controls_are_the_prefilters(tmp_path):
    model = str(write_model(tmp_path / "2x.pth", tinting()))
    assert "deblur" in set(chosen_model(None, model=model).lacks) - set(chosen_model(None, OPTIONS, model=model).lacks)
    assert load_upscaler(model, UpscaleOptions(prefilter="lite-x2-faithful")).first_stage.options.denoise == 0


def test_live_video_is_refused(chain, tmp_path):
    with pytest.raises(CheckpointError, match="--realtime"):
        upscale(write_clip(tmp_path / "in.mkv", FRAMES), "-", model=chain, video=VideoOptions(realtime=True))


def test_a_model_with_the_restoration_does_not_restore_twice():
    assert load_upscaler("lite-x2", replace(OPTIONS, keep_grid=False)).identity == load_upscaler("lite-x2").identity
    assert "--prefilter" in chosen_model(None, OPTIONS, model="lite-x2").ignored[0]
