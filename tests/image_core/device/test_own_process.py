"""Settings of the whole process: its memory, its garbage, the turns of its threads."""

import importlib.util
import platform
import subprocess
import sys

import pytest

pytestmark = pytest.mark.integration

CODE = """
import resource
from image_core.device.own_process import keep_memory
def pages():
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    for _ in range(20):
        bytearray(4 << 20)
    return resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before
keep_memory()
pages()
print(pages())
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="the C library is another")
def test_memory_is_kept_for_the_next_frame():
    found = subprocess.run([sys.executable, "-c", CODE], capture_output=True, text=True, check=True).stdout
    assert int(found) < 1000  # of 20,480, or of 40 large ones


def test_garbage_is_left_for_a_while_only():
    code = """
import gc, weakref
from image_core.device.own_process import uncollected

class Ring:
    def __init__(self):
        self.itself = self

with uncollected():
    rings = [weakref.ref(Ring()) for _ in range(10_000)]
    assert all(ring() for ring in rings)
gc.collect()
assert gc.isenabled() and not any(ring() for ring in rings)
"""
    subprocess.run([sys.executable, "-c", code], check=True)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="policies are Linux's")
@pytest.mark.parametrize(("before", "after"), [("OTHER", "BATCH"), ("IDLE", "IDLE")])
def test_threads_take_long_turns_unless_the_user_chose_otherwise(before, after):
    code = f"""
import os
from concurrent.futures import ThreadPoolExecutor
from image_core.device.own_process import take_long_turns
os.sched_setscheduler(0, os.SCHED_{before}, os.sched_param(0))
take_long_turns()
assert ThreadPoolExecutor().submit(os.sched_getscheduler, 0).result() == os.SCHED_{after}
"""
    subprocess.run([sys.executable, "-c", code], check=True)


@pytest.mark.slow
def test_a_command_that_loaded_triton_ends_without_leak_warnings():
    if importlib.util.find_spec("triton") is None:
        pytest.skip("Triton is not installed")
    code = "import triton; from cli.__main__ import run; run()"
    done = subprocess.run([sys.executable, "-c", code, "--help"], capture_output=True, text=True, check=True)
    assert done.stderr == ""
