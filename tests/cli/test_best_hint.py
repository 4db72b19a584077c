"""Users learn of the model `best`, and `restore` takes it for photographs where it is installed."""

import pytest

from image_core.models.catalogue import models_folder
from image_core.models.download.community import write_bundle
from image_core.networks.community.catalogue import entries
from osediff_video import restore
from tests.cli.test_restore import invoke, plan_file, write_clip, write_photo
from tests.support.community_models import compact, write_model


@pytest.fixture(autouse=True)
def new_user(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_data_path", lambda *_, **__: tmp_path / "data")
    monkeypatch.setattr("platformdirs.user_state_path", lambda *_, **__: tmp_path / "state")
    write_photo(tmp_path / "Family/a.png")


@pytest.fixture
def terminal(monkeypatch):
    monkeypatch.setattr("cli.jobs.best_hint.has_terminal", lambda: True)


def install_best(folder):
    entry = entries()["realesr-general"]
    files = {role: write_model(folder / f"{role}.pth", compact(4)) for role in entry.files}
    models_folder().mkdir(parents=True)
    write_bundle(entry, files, models_folder() / entry.name)


def list_hints(*options, source="Family/a.png", command="image"):
    outcome = invoke(command, source, "--scale", "2", "--overwrite", *options)
    assert outcome.exit_code == 0, outcome.output
    return [line for line in outcome.output.splitlines() if "--model best" in line]


def test_only_the_first_job_on_a_terminal_names_best(request):
    assert not list_hints()
    request.getfixturevalue("terminal")
    assert not list_hints("--json") + list_hints("--dry-run") + list_hints("--model", "none")
    [hint] = list_hints()
    assert "models pull best" in hint
    assert not list_hints()
    assert not models_folder().exists()


@pytest.mark.integration
@pytest.mark.usefixtures("terminal")
def test_after_a_video_the_hint_asks_for_no_second_download(tmp_path):
    install_best(tmp_path)
    [hint] = list_hints(source=write_clip(tmp_path / "in.mp4"), command="upscale")
    assert "pull" not in hint


@pytest.mark.usefixtures("terminal")
def test_a_hint_that_cannot_be_remembered_is_left_out(tmp_path):
    (tmp_path / "state").touch()
    assert not list_hints("--model", "fast", "--no-record")


def test_restore_takes_best_for_photographs_unless_something_else_is_asked(tmp_path):
    photo = tmp_path / "Family/a.png"
    assert plan_file(photo).model == "auto-crisp"
    install_best(tmp_path)
    item = plan_file(photo)
    assert item.model == "best"
    assert "best" in item.command
    assert "best" in item.summary
    assert plan_file(photo, model="fast").model == "fast"
    assert plan_file(photo, preset="old-film").model == "auto-crisp"
    assert plan_file(photo, settings={"fast": True}).model == "auto-crisp"  # which best would refuse
    assert plan_file(write_clip(tmp_path / "in.mp4")).model == "auto-crisp"


@pytest.mark.integration
def test_the_report_names_best_while_a_result_lacks_it_and_earlier_results_still_count(tmp_path):
    assert "<code>osediff-video models pull best</code>" in restore("Family").page.read_text(encoding="utf-8")
    install_best(tmp_path)
    write_photo(tmp_path / "Family/b.png", 16, 16)
    assert [item.state for item in restore("Family").items] == ["finished", "done"]
    report = restore("Family", model="best", overwrite=True).page.read_text(encoding="utf-8")
    assert report.count("Model: Best") == 2
    assert "--model best --overwrite." not in report
