"""No command or function loses an edited result, also where the records of finished work are missing."""

import shutil
from pathlib import Path

import pytest
from PIL import Image

import osediff_video
from osediff_video.job.result_store import read_attribute
from tests.support.media_files import sample_image
from tests.support.recorded_calls import invoke

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("state")]

QUICK = ("--model", "none", "--scale", "2", "--overwrite")
GIVEN = {"model": "none", "scale": 2, "overwrite": True}
UNNAMED = {
    "in_x2.mkv": {
        "upscale": lambda: invoke("upscale", "in.mkv", *QUICK, code=0),
        "upscale()": lambda: osediff_video.upscale("in.mkv", **GIVEN),
    },
    "in_x2.png": {
        "image": lambda: invoke("image", "in.png", *QUICK, code=0),
        "upscale_image()": lambda: osediff_video.upscale_image("in.png", **GIVEN),
    },
    "restored/in.png": {"restore": lambda: invoke("restore", "in.png", "--restart", *QUICK, code=0)},
    "restored/in.mp4": {"restore a video": lambda: invoke("restore", "in.mkv", "--restart", *QUICK, code=0)},
    "in_preview.mp4": {"preview": lambda: invoke("preview", "in.mkv", "--at", "0", *QUICK, code=0)},
    "in_0s.png": {"still": lambda: invoke("still", "in.mkv", "--at", "0", "--overwrite", code=0)},
    "in_vs_two.png": {"compare": lambda: invoke("compare", "in.png", "two.png", "--overwrite", code=0)},
}
NAMED = {
    "out.mkv": {
        "upscale": lambda: invoke("upscale", "in.mkv", "-o", "out.mkv", *QUICK, code=0),
        "upscale()": lambda: osediff_video.upscale("in.mkv", "out.mkv", **GIVEN),
        "assemble": lambda: assemble("out.mkv"),
    },
    "out.png": {
        "image": lambda: invoke("image", "in.png", "-o", "out.png", *QUICK, code=0),
        "upscale_image()": lambda: osediff_video.upscale_image("in.png", "out.png", **GIVEN),
        "still()": lambda: osediff_video.still("in.mkv", "out.png", overwrite=True),
    },
}


def assemble(target):
    invoke("plan", "in.mkv", "-o", target, *QUICK, code=0)
    invoke("upscale", "in.mkv", "-o", target, "--segments", "0", *QUICK, code=0)
    invoke("assemble", target, "--overwrite", code=0)


def each(ways):
    cases = [pytest.param(Path(name), make, id=way) for name in ways for way, make in ways[name].items()]
    return pytest.mark.parametrize(("target", "make"), cases)


@pytest.fixture
def state(here, monkeypatch):
    monkeypatch.setattr("platformdirs.user_state_path", lambda *_, **__: here / ".state")
    return here / ".state"


def edit(path):
    """Save other content under the name as editors do, in a new file."""
    content = path.read_bytes() + b"edited"
    path.unlink()
    path.write_bytes(content)
    return content


def list_kept(target):
    return [path.read_bytes() for path in target.parent.glob("*(edited)*")]


@pytest.mark.ci_cases("image0", "upscale_image()0", "compare", "image1", "upscale_image()1")
@each(UNNAMED | NAMED)
def test_an_unchanged_result_is_replaced_and_an_edited_one_moves_aside(target, make):
    make()
    make()
    assert list_kept(target) == []
    edited = edit(target)
    make()
    assert list_kept(target) == [edited] and not target.read_bytes().endswith(b"edited")


@pytest.mark.ci_cases("upscale_image()", "preview", "compare")
@each(UNNAMED)
def test_without_records_an_unknown_file_moves_aside(target, make, state):
    make()
    edited = edit(target)
    shutil.rmtree(state)
    shutil.rmtree("restored/.report", ignore_errors=True)
    make()
    assert list_kept(target) == [edited] and not target.read_bytes().endswith(b"edited")


@each(NAMED)
def test_an_unknown_file_moves_aside_even_if_it_was_named_as_the_output(target, make):
    target.write_bytes(b"something")
    make()
    assert list_kept(target) == [b"something"] and target.read_bytes() != b"something"


@each(NAMED)
def test_an_empty_file_is_replaced(target, make):
    target.touch()
    make()
    assert list_kept(target) == [] and target.stat().st_size


@pytest.mark.parametrize("words", ["upscale in.mkv -o out.mkv", "image in.png -o out.png"])
def test_the_provenance_tag_is_no_proof_that_a_file_is_unedited(words, state):
    def make(target):
        invoke(*words.split()[:-1], target, "--model", "fast", "--scale", "2", "--overwrite", code=0)

    target = Path(words.split()[-1])
    make(target)
    Path("copy").mkdir()
    copy = Path(shutil.copyfile(target, "copy" / target))
    edited = edit(copy)
    make(copy)
    assert list_kept(copy) == [edited]

    shutil.rmtree(state)
    target.unlink()
    target.write_bytes(edited)
    make(target)
    assert list_kept(target) == [edited]


@pytest.mark.ci_cases("image", "upscale_image()")
@each(NAMED)
def test_an_edit_in_place_is_recognised_without_the_state_folder(target, make, state):
    make()
    if not read_attribute(target):
        pytest.skip("no extended attributes here")
    with target.open("ab") as file:
        file.write(b"edited")
    edited = target.read_bytes()
    shutil.rmtree(state)
    make()
    assert list_kept(target) == [edited]


@pytest.mark.slow
def test_in_a_renamed_folder_only_the_edited_result_moves_aside():
    Image.fromarray(sample_image(1)).save("two.png")
    invoke("image", "in.png", "two.png", "-o", "out", *QUICK, code=0)
    Path("out").rename("renamed")
    edited = edit(Path("renamed/in_x2.png"))
    assert "already exists" in invoke("image", "in.png", "two.png", "-o", "renamed", *QUICK[:-1], code=1)
    assert "in_x2 (edited).png" in invoke("image", "in.png", "two.png", "-o", "renamed", "--dry-run", *QUICK, code=0)
    assert "in_x2 (edited).png" in invoke("image", "in.png", "two.png", "-o", "renamed", *QUICK, code=0)
    assert list_kept(Path("renamed/in_x2.png")) == [edited]


@pytest.mark.ci_cases("image in.png --uncertainty map.png-map.png")
@pytest.mark.parametrize(
    ("words", "name"),
    [
        ("image in.png --uncertainty map.png", "map.png"),
        ("upscale in.mkv --uncertainty maps", "maps/frame_00000002_overlay.png"),
    ],
)
def test_an_edited_map_of_uncertainty_moves_aside(words, name, state, tiny_bundle):
    def make():
        shutil.rmtree(state, ignore_errors=True)
        return invoke(
            *words.split(), "--model", tiny_bundle.path, "--scale", "1", "--draws", "2", "--overwrite", code=0
        )

    make()
    make()
    assert list_kept(Path(name)) == []
    edited = edit(Path(name))
    assert "(edited).png" in make()
    assert list_kept(Path(name)) == [edited] and not Path(name).read_bytes().endswith(b"edited")


@pytest.mark.slow
def test_an_edited_folder_of_frames_moves_aside_whole():
    osediff_video.upscale("in.mkv", "frames/%02d.png", **GIVEN)
    edited = edit(Path("frames/02.png"))
    result = osediff_video.upscale("in.mkv", "frames/%02d.png", **GIVEN)
    assert Path("frames (edited)/02.png").read_bytes() == edited != Path("frames/02.png").read_bytes()
    assert "the edited result is kept as frames (edited)" in result.notes
