"""A job compiles where that pays, and keeps its choice."""

from types import SimpleNamespace

import pytest

from image_core.device.memory import Workload
from image_core.engines.stable_diffusion import StableDiffusionGenerator
from osediff_video import UpscaleOptions, VideoOptions, upscale
from osediff_video.planning import method
from tests.support.tiny_compact import pan, write_clip

LONG = int(method.MIN_COMPILED_PIXELS / 1e6)


def choose(frames=LONG, asked=None, device="cuda", generative=True, tile_px=None):
    plan = SimpleNamespace(info=SimpleNamespace(frame_count_estimate=frames), upscaled_size=(1000, 1000))
    model = SimpleNamespace(device_type=device, generative=generative, has_latent=True)
    model.options = UpscaleOptions(compile=asked)
    model.scheduler = SimpleNamespace(workload_for=lambda *_: Workload(1, tile_px))
    return method.choose_compile(plan, model)


def test_only_long_jobs_of_large_models_on_cuda_compile_unasked(monkeypatch):
    monkeypatch.setattr(method, "find_spec", lambda _: True)
    assert choose() is True
    assert choose(asked=False) is False
    assert choose(frames=1, asked=True) is True
    for other in ({"frames": LONG - 1}, {"frames": None}, {"device": "cpu"}, {"generative": False}, {"tile_px": 512}):
        assert choose(**other) is None
    monkeypatch.setattr(method, "find_spec", lambda _: None)
    assert choose() is None


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(("first", "later"), [(True, None), (None, True)])
def test_a_resumed_job_keeps_its_choice(first, later, tiny_bundle, tmp_path, monkeypatch):
    used = set()
    select = StableDiffusionGenerator.select_generator

    def note(runner, step, *more):
        used.add(step.options.compile)
        return select(runner, step, *more)

    def stop(progress):
        if progress.kept:
            raise KeyboardInterrupt

    monkeypatch.setattr(StableDiffusionGenerator, "select_generator", note)
    source = write_clip(tmp_path / "in.mkv", pan(26, 16, 16))
    settings = {"model": tiny_bundle.path, "scale": 2, "device": "cpu", "video": VideoOptions(temporal="off")}
    monkeypatch.setattr("osediff_video.job.manifest.choose_compile", lambda *_: first)
    with pytest.raises(KeyboardInterrupt):
        upscale(source, tmp_path / "out.mkv", progress=stop, **settings)
    monkeypatch.setattr("osediff_video.job.manifest.choose_compile", lambda *_: later)
    assert upscale(source, tmp_path / "out.mkv", **settings).resumed
    assert used == {first}
