"""Every frame of the source reaches the result, or its loss is reported."""

import itertools
from contextlib import contextmanager
from fractions import Fraction

import av
import pytest
from PIL import Image

from image_core.errors import MediaError, OutputError
from osediff_video.job.coverage import find_gaps, read_source_times
from osediff_video.job.folder import job_folder
from osediff_video.media.probe import probe
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.writing.segment import Segment
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.sources.folder import FolderSource
from osediff_video.sources.kinds import kind_of
from osediff_video.workflow.cluster.assemble import assemble_job
from tests.osediff_video.job.test_job import content, stopped_copy
from tests.support import odd_clocks, woven
from tests.support.jobs import upscale_video
from tests.support.media_files import copy, sample_image, write_video
from tests.support.plain_resize import PlainResize
from tests.support.split_jobs import make_range, plan_job

LOSSLESS = Encoding("ffv1")
RATE = Fraction(6)
FRAMES = 110
LOST = range(54, 59)


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    path = tmp_path_factory.mktemp("coverage") / "in.mkv"
    clock = {"time_base": 1 / RATE, "rate": RATE, "last_duration": 1}
    return write_video(path, list(range(FRAMES)), codec="ffv1", sound_from=Fraction(0), size=(16, 16), **clock)


@pytest.fixture(scope="module")
def undisturbed(video):
    copy(video, video.with_name("whole.mkv"), LOSSLESS)
    return content(video.with_name("whole.mkv"))


@contextmanager
def skipping(lost, only_while=lambda: True):
    """Let the reader skip some packets without a word, as FFmpeg does after a failed read."""
    packets = VideoSource.packets

    def some(source, *arguments):
        for packet in packets(source, *arguments):
            number = packet.pts and round(packet.pts * packet.time_base * RATE)
            if not (source.info.path.stem == "in" and number in lost and only_while()):
                yield packet

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(VideoSource, "packets", some)
        yield


def plan_of(source, **options):
    return plan_video(Order(source, job_folder(source).with_name("out.mkv"), 1, LOSSLESS, VideoOptions(**options)))


def count_missing(plan, dropped=()):
    """Return how many frames are found missing in a result of what the reader gives, but for some of them."""
    times = [frame.pts for number, frame in enumerate(plan.source.frames()) if number not in dropped]
    length = plan.segment_frames
    segments = [Segment(at // length, tuple(times[at : at + length]), 1, 0, "") for at in range(0, len(times), length)]
    return sum(gap.missing for gap in find_gaps(plan, read_source_times(plan), segments, plan.source.faults, True))


@pytest.mark.parametrize("dropped", [[], [0], [24], [40, 41, 42], [FRAMES - 1]], ids=str)
def test_every_missing_frame_is_counted_wherever_it_lies(video, dropped):
    assert count_missing(plan_of(video, deinterlace="off"), dropped) == len(dropped)


def test_only_the_chosen_range_counts(video):
    plan = plan_of(video, deinterlace="off", start_s=Fraction(11), end_s=Fraction(15))
    assert [count_missing(plan, dropped) for dropped in ([], [0], [23])] == [0, 1, 1]


def variable_rate(path):
    return write_video(path, list(itertools.accumulate([512, 40, 3000, 256, 512] * 6)), options={"bf": "2"})


def telecined(path):
    return woven.write_woven(path, woven.as_film(woven.moments(32)))


ODD_SOURCES = {
    "variable.mp4": (variable_rate, "off"),
    "edited.mp4": (lambda path: odd_clocks.edited(path, (0.5, 1.0)), "off"),
    "open_gop.mkv": (odd_clocks.open_gop, "off"),
    "packed.avi": (odd_clocks.packed_divx, "off"),
    "film.mkv": (telecined, "film"),
    "bobbed.mkv": (telecined, "fields"),
}


@pytest.mark.parametrize("name", ODD_SOURCES)
def test_odd_clocks_have_no_gaps_but_real_ones(name, tmp_path):
    write, deinterlace = ODD_SOURCES[name]
    plan = plan_of(write(tmp_path / name), deinterlace=deinterlace)
    assert count_missing(plan) == 0
    assert count_missing(plan, range(5, 9)) > 0


def test_a_second_field_is_no_missing_frame(tmp_path):
    plan = plan_of(write_video(tmp_path / "in.mp4", list(range(0, 512 * 20, 512))), deinterlace="off")
    stored = read_source_times(plan)
    stored.frames += [time_s + 0.02 for time_s in stored.frames]
    times = [frame.pts for frame in plan.source.frames()]
    assert not find_gaps(plan, stored, [Segment(0, tuple(times), 1, 0, "")], plan.source.faults, True)
    assert find_gaps(plan, stored, [Segment(0, (*times[:9], *times[10:]), 1, 0, "")], plan.source.faults, True)


@pytest.mark.parametrize("suffix", [".mkv", ".avi"])
def test_frames_that_the_demuxer_skips_in_a_damaged_file_are_reported(suffix, tmp_path):
    clock = {"time_base": Fraction(1, 25), "last_duration": 1, "codec": "ffv1", "options": {"g": "1"}}
    source = write_video(tmp_path / f"in{suffix}", list(range(200)), **clock)
    intact = VideoSource(probe(source))
    assert len(list(intact.frames())) == 200 and not intact.faults
    with av.open(str(source)) as container:
        position = [packet.pos for packet in container.demux(video=0)][70]
    with source.open("r+b") as file:
        file.seek(position - (3 if suffix == ".mkv" else 8))  # the header of its block
        file.write(bytes(8))
    damaged = VideoSource(probe(source))
    assert len(list(damaged.frames())) < 200
    assert "missing" in str(damaged.faults) or "could not be read" in str(damaged.faults)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("target", "options"), [("out.mkv", {}), ("out/%d.png", {}), ("out.mkv", {"interpolate": "2x"})]
)
def test_frames_that_never_arrive_fail_the_verification(video, tmp_path, target, options):
    with skipping(range(14, 19)):
        result = copy(
            video, tmp_path / target, LOSSLESS if "mkv" in target else Encoding(), end_s=Fraction(4), **options
        )
    assert not result.verification.ok and "5 of the source's frames are missing" in str(result.verification)
    assert result.verification.frames_expected > result.frames


@pytest.mark.slow
@pytest.mark.integration
def test_frames_that_were_skipped_once_are_computed_by_the_next_run(video, undisturbed, tmp_path):
    target = tmp_path / "out.mkv"
    with skipping(LOST):
        stopped_copy(video, target, 100, LOSSLESS)
    with pytest.raises(OutputError, match=r"5 of the source's frames are missing, from 9\.00 s"):
        copy(video, target, LOSSLESS)
    assert not target.exists()
    assert copy(video, target, LOSSLESS).resumed == 24 and content(target) == undisturbed


@pytest.mark.ci_cases("range(72, 75)-24")
@pytest.mark.integration
@pytest.mark.parametrize(("lost", "resumed"), [(LOST, 24), (range(72, 75), 24), ((), 96)], ids=str)
def test_a_job_of_0_9_0_computes_its_gap_again(video, undisturbed, tmp_path, monkeypatch, lost, resumed):
    target = tmp_path / "out.mkv"
    with skipping(lost), monkeypatch.context() as patch:
        patch.setattr("osediff_video.job.folder.version", lambda _: "0.9.0")
        stopped_copy(video, target, 100, LOSSLESS)
    model, notes = PlainResize(), []
    model.report = notes.append
    result = upscale_video(video, target, model, LOSSLESS, VideoOptions(temporal="off"))
    assert result.resumed == resumed and result.verification.ok and content(target) == undisturbed
    assert any("computed again" in note for note in notes) == bool(lost)


@pytest.mark.integration
@pytest.mark.parametrize("failing", ["first pass", "worker"])
def test_assemble_refuses_a_gap_and_the_job_heals(video, undisturbed, tmp_path, failing):
    order = Order(video, tmp_path / "out.mkv", 1, LOSSLESS, VideoOptions(temporal="off"))

    def run_all(failing=None):
        with skipping(LOST, lambda: failing == "first pass"):
            count = len(plan_job(order, PlainResize()).segments)
        for segments in (range(2), range(2, 3), range(3, count)):
            with skipping(LOST, lambda segments=segments: failing == "worker" and 2 in segments):
                make_range(order, PlainResize(), segments)
        return assemble_job(order.target)

    with pytest.raises(OutputError, match="frames are missing"):
        run_all(failing)
    assert run_all().verification.ok and content(order.target) == undisturbed


@pytest.mark.integration
def test_a_frame_of_a_folder_that_never_arrives_is_named(tmp_path, monkeypatch):
    (tmp_path / "in").mkdir()
    for number in range(6):
        Image.fromarray(sample_image(number)).save(tmp_path / "in" / f"{number}.png")
    frames = FolderSource.frames
    monkeypatch.setattr(FolderSource, "frames", lambda *given: (one for one in frames(*given) if one.pts != 3))
    with pytest.raises(OutputError, match="1 of the source's frames is missing"):
        copy(tmp_path / "in", tmp_path / "out", Encoding())


@pytest.mark.slow
@pytest.mark.parametrize(
    "folder", ["cases", *(f"data/video/{name}" for name in ("clips", "io", "old", "real", "synth_io"))]
)
def test_no_real_file_has_a_gap(shared, folder, tmp_path):
    checked = 0
    for path in sorted(path for path in (shared / folder).rglob("*") if path.is_file() and kind_of(path) == "video"):
        trim = {"start_s": Fraction(1, 3), "end_s": Fraction(3, 2)}
        is_small = path.stat().st_size < 1 << 20  # decoding all of the others takes minutes
        for part in ({}, trim) if is_small else (trim,):
            try:
                plan = plan_video(Order(path, tmp_path / "out.mkv", 1, options=VideoOptions(**part)), room=False)
                assert count_missing(plan) == 0, (path, part)
            except MediaError, OutputError:  # the refusals have tests of their own
                continue
            checked += 1
    assert checked
