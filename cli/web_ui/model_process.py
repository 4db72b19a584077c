"""Download, install and check one model in a process of its own: `python -m cli.web_ui.model_process NAME`.

So the work can be stopped at any moment, and the server neither keeps a large model's memory nor ends with it.
The state goes to stdout several times a second, as a line of JSON. The process ends when nobody reads that.
"""

import _thread
import json
import os
import signal
import sys
import threading
import time
from contextlib import suppress
from dataclasses import asdict, dataclass
from typing import Literal

import osediff_video

REPORT_S = 0.2
CLEANUP_S = 30
"""How long a stopped installation may take to remove its half-written folder."""


@dataclass
class State:
    """Hold how far the work is. step: of the check, in words. error: why the work has ended early."""

    stage: Literal["preparing", "downloading", "installing", "checking", "ended"] = "preparing"
    done_bytes: int = 0
    total_bytes: int = 0
    step: str = ""
    error: str = ""

    def note_bytes(self, done: int, total: int) -> None:
        self.done_bytes = done
        self.total_bytes = total
        self.stage = "downloading" if done < total else "installing"

    def note_step(self, step: str) -> None:
        self.step = step
        self.stage = "checking"


def work(name: str, state: State) -> None:
    try:
        osediff_video.pull_model(name, state.note_bytes)
        osediff_video.verify_model(name, state.note_step)
    except (osediff_video.OseDiffError, OSError) as error:
        state.error = str(error)
    state.stage = "ended"


def send_states(state: State, pipe: int) -> None:
    """Send the state until the work has ended, or stop the work when the pipe is closed."""
    try:
        while state.stage != "ended":
            send_state(state, pipe)
            time.sleep(REPORT_S)
        send_state(state, pipe)
    except OSError:
        if state.stage == "installing":
            _thread.interrupt_main()
            time.sleep(CLEANUP_S)
        os._exit(0)  # a download resumes from any point, and a check writes nothing before its end


def send_state(state: State, pipe: int) -> None:
    os.write(pipe, f"{json.dumps(asdict(state))}\n".encode())


def main(name: str) -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a server in the background ignores it
    pipe = os.dup(1)
    with open(os.devnull, "wb") as nowhere:  # noqa: PTH123 - no path on Windows
        os.dup2(nowhere.fileno(), 1)  # what a library prints must not reach the pipe
    state = State()
    sender = threading.Thread(target=send_states, args=(state, pipe), daemon=True)
    with suppress(KeyboardInterrupt):
        sender.start()
        work(name, state)
        sender.join()


if __name__ == "__main__":
    main(sys.argv[1])
