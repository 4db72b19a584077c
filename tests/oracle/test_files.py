"""What real images and real videos of ../shared show."""

import csv

import numpy as np
import pytest

from image_core.errors import OutputError
from osediff_video.images.image_file import read_image
from osediff_video.media.probe import probe
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.side_data import DOLBY_VISION, find_side_data
from osediff_video.media.stream_plan import plan_streams
from osediff_video.metrics.image import image_scores
from tests.support.media_files import copy
from tests.train.test_clips import needs_decord
from train.data.clips import index_video, read_frames, read_with_decord

pytestmark = pytest.mark.integration


def test_the_official_values_are_reproduced(shared):
    folder = shared / "data" / "bench" / "RealSR20"
    with (folder / "official_metrics.csv").open() as file:
        expected = {row["image"].rsplit(".", 1)[0]: row for row in csv.DictReader(file)}
    results = sorted((folder / "official_osediff").iterdir())
    references = {path.stem.replace("_HR", "_LR4"): path for path in (folder / "HR").iterdir()}
    compared = 0
    for path in results:
        if path.stem not in expected:
            continue
        actual = image_scores(read_image(path).image, read_image(references[path.stem]).image)
        assert abs(actual["psnr_y"] - float(expected[path.stem]["psnr"])) < 1e-3
        assert abs(actual["ssim_y"] - float(expected[path.stem]["ssim"])) < 1e-4
        compared += 1
    assert compared == 20


@needs_decord
def test_videos_that_decord_miscounts_are_read_with_pyav(shared):
    path = shared / "data/video/io/androidx_iibbibb_editlist_videoonly.mp4"
    index = index_video(path)
    assert read_with_decord(index, 0, 3) is None
    through = np.stack([frame.image for frame in VideoSource(probe(path)).frames()])
    # training converts to RGB with swscale, whose chroma differs a little from the reader's
    errors = [np.abs(through.astype(np.int16) - frame).mean((1, 2, 3)) for frame in read_frames(path, 4, 3)]
    assert np.argmin(errors, 1).tolist() == [4, 5, 6] and np.min(errors, 1).max() < 1


def test_a_phone_video_names_its_metadata_tracks_and_dynamic_hdr(shared, tmp_path):
    source = next((shared / "cases" / "ordinary").glob("iphone_mebx*.mov"))
    assert [plan.action for plan in plan_streams(source, "mov")] == ["upscale", "copy", "drop", "drop", "drop"]
    assert DOLBY_VISION in find_side_data(source)[0]
    with pytest.raises(OutputError, match="Dolby Vision"):
        copy(source, tmp_path / "out.mov", strict=True)
