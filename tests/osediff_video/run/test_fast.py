"""`--model fast` restores damaged sources, and keeps the work of the model that it stood for before."""

import numpy as np
import pytest

from image_core.errors import OutputError
from image_core.models.catalogue import find_model
from image_core.networks.compact.weights import RESTORATION, read_weights
from osediff_video import Encoding, VideoOptions, load_upscaler, upscale, upscale_frames
from osediff_video.stages.deinterlace import uses_network
from tests.osediff_video.stages.test_interpolation import clip
from tests.support.released_jobs import rewrite_job
from tests.support.tiny_compact import pan


def test_its_networks_are_small():
    bundle = find_model("fast")
    assert read_weights(bundle, RESTORATION).shape.multiply_adds <= 50_000
    assert find_model("lite-x2-fast").config.files.items() <= bundle.config.files.items()


@pytest.mark.parametrize(
    ("model", "asked", "expected"),
    [("fast", "auto", False), ("fast", "network", True), ("lite-x2-fast", "auto", True), ("lite", "bwdif", False)],
)
def test_it_takes_bwdif_unless_told_otherwise(model, asked, expected):
    assert uses_network(VideoOptions(deinterlacer=asked), load_upscaler(model).deinterlacer) == expected


@pytest.mark.slow
@pytest.mark.integration
def test_it_removes_nearly_as_much_noise_as_standard():
    noise = np.random.default_rng(0).normal(0, 8, (8, 128, 160, 1))
    frames = list((pan(1, 128, 160)[0] + noise).clip(0, 255).astype(np.uint8))
    results = (np.stack(list(upscale_frames(frames, model=name))) for name in ("fast", "lite-x2", "lite-x2-fast"))
    fast, standard, unrestored = (result[3:].std(0).mean() for result in results)
    assert unrestored - fast > 0.9 * (unrestored - standard) > 1


@pytest.mark.slow
@pytest.mark.integration
def test_work_that_the_name_began_as_lite_x2_fast_still_counts(tmp_path):
    def stop(state):
        if state.kept:
            raise KeyboardInterrupt

    source = clip(tmp_path / "in.mkv", pan(30, 32, 48), 6)
    lossless = Encoding("ffv1")
    with pytest.raises(KeyboardInterrupt):
        upscale(source, model="lite-x2-fast", encoding=lossless, progress=stop)
    with pytest.raises(OutputError, match="other settings"):
        upscale(source, model="fast", encoding=lossless)
    rewrite_job(next(tmp_path.glob("*.osediff")), "0.7.0")
    said = []
    assert upscale(source, model="fast", encoding=lossless, report=said.append).resumed == 24
    assert any("has new weights" in line for line in said)
    assert upscale(source, model="fast", encoding=lossless).already_finished
