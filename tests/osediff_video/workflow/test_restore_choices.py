"""`restore` cuts away no picture unasked, leaves open what a preset omits, and can keep all of its source."""

from contextlib import suppress
from fractions import Fraction

import av
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from osediff_video import (
    PresetError,
    UpscaleOptions,
    VideoOptions,
    estimate_damage,
    probe,
    read_preset,
    restore,
    upscale,
    upscale_image,
)
from osediff_video.planning import presets
from osediff_video.stages.film.stabilize import TrackCamera
from tests.support.media_files import write_video
from tests.support.pans import scene, view

pytestmark = pytest.mark.integration

PLAIN = {"model": "none", "settings": {"scale": 1}}
SIX_FPS = Fraction(6)
"""Gives the shortest segments, of 24 frames."""


def plan(source, tmp_path, **arguments):
    (item,) = restore(source, tmp_path / "out", dry_run=True, model="none", **arguments).items
    return item


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "is_automatic"),
    [
        ("old/film_train_robbery_1903.mp4", True),
        ("old/film_market_street_1906.mp4", False),
        ("real/home_dog_walk.mp4", False),
    ],
)
def test_only_film_that_needs_little_zoom_is_stabilized_unasked(shared, tmp_path, name, is_automatic):
    item = plan(shared / "data/video" / name, tmp_path)
    assert item.settings["stabilize"] == is_automatic != ("--stabilize" in dict(item.suggestions))
    assert item.settings.get("max_zoom") == (3 if is_automatic else None)
    assert "max_zoom" not in plan(shared / "data/video" / name, tmp_path, settings={"stabilize": True}).settings
    assert not plan(shared / "data/video" / name, tmp_path, settings={"crop": "64x64+0+0"}).settings["stabilize"]
    for preset in ("archive", "film-scan"):
        assert plan(shared / "data/video" / name, tmp_path, preset=preset).findings[1:] == ()


def test_film_is_not_doubted_to_be_film(shared, tmp_path):
    item = plan(shared / "data/video" / "real/film_holland.mp4", tmp_path)
    assert item.findings[0] == "old film" and dict(item.suggestions)["--despot"] == "the film may have dirt"


@pytest.mark.slow
@pytest.mark.parametrize("most", [3, 15])
def test_the_zoom_stays_within_its_limit(tmp_path, monkeypatch, most):
    shake = np.random.default_rng(0).normal(0, 3, (30, 2))
    images = [view(scene(0), *place) for place in shake]
    source = write_video(tmp_path / "in.mp4", [512 * n for n in range(30)], images=images, size=(96, 128))
    zooms = []
    add_zoom = TrackCamera.add_zoom

    def note(*arguments):
        framed, overlays = add_zoom(*arguments)
        zooms.append(100 / abs(framed.turn) - 100)
        return framed, overlays

    monkeypatch.setattr(TrackCamera, "add_zoom", note)
    upscale(source, tmp_path / "out.mp4", model="none", scale=1, video=VideoOptions(stabilize=True, max_zoom=most))
    assert most / 2 < max(zooms) <= most + 1e-6


@pytest.mark.ci_cases("a.mov-prores-words0-a.mov")
@pytest.mark.parametrize(
    ("name", "codec", "words", "made"),
    [
        ("a.mov", "prores", ["--preset-file", "archive"], "a.mov"),
        ("a.avi", "ffv1", ["--preset-file", "archive"], "a.mkv"),
        ("a.mp4", "libx264", ["--preset-file", "archive"], "a.mp4"),
        ("a.mp4", "libx264", ["--preset-file", "archive", "--codec", "ffv1"], "a.mkv"),
        ("a.avi", "ffv1", ["--format", "mkv", "--strict"], "a.mkv"),
    ],
)
def test_the_container_holds_the_source(tmp_path, name, codec, words, made):
    source = write_video(tmp_path / name, [0, 512], size=(32, 48), codec=codec, pix_fmt="yuv422p10le", sound_from=0)
    for said in ("1 restored", "finished earlier"):
        ran = CliRunner().invoke(cli, ["restore", str(source), "--model", "none", *words])
        assert ran.exit_code == 0 and said in ran.output, ran.output
    with av.open(tmp_path / "restored" / made) as result, av.open(source) as original:
        assert result.streams.video[0].codec_context.format.name in ("yuv422p10le", "yuv444p10le")
        assert result.streams.audio[0].codec_context.codec.name == original.streams.audio[0].codec_context.codec.name


def test_the_index_of_a_disc_is_no_loss(shared, tmp_path):
    assert plan(shared / "cases/seen/dvd_subtitles.vob", tmp_path, preset="archive").state == "planned"


def test_another_format_is_another_result(tmp_path):
    source = write_video(tmp_path / "a.mp4", [0, 512])
    for container in (None, "mkv"):
        assert restore(source, tmp_path / "out", format=container, **PLAIN).items[0].state == "done"
    with pytest.raises(ValueError, match="format must be one of"):
        restore(source, format="avi")


@pytest.mark.ci_cases("True")
@pytest.mark.parametrize("is_finished", [True, False])
def test_work_of_the_earlier_archive_preset_still_counts(tmp_path, monkeypatch, is_finished):
    source = write_video(tmp_path / "a.mkv", [2133 * n for n in range(40)], size=(32, 48), rate=SIX_FPS)
    lines = presets.preset_text("archive").splitlines()
    added = ("deflicker", "despot", "stabilize", "chroma_shift", "tv")
    (tmp_path / "archive.toml").write_text("\n".join(line for line in lines if not line.startswith(added)))

    def stop(_, progress):
        if progress.frames > 30 and not is_finished:
            raise KeyboardInterrupt

    with monkeypatch.context() as earlier:
        earlier.setattr(presets, "SHIPPED", tmp_path)
        earlier.setattr("osediff_video.workflow.restore.videos.choose_repairs", lambda *_: {"stabilize": True})
        with suppress(KeyboardInterrupt):
            restore(source, tmp_path / "out", preset="archive", model="none", progress=stop)
    frames = []
    (item,) = restore(
        source, tmp_path / "out", preset="archive", model="none", progress=lambda _, now: frames.append(now.frames)
    ).items
    assert (item.state, item.target.name) == (("finished", "a.mp4") if is_finished else ("done", "a.mkv"))
    assert not set(frames) & set(range(1, 24))


def test_a_job_that_a_preset_gave_the_automatic_size_goes_on_with_it(tmp_path):
    source = write_video(tmp_path / "a.mp4", [2133 * n for n in range(56)], size=(16, 24), rate=SIX_FPS)

    def stop(_, progress):
        if progress.frames > 36:
            raise KeyboardInterrupt

    assert plan(source, tmp_path, preset="web").settings["size"] != "auto"
    with suppress(KeyboardInterrupt):
        restore(source, tmp_path / "out", preset="web", model="none", settings={"size": "auto"}, progress=stop)
    item = plan(source, tmp_path, preset="web")
    assert (item.state, item.settings["size"]) == ("planned", "auto")


def test_what_an_own_preset_omits_stays_automatic_unless_it_has_a_base(tmp_path):
    source = write_video(tmp_path / "a.mp4", [0, 512])
    file = tmp_path / "mine.toml"
    file.write_text("[image]\nstrength = 0.5\n")
    by_file = plan(source, tmp_path, preset=file)
    by_option = plan(source, tmp_path, settings={"strength": 0.5})
    assert (by_file.preset, by_file.settings) == ("web", by_option.settings)
    file.write_text('base = "vhs"\n[image]\nscale = 3\n[encoding]\ncrf = 12\n')
    preset = read_preset(file)
    assert (preset.video.temporal_strength, preset.encoding.crf, preset.video.auto_size) == (0.8, 12, False)
    assert "temporal_strength" not in plan(source, tmp_path, preset=file).settings
    file.write_text('base = "tape"')
    with pytest.raises(PresetError, match="base must be one of"):
        read_preset(file)


@pytest.mark.parametrize("is_round", [False, True])
def test_a_transparent_border_does_not_hide_noise_and_the_shown_controls_are_used(tmp_path, is_round):
    picture = view(scene(1, 240, 320), 0, 0, 240, 320) + np.random.default_rng(0).normal(0, 12, (240, 320, 3))
    rows, columns = np.abs(np.indices((240, 320)) - np.reshape((120, 160), (2, 1, 1)))
    is_visible = np.hypot(rows, columns) < 80 if is_round else (rows < 60) & (columns < 100)
    pixels = np.dstack([picture.clip(0, 255), np.full((240, 320), 255)]) * is_visible[..., None]
    Image.fromarray(pixels.astype(np.uint8)).save(tmp_path / "in.png")
    shown = estimate_damage(probe(tmp_path / "in.png", scale=2), UpscaleOptions(scale=2)).controls()
    assert shown["denoise"] > 0.4
    for name, controls in (("auto.png", {}), ("set.png", shown)):
        upscale_image(tmp_path / "in.png", tmp_path / name, options=UpscaleOptions(scale=2, **controls))
    assert np.array_equal(Image.open(tmp_path / "auto.png"), Image.open(tmp_path / "set.png"))
