"""With --detail-every the model runs on anchor frames, and its detail moves with the picture."""

import cv2
import numpy as np
import pytest

from image_core.device.memory import Planner
from image_core.engines.interface import ImageNetwork
from image_core.upscalers.image_network import upscale_batch, widen_region
from image_core.upscalers.interface import Upscaler
from image_core.upscalers.restored import RestoredUpscaler
from osediff_video import UpscaleOptions, VideoOptions, load_upscaler, upscale_frames
from osediff_video.flow import warp
from osediff_video.shots.overrides import choose_detail_every
from tests.guards.test_content import building

pytestmark = pytest.mark.integration

CLEAN = {"denoise": 0, "deblur": 0, "dehalo": 0, "deblock": 0}
HEIGHT, WIDTH = 96, 128


class Sharpener(Upscaler):
    """A model whose right result is known for every frame. texture: the deviation of what it invents anew."""

    computes_regions = True

    def __init__(self, scale=4, texture=0):
        super().__init__(UpscaleOptions(scale), Planner("cpu", 1), "sharpener", "sharpener")
        self.computed, self.texture = [], texture

    def forward(self, batch):
        return upscale_batch(self, batch, ImageNetwork(self.sharpen, 1))

    def sharpen(self, image, *_):
        self.computed.append(image[..., 0].size / (HEIGHT * WIDTH))
        size = [round(side * self.options.scale) for side in image.shape[:2]]
        large = cv2.resize(image, size[::-1], interpolation=cv2.INTER_CUBIC)
        noise = np.random.default_rng(len(self.computed)).normal(0, 4 * self.texture / 127.5, size)
        large = 2 * large - cv2.GaussianBlur(large, (0, 0), 3) + cv2.GaussianBlur(noise, (0, 0), 1.1)[..., None]
        return np.float32(large.clip(-1, 1))


def upscaled(frames, model, **video):
    return np.float32(list(upscale_frames(frames, model=model, video=VideoOptions(cuts="off", guard=False, **video))))


def filmed(count=9, step=0.7, zoom=0.0):
    scene = cv2.GaussianBlur(building(128, 160), (0, 0), 0.6)
    moves = (np.array([[1 + zoom * n, 0, -4 - step * n], [0, 1 + zoom * n, -8]]) for n in range(count))
    return [
        cv2.warpAffine(scene, move, (WIDTH, HEIGHT), flags=cv2.INTER_CUBIC).clip(0, 255).astype(np.uint8)
        for move in moves
    ]


def awkward(kind):
    frames, draw = filmed(zoom=0.015 * (kind == "zoom")), np.random.default_rng(0)
    for n, frame in enumerate(frames):
        if kind == "ball":
            cv2.circle(frame, (14 * n, 50), 7, (250, 240, 60), -1, cv2.LINE_AA)
        if kind in ("mouth", "blink"):
            cv2.circle(frame, (64, 48), 24, (210, 160, 140), -1)
            opening = (1, 6, 3)[n % 3] if kind == "mouth" else 4 * (n != 3)
            cv2.ellipse(frame, (64, 48), (10, opening), 0, 0, 360, (60, 20, 20), -1, cv2.LINE_AA)
        if kind == "subtitles":
            cv2.putText(frame, ("One", "Two", "")[n // 3], (30, 84), 0, 0.7, (255, 255, 255), 2)
        if kind == "water":
            frame[60:] = cv2.GaussianBlur(draw.normal(120, 120, (36, WIDTH)), (0, 0), 1.5).clip(0, 255)[..., None]
        if kind == "fireworks":
            frame[:] = 10
            for angle in np.arange(0, 6.2, 0.7) * (n > 1):
                cv2.circle(frame, (int(64 + 5 * n * np.cos(angle)), int(48 + 5 * n * np.sin(angle))), 1, (255,) * 3, -1)
        if kind == "fade":
            frame[:] = frame * (1 - n / 8)
        if (kind == "missed cut" and n > 2) or (kind == "two frames" and n in (5, 6)):
            frame[:] = frame[::-1, ::-1].copy()
    return frames


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind",
    ["pan", "zoom", "ball", "mouth", "blink", "subtitles", "water", "fireworks", "fade", "missed cut", "two frames"],
)
def test_no_detail_sticks_slides_or_arrives_early(kind):
    """Misplaced detail would be worse than none: the error may exceed that of bicubic nowhere."""
    frames = awkward(kind)
    right, carried = upscaled(frames, Sharpener(), temporal="off"), upscaled(frames, Sharpener(), detail_every="auto")
    plain = np.float32([cv2.resize(frame, None, fx=4, fy=4, interpolation=cv2.INTER_CUBIC) for frame in frames])
    ours, without = (np.abs(one - right).reshape(9, 12, 32, 16, 32 * 3).mean((2, 4)) for one in (carried, plain))
    assert (ours - without).max() < 3 and (ours.mean((1, 2)) < without.mean((1, 2)) + 0.5).all()


@pytest.mark.parametrize(
    ("kind", "every", "least", "most"),
    [("pan", "auto", 2, 2), ("ball", "auto", 2.1, 5), ("ball", 4, 3, 3), ("two frames", "auto", 3, 7)],
)
def test_auto_computes_what_the_flow_does_not_explain(kind, every, least, most):
    upscaled(awkward(kind), model := Sharpener(2.3), detail_every=every)
    assert least <= sum(model.computed) <= most


@pytest.mark.slow
def test_invented_texture_does_not_pulse():
    made = upscaled(filmed(17), Sharpener(texture=4), detail_every=4)[8:16]
    energy = np.reshape([np.abs(one - cv2.GaussianBlur(one, (0, 0), 1.5)).mean() for one in made], (2, 4)).mean(0)
    assert np.ptp([energy[0], energy[1::2].mean(), energy[2]]) < 0.01 * energy.mean()


@pytest.mark.slow
def test_repeated_frames_stay_equal_and_a_pause_costs_one_call():
    made = upscaled([frame for frame in filmed(4) for _ in range(3)], Sharpener(2), detail_every="auto")
    assert np.array_equal(made[::3], made[1::3]) and np.array_equal(made[::3], made[2::3])
    upscaled(filmed(1) * 20, model := Sharpener(2), detail_every="auto")
    assert model.computed == [1]


@pytest.mark.parametrize("count", [1, 2, 3])
def test_a_short_video_keeps_its_frames(count):
    assert len(upscaled(filmed(count), model := Sharpener(2), detail_every=8)) == count
    assert sum(model.computed) == min(count, 2)


@pytest.mark.slow
def test_lite_keeps_its_detail_with_fewer_calls_by_default(monkeypatch):
    frames = [building(96, 128)[20:68, 10 + n : 74 + n].astype(np.uint8) for n in range(9)]
    forward, calls = RestoredUpscaler.forward, []
    lite, first = (load_upscaler(name, UpscaleOptions(4, **CLEAN), device="cpu") for name in ("lite", "lite-x2"))
    usual, without = upscaled(frames, lite, detail_every=1), upscaled(frames, first)
    monkeypatch.setattr(RestoredUpscaler, "forward", lambda *call: calls.append(1) or forward(*call))
    assert np.abs(upscaled(frames, lite) - usual)[[2, 6]].mean() < 0.5 * np.abs(without - usual)[[2, 6]].mean()
    assert len(calls) == 2
    for given in ({"temporal": "latent"}, {"temporal": "off"}, {"fuse": False}, {"realtime": True}):
        assert choose_detail_every(VideoOptions(**given), lite) == 1


@pytest.mark.parametrize("shape", [(1, 1), (7, 3), (33, 50), (64, 131)])
def test_the_kernel_warps_as_opencv_does(shape, monkeypatch):
    draw = np.random.default_rng(0)
    plane, base, ours = draw.random((3, *shape), np.float32)
    blocks = np.float32(draw.integers(-400, 400, (3, -(-shape[0] // 4), -(-shape[1] // 4))) / [[[32]], [[32]], [[400]]])
    monkeypatch.setattr(warp, "PHASE_ERROR", 0)  # OpenCV rounds places to 1/32
    expected = ours.copy()
    warp.warp_blocks(plane, blocks, base, ours)
    monkeypatch.setattr(warp, "shared_binding", lambda: None)
    warp.warp_blocks(plane, blocks, base, expected)
    assert np.allclose(ours, expected, atol=1e-4)


@pytest.mark.parametrize("given", [{"temporal": "off"}, {"realtime": True}, {"detail_every": 2.5}, {"detail_every": 0}])
def test_what_cannot_work_is_refused(given):
    with pytest.raises(ValueError, match="detail_every"):
        VideoOptions(**{"detail_every": 2} | given)


def test_a_gpu_gets_regions_in_few_shapes():
    rng, size, shapes = np.random.default_rng(0), (270, 482), set()
    for _ in range(500):
        region = tuple(slice(*sorted(rng.choice(side + 1, 2, replace=False))) for side in size)
        wide = widen_region(region, size)
        assert all(0 <= b.start <= a.start < a.stop <= b.stop <= n for a, b, n in zip(region, wide, size, strict=True))
        shapes.add(tuple(part.stop - part.start for part in wide))
    assert len(shapes) <= 16
