"""Run the web UI: its socket, its folders, and the queue that works behind it."""

import logging
import os
import shutil
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import platformdirs
from filelock import Timeout

from cli.web_ui.access import Access
from cli.web_ui.actions import Actions
from cli.web_ui.entries import OPEN, read_entries
from cli.web_ui.estimates import Estimates
from cli.web_ui.folders import (
    LOOPBACK,
    Folders,
    cache_folder,
    create_folder,
    is_present,
    make_folders,
    make_personal_folders,
)
from cli.web_ui.queue import Queue, is_locked, logging_errors
from cli.web_ui.takeover import queue_folder, take_over
from cli.web_ui.uploads import remove_unneeded
from cli.web_ui.views import Views
from cli.web_ui.work import Work, carry_out
from image_core.storage.locks import make_lock
from osediff_video import OutputError

USUAL_PORT = 7860
"""Gradio applications use it too."""

LONGEST_WAIT_S = 90.0
"""For another web UI that is starting or stopping."""

OF_CANCELLED_REQUESTS = ("timeout graceful shutdown exceeded", "returned without completing response")


class RunsAlreadyError(OutputError):
    """Report that a web UI with the same folders runs. address: of that one, without its token."""

    def __init__(self, address: str, access: Access) -> None:
        running = access.add_token(address)
        super().__init__(f"{running}: a web UI with these folders is already running; use it, or stop it")
        self.address = address
        self.access = access


def serve(
    folders: tuple[Path, ...],
    output: Path | None = None,
    *,
    host: str = "127.0.0.1",
    port: int = USUAL_PORT,
    needs_token: bool = True,
    ready: Callable[[str], None] = lambda _: None,
    launch: Callable[[str], object] | None = None,
) -> None:
    """Serve the page until it is interrupted.

    folders: whose files may be read. Without any, the current folder, and on loopback the user's own too.
    output: folder for results; None is the first of them, or without any on loopback the user's folder of videos.
    host: only this machine unless another address is given.
    needs_token: False lets in everybody who reaches it.
    ready: called with the web UI's address and token. launch: called with what a browser opens, which holds no secret.

    Raises OseDiffError, and ImportError without the extra gui.
    """
    uploads = cache_folder() / "uploads"
    if not folders and host in LOOPBACK:
        places = make_personal_folders(output, uploads)
    else:
        places = make_folders(folders or (Path(),), output, uploads, create=False)
    create_output(places, output)
    note = queue_folder(places) / "address"

    import uvicorn

    from cli.web_ui.routes import build_app

    with ExitStack() as running:
        with starting(note):
            server = running.enter_context(listening(host, port))
            actions, views = running.enter_context(working(places, carry_out))
            address = address_of(host, server.getsockname()[1])
            access = Access(note.parent) if needs_token else None
            printed = access.add_token(address) if access else address
            note.write_text(address, encoding="utf-8")
            if access:
                running.callback(access.revoke_codes)
            running.callback(note.unlink, missing_ok=True)
        app = build_app(actions, views, host in LOOPBACK, access)
        settings = uvicorn.Config(app, log_level="warning", lifespan="off", timeout_graceful_shutdown=1)
        logging.getLogger("uvicorn.error").addFilter(is_worth_logging)
        with suppress(KeyboardInterrupt):  # which the server raises again when it has ended in order
            ready(printed)
            if launch:
                with logging_errors():  # the printed address works all the same
                    launch(access.write_redirect(address) if access else address)
            uvicorn.Server(settings).run(sockets=[server])


def create_output(folders: Folders, named: Path | None) -> None:
    """Create a missing output folder, unless jobs need it: then its drive is gone. Raises OutputError."""
    if is_present(folders.output):
        return
    unfinished = (entry.request for entry in read_entries(queue_folder(folders)) if entry.state in OPEN)
    if any(request.output == folders.output for request in unfinished):
        return
    if named:
        create_folder(named)
        return
    with suppress(OutputError):  # it may be a link to a drive that is gone; the web UI says so, and offers to change it
        create_folder(platformdirs.user_videos_path())


@contextmanager
def starting(note: Path) -> Iterator[None]:
    """Let one web UI start at a time, once its queue is free. Raises RunsAlreadyError or OutputError.

    note: the file in which a running web UI keeps its address.
    """
    create_folder(note.parent.parent)
    deadline = time.monotonic() + LONGEST_WAIT_S
    try:
        with make_lock(note.parent.parent / "start.lock", LONGEST_WAIT_S):
            while is_locked(note.parent) and time.monotonic() < deadline:
                with suppress(FileNotFoundError):  # it is stopping
                    raise RunsAlreadyError(note.read_text(encoding="utf-8"), Access(note.parent))
                time.sleep(0.1)
            yield
    except Timeout:
        raise OutputError("another web UI is starting and does not respond; stop it, and try again") from None
    except OSError as error:
        raise OutputError(f"the queue cannot be kept in {note.parent} ({error.strerror})") from error


def is_worth_logging(record: logging.LogRecord) -> bool:
    """Return False for uvicorn's complaints about cancelled requests: that is what Ctrl-C asks for."""
    return not any(words in record.getMessage() for words in OF_CANCELLED_REQUESTS)


def address_of(host: str, port: int) -> str:
    """Return what a browser on this machine opens."""
    name = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
    return f"http://[{name}]:{port}" if ":" in name else f"http://{name}:{port}"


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


@contextmanager
def working(folders: Folders, work: Work) -> Iterator[tuple[Actions, Views]]:
    """Yield what answers the web UI, with the queue running; previews are removed at the end. Raises OutputError."""
    place = queue_folder(folders)
    take_over(folders, place)
    estimates = Estimates()
    queue = Queue(place, work)
    if folders.is_personal:
        folders = add_earlier_places(folders, queue)
    with queue, keeping_views(place.name) as views:
        with suppress(OSError):  # an entry that cannot be read may need any of them
            remove_unneeded(folders.uploads, place.parent)
        yield Actions(folders, queue, estimates=estimates), Views(folders, queue, views, estimates=estimates)


@contextmanager
def keeping_views(queue_name: str) -> Iterator[Path]:
    """Yield an empty folder for previews. Its name is fixed, so that the next start removes what a kill has left."""
    folder = cache_folder() / "views" / queue_name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(0o700, parents=True, exist_ok=True)
    try:
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def add_earlier_places(folders: Folders, queue: Queue) -> Folders:
    """Return the folders with the files of a queue and its settings, which starts in other folders have served."""
    requests = [entry.request for entry in reversed(queue.listed()) if not entry.is_damaged]
    memory = queue.memory
    paths = [*memory.recall_outputs(), memory.recall_settings()["output"], *memory.recall_models()]
    paths += [path for request in requests for path in (request.source, request.target)]
    return replace(folders, earlier=frozenset(Path(path) for path in paths if path))
