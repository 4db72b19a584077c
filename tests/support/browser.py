"""A real server with the embedded model, and Chromium driven by Playwright to look at it."""

import json
import os
import re
import select
import shutil
import signal
import subprocess
import sys
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from tests.support.media_files import write_video

NAMES = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")
"""The shell comes first: it builds no window with a toolbar for each test, which halves the cost of a page."""
CHROMIUM = next(filter(None, map(shutil.which, NAMES)), None)
ARGUMENTS = [
    "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
    "--disable-component-update", "--disable-sync", "--autoplay-policy=no-user-gesture-required",
]  # fmt: skip
ROOT = Path(__file__).parent.parent.parent
MARKUP = "<img src=x onerror=alert(1)> ${1+1} {{value}}.mp4"
SHORT_MS, LONG_MS = 30_000, 180_000
WINDOW = {"width": 1366, "height": 768}
TOKENS = {}
"""Of each running web UI, by its address."""


def note_token(printed):
    """Return the address that a web UI has printed, without the token."""
    address, _, token = printed.partition("/?token=")
    TOKENS[address] = token
    return address


@pytest.fixture(scope="package")
def chromium():
    """Playwright runs an event loop in this thread, so `asyncio.run` fails there until the package is done."""
    pytest.importorskip("uvicorn", reason="needs the extra gui: pip install '.[gui]'")
    driver = pytest.importorskip("playwright.sync_api", reason="needs playwright: pip install playwright")
    if CHROMIUM is None:
        pytest.skip("needs Chromium on the path")
    with driver.sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=ARGUMENTS)
        yield browser
        browser.close()


@pytest.fixture(scope="module")
def films(tmp_path_factory):
    folder = tmp_path_factory.mktemp("films")
    write_video(folder / "clip.mp4", [512 * n for n in range(130)], size=(36, 64))
    write_video(folder / MARKUP, [512 * n for n in range(12)], size=(36, 64))
    (folder / "broken.mp4").write_bytes(b"no video at all" * 100)
    return folder


@contextmanager
def running_server():
    """Give a process in which `serving_in` runs one web UI after another."""
    command = [sys.executable, "-m", "tests.support.web_ui_server"]
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, env=os.environ | {"PYTHONPATH": str(ROOT)}, cwd=ROOT, **streams) as process:
        try:
            yield process
        finally:
            process.stdin.close()
            assert process.wait(60) in (0, -signal.SIGKILL)


@pytest.fixture(scope="package")
def server():
    """Its imports take as long as a test, so they are shared. Each web UI in it has its own queue and folders."""
    pytest.importorskip("uvicorn", reason="needs the extra gui: pip install '.[gui]'")
    with running_server() as process:
        yield process


@contextmanager
def serving_in(server, films, home, port=0):
    """Give the address of a new web UI in a running process."""
    print(json.dumps([str(films), str(home), port]), file=server.stdin, flush=True)
    try:
        yield note_token(server.stdout.readline().strip())
    finally:
        server.send_signal(signal.SIGINT)
        assert select.select([server.stdout], [], [], 60)[0], "the web UI does not stop"
        assert server.stdout.readline() == "stopped\n" or server.wait() == -signal.SIGKILL
        assert not (home / "outside").exists(), (home / "outside").read_text()


@contextmanager
def serving(films, home, port=0):
    """Run a web UI in a new process, which has the test's environment; give its address and the process."""
    with running_server() as process, serving_in(process, films, home, port) as address:
        yield address, process


@contextmanager
def slow_jobs(films, from_frame=0):
    """Leave time to pause, cancel or kill a job. Enter this before the job starts."""
    (films / ".slow").write_text(str(from_frame))
    try:
        yield
    finally:
        (films / ".slow").unlink()


def build_user_environment(home):
    """Return the environment of a user with this home folder, whose browser only notes its address in `opened`."""
    tools = home.parent / "tools"
    tools.mkdir(exist_ok=True)
    opener = tools / "xdg-open"
    if not opener.exists():  # an earlier server may be running it just now
        opener.write_text(f'#!/bin/sh\necho "$1" >> "{home.parent}/opened"\n')
        opener.chmod(0o755)
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("XDG_")}
    return inherited | {"HOME": str(home), "PYTHONPATH": str(ROOT), "PATH": f"{tools}:{os.environ['PATH']}"}


def read_redirect(home):
    """Return where the file leads that the browser was last given."""
    file = Path((home.parent / "opened").read_text().splitlines()[-1])
    return re.search('href="(.*)"', file.read_text())[1]


def launch_gui(home, folder, *words):
    """Start the command itself in a folder, with a terminal's process group."""
    command = [sys.executable, "-m", "osediff_video", "gui", "--port", "0", *map(str, words)]
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    return subprocess.Popen(command, env=build_user_environment(home), cwd=folder, start_new_session=True, **streams)


@contextmanager
def running_gui(home, folder, *words):
    """Give the address of the command, and end it with Ctrl-C, after which it has nothing more to say."""
    with launch_gui(home, folder, *words) as process:
        try:
            line = process.stdout.readline()
            assert " is ready" in line, line + process.stdout.read()
            yield note_token(line.split()[0])
        finally:
            os.killpg(process.pid, signal.SIGINT)
        lines = process.communicate(timeout=60)[0].splitlines()
        assert process.returncode == 0 and all(line.startswith("note: ") for line in lines), (process.returncode, lines)


@pytest.fixture(scope="module")
def served(server, films, tmp_path_factory):
    with serving_in(server, films, tmp_path_factory.mktemp("home")) as address:
        yield address


def is_failure(message):
    """Connections that a test breaks on purpose are logged as errors too, as is the old cookie after a restart."""
    return message.type == "error" and not any(words in message.text for words in ("net::ERR_", "status of 403"))


@contextmanager
def opening_tab(chromium, **settings):
    """Give an empty tab in a fresh browser."""
    with closing(chromium.new_context(viewport=WINDOW, **settings)) as context:
        # a model run after every change would multiply the time; the tests of the live preview turn it on
        context.add_init_script("if (location.host) localStorage.live ??= 'false'")
        page = context.new_page()
        page.set_default_timeout(SHORT_MS)
        yield page


@contextmanager
def visiting(page, address):
    """Load the web UI in a tab; at the end nothing outside was asked, and no script has failed."""
    asked = []
    failures = []
    listeners = {
        "request": lambda request: asked.append(request.url),
        "pageerror": lambda error: failures.append(str(error)),
        "console": lambda message: failures.append(message.text) if is_failure(message) else None,
        "dialog": lambda dialog: dialog.accept() if dialog.type == "confirm" else failures.append(dialog.message),
    }
    for event, listener in listeners.items():
        page.on(event, listener)
    try:
        is_signed_in = page.url.startswith(f"{address}/")
        page.goto(address if is_signed_in else f"{address}/?token={TOKENS[address]}")
        wait_until_ready(page)
        yield page
    finally:
        for event, listener in listeners.items():
            page.remove_listener(event, listener)
    foreign = [url for url in asked if not url.startswith((address, "data:", "blob:"))]
    assert not foreign and not failures, (foreign, failures)


@contextmanager
def looking(chromium, address, **settings):
    """Open the web UI in a fresh browser."""
    with opening_tab(chromium, **settings) as page, visiting(page, address):
        yield page


@pytest.fixture(scope="module")
def tab(chromium):
    """A tab that has compiled the scripts once loads them in half the time."""
    with opening_tab(chromium) as page:
        yield page


@pytest.fixture
def page(tab, served):
    try:
        with visiting(tab, served):
            yield tab
    finally:  # the next test starts afresh
        tab.goto(f"{served}/static/access.js")  # no script runs here that would store something again
        tab.evaluate("sessionStorage.clear(); localStorage.removeItem('live')")
        tab.unroute_all()
        tab.set_viewport_size(WINDOW)
        tab.request.post(f"{served}/api/remember", data={"settings": {}, "output": ""})


def wait_until_ready(page):
    """The buttons do nothing until the scripts have the server's setup."""
    shown_in(page.locator("#output-folder"), "Results go to")


def reload(page):
    page.reload()
    wait_until_ready(page)


def button(page, name):
    return page.get_by_role("button", name=name, exact=True)


def control(page, label):
    return page.get_by_label(label, exact=True)


def type_custom(page, label, text):
    control(page, label).select_option(label="Custom")
    control(page, f"Custom {label.lower()}").fill(text)


def unfold(page, group):
    button(page, f"More {group} settings").click()


def box(page, selector):
    return page.locator(selector).bounding_box()


def drag(page, x, y, to_x, to_y):
    page.mouse.move(x, y)
    page.mouse.down()
    page.mouse.move(to_x, to_y, steps=2)
    page.mouse.up()


def command_has(page, words):
    until(page, f"document.querySelector('#command').value.includes({words!r})")


def shown_in(box, words, timeout=SHORT_MS):
    box.filter(has_text=words).wait_for(timeout=timeout)


def until(page, condition, timeout=SHORT_MS):
    page.wait_for_function(f"() => {condition}", timeout=timeout)


def open_source(page, name, size="x2"):
    control(page, "Resolution").select_option(size)
    page.get_by_label("Path of a file").fill(name)
    button(page, "Open").click()
    shown_in(page.locator("#files [aria-current=true]"), name)
    page.locator("#summary").wait_for()


def start(page, name=None):
    """Click the start button. name: of the result, since the tests of a file share one folder."""
    if name:
        control(page, "File name").fill(name)
        control(page, "File name").press("Tab")
    page.locator("#restore").click()


def job(page, name):
    return page.locator("#queue li").filter(has=page.get_by_text(name, exact=True))


def clear(page, name):
    button(page, f"Clear {name}").click()
    job(page, name).wait_for(state="detached")
