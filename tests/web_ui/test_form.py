"""The controls follow from the option fields, and so do the checks of a request and the wording of an error."""

import json
import sys
from pathlib import Path

import pytest
from PIL import Image

from cli.web_ui.actions import Actions
from cli.web_ui.controls import controls_from
from cli.web_ui.entries import Entry, read_entry, write_entry
from cli.web_ui.facts import setup_facts, shortened
from cli.web_ui.folders import make_folders
from cli.web_ui.form import control_name, form
from cli.web_ui.presets import settings_of
from cli.web_ui.queue import Queue
from cli.web_ui.request import Request
from osediff_video import OseDiffError, option_specs, preset_names, read_preset
from osediff_video.options.control_wording import name_controls
from tests.support.media_files import write_video
from tests.support.web_ui_plans import describe_plan

ROOT = Path(__file__).parents[2]


@pytest.fixture
def actions(tmp_path):
    write_video(tmp_path / "in.mp4", [0, 512], size=(16, 24))
    return Actions(make_folders((tmp_path,), None, tmp_path / "uploads"), Queue(tmp_path / "queue", print))


def test_every_offered_option_has_a_control_and_no_help_names_a_flag(actions):
    on_timeline = {"start", "end"}
    assert {control_name(spec.name) for spec in option_specs() if spec.web} - on_timeline <= form().keys()
    setup = json.loads(json.dumps(setup_facts(actions.folders, 1)))
    assert not [one for one in setup["controls"] if "--" in one["help"]]


def test_the_manual_lists_each_control_where_it_is():
    rows = [line.split("|")[1:4] for line in (ROOT / "docs/page.md").read_text("utf-8").splitlines() if "|" in line]
    cells = {group.strip(): rest for group, *rest in rows}
    assert not [one.label for one in form().values() if one.group and one.label not in cells[one.group][one.rare]]


@pytest.mark.parametrize("name", preset_names())
def test_the_controls_can_hold_a_preset_unchanged(actions, name):
    values = settings_of(read_preset(name))
    for key, value in values.items():
        if (steps := form()[key].range) and value != form()[key].auto_value:
            value = float(value)
            assert steps[0] <= value <= steps[1] and value / steps[2] == pytest.approx(round(value / steps[2]))
    words = actions.request("in.mp4", controls_from(values | {"preset": name})).words()
    assert words[5:7] == ["--preset-file", name] and len(words) == 9  # and the size


@pytest.mark.parametrize(
    ("values", "said"),
    [
        ({"options.color_fix": "pink"}, "Colour correction must"),
        ({"options.keep_tones": 3}, "Exact colours must"),
        ({"options.bitrate": "5"}, "Bitrate "),
        ({"options.aspect": "0"}, "Aspect ratio must"),
        ({"denoise": "2"}, "Noise removal must"),
        ({"crf": "fine"}, "Quality (CRF) must"),
        ({"steadiness": "1"}, "Flicker reduction must"),
        ({"crop": "10x"}, "Crop must"),
        ({"crop": "64x16+0+0"}, "in.mp4: the crop 64x16+0+0 reaches beyond the frame of 24x16"),
        ({"size": "4k"}, "“Resolution"),
        ({"options.pix_fmt": "pink"}, "pink"),
        ({"options.shots": "shots.toml"}, "the web UI has no option 'shots'"),
        ({"options.uncertainty": "maps"}, "the web UI has no option 'uncertainty'"),
        ({"options.prefilter": "../other.pth"}, "the web UI has no option 'prefilter'"),
    ],
)
def test_the_error_of_a_wrong_value_names_its_control(actions, values, said):
    with pytest.raises(OseDiffError) as caught:
        actions.add("in.mp4", controls_from(values))
    message = shortened(str(caught.value), actions.folders)
    assert said in message and "\n" not in message and str(actions.folders.output) not in message


def test_messages_name_controls_and_leave_other_words_alone():
    assert (
        name_controls("use --codec x265 or --pix-fmt yuv420p") == "use “Codec: HEVC (H.265)” or “Colour depth: 8-bit”"
    )
    assert (
        name_controls("a smaller --scale or --size, or --tile 512")
        == "a smaller “Resolution”, or the command line's --tile 512"
    )
    for kept in (
        "run uv pip install --python python3 .",
        "my--crop.mp4: no such file",
        "a --size.mp4: is damaged",
        "a --crop b.mp4",
    ):
        assert name_controls(kept) == kept


def test_the_flag_of_every_control_becomes_its_label():
    labels = {control.label for control in form().values()} | {"From", "To"}
    for spec in (spec for spec in option_specs() if spec.web):
        assert name_controls(spec.flag).strip("“”") in labels


def test_what_the_codec_or_the_source_lacks_is_disabled_and_left_out(actions):
    facts = describe_plan(
        actions, "in.mp4", controls_from({"codec": "ffv1", "container": ".mkv", "crf": "20", "size": "x2"})
    )
    options = (
        "bitrate",
        "preset",
        "keep_rotation",
        "detail_every",
        "fidelity",
        "face_strength",
        "force_color",
        "max_zoom",
    )
    assert facts["disabled"].keys() == {"crf", *(f"options.{name}" for name in options)}
    assert "--crf" not in facts["command"] and not facts["warnings"] and facts["model"] == "lite-x2"
    disabled = actions.check({"model": "lite", "strength": 0})["disabled"]
    assert disabled.keys() == {
        "options.adaptive",
        "options.fidelity",
        "options.face_strength",
        "options.force_color",
        "options.max_zoom",
    }
    Image.new("RGB", (24, 16)).save(actions.folders.output / "in.gif", append_images=[Image.new("RGB", (24, 16), 99)])
    assert describe_plan(actions, "in.gif", controls_from({}))["disabled"].keys() >= {"deinterlace", "codec", "crf"}


def test_the_small_installation_offers_lite_and_model_files(actions, monkeypatch):
    (actions.folders.output / "mine.pth").touch()
    monkeypatch.setitem(sys.modules, "torch", None)
    offered = {value for _, value in setup_facts(actions.folders, 1)["models"]}
    assert "auto" in offered and any(name.endswith(".pth") for name in offered)
    facts = describe_plan(actions, "in.mp4", controls_from({"size": "x4"}))
    assert facts["model"] == "lite"


def test_a_stored_job_keeps_its_options_and_names_those_of_another_version(tmp_path):
    request, file = Request("in.mp4", "out.mp4", options={"keep_tones": True}), tmp_path / "1.json"
    write_entry(file, Entry(1, request, (0, 0)))
    assert read_entry(file).request.image_options().keep_tones
    file.write_text(file.read_text().replace('"keep_tones"', '"glitter": 2, "keep_tones"'))
    entry = read_entry(file)
    assert entry.state == "failed" and "glitter" in entry.lines[0] and entry.request == request
