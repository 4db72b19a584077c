"""Importing us changes no global setting of another library; our own processes make their settings when they start."""

import json
import os
import subprocess
import sys

import pytest

from osediff_video.run.processes.pool import PROGRAM

pytestmark = pytest.mark.integration

PRINT_SETTINGS = """
import os, sys
from PIL import Image
print(os.environ.get("THP_MEM_ALLOC_ENABLE"), Image.MAX_IMAGE_PIXELS, "torch" in sys.modules, file=sys.stderr)
"""


def run_python(*arguments):
    """Run Python without the variables that earlier tests have set in this process."""
    inherited = ("PATH", "PYTHONPATH", "HOME", "USERPROFILE", "SYSTEMROOT", "TMPDIR", "TEMP", "LD_LIBRARY_PATH")
    environment = {name: os.environ[name] for name in inherited if name in os.environ}
    done = subprocess.run([sys.executable, *arguments], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.slow
def test_importing_any_module_changes_no_setting():
    found = json.loads(run_python("-m", "tests.support.import_effects").stdout)
    assert found["changes"] == {}
    assert "osediff_video.api.image" in found["modules"]
    assert "onnxruntime" not in found["modules"]  # only `import_runtime` turns its telemetry off


@pytest.mark.slow
def test_a_command_asks_for_huge_pages_and_lifts_pillows_limit():
    code = f"import atexit; atexit.register(exec, {PRINT_SETTINGS!r}, {{}}); from cli.__main__ import run; run()"
    assert run_python("-c", code, "presets", "list").stderr.split() == ["1", "None", "False"]


@pytest.mark.slow
def test_a_worker_process_does_so_before_its_first_message():
    stop = f"{PRINT_SETTINGS}\nos._exit(0)"
    code = (
        f"import osediff_video.run.processes.worker as w; w.read_messages = lambda *_: exec({stop!r}, {{}})\n{PROGRAM}"
    )
    assert run_python("-c", code, *sys.path).stderr.split() == ["1", "None", "False"]
