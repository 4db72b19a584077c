"""Without a scale or a size, every front end gives a video the largest whole factor that players take."""

from contextlib import suppress

import pytest
from PIL import Image

from osediff_video import Encoding, UpscaleOptions, output_name, probe, upscale
from osediff_video.job.folder import job_folder
from osediff_video.planning.plan import VideoPlan
from osediff_video.run import segment_loop
from tests.cli.test_cli import run
from tests.support.media_files import write_video

pytestmark = pytest.mark.integration

QUICK = ("--preset", "ultrafast")


def write_strip(path, width, frames=1):
    path.parent.mkdir(exist_ok=True)
    return write_video(path, [512 * n for n in range(frames)], size=(16, width))


def read_width(path):
    return probe(path, scale=1).info.width


@pytest.mark.ci_cases("1920-2")
@pytest.mark.parametrize(
    ("width", "factor"), [(720, 4), (1024, 4), (1280, 3), (1920, 2), (2560, 1.5), (3840, 1), (4200, 1)]
)
def test_the_factor_and_the_name_follow_the_source(tmp_path, width, factor):
    source = write_strip(tmp_path / "a.mkv", width)
    name = f"a_x{factor}.mkv"
    assert output_name(source) == probe(source).target.name == name
    assert name in run("probe", source, "--json")
    assert (
        upscale(source, options=UpscaleOptions(strength=1), encoding=Encoding(preset="ultrafast")).target.name == name
    )
    assert read_width(tmp_path / name) == factor * width


@pytest.mark.slow
def test_a_scale_a_size_a_crop_and_an_image_decide_for_themselves(tmp_path):
    source = write_strip(tmp_path / "a.mkv", 1920)
    assert probe(source, scale=4).width == probe(source, options=UpscaleOptions(scale=4)).width == 7680
    assert probe(source, model="lite-x2").width == 3840
    assert "a_x4.mkv" in run("upscale", source, "--dry-run", "--scale", 4, *QUICK)
    assert "a_x4.mkv" in run("upscale", source, "--dry-run", "--crop", "960x16+0+0", *QUICK)
    Image.new("RGB", (1920, 16)).save(tmp_path / "b.png")
    assert output_name(tmp_path / "b.png") == probe(tmp_path / "b.png").target.name == "b_x4.png"


@pytest.mark.slow
@pytest.mark.parametrize(
    "words", [("upscale",), ("watch", "--once", "--settle", 0.1), ("upscale", "--name", "media-server")]
)
def test_each_video_of_a_folder_gets_its_own_factor_and_earlier_results_count(tmp_path, words):
    command, *options = words
    folder = tmp_path / "in"
    out = tmp_path / "out"
    write_strip(folder / "old.mkv", 1920)
    run(command, folder, "-o", out, *options, *QUICK, "--scale", 4)
    write_strip(folder / "hd.mkv", 1280)
    write_strip(folder / "sd.mkv", 640)
    for _ in range(2):
        run(command, folder, "-o", out, *options, *QUICK)
        assert sorted(map(read_width, out.glob("*.mkv"))) == [2560, 3840, 7680]


@pytest.mark.slow
@pytest.mark.parametrize("name", [None, "named.mkv"])
def test_a_result_of_the_former_default_still_counts(tmp_path, name):
    source = write_strip(tmp_path / "a.mkv", 2560)
    arguments = {"target": name and tmp_path / name, "encoding": Encoding(preset="ultrafast")}
    earlier = upscale(source, scale=1, **arguments)
    result = upscale(source, **arguments)
    assert result.already_finished and result.target == earlier.target
    run("upscale", source, *QUICK, *(["-o", earlier.target] if name else []))
    assert {*tmp_path.glob("*.mkv")} == {source, earlier.target} and read_width(earlier.target) == 2560


@pytest.mark.slow
@pytest.mark.parametrize("name", [None, "named.mkv"])
def test_a_job_at_x4_resumes(tmp_path, name, monkeypatch):
    monkeypatch.setattr(VideoPlan, "segment_frames", 4)
    monkeypatch.setattr(segment_loop, "count_encoders", lambda *_: (1, 0))  # or the job may end before it reports one
    source = write_strip(tmp_path / "a.mkv", 1280, 10)
    arguments = {"target": name and tmp_path / name, "encoding": Encoding(preset="ultrafast")}

    def stop(progress):
        if progress.kept:
            raise KeyboardInterrupt

    with suppress(KeyboardInterrupt):
        upscale(source, scale=4, progress=stop, **arguments)
    result = upscale(source, **arguments)
    assert result.resumed and read_width(result.target) == 5120 and not job_folder(result.target).exists()
    assert upscale(source, **arguments).already_finished
