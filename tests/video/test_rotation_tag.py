"""`--keep-rotation` never gives sideways frames."""

import av
import numpy as np
import pytest

from osediff_video import VideoOptions, preview, read_frame, upscale
from tests.support.media_files import sample_image

pytestmark = pytest.mark.integration

KEPT = VideoOptions(keep_rotation=True)


@pytest.fixture
def source(tmp_path):
    with av.open(tmp_path / "in.mp4", "w") as container:
        stream = container.add_stream("libx264", 25, width=48, height=32, options={"crf": "10"})
        stream.set_display_rotation(90)
        for _ in range(25):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(sample_image(0, 32, 48))))
        container.mux(stream.encode())
    return tmp_path / "in.mp4"


def differ(first, second):
    return np.abs(read_frame(first).astype(int) - read_frame(second)).mean()


@pytest.mark.parametrize("name", ["out.mkv", "out.ts", "out.gif", "out/%d.png"])
def test_the_result_plays_upright_in_every_format(source, name):
    result = upscale(source, source.parent / name, model="none", scale=1, video=KEPT)
    assert read_frame(result.target).shape == (48, 32, 3) and differ(source, result.target) < 10
    assert any("--keep-rotation" in note for note in result.notes) == (name != "out.mkv")


def test_a_preview_shows_both_sides_upright(source):
    made = preview(source, source.parent, model="none", at_s=0, video=KEPT)
    assert read_frame(made.before).shape == (96, 64, 3) and differ(made.before, made.after) < 5
