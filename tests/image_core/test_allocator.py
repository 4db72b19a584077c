"""Memory that was given back is there again at once."""

import gc
import platform
import subprocess
import sys

import pytest

from image_core.device.allocator import seldom_collected

CODE = """
import resource
from image_core.device.allocator import keep_memory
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


def test_garbage_is_looked_for_seldom_for_a_while_only():
    def searches():
        before = gc.get_stats()[0]["collections"]
        kept = [[] for _ in range(50_000)]
        return (gc.get_stats()[0]["collections"] - before) / len(kept)

    with seldom_collected():
        seldom = searches()
    assert 3 * seldom < searches()
