"""The gallery's pictures match its commands and stay small, and the README's first command repairs its sample."""

import shutil

import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from docs.make_gallery.comparisons import COMPARISONS, PAGE, locate_picture
from docs.make_gallery.panels import GAP_PX, MAX_BYTES, read_frames
from samples.make_birthday import FPS, draw_frame
from tests.test_docs import ROOT, commands_of, read


@pytest.mark.parametrize("name", COMPARISONS)
def test_a_picture_has_a_panel_for_each_command_of_its_section(name):
    comparison = COMPARISONS[name]
    (section,) = (text for text in read(PAGE).split("\n## ") if f"/{name}.webp)" in text)
    commands = [words for words in commands_of(section) if words[0] != "models"]
    assert commands == comparison.find_commands()
    panels = 1 + len(commands) + comparison.shows_original
    left, _, right, _ = comparison.crop
    with Image.open(locate_picture(name)) as picture:
        assert picture.width == panels * (right - left + GAP_PX) - GAP_PX
        assert picture.n_frames == len(comparison.frames)


def test_pictures_are_small():
    pictures = [*map(locate_picture, COMPARISONS), ROOT / "docs" / "pictures" / "page.png"]
    sizes = [path.stat().st_size for path in pictures]
    assert max(sizes) < MAX_BYTES
    assert sum(sizes) < 6_000_000


@pytest.mark.slow
@pytest.mark.integration
def test_the_first_command_halves_the_squared_error_of_its_sample(tmp_path):
    command, name, *options = next(commands_of(read(ROOT / "README.md")))
    source = shutil.copy(ROOT / name, tmp_path)
    outcome = CliRunner().invoke(cli, [command, source, *options, "--end", "0.25"])
    assert outcome.exit_code == 0, outcome.output
    number = 4
    truth = draw_frame(number / FPS).to_ndarray().astype(np.float32)
    result = read_frames(tmp_path / "birthday_x4.mp4")[number]
    resized = read_frames(ROOT / name)[number].resize(result.size, Image.Resampling.LANCZOS)
    assert np.mean((truth - result) ** 2) < np.mean((truth - resized) ** 2) / 2
