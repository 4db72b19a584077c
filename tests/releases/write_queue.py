"""Write a queue of the web UI: run it in a checkout of a release.

    git worktree add --detach OLD v0.11.0 && cd OLD && python HERE/write_queue.py HERE/0.11.0

The queue's requests name in.mkv and their targets relative to the working folder.
"""

import sys
from pathlib import Path

sys.path.insert(0, "")
from cli.web_ui.queue import Entry, write_entry
from cli.web_ui.request import Request

ENTRIES = {
    "done": {"size": "x2"},
    "paused": {"size": "1080p", "preset": "dvd", "model": "lite-faithful", "crf": 20.0, "start": "1", "end": "2.5"},
    "running": {
        "size": "x2",
        "model": "lite-x2-fast",
        "restoration": {"strength": 0.5},
        "steadiness": 0.0,
        "codec": "h264",
    },
}


if __name__ == "__main__":
    out = Path(sys.argv[1])
    (out / "queue").mkdir(exist_ok=True)
    for number, (state, controls) in enumerate(ENTRIES.items(), 1):
        entry = Entry(number, Request("in.mkv", f"{state}.mp4", **controls), (0, 0), state, ok=state == "done")
        write_entry(out / "queue" / f"{number:06d}.json", entry)
