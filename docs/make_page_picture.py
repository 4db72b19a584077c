"""Make docs/pictures/page.png: the web UI at 1366x768, with the README's sample and sources of the gallery.

python -m docs.make_page_picture DATA, with the data of benchmarks/README.md and what the browser tests need
"""

import io
import sys
import tempfile
from pathlib import Path

from PIL import Image
from playwright.sync_api import Page, sync_playwright

from docs.make_gallery.comparisons import COMPARISONS
from tests.support.browser import ARGUMENTS, CHROMIUM, LONG_MS, ROOT, button, looking, serving, until

OTHERS = ("noise", "deinterlacing", "film", "color", "photograph")
HIDE_HOME = """(home) => {
  const path = document.getElementById('path');
  const output = document.getElementById('output-folder');
  path.placeholder = path.placeholder.replace(home, '~');
  output.lastChild.textContent = output.lastChild.textContent.replace(home, '~');
}"""


def show_preview(page: Page, files: list[Path]) -> None:
    """Open the files, and preview the first."""
    page.locator("#file-input").set_input_files(files)
    until(page, f"document.querySelectorAll('#files [data-state=planned]').length == {len(files)}", LONG_MS)
    page.locator("#files .file", has_text=files[0].name).click()
    page.keyboard.press("Escape")  # so that Restore takes all
    page.get_by_label("Live preview").check()
    page.locator("#wipe").wait_for(timeout=LONG_MS)
    button(page, "Fit").click()
    until(page, "!document.querySelector('#view .loading')")
    page.evaluate("document.activeElement.blur()")


def main(data: Path) -> None:
    with tempfile.TemporaryDirectory() as home, sync_playwright() as playwright:
        videos = Path(home, "Videos")
        videos.mkdir()
        files = [ROOT / "samples" / "birthday.mp4"]
        for name in OTHERS:
            source = COMPARISONS[name].source
            source.write(data, videos / source.name)
            files.append(videos / source.name)
        chromium = playwright.chromium.launch(executable_path=CHROMIUM, args=ARGUMENTS)
        with serving(videos, Path(home)) as (address, _), looking(chromium, address) as page:
            show_preview(page, files)
            page.evaluate(HIDE_HOME, home)
            picture = Image.open(io.BytesIO(page.screenshot()))
    picture.save(ROOT / "docs" / "pictures" / "page.png", optimize=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
