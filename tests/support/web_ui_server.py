"""Run the web UI as a program that notes every address outside this machine that it asks.

Each line of its input, [FOLDER, HOME, PORT] in JSON, starts a new web UI. Ctrl-C stops only that one.
A file `.slow` in FOLDER holds a frame number, from which on jobs are slow, so that there is time to stop them.
TEST_VIDEO_FIELDS in the environment: a line of code that is added to `VideoOptions`.
TEST_WITHOUT_TORCH: run as the small installation.
"""

import functools
import json
import os
import sys
import time
from contextlib import suppress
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

SLOW_FRAME_S = 0.3
say = functools.partial(print, flush=True)


def note(event, arguments):
    if event in ("socket.connect", "socket.getaddrinfo"):
        place = arguments[1] if event == "socket.connect" else arguments[0]
        host = place[0] if isinstance(place, tuple) else place
        if host not in ("127.0.0.1", "localhost", "::1", None):
            with Path(os.environ["XDG_STATE_HOME"], "outside").open("a") as file:
                file.write(f"{event} {place}\n")


def carry_out_slowly(folder, request, progress):
    def report(state):
        with suppress(FileNotFoundError):
            if state.frames >= int((folder / ".slow").read_text()):
                time.sleep(SLOW_FRAME_S)
        progress(state)

    return carry_out(request, report)


def serve(folder, home, port):
    os.environ.update(XDG_STATE_HOME=home, XDG_CACHE_HOME=home, XDG_CONFIG_HOME=home)
    cli.web_ui.model_downloads.COMMAND = [sys.executable, "-m", "tests.support.model_process", f"{home}/outside"]
    cli.web_ui.serve.carry_out = functools.partial(carry_out_slowly, Path(folder))
    cli.web_ui.serve.serve((Path(folder),), port=port, ready=say)
    say("stopped")


sys.addaudithook(note)
catalogue.FILE = Path(os.environ.get("TEST_CATALOGUE", catalogue.FILE))
replace_published()
cli.web_ui.uploads.LARGEST_BYTES = 1_000_000
for line in sys.stdin:
    serve(*json.loads(line))
