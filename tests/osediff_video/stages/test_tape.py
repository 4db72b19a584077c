"""`--chroma-shift` and `--dedot`."""

import random
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction

import numpy as np
import pytest

from benchmarks.color_repairs import read_yuv
from benchmarks.support.color_damage import SUBCARRIERS, add_crosstalk, delay_chroma, write_yuv
from osediff_video import Frame, VideoOptions, read_preset, upscale_frames
from osediff_video.color.chroma_delay import find_chroma_delay
from osediff_video.options.parsing import parse_chroma_shift, parse_time
from osediff_video.pipeline.chroma_shift import measure_shift
from osediff_video.planes.picture import FOR_RGB
from osediff_video.sources.arrays import ArraySource
from osediff_video.stages.tape.chroma_shift import ChromaShift
from osediff_video.stages.tape.dedot import Dedot
from osediff_video.types.planes import FULL, LEFT, Planes
from tests.osediff_video.test_chain import call
from tests.support.photographs import draw_photograph
from tests.support.stages import through


def stack_planes(planes):
    return np.float32([planes.y, planes.u, planes.v])


def make_planes(yuv):
    return Planes(*np.rint(yuv).clip(0, 255).astype(np.uint8), 8, FOR_RGB, *FULL)


def dedot(frames, stride=1, **span):
    results = through(Dedot(stride), [Frame(planes=make_planes(yuv)) for yuv in frames], **span)
    return np.array([stack_planes(frame.planes) for frame in results])


PHOTO = draw_photograph(0, 144, 192)
YUV = stack_planes(Planes.from_rgb(PHOTO, 8, FOR_RGB, *FULL))
NOISE = np.random.default_rng(0).normal(0, 2, YUV.shape)


@pytest.mark.parametrize("delay", [(0, 0), (1, 0), (2.5, 1), (5, 3), (-3, 0)])
@pytest.mark.parametrize(("bit_depth", "subsampling"), [(8, (2, 2)), (10, (2, 1))])
def test_a_delay_is_found_and_undone(delay, bit_depth, subsampling):
    planes = make_planes(delay_chroma(YUV, *delay) + NOISE).converted(bit_depth, FOR_RGB, subsampling, LEFT)
    right, down = find_chroma_delay([planes])
    assert (right, down) == pytest.approx(delay, abs=0.5)
    moved = ChromaShift(-right, -down).move_chroma(planes)
    assert find_chroma_delay([moved]) == (0, 0)
    assert moved.y is planes.y


@pytest.mark.parametrize("noise", [0, NOISE], ids=["clean", "noisy"])
def test_grey_is_not_shifted(noise):
    grey = YUV.copy()
    grey[1:] = 128
    assert find_chroma_delay([make_planes(grey + noise)]) == (0, 0)


def test_a_shift_has_one_spelling_or_is_refused():
    draw = random.Random(0)
    parsed = []
    for _ in range(5000):
        with suppress(ValueError):
            parsed.append(parse_chroma_shift("".join(draw.choices("0012-+.,, e", k=draw.randrange(8)))))
    assert len(parsed) > 30
    assert list(map(parse_chroma_shift, parsed)) == parsed
    assert parse_chroma_shift(" -2.50, +10") == "-2.5,10"
    for words in ("3", "33,0", "nan,0", "1,2,3"):
        with pytest.raises(ValueError, match="auto or X,Y"):
            VideoOptions(chroma_shift=words)


def test_a_time_may_have_all_the_decimals_of_a_float():
    for frame in range(1, 100):
        exact = Fraction(1001 * frame, 30000)
        assert 0 <= exact - parse_time(repr(float(exact))) <= 1e-9


@pytest.mark.parametrize("system", SUBCARRIERS)
@pytest.mark.parametrize("stride", [1, 2])
def test_most_dots_and_rainbows_go_in_every_frame(system, stride):
    frames = np.array([add_crosstalk(YUV, number // stride, system) for number in range(18)])
    results = dedot(frames, stride)
    assert ((results - YUV).std((2, 3)) < 0.5 * (frames - YUV).std((2, 3))).all()
    assert np.array_equal(dedot(frames, stride, segment=6, start=6), results[6:])


@pytest.mark.parametrize("step", [1, 5, 18])
@pytest.mark.parametrize("side", [2, 12])
@pytest.mark.parametrize("change", [(40, 0, 0), (0, 0, 30)], ids=["bright", "red"])
def test_moving_objects_leave_no_ghost(step, side, change):
    frames = np.array([YUV.clip(0, 200)] * 10)
    for number, yuv in enumerate(frames):
        yuv[:, 60 : 60 + side, step * number : step * number + side] += np.reshape(change, (3, 1, 1))
    assert np.abs(dedot(frames) - frames).max() <= 2


def test_dedot_does_not_reach_across_a_cut():
    frames = [Frame(planes=make_planes(add_crosstalk(YUV, number, "ntsc"))) for number in range(12)]
    frames[6] = replace(frames[6], cut=True)
    assert [one.pixels for one in through(Dedot(), frames)] == [one.pixels for one in frames]


@pytest.mark.integration
def test_auto_reports_its_shift_and_says_when_it_cannot_measure(tmp_path):
    assert read_preset("vhs").video.chroma_shift == "auto"
    source = write_yuv(tmp_path / "in.mkv", [delay_chroma(YUV, 3.5, 0)] * 2)
    plain = ["--model", "none", "--scale", "1", "--codec", "ffv1", "--chroma-shift", "auto"]
    assert "using --chroma-shift -3." in call(["upscale", str(source), "-o", str(tmp_path / "out.mkv"), *plain])
    assert np.abs(read_yuv(tmp_path / "out.mkv") - delay_chroma(YUV, 0, 0)).mean() < 0.4
    with pytest.raises(ValueError, match="chroma_shift has no effect"):
        upscale_frames([PHOTO], model="none", video=VideoOptions(chroma_shift="auto"))
    notes = []
    measure_shift(ArraySource([PHOTO]), notes.append)  # which comes once, as a pipe does
    assert any("cannot sample" in note for note in notes)
