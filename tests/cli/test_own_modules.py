"""A user's own train.py, cli.py or page.py is never imported."""

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SCRIPT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["scripts"]["osediff-video"]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("start", "own"),
    [
        (["-m", "osediff_video"], ["train.py", "cli.py", "page.py"]),
        (["-c", "from {} import {} as main; main()".format(*SCRIPT.split(":"))], ["train/__init__.py", "cli.py"]),
        (["-m", "cli"], ["train.py", "page.py"]),
    ],
)
def test_commands_run_beside_modules_of_the_same_names(tmp_path, start, own):
    for name in own:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("raise SystemExit('imported')")
    (stubs := tmp_path / "stubs").mkdir()  # ends the command at its first heavy import
    (stubs / "accelerate.py").write_text("import train; raise SystemExit(train.__file__)")
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([".", str(stubs), str(ROOT)])}
    command = [sys.executable, *start, "train", "lite-one-stage", "--check"]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert done.stderr.strip() == str(ROOT / "train" / "__init__.py")


def test_no_documented_command_looks_for_cli_or_train_in_the_working_folder():
    for pattern in ("README.md", "docs/*.md", "examples/**/*.yaml", "train/recipes/*.toml"):
        for path in ROOT.glob(pattern):
            assert not re.search(r"(?<!-P )-m\s+(cli|train)\b", path.read_text("utf-8")), path
