"""What others cannot read of a source, they cannot read of its result, unless the user has named a place."""

import os
import stat
import struct
from pathlib import Path

import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from cli.web_ui.request import Request
from cli.web_ui.work import carry_out
from osediff_video import restore, upscale, upscale_image
from tests.support.media_files import sample_image, write_video

pytestmark = [pytest.mark.integration, pytest.mark.skipif(os.name != "posix", reason="needs POSIX permissions")]

PLAIN = ["--model", "none", "--scale", "1"]


@pytest.fixture(autouse=True)
def family(tmp_path, monkeypatch):
    usual = os.umask(0o022)
    monkeypatch.chdir(tmp_path)
    Path("Family/Secret").mkdir(parents=True)
    for folder in ("Family", "Family/Secret"):
        write_video(Path(folder, "a.mp4"), [512 * n for n in range(3)])
        Path(folder, "a.srt").write_text("1\n00:00:00,000 --> 00:00:01,000\nHello\n")
        Image.fromarray(sample_image(len(folder))).save(f"{folder}/b.png")
    yield
    os.umask(usual)


def run(*words):
    result = CliRunner().invoke(cli, words)
    assert result.exit_code == 0, result.output


def mode(path):
    return stat.S_IMODE(Path(path).stat().st_mode)


@pytest.mark.parametrize("source_mode", [0o600, 0o400, 0o700, 0o640])
def test_every_file_that_is_made_beside_a_private_source_is_private(source_mode):
    for name in ("a.mp4", "b.png"):
        Path("Family", name).chmod(source_mode)
    before = set(Path("Family").iterdir())
    run("upscale", "Family/a.mp4", *PLAIN)
    run("upscale", "Family/a.mp4", *PLAIN, "--format", "gif")
    run("image", "Family/b.png", *PLAIN)
    run("preview", "Family/a.mp4", *PLAIN, "--at", "0")
    run("still", "Family/a.mp4", "--at", "0")
    run("compare", "Family/a.mp4", "Family/a_x1.mp4")
    run("compare", "Family/b.png", "Family/b_x1.png")
    upscale("Family/a.mp4", model="none", scale=2)
    upscale_image("Family/b.png", model="none", scale=2)
    made = set(Path("Family").iterdir()) - before
    assert len(made) == 11
    assert {mode(path) for path in made} == {0o640 if source_mode == 0o640 else 0o600}


def test_unfinished_work_and_an_assembled_result_are_private():
    Path("Family/a.mp4").chmod(0o600)
    run("plan", "Family/a.mp4", *PLAIN)
    assert mode("Family/a_x1.mp4.osediff") == 0o700
    run("upscale", "Family/a.mp4", *PLAIN, "--segments", "0")
    run("assemble", "Family/a_x1.mp4")
    assert mode("Family/a_x1.mp4") == 0o600


def test_the_folder_of_a_private_image_sequence_is_private():
    Path("frames").mkdir()
    for number in range(3):
        Image.fromarray(sample_image(0)).save(f"frames/{number}.png")
        Path(f"frames/{number}.png").chmod(0o600)
    run("upscale", "frames", *PLAIN)
    assert mode("frames_x1") == 0o700


def test_a_private_folder_gives_a_private_folder_and_an_existing_one_stays():
    Path("Family").chmod(0o700)
    run("upscale", "Family", *PLAIN)
    assert mode("Family_x1") == 0o700
    Path("Family_restored").mkdir()
    restore("Family", model="none")
    assert mode("Family_restored") == 0o755
    assert {mode(path) for path in Path("Family_restored").rglob("*[ab]*.[jmps][npr][gt4]")} == {0o600}
    restore("Family/a.mp4", model="none")
    assert mode("Family/restored") == 0o755  # as protected as the source


def test_only_the_private_parts_of_a_folder_are_private():
    Path("Family/Secret").chmod(0o700)
    Path("Family/b.png").chmod(0o600)
    restore("Family", model="none")
    modes = {name: mode(f"Family_restored/{name}") for name in ("", "Secret", "a.mp4", "a.srt", "b.png")}
    assert modes == {"": 0o755, "Secret": 0o700, "a.mp4": 0o644, "a.srt": 0o644, "b.png": 0o600}
    pictures = [mode(path) for path in Path("Family_restored/.report").glob("*-before-full.jpg")]
    assert sorted(pictures) == [0o600, 0o600, 0o600, 0o644]
    restore("Family/b.png", model="none")
    assert mode("Family/restored") == 0o700
    restore("Family/b.png", "Family_restored", model="none", settings={"scale": 2}, overwrite=True)
    assert mode("Family_restored/b.png") == 0o600  # the report's command names the place


def test_a_named_place_gets_the_usual_permissions():
    Path("Family").chmod(0o700)
    Path("Family/a.mp4").chmod(0o600)
    run("upscale", "Family/a.mp4", *PLAIN, "-o", "Family/named.mp4")
    restore("Family", "TV", model="none")
    assert [mode(name) for name in ("Family/named.mp4", "TV", "TV/a.mp4")] == [0o644, 0o755, 0o644]


@pytest.mark.parametrize(("output", "expected"), [("Family", 0o600), ("TV", 0o644)])
def test_the_web_ui_keeps_a_result_private_near_its_source(output, expected, tmp_path):
    Path("Family/b.png").chmod(0o600)
    Path("TV").mkdir()
    folder = tmp_path / output / "Restored"
    paths = str(tmp_path / "Family/b.png"), str(folder / "b.png")
    assert carry_out(Request(*paths, model="none", is_image=True, restore_into=str(folder)), lambda _: None).ok
    assert mode(folder / "b.png") == expected


def test_the_report_keeps_the_pictures_of_renamed_results_only():
    def count_pictures():
        return len(list(Path("out/.report").glob("*-before-full.jpg")))

    restore("Family", "out", model="none")
    assert count_pictures() == 4
    for name in ("out/b.png", "Family/b.png", "Family/Secret/b.png"):
        Path(name).unlink()
    Path("out/Secret/b.png").rename("out/renamed.png")
    restore("Family", "out", model="none")
    assert count_pictures() == 3
    Path("out/renamed.png").unlink()
    restore("Family", "out", model="none")
    assert len([path for path in Path("out/.report").iterdir() if path.suffix in (".jpg", ".png")]) == 2 * 4


@pytest.mark.parametrize("folder_mode", [0o770, 0o750])
def test_a_folder_for_a_group_gives_results_for_that_group(folder_mode):
    group = 4321 if os.geteuid() == 0 else max(os.getgroups(), default=os.getegid())
    os.chown("Family", -1, group)
    Path("Family").chmod(folder_mode)
    restore("Family", model="none")
    for name, expected in {"": 0o750, "a.mp4": 0o640, "a.srt": 0o640, "b.png": 0o640}.items():
        assert (mode(f"Family_restored/{name}"), Path("Family_restored", name).stat().st_gid) == (expected, group)


@pytest.mark.parametrize("is_edited", [False, True])
def test_what_replaces_a_file_is_no_more_open(is_edited):
    def make(*flags):
        run("upscale", "Family/a.mp4", "-o", "out.mp4", *PLAIN, *flags)
        run("upscale", "Family/a.mp4", "-o", "frames/%d.png", *PLAIN, *flags)
        run("image", "Family/b.png", "-o", "out.png", *PLAIN, *flags)

    make()
    modes = {"out.mp4": 0o640, "out.srt": 0o600, "out.png": 0o600, "frames": 0o700}
    for name, value in modes.items():
        Path(name).chmod(value)
        if is_edited and Path(name).is_file():
            Path(name).write_bytes(b"edited")
    Path("Family/a.srt").write_text("changed")
    make("--overwrite")
    assert {name: mode(name) for name in modes} == modes and Path("out.srt").read_text() == "changed"


@pytest.mark.parametrize("limited", ["Family/a.mp4", "Family/a_x1.mp4"], ids=["source", "replaced"])
@pytest.mark.parametrize(("group_may", "expected"), [(0, 0o600), (4, 0o640)])
def test_what_an_acl_allows_one_user_does_not_pass_to_the_group(limited, group_may, expected):
    run("upscale", "Family/a.mp4", *PLAIN)
    owner, user, group, mask, others = (1, 6, -1), (2, 4, 4321), (4, group_may, -1), (16, 4, -1), (32, 0, -1)
    acl = struct.pack("<I" + "HHi" * 5, 2, *owner, *user, *group, *mask, *others)
    try:
        os.setxattr(limited, "system.posix_acl_access", acl)
    except AttributeError, OSError:
        pytest.skip("the file system has no POSIX ACLs")
    run("upscale", "Family/a.mp4", *PLAIN, "--overwrite", "--crf", "30")
    assert mode("Family/a_x1.mp4") == expected


def test_the_copy_of_a_private_companion_is_private():
    Path("Family/a.srt").chmod(0o600)
    run("upscale", "Family/a.mp4", "-o", "out.mp4", *PLAIN)
    assert (mode("out.mp4"), mode("out.srt")) == (0o644, 0o600)


@pytest.mark.parametrize("has_result", [True, False])
def test_the_report_shows_no_name_in_a_private_folder(has_result):
    restore("Family", model="none")
    Path("Family/Closed").mkdir(0o700)
    Path("Family/Closed/diagnosis.png").write_bytes(Path("Family/b.png").read_bytes() + b"." if has_result else b"none")
    restore("Family", model="none")
    naming = [
        path for path in Path("Family_restored").rglob("*.*") if path.is_file() and b"diagnosis" in path.read_bytes()
    ]
    assert naming and {mode(path) for path in naming} == {0o600}
