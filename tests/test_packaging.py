"""What is built and installed holds everything that runs, and nothing else."""

import importlib.util
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import venv
import zipfile
from functools import partial
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent
PACKAGES = ("image_core", "osediff_video", "train", "cli")
OUTSIDE = (".*", "build", "dist", "runs", "*.egg-info", "__pycache__", "tests", "benchmarks", "docs")


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    """Build an sdist and, out of it, a wheel; without network, by the build tools of this environment."""
    if not importlib.util.find_spec("build") or not importlib.util.find_spec("setuptools"):
        pytest.skip("needs build and setuptools: pip install '.[test]'")
    folder = tmp_path_factory.mktemp("packaging")
    shutil.copytree(ROOT, folder / "source", ignore=shutil.ignore_patterns(*OUTSIDE))
    command = [sys.executable, "-m", "build", "--no-isolation", "--outdir", str(folder), str(folder / "source")]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
    assert len(list(folder.glob("*.tar.gz"))) == 1
    return next(folder.glob("*.whl"))


def sources():
    """Return what a wheel must hold: every file of the packages."""
    files = (path.relative_to(ROOT) for package in PACKAGES for path in (ROOT / package).rglob("*") if path.is_file())
    return {path.as_posix() for path in files if not any(part.startswith((".", "__pycache__")) for part in path.parts)}


@pytest.mark.slow
def test_the_wheel_holds_all_that_runs_and_nothing_else(wheel):
    names = {name for name in zipfile.ZipFile(wheel).namelist() if ".dist-info/" not in name}
    assert names == sources()


@pytest.mark.slow
def test_the_wheel_runs_where_the_sources_are_not(wheel, tmp_path):
    pip = [sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--no-index", "--target", str(tmp_path / "site")]
    subprocess.run([*pip, str(wheel)], check=True, capture_output=True)
    target = tmp_path / "clip_x4.mp4"
    command = [sys.executable, "-m", "cli", "upscale", str(ROOT / "samples" / "clip.mp4"), "-o", str(target)]
    words = [*command, "--end", "0.2", "--model", "lite"]
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "site")}
    done = subprocess.run(words, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert done.returncode == 0 and target.stat().st_size > 1000, done.stdout + done.stderr


@pytest.mark.slow
def test_after_the_installation_of_the_methods_page_an_edited_loss_changes_the_demo(tmp_path):
    page = (ROOT / "docs" / "method.md").read_text(encoding="utf-8")
    install, demo = (shlex.split(line, comments=True) for line in page.split("```")[1].splitlines()[1:])
    source = tmp_path / "source"
    shutil.copytree(ROOT, source, ignore=shutil.ignore_patterns(*OUTSIDE))
    venv.create(tmp_path / "venv", symlinks=True)
    [site] = tmp_path.glob("venv/lib/*/site-packages")
    (site / "libraries.pth").write_text(sysconfig.get_path("purelib"))  # torch and pip are not installed again
    programs = tmp_path / "venv" / "bin"
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    run = partial(subprocess.run, cwd=source, env=environment, check=True)
    run([programs / "python", "-m", *install, "-q", "--no-deps", "--no-index", "--no-build-isolation"])

    def train():
        run([programs / demo[0], *demo[1:], "--set=loop.steps=2", "--set=loop.warmup_steps=0", "--set=data.holdout=1"])
        return (source / "runs" / "demo" / "model" / "lora.unet.safetensors").read_bytes()

    before = train()
    with (source / "train" / "losses" / "vsd.py").open("a") as file:
        file.write("\nusual = distillation_gradient\ndistillation_gradient = lambda *a, **k: -usual(*a, **k)\n")
    shutil.rmtree(source / "runs" / "demo" / "with-vsd")
    assert train() != before
