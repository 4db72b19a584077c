"""`upscale` does with a single image what `image` does."""

from pathlib import Path

import pytest
from PIL import Image

from tests.support.media_files import sample_image, write_video
from tests.support.recorded_calls import invoke

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Image.fromarray(sample_image(0, 16, 24)).save("in.jpg")
    Path("own.toml").write_text('model = "none"\n[image]\nsaturation = 0.5\n[video]\nrotate = 90\ndeflicker = true')


@pytest.mark.parametrize("words", ["--model fast", "--preset-file own.toml --size 48", "--model none -o out/ --strict"])
def test_both_commands_make_the_same_result(words):
    invoke("upscale", "in.jpg", *words.split(), code=0)
    assert len(list(Path().rglob("*.png"))) == 1
    assert "finished by an earlier run" in invoke("image", "in.jpg", *words.split(), code=0)


def test_options_of_videos_are_reported_once():
    output = invoke("upscale", "in.jpg", "--model", "none", "--crf", "20", "--fps", "30", code=0)
    assert output.count("--crf: without effect") == output.count("--fps: without effect") == 1


def test_images_and_videos_are_made_together_although_one_fails():
    write_video(Path("clip.mkv"), [0, 512], size=(16, 24))
    Path("broken.png").write_text("text")
    invoke("upscale", "broken.png", "in.jpg", "clip.mkv", "--model", "none", "--scale", "2", "-o", "out/", code=1)
    assert sorted(path.name for path in Path("out").glob("[!.]*")) == ["clip_x2.mkv", "in_x2.png"]
    assert "folder" in invoke("upscale", "in.jpg", "clip.mkv", "-o", "both.mkv", code=2)
