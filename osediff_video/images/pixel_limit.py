"""Read image files that exceed Pillow's `MAX_IMAGE_PIXELS`, without changing that limit.

The limit protects all threads of a program, and Pillow cannot lift it for one call. Our commands lift it at their
start. In another program, a file that Pillow refuses is read in a child process.
"""

import pickle
import subprocess
import sys
from collections.abc import Callable
from typing import cast

from PIL import Image

from image_core.device.own_process import configure_libraries

PROGRAM = "import sys; sys.path[:] = sys.argv[1:]; from osediff_video.images.pixel_limit import serve; serve()"


def read_without_pixel_limit[T](read: Callable[[bytes], T], data: bytes) -> T:
    """Return `read(data)`, and raise what it raises. read: a module's function that checks the free memory itself."""
    try:
        return read(data)
    except Image.DecompressionBombError:
        return read_in_child(read, data)


def read_in_child[T](read: Callable[[bytes], T], data: bytes) -> T:
    command = [sys.executable, "-c", PROGRAM, *map(str, sys.path)]
    child = subprocess.run(command, input=pickle.dumps((read, data)), capture_output=True, check=False)
    if child.returncode:
        raise OSError(f"the process that reads large images ended with code {child.returncode}")
    outcome = pickle.loads(child.stdout)
    if isinstance(outcome, Exception):
        raise outcome
    return cast(T, outcome)


def serve() -> None:
    """Make the call that is pickled on standard input, and write its result or its error to standard output."""
    configure_libraries()
    read, data = pickle.load(sys.stdin.buffer)
    try:
        outcome = read(data)
    except Exception as error:  # the parent raises it
        outcome = error
    pickle.dump(outcome, sys.stdout.buffer)
