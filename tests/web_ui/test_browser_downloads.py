"""OSEDiff in a browser, from its offer to its check, with tiny weights from a local server."""

import pickle
import time
from dataclasses import replace

import psutil
import pytest

from image_core.models.published import KNOWN
from tests.support import published_files
from tests.support.browser import LONG_MS, box, button, control, looking, reload, serving, shown_in

pytestmark = pytest.mark.browser
WEIGHTS = "osediff.pkl"


@pytest.fixture
def published(hub, tiny_base, tiny_weights, tmp_path, monkeypatch):
    """Serve sd21, and point the web UI's processes at it."""
    published_files.serve_base(hub.root, tiny_base)
    published_files.serve_file(hub.root, "sd21", tiny_weights)
    with pytest.MonkeyPatch.context() as patch:
        published_files.redirect_downloads(patch, hub.root, hub.address, tmp_path / "unused")
        gigabytes = (sum(file.stat().st_size for file in hub.root.rglob("*") if file.is_file()) / 1e9,) * 2
        tiny = replace(KNOWN["sd21"], gigabytes=gigabytes, installed_gb=gigabytes)
    (tmp_path / "published.pickle").write_bytes(pickle.dumps({"sd21": tiny}))
    monkeypatch.setenv("TEST_PUBLISHED", str(tmp_path / "published.pickle"))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("HF_HOME", str(tmp_path / "hub-cache"))
    monkeypatch.setenv("HF_ENDPOINT", hub.address)
    monkeypatch.setenv("HF_HUB_OFFLINE", "0")
    return hub


def find_row(page):
    return page.locator("#model-rows tr").filter(has=page.get_by_label("Compare OSEDiff", exact=True))


def list_ranges(hub):
    return [asked for method, path, asked in hub.seen if method == "GET" and path.endswith(WEIGHTS)]


def has_ended(process):
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


@pytest.mark.slow
def test_osediff_is_offered_downloaded_across_a_restart_and_checked(chromium, published, films, tmp_path):
    with serving(films, tmp_path) as (address, server):
        with looking(chromium, address) as page:
            shown_in(page.locator("[name=model]"), "OSEDiff (download ")
            button(page, "Get OSEDiff").click()
            row = find_row(page)
            for words in ("RAIL++-M", "Untested with its real weights", "torch: ✓", "4.0 GB GPU memory", "6.5 GB RAM"):
                shown_in(row, words)
            assert page.evaluate("document.activeElement.ariaLabel") == "Download OSEDiff"
            assert not published.seen

            published.stall_after[WEIGHTS] = 40_000
            button(page, "Download OSEDiff").click()
            shown_in(row, "Downloading: 40.0 kB of ")
            button(page, "Cancel OSEDiff").click()
            shown_in(row, "are downloaded and kept")

            published.cut_after[WEIGHTS] = 20_000
            button(page, "Resume OSEDiff").click()
            shown_in(row, "the connection was lost; try again later to resume. 60.0 kB of ")

            published.stall_after[WEIGHTS] = 20_000
            button(page, "Resume OSEDiff").click()
            shown_in(row, "Downloading: 80.0 kB of ")
        with looking(chromium, address) as page:  # the first tab is closed
            shown_in(page.locator("#model-about"), "OSEDiff – Downloading: 80.0 kB of ")
        children = psutil.Process(server.pid).children()
        [download] = [child for child in children if "sd21" in child.cmdline()]
        interrupted_at = time.monotonic()
    while not has_ended(download) and time.monotonic() - interrupted_at < 20:
        time.sleep(0.05)
    assert time.monotonic() - interrupted_at < 20  # the stalled server would hold a download for 30 s

    with serving(films, tmp_path) as (address, _), looking(chromium, address) as page:
        control(page, "Model").select_option("sd21")
        row = find_row(page)
        shown_in(row, "80.0 kB of ")
        button(page, "Resume OSEDiff").click()
        shown_in(row, "Failed its check: the result", LONG_MS)  # its weights are random
        verdict = row.locator(".status").bounding_box()
        visible = box(page, "#model-list")
        assert verdict["y"] + verdict["height"] <= visible["y"] + visible["height"]
        assert list_ranges(published) == ["", "bytes=40000-", "bytes=60000-", "bytes=80000-"]
        reload(page)
        button(page, "Browse").click()
        shown_in(row, "Failed its check: the result")
        button(page, "Use OSEDiff").click()
        shown_in(page.locator("#model-about"), "It failed its check.")
        assert page.locator("[name=model] option:checked").inner_text() == "OSEDiff"
