"""A GPU behind Vulkan is chosen, planned for and left when it fails. ncnn's devices and results are mocked."""

from types import SimpleNamespace

import numpy as np
import pytest

from cli.gpu_advice import describe_hardware
from image_core.engines import tuned
from image_core.engines.tuned import Tuned, write_tuned
from image_core.engines.vulkan import gpus
from image_core.engines.vulkan.gpus import find_gpu
from image_core.engines.vulkan.list_devices import list_devices
from image_core.engines.vulkan.probe import Probe
from image_core.errors import ModelNotFoundError
from image_core.upscalers import integrated_gpu
from image_core.upscalers.choice import choose_model
from osediff_video import Encoding, load_upscaler, probe, upscale
from osediff_video.job.resume import backend_changes, backend_in
from osediff_video.run.processes.layout import can_share
from osediff_video.shots.scenes import Scenes
from tests.osediff_video.stages.test_interpolation import clip
from tests.support.community_models import compact, write_model
from tests.support.motion import pan
from tests.support.tiny_lite import sample_images

ncnn = pytest.importorskip("ncnn", reason="the extra vulkan is not installed")
fallback = pytest.importorskip("image_core.engines.vulkan.fallback")

DISCRETE, INTEGRATED, VIRTUAL, SOFTWARE = range(4)
IMAGE = np.random.default_rng(0).random((3, 8, 8), np.float32)


@pytest.fixture
def plug_in(monkeypatch, tmp_path):
    """Return what sets the GPUs that the driver reports."""

    def set_gpus(*kinds, free_mb=4096):
        def describe(number):
            return SimpleNamespace(device_name=lambda: f"gpu{number}", type=lambda: kinds[number])

        monkeypatch.setattr(ncnn, "get_gpu_count", lambda: len(kinds))
        monkeypatch.setattr(ncnn, "get_default_gpu_index", lambda: 0)
        monkeypatch.setattr(ncnn, "get_gpu_info", describe)
        monkeypatch.setattr(ncnn, "get_gpu_device", lambda _: SimpleNamespace(get_heap_budget=lambda: free_mb))
        monkeypatch.setattr(gpus, "start_drivers", lambda: None)
        monkeypatch.setattr(gpus, "get_probe", lambda: Probe(list_devices()))

    monkeypatch.setattr(tuned, "tuned_file", lambda: tmp_path / "tuned.json")
    monkeypatch.setattr("image_core.device.choice.may_have_gpu", lambda: False)
    return set_gpus


@pytest.fixture
def source(tmp_path):
    """Three segments."""
    return clip(tmp_path / "in.mkv", [pan(number, (32, 48)) for number in range(60)], 6)


@pytest.mark.parametrize(
    ("kinds", "engine", "words"),
    [
        ([], "kernel", "no Vulkan driver"),
        ([SOFTWARE], "kernel", "no Vulkan driver"),
        ([INTEGRATED], "kernel", "gpu0 will be timed"),
        ([VIRTUAL], "kernel", "gpu0 will be timed"),
        ([INTEGRATED, DISCRETE], "vulkan", "the GPU gpu1"),
        ([DISCRETE, DISCRETE], "vulkan", "the GPU gpu0"),
    ],
)
def test_auto_takes_a_discrete_gpu_and_doctor_says_so(plug_in, kinds, engine, words):
    plug_in(*kinds)
    assert choose_model("lite", report=pytest.fail).engine == engine
    assert choose_model("lite", "cpu").engine == "kernel"
    assert choose_model("lite", precision="bf16").engine == "torch"
    assert words in describe_hardware()


@pytest.mark.parametrize(("kinds", "engine", "words"), [([], "vulkan", "driver"), ([DISCRETE], "auto", "20 MB")])
def test_without_a_driver_or_vram_the_cpu_runs_with_one_note(plug_in, kinds, engine, words):
    plug_in(*kinds, free_mb=20)
    notes = []
    assert choose_model("lite", engine=engine, report=notes.append) == choose_model("lite", "cpu")
    assert len(notes) == 1 and words in notes[0]


def test_a_job_that_began_on_the_cpu_stays_there(plug_in):
    plug_in(DISCRETE)
    begun = load_upscaler("lite-x2", device="cpu")
    recorded = {"device": "cpu", "kernel": begun.kernel, **backend_in(begun.identity)}
    changes = backend_changes(recorded, load_upscaler("lite-x2"), {"precision": "auto", "engine": "auto"})
    assert load_upscaler("lite-x2", **changes).kernel == begun.kernel


def test_precision_and_tuning_are_followed(plug_in):
    plug_in(DISCRETE)
    assert [choose_model("lite", precision=name).half for name in ("auto", "fp16", "fp32")] == [True, True, False]
    with pytest.raises(ModelNotFoundError, match="--precision"):
        choose_model("lite", precision="bf16", engine="vulkan")
    write_tuned(Tuned("kernel", 1))
    assert choose_model("lite").engine == "kernel"
    write_tuned(Tuned("vulkan", 1))
    plug_in(INTEGRATED)
    assert choose_model("lite").engine == "vulkan"
    plug_in()
    assert choose_model("lite").engine == "kernel"


@pytest.mark.parametrize("name", ["lite-x2", "lite", "fast"])
def test_it_gets_one_process_one_worker_and_tiles_for_its_vram(plug_in, name, source, monkeypatch):
    monkeypatch.setattr("image_core.device.memory.THREADS.cores", lambda: 16)
    plug_in(DISCRETE, free_mb=1024)
    model = load_upscaler(name)
    plan = probe(source)
    assert model.is_on_gpu
    assert not can_share(plan, model, Scenes(plan.options))
    assert model.scheduler.layout_for(240, 320).workers == 1
    assert model.scheduler.workload_for(2160, 3840).pixels(2160, 3840) * model.planner.bytes_per_pixel < 1 << 29


@pytest.mark.parametrize("gpu_s", [0.5, 2])
def test_an_integrated_gpu_is_timed_once(plug_in, gpu_s, monkeypatch):
    plug_in(INTEGRATED)
    times = {"vulkan": gpu_s, "auto": 1}
    monkeypatch.setattr(integrated_gpu, "time_restoration", lambda engine, _: times.pop(engine))
    chosen_by_user = load_upscaler("lite-x2", device="cpu")
    assert integrated_gpu.move_to_faster_device(chosen_by_user) is chosen_by_user and times
    model = load_upscaler().for_factor(4)
    for _ in range(2):
        moved = integrated_gpu.move_to_faster_device(model)
        assert (moved.name, moved.is_on_gpu) == ("lite", gpu_s < 1)
    assert load_upscaler("fast").is_on_gpu == (gpu_s < 1)


@pytest.mark.parametrize(
    ("results", "halves", "is_lost"),
    [
        ([IMAGE, IMAGE], [True], False),
        ([IMAGE + 0.01, IMAGE, IMAGE], [True, False], False),
        ([IMAGE + 0.01, IMAGE + 0.01], [True, False], True),
        ([IMAGE, IMAGE * np.inf, IMAGE], [True, False], False),
        ([IMAGE, IMAGE * np.nan, IMAGE * np.nan], [True, False], True),
        ([IMAGE, IMAGE * 0, IMAGE * 0], [True, False], True),
    ],
    ids=["right", "wrong in half", "wrong", "overflow", "NaN", "reset"],
)
def test_wrong_results_lead_to_float32_and_then_to_the_cpu(plug_in, results, halves, is_lost, monkeypatch):
    plug_in(DISCRETE)
    remaining = [result.copy() for result in results]
    built = []
    notes = []

    def build(_written, _gpu, half):
        built.append(half)
        return SimpleNamespace(run=lambda *_: remaining.pop(0))

    monkeypatch.setattr(fallback, "Graph", build)
    network = fallback.GpuNetwork(None, fallback.open_gpu(find_gpu()), notes.append, True, fallback.IMAGE_TOLERANCE)
    for _ in range(2):
        assert np.array_equal(network.run([IMAGE], lambda: IMAGE, clamp=True), IMAGE)
    assert (built, len(notes), remaining) == (halves, is_lost, [])


@pytest.mark.ci_cases("lost device")
@pytest.mark.integration
@pytest.mark.parametrize("error", [-1, -100], ids=["lost device", "full memory"])
def test_a_failure_in_mid_job_costs_no_frame_and_the_job_resumes_without_the_gpu(source, error, plug_in, monkeypatch):
    if find_gpu() is None:
        pytest.skip("no driver for Vulkan")

    def fail_then_stop(state):
        monkeypatch.setattr(ncnn.Extractor, "extract", lambda *_: (error, ncnn.Mat()))
        if state.kept > 24:
            raise KeyboardInterrupt

    notes = []
    settings = {"model": "lite-x2-fast", "encoding": Encoding("ffv1"), "report": notes.append}
    with pytest.raises(KeyboardInterrupt):
        upscale(source, engine="vulkan", progress=fail_then_stop, **settings)
    assert sum("on the CPU" in note for note in notes) == 1
    plug_in()
    result = upscale(source, **settings)
    assert (result.frames, result.resumed) == (60, 48)


def fail_above(monkeypatch, pixels, error):
    """Let the driver fail for inputs of more pixels, and return the list of the sizes that it computed."""
    if find_gpu() is None:
        pytest.skip("no driver for Vulkan")
    run = fallback.Graph.run
    computed = []

    def run_if_small(graph, planes, text):
        if planes[0][0].size > pixels:
            raise error("failed")
        computed.append(planes[0][0].size)
        return run(graph, planes, text)

    monkeypatch.setattr(fallback.Graph, "run", run_if_small)
    return computed


@pytest.mark.slow
def test_full_vram_leads_to_smaller_tiles_on_the_gpu(monkeypatch):
    image = sample_images(1, 160, 200)[0]
    computed = fail_above(monkeypatch, 80 * 100 - 1, fallback.FullMemoryError)
    notes = []
    [result] = load_upscaler("lite-x2-fast", engine="vulkan", report=notes.append)([image])
    assert len(computed) > 1 and "tiles" in notes[-1] and not any("on the CPU" in note for note in notes)
    assert np.abs(result.astype(int) - load_upscaler("lite-x2-fast", device="cpu")([image])[0]).max() <= 2


@pytest.mark.integration
@pytest.mark.parametrize("error", ["GpuError", "FullMemoryError"])
@pytest.mark.parametrize(
    "name", [*(pytest.param(name, marks=pytest.mark.slow) for name in ("lite-x2", "lite")), "compact.safetensors"]
)
def test_a_failed_gpu_hands_over_to_what_the_cpu_would_have_run(monkeypatch, tmp_path, name, error):
    monkeypatch.chdir(tmp_path)
    write_model(tmp_path / "compact.safetensors", compact())
    images = sample_images(1, 48, 80)
    fail_above(monkeypatch, 0, getattr(fallback, error))
    notes = []
    model = load_upscaler(name, engine="vulkan", report=notes.append)
    model(images)
    on_cpu = load_upscaler(name, device="cpu")
    assert np.array_equal(model(images), on_cpu(images))
    assert sum("on the CPU" in note for note in notes) == 1
    assert integrated_gpu.move_to_faster_device(model).kernel == on_cpu.kernel
