"""Time the plan of a folder of episodes with subtitles, by their number and by whether their names have dots."""

import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from benchmarks.features.inputs import FFMPEG
from benchmarks.features.timing import Times, measure

FEW, MANY = 300, 3000
SUBTITLES = "1\n00:00:00,000 --> 00:00:00,100\nHello\n"


def write_episodes(episode: Path, count: int, mark: str) -> Path:
    """Return a new folder of copies. Every second one has its subtitles in Subs/. mark: follows the show's name."""
    folder = Path(tempfile.mkdtemp(dir=episode.parent))
    (folder / "Subs").mkdir()
    for number in range(count):
        stem = f"Show{mark}S01E{number:04}"
        shutil.copy(episode, folder / f"{stem}.mp4")
        (folder / ("Subs" if number % 2 else "") / f"{stem}.en.srt").write_text(SUBTITLES)
    return folder


def time_plan(command: str, folder: Path) -> Times:
    """Time a dry run. Raises CalledProcessError."""
    words = sys.executable, "-m", "cli", command, folder, "-o", folder.with_name("out"), "--dry-run", "--scale", "2"
    environment = os.environ | dict.fromkeys(("XDG_CONFIG_HOME", "XDG_STATE_HOME"), str(folder.with_name("state")))
    return measure(partial(subprocess.run, words, env=environment, check=True, capture_output=True))


def time_libraries(clip: Path, turns: int, only: str) -> Iterator[dict[str, object]]:
    """Yield a row for each command that plans a batch. only: a regular expression for the names of the rows."""
    for command in ("upscale", "restore"):
        name = f"library, {command} --dry-run"
        if not re.search(only, name):
            continue
        with tempfile.TemporaryDirectory() as scratch:
            episode = Path(scratch, "episode.mp4")
            words = "-an", "-frames:v", "1", "-s", "32x32", "-pix_fmt", "yuv420p"
            subprocess.run([*FFMPEG, "-i", clip, *words, episode], check=True)
            folders = [write_episodes(episode, *kind) for kind in ((FEW, "."), (MANY, "."), (MANY, "-"))]
            runs = [[time_plan(command, folder).cpu_s for folder in folders] for _ in range(turns)]
        few_s, many_s, plain_s = map(statistics.median, zip(*runs, strict=True))
        seconds = {f"{FEW} dotted": few_s, f"{MANY} dotted": many_s, f"{MANY} plain": plain_s}
        yield {
            "feature": name,
            "cpu_s": {label: round(cpu_s, 1) for label, cpu_s in seconds.items()},
            "many_to_few": round(many_s / few_s, 2),
            "dotted_to_plain": round(many_s / plain_s, 2),
        }
