"""An installation that lacks something says in one line what, and how to mend it."""

import importlib
import os
import re
import runpy
import shlex
import shutil
import subprocess
import sys
import tomllib
import venv
import zipfile
from pathlib import Path

import pytest

from image_core.device.installation import WITH_TORCH, complaint, import_complaint, pip_install
from image_core.kernel.choice import find_kernel

pytestmark = pytest.mark.integration

CLIP = Path(__file__).parent.parent / "samples" / "clip.mp4"


def install(folder, name, version, code):
    """Put a library before the installed one; version: None is one whose installation was broken off."""
    (folder / name).mkdir()
    (folder / name / "__init__.py").write_text(code)
    (folder / f"{name}-{version or 1}.dist-info").mkdir()
    if version:
        text = f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"
        (folder / f"{name}-{version}.dist-info" / "METADATA").write_text(text)


@pytest.mark.ci_cases("av-17.0.0--av 17.0.0 is installed")
@pytest.mark.parametrize(
    ("name", "version", "code", "found"),
    [
        ("av", "17.0.0", "", "av 17.0.0 is installed"),
        ("av", None, "", "av is not installed"),
        ("click", "99.0", "raise ImportError('cannot import name')", "click 99.0 is installed"),
    ],
)
def test_a_library_of_another_version_or_half_installed_is_named(tmp_path, name, version, code, found):
    install(tmp_path, name, version, code)
    for words in (["doctor"], ["probe", CLIP]):
        done = subprocess.run(
            [sys.executable, "-m", "cli", *words],
            env=os.environ | {"PYTHONPATH": str(tmp_path)},
            capture_output=True,
            text=True,
        )
        assert done.returncode == 1 and "Traceback" not in done.stderr, done.stderr
        line = done.stderr.splitlines()[-1]
        command = rf'(\S+ -m pip install|uv pip install --python \S+) "{name}\S+"'
        assert re.search(rf"{found} \(versions that work: [^)]*[<>]=?\d[^)]*\): {command}$", line), line


def write_wheel(folder, version):
    """Write a wheel of the library `brittle`, whose dependency cannot be installed."""
    info = f"brittle-{version}.dist-info"
    files = {
        "brittle/__init__.py": f"VERSION = {version!r}",
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: brittle\nVersion: {version}\nRequires-Dist: absent\n",
        f"{info}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    }
    files[f"{info}/RECORD"] = "".join(f"{name},,\n" for name in (*files, f"{info}/RECORD"))
    path = folder / f"brittle-{version}-py3-none-any.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        for name, text in files.items():
            wheel.writestr(name, text)
    return path


@pytest.mark.slow
def test_a_damaged_library_is_installed_anew(tmp_path, monkeypatch):
    """The advice is followed in an empty environment: it repairs that version, and touches nothing else."""
    pip = pytest.importorskip("pip")
    venv.create(tmp_path / "venv", symlinks=True)
    [site] = tmp_path.glob("venv/lib/*/site-packages")
    (site / "pip").symlink_to(Path(pip.__file__).parent)
    write_wheel(tmp_path, "2.0")
    shutil.unpack_archive(write_wheel(tmp_path, "1.0"), site, "zip")
    (site / "brittle" / "__init__.py").write_text("raise ImportError('no such symbol')")
    monkeypatch.syspath_prepend(site)
    monkeypatch.setattr(sys, "executable", str(tmp_path / "venv" / "bin" / "python"))
    with pytest.raises(ImportError) as failure:
        importlib.import_module("brittle")

    cause, _, command = import_complaint(failure.value, "").rpartition(": ")
    assert "no such symbol" in cause and "brittle" in cause
    offline = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(tmp_path), "PIP_CONFIG_FILE": os.devnull}
    subprocess.run(command, shell=True, env=offline, check=True)
    assert runpy.run_path(site / "brittle" / "__init__.py")["VERSION"] == "1.0"


def test_this_installation_has_what_its_metadata_asks_for():
    assert complaint("test") is None


def test_the_small_installation_lists_all_but_torch_and_what_serves_it():
    project = tomllib.loads((CLIP.parents[1] / "pyproject.toml").read_text())["project"]
    wanted = [*project["dependencies"], *project["optional-dependencies"]["gui"]]
    listed = (CLIP.parents[1] / "requirements-small.txt").read_text().splitlines()[1:]
    assert listed == sorted(line for line in wanted if re.match(r"[\w-]+", line)[0] not in WITH_TORCH)


def test_a_python_with_spaces_in_its_path_is_quoted(monkeypatch):
    monkeypatch.setattr(sys, "executable", "/My Programs/python")
    assert "/My Programs/python" in shlex.split(pip_install("av"))


@pytest.mark.slow
def test_nothing_installs_this_project_by_its_name():
    """It is on no package index: the name would find nothing, or somebody else's package."""
    root, this = Path(__file__).parents[1], Path(__file__)
    by_name = re.compile(r"osediff[-_]video\[|\b(?:install|uvx|uv add|pipx run)(?: +-\S+)* +['\"]?osediff", re.I)
    kinds = {".md", ".py", ".toml", ".yaml", ".yml", ".txt", ".html", ".js", ".sbatch", ""}
    made = re.compile(r"\.(?!ci$|github$).*|build|dist|site|runs|venv|.*\.egg-info")
    folders = [path for path in root.iterdir() if not made.fullmatch(path.name)]
    files = [path for folder in folders for path in (folder, *folder.rglob("*")) if path.suffix in kinds]
    texts = {path: path.read_text(errors="replace") for path in files if path.is_file() and path != this}
    assert not [str(path.relative_to(root)) for path, text in texts.items() if by_name.search(text)]


def test_windows_gets_the_kernel_of_the_process_not_of_the_processor(monkeypatch):
    monkeypatch.setattr("platform.system", lambda: "Windows")
    monkeypatch.setattr("platform.machine", lambda: "ARM64")
    for python, library in (("win-amd64", "windows-amd64"), ("win-arm64", "windows-arm64")):
        monkeypatch.setattr("sysconfig.get_platform", lambda python=python: python)
        assert find_kernel.__wrapped__().path.name.startswith(library)
