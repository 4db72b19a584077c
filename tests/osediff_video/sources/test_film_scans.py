"""A sequence that becomes a sequence keeps its names, its format, its profile and its headers."""

from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video import VideoOptions, upscale
from osediff_video.images.heic import make_profile
from osediff_video.images.image_file import ImageFile, read_image, write_image
from osediff_video.planning.kept_names import FrameNames
from tests.cli.test_cli import run
from tests.support.cinema_files import read_file, write_by_ffmpeg, write_dpx, write_exr
from tests.support.media_files import sample_image
from tests.test_docs import ROOT, commands_of, read

pytestmark = pytest.mark.integration

NUMBERS = 1001, 1002, 1006
COPY = "--model", "none", "--scale", 1
DOUBLE = "--model", "none", "--scale", 2
PROPHOTO = make_profile([(0.7347, 0.2653), (0.1596, 0.8404), (0.0366, 0.0001)], (0.3457, 0.3585))


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_shot(suffix, write, folder="in"):
    Path(folder).mkdir()
    paths = [Path(folder, f"shot.{number}{suffix}") for number in NUMBERS]
    for number, path in zip(NUMBERS, paths, strict=True):
        write(path, number)
    return paths


def list_names(folder="out"):
    return sorted(path.name for path in Path(folder).iterdir())


def draw_light(number, channels=3, size=(16, 24)):
    light = np.exp2(np.random.default_rng(number).uniform(-6, 8, (*size, channels))).astype(np.float16)
    light[..., 3:] = np.linspace(-1, 1, size[1]).clip(0, 1)[:, None]
    return light


def write_tiff(path, number, **facts):
    write_image(path, ImageFile(sample_image(number, 16, 24, np.uint16), **facts))


def write_transparent_tiff(path, number):
    write_tiff(path, number, alpha=np.tri(16, 24, dtype=np.uint16) * 40000, icc=PROPHOTO)


@pytest.mark.parametrize(
    ("suffix", "write"),
    [
        (".dpx", write_dpx),
        (".DPX", lambda path, number: write_dpx(path, number, 12, 4)),
        (".dpx", lambda path, number: write_by_ffmpeg(path, "gbrp10be", number)),
        (".exr", lambda path, number: write_exr(path, draw_light(number, 4), number, (number - 1003, 2), (30, 16))),
        (".tif", lambda path, number: write_by_ffmpeg(path, "gray16le", number, compression_algo="raw")),
        (".tiff", write_transparent_tiff),
    ],
    ids=["dpx", "dpx with alpha", "dpx of ffmpeg", "exr with moving windows", "grey tiff", "prophoto"],
)
def test_a_copy_has_the_same_names_samples_and_headers(suffix, write):
    sources = write_shot(suffix, write)
    run("upscale", "in", "-o", "out", "--strict", *COPY)
    assert list_names() == list_names("in")
    for source in sources:
        (before, header), (after, kept) = read_file(source), read_file(Path("out", source.name))
        assert np.allclose(before, after, rtol=0, atol=1e-5) and before.dtype == after.dtype
        if "tif" in suffix:
            assert kept["compression"] == header["compression"]
            assert read_image(Path("out", source.name)).icc == read_image(source).icc
        else:
            assert str(kept) == str(header)  # FFmpeg's short header gives NaN


@pytest.mark.slow
def test_patterns_keep_the_numbers_and_the_former_names_replace_a_result():
    write_shot(".tif", write_tiff)
    run("upscale", "in/shot.%04d.tif", "-o", "out/v2_%06d.dpx", *COPY)
    assert list_names() == [f"v2_{number:06d}.dpx" for number in NUMBERS]
    assert np.array_equal(read_file("out/v2_001006.dpx")[0], read_file("in/shot.1006.tif")[0])
    run("upscale", "in", "-o", "other", *COPY)
    run("upscale", "in", "-o", "other", "--no-keep-names", "--overwrite", *COPY)
    assert list_names("other") == [f"frame_0000000{number}.png" for number in (1, 2, 3)]


@pytest.mark.slow
def test_lossy_frames_become_png_unless_asked():
    write_shot(".jpg", lambda path, number: Image.fromarray(sample_image(number, 16, 24)).save(path))
    run("upscale", "in", "-o", "out", *COPY)
    assert list_names() == [f"shot.{number}.png" for number in NUMBERS]
    run("upscale", "in", "-o", "out", "--keep-names", "--overwrite", *COPY)
    assert list_names() == list_names("in")


@pytest.mark.slow
def test_new_frames_are_numbered_anew_and_have_no_timecode():
    write_shot(".dpx", write_dpx)
    run("upscale", "in", "-o", "out", "--interpolate", "2x", *COPY)
    assert list_names() == [f"frame_0000000{number}.dpx" for number in range(1, 7)]
    header = read_file("out/frame_00000002.dpx")[1]
    assert header["dpx:Transfer"] == "Printing density" and not {"smpte:TimeCode", "smpte:KeyCode"} & set(header)


def test_windows_and_pixel_aspect_follow_the_picture():
    write_shot(
        ".exr", lambda path, number: write_exr(path, draw_light(0), number, (-2, 4), (20, 22), PixelAspectRatio=2.0)
    )
    run("upscale", "in", "-o", "out", *DOUBLE)
    run("image", "in/shot.1001.exr", *DOUBLE)
    for path in ("out/shot.1001.exr", "in/shot.1001_x2.exr"):
        header = read_file(path)[1]
        assert (header["data"], header["display"], header["PixelAspectRatio"]) == ((-4, 8, 48, 32), (0, 0, 40, 44), 2)
    run("upscale", "in/shot.%04d.exr", "-o", "turned", "--rotate", 90, *COPY)
    header = read_file("turned/shot.1001.exr")[1]
    assert (header["data"], header["display"], header["PixelAspectRatio"]) == ((0, 0, 22, 24), (0, 0, 22, 24), 0.5)


@pytest.mark.slow
def test_the_default_model_keeps_a_highlight_of_16_and_leaves_empty_pixels_empty():
    light = np.dstack([sample_image(0, 32, 48) / 600, np.ones((32, 48))]).astype(np.float16)
    light[8:14, 8:14, :3] = 16
    light[:, 36:] = 0
    write_shot(".exr", lambda path, number: write_exr(path, light, number))
    upscale("in", "out", scale=2, video=VideoOptions(end_s=0.08))
    run("image", "in/shot.1001.exr", "-o", "one.exr", "--scale", 2)
    for path in ("out/shot.1002.exr", "one.exr"):
        result = read_file(path)[0].astype(float)
        assert result[16:28, 16:28, :3].mean() == pytest.approx(16, rel=0.05) and result.max() <= 16.8
        assert not result[:, 76:].any() and (result[:, :68, 3] == 1).all()


def test_small_highlights_keep_their_level_at_x4():
    light = np.dstack([sample_image(0, 32, 48) / 600, np.ones((32, 48))]).astype(np.float16)
    patches = {1: 4, 4: 28}  # by their width, where they begin; one of 2 pixels loses 7 %, as the manual says
    for width, left in patches.items():
        light[8 : 8 + width, left : left + width, :3] = 16
    write_shot(".exr", lambda path, number: write_exr(path, light, number))
    run("image", "in/shot.1001.exr", "-o", "one.exr", "--scale", 4)
    result = read_file("one.exr")[0].astype(float)
    for width, left in patches.items():
        assert result[32 : 32 + 4 * width, 4 * left : 4 * (left + width), :3].mean() == pytest.approx(16, rel=0.05)


def test_small_colour_bars_pass_the_verification_as_a_video():
    bars = np.repeat([[[int(bit) for bit in f"{number:03b}"] for number in range(8)]], 12, 1).repeat(64, 0) * 65535
    write_shot(".dpx", lambda path, _: write_image(path, ImageFile(bars.astype(np.uint16))))
    assert upscale("in", "out.mp4", model="none", scale=1).verification.ok


def test_a_damaged_frame_gets_no_other_frames_timecode():
    write_shot(".dpx", write_dpx)[1].write_bytes(b"SDPX")
    assert "shot.1002.dpx" in run("upscale", "in", "-o", "out", *COPY, code=1)
    upscale("in", "out", model="none", scale=1, video=VideoOptions(allow_damaged=True))
    assert ["smpte:TimeCode" in read_file(Path("out", name))[1] for name in list_names()] == [True, False, True]


@pytest.mark.parametrize(
    ("suffix", "words", "cause"),
    [
        (".tif", "-o out/%04d.jxl", "cannot be written as .jxl"),
        (".tif", "-o out/%04d.tga", "cannot be written as .tga"),
        (".tif", "-o out.psd", "cannot be written as .psd"),
        (".tif", "-o out/%04d.dpx --strict", "to sRGB"),
        (".tif", "-o out.mkv --strict", "to sRGB"),
        (".dpx", "-o out/%04d.tif --strict", "keycode"),
        (".exr", "-o out/%04d.png --strict", "highlights"),
        (".exr", "-o out --brightness 1", "--brightness"),
    ],
)
def test_what_cannot_be_kept_is_refused_before_the_work(suffix, words, cause):
    writers = {
        ".dpx": write_dpx,
        ".tif": write_transparent_tiff,
        ".exr": lambda path, n: write_exr(path, draw_light(n)),
    }
    write_shot(suffix, writers[suffix])
    assert cause in run("upscale", "in", *words.split(), *COPY, code=1)
    assert list_names(".") == ["in"]


def test_a_job_of_the_last_release_ends_as_it_began(monkeypatch):
    Path("in").mkdir()
    for number in range(26):
        write_tiff(Path(f"in/{number}.tif"), number, icc=PROPHOTO)
    settings = {"model": "none", "scale": 1, "video": VideoOptions(fps=6)}  # segments of 24 frames

    def stop(progress):
        if progress.frames == 26:
            raise KeyboardInterrupt

    with monkeypatch.context() as former, pytest.raises(KeyboardInterrupt):  # FFV1 segments in sRGB
        former.setattr("osediff_video.planning.plan.plan_template", lambda *_: None)
        former.setattr(FrameNames, "suffix", None)
        upscale("in", "out", progress=stop, **settings)
    manifest = read_sealed(Path("out.osediff/manifest.json"))
    manifest["settings"]["keep_names"] = False
    del manifest["detected"]["keeps_profile"]
    write_sealed(Path("out.osediff/manifest.json"), manifest)
    assert Path("out.osediff/00000.mkv").exists() and upscale("in", "out", **settings).resumed == 24
    for number in (0, 25):
        result = read_image(Path(f"out/frame_{number + 1:08d}.png"))
        assert result.icc is None and np.array_equal(result.image, read_image(Path(f"in/{number}.tif")).in_srgb().image)
    assert upscale("in", "out", **settings).already_finished


@pytest.mark.slow
def test_the_guide_runs():
    write_shot(".dpx", lambda path, number: write_dpx(path, number, size=(32, 48)), "scan")
    write_shot(".exr", lambda path, number: write_exr(path, draw_light(number, 4), number), "plate")
    for words in commands_of(read(ROOT / "docs/scans.md")):
        assert "without effect" not in run(*words)
    assert list_names("scan_4k") == list_names("scan") and list_names("plate_x2") == [f"v2.{n}.exr" for n in NUMBERS]
