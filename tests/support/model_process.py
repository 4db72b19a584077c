"""Run the web UI's download of a model against a local server, noting other addresses that it asks: OUTSIDE NAME.

TEST_CATALOGUE in the environment: a catalogue in place of the real one.
TEST_PUBLISHED: a pickle of entries that replace those of `KNOWN`.
"""

import os
import pickle
import sys
from pathlib import Path

from cli.web_ui import model_process
from image_core.models.download import hub
from image_core.models.published import KNOWN
from image_core.networks.community import catalogue


def replace_published():
    if "TEST_PUBLISHED" in os.environ:
        KNOWN.update(pickle.loads(Path(os.environ["TEST_PUBLISHED"]).read_bytes()))


def main(outside, name):
    def note(event, arguments):
        if event == "socket.getaddrinfo" and arguments[0] != "127.0.0.1":
            Path(outside).write_text(f"{event} {arguments[0]}\n")
            raise OSError("only the local server may be asked")

    sys.addaudithook(note)
    catalogue.FILE = Path(os.environ.get("TEST_CATALOGUE", catalogue.FILE))
    replace_published()
    hub.PAUSES_S = ()
    model_process.main(name)


if __name__ == "__main__":
    main(*sys.argv[1:])
