"""On a GPU, frames are prepared and finished beside the model: the same results, in order, from one device thread."""

import threading
from collections import defaultdict
from contextlib import closing

import numpy as np
import pytest

from image_core.errors import NotFiniteError
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.one_step import OneStepUpscaler
from osediff_video import Encoding, VideoOptions
from osediff_video.chain import build_pipeline
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.prefetch import map_ahead
from osediff_video.stages.upscale import overlap
from tests.support.media_files import sample_image, write_video
from tests.support.tiny_successors import write_adcsr

pytestmark = pytest.mark.integration

PATIENCE_S = 30


def write_clip(path, pictures):
    images = [sample_image(number, 32, 48) for number in pictures]
    return write_video(path, [512 * n for n in range(len(images))], codec="ffv1", images=images, size=(32, 48))


@pytest.fixture(scope="module")
def clip(tmp_path_factory):
    return write_clip(tmp_path_factory.mktemp("overlap") / "in.mkv", [0, 1, 1, 1, 2, 3, 4])


@pytest.fixture(scope="module")
def long_clip(tmp_path_factory):
    return write_clip(tmp_path_factory.mktemp("overlap") / "in.mkv", range(60))


def load_on_gpu(name, **options):
    """Return a model that says it is on a GPU, as one on Vulkan does."""
    model = load_upscaler(str(name), UpscaleOptions(4, **options), device="cpu")
    model.planner.is_on_gpu = True
    return model


def start(clip, model, **video):
    plan = plan_video(Order(clip, clip.with_name("out.mkv"), 4, Encoding("ffv1"), VideoOptions(**video)))
    return closing(build_pipeline(plan, model).frames())


def run(clip, model, **video):
    with start(clip, model, **video) as frames:
        return np.stack([frame.image for _, frame in frames])


class Network:
    """Return the upsampled images, after calling `hook` with the number of the call."""

    sees_image = False
    networks = ()
    predict_latents = None

    def __init__(self, hook):
        self.hook = hook
        self.calls = 0

    def generate(self, step):
        self.hook(self.calls)
        self.calls += 1
        return [start.copy() for start in step.starts]


def make_model(hook, kind=OneStepUpscaler):
    model = kind(Network(hook), None, UpscaleOptions(4), bytes_per_pixel=1)
    model.planner.is_on_gpu = True
    return model


@pytest.mark.ci_cases("adcsr-options2-video2")
@pytest.mark.parametrize(
    ("name", "options", "video"),
    [
        ("sd", {"batch": 2, "adaptive": True}, {}),
        ("sd", {"prefilter": "lite-x2"}, {"detail_every": 2}),
        ("adcsr", {"tile_px": 128, "tile_overlap_px": 32}, {"temporal": "off"}),
        ("lite", {}, {}),
    ],
)
def test_results_are_those_without_overlap(clip, tiny_bundle, tmp_path, monkeypatch, name, options, video):
    path = write_adcsr(tmp_path / name).path if name == "adcsr" else {"sd": tiny_bundle.path}.get(name, name)
    model = load_on_gpu(path, **options)
    finished = []
    postprocess = overlap.postprocess
    monkeypatch.setattr(overlap, "postprocess", lambda pair: finished.append(pair[1]) or postprocess(pair))
    overlapped = run(clip, model, **video)
    assert any(finished)
    finished.clear()
    monkeypatch.setattr(overlap, "free_ram", lambda: 0)
    assert np.array_equal(overlapped, run(clip, model, **video)) and not finished


def test_the_model_runs_while_its_neighbours_are_prepared_and_finished(clip, monkeypatch):
    """Repeated frames lie between the second call and the third."""
    done = {"preprocess_request": defaultdict(threading.Event), "postprocess_output": defaultdict(threading.Event)}
    running = threading.Event()
    threads = defaultdict(list)

    def watch(name, beside_second_call):
        method = getattr(OneStepUpscaler, name)

        def watched(*arguments):
            number = len(threads[name])
            threads[name].append(threading.get_ident())
            assert number != beside_second_call or running.wait(PATIENCE_S)
            done[name][number].set()
            return method(*arguments)

        monkeypatch.setattr(OneStepUpscaler, name, watched)

    def hook(call):
        threads["model"].append(threading.get_ident())
        if call == 1:
            running.set()
            assert done["preprocess_request"][2].wait(PATIENCE_S) and done["postprocess_output"][0].wait(PATIENCE_S)

    watch("preprocess_request", 2)
    watch("postprocess_output", 0)
    run(clip, make_model(hook), temporal="off")
    assert [len(set(each)) for each in threads.values()] == [1, 1, 1]


@pytest.mark.parametrize("error", [NotFiniteError(0), KeyboardInterrupt()], ids=["NaN", "Ctrl-C"])
def test_a_failure_of_the_model_is_passed_on_and_leaves_no_thread(long_clip, error):
    def fail(call):
        if call == 3:
            raise error

    before = threading.enumerate()
    with pytest.raises(type(error), match="frame 4" if isinstance(error, NotFiniteError) else None):
        run(long_clip, make_model(fail), temporal="off")
    assert not list_new_threads(before)


@pytest.mark.parametrize("method", ["preprocess_request", "postprocess_output"])
def test_a_failure_beside_the_model_is_passed_on(clip, monkeypatch, method):
    def fail(*_):
        raise MemoryError

    monkeypatch.setattr(OneStepUpscaler, method, fail)
    before = threading.enumerate()
    with pytest.raises(MemoryError):
        run(clip, make_model(lambda _: None))
    assert not list_new_threads(before)


@pytest.mark.slow
def test_a_reader_that_stops_bounds_the_work_and_leaves_no_thread(long_clip):
    model = make_model(lambda _: None)
    before = threading.enumerate()
    with start(long_clip, model, temporal="off") as frames:
        next(frames)
        threading.Event().wait(0.5)  # lets the queues fill
    assert model.network.calls <= 20 and not list_new_threads(before)


def list_new_threads(before):
    """The kernel's pool lasts as long as the process."""
    return [thread for thread in threading.enumerate() if thread not in before and "kernel" not in thread.name]


@pytest.mark.slow
def test_a_subclass_with_its_own_forward_gets_finished_predictions(clip):
    class Inverting(OneStepUpscaler):
        def forward(self, batch):
            return [type(one)(~one.image) for one in super().forward(batch)]

    plain, inverted = (
        run(clip, make_model(lambda _: None, kind), temporal="off") for kind in (OneStepUpscaler, Inverting)
    )
    assert abs(65535 - plain.mean() - inverted.mean()) < 257


def test_map_ahead_yields_what_lies_before_an_error_of_its_items():
    def count():
        yield from range(3)
        raise MemoryError

    results = []
    with pytest.raises(MemoryError):
        results.extend(map_ahead(count(), lambda number: 2 * number))
    assert results == [0, 2, 4]
