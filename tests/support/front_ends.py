"""Make the result of Family/a.mkv through each front end, in the current folder.

`python -m tests.support.front_ends NAME` does so in the folders 0, 1, ... and kills the job at one rename in each.
"""

import itertools
import os
import shutil
import signal
import sys
from pathlib import Path

from click.testing import CliRunner

from cli.main import cli
from cli.web_ui.request import Request
from cli.web_ui.work import carry_out
from osediff_video import OseDiffError, VideoOptions, upscale

SOURCE = Path("Family/a.mkv")
QUICK = ["--model", "none", "--scale", "1"]


def run_command(*words, overwrite=False, allow_damaged=False):
    flags = ["--overwrite"] * overwrite + ["--allow-damaged"] * allow_damaged
    outcome = CliRunner().invoke(cli, [*words, *QUICK, *flags], catch_exceptions=False)
    assert outcome.exit_code in (0, 1), outcome.output
    return outcome.exit_code == 0


def by_upscale(**flags):
    return run_command("upscale", str(SOURCE), "-o", "out/a.mp4", **flags)


def by_workers(**flags):
    return run_command("upscale", str(SOURCE), "-o", "out/a.mp4", "--workers", "1", **flags)


def by_restore(**flags):
    return run_command("restore", "Family", "-o", "out", **flags)


def by_watch(**flags):
    return run_command("watch", "Family", "-o", "out", "--once", "--settle", "0.1", **flags)


def by_python(overwrite=False, allow_damaged=False):
    video = VideoOptions(allow_damaged=allow_damaged)
    try:
        result = upscale(SOURCE, "out/a.mp4", model="none", scale=1, overwrite=overwrite, video=video)
    except OseDiffError:
        return False
    is_verified = result.verification is None or result.verification.ok
    return is_verified and (result.complete or allow_damaged)


def by_web_ui(overwrite=False, allow_damaged=False):
    options = {"allow_damaged": True} if allow_damaged else {}
    request = Request(
        str(SOURCE.absolute()),
        str(Path("out/a.mp4").absolute()),
        model="none",
        size="x1",
        options=options,
        restore_into=str(Path("out").absolute()),
        chosen=["scale", *options],
        overwrite=overwrite,
    )
    return carry_out(request, lambda _: None).ok


FRONT_ENDS = {
    "upscale": (by_upscale, Path("out/a.mp4")),
    "restore": (by_restore, Path("out/a.mp4")),
    "watch": (by_watch, Path("out/a_x1.mkv")),
    "python": (by_python, Path("out/a.mp4")),
    "web UI": (by_web_ui, Path("out/a.mp4")),
    "workers": (by_workers, Path("out/a.mp4")),
}
"""By name: a function that returns whether the job has succeeded, and its target."""


def kill_at(number):
    """Kill this process before a rename or a link, or before the first removal after one. They count from 0."""
    steps = itertools.count()
    has_renamed = False

    def hook(event, _):
        nonlocal has_renamed
        is_rename = event in ("os.rename", "os.link")
        if is_rename or (has_renamed and event == "os.remove"):
            has_renamed = event == "os.link"
            if next(steps) == number:
                os.kill(os.getpid(), signal.SIGKILL)

    sys.addaudithook(hook)


def kill_at_each_rename(make):
    for number in itertools.count():
        folder = shutil.copytree("start", str(number))
        if os.fork() == 0:
            os.chdir(folder)
            kill_at(number)
            make()
            os._exit(0)
        if not os.WIFSIGNALED(os.wait()[1]):
            return


if __name__ == "__main__":
    kill_at_each_rename(FRONT_ENDS[sys.argv[1]][0])
