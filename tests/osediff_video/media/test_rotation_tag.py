"""`--keep-rotation` never gives sideways frames."""

from functools import partial
from pathlib import Path

import av
import numpy as np
import pytest

from image_core.errors import OutputError
from osediff_video import VideoOptions, preview, read_frame, upscale
from osediff_video.sources.open import open_source
from tests.support.media_files import sample_image
from tests.support.released_jobs import read_files, rewrite_job

pytestmark = pytest.mark.integration

KEPT = VideoOptions(keep_rotation=True)


def write_rotated(path, degrees):
    """Write 30 frames, which make two segments."""
    with av.open(path, "w") as container:
        stream = container.add_stream("libx264", 6, width=48, height=32, options={"crf": "10"})
        stream.set_display_rotation(degrees)
        for _ in range(30):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(sample_image(0, 32, 48))))
        container.mux(stream.encode())
    return path


@pytest.fixture
def source(tmp_path):
    return write_rotated(tmp_path / "in.mp4", 90)


def differ(first, second):
    return np.abs(read_frame(first).astype(int) - read_frame(second)).mean()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["out.mkv", "out.ts", "out.gif", "out/%d.png"])
def test_the_result_plays_upright_in_every_format(source, name):
    result = upscale(source, source.parent / name, model="none", scale=1, video=KEPT)
    assert read_frame(result.target).shape == (48, 32, 3) and differ(source, result.target) < 10
    assert any("--keep-rotation" in note for note in result.notes) == (name != "out.mkv")


def read_images(path):
    return [frame.image.astype(int) for frame in open_source(path, VideoOptions())[0].frames()]


def stop_after_a_segment(progress):
    if progress.kept:
        raise InterruptedError


def begin_unrotated(source, target, monkeypatch):
    """Leave one segment as 0.9.0 wrote it; return the function that resumes the job, and the job's folder."""
    run = partial(upscale, source, model="none", scale=2, video=KEPT)
    with monkeypatch.context() as earlier_release, pytest.raises(InterruptedError):
        earlier_release.setattr("osediff_video.planning.plan.HOLD_ROTATION", (".ts", ".gif", ""))
        earlier_release.setattr("osediff_video.planning.plan.plan_template", lambda *_: None)  # frames were FFV1
        run(target, progress=stop_after_a_segment)
    (folder,) = source.parent.glob("*.osediff")
    rewrite_job(folder, "0.9.0")
    return run, folder


@pytest.mark.ci_cases("out/%d.png-90")
@pytest.mark.parametrize(
    ("name", "degrees"), [("out.ts", 90), ("out.gif", 270), ("out/%d.png", 90), ("out/%d.png", 180)]
)
def test_a_job_that_began_with_unrotated_frames_keeps_them_and_ends_upright(tmp_path, monkeypatch, name, degrees):
    source = write_rotated(tmp_path / "in.mp4", degrees)
    run, folder = begin_unrotated(source, tmp_path / name, monkeypatch)
    before = read_files(folder)
    with pytest.raises(OutputError, match="other settings"):
        run(tmp_path / name, scale=3)
    assert read_files(folder) == before
    said = []
    result = run(tmp_path / name, report=said.append)
    assert (result.resumed, result.frames) == (24, 30) and any("unrotated" in line for line in said)
    assert not any("encoded again" in note for note in result.notes)  # the segments share their header
    assert result.verification is None or result.verification.ok
    fresh = run(tmp_path / f"fresh_{name}").target
    for resumed, expected in zip(read_images(result.target), read_images(fresh), strict=True):
        assert np.abs(resumed - expected).mean() < (4 if fresh.suffix else 0.5)  # only images are lossless
    assert run(tmp_path / name).already_finished


@pytest.fixture(scope="module")
def fresh_half_turn(tmp_path_factory):
    source = write_rotated(tmp_path_factory.mktemp("fresh") / "in.mp4", 180)
    return read_images(upscale(source, source.parent / "out/%d.png", model="none", scale=2, video=KEPT).target)


@pytest.mark.ci_cases("00000.mkv")
@pytest.mark.parametrize("name", ["result.rotated", "00000.json", "00000.mkv", "manifest.json"])
def test_an_interrupted_rotation_turns_no_segment_twice(tmp_path, monkeypatch, name, fresh_half_turn):
    """Half a turn keeps the size, so that only the order of the renames tells what is done."""
    source = write_rotated(tmp_path / "in.mp4", 180)
    run, folder = begin_unrotated(source, tmp_path / "out/%d.png", monkeypatch)

    def stop_before(rename):
        def renamed(path, target):
            if Path(target) == folder / name:
                raise KeyboardInterrupt
            return rename(path, target)

        return renamed

    with monkeypatch.context() as killed, pytest.raises(KeyboardInterrupt):
        killed.setattr(Path, "replace", stop_before(Path.replace))
        killed.setattr(Path, "rename", stop_before(Path.rename))
        run(tmp_path / "out/%d.png")
    result = run(tmp_path / "out/%d.png")
    assert result.resumed == 24 and not folder.exists()
    assert np.abs(np.subtract(read_images(result.target), fresh_half_turn)).mean() < 0.5


@pytest.mark.slow
def test_a_preview_shows_both_sides_upright(source):
    made = preview(source, source.parent, model="none", at_s=0, video=KEPT)
    assert read_frame(made.before).shape == (96, 64, 3) and differ(made.before, made.after) < 5
