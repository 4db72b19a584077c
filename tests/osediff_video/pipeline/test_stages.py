"""The runner, and stages that users write: what they are given, what they may change, and how their faults are told."""

import random
import re
from collections import deque
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import chain, pairwise

import av
import cv2
import numpy as np
import pytest
from PIL import Image

from osediff_video import (
    Encoding,
    OutputError,
    Stage,
    StageError,
    VideoOptions,
    unfinished_frames,
    upscale,
    upscale_frames,
    upscale_image,
)
from osediff_video.types import Frame
from osediff_video.warmup import NEVER, Driver, Link, Span
from tests.support.media_files import read, read_times, write_video
from tests.support.plain_resize import PlainResize
from tests.support.stages import format_of
from tests.support.tiny_compact import pan, write_clip, write_model

pytestmark = pytest.mark.integration

LOSSLESS = Encoding("ffv1")
OFF = VideoOptions(temporal="off")


@dataclass(frozen=True)
class Trail(Stage):
    """Remembers all that it has seen, so only the runner's restarts can make it repeatable."""

    weight: float = 0.5
    context = 3

    def run(self, frames):
        mean = None
        for frame in frames:
            mean = frame.values if mean is None else self.weight * mean + (1 - self.weight) * frame.values
            yield frame.with_values(mean)


class Twice(Stage):
    lookahead = 1

    def output(self, source):
        return replace(source, frame_rate=2 * source.frame_rate, time_base=source.time_base / 2)

    def run(self, frames):
        for frame, following in pairwise(chain(frames, [None])):
            between = frame if following is None else frame.with_values((frame.values + following.values) / 2)
            yield replace(frame, pts=2 * frame.pts)
            yield replace(between, pts=2 * frame.pts + frame.duration)


class Halve(Stage):
    def output(self, source):
        return replace(source, height=source.height // 2, width=source.width // 2, bit_depth=max(10, source.bit_depth))

    def run(self, frames):
        for frame in frames:
            yield frame.with_values(cv2.resize(frame.values, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA))


def stage_of(function, **facts):
    return type("Mine", (Stage,), {"run": lambda _, frames: function(frames), **facts})()


@pytest.fixture(scope="module")
def clip(tmp_path_factory):
    return write_clip(tmp_path_factory.mktemp("stages") / "in.mkv", pan(54, 16, 24))


def job(clip, target, *stages, **more):
    return upscale(clip, target, model=PlainResize(2), video=OFF, encoding=LOSSLESS, stages=stages, **more)


class Digest(Stage):
    """Puts into `captions` a digest of every frame that it has read, up to its lookahead."""

    def __init__(self, context, lookahead):
        self.context, self.lookahead = context, lookahead

    def run(self, frames):
        seen, waiting = 0, deque()
        for frame in chain(frames, [None] * self.lookahead):
            seen = hash((seen, frame and (frame.index, frame.captions)))
            waiting.append(frame)
            if len(waiting) > self.lookahead:
                yield replace(waiting.popleft(), captions=str(seen).encode())


@pytest.mark.parametrize("seed", range(40))
def test_any_range_of_segments_equals_that_of_the_whole(seed):
    draw, image = random.Random(seed), np.zeros((1, 1, 3), np.uint8)
    length, count = draw.randint(1, 9), draw.randint(1, 50)
    frames = [Frame(image, index, index=index, cut=draw.random() < 0.08) for index in range(count)]
    stages = [Digest(draw.choice([0, 1, 4, 11]), draw.choice([0, 0, 1, 3])) for _ in range(draw.randint(1, 4))]

    def results(start, end):
        spans = [Span(start, end, length)]
        for stage in reversed(stages):
            spans.insert(0, spans[0].needed_by(stage))
        given = iter(frames[max(0, spans[0].start) : spans[0].end])
        for stage, span in zip(stages, spans[1:], strict=True):
            given = Driver(Link(stage, span, format_of(frames[0]), False, draw.random() < 0.5), given).results()
        return [(frame.index, frame.captions) for frame in given]

    whole = results(0, NEVER)
    assert [index for index, _ in whole] == list(range(count))
    for start in range(0, count, length):
        assert results(start, start + length) == whole[start : start + length]
        assert results(start, NEVER) == whole[start:]


def test_nothing_is_carried_across_a_scene_change(tmp_path):
    (tmp_path / "cuts.txt").write_text("0.12")
    images = [np.full((8, 8, 3), level, np.uint8) for level in (0, 0, 200, 100, 0)]
    video = replace(OFF, cuts=str(tmp_path / "cuts.txt"))
    made = upscale_frames(images, model=PlainResize(), video=video, stages=[Trail()])
    assert [int(image.mean()) for image in made] == [0, 0, 100, 100, 50]


@pytest.mark.slow
@pytest.mark.parametrize("stages", [[Trail()], [Trail(), Twice(), Trail(0.8), Halve()]], ids=["one", "four"])
def test_a_failed_stage_is_named_and_the_job_resumes_to_the_same_bits(clip, tmp_path, stages):
    broken = [True]

    def fragile(frames):
        for frame in frames:
            yield frame if frame.index != 50 or not broken else 1 / 0

    stages, target = [*stages, stage_of(fragile)], tmp_path / "resumed.mkv"
    with pytest.raises(StageError, match=r"^the stage Mine failed at frame 51 \(ZeroDivisionError"):
        job(clip, target, *stages)
    kept = unfinished_frames(target)
    broken.clear()
    with pytest.raises(OutputError, match="stages differs"):
        job(clip, target, Trail(0.4), *stages[1:])
    resumed, whole = job(clip, target, *stages), job(clip, tmp_path / "whole.mkv", *stages)
    assert resumed.resumed == kept == whole.frames // 54 * 48 and resumed.verification.ok
    assert all(np.array_equal(a.image, b.image) for a, b in zip(read(target), read(whole.target), strict=True))


@pytest.mark.slow
def test_other_weights_are_another_job(clip, tmp_path):
    (weights := tmp_path / "weights.bin").write_bytes(b"1")
    stage = stage_of(iter, files=[weights])

    def stop(progress):
        if progress.frames > 50:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        job(clip, tmp_path / "out.mkv", stage, progress=stop)
    weights.write_bytes(b"2")
    with pytest.raises(OutputError, match="stages differs"):
        job(clip, tmp_path / "out.mkv", stage)


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".mp4", ".mkv"])
def test_a_stage_decides_size_depth_and_rate(tmp_path, suffix):
    source = write_video(tmp_path / "in.mp4", [512 * n for n in range(9)], size=(32, 64), sound_from=Fraction(0))
    result = upscale(source, tmp_path / f"out{suffix}", model=PlainResize(2), stages=[Twice(), Halve()])
    assert result.frames == 18 and result.verification.ok, result.verification
    with av.open(result.target) as container:
        video = container.streams.video[0]
        assert (
            video.codec_context.height,
            video.codec_context.width,
            video.codec_context.format.name,
            len(container.streams),
        ) == (32, 64, "yuv420p10le", 2)
    times = read_times(result.target)
    assert np.allclose(np.diff(np.array(times, float)), 0.02) and times[0] == result.verification.shift_s


FAULTS = {
    "yielded a frame of 24 x 16; expected 48 x 32": lambda frames: (frame.source for frame in frames),
    "yielded nothing for frame 2": lambda frames: (frame for frame in frames if frame.index != 1),
    "yielded nothing for frame 1": lambda _: iter(()),
    "yielded frame 1 again": lambda frames: (frame for frame in frames for _ in range(2)),
    "yielded a ndarray": lambda frames: (frame.values for frame in frames),
    "expected finite values": lambda frames: (frame.with_values(frame.values * np.nan) for frame in frames),
    "floats from 0 to 1": lambda frames: (frame.with_values(frame.image) for frame in frames),
    "failed at frame 1 (TypeError": lambda _: None,
}


@pytest.mark.parametrize("words", FAULTS)
def test_wrong_frames_name_their_stage(clip, tmp_path, words):
    with pytest.raises(StageError, match=rf"^the stage Mine .*{re.escape(words)}"):
        job(clip, tmp_path / "out.mkv", stage_of(FAULTS[words]), Trail())
    assert not (tmp_path / "out.mkv").exists()


def test_a_frame_too_many_at_the_end_is_noticed():
    stage = stage_of(lambda frames: (one for frame in frames for one in [frame] * (1 + frame.index // 2)))
    with pytest.raises(StageError, match="more frames than it was given"):
        list(upscale_frames(pan(3, 8, 8), model=PlainResize(), video=OFF, stages=[stage]))


IMPOSSIBLE = {
    "context and lookahead": {"context": -1},
    "no such file": {"files": ["absent.bin"]},
    "whole pixels": {"output": lambda _, source: replace(source, width=source.width / 3)},
    "bit depth": {"output": lambda _, source: replace(source, bit_depth=32)},
    "frame rate": {"output": lambda _, source: replace(source, frame_rate=source.frame_rate / 2)},
    "time base": {"output": lambda _, source: replace(source, time_base=source.time_base * 2)},
    "expected a Format": {"output": lambda *_: None},
    "invalid literal": {"output": lambda *_: int("too small")},
    "no method run": {"run": Stage.run},
}


@pytest.mark.parametrize("words", IMPOSSIBLE)
def test_a_chain_that_cannot_work_is_refused_before_a_model_is_loaded(clip, tmp_path, words):
    with pytest.raises(StageError, match=rf"^the stage Mine cannot be used: [^\n]*{words}[^\n]*$"):
        upscale(clip, tmp_path / "out.mkv", model="absent", scale=2, stages=[stage_of(iter, **IMPOSSIBLE[words])])
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("stages", [[Trail], Trail(), [print]], ids=["class", "no list", "function"])
def test_only_stages_are_taken(clip, tmp_path, stages):
    with pytest.raises(TypeError, match=r"^stages: "):
        upscale(clip, tmp_path / "out.mkv", stages=stages)


@pytest.mark.parametrize("temporal", ["pixel", "off"])
@pytest.mark.parametrize("recurrent", [False, True])
def test_frames_carry_their_source_and_its_flow(tmp_path, temporal, recurrent):
    images, seen = pan(3, 48, 64, step=2), []
    model = write_model(tmp_path) if recurrent else PlainResize(2)
    stage = stage_of(lambda frames: (seen.append(frame) or frame for frame in frames), uses_flow=True)
    made = list(upscale_frames(images, model=model, scale=2, video=VideoOptions(temporal=temporal), stages=[stage]))
    assert [frame.size for frame in seen] == [(96, 128)] * 3 and made[0].dtype == np.uint8
    assert all(np.array_equal(frame.source.image, image) for frame, image in zip(seen, images, strict=True))
    assert seen[0].flow is None and np.median(seen[2].flow, (0, 1)) == pytest.approx((2, 0), abs=0.2)


@pytest.mark.slow
@pytest.mark.parametrize("model", ["lite-x2", "lite"])
def test_nothing_is_rounded_to_8_bits_before_the_encoder(tmp_path, model):
    source, seen = write_clip(tmp_path / "in.mkv", pan(2, 24, 32)), []
    stage = stage_of(lambda frames: (seen.append(frame.values) or frame for frame in frames))
    for stages in ([stage], []):
        deep = Encoding("ffv1", pix_fmt="yuv420p10le")
        upscale(source, tmp_path / "out.mkv", model=model, scale=2, encoding=deep, stages=stages, overwrite=True)
        assert (read(tmp_path / "out.mkv")[1].planes.y % 4 == 0).mean() < 0.35
    assert (np.abs(255 * seen[1] - np.rint(255 * seen[1])) < 0.01).mean() < 0.1


@pytest.mark.slow
@pytest.mark.parametrize("pix_fmt", ["yuv420p", "yuv444p10le", "bgr0"])
def test_a_model_that_follows_is_given_the_picture_that_the_encoder_would_get(tmp_path, pix_fmt):
    source, seen = write_clip(tmp_path / "in.mkv", pan(1, 24, 32), pix_fmt), []
    upscale(source, scale=2, stages=[stage_of(lambda frames: (seen.append(frame) or frame for frame in frames))])
    apart = (seen[0].rgb.astype(int) - seen[0].image) / 257  # chroma is filtered once, not twice
    assert np.abs(apart).mean() < 1 and np.abs(apart.mean((0, 1))).max() < 0.1


@pytest.mark.slow
@pytest.mark.parametrize("pix_fmt", ["yuv420p", "yuvj420p", "yuv444p", "bgr0"])
def test_more_bits_show_the_same_picture(tmp_path, pix_fmt):
    source = write_clip(tmp_path / "in.mkv", pan(1, 24, 32), pix_fmt, "mjpeg" if "j" in pix_fmt else "ffv1")
    plain, deep = (
        read(upscale(source, tmp_path / f"{name}.mkv", scale=2, encoding=Encoding("ffv1", pix_fmt=name)).target)[
            0
        ].values
        for name in ("yuv444p", "yuv444p16le")
    )
    assert np.abs((plain - deep).mean((0, 1))).max() < 0.15 / 255 and np.abs(plain - deep).max() < 4 / 255


def test_an_image_goes_through_the_same_stages(tmp_path):
    (image,), invert = pan(1, 16, 24), stage_of(lambda frames: (one.with_values(1 - one.values) for one in frames))
    Image.fromarray(np.dstack([image, image[..., :1] | 1])).save(tmp_path / "in.png")
    plain = upscale_image(image, model=PlainResize(2))
    assert np.array_equal(upscale_image(image, model=PlainResize(2), stages=[invert]), 255 - plain)
    with Image.open(upscale_image(tmp_path / "in.png", model=PlainResize(2), stages=[invert, Halve()])) as made:
        assert (made.size, made.mode) == ((24, 16), "RGBA")
    with pytest.raises(StageError, match=r"Twice.*frame rate"):
        upscale_image(image, model=PlainResize(2), stages=[Twice()])
