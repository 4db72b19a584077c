"""The temporal filter holds invented texture still, keeps its contrast, and leaves no ghost."""

from dataclasses import replace
from fractions import Fraction
from operator import length_hint

import cv2
import numpy as np
import pytest

from image_core.images import with_depth
from osediff_video import Encoding, VideoOptions, upscale_frames
from osediff_video.chain import build_pipeline
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stages.temporal.live import LiveFilter
from osediff_video.stages.upscale.anchors import Anchors
from osediff_video.types import Frame
from osediff_video.workflow.preview.frame import preview_frame
from tests.support.inventing import HEIGHT, WIDTH, Inventor, film_scene
from tests.support.pans import lossless_video
from tests.support.stages import format_of, through, with_motion

pytestmark = pytest.mark.integration

STEP = 2
EVERY = pytest.mark.parametrize("every", [1, "auto"])
KNOWN_FAILURES = {("subtitles", 2), ("subtitles", 4), ("flash", 4), ("blink", 4)}
"""Of `auto`: what is too small to make it call the model is misplaced by a pixel, or soft."""


def upscale(model, **video):
    return np.float32(list(upscale_frames(model.sources, model=model, video=VideoOptions(cuts="off", **video))))


def to_yuv(frames):
    return np.stack([cv2.cvtColor(frame / 255, cv2.COLOR_RGB2YCrCb) * 255 for frame in np.float32(frames)])


def blur(frames, sigma):
    return np.stack([cv2.GaussianBlur(frame, (0, 0), sigma) for frame in np.float32(frames)])


def measure_flicker(frames, step=STEP):
    """Return the RMS change of Y, U and V along the true motion."""
    yuv = to_yuv(frames)[:, 16:-16]
    return np.sqrt(np.square(yuv[1:, :, 16:-16] - yuv[:-1, :, 16 + step : WIDTH - 16 + step]).mean((0, 1, 2)))


def measure_band(frames, fine, coarse):
    """Return the RMS of a band in Y, U and V for each frame."""
    yuv = to_yuv(frames)
    return ((blur(yuv, fine) if fine else yuv) - blur(yuv, coarse)).std((1, 2))


def measure_cells(errors, side):
    count = len(errors)
    return np.sqrt(np.square(errors).reshape(count, HEIGHT // side, side, WIDTH // side, -1).mean((2, 4)))


def draw_case(kind):
    frames = film_scene(17)
    other = film_scene(17, seed=5)
    for n, frame in enumerate(frames):
        if kind == "missed cut" and n > 3:
            frame[:] = other[n]
        if kind == "dissolve":
            frame += (other[n] - frame) * n / 16
        if kind == "fade":
            frame *= max(0, 1 - n / 13)
        if kind == "flash" and n in (3, 8):
            frame += 50
        if kind == "thin object":
            cv2.line(frame, (15 * n, 30), (15 * n + 10, 160), (235, 235, 235), 3, cv2.LINE_AA)
        if kind == "coloured ball":  # about as bright as its background
            cv2.circle(frame, (15 * n, 90), 12, (220, 80, 90), -1, cv2.LINE_AA)
        if kind == "subtitles":
            text = ("One line", "Another", "")[n // 6]
            lettering = cv2.putText(np.zeros((HEIGHT, WIDTH), np.uint8), text, (40, 170), 0, 1.2, 255, 3)
            frame[lettering > 127] = 250
        if kind == "blink":
            cv2.circle(frame, (128, 96), 50, (210, 160, 140), -1)
            cv2.ellipse(frame, (128, 96), (14, 1 if n in (3, 8) else 6), 0, 0, 360, (40, 30, 30), -1, cv2.LINE_AA)
    return frames


@pytest.mark.slow
@EVERY
@pytest.mark.parametrize("scale", [2, 4])
def test_texture_holds_still_in_luma_and_chroma_and_keeps_its_contrast(scale, every):
    model = Inventor(film_scene(17), scale)
    made = upscale(model, detail_every=every)
    assert (measure_flicker(made) < 0.4 * measure_flicker(model.results)).all()
    for band in ((0, 1), (1, 2)):
        kept = measure_band(made, *band) / measure_band(model.results, *band)
        assert np.abs(kept[:, 0] - 1).max() < 0.05  # in every frame, so nothing pulses
    assert np.abs(kept[:, 1:] - 1).max() < 0.15  # the finest band of the chroma holds only rounding


@pytest.mark.slow
def test_a_higher_strength_is_steadier():
    model = Inventor(film_scene(9))
    flickers = [measure_flicker(upscale(model, temporal_strength=strength))[0] for strength in (0.01, 0.2, 0.4, 0.7)]
    assert flickers == sorted(flickers, reverse=True)
    assert flickers[0] > 0.9 * measure_flicker(model.results)[0]
    assert np.array_equal(upscale(model, temporal="off"), model.results)


@pytest.mark.slow
@EVERY
@pytest.mark.parametrize("scale", [pytest.param(2, marks=pytest.mark.slow), 4])
@pytest.mark.parametrize(
    "kind", ["missed cut", "dissolve", "fade", "flash", "thin object", "coloured ball", "subtitles", "blink"]
)
def test_no_ghost_no_frozen_motion_and_no_soft_patch(kind, scale, every, request):
    if every == "auto" and (kind, scale) in KNOWN_FAILURES:
        request.applymarker(pytest.mark.xfail(reason="see docs/results.md", strict=True))
    truths = np.float32(draw_case(kind))
    model = Inventor(truths, scale)
    made = upscale(model, detail_every=every)
    own = np.float32(model.results)
    plain = np.float32([cv2.resize(source, (WIDTH, HEIGHT), interpolation=cv2.INTER_CUBIC) for source in model.sources])
    ours, *others = (measure_cells(blur(frames - truths.clip(0, 255), 1.5), 16) for frames in (made, own, plain))
    assert (ours - np.maximum(*others)).max() < 4  # a ghost is worse than both the model and no model
    # the mean magnitude, which a sliver of an edge at the frame's border does not dominate
    ours, theirs = (measure_cells(np.abs(frames - blur(frames, 1)) ** 0.5, 32) ** 2 for frames in (made, own))
    assert (ours / theirs).min() > 0.7


@pytest.mark.slow
@EVERY
def test_strong_noise_neither_comes_back_nor_freezes_the_motion(every):
    truths = np.float32(film_scene(17))
    model = Inventor(truths, noise=12)
    made = upscale(model, detail_every=every)
    ours, theirs = (np.sqrt(np.square(frames - truths).mean((1, 2, 3))) for frames in (made, model.results))
    assert (ours < 1.1 * theirs).all()
    assert measure_flicker(made)[0] < measure_flicker(model.results)[0]


@pytest.mark.slow
@pytest.mark.parametrize("light", [0, 3])
def test_coarse_noise_that_the_model_removes_stays_removed(light):
    """light: the change of brightness from frame to frame, which has to pass."""
    truths = np.float32([frame + light * n for n, frame in enumerate(film_scene(17))])
    model = Inventor(truths, noise=12)
    ours, theirs = (to_yuv(blur(frames, 5)) - to_yuv(blur(truths, 5)) for frames in (upscale(model), model.results))
    assert (ours.std((0, 1, 2)) < 1.2 * theirs.std((0, 1, 2))).all()


@pytest.mark.slow
def test_a_still_scene_with_noise_is_calm():
    model = Inventor([frame + n / 1000 for n, frame in enumerate(film_scene(17, step=0))], noise=2)
    assert (measure_flicker(upscale(model), 0) < 0.3 * measure_flicker(model.results, 0)).all()


@pytest.mark.ci_cases("3")
@pytest.mark.parametrize("every", [1, 3, 4, "auto"])
def test_drawings_held_for_three_frames_stay_equal_and_still_move(every):
    truths = film_scene(7, step=6)
    model = Inventor([truth for truth in truths for _ in range(3)])
    made = upscale(model, detail_every=every)
    assert np.array_equal(made[::3], made[1::3]) and np.array_equal(made[::3], made[2::3])
    assert measure_flicker(made[::3], 6)[0] < 0.7 * measure_flicker(model.results[::3], 6)[0]
    assert len(model.calls) <= len(truths)


@pytest.mark.ci_cases("blink-auto-4-8")
@pytest.mark.parametrize(
    ("kind", "every", "least", "most"), [("pan", "auto", 3, 3), ("pan", 3, 7, 7), ("blink", "auto", 4, 8)]
)
def test_detail_every_saves_the_calls_that_the_flow_can_replace(kind, every, least, most):
    model = Inventor(draw_case(kind))
    upscale(model, detail_every=every)
    assert least <= len(model.calls) <= most


@EVERY
@pytest.mark.parametrize("count", [1, 2])
def test_the_first_and_the_last_frame_are_the_models(count, every):
    model = Inventor(film_scene(count))
    assert np.array_equal(upscale(model, detail_every=every), model.results)


@pytest.mark.parametrize("size", [(4, 4), (8, 132), (68, 36)])
def test_tiny_frames_are_filtered(size):
    model = Inventor([frame[: size[0], : size[1]].copy() for frame in film_scene(5)])
    assert np.abs(upscale(model) - model.results).mean() < 10


@pytest.mark.slow
def test_an_endless_stream_is_read_a_bounded_way_ahead():
    model = Inventor([frame[:48, :64].copy() for frame in film_scene(24)])
    read = []

    def stream():
        while True:
            read.append(0)
            yield model.sources[len(read) % 24]

    results = upscale_frames(stream(), model=model, video=VideoOptions(cuts="off"))
    ahead = [len(read) - number for number, _ in zip(range(120), results, strict=False)]
    results.close()
    assert max(ahead) < 60


def test_live_video_is_filtered_from_earlier_frames_alone():
    model = Inventor(film_scene(17))
    scenes = SceneOverrides((), VideoOptions(realtime=True), model)
    sources = with_motion(Frame(source, n) for n, source in enumerate(model.sources))
    placed = through(Anchors(scenes, format_of(sources[0]), (HEIGHT, WIDTH), None), sources)
    frames = iter([replace(frame, pixels=result) for frame, result in zip(placed, model.results, strict=True)])
    made = []
    for frame in LiveFilter(scenes).run(frames):
        made.append(with_depth(frame.image, np.uint8))
        assert length_hint(frames) == len(placed) - len(made)
    assert (measure_flicker(made) < 0.75 * measure_flicker(model.results)).all()
    assert np.abs(measure_band(made, 0, 1) / measure_band(model.results, 0, 1) - 1)[:, 0].max() < 0.1


@pytest.mark.slow
@pytest.mark.parametrize("video", [{}, {"detail_every": "auto"}, {"detail_every": 3}])
def test_segments_give_the_bits_of_the_whole(video, tmp_path, monkeypatch):
    truths = [*draw_case("blink")[:14], *film_scene(5, seed=5)]
    truths[7:10] = 3 * [truths[7]]  # a drawing across a key frame
    model = Inventor(truths, 2)
    monkeypatch.setattr("osediff_video.planning.plan.VideoPlan.segment_frames", 5)
    source = lossless_video(tmp_path / "in.mkv", model.sources)
    plan = plan_video(Order(source, tmp_path / "out.mkv", 2, Encoding("ffv1"), VideoOptions(**video)))

    def run(start, end):
        with model.scheduler.running(*plan.upscaled_size):
            return [frame.image for _, frame in build_pipeline(plan, model).frames(start, end)]

    assert np.array_equal([image for start in range(0, 20, 5) for image in run(start, start + 5)], run(0, None))


def test_the_preview_of_a_frame_calls_the_model_once(tmp_path):
    model = Inventor(film_scene(12))
    source = lossless_video(tmp_path / "in.mkv", model.sources)
    _, after = preview_frame(plan_video(Order(source, tmp_path / "out.mkv", 4, Encoding("ffv1"))), model, Fraction(0))
    assert model.calls == [0]
    assert np.abs(after - np.float32(model.results[0])).mean() < 2


def test_keep_tones_is_applied_after_the_filter():
    model = Inventor(film_scene(9), keep_tones=True)
    model.results = [cv2.add(result, (12, 12, 12)) for result in model.results]
    assert np.abs(upscale(model).mean((1, 2, 3)) - np.mean(model.sources, (1, 2, 3))).max() < 1
