"""`--temporal latent` with Stable Diffusion: the decoder's features are blended, whole and in strips."""

import numpy as np
import pytest
import torch

from image_core.engines.feature_blend import FEATURE_WEIGHT, mix_features, restore_variance
from image_core.engines.interface import Previous
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.load import load_bundle
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from tests.image_core.models.test_tiny_decoder import write_tiny
from tests.osediff_video.job.test_job import StopAt
from tests.support.jobs import upscale_video
from tests.support.media_files import read
from tests.support.pans import lossless_video, pan
from train.losses.warp import warp_tensor

pytestmark = pytest.mark.integration

CPU, SIZE, TILES = torch.device("cpu"), (134, 76), {"tile_px": 128, "tile_overlap_px": 32}


def loaded(bundle, report=lambda _: None, **options):
    return load_bundle(bundle, UpscaleOptions(scale=2, **options), device=CPU, dtype=torch.float32, report=report)


@pytest.fixture
def source(tmp_path):
    return lossless_video(tmp_path / "in.mkv", [image[:67, :38] for image in pan(5, 4, noise=3)[1]])


def upscaled(source, model, temporal="latent", progress=lambda _: None, **options):
    target = source.with_name("out.mkv")
    target.unlink(missing_ok=True)
    upscale_video(
        source, target, model, Encoding("ffv1"), VideoOptions(temporal=temporal, **options), progress=progress
    )
    return np.stack([frame.image for frame in read(target)]).astype(int)


def test_features_are_warped_in_strips_as_a_whole_map_is():
    current, previous = torch.randn(2, 1, 5, 152, 64, generator=torch.Generator().manual_seed(0))
    fields = np.random.default_rng(0).random((152, 64, 3), np.float32) * np.float32([6, 180, 1]) - np.float32(
        [3, 90, 0]
    )
    moved = warp_tensor(previous, torch.from_numpy(fields[..., :2]).permute(2, 0, 1)[None])
    expected = restore_variance(torch.lerp(current, moved, torch.from_numpy(fields[..., 2]) ** 3 / 2), current)
    result = mix_features(current, Previous(None, fields[..., :2], fields[..., 2], 0.5 / FEATURE_WEIGHT, previous), CPU)
    assert torch.allclose(result, expected, atol=1e-3)


@pytest.mark.parametrize("confidence", [0, 1])
def test_mixed_features_keep_their_variance(confidence):
    current, previous = torch.randn(2, 1, 16, 80, 64, generator=torch.Generator().manual_seed(0))
    flow, weight = np.zeros((80, 64, 2), np.float32), np.full((80, 64), confidence, np.float32)
    result = mix_features(current, Previous(None, flow, weight, 0.7, previous), CPU)
    assert result.std() == pytest.approx(1, abs=0.03)  # a plain mean would have 0.71
    assert (result * previous).mean() == pytest.approx(0.7 * confidence, abs=0.03)


@pytest.mark.slow
@pytest.mark.parametrize("decoder", ["own", "tiny"])
def test_the_blend_starts_from_the_plain_result_and_is_the_same_in_strips(tiny_bundle, source, tmp_path, decoder):
    options = {"tiny_decoder": str(write_tiny(tmp_path / "tiny"))} if decoder == "tiny" else {}
    model = loaded(tiny_bundle, **options)
    pixel, latent = upscaled(source, model, "pixel"), upscaled(source, model)
    assert np.abs(latent[0] - pixel[0]).max() <= 1 and not np.array_equal(latent[1:], pixel[1:])
    assert np.abs(upscaled(source, loaded(tiny_bundle, **TILES, **options)) - latent).max() <= 1


@pytest.mark.slow
def test_uncertainty_maps_change_no_frame(tiny_bundle, source, tmp_path):
    model = loaded(tiny_bundle, **TILES)
    assert np.array_equal(upscaled(source, model, uncertainty=str(tmp_path / "maps"), draws=2), upscaled(source, model))
    assert len(list((tmp_path / "maps").glob("*.png"))) >= 4


@pytest.mark.parametrize("temporal", ["pixel", "latent"])
def test_memory_that_runs_out_within_a_scene_changes_no_frame(tiny_bundle, tmp_path, temporal):
    wide = [np.tile(image[:20, :68], (1, 2, 1)) for image in pan(5, 4, noise=3)[1]]
    source, said, seen = lossless_video(tmp_path / "in.mkv", wide), [], []
    model = loaded(tiny_bundle, said.append, batch=1)
    enough = upscaled(source, model, temporal)

    def fail_from_the_third_frame(_, inputs):
        if inputs[0].shape[2] == 64:
            seen.append(0)
            if len(seen) == 3:
                raise torch.OutOfMemoryError("no room")

    model.generator.autoencoder.vae.encoder.conv_in.register_forward_pre_hook(fail_from_the_third_frame)
    assert np.abs(upscaled(source, model, temporal) - enough).max() <= 1
    assert any("out of memory" in line and "strips" in line for line in said)


def test_tiles_blend_pixels_and_say_so(tiny_bundle, source, monkeypatch):
    monkeypatch.setattr("image_core.device.strip_planner.MOST_PX", 0)
    said = []
    model = loaded(tiny_bundle, said.append, **TILES)
    assert model.scheduler.workload_for(*SIZE).in_strips is False
    assert np.array_equal(upscaled(source, model), upscaled(source, model, "pixel"))
    assert sum("--temporal latent" in line for line in said) == 1


@pytest.mark.slow
def test_a_resumed_job_has_the_same_bits_whatever_would_be_planned_now(tiny_bundle, tmp_path, monkeypatch):
    source = lossless_video(tmp_path / "in.mkv", [image[:67, :32] for image in pan(5, 20, noise=3)[1]])
    monkeypatch.setattr("osediff_video.planning.plan.VideoPlan.segment_frames", 12)

    def stop(state):
        if state.frames >= 19:
            raise StopAt

    whole = upscaled(source, loaded(tiny_bundle, **TILES))
    with pytest.raises(StopAt):
        upscaled(source, loaded(tiny_bundle, **TILES), progress=stop)
    monkeypatch.setattr("image_core.device.strip_planner.MOST_PX", 0)
    model, target = loaded(tiny_bundle, **TILES), source.with_name("out.mkv")
    assert upscale_video(source, target, model, Encoding("ffv1"), VideoOptions(temporal="latent")).resumed
    assert np.array_equal(np.stack([frame.image for frame in read(target)]), whole)
