"""One runner serves every front end: what it finds, what it takes as finished, and what it never loses."""

import io
import json
import os
import shlex
import shutil
import tarfile
import time
import tracemalloc
from pathlib import Path
from types import SimpleNamespace

import av
import numpy as np
import pytest
from PIL import Image

import osediff_video.api.loading
from cli.web_ui.folders import make_folders
from cli.web_ui.planning import Planner
from cli.web_ui.restoring import Start
from cli.web_ui.serve import working
from cli.web_ui.work import carry_out
from osediff_video import Listener, Runner, Task, VideoOptions, find_sources, restore
from osediff_video.options import quoting
from osediff_video.run import image_job
from osediff_video.sources import identity
from osediff_video.workflow.batch.hours import Hours
from osediff_video.workflow.batch.naming import has_namesake, separate_targets
from osediff_video.workflow.batch.walk import walk
from tests.cli.test_restore import DATE_S, invoke, plan_file, write_clip, write_photo
from tests.osediff_video.media.test_sound import write_sound
from tests.support.media_files import sample_image, write_video

FAST = "--model", "fast", "--scale", "1"
RELEASES = Path(__file__).parents[1] / "releases"
integration = pytest.mark.integration


@pytest.fixture
def loads(monkeypatch):
    """The names of the models that were loaded."""
    names = []
    load = osediff_video.api.loading.load_upscaler
    monkeypatch.setattr(osediff_video.api.loading, "load_upscaler", lambda *a, **k: names.append(a[0]) or load(*a, **k))
    return names


def list_results(folder):
    return {
        path.name for path in Path(folder).rglob("[!.]*.*") if ".report" not in path.parts and path.suffix != ".html"
    }


def list_states(*arguments, **settings):
    return {item.name: item.state for item in restore(*arguments, **{"model": "none", **settings}).items}


def retouch(path):
    """Paint a pixel, and keep the metadata as an editor does."""
    image = Image.open(io.BytesIO(Path(path).read_bytes()))  # Pillow reads a TIFF's tags only when it saves them
    image.putpixel((0, 0), (255, 0, 255))
    image.save(path, xmp=image.info.get("xmp"))
    return Path(path).read_bytes()


def run_command(*words):
    result = invoke(*words, "Family", "-o", "out", *FAST)
    return result.output if result.exit_code else ""


def run_web_ui():
    folders = make_folders((Path("Family"),), Path("out"), Path("uploads"))
    with working(folders, carry_out) as (actions, _):
        sources = [item.source for item in find_sources("Family") if item.target]
        answer = Start(Planner(actions), "ask").add(
            [{"source": str(one), "controls": {"model": "lite-x2-small", "size": "x1"}} for one in sources]
        )
        while any(entry.state in ("waiting", "running") for entry in actions.queue.listed()):
            time.sleep(0.05)
        assert {row["state"] for row in actions.listed()} == {"done"}
        return " ".join(answer["errors"])


VIDEOS = {"old_x1.mkv", "a.avi_x1.mkv", "a.mkv_x1.mkv"}
IMAGES = {"older_x1.png", "b.bmp_x1.png", "b.png_x1.png"}
RESTORED = {"old.mp4", "older.png", "a.avi.mp4", "a.mkv.mp4", "b.bmp.png", "b.png"}
FRONT_ENDS = {
    "upscale": (lambda: run_command("upscale"), VIDEOS),
    "image": (lambda: run_command("image"), IMAGES),
    "watch": (lambda: run_command("watch", "--once", "--settle", 0.1), VIDEOS | IMAGES),
    "restore": (lambda: run_command("restore"), RESTORED),
    "web UI": (run_web_ui, RESTORED),
}


@pytest.mark.ci_cases("web UI")
@integration
@pytest.mark.parametrize("name", FRONT_ENDS)
def test_every_front_end_treats_an_untidy_folder_alike(family, loads, name):
    run, expected = FRONT_ENDS[name]
    write_clip(family / "old.mkv")
    write_photo(family / "older.png", 26)
    assert not run()
    earlier = {path: path.stat().st_ino for path in Path("out").rglob("old*")}
    write_clip(write_photo(family / "#recycle/deleted.png").with_suffix(".mkv"))
    write_clip(family / "a.avi", codec="mpeg4")
    write_clip(family / "a.mkv", (26, 32))
    write_photo(family / "b.png")
    write_photo(family / "b.bmp")
    for corrupt in ("0 broken.mp4", "0 broken.jpg"):
        (family / corrupt).write_bytes(b"nothing" * 100)
    loads.clear()
    assert "0 broken" in run()
    assert list_results("out") == expected
    assert earlier and earlier == {path: path.stat().st_ino for path in earlier}
    assert len(loads) == 1 or name == "web UI"  # whose queue frees the model whenever it runs empty


def test_the_walker_skips_what_no_user_keeps_unless_it_is_named(family):
    skipped = [
        "$Recycle.Bin/a.jpg", "RECYCLER/a.jpg", "@Recycle/a.jpg", "#snapshot/1/a.jpg", "@eaDir/a.jpg", "THMBNL/a.jpg",
        "My.photoslibrary/resources/derivatives/a.jpg", "Catalog Previews.lrdata/a.jpg",
    ]  # fmt: skip
    for name in (*skipped, "My.photoslibrary/originals/a.jpg"):
        write_photo(family / name)
    assert [found.path for found in walk(family)] == [family / "My.photoslibrary/originals/a.jpg"]
    assert [found.kind for found in walk(family / "@Recycle")] == ["image"]


@pytest.mark.parametrize("suffix", [".wma", ".mka", ".3ga", ".mp4"])
def test_audio_in_the_container_of_a_video_is_no_video(family, suffix):
    muxer, codec = {".wma": ("asf", "wmav2"), ".mka": ("matroska", "aac")}.get(suffix, ("mp4", "aac"))
    with av.open(family / f"memo{suffix}", "w", format=muxer) as container:
        stream = container.add_stream(codec, rate=44100, layout="mono", bit_rate=64000)
        silence = av.AudioFrame.from_ndarray(np.zeros((1, 8192), np.float32), "fltp", "mono")
        silence.sample_rate = 44100
        container.mux([*stream.encode(silence), *stream.encode()])
    write_sound(family / "film.mkv", "aac", "mono", 44100)
    assert [item.name for item in find_sources(family)] == ["film.mkv"]


@integration
def test_an_image_is_known_by_its_content(family):
    kinds = {
        "scan": "TIFF",
        "a.jpg_large": "JPEG",
        "b.pcx": "PCX",
        "c.jif": "JPEG",
        "d.j2k": "JPEG2000",
        "e.mp4": "PNG",
    }
    for name, kind in kinds.items():
        Image.fromarray(sample_image(0)).save(family / name, kind)
    assert set(list_states(family, "out").values()) == {"done"}
    assert list_results("out") == {"scan.png", "a.jpg", "b.png", "c.jpg", "d.png", "e.png"}


@integration
def test_copying_and_renaming_cost_nothing(family):
    write_clip(family / "a.mkv")
    write_photo(family / "Album/b.png")
    write_photo(family / "c.png", 30)
    restore(family, model="none")
    for name in ("Family", "Family_restored"):
        shutil.copytree(name, f"drive/{name}", copy_function=shutil.copyfile)
    Path("drive/Family/a.mkv").rename("drive/Family/Wedding.mkv")
    Path("drive/Family_restored/c.png").rename("drive/Family_restored/Granny.png")
    for name in ("Family", "Family_restored"):
        Path("drive", name, "Album").rename(f"drive/{name}/1984")
    for _ in range(2):
        assert set(list_states("drive/Family").values()) == {"finished"}
    assert list_results("drive/Family_restored") == {"a.mp4", "b.png", "Granny.png"}
    assert "1984/b.png" in Path("drive/Family_restored/restore-report.html").read_text()


@pytest.mark.slow
@integration
@pytest.mark.parametrize("command", ["upscale", "image"])
def test_a_copied_folder_is_finished_for_the_other_commands_too(family, command):
    write_clip(family / "a.mkv")
    write_photo(family / "b.png")
    invoke(command, family, "-o", "out", *FAST)
    for name in ("Family", "out"):
        shutil.copytree(name, f"drive/{name}", copy_function=shutil.copyfile)
    result = invoke(command, "drive/Family", "-o", "drive/out", *FAST)
    assert result.exit_code == 0
    assert "earlier run" in result.output


def test_a_signature_reads_little_of_a_large_file_and_ignores_its_name(tmp_path, monkeypatch):
    monkeypatch.setattr(identity, "sha256", None)
    first = tmp_path / "a.dv"
    second = tmp_path / "b.avi"
    for path in (first, second):
        path.write_bytes(bytes(range(256)) * 20_000)
    assert identity.compute_signature([first]) == identity.compute_signature([second])
    with second.open("r+b") as file:
        file.seek(-1, os.SEEK_END)
        file.write(b"x")
    assert identity.compute_signature([first]) != identity.compute_signature([second])


@pytest.mark.slow
@integration
def test_identical_sources_each_get_a_result(family):
    restore(write_photo(family / "b.png"), "out", model="none")
    for name in ("a.png", "c.png"):
        shutil.copy(family / "b.png", family / name)
    assert list_states(family, "out") == {"a.png": "done", "b.png": "finished", "c.png": "done"}
    Path("out/a.png").unlink()
    assert list_states(family, "out") == {"a.png": "done", "b.png": "finished", "c.png": "finished"}


@pytest.mark.slow
@integration
@pytest.mark.parametrize("suffix", [".jpg", ".tif"])
def test_overwrite_moves_an_edited_result_aside_and_says_so_first(family, suffix):
    write_photo(family / f"a{suffix}")
    write_photo(family / "b.png", 30)
    invoke("restore", family, "-o", "out", *FAST)
    edited = retouch(f"out/a{suffix}")
    assert invoke("restore", family, "-o", "out", *FAST).exit_code == 0
    words = "restore", family, "-o", "out", "--model", "none", "--overwrite"
    plan = invoke(*words, "--dry-run").stdout
    assert f"a (edited){suffix}" in plan
    assert "replaces b.png" in plan
    assert "model Fast" in plan
    assert Path(f"out/a{suffix}").read_bytes() == edited
    assert "2 restored" in invoke(*words).stdout
    assert Path(f"out/a (edited){suffix}").read_bytes() == edited
    assert list_results("out") == {f"a{suffix}", f"a (edited){suffix}", "b.png"}


@pytest.mark.slow
@integration
def test_a_result_that_is_edited_while_it_is_made_again_is_kept(family):
    (first,) = restore(write_clip(family / "a.mkv"), "out", model="none").items

    def edit(_, progress):
        if progress.frames == 1:
            first.target.write_bytes(b"cut by hand")

    restore(family, "out", model="none", overwrite=True, restart=True, progress=edit)
    assert Path("out/a (edited).mp4").read_bytes() == b"cut by hand"


@pytest.mark.slow
@integration
def test_the_other_commands_keep_an_edited_result_too(family):
    write_photo(family / "a.png")
    invoke("image", family, "-o", "out", *FAST)
    edited = retouch("out/a_x1.png")
    advice = invoke("image", family, write_photo(Path("b.png")), "-o", "out", *FAST).output
    command = next(line for line in advice.splitlines() if "to replace it" in line).partition("osediff-video ")[2]
    assert invoke(*shlex.split(command)).exit_code == 0
    assert Path("out/a_x1 (edited).png").read_bytes() == edited
    assert "2 of 2 images were finished" in invoke("image", family, "b.png", "-o", "out", *FAST).output


@integration
def test_advice_for_one_file_is_a_command_for_that_file(family):
    (family / "Tapes").mkdir()
    write_video(family / "Tapes/tape.mkv", [0], size=(480, 720), codec="ffv1")
    write_clip(family / "phone.mp4", (64, 48))
    words = "restore", family, "--model", "none", "--scale", "1"
    command = invoke(*words, "--dry-run").stdout.partition("widescreen; try:\n    osediff-video ")[2].splitlines()[0]
    events = [json.loads(line) for line in invoke(*shlex.split(command), "--dry-run", "--json").stdout.splitlines()]
    assert [(Path(event["target"]), event["settings"]["aspect"]) for event in events[:-1]] == [
        (family.with_name("Family_restored") / "Tapes/tape.mp4", "16:9")
    ]
    notes = {
        item.name: item.notes
        for item in restore(family, settings={"aspect": "16:9", "scale": 1}, model="none", dry_run=True).items
    }
    assert "--aspect" in notes["phone.mp4"][0]
    assert not notes["Tapes/tape.mkv"]


@pytest.mark.slow
@integration
@pytest.mark.parametrize("damage", [b"", b"[1]", b'{"target": 5}', "types"])
def test_a_damaged_record_loses_nothing(family, damage):
    write_photo(family / "a.jpg")
    (first,) = restore(family, "out", model="fast").items
    before = first.target.read_bytes() + b"edited"
    first.target.write_bytes(before)
    (record,) = Path("out/.report").glob("*-record.json")
    if damage == "types":
        damage = json.dumps(dict.fromkeys(json.loads(record.read_text()), 1)).encode()
    record.write_bytes(damage)
    (item,) = restore(family, "out", model="fast").items
    assert item.needs_overwrite
    assert "record" in item.summary
    assert invoke(*item.redo[1:]).exit_code == 0
    assert Path("out/a (edited).jpg").read_bytes() == before


@pytest.mark.slow
@integration
def test_two_runs_on_one_folder_make_each_result_once(family, monkeypatch):
    write_photo(family / "a.png")
    write_clip(family / "b.mkv")
    second = []
    writing_beside = image_job.writing_beside

    def start_second(*_):
        if not second:
            second.extend(restore(family, "out", model="none").items)

    def write_after_second(*arguments):
        monkeypatch.setattr(image_job, "writing_beside", writing_beside)
        restore(family / "a.png", "out", model="none")
        return writing_beside(*arguments)

    monkeypatch.setattr(image_job, "writing_beside", write_after_second)
    assert list_states(family, "out", progress=start_second) == {"a.png": "finished", "b.mkv": "done"}
    assert "another run is working" in second[1].summary
    assert list_results("out") == {"a.png", "b.mp4"}


@integration
def test_an_image_that_changes_during_its_job_gets_no_result(family):
    class Changer(Listener):
        def show_start(self, planned):
            write_photo(planned.task.source, 30)

    outcome = Runner(listener=Changer()).run(Task(write_photo(family / "a.png"), Path("a.png"), True, "none"))
    assert "changed during the work" in outcome.reason
    assert not Path("a.png").exists()


@integration
def test_the_options_for_a_night_work_in_restore(family, monkeypatch):
    write_clip(family / "small.mkv")
    write_clip(family / "large.mkv", (96, 128))
    write_photo(family / "a.png")
    events = []
    monkeypatch.setattr(Hours, "are_now", lambda _: "waited" in events)
    monkeypatch.setattr(Hours, "wait", lambda _: events.append("waited"))
    monkeypatch.setattr("osediff_video.workflow.batch.library.stay_behind_others", lambda: events.append("background"))
    monkeypatch.setattr("osediff_video.workflow.batch.runner.run_on_done", lambda _, path: events.append(path.name))
    words = "--only-below", "120x80", "--between", "22-7", "--background", "--on-done", shutil.which("python")
    said = invoke("restore", family, "--model", "none", *words).output
    assert events == ["background", "waited", "a.png", "small.mp4"]
    assert "large.mkv: skipped: not below 120x80" in said
    assert "waiting: --between 22:00-07:00; 2 left" in said


@integration
def test_watch_keeps_the_date_of_a_photograph_and_takes_no_foreign_image_for_its_result(family):
    for name in ("a.png", "b.png"):
        os.utime(write_photo(family / name), (DATE_S, DATE_S))
    unrecorded = write_photo(Path("out/b_x1.png"), 30).read_bytes()
    assert "b_x1.png: already exists" in run_command("watch", "--once", "--settle", 0.1, "--keep-date")
    assert Path("out/a_x1.png").stat().st_mtime == DATE_S
    assert Path("out/b_x1.png").read_bytes() == unrecorded


@pytest.mark.ci_cases("image-b_x1.png")
@integration
@pytest.mark.parametrize(("command", "result"), [("upscale", "a_x1.mkv"), ("image", "b_x1.png")])
def test_a_dry_run_writes_nothing_and_names_what_it_would_replace(family, command, result):
    write_clip(family / "a.mkv")
    write_photo(family / "b.png")
    words = command, family, "-o", "out", *FAST
    file, plan = map(json.loads, invoke(*words, "--dry-run", "--json").stdout.splitlines())
    assert (file["target"], file["width"], file["state"]) == (str(Path("out", result)), 32, "planned")
    assert plan["files"] == 1 and plan["bytes"] > 0
    assert not Path("out").exists()
    invoke(*words)
    assert "repairing" not in invoke(command, family, "--dry-run").output
    assert "finished earlier" in invoke(*words, "--dry-run").stdout
    assert f"replaces {result}" in invoke(*words, "--dry-run", "--overwrite").stdout


@integration
def test_a_file_system_that_cannot_hold_the_result_is_named_before_the_work(family, monkeypatch):
    source = write_video(family / "a.mkv", [0, 12800 * 3600, 12800 * 3600 + 512], size=(24, 32))
    mounts = [
        SimpleNamespace(mountpoint=family.anchor, fstype="ext4"),
        SimpleNamespace(mountpoint=str(family.parent), fstype="vfat"),
    ]
    monkeypatch.setattr("psutil.disk_partitions", lambda **_: mounts)
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=10**12))
    assert plan_file(source, model="none").state == "planned"
    item = plan_file(source, model="none", settings={"bitrate": "20M"})
    assert item.state == "failed"
    assert "FAT32" in item.summary
    assert "FAT32" in invoke("upscale", source, "--model", "none", "--bitrate", "20M").output


@pytest.mark.slow
@integration
def test_the_plan_of_progressive_slats_is_that_of_the_job(shared):
    source = shared / "cases/content/progressive_louvres.mp4"
    item = plan_file(source)
    job = Runner().plan(Task(source, Path("x.mp4"), video=VideoOptions(deinterlace="auto")), estimate=False)
    assert job.plan.source.deinterlace is None
    assert "deinterlace" not in item.findings
    assert item.preset == "web"


@pytest.mark.ci_cases("0.8.0", "0.11.0", "0.13.0", "0.14.0")
@integration
@pytest.mark.parametrize("release", ["0.8.0", "0.9.0", "0.10.0", "0.11.0", "0.12.0", "0.13.0", "0.14.0"])
def test_a_folder_that_a_release_half_restored_goes_on(family, release):
    """It has a finished photograph and video, a video with one finished segment, and a photograph that waits."""
    with tarfile.open(RELEASES / f"half_restored_{release}.tar.gz") as archive:
        archive.extractall(filter="data")
    for path in Path().rglob("*"):  # as after a copy
        os.utime(path)
    resumed = set()
    states = list_states(family, progress=lambda item, progress: resumed.add((item.name, progress.resumed)))
    assert states == {"a.jpg": "finished", "b.mkv": "finished", "c.mkv": "done", "d.png": "done"}
    assert ("c.mkv", 24) in resumed
    report = Path("Family_restored/restore-report.html").read_text()
    assert report.count("<img") == 8
    has_other_repairs = release == "0.8.0"  # which chose to deflicker it
    assert ("goes on with the repairs that it was started with" in report) == has_other_repairs


def test_memory_does_not_grow_with_the_files_that_a_runner_has_planned(family):
    source = write_photo(family / "a.png")
    runner = Runner()

    def measure(count):
        for number in range(count):
            assert runner.plan(Task(source, Path(f"{number}.png"), True), estimate=False).state == "planned"
        return tracemalloc.get_traced_memory()[0]

    tracemalloc.start()
    try:
        before = measure(20)
        assert measure(100) - before < 30_000
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize(
    ("argument", "quoted"),
    [
        ("Mum&Dad (1).avi", '"Mum&Dad (1).avi"'),
        ("Mum&Dad.avi", '"Mum&Dad.avi"'),
        ("IMG(1).avi", '"IMG(1).avi"'),
        ("Tom's.avi", '"Tom\'s.avi"'),
        ("D:\\My films\\", '"D:\\My films\\\\"'),
        ('say "a"', '"say \\"a\\""'),
        ("", '""'),
        ("D:\\Köln\\a.avi", "D:\\Köln\\a.avi"),
    ],
)
def test_a_windows_shell_reads_a_name_as_one_word(argument, quoted):
    assert quoting.quote_for_windows(argument) == quoted


def test_names_that_are_one_file_on_macos_are_separated(tmp_path):
    sources = [tmp_path / name for name in ("Scan.jpg", "scan.tif", "other.jpg")]
    for source in sources:
        source.touch()
    pairs = separate_targets([(source, tmp_path / f"{source.stem}_x4.png") for source in sources])
    assert [target.name for _, target in pairs] == ["Scan.jpg_x4.png", "scan.tif_x4.png", "other_x4.png"]
    assert [has_namesake(source, lambda path: f"{path.stem}_x4.png") for source in sources] == [True, True, False]
