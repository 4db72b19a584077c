"""Open the web UI in the user's browser, and say so if that fails."""

import os
import subprocess
import sys
import threading
from pathlib import Path

import click

from cli.printing import say

FAILURE_WAIT_S = 2.0
"""A launcher fails at once, but may run as long as the browser that it has started."""


def open_browser(target: str) -> None:
    """Open an address or an HTML file."""

    def launch() -> None:
        try:
            is_open = launch_on_windows(target) if "WSL_DISTRO_NAME" in os.environ else launch_here(target)
        except OSError:
            is_open = False
        if not is_open:
            say("note: no browser could be started; open the address above in one")

    launching = threading.Thread(target=launch, daemon=True)
    launching.start()
    launching.join(FAILURE_WAIT_S)


def launch_here(target: str) -> bool:
    return not click.launch(target, wait=sys.platform == "linux")  # else the status of xdg-open is lost


def launch_on_windows(target: str) -> bool:
    """Hand over from WSL, whose paths mean nothing to a browser. WSL translates the current folder. Raises OSError."""
    file = Path(target)
    if file.is_absolute():
        subprocess.run(["explorer.exe", file.name], cwd=file.parent, check=False)
    else:
        subprocess.run(["explorer.exe", target], check=False)
    return True  # Explorer's status is 1 in any case
