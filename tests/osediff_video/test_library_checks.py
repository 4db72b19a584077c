"""The library's defaults, what reaches a job, what is refused, and what files hold."""

import dataclasses
import shutil
from fractions import Fraction
from types import SimpleNamespace

import av
import numpy as np
import pytest

from image_core.errors import MediaError, OutputError
from image_core.options.upscale import Draws, UpscaleOptions
from osediff_video import Encoding, VideoOptions, api, read_preset, upscale, upscale_frames
from osediff_video.chain import build_pipeline
from osediff_video.files.placing import put_in_place
from osediff_video.images.image_file import ImageFile, pixels_of, read_image, write_image
from osediff_video.job import finalize
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, plan_video
from osediff_video.run.video import run_plan
from osediff_video.sources.animation import AnimationSource
from osediff_video.sources.comparison import compose
from osediff_video.sources.frame_list import list_frames
from osediff_video.sources.open import open_source
from osediff_video.stages.motion import Motion
from osediff_video.stages.upscale import stage as model_stage
from osediff_video.types import Frame
from osediff_video.types.progress import Progress
from tests.support.jobs import upscale_video
from tests.support.media_files import FAST, sample_image, write_video
from tests.support.plain_resize import PlainResize
from tests.support.stages import format_of, stage_of
from tests.support.tiny_lite import upscaler

OFF = VideoOptions(temporal="off")


@pytest.fixture
def video(tmp_path):
    return write_video(tmp_path / "in.mkv", [512 * n for n in range(6)], size=(16, 24), sound_from=Fraction(0),
                       options={"preset": "ultrafast"})  # fmt: skip


@pytest.mark.parametrize(
    "wrong",
    [
        {"temporal_strength": 0.0},
        {"temporal_strength": 1.0},
        {"start_s": Fraction(2), "end_s": Fraction(2)},
        {"fps": 0},
    ],
    ids=str,
)
def test_values_at_the_edge_of_a_range_are_refused(wrong):
    with pytest.raises(ValueError, match="must be"):
        VideoOptions(**wrong)


def test_an_encoder_option_has_the_last_word():
    assert Encoding(crf=30, options={"crf": "20"}).options_for("libx264")["crf"] == "20"


@pytest.mark.parametrize(
    ("suffix", "facts", "codec"),
    [
        (".mp4", {}, "libx264"), (".mp4", {"hdr": True}, "libx265"), (".webm", {}, "libvpx-vp9"),
        (".webm", {"deep": True}, "libsvtav1"), (".mov", {"alpha": True}, "prores_ks"),
        (".mkv", {"alpha": True}, "ffv1"),
        (".gif", {}, "gif"),
    ],
)  # fmt: skip
def test_the_encoder_fits_the_container(suffix, facts, codec):
    assert Encoding().codec_for(suffix, **facts) == codec


def test_a_target_is_checked_before_the_model_is_loaded(video, tmp_path, monkeypatch):
    def load(*_, **__):
        raise AssertionError("a model of gigabytes was loaded first")

    monkeypatch.setattr(api.loading, "load_upscaler", load)
    (tmp_path / "out.mkv").write_text("theirs")
    with pytest.raises(OutputError, match="--overwrite"):
        upscale(video, tmp_path / "out.mkv")


def test_what_is_given_to_upscale_reaches_the_job(video, tmp_path, monkeypatch):
    loaded, asked, done = [], [], []
    monkeypatch.setattr(
        api.loading, "load_upscaler", lambda *words, **named: loaded.append((words, named)) or "the model"
    )
    monkeypatch.setattr(api.video, "deciding_factor", lambda _: 3)
    monkeypatch.setattr(api.video, "resumed_backend", lambda *_: {})

    def run_video(order, load_model, progress, planned):
        asked.append(order)
        planned("the plan", load_model("the plan"))
        progress("the progress")
        return "the result"

    monkeypatch.setattr(api.video, "run_video", run_video)
    images, how, options = UpscaleOptions(strength=0.4), Encoding("x265"), VideoOptions(temporal="off")

    progress = done.append
    result = upscale(
        video, tmp_path / "out.mkv", model="lite", scale=3, overwrite=True, progress=progress, options=images,
        video=options, encoding=how, device="cpu", precision="bf16", restart=True, planned=progress, report=progress,
    )  # fmt: skip
    expected = UpscaleOptions(scale=3.0, strength=0.4)
    assert result == "the result"
    ((words, named),) = loaded
    assert words == ("lite", expected)
    assert named.items() >= {"device": "cpu", "precision": "bf16"}.items()
    named["report"]("a message")
    assert done.pop() == "a message"
    assert asked == [Order(video, tmp_path / "out.mkv", 3.0, how, options, overwrite=True, restart=True)]
    assert done == ["the plan", "the progress"]


@pytest.mark.integration
def test_the_rate_of_frames_counts_where_times_are_meant(tmp_path, generator):
    """At two frames a second a shot that begins after one second begins with the third frame."""
    (tmp_path / "shots.toml").write_text("[[shot]]\nstart = 1\nstrength = 0.0\n")
    images = [sample_image(n, 16, 24) for n in range(5)]
    model = upscaler(generator, scale=1)
    plain = list(upscale_frames(images, model=model, fps=2, video=OFF))
    options = dataclasses.replace(OFF, shots=str(tmp_path / "shots.toml"))
    steered = list(upscale_frames(images, model=model, fps=2, video=options))
    assert [np.array_equal(a, b) for a, b in zip(plain, steered, strict=True)] == [True, True, False, False, False]


def plan_of(video, **options):
    return plan_video(Order(video, video.with_name("out.mkv"), 1, FAST, VideoOptions(**options)))


@pytest.mark.slow
@pytest.mark.integration
def test_maps_of_a_video_are_asked_for_with_draws_and_seed(video, generator, tmp_path, monkeypatch):
    plan, written = plan_of(video, uncertainty=str(tmp_path), draws=3, seed=9, temporal="off"), []
    monkeypatch.setattr("osediff_video.stages.upscale.uncertainty.write_map", lambda *given: written.append(given))
    list(build_pipeline(plan, upscaler(generator, scale=1)).frames())
    assert [(given[0].parent, given[3]) for given in written] == [(tmp_path, Draws(3, 9))] * 6


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(("fix", "temporal", "expected"), [
    ("adain", "pixel", True), ("adain", "off", False), ("wavelet", "pixel", False),
])  # fmt: skip
def test_a_video_under_adain_has_steady_tones(video, generator, fix, temporal, expected, monkeypatch):
    plan, model = plan_of(video, temporal=temporal, cuts="off"), upscaler(generator, scale=1, color_fix=fix)
    steps, forward = [], type(model).forward
    monkeypatch.setattr(
        type(model), "forward", lambda self, batch: steps.extend(batch.requests) or forward(self, batch)
    )
    list(build_pipeline(plan, model).frames())
    assert [step.color_stats is not None for step in steps] == [expected] * 6


def test_a_live_frame_does_not_wait_for_those_that_are_looked_at_beside_it(monkeypatch):
    """On a machine where several pairs of frames are looked at at once."""
    monkeypatch.setattr("osediff_video.stages.motion.default_threads", lambda: 8)

    def read_before_the_first(pace):
        read, source = [], format_of(Frame(sample_image(0, 16, 24)))
        frames = (read.append(n) or Frame(sample_image(n, 16, 24), n) for n in range(6))
        next(Motion(source, (), pace=pace).run(frames))
        return len(read)

    assert read_before_the_first(SimpleNamespace(mode=0)) == 1 < read_before_the_first(None)


@pytest.mark.slow
@pytest.mark.integration
def test_the_time_code_of_the_images_reaches_the_file(video, tmp_path):
    plan = plan_video(Order(video, tmp_path / "out.mov", 1, FAST, OFF))
    plan.source.info = dataclasses.replace(plan.info, timecode="01:02:03:04")
    assert run_plan(plan, PlainResize()).verification.ok
    with av.open(str(tmp_path / "out.mov")) as container:
        assert container.streams.video[0].metadata["timecode"] == "01:02:03:04"


def test_a_disk_that_is_too_small_is_refused_before_work(video, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: shutil._ntuple_diskusage(9, 9, 9))
    with pytest.raises(OutputError, match="Bytes are needed there"):
        plan_of(video)


@pytest.mark.parametrize(("rate", "frames"), [(Fraction(25), 100), (Fraction(2), 24), (Fraction(120), 240)])
def test_a_segment_lasts_four_seconds(rate, frames):
    """So much at most is lost when a job is stopped; never fewer than three warm-ups, nor more than memory likes."""
    assert VideoPlan.segment_frames.fget(SimpleNamespace(info=SimpleNamespace(frame_rate=rate))) == frames


@pytest.mark.slow
@pytest.mark.integration
def test_a_source_that_changes_while_its_sound_is_copied_gives_no_result(video, tmp_path, monkeypatch):
    real = finalize.assemble

    def assemble(*words):
        result = real(*words)
        write_video(video, [512 * n for n in range(9)], size=(16, 24))
        return result

    monkeypatch.setattr(finalize, "assemble", assemble)
    with pytest.raises(MediaError, match="changed during the work"):
        upscale_video(video, tmp_path / "out.mkv", PlainResize(), FAST, OFF)
    assert not (tmp_path / "out.mkv").exists()


def test_a_target_that_appears_at_the_last_moment_stays(tmp_path, monkeypatch):
    part, place = tmp_path / "part", tmp_path / "out.mkv"
    part.write_text("ours")
    monkeypatch.setattr("osediff_video.files.placing.check_replaceable", lambda *_: place.write_text("theirs"))
    with pytest.raises(OutputError, match="appeared in the meantime"):
        put_in_place(part, place, overwrite=False)
    assert place.read_text() == "theirs" and part.read_text() == "ours"


@pytest.mark.parametrize("suffix", [".jpg", ".webp"])
def test_lossy_images_lose_little(tmp_path, suffix):
    grain = np.random.default_rng(0).integers(0, 60, (64, 96, 1), dtype=np.uint8)
    page = grain + sample_image(3, 64, 96) // 2
    write_image(tmp_path / f"a{suffix}", ImageFile(page))
    assert np.abs(read_image(tmp_path / f"a{suffix}").image.astype(int) - page).mean() < 10


def test_the_model_sees_no_dark_ring_around_what_is_visible():
    """Colours of invisible pixels are anything, often black; a resize would draw them in."""
    image, alpha = np.zeros((12, 12, 3), np.uint8), np.zeros((12, 12), np.uint8)
    image[4:8, 4:8], alpha[4:8, 4:8] = (200, 100, 50), 255
    assert (ImageFile(image, alpha).model_input[3:9, 3:9] == (200, 100, 50)).all()


def test_grey_is_the_rounded_mean():
    image = np.array([[[10, 10, 11], [10, 11, 11], [0, 0, 0], [255, 255, 254]]], np.uint8)
    assert pixels_of(ImageFile(image, is_grey=True))[0, :, 0].tolist() == [10, 11, 0, 255]


@pytest.mark.parametrize("layout", ["side", "split"])
def test_the_first_is_on_the_left(layout):
    first, second = np.full((8, 12, 3), 50, np.uint8), np.full((8, 12, 3), 150, np.uint8)
    shown = compose(first, second, layout)
    assert (shown[:, :3] == 50).all() and (shown[:, -3:] == 150).all()


def test_the_time_left_counts_new_frames_alone():
    progress = Progress(frames=30, total=50, elapsed_s=10.0, resumed=10)
    assert (progress.fps, progress.eta_s) == (2.0, 10.0)


@pytest.mark.parametrize(
    ("name", "model", "scale", "deinterlace"),
    [
        ("vhs", "auto-crisp", 2, "auto"), ("dvd", "auto-crisp", 2, "auto"), ("film-scan", "auto-faithful", 2, "off"),
        ("web", "auto-crisp", 4, "off"), ("animation", "auto-crisp", 4, "auto"),
    ],
)  # fmt: skip
def test_presets_fit_their_material(name, model, scale, deinterlace):
    """Tapes and discs have fields, scans and videos of the web do not."""
    preset = read_preset(name)
    assert (preset.model, preset.image.scale, preset.video.deinterlace) == (model, scale, deinterlace)


@pytest.mark.integration
@pytest.mark.parametrize("kept", [True, False])
def test_tones_that_came_from_other_frames_go(kept):
    images = [(sample_image(0, 32, 48) // 2 + n % 2) * np.uint16(257) for n in range(6)]  # the blend evens this out
    model = PlainResize().with_options(UpscaleOptions(1, keep_tones=kept))
    *_, result = upscale_frames(images, model=model)
    assert (abs(result.mean() - images[-1].mean()) / 257 < 0.1) == kept


@pytest.mark.integration
@pytest.mark.parametrize(("least_pixels", "times"), [(0, 3), (3 * 16 * 24, 2), (10**9, 0)])
def test_freed_memory_is_given_back_now_and_then(video, monkeypatch, least_pixels, times):
    calls = []
    monkeypatch.setattr(model_stage, "TRIM_FRAMES", 2)
    monkeypatch.setattr(model_stage, "TRIM_PIXELS", least_pixels)
    monkeypatch.setattr(model_stage, "trim_heap", lambda: calls.append(None))
    plan = plan_of(video, temporal="off")
    assert len(list(build_pipeline(plan, PlainResize(1)).frames())) == 6
    assert len(calls) == times


@pytest.mark.slow
@pytest.mark.integration
def test_each_frame_is_finished_as_its_shot_asks(video, tmp_path, generator, monkeypatch):
    (tmp_path / "shots.toml").write_text("[[shot]]\nstart = 0.1\nkeep_tones = true\n")
    plan, model = plan_of(video, shots=str(tmp_path / "shots.toml"), cuts="off"), upscaler(generator, scale=1)
    monkeypatch.setattr("osediff_video.stages.temporal.blend.restore_tones", lambda image, _: np.zeros_like(image))
    kept = [not frame.image.any() for _, frame in build_pipeline(plan, model).frames()]
    assert kept == [False] * 3 + [True] * 3  # the fourth of 25 a second is the first after 0.1 s


def test_the_motion_is_estimated_as_asked(video, tmp_path, monkeypatch, generator):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "x.pth").touch()
    monkeypatch.setattr("osediff_video.flow.raft.load_raft", lambda path, *_: f"raft of {path}")
    raft, usual = (build_pipeline(plan_of(video, flow=name), upscaler(generator)) for name in ("x.pth", "dis"))
    assert stage_of(raft, Motion).estimate == "raft of x.pth"
    assert stage_of(usual, Motion).estimate is None


@pytest.mark.slow
@pytest.mark.integration
def test_what_is_taken_up_later_is_as_if_all_had_been_read(tmp_path, generator):
    """The blend, steady colours and cuts look back; what they need is read again."""
    draw = np.random.default_rng(0)
    for n in range(54):
        image = np.clip(sample_image(n // 2, 24, 32) + draw.integers(-9, 9, (24, 32, 3)), 0, 255).astype(np.uint8)
        write_image(tmp_path / f"{n:03d}.png", ImageFile(image))
    plan = plan_video(Order(tmp_path, tmp_path.with_name("made"), 1, FAST, VideoOptions(fps=Fraction(6))))
    model = upscaler(generator, scale=1, color_fix="adain")
    whole, later = ([frame.image for _, frame in build_pipeline(plan, model).frames(skip)] for skip in (0, 48))
    assert len(later) == 6 and all(np.array_equal(a, b) for a, b in zip(whole[48:], later, strict=True))


def test_damaged_frames_of_a_folder_are_stood_in_for_when_allowed(tmp_path):
    for n in range(3):
        write_image(tmp_path / f"{n}.png", ImageFile(sample_image(n, 16, 24)))
    data = (tmp_path / "1.png").read_bytes()
    (tmp_path / "1.png").write_bytes(data[: len(data) // 2])
    with pytest.raises(MediaError, match="--allow-damaged"):
        open_source(tmp_path, VideoOptions())
    source, _ = open_source(tmp_path, VideoOptions(allow_damaged=True))
    assert len(list(source.frames())) == 3 and source.faults.repeated == [1]


def test_the_second_frame_comes_before_the_tenth(tmp_path):
    names = ["f10.png", "f2.png", "f1.png", "f2b.png", "e3.png"]
    for name in names:
        (tmp_path / name).touch()
    assert [path.name for path in list_frames(tmp_path)] == ["e3.png", "f1.png", "f2.png", "f2b.png", "f10.png"]


@pytest.mark.parametrize(("said", "shown"), [({}, 100), ({"duration": 10}, 100), ({"duration": 40}, 40)])
def test_frames_of_next_to_no_duration_are_shown_as_browsers_show_them(said, shown):
    assert AnimationSource.duration(SimpleNamespace(load=lambda: None, info=said)) == shown
