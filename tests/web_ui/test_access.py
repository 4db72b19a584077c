"""Only the owner of a web UI gets in, and without typing anything."""

import os
import re
import stat
import threading
from contextlib import closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from cli.web_ui.access import CODE_LIFE_S, Access
from tests.support.browser import TOKENS, launch_gui, looking, read_redirect, running_gui, shown_in, wait_until_ready
from tests.support.media_files import write_video

pytest.importorskip("uvicorn")

GETS = [
    "/", "/api/setup", "/api/status", "/api/models", "/static/app.js", "/view/a", "/picture?path=a.mp4",
    "/video?path=a.mp4", "/result/1", "/source/1", "/report/1/a.jpg", "/unknown",
]  # fmt: skip
POSTS = ["/api/folder", "/api/output", "/api/upload?name=a", "/api/restore", "/api/models/pull", "/api/queue/clear"]


@pytest.fixture
def home(tmp_path):
    (tmp_path / "home").mkdir()
    write_video(tmp_path / "home/a.mp4", [0, 512])
    return tmp_path / "home"


def ask(address, path, method="GET", cookie=""):
    with closing(HTTPConnection(urlsplit(address).netloc)) as connection:
        connection.request(method, path, headers={"Cookie": cookie})
        answer = connection.getresponse()
        return answer.status, answer.getheader("set-cookie", ""), answer.read()


@pytest.mark.slow
@pytest.mark.integration
def test_every_route_needs_the_token_which_survives_a_restart(home, tmp_path):
    with running_gui(home, home, "--open") as address:
        token = TOKENS[address]
        for method, paths in (("GET", GETS), ("POST", POSTS)):
            for path in paths:
                status, cookie, text = ask(address, path, method)
                assert (status, cookie) == (403, "") and b"osediff-video gui printed" in text, path
        for wrong in ("token=", "token=%C3%A9", f"token={token[:-1]}", f"code={token}", "code=../token"):
            assert ask(address, f"/?{wrong}")[0] == 403
        assert ask(address, f"/video?path=a.mp4&token={token}")[2] == (home / "a.mp4").read_bytes()
        status, header, _ = ask(address, f"/?token={token}")
        assert status == 200 and "HttpOnly" in header and token not in header
        cookie = header.partition(";")[0]
        assert all(
            token.encode() not in ask(address, path, cookie=cookie)[2] for path in (*GETS, "/?code=", "/?token=")
        )
        assert ask(address, "/api/status", cookie=cookie)[0] == 200
        redirect = Path((tmp_path / "opened").read_text().strip())
        assert stat.S_IMODE(redirect.stat().st_mode) == 0o600
        code = read_redirect(home).removeprefix(address)
        assert token not in code and not re.search("[0-9a-f]{17}", redirect.name)
        assert [ask(address, code)[0] for _ in range(2)] == [200, 403]
        assert not redirect.exists()
    with running_gui(home, home, "--open") as address:
        assert TOKENS[address] == token
        assert ask(address, "/api/status", cookie=cookie)[0] == 403
    assert not list(home.glob("*.html"))
    (file,) = home.rglob("token")
    assert stat.S_IMODE(file.stat().st_mode) == 0o600


@pytest.mark.slow
@pytest.mark.integration
def test_without_a_token_everybody_gets_in(home):
    with running_gui(home, home, "--no-token") as address:
        assert not TOKENS[address]
        assert ask(address, "/api/status")[0] == 200


@pytest.mark.slow
@pytest.mark.browser
def test_a_second_start_opens_a_new_browser_and_its_bookmark_works(chromium, home, tmp_path):
    with running_gui(home, home) as address, looking(chromium, address) as owner:
        assert owner.url == f"{address}/"
        with launch_gui(home, home) as second:
            assert second.wait(60) == 0
        page = chromium.new_page()
        page.goto(address)
        shown_in(page.locator("p"), "This web UI is private")
        for visited in (f"file://{(tmp_path / 'opened').read_text().strip()}", address):
            page.goto(visited)
            wait_until_ready(page)
        page.close()


@pytest.fixture
def other_server():
    """Give the address of a mock on another port, and the text of each request that it has received."""
    received = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            received.append(f"{self.path}\n{self.headers}")
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", received
        server.shutdown()


@pytest.mark.browser
def test_another_port_gets_nothing_that_lasts_and_the_owner_gets_in_after_a_restart(chromium, home, other_server):
    mock, received = other_server
    (home / "second").mkdir()
    with closing(chromium.new_context()) as context:
        tab = context.new_page()
        visitor = context.new_page()
        with running_gui(home, home, "--open") as address, running_gui(home, home, "second") as second:
            tab.goto(f"file://{(home.parent / 'opened').read_text().strip()}")
            wait_until_ready(tab)
            visitor.goto(f"{second}/?token={TOKENS[second]}")
            wait_until_ready(visitor)
            assert all(context.request.get(f"{one}/api/status").ok for one in (address, second))
            visitor.evaluate(f"location = '{mock}'")
            visitor.wait_for_url(f"{mock}/")
            seen = "\n".join([*received, visitor.evaluate("document.cookie + JSON.stringify(localStorage)")])
        shown_in(tab.locator("#offline"), "not responding")
        port = urlsplit(address).port

        with running_gui(home, home, "--port", port):
            cookies = re.search("Cookie: (.*)", seen)[1].strip()
            assert ask(address, "/api/status", cookie=cookies)[0] == 403
            for word in set(re.findall(r"\w{16,}", seen)):
                assert ask(address, f"/?token={word}&code={word}")[0] == 403
            tab.locator("#offline").wait_for(state="hidden")
            context.clear_cookies()
            visitor.goto(address)
            wait_until_ready(visitor)

        for file in home.rglob("token"):
            file.unlink()
        with running_gui(home, home, "--port", port):
            shown_in(tab.locator("#offline"), "The token has changed")
            visitor.goto(f"{address}/?token={TOKENS[address]}")
            tab.locator("#offline").wait_for(state="hidden")


def test_a_code_works_once_and_not_for_long(tmp_path, monkeypatch):
    monkeypatch.setattr(Path, "home", lambda: tmp_path)
    access = Access(tmp_path)
    files = [Path(access.write_redirect("")) for _ in range(2)]
    used, late = (re.search(r"code=(\w+)", file.read_text())[1] for file in files)
    assert Access(tmp_path).redeem(used)
    assert not access.redeem(used)
    file = tmp_path / "codes" / late
    os.utime(file, (0, file.stat().st_mtime - CODE_LIFE_S - 1))
    assert not access.redeem(late)
    assert not list(tmp_path.glob("*.html"))


def test_a_token_that_was_a_cookie_is_replaced(tmp_path):
    (tmp_path / "token").write_text("0a" * 24)
    assert not Access(tmp_path).is_token("0a" * 24)
    assert Access(tmp_path).token == Access(tmp_path).token
