"""DPX and EXR files come back as they were, and what cannot be carried is refused."""

import io
import sys

import numpy as np
import OpenImageIO as oiio  # noqa: N813 - as in its manual
import pytest

from image_core.errors import ImageError, OutputError
from osediff_video.images import dpx, exr
from osediff_video.images.highlights import keep_highlights
from osediff_video.images.image_file import ImageFile, encode_image, read_image, write_image
from osediff_video.images.scene_linear import to_codes, to_light
from osediff_video.sources.frame_headers import read_header
from tests.support.cinema_files import make_spec, read_file, write_by_ffmpeg, write_dpx, write_exr, write_file
from tests.support.media_files import sample_image


def copy(source, suffix=None):
    target = source.with_name(f"copy{suffix or source.suffix}")
    write_image(target, read_image(source).fitted(target.suffix)[0])
    return target


@pytest.mark.parametrize("width", [24, 23])
@pytest.mark.parametrize(
    "pix_fmt", ["gray", "gray16le", "rgb24", "rgba", "rgb48be", "rgba64le", "gbrp10be", "gbrp12le"]
)
def test_a_dpx_of_ffmpeg_comes_back_byte_for_byte(tmp_path, pix_fmt, width):
    source = write_by_ffmpeg(tmp_path / "a.dpx", pix_fmt, size=(5, width))
    assert copy(source).read_bytes() == source.read_bytes()


@pytest.mark.parametrize("packing", ["Packed", "Filled, method A", "Filled, method B"])
@pytest.mark.parametrize("channels", [1, 3, 4])
@pytest.mark.parametrize("bits", [8, 10, 12, 16])
def test_a_dpx_of_openimageio_keeps_its_code_values_and_its_header(tmp_path, bits, channels, packing):
    source = write_dpx(tmp_path / "a.dpx", 7, bits, channels, (5, 23), **{"dpx:Packing": packing})
    (before, header), (after, kept) = read_file(source), read_file(copy(source))
    assert np.array_equal(before, after) and kept == header and header["smpte:KeyCode"][3] == 7
    assert np.abs(read_image(source).image[..., 0] - before[..., 0].astype(int)).max() <= 1


@pytest.mark.parametrize("device", [b"", b"Scanity"])
@pytest.mark.parametrize(("bits", "channels"), [(10, 1), (10, 4), (12, 1), (12, 4)])
def test_ffmpeg_reads_the_filled_layouts_that_it_cannot_write(bits, channels, device):
    header = dpx.create_header(channels, bits).put(dpx.PACKING, "H", dpx.FILLED_A).put(dpx.INPUT_DEVICE, "7s", device)
    codes = np.random.default_rng(0).integers(0, 1 << bits, (5, 23, channels))
    pixels = np.rint(codes * 65535 / ((1 << bits) - 1)).astype(np.uint16)
    data = dpx.encode(pixels, header)
    assert np.abs(dpx.decode(data, dpx.read_header(io.BytesIO(data), len(data))) - pixels.astype(int)).max() <= 1


def test_a_damaged_dpx_is_read_or_refused_with_a_reason(tmp_path):
    whole = write_by_ffmpeg(tmp_path / "a.dpx", "gbrp10le").read_bytes()
    rng = np.random.default_rng(0)
    for place in [*range(4, 20), *range(768, 820)]:
        data = bytearray(whole[: rng.integers(len(whole))] if place % 5 == 0 else whole)
        data[place : place + 1] = rng.bytes(1)
        (tmp_path / "a.dpx").write_bytes(data)
        header = read_header(tmp_path / "a.dpx")
        if header.problem:
            assert "DPX" in header.problem
        else:
            assert read_image(tmp_path / "a.dpx").image.shape[1::-1] == header.size


def test_the_curve_returns_every_half_float():
    halves = np.arange(65536, dtype=np.uint16).view(np.float16)
    halves = np.sort(halves[np.isfinite(halves)])[None]
    codes = to_codes(halves)
    light, back = halves.astype(float), to_light(codes, np.float16).astype(float)
    assert (np.diff(codes.astype(int)) >= 0).all() and back[light == 0].max() == 0
    assert np.array_equal(back[light >= 1 / 128], light[light >= 1 / 128])
    assert np.abs(back - light)[light >= 0].max() < 4e-6
    assert np.allclose(back[light >= -16], light[light >= -16], rtol=1e-3, atol=2e-5)


@pytest.mark.parametrize("channels", [1, 3, 4])
@pytest.mark.parametrize("dtype", [np.float16, np.float32])
def test_an_exr_keeps_its_type_attributes_and_windows(tmp_path, dtype, channels):
    light = np.exp2(np.random.default_rng(0).uniform(-6, 12, (10, 12, channels))).astype(dtype)
    light[..., 3:] = np.linspace(0, 1, 12)[:, None]
    light[0, :, 0] = -0.25
    attributes = {"compression": "piz", "Copyright": "é", "lens": 35.0, "PixelAspectRatio": 2.0}
    source = write_exr(tmp_path / "a.exr", light, 3, (-2, 5), (16, 12), **attributes)
    after, header = read_file(copy(source))
    assert header == read_file(source)[1]
    assert np.allclose(after, light, rtol=2**-10, atol=2e-5)


def test_an_exr_of_ffmpeg_gets_no_date(tmp_path):
    source = write_by_ffmpeg(tmp_path / "a.exr", "gbrpf32le", format="half", compression="zip16")
    assert read_file(copy(source))[1] == read_file(source)[1]


def test_lossy_compression_is_not_applied_again_and_nan_is_reported(tmp_path):
    light = (sample_image(0, 16, 24) / 100 + 0.1).astype(np.float16)
    source = write_exr(tmp_path / "a.exr", light, compression="dwaa")
    after, header = read_file(copy(source))
    assert header["compression"] == "zip" and np.array_equal(after, read_file(source)[0])
    light[0, 0] = np.nan, np.inf, 1
    file = read_image(write_exr(tmp_path / "b.exr", light))
    assert "NaN" in file.notes[0] and to_light(file.image, np.float16)[0, 0].tolist() == [0, 65504, 1]


def test_other_formats_get_srgb_and_straight_alpha(tmp_path):
    image = sample_image(0, 16, 24)
    alpha = np.full((16, 24), 51, np.uint8)
    write_image(tmp_path / "a.png", ImageFile(image, alpha))
    linear = copy(tmp_path / "a.png", ".exr")
    expected = 0.2 * np.where(image > 10, ((image / 255 + 0.055) / 1.055) ** 2.4, image / 255 / 12.92)
    assert np.allclose(read_file(linear)[0][..., :3], expected, rtol=1e-3, atol=1e-5)
    shown, lost = read_image(linear).fitted(".png")
    assert np.abs(shown.image / 257 - image).max() < 0.2 and "highlights" in lost[0]
    assert np.array_equal(read_file(copy(tmp_path / "a.png", ".dpx"))[0], np.dstack([image, alpha]))


def write_layers(path):
    pixels = np.zeros((4, 4, 5), np.float16)
    spec = make_spec(pixels)
    spec.channelnames = "R", "G", "B", "A", "depth.Z"
    write_file(path, pixels, spec)


def write_parts(path):
    pixels = np.zeros((4, 4, 3), np.float16)
    writer = oiio.ImageOutput.create(str(path))
    assert writer.open(str(path), (make_spec(pixels), make_spec(pixels))) and writer.write_image(pixels)
    assert writer.open(str(path), make_spec(pixels), "AppendSubimage") and writer.write_image(pixels) and writer.close()


def write_integers(path):
    write_exr(path, np.zeros((4, 4, 3), np.uint32))


def write_half_a_file(path):
    data = write_exr(path, np.random.default_rng(0).random((64, 64, 3), np.float32)).read_bytes()
    path.write_bytes(data[: len(data) // 2])


@pytest.mark.parametrize(
    ("write", "cause"),
    [
        (write_layers, r"depth\.Z"),
        (write_parts, "2 parts"),
        (write_integers, "integers"),
        (write_half_a_file, "cut off"),
    ],
)
def test_an_exr_that_cannot_be_carried_is_refused(tmp_path, write, cause):
    write(tmp_path / "a.exr")
    with pytest.raises(ImageError, match=cause):
        read_image(tmp_path / "a.exr")


def test_only_exr_needs_the_extra(tmp_path, monkeypatch):
    scan = write_dpx(tmp_path / "a.dpx")
    plate = write_exr(tmp_path / "a.exr", np.zeros((4, 4, 3), np.float16))
    monkeypatch.setitem(sys.modules, "OpenEXR", None)
    assert encode_image(read_image(scan), ".dpx")
    with pytest.raises(ImageError, match=r"extra exr.*install.*OpenEXR"):
        read_image(plate)
    with pytest.raises(OutputError, match="extra exr"):
        exr.check_writable("b.exr")


def test_a_highlight_gets_its_energy_and_no_overshoot():
    light = np.full((12, 12, 3), 0.18)
    light[4:8, 4:8] = 16
    source = to_codes(light)
    noise = np.random.default_rng(0).integers(-500, 500, (24, 24, 3))
    result = to_light(keep_highlights(source, (source.repeat(2, 0).repeat(2, 1) + noise).astype(np.uint16)))
    assert result.max() <= 16.01 and result[8:16, 8:16].mean() == pytest.approx(16, rel=0.02)
    assert np.ptp(result[:6]) == 0 and result.min() == pytest.approx(0.18, rel=0.01)
