"""Uploaded files are like opened ones: they keep their date and their companions."""

import os
import shutil

import pytest

from tests.support.browser import LONG_MS, button, control, job, looking, serving_in, shown_in, start
from tests.support.media_files import write_video

pytestmark = pytest.mark.browser

SUBTITLE = "1\n00:00:00,000 --> 00:00:00,040\n{}\n"
DATE_S = 1_000_000_000


def drop(page, *paths):
    session = page.context.new_cdp_session(page)
    data = {"items": [], "files": list(map(str, paths)), "dragOperationsMask": 1}
    for kind in ("dragEnter", "dragOver", "drop"):
        session.send("Input.dispatchDragEvent", {"type": kind, "x": 600, "y": 300, "data": data})


def test_an_upload_keeps_its_date_and_companions_and_its_result_outlives_it(chromium, server, tmp_path):
    own = tmp_path / "own"
    (own / "Subs").mkdir(parents=True)
    (served := tmp_path / "served").mkdir()
    film = write_video(own / "Film.mp4", [0, 512, 1024], size=(48, 64))
    os.utime(film, (DATE_S, DATE_S))
    for name in ("Film.srt", "Film.de.srt", "Subs/French.srt", "Other.srt"):
        (own / name).write_text(SUBTITLE.format(name))

    with serving_in(server, served, tmp_path) as address, looking(chromium, address) as page:
        control(page, "Model").select_option("none")
        drop(page, film, own / "Film.srt", own / "Subs", own / "Other.srt")
        shown_in(page.locator("#companions"), "Film.srt, French.srt")
        shown_in(page.locator("#notice"), "Other.srt: belongs to no open video")
        page.locator("#file-input").set_input_files(own / "Film.de.srt")
        shown_in(page.locator("#companions"), "Film.de.srt")
        assert page.locator("#files li").count() == 1
        start(page)
        shown_in(job(page, "Film.mp4").locator(".state"), "done", LONG_MS)
        assert (served / "Restored/Film.mp4").stat().st_mtime == DATE_S
        copies = {path.name for path in (served / "Restored").glob("*.srt")}
        assert copies == {"Film.srt", "Film.de.srt", "Film.French.srt"}

        button(page, "Close all").click()
        shutil.rmtree(next(tmp_path.glob("osediff/page/uploads/*")))
        button(page, "Compare Film.mp4").click()
        shown_in(page.locator("#view.alone"), "its source is gone")
        with page.expect_download() as download:
            page.get_by_role("link", name="Film.de.srt").click()
        assert download.value.path().read_text() == SUBTITLE.format("Film.de.srt")
