"""Run the web UI: its socket, its folders, and the queue that works behind it."""

import hashlib
import os
import socket
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import platformdirs

from cli.web_ui.actions import Actions
from cli.web_ui.folders import Folders, list_own_folders, make_folders
from cli.web_ui.queue import Queue, is_locked
from cli.web_ui.uploads import remove_unneeded
from cli.web_ui.views import Views
from cli.web_ui.work import Work, carry_out
from osediff_video import OutputError

LOOPBACK = ("127.0.0.1", "localhost", "::1")
USUAL_PORT = 7860
"""Gradio applications use it too."""


class RunsAlreadyError(OutputError):
    """Report that a page with the same folders runs. address: of that page."""

    def __init__(self, address: str) -> None:
        super().__init__(f"{address}: a web UI with these folders is already running; use it, or stop it")
        self.address = address


def serve(
    folders: tuple[Path, ...],
    output: Path | None = None,
    *,
    host: str = "127.0.0.1",
    port: int = USUAL_PORT,
    ready: Callable[[str], None] = lambda _: None,
) -> None:
    """Serve the page until it is interrupted.

    folders: whose files may be read. Without any, the current folder, and on loopback the user's own too.
    output: folder for results; None is the first of them. host: only this machine unless another address is given.
    ready: called with the web UI's address. Raises OseDiffError, and ImportError without
    the extra gui.
    """
    places = make_folders(folders or (Path(),), output, cache_folder() / "uploads")
    if not folders and host in LOOPBACK:
        places = replace(places, own=list_own_folders())
    note = queue_folder(places) / "address"
    if is_locked(note.parent) and note.is_file():
        raise RunsAlreadyError(note.read_text(encoding="utf-8"))

    import uvicorn

    from cli.web_ui.routes import build_app

    with listening(host, port) as server, working(places, carry_out) as (actions, views):
        app = build_app(actions, views, is_local=host in LOOPBACK)
        settings = uvicorn.Config(app, log_level="warning", timeout_graceful_shutdown=2)
        address = address_of(host, server.getsockname()[1])
        note.write_text(address, encoding="utf-8")
        ready(address)
        with suppress(KeyboardInterrupt):  # which the server raises again when it has ended in order
            uvicorn.Server(settings).run(sockets=[server])


def address_of(host: str, port: int) -> str:
    """Return what a browser on this machine opens."""
    name = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
    return f"http://[{name}]:{port}" if ":" in name else f"http://{name}:{port}"


def cache_folder() -> Path:
    """Return where dropped files and previews lie."""
    return platformdirs.user_cache_path("osediff", appauthor=False) / "page"


@contextmanager
def listening(host: str, port: int) -> Iterator[socket.socket]:
    """Yield a socket that is bound. Raises OutputError where that is not possible."""
    server = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    if os.name != "nt":  # there it would let two programs share a port
        server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    with server:
        try:
            try:
                server.bind((host, port))
            except OSError:
                if port != USUAL_PORT:
                    raise
                server.bind((host, 0))
            server.listen()
        except (OSError, OverflowError) as error:
            raise OutputError(
                f"{host}:{port}: cannot be used ({error}); choose another port with --port, 0 is any free one"
            ) from error
        yield server


def queue_folder(folders: Folders) -> Path:
    """Return where the queue of a page with these folders is kept."""
    named = "\n".join(map(str, (*folders.roots, folders.output)))
    key = hashlib.sha256(named.encode(errors="surrogateescape")).hexdigest()[:16]
    return platformdirs.user_state_path("osediff", appauthor=False) / "page" / key


@contextmanager
def working(folders: Folders, work: Work) -> Iterator[tuple[Actions, Views]]:
    """Yield what answers the web UI, with the queue running; previews are removed at the end. Raises OutputError."""
    place = queue_folder(folders)
    with tempfile.TemporaryDirectory(prefix="osediff-page-") as views, Queue(place, work) as queue:
        remove_unneeded(folders.uploads, place.parent)
        yield Actions(folders, queue), Views(folders, queue, Path(views))
