"""The luma that frames are compared by is the stored one."""

import av
import numpy as np
import pytest
from av.video.frame import VideoFrame
from av.video.reformatter import VideoReformatter

from osediff_video import upscale
from osediff_video.media.luma import read_gray


@pytest.mark.parametrize("matrix", [1, 2, 6, 8, 9, 10, 14])
@pytest.mark.parametrize(("color_range", "ends"), [(0, (16, 235)), (1, (16, 235)), (2, (0, 255))])
def test_chroma_and_the_matrix_do_not_change_it(matrix, color_range, ends):
    samples = np.random.default_rng(0).integers(16, 236, (48, 64), np.uint8)
    frame = VideoFrame.from_ndarray(samples, "yuv420p")
    frame.colorspace, frame.color_range = matrix, color_range
    assert abs(read_gray(VideoReformatter(), frame) - np.interp(samples[:32], ends, (0, 255))).max() <= 1
    assert (frame.colorspace, frame.color_range) == (matrix, color_range)


@pytest.mark.ci_cases("one segment-YCgCo")
@pytest.mark.integration
@pytest.mark.parametrize("matrix", [8, 10, 14], ids=["YCgCo", "constant luminance", "ICtCp"])
@pytest.mark.parametrize("frames", [20, 30], ids=["one segment", "two segments"])
def test_a_matrix_that_ffmpeg_cannot_convert_is_kept(tmp_path, matrix, frames):
    with av.open(tmp_path / "in.mp4", "w") as container:
        stream = container.add_stream("libx264", 6, width=64, height=64)
        stream.codec_context.colorspace = matrix
        for level in range(90, 90 + frames):
            container.mux(stream.encode(VideoFrame.from_ndarray(np.full((96, 64), level, np.uint8), "yuv420p")))
        container.mux(stream.encode(None))
    with av.open(upscale(tmp_path / "in.mp4", scale=2).target) as container:
        first = next(container.decode(video=0))
    assert first.colorspace == matrix and first.to_ndarray().mean() == pytest.approx(90, abs=1)
