"""Start the web UI, and send the requests that its page sends."""

import json
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

import psutil

POLL_S = 0.02
CONTROLS = {"size": "x2"}


class WebUi:
    """Hold a server for the files of a folder. Its methods are the steps of a user, in their order."""

    def __init__(self, folder: Path, environment: dict[str, str]) -> None:
        self.folder = folder
        self.environment = environment
        self.file = {"source": str(folder / "clip.mp4"), "controls": CONTROLS}
        self.server: subprocess.Popen[str] | None = None
        self.address = ""

    def start(self) -> None:
        command = [sys.executable, "-m", "cli", "gui", ".", "-o", "out", "--port", "0", "--no-token"]
        self.server = subprocess.Popen(
            command, cwd=self.folder, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        assert self.server.stdout is not None
        self.address = next(found[0] for line in self.server.stdout if (found := re.search(r"http://[\w.:]+", line)))
        self.ask("setup")

    def open_file(self) -> None:
        self.ask("open", self.file)
        self.ask("plan", self.file)
        self.ask("findings", self.file)

    def show_frame(self) -> None:
        self.ask("preview/frame", self.file | {"at": 1})

    def preview(self) -> None:
        self.ask("preview", self.file | {"controls": CONTROLS | {"start": 0, "end": 1}, "client": "benchmark"})

    def restore(self) -> None:
        self.ask("restore", {"files": [self.file], "earlier": "replace"})
        while (state := self.ask("status")["jobs"][-1]["state"]) in ("waiting", "running"):
            time.sleep(POLL_S)
        assert state == "done", state

    def ask(self, route: str, body: dict[str, Any] | None = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        request = Request(f"{self.address}/api/{route}", data, {"Content-Type": "application/json"})
        with build_opener(ProxyHandler({})).open(request) as answer:
            return json.load(answer)

    def count_cpu_s(self) -> float:
        """Return the CPU time of the server so far, and of its child processes that have ended."""
        return sum(psutil.Process(self.server.pid).cpu_times()[:4]) if self.server else 0.0

    def stop(self) -> None:
        if self.server:
            self.server.terminate()
            self.server.communicate()
