"""Define the command `osediff-video gui`."""

import os
import sys
import threading
from pathlib import Path

import click

from cli.help import OUTPUT, command, option
from cli.printing import say

SERVER = "Address"


@command()
@click.argument("folders", nargs=-1, type=click.Path(path_type=Path), metavar="[FOLDER]...")
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    help="Folder for results.  [default: the first FOLDER, else your Videos folder]",
)
@option(
    SERVER,
    "--host",
    default="127.0.0.1",
    show_default=True,
    help="Address to listen on. With any other one, other machines can connect, with the token.",
)
@option(
    SERVER,
    "--port",
    type=click.IntRange(0, 65535),
    default=7860,
    show_default=True,
    help="Port to listen on; 0 picks a free one. If 7860 is in use, a free one is picked too.",
)
@option(
    SERVER,
    "--no-token",
    is_flag=True,
    help="Let in everybody who reaches the address, as behind a proxy that asks for a password.",
)
@option(SERVER, "--open", "opens_browser", is_flag=True, help="Open the web UI in the browser.")
@option(SERVER, "--shortcut", is_flag=True, help="Put an icon on the desktop that opens the web UI, and exit.")
def gui(
    folders: tuple[Path, ...],
    output: Path | None,
    host: str,
    port: int,
    no_token: bool,
    opens_browser: bool,
    shortcut: bool,
) -> None:
    """Start the web UI, to preview and restore videos and images.

    Only you can use it: open the printed address, whose token the browser then remembers.

    It reads files below FOLDER, and files that are dropped on it. Without FOLDER it reads the current folder, your home
    folder and removable drives, and has the same queue, output folder and settings wherever you start it; with --host,
    only the current folder. It uses the network only to download a model that you ask for. After an interruption, the
    queue resumes at the next start. A second start opens the web UI that is running.
    """
    from image_core.device.installation import complaint, import_complaint
    from image_core.errors import ModelNotFoundError

    if shortcut:
        if missing := complaint("gui"):  # now, not in a window that closes at once
            raise ModelNotFoundError(f"the web UI: {missing}")
        say(f"{create_shortcut(folders, output, host, port, no_token)}: click it to open the web UI")
        return

    from cli.launching import open_browser
    from cli.web_ui.folders import LOOPBACK
    from cli.web_ui.queue import logging_errors
    from cli.web_ui.serve import RunsAlreadyError, serve

    def ready(address: str) -> None:
        say(f"{address} is ready; Ctrl-C stops it, and the queue resumes at the next start")
        if no_token:
            say(f"note: everybody who reaches {host}, as other users here do, can read these folders and write results")

    earlier_threads = {*threading.enumerate()}
    try:
        launch = open_browser if opens_browser else None
        serve(folders, output, host=host, port=port, needs_token=not no_token, ready=ready, launch=launch)
    except RunsAlreadyError as error:
        if host not in LOOPBACK and not opens_browser:  # a service must not report that it has started
            raise
        say(f"{error.access.add_token(error.address)} is running already; opening it")
        with logging_errors():  # the printed address works all the same
            open_browser(error.access.write_redirect(error.address))
    except ImportError as error:
        raise ModelNotFoundError(f"the web UI: {import_complaint(error, 'gui')}") from error
    except KeyboardInterrupt:  # while it starts, or a second one while it stops
        say("stopped; the queue resumes at the next start")
    exit_if_busy({*threading.enumerate()} - earlier_threads)


def create_shortcut(folders: tuple[Path, ...], output: Path | None, host: str, port: int, no_token: bool) -> Path:
    """Write the icon that starts the web UI with these arguments, and return it. Raises OutputError."""
    from cli.web_ui.folders import LOOPBACK
    from cli.web_ui.shortcut import this_program, write_shortcut

    if not folders and host not in LOOPBACK:  # others must not get whichever folder the icon starts in
        folders = (Path(),)
    words = [*(str(folder.absolute()) for folder in folders), "--host", host, "--port", str(port)]
    if output:
        words += ["--output", str(output.absolute())]
    if no_token:
        words.append("--no-token")
    return write_shortcut([*this_program(), "gui", *words, "--open"])


def exit_if_busy(threads: set[threading.Thread]) -> None:
    """End the process at once if a cancelled request still computes: native code aborts when Python ends beneath it."""
    if any(not isinstance(thread, threading.Timer) for thread in threads):
        sys.stdout.flush()
        os._exit(0)
