"""Follow the process that downloads, installs and checks a model, and say what it is doing."""

import json
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Iterable
from typing import Any

from humanize import naturalsize

from cli.units import clock
from cli.web_ui.model_process import State

COMMAND = [sys.executable, "-P", "-m", "cli.web_ui.model_process"]
STALLED_S = 3
ADVICE_FOR_COMMANDS = re.compile(r", or choose another --output|(?:, or|;) (?:download|get) .*")
"""The ends of errors that name a flag, or say how to fetch the files by hand and repeat the command."""


class Download:
    """Run the work for one model. It goes on when its tab is closed, and ends with the server.

    error: once it has ended, why it failed, in one line; empty if it did not.
    """

    def __init__(self, name: str) -> None:
        self.error = ""
        self._state = State()
        self._changed_at = time.monotonic()
        self._is_stopped = False
        process = subprocess.Popen(
            [*COMMAND, name],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},  # the same packages as this process
            start_new_session=True,  # Ctrl-C reaches it only once, through the closed pipe
        )
        self._reader = threading.Thread(target=self._follow, args=(process,), daemon=True)
        self._reader.start()

    @property
    def is_running(self) -> bool:
        return self._reader.is_alive()

    @property
    def share(self) -> float:
        state = self._state
        return state.done_bytes / state.total_bytes if state.total_bytes else 0.0

    def stop(self) -> None:
        self._is_stopped = True

    def wait(self) -> None:
        self._reader.join()

    def describe(self) -> dict[str, Any]:
        """Return a line that changes at least every second, and the share for a bar; None where that is unknown."""
        if self._is_stopped:
            return {"text": "Stopping", "share": None}
        state = self._state
        waited_s = time.monotonic() - self._changed_at
        if state.stage != "downloading":
            return {"text": f"{name_stage(state)} ({clock(waited_s)})", "share": None}
        text = f"Downloading: {naturalsize(state.done_bytes)} of {naturalsize(state.total_bytes)}"
        if waited_s > STALLED_S:
            text += f"; checking a file, or waiting for the server ({clock(waited_s)})"
        return {"text": text, "share": self.share}

    def _follow(self, process: subprocess.Popen[bytes]) -> None:
        with process:  # which closes the pipe, and waits for the process
            self._read_states(process.stdout or ())
        if not self._is_stopped:
            self.error = explain_end(self._state, process.returncode)

    def _read_states(self, lines: Iterable[bytes]) -> None:
        for line in lines:
            if self._is_stopped:
                return
            state = State(**json.loads(line))
            if state != self._state:
                self._changed_at = time.monotonic()
                self._state = state


def name_stage(state: State) -> str:
    if state.stage == "checking":
        return f"Checking: {state.step}"
    return {"preparing": "Preparing", "installing": "Installing", "ended": "Finishing"}[state.stage]


def explain_end(state: State, exit_code: int) -> str:
    """Return why a process failed, in one line; empty if it did not."""
    if state.stage == "ended":
        return " ".join(ADVICE_FOR_COMMANDS.sub("", state.error).split())
    return (
        f"ended unexpectedly while {state.stage} (exit code {exit_code}); memory may have run out, "
        "or see the terminal that runs osediff-video gui"
    )
