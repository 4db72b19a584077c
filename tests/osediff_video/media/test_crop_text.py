"""An automatic crop cuts no subtitle, and sees the bar behind a data line."""

from fractions import Fraction

import numpy as np
import pytest
from PIL import Image, ImageDraw, ImageFont

from image_core.errors import MediaError
from osediff_video import VideoOptions, probe, summarize
from osediff_video.media.reading.bars import find_bars
from osediff_video.options.encoding import Encoding
from osediff_video.sources.detected import Detected
from osediff_video.types import Crop, Window
from tests.osediff_video.media.test_crop import framed, write
from tests.osediff_video.media.test_fine_patterns import plan_as_released
from tests.support.media_files import copy, read, write_video
from tests.support.woven import HEIGHT, WIDTH, moments

pytestmark = pytest.mark.integration


def letterboxed(height, width, bar):
    picture = np.asarray(Image.fromarray(moments(1)[0][..., 0] // 2 + 60).resize((width, height))).copy()
    picture[:bar] = picture[-bar:] = 0
    return picture


def with_text(image, words, last_row, size, level=235):
    """Return the image with a centred line whose lowest pixels lie in `last_row`, and the highest row of that line."""
    mask = Image.new("L", image.shape[1::-1])
    ImageDraw.Draw(mask).text((mask.width // 2, size), words, 255, ImageFont.load_default(size), "mm")
    rows = np.flatnonzero((np.asarray(mask) > 127).any(1))
    alpha = np.roll(np.asarray(mask), last_row - rows[-1], 0).reshape(*image.shape[:2], *[1] * (image.ndim - 2)) / 255
    return (image + alpha * (level - image.astype(float))).astype(np.uint8), last_row - np.ptp(rows)


def with_data(image, rows, seed=0):
    """Return the image with the dashes of a data signal in some rows."""
    result, bits = image.copy(), np.random.default_rng(seed).integers(0, 2, image.shape[1] // 8 + 1).repeat(8)
    result[rows] = (bits[: image.shape[1]] * 200).reshape(-1, *[1] * (image.ndim - 2))
    return result


@pytest.mark.ci_cases(
    "No.-235-192-256-24-12",
    "I-235-192-256-24-12",
    "jump, why-170-192-256-24-12",
    "Not today, dear.Not today, dear.-235-192-256-24-12",
)
@pytest.mark.parametrize(
    ("height", "width", "bar", "size"), [(192, 256, 24, 12), (480, 720, 60, 24), (360, 640, 45, 16)]
)
@pytest.mark.parametrize(
    ("words", "level"), [("No.", 235), ("I", 235), ("jump, why", 170), ("Not today, dear." * 2, 235)]
)
def test_a_subtitle_stays_whole_however_far_it_reaches_into_a_bar(height, width, bar, size, words, level):
    plain, even = letterboxed(height, width, bar), bar + bar % 2
    for depth in (1, 2, 3, 5, 8, 11, bar // 2, bar - 1):
        image, _ = with_text(plain, words, height - bar - 1 + depth, size, level)
        found = find_bars([plain, image, plain])
        assert found.top == even and found.bottom <= bar - depth, depth
        assert find_bars([plain, image[::-1]]).top == found.bottom


def test_a_subtitle_within_the_picture_does_not_keep_the_bar():
    plain = letterboxed(192, 256, 24)
    assert find_bars([plain, with_text(plain, "Not today.", 165, 12)[0]]) == Crop(0, 24, 0, 24)


@pytest.mark.parametrize("rows", [[0], [1], [0, 1], [2, 3], [0, 1, 2, 3, 4], [-1, -2, -3, -4], [0, -1]])
@pytest.mark.parametrize(("height", "width", "bar"), [(192, 256, 24), (480, 720, 60), (576, 720, 16)])
def test_data_lines_are_cropped_with_their_bar(height, width, bar, rows):
    plain = letterboxed(height, width, bar)
    plain[:, :20] = plain[:, -20:] = 0
    for samples in ([with_data(plain, rows, n) for n in range(3)], [plain, plain, with_data(plain, rows)]):
        assert find_bars(samples) == Crop(20, bar, 20, bar)


def test_a_data_line_without_a_bar_crops_nothing():
    assert find_bars([with_data(moments(1)[0][..., 0] // 2 + 60, [0])]) == Crop()


@pytest.mark.slow
def test_a_data_line_is_no_loss(tmp_path):
    images = [with_data(framed(image, 16, 16), [0, 1], n) for n, image in enumerate(moments(4))]
    source = write(tmp_path / "in.mkv", images, options={"crf": "23"})
    assert summarize(probe(source)).has_bars
    result = copy(source, tmp_path / "out.mkv", crop="auto", strict=True)
    assert read(result.target)[0].image.shape[:2] == (64, WIDTH) and not result.faults


@pytest.mark.parametrize(("codec", "options"), [("libx264", {"crf": "36"}), ("mpeg4", {"qmin": "20", "b": "20k"})])
@pytest.mark.parametrize("bar", [13, 20])
def test_ringing_is_no_text(tmp_path, codec, options, bar):
    images = [framed(image // 2 + 128, bar, bar) for image in moments(6)]
    source = write(tmp_path / "in.mkv", images, codec=codec, options=options)
    assert abs(probe(source, video=VideoOptions(crop="auto")).info.height - (HEIGHT - 2 * bar)) <= 2


def subtitled(count, shown):
    plain = framed(moments(1)[0] // 2, 20, 20)
    image, _ = with_text(plain, "No.", HEIGHT - 16, 12)
    return [image if number in shown else plain for number in range(count)]


def test_a_subtitle_between_the_keyframes_of_a_longer_video_is_found(tmp_path):
    how = {"time_base": Fraction(1, 2), "rate": Fraction(2), "last_duration": 1, "size": (HEIGHT, WIDTH)}
    images, options = subtitled(70, [45]), {"preset": "ultrafast"}
    source = write_video(tmp_path / "in.mkv", list(range(70)), images=images, options=options, **how)
    margins = probe(source, video=VideoOptions(crop="auto")).info.window.margins
    assert margins.top == 20 and margins.bottom < 16


def test_a_subtitle_on_the_edge_that_no_sample_showed_is_reported(tmp_path, monkeypatch):
    source = write(tmp_path / "in.mkv", subtitled(3, [2]))
    monkeypatch.setattr("osediff_video.sources.cropping.detect_bars", lambda *_: Crop(0, 20, 0, 20))
    with pytest.raises(MediaError, match=r"black bars at 0\.08 s"):
        copy(source, tmp_path / "out.mkv", crop="auto", strict=True)


@pytest.mark.parametrize(("kind", "before", "now"), [("subtitle", 56, 70), ("data", 76, 56)])
def test_a_job_of_a_release_keeps_its_crop(tmp_path, kind, before, now):
    images = subtitled(3, [1]) if kind == "subtitle" else [with_data(image, [0]) for image in subtitled(3, [])]
    source = write(tmp_path / "in.mkv", images)
    window = Window(WIDTH, HEIGHT, Crop(top=HEIGHT - 20 - before, bottom=20), of_bars=True)
    plan_as_released(source, tmp_path / "old.mkv", Detected(None, window), crop="auto")
    for name, height in (("old.mkv", before), ("new.mkv", now)):
        result = copy(source, tmp_path / name, Encoding("ffv1"), crop="auto")
        assert result.verification.ok and len(read(result.target)[0].image) == height
