"""Time the web UI with a large folder, in Chromium: one JSON line with the seconds from each click to its effect.

A tenth of the files are videos, and the rest photographs. Jobs run meanwhile, with the default model. Needs
`pip install playwright`, and `chromium-headless-shell` or `chromium` on the path.
"""

import argparse
import json
import os
import shutil
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from PIL import Image
from playwright.sync_api import Page, sync_playwright

from benchmarks.features.web_ui import WebUi

HERE = Path(__file__).resolve().parents[2]
LONGEST_MS = 1_800_000


def write_library(folder: Path, files: int) -> None:
    folder.mkdir()
    videos = files // 10
    for number in range(videos):
        shutil.copyfile(HERE / "samples" / "birthday.mp4", folder / f"Show.S01E{number:04}.mp4")
    for number in range(files - videos):
        Image.effect_noise((320 + number % 7, 240), 30).save(folder / f"IMG_{number:05}.jpg")


class Visit:
    """Act as a user, and hold the seconds of each step."""

    def __init__(self, page: Page) -> None:
        self.page = page
        self.seconds: dict[str, float] = {}

    @contextmanager
    def timing(self, name: str) -> Iterator[None]:
        began = time.perf_counter()
        yield
        self.seconds[name] = round(time.perf_counter() - began, 2)

    def until(self, condition: str) -> None:
        """Wait for a condition, in which `text(id)` is the text of an element."""
        self.page.wait_for_function(
            f"() => {{ const text = (id) => document.getElementById(id).textContent; return {condition}; }}"
        )

    def open(self, files: int) -> None:
        self.until("text('output-folder')")
        self.page.fill("#path", "library")
        with self.timing("open"):
            self.page.press("#path", "Enter")
            self.until(f"text('file-count') === '{files} files'")

    def choose_three(self) -> None:
        for words in ("img 00007", "img 00070", "s01e0003"):
            with self.timing("search"):
                self.page.fill("#search", words)
                self.page.locator("#files input").first.check()
        with self.timing("queue three"):
            self.page.click("#restore")
            self.until("document.querySelectorAll('#queue li').length === 3 && !text('restore').includes('Checking')")
        self.page.fill("#search", "")

    def stop(self, when: str) -> None:
        with self.timing(f"pause {when}"):
            self.page.click("#pause-all")
            self.until("text('queue-count').includes('paused') && !/waiting|running/.test(text('queue-count'))")
        with self.timing(f"cancel {when}"):
            self.page.click("#cancel-all")
            self.until("text('queue-count').includes('cancelled') && !text('queue-count').includes('paused')")
        self.until("!text('restore').includes('Checking')")

    def queue_all(self) -> None:
        with self.timing("select all"):
            self.page.check("#select-all")
            self.until("text('selection-count').length > '3 selected'.length")
        self.page.click("#restore")
        self.until("/\\d{3} waiting/.test(text('queue-count'))")
        self.stop("while queueing")
        with self.timing("queue all"):
            self.page.click("#restore")
            self.until("!text('restore').includes('Checking')")
        self.stop("all")
        with self.timing("retry all"):
            self.page.click("#retry-cancelled")
            self.until("!text('queue-count').includes('cancelled')")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, default=3000, help="at least 1000")
    files = parser.parse_args().files
    with tempfile.TemporaryDirectory() as name, sync_playwright() as playwright, ExitStack() as stack:
        write_library(Path(name, "library"), files)
        places = dict.fromkeys(("XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_CACHE_HOME"), f"{name}/.state")
        web_ui = WebUi(Path(name), os.environ | places | {"PYTHONPATH": str(HERE)})
        stack.callback(web_ui.stop)
        web_ui.start()
        program = shutil.which("chromium-headless-shell") or shutil.which("chromium")
        page = playwright.chromium.launch(executable_path=program).new_page()
        page.set_default_timeout(LONGEST_MS)
        page.on("dialog", lambda dialog: dialog.accept())
        page.goto(web_ui.address)
        visit = Visit(page)
        visit.open(files)
        visit.choose_three()
        visit.queue_all()
        print(json.dumps({"files": files, "jobs": web_ui.ask("status")["counts"], "seconds": visit.seconds}))


if __name__ == "__main__":
    main()
