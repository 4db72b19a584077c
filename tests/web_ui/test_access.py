"""Only the owner of a web UI gets in, and without typing anything."""

import os
import stat
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest

from cli.web_ui.access import CODE_LIFE_S, Access
from tests.support.browser import TOKENS, launch_gui, looking, running_gui, wait_until_ready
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
        assert status == 303 and "HttpOnly" in header and "Max-Age" in header
        cookie = header.partition(";")[0]
        code = (tmp_path / "opened").read_text().strip().removeprefix(address)
        assert token not in code
        assert ask(address, code, cookie=cookie)[0] == 303
        assert ask(address, code)[0] == 403
    with running_gui(home, home) as address:
        assert TOKENS[address] == token
        assert ask(address, "/api/status", cookie=cookie)[0] == 200
    (file,) = home.rglob("token")
    assert stat.S_IMODE(file.stat().st_mode) == 0o600


@pytest.mark.integration
def test_without_a_token_everybody_gets_in(home):
    with running_gui(home, home, "--no-token") as address:
        assert not TOKENS[address]
        assert ask(address, "/api/status")[0] == 200


@pytest.mark.browser
def test_a_second_start_opens_a_new_browser_and_its_bookmark_works(chromium, home, tmp_path):
    with running_gui(home, home) as address, looking(chromium, address) as owner:
        assert owner.url == f"{address}/"
        with launch_gui(home, home) as second:
            assert second.wait(60) == 0
        page = chromium.new_page()
        page.goto(address)
        assert "This web UI is private" in page.content()
        for visited in ((tmp_path / "opened").read_text().strip(), address):
            page.goto(visited)
            wait_until_ready(page)
        page.close()


def test_a_code_works_once_and_not_for_long(tmp_path):
    access = Access(tmp_path)
    used, late = (access.add_code("").removeprefix("/?code=") for _ in range(2))
    assert Access(tmp_path).redeem(used)
    assert not access.redeem(used)
    file = tmp_path / "codes" / late
    os.utime(file, (0, file.stat().st_mtime - CODE_LIFE_S - 1))
    assert not access.redeem(late)
