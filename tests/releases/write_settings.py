"""Write what the web UI of a release keeps of a user's settings: run it in a checkout of that release.

    git worktree add --detach OLD v0.10.0 && cd OLD && python HERE/write_settings.py HERE/0.10.0/settings

It sets the controls in Chromium, and keeps the files of the remembered settings and of a saved preset.
"""

import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, "")
from tests.support.browser import ARGUMENTS, CHROMIUM, button, control, looking, running_gui, unfold

MEMORY = ".local/state/osediff/page/personal/memory.json"
PRESET = ".config/osediff/presets/Family tapes.toml"
"""Below the home folder."""

CHOICES = {"Resolution": "1080p", "Model": "lite-x2-small", "Codec": "x265"}


def set_controls(page) -> None:
    for label, value in CHOICES.items():
        control(page, label).select_option(value)
    control(page, "Noise removal").fill("0.4")
    unfold(page, "output")
    control(page, "For a TV").check()
    button(page, "Save the settings as a preset").click()
    control(page, "Name of the preset").fill(Path(PRESET).stem)
    button(page, "Save preset").click()
    page.locator("#save-preset").wait_for(state="hidden")
    page.wait_for_timeout(1000)  # the settings are sent in the background


if __name__ == "__main__":
    from playwright.sync_api import sync_playwright

    with tempfile.TemporaryDirectory() as folder, sync_playwright() as playwright:
        home = Path(folder, "home")
        home.mkdir()
        chromium = playwright.chromium.launch(executable_path=CHROMIUM, args=ARGUMENTS)
        with running_gui(home, home) as address, looking(chromium, address) as tab:
            set_controls(tab)
        Path(sys.argv[1]).mkdir()
        for place in (MEMORY, PRESET):
            shutil.copy(home / place, sys.argv[1])
