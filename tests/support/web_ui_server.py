"""Run the page as a program that notes every address outside this machine that it asks: FOLDER OUTSIDE SECONDS PORT.

SECONDS: by which each frame in the queue takes longer, so that there is time to pause it.
TEST_VIDEO_FIELDS in the environment: a line of code that is added to `VideoOptions`.
TEST_WITHOUT_TORCH: run as the small installation.
"""

import functools
import os
import sys
import time
from importlib.machinery import PathFinder, SourceFileLoader
from pathlib import Path


def with_more_fields(loader, name, get_code=SourceFileLoader.get_code):
    if name != "osediff_video.options.video" or "TEST_VIDEO_FIELDS" not in os.environ:
        return get_code(loader, name)
    source = loader.get_source(name).replace("    # fmt: on\n", f"    {os.environ['TEST_VIDEO_FIELDS']}\n", 1)
    return compile(source, loader.path, "exec")


def without_torch(name, path=None, target=None, find_spec=PathFinder.find_spec):
    return None if name == "torch" else find_spec(name, path, target)


SourceFileLoader.get_code = with_more_fields
if "TEST_WITHOUT_TORCH" in os.environ:
    PathFinder.find_spec = without_torch

import cli.web_ui.model_downloads  # noqa: E402
import cli.web_ui.serve  # noqa: E402
import cli.web_ui.uploads  # noqa: E402
from cli.web_ui.work import carry_out  # noqa: E402
from image_core.networks.community import catalogue  # noqa: E402
from tests.support.model_process import replace_published  # noqa: E402

folder, outside, slower_s = Path(sys.argv[1]), Path(sys.argv[2]), float(sys.argv[3])


def note(event, arguments):
    if event in ("socket.connect", "socket.getaddrinfo"):
        place = arguments[1] if event == "socket.connect" else arguments[0]
        host = place[0] if isinstance(place, tuple) else place
        if host not in ("127.0.0.1", "localhost", "::1", None):
            with outside.open("a") as file:
                file.write(f"{event} {place}\n")


def slowly(request, progress):
    def slower(state):
        time.sleep(slower_s)
        progress(state)

    return carry_out(request, slower)


sys.addaudithook(note)
catalogue.FILE = Path(os.environ.get("TEST_CATALOGUE", catalogue.FILE))
replace_published()
cli.web_ui.uploads.LARGEST_BYTES = 1_000_000
cli.web_ui.model_downloads.COMMAND = [sys.executable, "-m", "tests.support.model_process", str(outside)]
cli.web_ui.serve.carry_out = slowly
cli.web_ui.serve.serve((folder,), port=int(sys.argv[4]), ready=functools.partial(print, flush=True))
