"""The web UI takes paths as people paste them, works behind a proxy, and tells routine from warnings."""

import os
import sys

import pytest

from cli.web_ui.facts import plan_facts
from cli.web_ui.folders import make_folders
from osediff_video import Encoding, MediaError, VideoOptions, preview, probe
from tests.osediff_video.media.test_crop import framed
from tests.support.media_files import write_video
from tests.support.woven import as_film, moments, write_woven

routes = pytest.importorskip("cli.web_ui.routes")
middleware = pytest.importorskip("cli.web_ui.middleware")


@pytest.fixture
def folders(tmp_path):
    return make_folders((tmp_path,), None, tmp_path / "uploads")


@pytest.mark.parametrize("words", ["~clip.mp4", '"~clip.mp4"', " '~clip.mp4' ", '"{}/~clip.mp4"'])
def test_a_path_may_be_quoted_or_begin_with_a_tilde(folders, tmp_path, words):
    with pytest.raises(MediaError, match="no such file"):
        folders.readable(words.format(tmp_path))
    (tmp_path / "~clip.mp4").touch()
    assert folders.readable(words.format(tmp_path)) == tmp_path / "~clip.mp4"


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"host": "[::1]:7860", "origin": "http://[::1]:7860"}, None),
        ({"host": "localhost:7860", "origin": "https://nas.example", "sec-fetch-site": "same-origin"}, None),
        ({"host": "127.0.0.1:7860", "origin": "http://nas.example", "x-forwarded-host": "nas.example"}, None),
        ({"host": "127.0.0.1:7860", "origin": "http://nas.example"}, 403),
        ({"host": "localhost:7860", "origin": "http://localhost:8000", "sec-fetch-site": "same-site"}, 403),
        ({"host": "localhost.example", "origin": "http://localhost.example", "sec-fetch-site": "same-origin"}, 400),
    ],
)
def test_a_proxy_is_accepted_or_told_what_to_send(headers, status):
    answer = middleware.refusal({name.encode(): value.encode() for name, value in headers.items()}, is_local=True)
    assert answer is None if status is None else answer.status_code == status and b'"error": "' in answer.body


@pytest.mark.skipif(sys.platform != "linux", reason="other systems have no such names")
def test_a_name_that_is_not_utf_8_can_be_downloaded(tmp_path):
    path = tmp_path / os.fsdecode(b"caf\xe9.mp4")
    path.touch()
    assert routes.send(path, path.name).headers["content-disposition"] == 'attachment; filename="caf_.mp4"'


def test_routine_is_no_warning_and_bars_are_offered_for_cropping(folders, tmp_path):
    source = write_woven(tmp_path / "in.mkv", [framed(frame, 12, 12) for frame in as_film(moments(32, 5))])
    facts = plan_facts(probe(source, scale=2), "none", folders)
    assert facts["has_bars"] and facts["notes"][0].startswith("Telecined film")
    assert not facts["warnings"]
    (warning,) = plan_facts(probe(source, scale=2, encoding=Encoding(pix_fmt="yuv422p")), "none", folders)["warnings"]
    assert "yuv422p" in warning and "Colour depth" in warning


@pytest.mark.slow
@pytest.mark.integration
def test_a_preview_by_size_announces_only_the_model_that_runs(tmp_path):
    source, told = write_video(tmp_path / "in.mkv", [0, 512], size=(16, 24)), []
    (tmp_path / "view").mkdir()
    preview(source, tmp_path / "view", at_s=0, video=VideoOptions(size="48x32"), device="cpu", report=told.append)
    assert [line.split()[1] for line in told if line.startswith("model: ")] == ["lite-x2"]
