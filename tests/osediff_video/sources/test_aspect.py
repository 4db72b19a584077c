"""`aspect` gives a source its shape, whatever else is asked, and untagged SD frames are pointed out."""

import json
from dataclasses import replace
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import Image

from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video import Encoding, VideoOptions, output_name, preview, read_preset, still, summarize, upscale_frames
from osediff_video import probe as plan_of
from osediff_video.job.result_store import find_record
from osediff_video.media.probe import QUARTER_TURNS, probe
from tests.cli.test_cli import run
from tests.support.jobs import upscale_video
from tests.support.plain_resize import PlainResize


def capture(path, width=720, height=480, *, pixel=None, codec="huffyuv", frames=1, rotation=None, rate=25):
    """Write a flat clip; without `pixel` it has no aspect ratio tag."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate)
        stream.codec_context.width = width
        stream.codec_context.height = height
        stream.codec_context.pix_fmt = "yuv422p" if codec == "huffyuv" else "yuv420p"
        if pixel:
            stream.codec_context.sample_aspect_ratio = Fraction(pixel)
        if rotation:
            stream.set_display_matrix(QUARTER_TURNS[rotation])
        for number in range(frames):
            image = np.full((height, width, 3), 100 + number, np.uint8)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, "rgb24")))
        container.mux(stream.encode())
    return path


def shown(plan):
    return plan.encoder.sample_aspect_ratio * plan.width / plan.height


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        *((words, "4:3") for words in ("4:3", "4/3", "4x3", " 4 : 3 ", "1.33", "1,33", "1.333:1", "640X480", 4 / 3)),
        *((words, "16:9") for words in ("16x9", "16×9", "1.78", "1.77", Fraction(16, 9))),
        ("2.35", "2.35:1"), ("47:20", "2.35:1"), ("1.37", "1.37:1"), ("133:100", "133:100"), (2, "2:1"),
        ("9:16", "9:16"), ("AUTO", "auto"),
    ],
)  # fmt: skip
def test_a_ratio_has_one_spelling(typed, meant):
    assert VideoOptions(aspect=typed).aspect == meant == VideoOptions(aspect=meant).aspect


@pytest.mark.parametrize("typed", ["0", "4:0", "0:3", "-4:3", "4:", ":", "", "4:3:2", "wide", "43", "1e9", "nan"])
def test_what_is_no_ratio_is_one_line(typed):
    with pytest.raises(ValueError, match="aspect must be"):
        VideoOptions(aspect=typed)
    assert "like 4:3" in run("probe", "in.avi", f"--aspect={typed}", code=2).splitlines()[-1]


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("size", [(720, 480), (720, 576), (704, 480), (704, 576), (720, 486)])
def test_an_untagged_sd_frame_gets_a_hint_and_is_four_by_three_with_a_preset(tmp_path, size):
    source = capture(tmp_path / "in.avi", *size)
    plain = plan_of(source, scale=2)
    assert shown(plain) == Fraction(*size)
    assert (summarize(plain).likely_aspect, summarize(plain).preset) == ("4:3", "vhs")
    for name in ("vhs", "dvd"):
        plan = plan_of(source, video=read_preset(name).video)
        assert (plan.width, plan.height, shown(plan)) == (1440, 1080, Fraction(4, 3))
        assert any("4:3" in note for note in plan.notes) and summarize(plan).likely_aspect is None


@pytest.mark.parametrize(
    ("size", "pixel", "noted"), [((720, 480), "32/27", False), ((720, 480), 1, True), ((704, 396), None, False)]
)
def test_a_preset_leaves_a_tag_and_other_sizes_alone(tmp_path, size, pixel, noted):
    source = capture(tmp_path / "in.mp4", *size, pixel=pixel, codec="libx264")
    plan = plan_of(source, video=read_preset("vhs").video, scale=2)
    assert shown(plan) == Fraction(*size) * Fraction(pixel or 1) and summarize(plan).likely_aspect is None
    assert any("--aspect" in note for note in plan.notes) == noted


def test_the_command_hints_and_overrides_a_preset(tmp_path):
    source, words = capture(tmp_path / "in.avi"), ["--model", "lite-x2-fast"]
    assert "--aspect 4:3" in run("probe", source, *words)
    assert "--aspect" not in run("probe", source, *words, "--aspect", "3:2")
    for aspect, width in (("16x9", 1920), ("none", 1620)):
        facts = json.loads(run("probe", source, *words, "--preset-file", "vhs", "--aspect", aspect, "--json"))
        assert (facts["output"]["width"], facts["output"]["height"]) == (width, 1080)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(
    ("rotation", "options", "size", "ratio"),
    [
        (None, {"aspect": "16:9"}, (1440, 960), "16/9"),
        (None, {"aspect": "4:3", "size": "1440x1080"}, (1440, 1080), "4/3"),
        (None, {"aspect": "2.35", "size": "auto"}, (1920, 818), "960/409"),
        (None, {"aspect": "auto", "size": "auto", "crop": "720x360+0+60"}, (1920, 1080), "16/9"),
        (90, {"aspect": "9:16", "size": "1080p"}, (1080, 1920), "9/16"),
        (90, {"aspect": "auto", "size": "1080p"}, (1080, 1440), "3/4"),
        (90, {"aspect": "3:4", "size": "1080p", "keep_rotation": True}, (1440, 1080), "4/3"),
        (90, {"aspect": "3:4", "crop": "480x360+0+0"}, (960, 720), "3/2"),
    ],
)
def test_it_holds_with_size_crop_and_rotation(tmp_path, rotation, options, size, ratio):
    source = capture(tmp_path / "in.mp4", codec="libx264", rotation=rotation)
    plan = plan_of(source, scale=2, video=VideoOptions(**options))
    assert (plan.width, plan.height) == size and shown(plan) == Fraction(ratio)
    for keeps in (False, True):
        hinted = summarize(plan_of(source, scale=2, video=VideoOptions(keep_rotation=keeps))).likely_aspect
        assert hinted == ("3:4" if rotation else "4:3")


@pytest.mark.integration
@pytest.mark.parametrize(("name", "codec"), [("a.mp4", None), ("a.mkv", "ffv1"), ("a.webm", None), ("a.mov", "prores")])
def test_the_written_file_says_it(tmp_path, name, codec):
    source = capture(tmp_path / "in.mp4", 48, 32, pixel="2", codec="libx264", frames=2)
    options = VideoOptions(aspect="4:3", temporal="off")
    assert upscale_video(source, tmp_path / name, PlainResize(), Encoding(codec), options).verification.ok
    assert probe(tmp_path / name).display_aspect == Fraction(4, 3)


@pytest.mark.slow
@pytest.mark.integration
def test_previews_stills_sequences_and_arrays_follow(tmp_path):
    source, video = capture(tmp_path / "in.avi", 48, 32, frames=3), VideoOptions(aspect="2:1")
    made = preview(source, tmp_path, model=PlainResize(), at_s=Fraction(0), seconds=0.1, video=video)
    assert probe(made.before).display_aspect == probe(made.after).display_aspect == 2
    image = still(source, tmp_path / "still.png", aspect="2:1", scale=1)
    assert (image.width, image.height) == (64, 32)
    (tmp_path / "frames").mkdir()
    Image.new("RGB", (48, 32)).save(tmp_path / "frames" / "1.png")
    assert shown(plan_of(tmp_path / "frames", tmp_path / "a.mkv", video=video)) == 2
    for size in (None, "64"):
        frames = [np.zeros((32, 48, 3), np.uint8)]
        assert next(upscale_frames(frames, model="lite-x2-fast", video=replace(video, size=size))).shape == (64, 128, 3)


def test_the_name_tells_the_size_that_comes_out(tmp_path):
    source = capture(tmp_path / "in.avi", 1280, 720)
    assert output_name(source, size="auto").startswith("in_1080p")
    plan = plan_of(source, size="auto", video=VideoOptions(aspect="2.35"))
    assert plan.width == 3840 and plan.target.name == output_name(source, size="auto", aspect="2.35") == "in_4k.mkv"


def as_of_0_5_0(file):
    """Rewrite a record as a release without `aspect` wrote it."""
    record = read_sealed(file)
    del record["settings"]["aspect"], record["settings"]["from_preset"]["settings"]["aspect"]
    write_sealed(file, record)


@pytest.mark.integration
def test_jobs_of_earlier_releases_keep_their_size(tmp_path, monkeypatch):
    monkeypatch.setattr("osediff_video.sources.aspect.SD_FRAMES", {(48, 32)})
    source, target = capture(tmp_path / "in.avi", 48, 32, frames=30, rate=6), tmp_path / "out.mkv"
    video = replace(read_preset("vhs").video, temporal="off")

    def stop(progress):
        if progress.frames == 28:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        upscale_video(source, target, PlainResize(), Encoding("ffv1"), replace(video, aspect=None), progress=stop)
    as_of_0_5_0(tmp_path / "out.mkv.osediff" / "manifest.json")
    result = upscale_video(source, target, PlainResize(), Encoding("ffv1"), video)
    assert result.resumed == 24 and result.verification.ok and probe(target).display_aspect == Fraction(3, 2)
    assert find_record(target).settings["settings"]["aspect"] is None
    assert upscale_video(source, target, PlainResize(), Encoding("ffv1"), video).already_finished
    upscale_video(source, target, PlainResize(), Encoding("ffv1"), video, overwrite=True)
    assert probe(target).display_aspect == Fraction(4, 3)


@pytest.mark.parametrize(
    ("name", "tags", "handler"),
    [("a.mp4", {"com.android.version": "4.1"}, "a"), ("a.mp4", {}, "VideoHandle"), ("a.3gp", {}, "a")],
)
def test_an_untagged_video_of_a_phone_has_square_pixels(tmp_path, name, tags, handler):
    with av.open(tmp_path / name, "w", options={"movflags": "use_metadata_tags"}) as container:
        container.metadata.update(tags)
        stream = container.add_stream("libx264", 30, width=720, height=480, options={"preset": "ultrafast"})
        stream.metadata["handler_name"] = handler
        container.mux(stream.encode(av.VideoFrame(720, 480, "yuv420p")) + stream.encode())
    plan = plan_of(tmp_path / name, tmp_path / "out.mkv", scale=1, video=VideoOptions(aspect="auto"))
    assert not plan.info.has_aspect_tag and shown(plan) == Fraction(3, 2)
    assert summarize(plan).preset == "phone" and "aspect" not in str(plan.notes)
