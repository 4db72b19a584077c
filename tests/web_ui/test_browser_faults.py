"""Bad input in a real browser: one sentence where the user is looking, and the queue survives."""

import socket
from urllib.parse import urlsplit

import pytest

from tests.support.browser import (
    LONG_MS,
    MARKUP,
    button,
    control,
    job,
    looking,
    open_source,
    serving,
    shown_in,
    slow_jobs,
    start,
    until,
)
from tests.support.ray_nodes import wait_until

pytestmark = pytest.mark.browser


@pytest.mark.slow
def test_what_cannot_be_opened_is_one_line_above_the_picture(page, films, tmp_path):
    notice = page.locator("#notice")
    for words, said in (("broken.mp4", "broken.mp4: not a video"), ("../", "outside the"), ("no.mp4", "no such file")):
        page.get_by_label("Path of a file").fill(words)
        button(page, "Open").click()
        shown_in(notice, said)
        assert page.locator("#restore").is_disabled()
    (tmp_path / "large.mp4").write_bytes(bytes(2 << 20))
    page.locator("#file-input").set_input_files([films / "broken.mp4", tmp_path / "large.mp4", films / "clip.mp4"])
    shown_in(page.locator("#summary"), "64x36")
    first, second = sorted(notice.inner_text().splitlines())
    assert first.startswith("broken.mp4: not a video") and second.startswith("large.mp4: is larger than 1.0 MB")


def test_an_upload_that_breaks_off_is_reported(page, films):
    page.route("**/api/upload*", lambda route: route.abort("connectionreset"))
    page.locator("#file-input").set_input_files(films / "clip.mp4")
    shown_in(page.locator("#notice"), "clip.mp4: the upload was interrupted")
    assert page.locator("#files li").count() == 0


def test_a_dropped_folder_names_the_button_for_it_and_close_all_clears_that(page, films):
    open_source(page, "clip.mp4")
    session = page.context.new_cdp_session(page)
    data = {"items": [], "files": [str(films)], "dragOperationsMask": 1}
    for kind in ("dragEnter", "dragOver", "drop"):
        session.send("Input.dispatchDragEvent", {"type": kind, "x": 600, "y": 300, "data": data})
    shown_in(page.locator("#notice"), "For a folder, click Open folder")
    button(page, "Close all").click()
    assert page.locator("#notice").is_hidden()


def test_wrong_settings_are_reported_beside_the_button(page):
    open_source(page, "clip.mp4")
    control(page, "Resolution").select_option(label="Custom")
    page.get_by_label("Custom resolution").fill("9x")
    page.get_by_label("Custom resolution").press("Tab")
    shown_in(page.locator("#answer"), "Resolution must be from 1 to 8")
    assert 0 < page.locator("#preview").bounding_box()["y"] - page.locator("#answer").bounding_box()["y"] < 100
    assert page.locator("#restore").is_disabled()
    control(page, "Resolution").select_option("x2")
    shown_in(page.locator("#summary"), "128x72")


@pytest.mark.slow
def test_a_file_name_stays_text(page):
    control(page, "Model").select_option("none")
    open_source(page, MARKUP, "x1")
    start(page)
    name = MARKUP
    button(page, f"Compare {name}").click(timeout=LONG_MS)
    shown_in(page.locator("#result"), name)
    assert page.locator("img[src=x]").count() == 0


def test_other_sites_and_paths_are_refused(page, served):
    api, picture = page.context.request, f"{served}/picture?path=clip.mp4&at=0"
    assert api.get(served, headers={"host": f"other.example:{urlsplit(served).port}"}).status == 400
    for headers in ({"origin": "http://other.example"}, {"origin": "null"}, {"sec-fetch-site": "cross-site"}):
        assert api.get(picture, headers=headers).status == 403
    assert api.get(picture).status == 200
    for path in ("picture?path=../outside.png", "view/..%2Fbefore.mp4", "static/..%2Fserve.py", "result/99"):
        assert api.get(f"{served}/{path}").status == 404


@pytest.mark.slow
def test_the_server_is_killed_during_a_job_and_the_open_tab_goes_on(chromium, films, tmp_path):
    with serving(films, tmp_path) as (address, process), looking(chromium, address) as page:
        port = urlsplit(address).port
        with socket.create_connection(("127.0.0.1", port)) as upload:  # a real upload that breaks off
            cookies = "; ".join(f"{one['name']}={one['value']}" for one in page.context.cookies())
            headers = f"Host: 127.0.0.1\r\nCookie: {cookies}\r\nContent-Length: 99"
            upload.sendall(f"POST /api/upload?name=half.mp4 HTTP/1.1\r\n{headers}\r\n\r\nab".encode())
            wait_until(lambda: list(tmp_path.rglob("uploads/*/.*")))  # hidden until it is whole
        open_source(page, "clip.mp4")
        assert not list(tmp_path.rglob("uploads/*"))
        with slow_jobs(films, from_frame=101):
            start(page, "clip_x2")
            until(page, "/frame 11\\d/.test(document.querySelector('#queue').textContent)", LONG_MS)
            process.kill()
        page.locator("#offline").wait_for()
        with serving(films, tmp_path, port=port):
            page.locator("#offline").wait_for(state="hidden")
            button(page, "Log clip_x2.mp4").click(timeout=LONG_MS)
            assert "30 of them made" in job(page, "clip_x2.mp4").inner_text()
            page.goto("about:blank")
