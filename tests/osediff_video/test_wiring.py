"""What makes two jobs one job, and that the blend, the tones and the texts are those that were asked for."""

import dataclasses
from fractions import Fraction
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from image_core.arrays.color import ColorStats
from image_core.errors import OutputError
from image_core.options.upscale import UpscaleOptions
from image_core.storage.sealed import read_sealed, write_sealed
from image_core.upscalers.interface import Request
from osediff_video import unfinished_frames
from osediff_video.flow.matching import match_frames, smooth_planes
from osediff_video.flow.raft import UPDATES, Raft
from osediff_video.job.folder import Job, job_folder
from osediff_video.job.manifest import UNDECISIVE, Manifest, build_manifest
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.migrations.settings import OPTIONS_IN_0_2_0
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.shots.prompts import ScenePrompts, ShotPrompt
from osediff_video.shots.scenes import Scenes
from osediff_video.shots.shot_list import ShotSettings
from osediff_video.sources.identity import identify, is_unchanged
from osediff_video.stages.temporal.blend import Blend
from osediff_video.types import Frame
from tests.osediff_video.job.test_job import stopped_copy
from tests.support.latents import encode_and_decode
from tests.support.media_files import copy, info, sample_image, write_video
from tests.support.plain_resize import PlainResize
from tests.support.stages import smooth_stats
from tests.support.tiny_lite import upscaler


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    """Two segments of 24 frames, at six a second."""
    return write_video(tmp_path_factory.mktemp("wiring") / "in.mkv", [2133 * n for n in range(48)], size=(16, 16),
                       options={"preset": "ultrafast"}, rate=Fraction(6))  # fmt: skip


def names(kind):
    return {field.name for field in dataclasses.fields(kind)}


def manifest(source, model=None, **options):
    plan = plan_video(Order(source, source.with_name("out.mkv"), 1, options=VideoOptions(**options)))
    return build_manifest(plan, model or PlainResize())


def test_every_setting_that_decides_bits_is_in_the_manifest(video, generator):
    decisive = names(UpscaleOptions) | names(VideoOptions) | names(EncoderPlan) | {"model", "segment_frames"}
    apart = {"batch", "strict", "record", "allow_damaged", "notes", "losses", "tiny_decoder", "latency_s", "siting"}
    assert (apart | {"keep_date", "prefilter"}) <= UNDECISIVE  # reported, recorded apart, or in no job
    assert UNDECISIVE.isdisjoint(OPTIONS_IN_0_2_0)
    assert set(manifest(video).settings) == decisive - UNDECISIVE
    plain, other = (manifest(video, upscaler(generator, strength=strength)) for strength in (1.0, 0.5))
    assert plain.changes(other) == ["strength was 1.0, is 0.5"] and plain.settings != other.settings


@pytest.mark.integration
@pytest.mark.parametrize(("name", "contents"), [
    ("cuts", ("0.1", "0.2")), ("shots", ("[[shot]]\nstart=0\n", "[[shot]]\nstart=1\n")), ("flow", ("a", "b")),
])  # fmt: skip
def test_the_content_of_a_named_file_is_part_of_the_job(video, tmp_path, name, contents):
    file, prints = tmp_path / "named", []
    for content in contents:
        file.write_text(content)
        prints.append(manifest(video, **{name: str(file)}).settings)
    copied = tmp_path / "elsewhere"
    copied.write_text(contents[1])
    prints.append(manifest(video, **{name: str(copied)}).settings)
    assert prints[0] != prints[1] == prints[2]


@pytest.mark.slow
@pytest.mark.integration
def test_restart_begins_anew_and_another_format_is_not_gone_on_with(video, tmp_path):
    target = tmp_path / "out.mkv"
    stopped_copy(video, target, 36)
    path = job_folder(target) / "manifest.json"
    values = read_sealed(path)
    write_sealed(path, values | {"format": values["format"] + 1})
    with pytest.raises(OutputError, match="written by another version"):
        copy(video, target)
    write_sealed(path, values)
    stopped_copy(video, target, 40)
    assert unfinished_frames(target) == 24
    assert copy(video, target, restart=True).resumed == 0


def test_what_comes_into_the_folder_meanwhile_stays(video, tmp_path):
    with Job(tmp_path / "out.mkv", [video], Manifest({}, {})) as job:
        (job.folder / "letter.txt").write_text("dear")
        job.begin()
        job.remove()
    assert [path.name for path in job_folder(tmp_path / "out.mkv").iterdir()] == ["letter.txt"]


def test_the_end_of_a_long_source_counts(tmp_path):
    source = tmp_path / "long.mkv"
    source.write_bytes(bytes(3 << 20))
    before = identify([source])
    source.write_bytes(bytes((3 << 20) - 1) + b"\1")
    assert not is_unchanged([source], before)


def test_a_segment_forgets_less_than_can_be_seen():
    assert VideoOptions().temporal_strength ** Blend.context < 0.02


def test_tones_reach_an_image_that_is_decoded_later(generator):
    model, image = upscaler(generator, scale=1, color_fix="adain"), sample_image(0) // 2
    request = Request(image, ColorStats((0.1,) * 3, (1.0,) * 3))
    assert encode_and_decode(model, request).mean() == pytest.approx(image.mean() + 25.5, abs=1)


def test_tones_of_another_shot_do_not_count():
    images = [np.full((16, 16, 3), 100 + (n >= 4), np.uint8) for n in range(6)]  # a level apart, so that tones mix
    for image in images:
        image[:8] = 30
    for cuts, moved in (((0,), True), ((0, 4), False)):
        marked = [Frame(image, n, cut=n in cuts) for n, image in enumerate(images)]
        tones = smooth_stats(marked)
        assert (max(map(abs, tones[4].shift)) > 1e-4) == moved


def test_the_first_frame_of_a_shot_has_its_text():
    prompter = SimpleNamespace(prompts=lambda words: words)
    shots = [ShotPrompt(0, 2, "a"), ShotPrompt(7, 8, "b"), ShotPrompt(9, 9, "c")]
    prompts = ScenePrompts(prompter, shots, (1, 1))
    assert [prompts.embed(n, False, sample_image(0)) for n in (0, 6, 7, 8, 9, 50)] == list("aabbcc")


@pytest.mark.slow
@pytest.mark.integration
def test_a_part_ends_before_its_end(video, tmp_path):
    result = copy(video, tmp_path / "part.mkv", start_s=Fraction(1), end_s=Fraction(2))
    assert result.frames == 6


def test_restart_leaves_nothing_of_the_job_before(video, tmp_path):
    target = tmp_path / "out.mkv"
    with Job(target, [video], Manifest({"crf": 1}, {})) as job:
        job.begin()
        (job.folder / "prompts.json").write_text("{}")
    with Job(target, [video], Manifest({"crf": 2}, {}), restart=True) as job:
        job.begin()
        assert not (job.folder / "prompts.json").exists()
    assert read_sealed(job_folder(target) / "manifest.json")["settings"] == {"crf": 2}


def test_threads_and_workload_are_taken_over_and_a_device_is_not():
    before = Manifest({}, {"threads": 1, "workload": {"batch": 1}, "device": "cpu"})
    other = Manifest({}, {"threads": 4, "workload": {"batch": 2}, "device": "cpu"})
    assert before.changes(other) == []
    other.computation["device"] = "cuda"
    assert before.changes(other) == ["device was cpu, is cuda"] and before.changes(other, mixed=True) == []


@pytest.mark.slow
@pytest.mark.integration
def test_a_finished_result_is_of_its_source(tmp_path):
    source, times = tmp_path / "in.mkv", [512 * n for n in range(8)]
    write_video(source, times, size=(16, 24))
    copy(source, tmp_path / "out.mkv")
    assert copy(source, tmp_path / "out.mkv").already_finished
    write_video(source, times, size=(16, 24), images=[255 - sample_image(n, 16, 24) for n in range(8)])
    with pytest.raises(OutputError, match="another source"):
        copy(source, tmp_path / "out.mkv")


def test_raft_s_last_word_counts():
    """It comes nearer with every update."""

    class Network(torch.nn.Module):
        def __init__(self):
            super().__init__()
            self.weight = torch.nn.Parameter(torch.zeros(1))

        def forward(self, first, _, num_flow_updates):
            return [torch.full((1, 2, *first.shape[-2:]), float(number)) for number in range(1, num_flow_updates + 1)]

    image = sample_image(0, 128, 128)
    assert (Raft(Network())(image, image) == UPDATES).all()


def test_a_prompt_of_a_shot_holds_where_the_video_has_none():
    steered = ShotSettings(number=1, given={"prompt": "a cat"}).images(UpscaleOptions(prompt_mode="none"))
    assert (steered.prompt, steered.prompt_mode) == ("a cat", "fixed")


def test_what_came_from_outside_is_not_trusted():
    """The same grey everywhere, which all moves by ten pixels: nothing but the border tells what was not seen."""

    grey = smooth_planes(np.full((3, 32, 64), 90, np.uint8))
    confidence = match_frames(grey, grey, np.full((32, 64, 2), (10, 0), np.float32)).confidence
    assert confidence[:, :53].min() > 0.9 and confidence[:, 55:].max() == 0


def test_shots_count_from_the_first_frame():
    """Recordings of transport streams begin at any time of the clock."""
    facts = info(begins_s=Fraction(100), time_base=Fraction(1, 25))
    scenes = Scenes(VideoOptions(temporal="off"))
    scenes.shots = (ShotSettings(start_s=Fraction(2, 25), given={"strength": 0.2}),)
    frames = [Frame(sample_image(n, 16, 16), 2500 + n, cut=n == 0) for n in range(4)]
    assert [frame.settings_index for frame in scenes.marked(frames, facts)] == [None, None, 0, 0]
