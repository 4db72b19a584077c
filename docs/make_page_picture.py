"""Make docs/pictures/page.png: the web UI at 1366x768 with a preview of its sample.

python -m docs.make_page_picture ADDRESS, with a running `osediff-video gui` and what the browser tests need
"""

import io
import sys
from pathlib import Path

from PIL import Image
from playwright.sync_api import sync_playwright

from tests.support.browser import ARGUMENTS, CHROMIUM, LONG_MS, ROOT, button, looking, until

OTHERS = "samples/clip.mp4", "tests/guards/building.png", "tests/guards/face.png"


def main(address: str) -> None:
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=CHROMIUM, args=ARGUMENTS)
        with looking(chromium, address) as page:
            button(page, "Try a sample").click()
            page.locator("#summary").wait_for()
            page.locator("#file-input").set_input_files([ROOT / name for name in OTHERS])
            until(page, f"document.querySelectorAll('#files [data-state=planned]').length > {len(OTHERS)}", LONG_MS)
            page.locator("#files .file").first.click()
            page.get_by_label("Live preview").check()
            page.locator("#wipe").wait_for(timeout=LONG_MS)
            button(page, "100%").click()
            until(page, "!document.querySelector('#view .loading')")
            page.evaluate("document.activeElement.blur()")
            picture = Image.open(io.BytesIO(page.screenshot()))
    picture.save(Path(__file__).parent / "pictures" / "page.png", optimize=True)


if __name__ == "__main__":
    main(sys.argv[1])
