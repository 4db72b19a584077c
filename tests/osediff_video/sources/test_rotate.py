"""`rotate`, `crop` and the overrides of matrix and range, for every kind of source."""

import io
import itertools

import av
import numpy as np
import pytest
from PIL import Image

from osediff_video import Encoding, VideoOptions, probe, read_frame, upscale, upscale_frames, upscale_image
from osediff_video.images.multi_picture import end_of_jpeg
from osediff_video.media.probe import QUARTER_TURNS, matrix_of, orientation_of
from osediff_video.sources.open import open_source
from osediff_video.types import UPRIGHT, Orientation
from tests.cli.test_cli import run
from tests.osediff_video.images.test_phone_photos import GAIN, XMP
from tests.support.media_files import sample_image

TURNS = [Orientation(*flags) for flags in itertools.product((False, True), repeat=3)]
PICTURE = sample_image(0, 48, 64)
AS_IT_IS = "--model", "none", "--scale", 1


def write_clip(path, tag=0, pixel=1, **color):
    with av.open(path, "w") as container:
        stream = container.add_stream("libx264", 25, width=64, height=48, pix_fmt="yuv444p", options={"crf": "0"})
        stream.codec_context.sample_aspect_ratio = pixel
        for name, value in color.items():
            setattr(stream.codec_context, name, value)
        if tag:
            stream.set_display_matrix(QUARTER_TURNS[tag])
        planes = np.ascontiguousarray(PICTURE.transpose(2, 0, 1) // 2 + 64)
        for _ in range(2):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(planes, "yuv444p")))
        container.mux(stream.encode())
    return path


def read_first(path, **options):
    return next(open_source(path, VideoOptions(**options))[0].frames()).image


def test_turns_compose_and_have_a_display_matrix():
    for first, second in itertools.product(TURNS, repeat=2):
        assert np.array_equal(first.then(second)(PICTURE), second(first(PICTURE)))
    assert all(orientation_of(matrix_of(turn)) == turn for turn in TURNS if turn != UPRIGHT)


@pytest.mark.parametrize(("typed", "meant"), [(90, "90"), ("-90", "270"), ("180°", "180"), (0, None), (360.0, None)])
def test_an_angle_has_one_spelling(typed, meant):
    assert VideoOptions(rotate=typed).rotate == meant


def test_another_angle_is_refused():
    with pytest.raises(ValueError, match="90, 180 or 270"):
        VideoOptions(rotate=45)


@pytest.mark.parametrize("degrees", [90, 180, 270])
@pytest.mark.parametrize("kind", ["video", "tagged video", "folder", "animation"])
def test_a_source_is_turned_clockwise_and_then_cropped(tmp_path, kind, degrees):
    if kind == "folder":
        source = tmp_path
        Image.fromarray(PICTURE).save(tmp_path / "1.png")
    elif kind == "animation":
        source = tmp_path / "a.webp"
        Image.fromarray(PICTURE).save(source, save_all=True, append_images=[Image.fromarray(255 - PICTURE)])
    else:
        source = write_clip(tmp_path / "a.mp4", 90 * (kind == "tagged video"))
    expected = np.rot90(read_first(source), -degrees // 90)
    assert np.array_equal(read_first(source, rotate=degrees), expected)
    assert np.array_equal(read_first(source, rotate=degrees, crop="20x30+2+4"), expected[4:34, 2:22])


@pytest.mark.integration
@pytest.mark.parametrize("keeps_rotation", [False, True])
def test_a_player_shows_the_result_turned_and_in_shape(tmp_path, keeps_rotation):
    source = write_clip(tmp_path / "a.mp4", 180, pixel=2)
    video = VideoOptions(rotate=90, keep_rotation=keeps_rotation, strict=True)
    encoding = Encoding(crf=0, pix_fmt="yuv444p")
    result = upscale(source, model="none", scale=1, video=video, encoding=encoding)
    assert np.abs(read_frame(result.target) - np.rot90(read_frame(source), -1).astype(int)).mean() < 1.5
    assert bool(probe(result.target, scale=1).info.display_matrix) == keeps_rotation


@pytest.mark.integration
def test_frames_and_images_in_memory_are_turned():
    cut = upscale_image(PICTURE, model="none", scale=1, rotate=180, crop="20x30+2+4")
    assert np.array_equal(cut, np.rot90(PICTURE, 2)[4:34, 2:22])
    (result,) = upscale_frames([PICTURE], model="none", scale=1, video=VideoOptions(rotate=270))
    assert np.abs(result - np.rot90(PICTURE).astype(int)).max() <= 1


@pytest.mark.slow
@pytest.mark.integration
def test_a_wrong_matrix_and_range_are_overridden(tmp_path):
    right = write_clip(tmp_path / "right.mp4", colorspace=1, color_range=2)
    wrong = write_clip(tmp_path / "wrong.mp4", colorspace=6, color_range=1)
    assert np.abs(read_first(wrong) - read_first(right).astype(int)).mean() > 5
    assert np.array_equal(read_first(wrong, input_matrix="bt709", input_range="full"), read_first(right))
    words = "--input-matrix", "bt709", "--input-range", "full", "--crf", 0, "--pix-fmt", "yuv444p", "--strict"
    run("upscale", wrong, "-o", tmp_path / "out.mp4", *AS_IT_IS, *words)
    assert np.abs(read_first(tmp_path / "out.mp4") - read_first(right).astype(int)).mean() < 1


@pytest.mark.integration
def test_an_image_is_turned_and_cropped_with_its_gain_map(tmp_path):
    gain_map = io.BytesIO()
    Image.fromarray(PICTURE).convert("L").reduce(2).save(gain_map, "JPEG", quality=100, xmp=XMP % GAIN)
    source = tmp_path / "a.jpg"
    Image.fromarray(PICTURE).save(source, quality=100, subsampling=0, xmp=XMP % GAIN, dpi=(100, 200))
    source.write_bytes(source.read_bytes() + gain_map.getvalue())
    words = "image", source, "-o", tmp_path / "out.jpg", *AS_IT_IS, "--rotate", 90
    assert "20x30" in run(*words, "--crop", "20x30+2+4", "--dry-run")
    run(*words, "--crop", "20x30+2+4")

    written = (tmp_path / "out.jpg").read_bytes()
    with Image.open(tmp_path / "out.jpg") as image, Image.open(io.BytesIO(written[end_of_jpeg(written) :])) as gains:
        assert np.abs(np.asarray(image, int) - np.rot90(PICTURE, -1)[4:34, 2:22]).mean() < 3
        assert np.abs(np.asarray(gains, int) - np.asarray(image.convert("L").reduce(2))).mean() < 3
        assert image.info["dpi"] == (200, 100)
    assert "--overwrite" in run(*words, code=1)  # another crop is another result
    assert "reaches beyond" in run(*words, "--crop", "64x48+0+0", "--overwrite", code=1)


@pytest.mark.integration
def test_restore_turns_photographs_among_videos_but_does_not_crop_them(tmp_path):
    (tmp_path / "in").mkdir()
    write_clip(tmp_path / "in" / "a.mp4")
    Image.fromarray(PICTURE).save(tmp_path / "in" / "b.png")
    words = "-o", tmp_path / "out", *AS_IT_IS, "--rotate", 90
    assert "only the videos are cropped" in run("restore", tmp_path / "in", *words, "--crop", "32x40+0+0")
    assert read_frame(tmp_path / "out" / "a.mp4").shape[:2] == (40, 32)
    assert read_frame(tmp_path / "out" / "b.png").shape[:2] == (64, 48)
    assert "other options" not in run("restore", tmp_path / "in" / "b.png", *words)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("is_preset", [False, True])
def test_a_crop_applies_to_photographs_that_are_given_alone(tmp_path, is_preset):
    source, preset = tmp_path / "in" / "a.png", tmp_path / "scan.toml"
    source.parent.mkdir()
    Image.fromarray(PICTURE).save(source)
    preset.write_text('[video]\ncrop = "20x30+2+4"')
    given = ("--preset-file", preset) if is_preset else ("--crop", "20x30+2+4")
    run("image", source, "-o", tmp_path / "b.png", *AS_IT_IS, *given)
    restoring = "restore", source.parent, "-o", tmp_path / "out", *AS_IT_IS
    assert "crop" in run(*restoring, *given)
    from_python = upscale_image(PICTURE, model="none", scale=1, preset=preset)
    for result in (read_frame(tmp_path / "b.png"), read_frame(tmp_path / "out" / "a.png"), from_python):
        assert np.array_equal(result, PICTURE[4:34, 2:22])
    assert ("other options" if is_preset else "1 finished") in run(*restoring)  # a typed crop stays with the file
    assert "--crop: without effect" not in run("probe", source, *AS_IT_IS, *given)


@pytest.mark.integration
def test_the_faces_in_a_sidecar_turn_with_the_image(tmp_path):
    Image.fromarray(PICTURE).save(tmp_path / "a.png")
    (tmp_path / "a.xmp").write_bytes(XMP % b'MPReg:Rectangle="0.1, 0.2, 0.3, 0.4"')
    run("restore", tmp_path / "a.png", "-o", tmp_path / "out", *AS_IT_IS, "--rotate", 90)
    assert b'MPReg:Rectangle="0.4, 0.1, 0.4, 0.3"' in (tmp_path / "out" / "a.xmp").read_bytes()
