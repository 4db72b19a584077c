"""The learned deinterlacer is closer to the ground truth than bwdif, and changes only interpolated lines."""

from fractions import Fraction

import av
import cv2
import numpy as np
import pytest

from image_core.engines.vulkan.gpus import find_gpu
from image_core.kernel.binding import Binding
from osediff_video import Encoding, VideoOptions, load_upscaler, upscale
from osediff_video.chain import build_deinterlace
from osediff_video.files.suffixes import PIPE
from osediff_video.media.deinterlace import stretches, without_combs
from osediff_video.media.interlace.frames import rows_of, woven
from osediff_video.media.interlace.learned import features, network
from osediff_video.media.interlace.learned.alignment import Aligned
from osediff_video.media.interlace.refinement import view_samples
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.sources.open import open_source
from osediff_video.stages.deinterlace import Deinterlace
from osediff_video.workflow.preview.still import around
from tests.osediff_video.media.test_changing_fields import with_ticker
from tests.support.kernels import HERE
from tests.support.woven import PAL, as_video, moments, write_woven


@pytest.fixture(scope="module")
def networks():
    return network.FieldNetworks()


def pan(count=8, height=96, width=128, step=2, seed=0):
    """Return RGB images with more vertical detail than one field holds."""
    noise = np.random.default_rng(seed).normal(size=(height, width + count * step, 3))
    wall = sum(cv2.GaussianBlur(noise, (0, 0), sigma + 0.6, None, sigma) * sigma for sigma in (0.7, 3))
    return [(128 + 70 * wall[:, n * step :][:, :width]).clip(0, 255).astype(np.uint8) for n in range(count)]


def convert_images(images, pix_fmt="yuv420p"):
    return [av.VideoFrame.from_ndarray(image, "rgb24").reformat(format=pix_fmt) for image in images]


def bob_frames(truth, first="tff"):
    """Interlace frames, and return a `Progressive` for each field."""
    frames = map(woven, *[truth[::2], truth[1::2]][:: 1 if first == "tff" else -1])
    stretch = next(stretches(((frame, 0) for frame in frames), first, 2))
    stretch.evidence.first = lambda _: first
    return [image for number in stretch for image in stretch.bobbed(number)]


def measure_error(image, truth):
    return np.square(np.subtract(image, truth, dtype=float)).mean()


@pytest.mark.parametrize("first", ["tff", "bff"])
@pytest.mark.parametrize("pix_fmt", ["yuv420p", "yuv411p", "yuvj422p", "yuv422p10le", "yuv444p16le", "gray", "gbrp"])
def test_each_plane_gains_and_keeps_its_own_lines(networks, pix_fmt, first):
    truth = convert_images(pan(height=71, width=98), pix_fmt)
    for field, (rough, refine) in list(enumerate(bob_frames(truth, first)))[3:5]:
        own = np.s_[(field + (first == "bff")) % 2 :: 2]
        for ours, bwdif, true in zip(*map(view_samples, (refine(networks), rough, truth[field])), strict=True):
            assert np.array_equal(ours[own], true[own])
            assert measure_error(ours, true) < 0.7 * measure_error(bwdif, true)


@pytest.mark.parametrize("pix_fmt", ["yuyv422", "nv12", "p010le", "rgb24", "bgra", "rgb555le", "yuva420p"])
def test_other_formats_come_back_as_they_were(networks, pix_fmt):
    truth = convert_images(pan(), pix_fmt)
    rough, refine = bob_frames(truth)[3]
    made = refine(networks)
    assert made.format.name == pix_fmt
    assert np.array_equal(*(rows_of(frame.planes[0])[1::2, :128] for frame in (made, truth[3])))
    ours, bwdif, true = (frame.to_ndarray(format="rgb24") for frame in (made, rough, truth[3]))
    assert measure_error(ours, true) < measure_error(bwdif, true)


@pytest.mark.parametrize("size", [(8, 8), (9, 35), (130, 10)], ids=str)
@pytest.mark.parametrize("pix_fmt", ["yuv420p", "yuv422p"])
def test_two_tiny_frames_are_enough(networks, size, pix_fmt):
    truth = convert_images(pan(4, *size), pix_fmt)
    for true, (_, refine) in zip(truth, bob_frames(truth), strict=True):
        assert measure_error(view_samples(refine(networks))[0], view_samples(true)[0]) < 100


def test_a_single_frame_keeps_the_lines_of_bwdif():
    assert [image.refine for image in bob_frames(convert_images(pan(2)))] == [None, None]


def test_a_still_scene_is_woven_exactly(networks):
    truth = convert_images(pan(step=0))
    for _, refine in bob_frames(truth)[1:-1]:
        assert np.array_equal(refine(networks).to_ndarray(), truth[0].to_ndarray())


@pytest.mark.parametrize(
    "images",
    [pan(3) + pan(5, seed=1), [pan()[n // 2] for n in range(8)], [pan()[n ^ 1] for n in range(8)]],
    ids=["cut within a frame", "progressive", "wrong order"],
)
def test_no_field_of_bad_input_is_worse_than_with_bwdif(networks, images):
    truth = convert_images(images)
    for true, (rough, refine) in zip(truth, bob_frames(truth), strict=True):
        ours, bwdif = (measure_error(frame.to_ndarray(), true.to_ndarray()) for frame in (refine(networks), rough))
        assert ours <= bwdif


@pytest.mark.parametrize("kind", HERE)
def test_the_kernel_gives_the_features_of_numpy(kind, monkeypatch):
    rng, results = np.random.default_rng(0), []
    planes, shifts, weights = (
        9 * rng.standard_normal(one, np.float32) for one in ((7, 20, 24), (4, 5, 6), (10, 6, 64))
    )
    for binding in (Binding(HERE[kind]), None):
        monkeypatch.setattr(features, "shared_binding", lambda binding=binding: binding)
        found = features.extract_features(Aligned(planes[:, ::-1], shifts))
        results.append((found, features.weigh_taps(found, weights)))
    assert all(map(np.array_equal, results[0][0], results[1][0]))
    np.testing.assert_allclose(results[0][1], results[1][1], atol=1e-3)


def test_bands_have_no_seam(networks, monkeypatch):
    refine = bob_frames(convert_images(pan(height=280, width=48)))[3].refine
    whole = refine(networks).to_ndarray()
    monkeypatch.setattr(network, "BAND_PIXELS", 1)
    assert measure_error(refine(networks).to_ndarray(), whole) < 1e-3


def test_only_a_ticker_is_refined_and_not_the_picture_behind_it(networks):
    frames = convert_images(with_ticker(moments(8)))
    (rough, refine), _ = list(without_combs(((frame, 0) for frame in frames), lambda _: None))[4]
    changed = view_samples(refine(networks))[0] != view_samples(rough)[0]
    assert changed[72:88].any() and not changed[:56].any()


@pytest.mark.parametrize("flag", ["tff", "bff"])
def test_the_flag_decides_the_field_where_motion_does_not(networks, tmp_path, flag):
    with av.open(write_woven(tmp_path / "in.mkv", as_video(pan(), flag), PAL, flag)) as container:
        stretch = next(stretches(iter([(frame, 0) for frame in container.decode(video=0)]), "auto", 4))
    results, _ = [], list(stretch)
    for first in ("auto", flag):
        stretch.evidence.first = lambda _, first=first: first
        results.append([refine(networks).to_ndarray() for _, refine in stretch.bobbed(2)])
    assert np.array_equal(*results)


@pytest.mark.parametrize("engine", ["torch", pytest.param("vulkan", marks=pytest.mark.slow)])
def test_every_engine_gives_the_same_lines(networks, engine):
    if engine == "vulkan" and find_gpu() is None:
        pytest.skip("needs the extra vulkan and a driver")
    notes, refine = [], bob_frames(convert_images(pan()))[3].refine
    other = network.FieldNetworks(load_upscaler("lite-x2", device="cpu", engine=engine, report=notes.append).runtime)
    assert measure_error(refine(other).to_ndarray(), refine(networks).to_ndarray()) < 1e-3
    assert not any("continuing on the CPU" in note for note in notes)


@pytest.fixture
def source(tmp_path):
    return write_woven(tmp_path / "in.mkv", as_video(pan(24)), PAL, "tff")


def read_frames(path, **options):
    return list(open_source(path, VideoOptions(**options))[0].frames())


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("mode", ["auto", "on"])
def test_a_job_uses_it_unless_told_otherwise(source, tmp_path, mode):
    rough = read_frames(source, deinterlace=mode, crop="100x80+8+6")
    refined = list(Deinterlace(threads=2).run(iter(rough)))
    assert not np.array_equal(rough[3].planes.y, refined[3].planes.y)
    for options, expected in (({}, refined), ({"deinterlacer": "bwdif"}, rough)):
        video, target = VideoOptions(deinterlace=mode, crop="100x80+8+6", **options), tmp_path / f"{len(options)}.mkv"
        assert upscale(source, target, model="none", scale=1, video=video, encoding=Encoding("ffv1")).verification.ok
        for made, wanted in zip(read_frames(target, deinterlace="off"), expected, strict=True):
            assert np.array_equal(made.planes.y, wanted.planes.y)


def test_a_still_uses_it_and_live_video_does_not(source):
    images, at, _, _ = around(source, Fraction(1, 10))
    assert np.array_equal(images[at], Deinterlace().refine_frame(read_frames(source)[5]).image)
    plans = (plan_video(Order(source, PIPE, 1, options=VideoOptions(realtime=live))) for live in (False, True))
    assert [len(build_deinterlace(plan, load_upscaler("none"))) for plan in plans] == [1, 0]
