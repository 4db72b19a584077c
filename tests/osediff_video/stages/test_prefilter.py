"""x1 models: alone, and before an upscaler in the same job."""

from pathlib import Path

import av
import numpy as np
import pytest
from click.testing import CliRunner

from cli.main import cli
from image_core.errors import CheckpointError
from image_core.images import resize_bicubic
from image_core.storage.files import sha256
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale, upscale_frames
from osediff_video.workflow.cluster.worker import ModelChoice, Worker
from tests.support.community_models import compact, write_model
from tests.support.media_files import write_video
from tests.support.tiny_lite import sample_images

pytestmark = pytest.mark.integration

FRAMES = [resize_bicubic(image, 32, 48) // 2 + 40 for image in sample_images(3, 4, 6)]
LOSSLESS = Encoding("ffv1")


@pytest.fixture(scope="module")
def cleaner(tmp_path_factory):
    return str(write_model(tmp_path_factory.mktemp("models") / "1x.pth", compact(scale=1)))


def brightener(path, code_values):
    network = compact(scale=1)
    network.body[-1].weight.zero_()
    network.body[-1].bias.fill_(code_values / 255)
    return str(write_model(path, network))


def planes(path):
    with av.open(str(path)) as file:
        return np.array([frame.to_ndarray(format="yuv444p") for frame in file.decode(video=0)], float)


@pytest.mark.slow
def test_alone_it_keeps_the_size(cleaner, tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 512], size=(32, 48))
    made = upscale(source, model=cleaner)
    assert made.verification.ok and planes(made.target).shape == planes(source).shape


@pytest.mark.slow
@pytest.mark.parametrize("model", ["auto", "community"])
def test_one_job_gives_what_two_would(cleaner, model, tmp_path):
    model = str(write_model(tmp_path / "2x.pth", compact(2))) if model == "community" else model
    frames = [FRAMES[0], FRAMES[0], *FRAMES[1:]]
    both = load_upscaler(model, UpscaleOptions(2, prefilter=cleaner))
    second, cleaned = load_upscaler(model, UpscaleOptions(2)).for_factor(2), load_upscaler(cleaner)(frames)
    second.estimator = None
    assert np.array_equal(both(frames[:1]), second(cleaned[:1])) and not np.array_equal(cleaned, frames)
    deep = [frame * np.uint16(257) for frame in frames]  # a job of two stages keeps 16 bits between them
    cleaned = load_upscaler(cleaner)(deep)
    alone = VideoOptions(temporal="off")  # the optical flow is that of the source, not of the prefilter's result
    one, two = (list(upscale_frames(given, model=m, video=alone)) for given, m in ((deep, both), (cleaned, second)))
    assert np.array_equal(one, two)
    assert next(upscale_frames(frames, model=both)).dtype == np.uint8


@pytest.mark.slow
def test_the_command_keeps_the_colours_and_knows_the_prefilter_by_its_weights(tmp_path):
    source, target = write_video(tmp_path / "in.mp4", [0, 512], size=(32, 48)), tmp_path / "out.mkv"
    plain = planes(upscale(source, tmp_path / "plain.mkv", scale=2, encoding=LOSSLESS).target)

    def run(*more):
        words = ["upscale", source, "-o", target, "--scale", 2, "--codec", "ffv1", "--prefilter", tmp_path / "1x.pth"]
        return CliRunner().invoke(cli, [*map(str, words), *more])

    brightener(tmp_path / "1x.pth", 0)
    output = run("--verbose").output
    assert "prefilter: 1x.pth" in output and "--denoise" in output
    assert np.abs((planes(target) - plain).mean((0, 2, 3))).max() < 1 and run().exit_code == 0
    brightener(tmp_path / "1x.pth", 20)
    assert run().exit_code == 1 and run("--overwrite").exit_code == 0
    assert 10 < (planes(target) - plain)[:, 0].mean() < 20


def test_a_worker_of_a_cluster_uses_the_prefilter_that_is_shipped_to_it(cleaner, tmp_path):
    options, digest = UpscaleOptions(2, prefilter=str(tmp_path / "elsewhere" / "1x.pth")), sha256(Path(cleaner))
    worker = Worker(ModelChoice("lite-x2", options, "cpu", "auto"), str(tmp_path))
    worker.take(digest, 0, Path(cleaner).read_bytes(), last=True)
    here = load_upscaler("lite-x2", UpscaleOptions(2, prefilter=cleaner), device="cpu")
    assert worker.load(None, {"1x.pth": digest})["model"] == here.identity
    assert np.array_equal(worker.upscaler(FRAMES[:1]), here(FRAMES[:1]))


def test_what_cannot_be_is_refused(cleaner, tmp_path):
    with pytest.raises(CheckpointError, match=r"upscales 4 times.*x1 model"):
        load_upscaler(options=UpscaleOptions(2, prefilter="lite"))
    upscaler = load_upscaler("lite-x2", UpscaleOptions(2, prefilter=cleaner))
    with pytest.raises(CheckpointError, match="load it again"):
        upscaler.with_options(UpscaleOptions(2))
    source = write_video(tmp_path / "in.mp4", [0, 512], size=(32, 48))
    with pytest.raises(CheckpointError, match="--realtime"):
        upscale(source, "-", model=upscaler, video=VideoOptions(realtime=True))
