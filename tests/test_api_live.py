"""A live source: results follow within a bound, and a source that fails loses no frame."""

import threading
from collections.abc import Iterator
from fractions import Fraction
from unittest.mock import patch

import av
import cv2
import numpy as np
import pytest

from osediff_video import MediaError, Stage, UpscaleOptions, VideoOptions, load_upscaler, upscale_frames
from osediff_video.prefetch import look_ahead
from tests.support.devices import CHAINS, load_chain, write_inputs
from tests.support.media_files import sample_image

pytestmark = pytest.mark.integration

BUNDLED = ["lite", "lite-faithful", "lite-x2", "lite-x2-faithful", "lite-x2-fast", "lite-x2-small"]


def make_pan(count, noise=3, size=(32, 48)):
    """Return a noisy pan with repeated frames and a scene change."""
    draw = np.random.default_rng(0)
    frames = []
    for number in range(count):
        cells = np.random.default_rng(number >= 0.7 * count).integers(40, 215, (8, 24, 3), np.uint8)
        scene = cv2.resize(cells, (size[1] + count, size[0]), interpolation=cv2.INTER_CUBIC)
        image = scene[:, number : number + size[1]] + draw.normal(0, noise, (*size, 3))
        frames.append(frames[-1] if number in (3, 4) else image.clip(0, 255).astype(np.uint8))
    return frames


def measure_delay(frames, **arguments):
    """Return the most frames that were read beyond the one of a result, as on a machine with many cores."""
    read = []

    def source():
        for frame in frames:
            read.append(frame)
            yield frame

    with patch("osediff_video.flow.estimate.default_threads", lambda: 16):
        delays = [len(read) - done for done, _ in enumerate(upscale_frames(source(), **arguments), 1)]
    assert len(delays) == len(frames)
    return max(delays)


@pytest.mark.parametrize("bound", [0, 1, 2, 8])
@pytest.mark.parametrize("name", [*BUNDLED[::2], *(pytest.param(one, marks=pytest.mark.slow) for one in BUNDLED[1::2])])
def test_results_are_never_further_behind_than_the_bound_while_the_source_waits(name, bound):
    frames = make_pan(12)
    allowed = threading.Semaphore(bound + 1)

    def camera():
        for frame in frames:
            assert allowed.acquire(timeout=60), "the source waits for a result that waits for the source"
            yield frame

    count = 0
    for _ in upscale_frames(camera(), model=name, max_delay_frames=bound):
        count += 1
        allowed.release()
    assert count == len(frames)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return write_inputs(tmp_path_factory.mktemp("chains"))


@pytest.mark.slow
@pytest.mark.parametrize("bound", [0, 9, 14])
@pytest.mark.parametrize("name", CHAINS)
def test_every_kind_of_model_keeps_the_bound(folder, name, bound):
    video = VideoOptions(**{key: value for key, value in CHAINS[name][4].items() if bound or key != "detail_every"})
    model = load_chain(folder, name, "cpu")
    assert measure_delay(make_pan(20), model=model, video=video, max_delay_frames=bound) <= bound


class Ahead(Stage):
    lookahead = 3

    def run(self, frames: Iterator) -> Iterator:
        return (frame for frame, _ in look_ahead(frames, self.lookahead))


@pytest.mark.parametrize(
    "arguments",
    [
        {"stages": [Ahead()]},
        {"video": VideoOptions(dedot=True)},
        {"video": VideoOptions(deflicker=True, despot=True)},
        pytest.param({"video": VideoOptions(stabilize=True)}, marks=pytest.mark.slow),
    ],
)
def test_settings_that_wait_name_the_bound_that_they_keep(arguments):
    with pytest.raises(ValueError, match=r"^max_delay_frames: these settings need") as caught:
        upscale_frames(make_pan(1), model="none", max_delay_frames=2, **arguments)
    assert str(caught.value).endswith(("Ahead", "dedot", "deflicker, despot", "stabilize"))
    needed = int(str(caught.value).split()[4].rstrip(","))
    assert measure_delay(make_pan(needed + 8), model="none", max_delay_frames=needed, **arguments) <= needed


def test_colours_are_restored_within_the_bound():
    assert measure_delay(make_pan(8), model="none", options=UpscaleOptions(1, restore_color=1), max_delay_frames=5) == 5


@pytest.mark.slow
@pytest.mark.parametrize("name", ["lite-x2", pytest.param("lite", marks=pytest.mark.slow)])
def test_a_generous_bound_gives_the_frames_of_no_bound(name):
    frames = make_pan(12)
    model = load_upscaler(name, device="cpu")
    bounded = upscale_frames(frames, model=model, max_delay_frames=40)
    assert np.array_equal(list(bounded), list(upscale_frames(frames, model=model)))


@pytest.mark.slow
def test_noise_is_removed_without_any_delay():
    size = 128, 160
    noisy = make_pan(10, 12, size)
    clean = np.stack(make_pan(10, 0, size))

    def measure_error(**arguments):
        results = upscale_frames(noisy, model="lite-x2", max_delay_frames=0, **arguments)
        reduced = [cv2.resize(result, size[::-1], interpolation=cv2.INTER_AREA) for result in results]
        return np.abs(np.stack(reduced).astype(int) - clean).mean()

    assert measure_error() < 0.6 * measure_error(options=UpscaleOptions(2, denoise=0, deblur=0, dehalo=0, deblock=0))


@pytest.mark.slow
@pytest.mark.parametrize("bound", [None, 2])
@pytest.mark.parametrize("error", [ConnectionError("dropped"), None])
def test_all_received_frames_come_out_before_the_error_of_the_source(bound, error):
    frames = make_pan(10)

    def source():
        yield from frames
        if error:
            raise error
        yield frames[0][..., 0]

    results = []
    with pytest.raises(ConnectionError if error else MediaError) as caught:
        results.extend(upscale_frames(source(), model="fast", max_delay_frames=bound))
    assert error in (None, caught.value)
    assert np.array_equal(results, list(upscale_frames(frames, model="fast", max_delay_frames=bound)))


def test_closing_does_not_wait_for_a_source_that_stalls(monkeypatch):
    monkeypatch.setattr("osediff_video.pipeline.analysis.ITERATOR_PATIENCE_S", 0.05)
    is_stalled = threading.Event()
    is_over = threading.Event()

    def camera():
        yield from make_pan(20)
        is_stalled.set()
        is_over.wait(60)
        is_stalled.clear()

    results = upscale_frames(camera(), model="none")
    next(results)
    while not is_stalled.wait(0.2):  # the chain reads ahead, until the source stalls
        next(results)
    results.close()
    assert is_stalled.is_set()
    is_over.set()


def test_a_bounded_source_is_read_in_the_callers_thread_and_not_after_close():
    threads = []

    def camera():
        for frame in make_pan(10):
            threads.append(threading.get_ident())
            yield frame

    results = upscale_frames(camera(), model="lite", max_delay_frames=2)
    next(results)
    results.close()
    assert threads == [threading.get_ident()] * 3


@pytest.mark.parametrize(("bound", "error"), [(-1, ValueError), (1.5, TypeError), ("2", TypeError)])
def test_a_wrong_bound_is_named(bound, error):
    with pytest.raises(error, match=r"^max_delay_frames"):
        upscale_frames(make_pan(1), max_delay_frames=bound)


def draw_card(height, width):
    """Return the same smooth picture at any size."""
    down, across = np.meshgrid((np.arange(height) + 0.5) / height, (np.arange(width) + 0.5) / width, indexing="ij")
    return np.dstack([40 + 180 * down, 40 + 180 * across, 128 + 60 * np.sin(9 * across)]).astype(np.uint8)


@pytest.mark.parametrize("delay", [0, None])
@pytest.mark.parametrize("settings", [{}, {"crop": "16x24+8+12", "rotate": 90}])
def test_a_source_may_change_its_size(delay, settings):
    sizes = [(32, 48), (32, 48), (24, 36), (64, 96), (200, 300), (32, 48)]
    frames = [av.VideoFrame.from_ndarray(draw_card(*size)).reformat(format="yuv420p") for size in sizes]
    for number, frame in enumerate(frames):
        frame.time_base = Fraction(1, 25)
        frame.pts = 100 + number
    results = list(upscale_frames(frames, model="fast", video=VideoOptions(**settings), max_delay_frames=delay))
    assert [frame.pts for frame in results] == [frame.pts for frame in frames]
    pictures = np.stack([frame.to_ndarray(format="rgb24") for frame in results]).astype(float)
    assert np.abs(pictures - pictures[0]).mean((1, 2, 3)).max() < 3


def test_a_source_that_grows_keeps_its_detail_and_another_shape_gets_bars():
    sharp = sample_image(0, 64, 96)
    frames = [draw_card(16, 24), sharp, np.full((64, 32, 3), 200, np.uint8)]
    _, grown, turned = upscale_frames(frames, model="none", size="96x64")
    assert np.array_equal(grown, sharp)
    assert (turned[:, 32:64] == 200).all() and not turned[:, :32].any() and not turned[:, 64:].any()
    with pytest.raises(MediaError, match="frame 1: the size changes"):
        list(upscale_frames(frames, model="none", video=VideoOptions(strict=True)))


def test_batches_of_several_sizes_keep_their_frames():
    batches = [np.stack([draw_card(*size)] * count) for size, count in [((16, 24), 2), ((12, 18), 3), ((12, 18), 1)]]
    results = upscale_frames(batches, model="none", scale=2, video=VideoOptions(interpolate="2x"))
    assert [batch.shape for batch in results] == [(count, 32, 48, 3) for count in (4, 6, 2)]
