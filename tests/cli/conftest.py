"""Give the tests of commands a folder to work in."""

from fractions import Fraction

import numpy as np
import pytest
from PIL import Image

from tests.support.media_files import write_video


@pytest.fixture
def here(tmp_path, monkeypatch):
    """A folder with a video and the files that options name, as the working folder."""
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "in.mkv", [0, 40], time_base=Fraction(1, 1000), last_duration=40)
    (tmp_path / "weights.pth").write_bytes(b"weights")
    (tmp_path / "SHOTS").write_text('[[shot]]\nstart = 0\nprompt = "a"\n')
    Image.fromarray(np.zeros((16, 24, 3), np.uint8)).save(tmp_path / "in.png")
    Image.fromarray(np.zeros((16, 24, 3), np.uint8)).save(tmp_path / "two.png")
    (tmp_path / "card.json").write_text('{"limits": "none"}')
    return tmp_path


@pytest.fixture
def family(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "Family").mkdir()
    return tmp_path / "Family"
