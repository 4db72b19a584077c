"""What the recurrent stages do with segments, formats and options."""

import subprocess
import sys

import av
import numpy as np
import pytest
from PIL import Image

from image_core.arrays import expression
from image_core.images import with_depth
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from osediff_video.chain import build_pipeline
from osediff_video.planes.resampling import make_layout, resample
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.stages.recurrent.stage import WARMUP_FRAMES, Restore
from osediff_video.types.planes import CENTER, LEFT
from tests.support import community_models
from tests.support.media_files import read
from tests.support.plain_resize import PlainResize
from tests.support.stages import stage_of
from tests.support.tiny_compact import pan, write_clip, write_model
from tests.support.tiny_lite import upscaler as one_step

pytestmark = pytest.mark.integration

LOSSLESS = Encoding("ffv1")


@pytest.fixture(scope="module")
def tiny(tmp_path_factory):
    return write_model(tmp_path_factory.mktemp("random"))


@pytest.fixture(scope="module")
def bicubic(tmp_path_factory):
    return write_model(tmp_path_factory.mktemp("zero"), std=0)


def pipeline(clip, model, scale=2, options=None, **video):
    model = load_upscaler(model, UpscaleOptions(scale, **options or {})) if isinstance(model, str) else model
    order = Order(clip, clip.with_name("out.mkv"), scale, LOSSLESS, VideoOptions(**video))
    return build_pipeline(plan_video(order), model)


def restored(*given, **named):
    return [frame for _, frame in pipeline(*given, **named).frames()]


@pytest.mark.slow
def test_the_pipeline_imports_no_torch():
    code = "import sys, osediff_video.chain; sys.exit('torch' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["resize", "community", "one step", "recurrent", "recurrent, single frames"])
def test_a_segment_is_the_same_alone_as_in_the_whole(tmp_path, generator, tiny, kind):
    images = pan(51, 16, 24)
    images[21:26] = [images[21]] * 5  # repeats across the start of a segment
    clip = write_clip(tmp_path / "in.mkv", images)
    model = {"resize": PlainResize(2), "one step": one_step(generator, scale=2)}.get(kind, tiny)
    if kind == "community":
        model = str(community_models.write_model(tmp_path / "c.safetensors", community_models.compact(2)))
    made = pipeline(clip, model, temporal="off" if "single" in kind else "pixel")
    whole, alone = list(made.frames()), list(made.frames(24, 48))
    assert [(segment, frame.pts) for segment, frame in whole] == [(n // 24, f.pts) for n, f in enumerate(read(clip))]
    assert len(alone) == 24 and whole[0][1].image.shape == (32, 48, 3)
    assert all(np.array_equal(a.image, b.image) for (_, a), (_, b) in zip(whole[24:], alone, strict=False))


@pytest.mark.slow
@pytest.mark.parametrize(("cut_s", "warmup"), [(7, WARMUP_FRAMES), (4, 0)])
def test_a_segment_computes_its_frames_and_their_warmup_only(tmp_path, tiny, monkeypatch, cut_s, warmup):
    (cuts := tmp_path / "cuts.txt").write_text(str(cut_s))
    made = pipeline(write_clip(tmp_path / "in.mkv", pan(51, 16, 24)), tiny, cuts=str(cuts), guard=False)
    stage = stage_of(made, Restore)
    step, positions = stage.step, []
    monkeypatch.setattr(stage, "step", lambda *given: positions.append(given[0].frame.index) or step(*given))
    assert len(list(made.frames(24, 48))) == 24 and positions == list(range(24 - warmup, 48))


@pytest.mark.slow
def test_neighbours_count_within_a_scene_only(tmp_path, tiny):
    images, cuts = pan(6, 32, 48), tmp_path / "cuts.txt"
    cuts.write_text("0.5")
    both = restored(write_clip(tmp_path / "a.mkv", images), tiny, cuts=str(cuts))
    apart = [frame for n in (0, 3) for frame in restored(write_clip(tmp_path / f"{n}.mkv", images[n : n + 3]), tiny)]
    single = restored(tmp_path / "a.mkv", tiny, temporal="off")
    assert all(np.array_equal(a.planes.y, b.planes.y) for a, b in zip(both, apart, strict=True))
    assert not any(np.array_equal(a.planes.y, b.planes.y) for a, b in zip(both, single, strict=True))


@pytest.mark.parametrize("scale", [1, 1.5, 2, 3])
@pytest.mark.parametrize("pix_fmt", ["yuv420p", "yuv420p10le", "yuv422p", "yuv444p12le", "yuv411p", "bgr0", "gbrp16le"])
def test_every_format_keeps_its_picture_in_place(tmp_path, bicubic, pix_fmt, scale):
    clip = write_clip(tmp_path / "in.mkv", pan(2, 27, 38 if pix_fmt != "yuv411p" else 40), pix_fmt)
    (source, _), (made, _) = read(clip), restored(clip, bicubic, scale)
    plain = with_depth(restored(clip, PlainResize(scale), scale, temporal="off")[0].image, source.image.dtype)
    assert made.image.dtype == source.image.dtype and made.image.shape == plain.shape
    assert (made.planes is None) == (source.planes is None)
    assert np.abs(made.image.astype(int) - plain).mean() < 0.012 * np.iinfo(plain.dtype).max


@pytest.mark.parametrize("siting", [LEFT, CENTER, (1.0, 0.0)])
@pytest.mark.parametrize("size", [(40, 40), (60, 100)])
def test_resampling_keeps_chroma_where_it_is_sited(siting, size):
    """A ramp whose value is its position in the picture."""

    def ramp(grid):
        rows, columns = (axis.edge + (np.arange(axis.samples) + 0.5) * axis.pitch for axis in grid)
        return (100 * rows[:, None] + 200 * columns).astype(np.float32)

    source, target = (
        make_layout((20, 20), (40, 40), (2, 2), siting),
        make_layout([n // 2 for n in size], size, (2, 2), LEFT),
    )
    assert source[1].edge + source[1].pitch / 2 == pytest.approx((siting[0] + 0.5) / 40)
    assert np.abs(resample(ramp(source), source, target) - ramp(target))[8:-8, 8:-8].max() < 0.3


def test_halving_rings_less_than_three_lobes():
    edge = np.repeat([[0, 100]], 32, 0).repeat(16, 1).astype(np.float32)
    three = np.array(Image.fromarray(edge).resize((16, 16), Image.Resampling.LANCZOS))
    two = resample(edge, make_layout((32, 32), (32, 32)), make_layout((16, 16), (16, 16)))
    assert np.abs(two[:, :6]).max() < 1e-3 < np.abs(three[:, :6]).max() and two[0, 7] < 10 and two[0, 8] > 90


def test_values_beyond_white_and_black_survive_and_grey_stays_grey(tmp_path, tiny):
    planes = np.full((48, 48), 128, np.uint8)
    planes[:16], planes[16:32] = 250, 4
    clip = write_clip(tmp_path / "in.mkv", [av.VideoFrame.from_ndarray(planes, "yuv420p")])
    (made,) = read(upscale(clip, tmp_path / "out.mkv", model=tiny, encoding=LOSSLESS).target)
    assert abs(made.planes.y[:24].mean() - 250) < 1.5 and abs(made.planes.y[40:].mean() - 4) < 1.5
    assert (made.planes.u == 128).all() and (made.planes.v == 128).all()


def test_transparency_is_kept(tmp_path, tiny):
    rgba = np.dstack([pan(1, 16, 24)[0], np.repeat([[0, 255]], 12, 1).repeat(16, 0).astype(np.uint8)])
    clip = write_clip(tmp_path / "in.mkv", [av.VideoFrame.from_ndarray(rgba, "rgba")], "yuva420p")
    (made,) = read(upscale(clip, tmp_path / "out.mkv", model=tiny).target)
    assert made.alpha.shape == (32, 48) and not made.alpha[:, :18].any() and made.alpha[:, 30:].min() == 255


def test_strength_leads_from_lanczos_to_the_model(tmp_path):
    clip, model = write_clip(tmp_path / "in.mkv", pan(1, 32, 48)), write_model(tmp_path, std=0.08)
    none, half, full = (
        restored(clip, model, options={"strength": s}, guard=False)[0].planes.y.astype(int) for s in (0, 0.5, 1)
    )
    lanczos = resample(read(clip)[0].planes.y, make_layout((32, 48), (32, 48)), make_layout((64, 96), (64, 96)))
    assert (
        np.abs(none - lanczos).max() < 0.51 and np.abs(half - (none + full) / 2).max() <= 1 < np.abs(full - none).mean()
    )


def test_a_list_of_shots_sets_the_strength(tmp_path, tiny):
    (shots := tmp_path / "shots.toml").write_text("[[shot]]\nstart = 0.3\nstrength = 0.0\n")
    clip = write_clip(tmp_path / "in.mkv", pan(4, 16, 24))
    listed, plain = restored(clip, tiny, shots=str(shots)), restored(clip, tiny, options={"strength": 0})
    assert [np.array_equal(a.image, b.image) for a, b in zip(listed, plain, strict=True)] == [False] * 2 + [True] * 2


@pytest.mark.parametrize("option", [{"keep_tones": True}, {"color_fix": "wavelet"}, {"color_fix": "adain"}], ids=str)
def test_colour_fixes_undo_a_shift(tmp_path, option):
    clip, model = write_clip(tmp_path / "in.mkv", pan(1, 32, 48)), write_model(tmp_path, std=0.1)
    source = read(clip)[0]
    plain, fixed = (restored(clip, model, options=one, guard=False)[0] for one in ({}, option))  # a random network
    before, after = (
        max(abs(getattr(frame.planes, name).mean() - getattr(source.planes, name).mean()) for name in "yuv")
        for frame in (plain, fixed)
    )
    assert after < before / 3 and before > 0.5


@pytest.mark.parametrize("seed", range(12))
def test_resampling_is_pillows_lanczos_with_and_without_the_kernel(seed, monkeypatch):
    rng = np.random.default_rng(seed)
    old, depth = rng.integers(24, 60, 2), (8, 10, None)[seed % 3]
    new = old if seed < 3 else np.rint(old * rng.uniform(0.65, 2, 2)).astype(int)
    plane = rng.uniform(0, 1 << (depth or 8), old).astype({8: np.uint8, 10: np.uint16, None: np.float32}[depth])[::-1]
    arguments = plane, make_layout(old, old), make_layout(new, new), 1, depth
    expected = np.array(Image.fromarray(plane.astype(np.float32)).resize(tuple(new[::-1]), Image.Resampling.LANCZOS))
    made = resample(*arguments)
    monkeypatch.setattr(expression, "shared_binding", lambda: None)
    assert made.dtype == plane.dtype and np.abs(made.astype(float) - resample(*arguments)).max() <= (
        1 if depth else 1e-3
    )
    errors = made - (expected.clip(0, (1 << depth) - 1) if depth else expected)
    assert np.abs(errors[7:-7, 7:-7]).max() < 0.51, "Pillow weighs edges otherwise"
