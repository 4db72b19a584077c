"""Every bundled model beats FFmpeg's Lanczos on ordinary and on awkward video."""

import av
import cv2
import numpy as np
import pytest

from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from tests.guards.conftest import Model
from tests.guards.material import PICTURES, PORTABLE
from tests.support.media_files import read
from tests.support.tiny_compact import write_clip

pytestmark = pytest.mark.integration

HEIGHT, WIDTH = 128, 160


def filmed(count, step):
    """Frames of a photograph that moves by `step` pixels; an odd step shows a halved video new detail."""
    photo = cv2.imread(str(PICTURES / "building.png"), cv2.IMREAD_COLOR_RGB)
    return [np.ascontiguousarray(photo[n * step :, n * step :][:HEIGHT, :WIDTH]) for n in range(count)]


def gains_db(folder, images, model, crf=23, **video):
    """The gain in luma PSNR over FFmpeg's Lanczos, for each frame, after downscaling and H.264."""
    truth = [av.VideoFrame.from_ndarray(image, "rgb24").reformat(format="yuv420p") for image in images]
    lows = [frame.reformat(WIDTH // model.scale, HEIGHT // model.scale, interpolation="BICUBIC") for frame in truth]
    clip = write_clip(
        folder / "in.mkv", lows, codec="libx264", rate=25, options={"crf": str(crf), "threads": "1", **PORTABLE}
    )
    with av.open(str(clip)) as container:
        plain = [f.to_ndarray(width=WIDTH, height=HEIGHT, interpolation="LANCZOS") for f in container.decode()]
    result = upscale(clip, model=model.upscaler, encoding=Encoding("ffv1"), video=VideoOptions(**video), overwrite=True)
    lumas = [frame[:HEIGHT] for frame in plain], [frame.planes.y for frame in read(result.target)]
    true_luma = np.stack([frame.to_ndarray()[:HEIGHT] for frame in truth]).astype(float)
    before, after = (((np.stack(luma) - true_luma) ** 2).mean((1, 2)) + 0.25 for luma in lumas)
    return 10 * np.log10(before / after)


def awkward(kind):
    images = filmed(8, 3)
    if kind == "fade":
        return [(image * (1 - n / 9)).astype(np.uint8) for n, image in enumerate(images)]
    if kind == "flash":
        images[4] = cv2.add(images[4], (90, 90, 90, 0))
    if kind == "missed scene change":
        images[4:] = [np.ascontiguousarray(image[::-1, ::-1]) for image in images[4:]]
    if kind == "duplicates":
        images[1::2] = images[::2]
    for image in images:
        if kind == "subtitle":
            cv2.putText(image, "Subtitle", (4, 70), cv2.FONT_HERSHEY_SIMPLEX, 0.9, (255, 255, 255), 2, cv2.LINE_AA)
        if kind == "letterbox":
            image[:18] = image[-18:] = 0
    return images[:1] if kind == "one frame" else images


@pytest.mark.ci_cases(
    "lite-pan",
    "lite-missed scene change",
    "lite-letterbox",
    "lite-faithful-pan",
    "lite-faithful-duplicates",
    "lite-faithful-one frame",
    "lite-x2-fade",
    "lite-x2-duplicates",
    "lite-x2-one frame",
    "lite-x2-faithful-flash",
    "lite-x2-faithful-letterbox",
    "lite-x2-faithful-one frame",
    "lite-x2-fast-missed scene change",
    "lite-x2-fast-duplicates",
    "lite-x2-small-pan",
    "lite-x2-small-flash",
    "lite-x2-small-subtitle",
)
@pytest.mark.parametrize(
    "kind", ["pan", "fade", "flash", "missed scene change", "duplicates", "subtitle", "letterbox", "one frame"]
)
def test_no_frame_is_worse_than_lanczos(tmp_path, model, kind):
    assert gains_db(tmp_path, awkward(kind), model, cuts="off").min() > 0


@pytest.mark.slow
@pytest.mark.parametrize("temporal", ["pixel", "latent"])
def test_lite_at_x2_is_about_as_close_as_its_first_stage(tmp_path, temporal):
    lite, first = (
        Model(load_upscaler(name, UpscaleOptions(2), device="cpu"), 2) for name in ("lite", "lite-x2-faithful")
    )
    images = filmed(4, 3)
    assert gains_db(tmp_path, images, lite, temporal=temporal).mean() > gains_db(tmp_path, images, first).mean() - 0.3


@pytest.mark.slow
def test_neighbours_add_detail_in_a_sharp_pan(tmp_path, model):
    """Of fine texture, which downscaling aliases and one frame cannot give back."""
    noise = np.random.default_rng(0).normal(0, 1, (HEIGHT + 10, WIDTH + 10))
    texture = 128 + 60 * cv2.GaussianBlur(noise, (0, 0), 0.8) + 200 * cv2.GaussianBlur(noise, (0, 0), 3)
    images = [np.dstack([texture[n // 2 :, n:][:HEIGHT, :WIDTH].clip(0, 255).astype(np.uint8)] * 3) for n in range(10)]
    with_them, without = (gains_db(tmp_path, images, model, 6, temporal=t)[4:].mean() for t in ("pixel", "off"))
    assert with_them > without + 0.3


@pytest.mark.ci_cases("lite-x2-faithful-40")
@pytest.mark.parametrize("count", [40, pytest.param(500, marks=pytest.mark.slow)])
def test_a_still_shot_does_not_drift(tmp_path, model, count, below):
    """With a little noise: equal frames would only be repeated."""
    noise = np.random.default_rng(0).normal(0, 1.5, (count, HEIGHT, WIDTH, 1))
    gains = gains_db(tmp_path, list((filmed(1, 0)[0] + noise).clip(0, 255).astype(np.uint8)), model, 12)
    assert gains[4:10].mean() > 0.3
    below(gains[4:10].mean() - gains[10:].min(), 0.3)
