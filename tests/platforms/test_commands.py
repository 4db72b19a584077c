"""Commands in processes of their own, as a user starts them. Needs no torch; .ci/emulated runs it under Wine too."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from osediff_video import Encoding, OutputError, upscale
from tests.support.y4m import read_planes, texture, write_y4m

pytestmark = pytest.mark.integration

ROOT = Path(__file__).parents[2]
QUICK = ("--scale", "2", "--model", "lite-x2-fast")
NAMES = ["clip [1]", "100%", "100%% a", "%PATH%", "$PATH", "%03d", "~clip", "it's", "Tom&Jerry", "été 北京"]
NAMES += [] if os.name == "nt" else ['say "a"', '"a"', "a:b?"]
windows_only = pytest.mark.skipif(os.name != "nt", reason="other systems allow this")


@pytest.fixture(autouse=True)
def _here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTHONIOENCODING", "utf-8")


def python(*words, code=0):
    """Return what Python prints. A file takes it, because Wine's own processes keep a pipe open."""
    with tempfile.TemporaryFile() as log:
        done = subprocess.run([sys.executable, *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        log.seek(0)
        printed = log.read().decode(errors="replace")
    assert done.returncode == code and "Traceback" not in printed, printed
    return printed


def run(*words, code=0):
    return python("-m", "cli", *words, code=code)


def test_doctor_finds_the_kernel_and_no_problem():
    assert "with the kernel" in run("doctor")


@pytest.mark.slow
def test_every_name_stands_for_its_own_file_and_reaches_the_hook(tmp_path):
    write_y4m(Path("clip 1.y4m"), 1)  # what the first name would match as a pattern
    for number, name in enumerate(NAMES):
        write_y4m(Path(f"{name}.y4m"), 1, size=(16, 16 + 2 * number))
    Path("my hook.py").write_text("import sys; print(sys.argv[1], file=open('hook.log', 'a', encoding='utf-8'))")
    run("upscale", *(f"{name}.y4m" for name in NAMES), *QUICK, "--on-done", f'"{sys.executable}" -S "my hook.py"')
    results = [tmp_path / f"{name}_x2.mkv" for name in NAMES]
    assert [read_planes(path).shape[2] for path in results] == [32 + 4 * number for number in range(len(NAMES))]
    assert Path("hook.log").read_text(encoding="utf-8").splitlines() == list(map(str, results))
    assert not Path("clip 1_x2.mkv").exists()


@pytest.mark.slow
def test_wildcards_and_the_home_folder_are_expanded_around_brackets(tmp_path, monkeypatch):
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    for name in ("set [1]/a [1].png", "set [1]/100%.png", "set [1]/~b.png", "set 1/other.png", "out 1/old.png"):
        Path(name).parent.mkdir(exist_ok=True)
        Image.fromarray(texture(16, 16)).save(name)
    run("image", "~/set [1]/*.png", *QUICK, "-o", "~/out [1]/")
    assert {path.name for path in Path("out [1]").iterdir()} == {"a [1]_x2.png", "100%_x2.png", "~b_x2.png"}


def test_a_killed_job_resumes_to_the_same_frames():
    source = write_y4m(Path("in [1] 100%.y4m"), 27, fps=6)
    killed = f"""
import os, osediff_video as ov
def kill(progress):
    if 0 < progress.kept < progress.frames:
        os._exit(9)
ov.upscale({str(source)!r}, "out [1] 100%.mkv", scale=2, encoding=ov.Encoding(codec="ffv1"), progress=kill)
"""
    python("-c", killed, code=9)
    assert "24 from an earlier run" in run("upscale", source, "--scale=2", "--codec=ffv1", "-o", "out [1] 100%.mkv")
    upscale(source, "whole.mkv", scale=2, encoding=Encoding(codec="ffv1"))
    assert np.array_equal(read_planes(Path("out [1] 100%.mkv")), read_planes(Path("whole.mkv")))
    assert not list(Path().glob("*.osediff"))


@windows_only
def test_an_open_output_is_refused_before_the_work_and_named_after_it():
    source, target, steps = write_y4m(Path("in.y4m"), 1), Path("out.mkv"), []
    target.write_bytes(b"old")
    with target.open("rb"), pytest.raises(OutputError, match="open in another program"):
        upscale(source, target, scale=2, overwrite=True, progress=steps.append)
    assert not steps
    with pytest.raises(OutputError, match="open in another program"):
        upscale(source, target, scale=2, overwrite=True, planned=lambda _: steps.append(target.open("rb")))
    steps[0].close()
    assert target.read_bytes() == b"old" and upscale(source, target, scale=2, overwrite=True).resumed == 1


@windows_only
@pytest.mark.parametrize("name", ['a".mkv', "12:30.mkv", "why?.mkv", "nul.mkv", 'films" --scale 2/a.mkv'])
def test_a_name_that_windows_forbids_is_refused(name):
    with pytest.raises(OutputError, match="Windows does not allow"):
        upscale(write_y4m(Path("in.y4m"), 1), name, scale=2)


@windows_only
def test_a_batch_file_gets_the_whole_name():
    Path("my tools").mkdir()
    Path("my tools/hook.bat").write_text('@copy %1 "copy.mkv"')
    run("upscale", write_y4m(Path("Tom&Jerry.y4m"), 1), *QUICK, "--on-done", r'"my tools\hook.bat"')
    assert Path("copy.mkv").read_bytes() == Path("Tom&Jerry_x2.mkv").read_bytes()
