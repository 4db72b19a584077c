"""Define the command `osediff-video gui`."""

from pathlib import Path

import click

from cli.help import OUTPUT, command, option
from cli.printing import say

SERVER = "Address"


@command()
@click.argument("folders", nargs=-1, type=click.Path(path_type=Path), metavar="[FOLDER]...")
@option(
    OUTPUT, "-o", "--output", type=click.Path(path_type=Path), help="Folder for results.  [default: the first FOLDER]"
)
@option(
    SERVER,
    "--host",
    default="127.0.0.1",
    show_default=True,
    help="Address to listen on. With any other one, everybody who reaches it sees the web UI, FOLDERs and results.",
)
@option(
    SERVER,
    "--port",
    type=click.IntRange(0, 65535),
    default=7860,
    show_default=True,
    help="Port to listen on; 0 picks a free one. If 7860 is in use, a free one is picked too.",
)
@option(SERVER, "--open", "open_browser", is_flag=True, help="Open the web UI in the browser.")
@option(SERVER, "--shortcut", is_flag=True, help="Put an icon on the desktop that opens the web UI, and exit.")
def gui(
    folders: tuple[Path, ...], output: Path | None, host: str, port: int, open_browser: bool, shortcut: bool
) -> None:
    """Start the web UI, to preview and restore videos and images.

    It reads files below FOLDER, and files that are dropped on it. Without FOLDER that is the current folder, and unless
    you set --host, also your home folder and removable drives. It uses the network only to download a model that you
    ask for. After an interruption, the queue resumes at the next start.
    """
    from image_core.device.installation import complaint, import_complaint
    from image_core.errors import ModelNotFoundError

    if shortcut:
        from cli.web_ui.shortcut import this_program, write_shortcut

        if missing := complaint("gui"):  # now, not in a window that closes at once
            raise ModelNotFoundError(f"the web UI: {missing}")
        words = [*(str(folder.absolute()) for folder in folders or (Path(),)), "--host", host, "--port", str(port)]
        words += ["--output", str(output.absolute())] if output else []
        say(f"{write_shortcut([*this_program(), 'gui', *words, '--open'])}: click it to open the web UI")
        return

    from cli.web_ui.serve import LOOPBACK, RunsAlreadyError, serve

    def ready(address: str) -> None:
        say(f"{address} is ready; Ctrl-C stops it, and the queue resumes at the next start")
        if host not in LOOPBACK:
            say(f"note: everybody who reaches {host} can read these folders and write results")
        if open_browser:
            click.launch(address)

    try:
        serve(folders, output, host=host, port=port, ready=ready)
    except RunsAlreadyError as error:
        if not open_browser:
            raise
        say(f"{error.address} runs already, and is shown")  # the icon was clicked again
        click.launch(error.address)
    except ImportError as error:
        raise ModelNotFoundError(f"the web UI: {import_complaint(error, 'gui')}") from error
