"""A format that holds less gets a conversion: legible lettering, tone-mapped HDR, and no coarser colour than needed."""

import cv2
import numpy as np
import pytest
from PIL import Image

from osediff_video import Encoding, VideoOptions, read_frame, upscale
from osediff_video.files.suffixes import PIPE
from osediff_video.images.conversion import choose_background, convert_picture, encode_level
from osediff_video.images.hdr_stills import to_srgb
from osediff_video.images.image_file import ImageFile, read_image, wrap_frame, write_image
from osediff_video.media.probe import probe
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.types import ColorTags
from tests.support.media_files import read
from tests.support.photographs import draw_photograph

WHITE = 255, 255, 255
BLACK = 0, 0, 0
RED = 220, 0, 0
YELLOW = 255, 230, 0
PQ = ColorTags(0, 9, 16, True)
HLG = ColorTags(0, 9, 18, True)
PLAIN = {"model": "none", "scale": 1}


def draw_letters(*colors):
    """Return RGBA with a line of text in each colour. What is hidden has the first colour too."""
    pixels = np.zeros((64, 96, 4), np.uint8)
    pixels[..., :3] = colors[0]
    for line, color in enumerate(colors):
        mask = cv2.putText(np.zeros((64, 96), np.uint8), "Hello", (4, 17 + 21 * line), 0, 0.7, 255, 2) > 127
        pixels[mask] = (*color, 255)
    return pixels


def measure_contrast(image, letters):
    """Return the least difference in luma between a colour of the letters and the background."""
    luma = cv2.cvtColor(np.ascontiguousarray(image), cv2.COLOR_RGB2GRAY)
    visible = letters[..., 3] > 0
    masks = (visible & (letters[..., :3] == color).all(2) for color in np.unique(letters[visible, :3], axis=0))
    return min(abs(np.median(luma[mask]) - np.median(luma[~visible])) for mask in masks)


def save(file, path):
    result, notes = file.fitted(path.suffix)
    write_image(path, result)
    return read_image(path), "; ".join(notes)


@pytest.mark.parametrize("suffix", [".jpg", ".bmp"])
@pytest.mark.parametrize(
    ("colors", "name"),
    [([BLACK], "white"), ([RED], "white"), ([WHITE], "black"), ([YELLOW], "black"), ([WHITE, BLACK], "grey")],
)
def test_lettering_stays_legible(tmp_path, suffix, colors, name):
    letters = draw_letters(*colors)
    result, note = save(ImageFile(letters[..., :3], letters[..., 3]), tmp_path / f"a{suffix}")
    assert measure_contrast(result.image, letters) > 100
    assert f"put on {name};" in note


def test_partial_transparency_is_blended_at_any_depth():
    for dtype, top in ((np.uint8, 255), (np.uint16, 65535)):
        image = np.zeros((1, 3, 3), dtype)
        alpha = np.array([[0, top // 5, top]], dtype)
        result = convert_picture(image, alpha, PQ, choose_background([(image, alpha)]), keeps_color=True)
        assert result[0, :, 0] / top == pytest.approx([0.58, 0.464, 0], abs=0.003)  # the white of PQ is 58%


def test_a_wholly_transparent_or_opaque_image_keeps_its_colours(tmp_path):
    photo = draw_photograph()
    for opacity in (0, 255):
        result, note = save(ImageFile(photo, np.full(photo.shape[:2], opacity, np.uint8)), tmp_path / f"{opacity}.bmp")
        assert np.array_equal(result.image, photo)
        assert bool(note) == (opacity == 0)


@pytest.mark.parametrize("suffix", [".jpg", ".webp", ".avif", ".tif", ".bmp"])
@pytest.mark.parametrize(("color", "white"), [(PQ, 0.58), (HLG, 0.75)])
def test_an_hdr_image_is_tone_mapped_unless_it_stays_tagged(tmp_path, suffix, color, white):
    assert encode_level(1, color) == pytest.approx(white, abs=0.003)
    image = np.full((16, 16, 3), round(65535 * white), np.uint16)
    tagged, note = save(wrap_frame(image, None, color, "lossless"), tmp_path / "hdr.png")
    assert tagged.color == color
    assert not note
    result, note = save(tagged, tmp_path / f"sdr{suffix}")
    assert 230 < read_frame(tmp_path / f"sdr{suffix}").mean() < 245
    assert not result.color.is_hdr
    assert "tone-mapped" in note


@pytest.mark.parametrize(
    ("source", "options", "target", "sampling"),
    [
        (".webp", {"lossless": True}, ".webp", "lossless"),
        (".png", {}, ".webp", "lossless"),
        (".png", {}, ".jpg", "4:4:4"),
        (".tif", {}, ".avif", "4:4:4"),
        (".jpg", {"subsampling": "4:4:4"}, ".jpg", "4:4:4"),
        (".jpg", {"subsampling": "4:4:4"}, ".webp", "lossless"),
        (".jpg", {"subsampling": "4:2:2"}, ".jpg", "4:2:2"),
        (".avif", {"subsampling": "4:4:4"}, ".avif", "4:4:4"),
        (".jpg", {}, ".jpg", "4:2:0"),
        (".webp", {}, ".webp", "4:2:0"),
        (".avif", {}, ".jpg", "4:2:0"),
    ],
)
def test_a_result_has_the_colour_detail_of_its_source(tmp_path, source, options, target, sampling):
    image = np.full((32, 32, 3), (0, 0, 255), np.uint8)
    image[:, ::3] = RED
    Image.fromarray(image).save(tmp_path / f"in{source}", **options)
    before = read_image(tmp_path / f"in{source}")
    after, _ = save(before, tmp_path / f"out{target}")
    assert after.sampling == sampling
    assert np.std(after.image.astype(float) - before.image) <= {"lossless": 0, "4:4:4": 4}.get(sampling, 255)


def write_animation(path, pictures):
    if path.suffix:
        first, *rest = map(Image.fromarray, pictures)
        first.save(
            path, save_all=True, append_images=rest, duration=40, lossless=True, disposal=2 * (".gif" in path.name)
        )
        return path
    path.mkdir()
    for number, picture in enumerate(pictures):
        Image.fromarray(picture).save(path / f"{number}.png")
    return path


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(
    ("source", "target", "encoding"),
    [
        ("in.gif", "out.mp4", Encoding()),
        ("in.webp", "out.mkv", Encoding("x264", bitrate="300k")),
        ("in", "out/%d.jpg", Encoding()),
    ],
)
def test_all_frames_get_one_background_that_suits_them_all(tmp_path, source, target, encoding):
    pictures = [np.roll(draw_letters(color), 9 * shift, 0) for shift, color in enumerate((WHITE, WHITE, BLACK))]
    result = upscale(write_animation(tmp_path / source, pictures), tmp_path / target, encoding=encoding, **PLAIN)
    assert result.verification is None or result.verification.ok
    assert any("put on grey" in note for note in result.notes)
    for number, picture in enumerate(pictures):
        image = read_frame(result.target, number / 25)
        assert measure_contrast(image, picture) > 100
        assert abs(np.median(image) - 128) <= 2


@pytest.mark.integration
def test_a_long_video_is_sampled_for_its_background(tmp_path, monkeypatch):
    monkeypatch.setattr("osediff_video.sources.background.MOST_PIXELS", 100)
    frames = write_animation(tmp_path / "in", [draw_letters(WHITE)] * 8 + [draw_letters(BLACK)] * 8)
    for source in (frames, upscale(frames, tmp_path / "in.webm", **PLAIN).target):
        result = upscale(source, tmp_path / "out.mp4", overwrite=True, **PLAIN)
        assert any("put on grey" in note for note in result.notes)
    part = upscale(source, tmp_path / "part.mp4", video=VideoOptions(start_s="0.4"), **PLAIN)
    assert any("put on white" in note for note in part.notes)


@pytest.mark.integration
@pytest.mark.parametrize(("color", "bitrate"), [(PQ, None), (HLG, "2M")])
def test_hdr_video_is_tone_mapped_for_eight_bits(tmp_path, color, bitrate):
    image = np.uint16(cv2.GaussianBlur(draw_photograph(), (0, 0), 3) * 170.0)
    (tmp_path / "in").mkdir()
    for number in range(2):
        write_image(tmp_path / "in" / f"{number}.png", wrap_frame(image, None, color, "lossless"))
    hdr = upscale(tmp_path / "in", tmp_path / "hdr.mkv", encoding=Encoding("ffv1", pix_fmt="yuv444p10le"), **PLAIN)
    assert probe(hdr.target).color.is_hdr
    result = upscale(
        hdr.target, tmp_path / "sdr.mp4", encoding=Encoding("x264", pix_fmt="yuv420p", bitrate=bitrate), **PLAIN
    )
    assert result.verification.ok
    assert probe(result.target).color.transfer == 1
    assert any("tone-mapped" in note for note in result.notes)
    assert np.abs(read(result.target)[0].image - to_srgb(image, color) / 257).mean() < 4


@pytest.mark.integration
def test_frames_of_a_lossless_animation_stay_lossless(tmp_path):
    pictures = [draw_photograph(seed) for seed in range(2)]
    upscale(write_animation(tmp_path / "in.webp", pictures), tmp_path / "out" / "%d.webp", **PLAIN)
    assert np.array_equal(read_image(tmp_path / "out" / "2.webp").image, pictures[1])


def test_a_pipe_reports_the_lost_metadata_of_an_animation(tmp_path):
    first, second = (Image.fromarray(draw_photograph(seed)) for seed in range(2))
    first.save(tmp_path / "in.webp", save_all=True, append_images=[second], xmp=b"<x:xmpmeta/>")
    plan = plan_video(Order(tmp_path / "in.webp", PIPE, 1, Encoding(), VideoOptions()))
    assert any("(XMP)" in note for note in plan.notes)
