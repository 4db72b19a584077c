"""What differs between systems, as far as any system can test it. Needs no torch."""

import sys
import threading
from pathlib import Path

import pytest

from cli.jobs.wildcards import matching, windows_arguments
from image_core.device.installation import damage, import_problem
from osediff_video.job import awake
from osediff_video.workflow.batch.on_done import command_words, windows_words

NAMES = ["clip 1.mp4", "clip 2.mp4", "clip [1].mp4", "a [1080p].mkv", "b0.mkv", "._b0.mkv", "s [1]/e1.ts", "s 1/e2.ts"]


@pytest.fixture
def _files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for path in map(Path, NAMES):
        path.parent.mkdir(exist_ok=True)
        path.touch()


@pytest.mark.usefixtures("_files")
@pytest.mark.parametrize(
    ("pattern", "names"),
    [
        ("*[1080p].mkv", ["a [1080p].mkv"]),
        ("*.mkv", ["a [1080p].mkv", "b0.mkv"]),
        ("clip [12].mp4", ["clip 1.mp4", "clip 2.mp4"]),
        ("clip [2].mp4", []),
        ("s [1]/*.ts", ["s [1]/e1.ts"]),
        ("s [1]/e[12].ts", ["s [1]/e1.ts"]),
        ("s [1]/e2.*", []),
        ("**/*.ts", ["s 1/e2.ts", "s [1]/e1.ts"]),
    ],
)
def test_brackets_are_characters_before_they_are_sets(pattern, names):
    assert matching(pattern) == [Path(name) for name in names]
    assert matching(str(Path.cwd() / pattern)) == [Path.cwd() / name for name in names]


@pytest.mark.usefixtures("_files")
def test_windows_expands_wildcards_and_leading_variables_but_no_name(monkeypatch):
    monkeypatch.setenv("FILMS", "films")
    names = ["clip [1].mp4", "clip [2].mp4", "%FILMS%.mp4", "$FILMS.mp4", "100%%.mp4", "~a.mp4", "%06d.png", "why?", ""]
    assert list(windows_arguments(names)) == names
    expanded = windows_arguments(["clip ?.mp4", "$FILMS/a.mp4", "~/a.mp4", 'my folder"'])
    assert list(expanded) == ["clip 1.mp4", "clip 2.mp4", "films/a.mp4", f"{Path.home()}/a.mp4", "my folder\\"]


@pytest.mark.parametrize(
    ("command", "words"),
    [
        (r'"C:\Program Files\a.exe" --to="D:\my films" ""', [r"C:\Program Files\a.exe", r"--to=D:\my films", ""]),
        ('python "my hook.py"', ["python", "my hook.py"]),
        ("python 'my hook.py'", ["python", "my hook.py"]),
        (r"C:\Users\O'Brien\a.exe \\nas\it's", [r"C:\Users\O'Brien\a.exe", r"\\nas\it's"]),
    ],
)
def test_a_windows_command_loses_its_quotes_and_keeps_its_backslashes(command, words):
    assert windows_words(command) == words
    with pytest.raises(ValueError, match="closing"):
        windows_words(f'{command} "open')


def test_a_program_with_spaces_needs_no_second_pair_of_quotes(tmp_path):
    (program := tmp_path / "my hook.bat").touch(0o755)
    assert command_words(str(program)) == [str(program)]


@pytest.mark.integration
@pytest.mark.parametrize(
    "failure",
    ["ImportError('DLL load failed while importing _rust', name='_rust')", "OSError('Error loading c10.dll')"],
)
def test_a_library_whose_dll_does_not_load_is_named(tmp_path, monkeypatch, failure):
    (tmp_path / "broken.py").write_text(f"raise {failure}")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    monkeypatch.setattr("importlib.metadata.packages_distributions", lambda: {"broken": ["numpy"]})
    with pytest.raises((ImportError, OSError)) as raised:
        import broken  # noqa: F401
    for said in (damage(raised.value), import_problem("broken")):
        assert all(words in said for words in ("Visual C++", "--force-reinstall", "numpy==")), said
    assert damage(ValueError("not of an import")) is None


@pytest.mark.integration
@pytest.mark.parametrize("desktop", [True, False])
def test_a_desktop_that_wakepy_refuses_gets_a_note(monkeypatch, desktop):
    notes = []
    asked = threading.Event()
    monkeypatch.setitem(sys.modules, "wakepy", None)
    monkeypatch.setattr(awake, "AFTER_S", 0)
    monkeypatch.setattr(awake, "has_desktop", lambda: asked.set() or desktop)
    with awake.staying_awake(notes.append):
        assert asked.wait(60)
    assert len(notes) == desktop
