"""The hints of a crop, a frame rate and a model, in a browser."""

import pytest

from tests.cli.test_restore_suggestions import SCENE, draw_cartoon, tear
from tests.support.browser import button, command_has, looking, serving, serving_in, shown_in
from tests.support.tiny_compact import write_clip
from tests.web_ui.test_browser_settings import change, restore_as_shown, show_file

pytestmark = pytest.mark.browser


@pytest.fixture
def sources(tmp_path):
    folder = tmp_path / "films"
    folder.mkdir()
    write_clip(folder / "tape.mkv", [tear(SCENE, 6 * [8])] * 3, rate=15)
    write_clip(folder / "cel.mkv", [draw_cartoon()] * 2, rate=25)
    return folder


def test_each_hint_can_be_accepted(chromium, server, sources, tmp_path):
    with serving_in(server, sources, tmp_path) as address, looking(chromium, address) as page:
        show_file(page, "cel.mkv")
        button(page, "Use realesr-animevideo").click()
        shown_in(page.locator("dialog[open] tr:focus-within, dialog[open] li:focus-within"), "realesr-animevideo")
        page.keyboard.press("Escape")
        button(page, "Close all").click()

        change(page, "Model", "none")
        change(page, "Resolution", "x1")
        show_file(page, "tape.mkv")
        for option in ("--crop 320x232+0+0", "--interpolate 2x"):
            button(page, f"Use {option.split()[1]}").click()
            command_has(page, option)
        restore_as_shown(page, tmp_path)


@pytest.mark.slow
def test_the_model_of_a_hint_stays_with_its_result(chromium, sources, shared, tmp_path):
    from benchmarks.support.methods import peers_installed

    with (
        peers_installed(shared / "data"),
        serving(sources, tmp_path) as (address, _),
        looking(chromium, address) as page,
    ):
        change(page, "Resolution", "x2")
        show_file(page, "cel.mkv")
        button(page, "Use realesr-animevideo").click()
        command_has(page, "--model realesr-animevideo")
        restore_as_shown(page, tmp_path)

        button(page, "Close all").click()
        show_file(page, "cel.mkv")
        shown_in(page.locator("#hints"), "Model comes from the earlier result")
        shown_in(page.locator("#plan-text"), "saved earlier as")
        button(page, "Remove").click()
        button(page, "Use realesr-animevideo").wait_for()
