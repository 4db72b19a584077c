"""Work that releases left unfinished goes on, and what they finished counts."""

import dataclasses
import json
import shutil
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest

from cli.web_ui.migrations import migrate_entry
from image_core.errors import OutputError
from image_core.models.catalogue import find_model
from image_core.models.identity import weights_digest
from image_core.options.upscale import UpscaleOptions
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video import upscale
from osediff_video.chain import build_pipeline
from osediff_video.job import manifest
from osediff_video.job.order import order_from, order_values
from osediff_video.job.record import read_record
from osediff_video.job.result_record import UNKNOWN_SETTINGS
from osediff_video.job.resume import resumed_backend
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.migrations.settings import BEFORE_IT_EXISTED
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.run import segments as missing_segments
from tests.support.jobs import upscale_video
from tests.support.media_files import read, write_video
from tests.support.plain_resize import PlainResize
from tests.support.released_jobs import read_files, read_recorded, record_as_released, rewrite_job
from tests.support.split_jobs import plan_job
from tests.support.woven import as_video, moments, write_woven

pytestmark = pytest.mark.integration

RELEASES = Path(__file__).parents[2] / "releases"
LOSSLESS = Encoding("ffv1")


@pytest.fixture
def work(tmp_path, monkeypatch):
    """Return the folder of what a release left, on the processor where it was written."""

    def left_by(release):
        shutil.copytree(RELEASES / release, tmp_path / release)
        values = read_sealed(tmp_path / release / "out.mkv.osediff" / "manifest.json")
        if values is not None and "processor" in values["computation"]:
            capability = values["computation"]["processor"]
            monkeypatch.setattr("torch.backends.cpu.get_cpu_capability", lambda: capability)
        return tmp_path / release

    return left_by


def go_on(folder, model=None, encoding=LOSSLESS, **options):
    return upscale_video(
        folder / "in.mkv", folder / "out.mkv", model or PlainResize(), encoding, VideoOptions(**options)
    )


@pytest.mark.ci_cases("0.1.0-0.6", "0.4.0-0.7", "0.6.0-0.7", "0.7.0-0.7", "0.10.0-0.7")
@pytest.mark.parametrize(("release", "strength"), [("0.1.0", 0.6), *((f"0.{minor}.0", 0.7) for minor in range(2, 12))])
def test_unfinished_work_of_a_release_goes_on_as_it_was_begun(work, release, strength):
    folder = work(release)
    result = go_on(folder)
    assert (result.frames, result.resumed) == (60, 48) and result.verification.ok
    whole = folder / "whole.mkv"
    upscale_video(folder / "in.mkv", whole, PlainResize(), LOSSLESS, VideoOptions(temporal_strength=strength))
    pairs = list(zip(read(folder / "out.mkv"), read(whole), strict=True))
    assert all(np.array_equal(one.image, other.image) for one, other in pairs[48:])


def test_other_settings_are_refused_and_the_work_stays_readable_for_its_release(work):
    folder = work("0.1.0")
    before = {path.name: path.read_bytes() for path in (folder / "out.mkv.osediff").iterdir()}
    with pytest.raises(OutputError, match="temporal was pixel, is off"):
        go_on(folder, temporal="off")
    other = PlainResize()
    other.identity = "plain 0123456789abcdef"
    path = folder / "out.mkv.osediff" / "manifest.json"
    values = json.loads(path.read_text())
    values["settings"]["model"] = "plain fedcba9876543210"
    path.write_text(json.dumps(values))
    with pytest.raises(OutputError, match=r"osediff-video 0\.1\.0"):
        go_on(folder, other)
    path.write_bytes(before["manifest.json"])
    assert before == {path.name: path.read_bytes() for path in path.parent.iterdir() if path.name != "lock"}


def test_a_job_is_converted_only_once_it_is_accepted(work):
    def stop(_):
        raise KeyboardInterrupt

    folder = work("0.11.0")
    job = folder / "out.mkv.osediff"
    before = read_files(job)
    with pytest.raises(OutputError, match="temporal was pixel, is off"):
        go_on(folder, temporal="off")
    assert read_files(job) == before
    with pytest.raises(KeyboardInterrupt):
        upscale_video(folder / "in.mkv", folder / "out.mkv", PlainResize(), LOSSLESS, progress=stop)
    record = read_record(job)
    assert record.migration.values == record.migration.stored
    assert record.program == "0.11.0" and record.manifest.detected
    assert go_on(folder).resumed == 48


@pytest.mark.parametrize("case", ["replaced", "was lite-cascade", "was lite-faithful", "is the user's"])
def test_a_job_of_replaced_bundled_weights_keeps_its_segments_with_a_note(work, case):
    former = {"was lite-faithful": "lite b5dedfcb551b738d", "was lite-cascade": "lite-cascade 47e7f51d1a627397"}
    digest = "0123456789abcdef" if case == "is the user's" else weights_digest(find_model("lite"))
    folder, model, said = work("0.2.0"), PlainResize(), []
    path = folder / "out.mkv.osediff" / "manifest.json"
    values = read_sealed(path)
    values["settings"]["model"] = f"{former.get(case, 'lite 9b8a051ed671706a')} bfloat16"
    write_sealed(path, values)
    model.identity, model.report = f"lite {digest} float32", said.append
    if case not in ("replaced", "was lite-cascade"):
        with pytest.raises(OutputError, match="other settings"):
            go_on(folder, model)
        return
    assert go_on(folder, model).resumed == 48
    assert sum("lite has new weights" in line for line in said) == 1
    assert go_on(folder, model).already_finished


def test_leftovers_of_0_1_0_are_known_as_ours(work):
    folder = work("0.1.0")
    for name in ("00002.json.part", "00002.mkv.part", "manifest.json.part"):
        (folder / "out.mkv.osediff" / name).write_bytes(b"{")
    assert go_on(folder).resumed == 48


def test_a_job_goes_on_with_the_defaults_that_it_was_begun_with(work, monkeypatch):
    """As if a release had changed the usual codec and strength, and brought a setting that is on."""
    folder = work("0.2.0")
    path = folder / "out.mkv.osediff" / "manifest.json"
    values = read_sealed(path)
    assert values["settings"].pop("draws") == 8  # now a setting that is younger than the job
    values["settings"]["temporal_strength"] = 0.5
    values |= {"format": 4, "program": "0.3.0", "usual": "strength, temporal_strength, codec, pix_fmt, frames, seed"}
    write_sealed(path, values)
    monkeypatch.setitem(BEFORE_IT_EXISTED, "draws", 3)
    seen = []
    monkeypatch.setattr(
        missing_segments, "build_pipeline", lambda *given: seen.append(given[0].options) or build_pipeline(*given)
    )
    assert go_on(folder, encoding=Encoding()).resumed == 48  # the encoder too: FFV1, which is not the usual one
    assert (seen[0].temporal_strength, seen[0].draws) == (0.5, 3)


def test_an_upgraded_library_is_said_and_does_not_end_the_work(work, monkeypatch):
    folder, model, said = work("0.2.0"), PlainResize(), []
    path = folder / "out.mkv.osediff" / "manifest.json"
    values = read_sealed(path)
    values["computation"]["av"] = "18.1.0"  # as later releases record it; OpenCV is not known
    write_sealed(path, values)
    model.report = said.append
    for library in ("torch", "cv2", "av"):
        monkeypatch.setattr(f"{library}.__version__", "99.0")
    assert go_on(folder, model).resumed == 48
    notes = [line for line in said if line.startswith("note: ")]
    assert len(notes) == 3 and all(part in "".join(notes) for part in ("av was 18.1.0, is 99.0", "torch was", "0.2.0"))


def test_work_of_a_newer_version_is_named(work):
    folder = work("0.2.0")
    path = folder / "out.mkv.osediff" / "manifest.json"
    write_sealed(path, read_sealed(path) | {"format": 99, "program": "7.0"})
    with pytest.raises(OutputError, match=r"written by another version, osediff-video 7\.0"):
        go_on(folder)


def test_every_setting_younger_than_0_2_0_says_what_was_done_before():
    """See `BEFORE_IT_EXISTED`: a new option may not end unfinished work."""
    known = read_sealed(RELEASES / "0.2.0" / "out.mkv.osediff" / "manifest.json")["settings"].keys()
    kinds = (UpscaleOptions, VideoOptions, EncoderPlan)
    now = {field.name for kind in kinds for field in dataclasses.fields(kind)} - manifest.UNDECISIVE
    assert now - known == set(BEFORE_IT_EXISTED)


def test_a_finished_result_of_0_2_0_counts_with_a_note_while_its_source_is_unchanged(work):
    folder = work("0.2.0")
    go_on(folder)
    assert go_on(folder).notes == ()
    record_as_released(folder / "out.mkv")
    result = go_on(folder, temporal="off")
    assert result.already_finished and result.notes == (UNKNOWN_SETTINGS,)
    write_video(folder / "in.mkv", [0, 512])
    with pytest.raises(OutputError, match="another source"):
        go_on(folder)


@pytest.mark.parametrize("release", ["0.1.0", "0.2.0"])
def test_a_tape_goes_on_as_its_preset_deinterlaced_it(work, release):
    """The presets for tapes and discs said "on" then and say "auto" now, which makes other images."""
    folder = work(release)
    path = folder / "out.mkv.osediff" / "manifest.json"
    values = read_sealed(path) or json.loads(path.read_text())
    values["settings"]["deinterlace"] = "on"
    path.write_text(json.dumps(values)) if release == "0.1.0" else write_sealed(path, values)
    result = go_on(folder)
    assert (result.frames, result.resumed) == (60, 48) and result.verification.ok


@pytest.mark.ci_cases("out.mp4")
@pytest.mark.parametrize("place", ["out.mp4", "out.mkv"])  # it could not be joined as the first
def test_an_interlaced_video_goes_on_with_one_image_for_each_frame(tmp_path, place):
    """As releases up to 0.2.0 made them; the same command makes one for each field where nothing was begun."""
    source, target = write_woven(tmp_path / "in.mkv", as_video(moments(28)), flag="tff"), tmp_path / "out.mkv"
    plan_job(Order(source, target, 1, LOSSLESS, VideoOptions(deinterlace="on")), PlainResize())
    path = tmp_path / "out.mkv.osediff" / "manifest.json"
    rewrite_job(path.parent, "0.2.0")
    values = read_sealed(path)
    values["settings"]["deinterlace"] = "auto"
    write_sealed(path, values)
    path.parent.rename(tmp_path / f"{place}.osediff")
    assert upscale_video(source, target, PlainResize(), LOSSLESS).frames == 14
    assert not (tmp_path / f"{place}.osediff").exists()
    assert upscale_video(source, target, PlainResize(), LOSSLESS).already_finished
    assert upscale_video(source, target, PlainResize(), LOSSLESS, restart=True, overwrite=True).frames == 28


def test_what_a_job_detected_is_not_applied_to_another_source(tmp_path):
    woven = write_woven(tmp_path / "woven.mkv", as_video(moments(28)), flag="tff")
    plan_job(Order(woven, tmp_path / "out.mp4", 1), PlainResize())
    progressive = write_woven(tmp_path / "in.mkv", moments(10))
    assert upscale_video(progressive, tmp_path / "out.mkv", PlainResize(), LOSSLESS).frames == 10


def test_an_order_is_stored_as_0_2_0_stored_it():
    """So that segments may be put together by another release than planned them; where the result lies may change."""
    order = Order(Path("/films/in.mp4"), Path("out.mkv"), 2.0, LOSSLESS, VideoOptions(end_s=Fraction(7, 2)))
    stored = json.loads(json.dumps(order_values(order)))
    assert stored.keys() == {"source", "scale", "encoding", "options", "keeps_private"}
    del stored["keeps_private"]  # which only the last step reads
    assert (stored["source"], stored["scale"], stored["options"]["end_s"]) == ("/films/in.mp4", 2.0, "7/2")
    assert order_from(stored, Path("out.mkv")) == order
    for name in ("fuse", "record"):  # which 0.2.0 did not have
        del stored["options"][name]
    assert order_from(stored, Path("moved.mkv")) == dataclasses.replace(
        order, target=Path("moved.mkv"), options=dataclasses.replace(order.options, fuse=False)
    )


def test_a_model_is_known_by_its_weights_and_not_by_its_card():
    bundle = find_model("lite-faithful")
    other = dataclasses.replace(bundle, config=dataclasses.replace(bundle.config, card={"summary": "new"}, name="new"))
    assert weights_digest(other) == weights_digest(bundle)
    files = bundle.config.files | {"unet.safetensors": "0" * 64}
    other = dataclasses.replace(bundle, config=dataclasses.replace(bundle.config, files=files))
    assert weights_digest(other) != weights_digest(bundle)


def test_the_engine_of_numbered_frames_is_found_too(tmp_path):
    (tmp_path / "out.osediff").mkdir()
    began = read_recorded("0.2.0")
    del began["seal"]
    began["settings"]["model"] = "lite 0123456789abcdef float32"
    write_sealed(tmp_path / "out.osediff" / "manifest.json", began)
    model = PlainResize()
    model.identity = "lite 0123456789abcdef float32 kernel 2.0"
    asked = {"engine": "auto", "precision": "auto"}
    order = Order(tmp_path / "in.mkv", tmp_path / "out" / "%06d.png", 4)
    assert resumed_backend(order, model, asked) == {"engine": "torch"}
    assert resumed_backend(dataclasses.replace(order, restart=True), model, asked) == {}


@pytest.mark.slow
def test_a_job_keeps_the_engine_and_precision_that_it_began_with(tmp_path):
    """What "auto" takes may change with a release, a library or a measurement; bits must not."""
    source = write_video(tmp_path / "in.mkv", [40 * n for n in range(130)], time_base=Fraction(1, 1000), size=(16, 24))
    how = {"scale": 1, "video": VideoOptions(temporal="off"), "encoding": LOSSLESS, "device": "cpu", "model": "lite"}
    began = {"engine": "torch", "precision": "fp32"}

    def stop(progress):
        if progress.frames == 110:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        upscale(source, tmp_path / "out.mkv", progress=stop, **how, **began)
    with pytest.raises(OutputError, match="model"):
        upscale(source, tmp_path / "out.mkv", **how, engine="torch", precision="bf16")
    assert upscale(source, tmp_path / "out.mkv", **how).resumed == 100
    upscale(source, tmp_path / "whole.mkv", **how, **began)
    pairs = zip(read(tmp_path / "out.mkv"), read(tmp_path / "whole.mkv"), strict=True)
    assert all(np.array_equal(one.image, other.image) for one, other in pairs)


@pytest.mark.parametrize(("entry", "crop"), [({}, None), ({"nonce": "1"}, "auto")])
def test_a_photograph_that_an_earlier_release_queued_is_not_cropped(entry, crop):
    stored = entry | {"request": {"is_image": True, "crop": "auto"}}
    assert migrate_entry(stored)["request"]["crop"] == crop
