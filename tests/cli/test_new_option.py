"""A new option is one field: a process in which each class has one more gets everything else from it."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from osediff_video import option_specs
from tests.support.media_files import write_video

ROOT = Path(__file__).parents[2]
PROGRAM = r"""
import dataclasses, json, sys
from importlib.machinery import SourceFileLoader
from pathlib import Path

FIELDS = {
    "osediff_video.options.video": 'made_up: float = option(1.0, help="Amount of glitter.", range=(0, 5), '
    'group="Effects", per_scene=True, before=0.0, ignored_if={"temporal": "off"})',
    "image_core.options.upscale": 'mood: Literal["calm", "wild"] = option("calm", help="The mood.", per_scene=True)',
}
get_code = SourceFileLoader.get_code

def with_one_more_field(loader, name):
    if name not in FIELDS:
        return get_code(loader, name)
    source = loader.get_source(name).replace("    # fmt: on\n", f"    {FIELDS[name]}\n", 1)
    return compile(source, loader.path, "exec")

SourceFileLoader.get_code = with_one_more_field

import click
from click.testing import CliRunner
from cli.jobs.no_effect import without_effect
from cli.main import cli
from cli.model_options import image_options
from cli.video_options import video_options

def said(*words):
    return " ".join(CliRunner().invoke(cli, words).output.split())

def given(command, *words):
    with cli.get_command(None, command).make_context(command, ["in.mkv", "-o", "out", "--scale", "2", *words]) as ctx:
        notes, values = list(without_effect(ctx)), dict(ctx.params)
        return [video_options(values).made_up, image_options(values).mood, *notes]

commands = ("upscale", "plan", "watch", "probe", "preview")
found = {"help": [said(command, "--help-all") for command in commands], "image": said("image", "--help-all")}
found["loaded"] = sorted({"torch", "numpy", "av"} & sys.modules.keys())
found["flag"] = [given(command, "--made-up", "2,5", "--mood", "WILD") for command in commands]
found["range"] = said("upscale", "in.mkv", "--made-up", "6")
found["no effect"] = given("upscale", "--made-up", "2", "--temporal", "off")
Path("own.toml").write_text('[video]\nmade_up = 3\n[image]\nmood = "wild"')
found["preset"] = given("upscale", "--preset-file", "own.toml")

from osediff_video import UpscaleOptions, VideoOptions
from osediff_video.job.manifest import Manifest, build_manifest
from osediff_video.job.order import order_from, order_values
from osediff_video.job.resume import job_defaults
from osediff_video.migrations.settings import migrate_manifest
from osediff_video.planning.order import Order
from tests.support.plain_resize import PlainResize
from osediff_video.planning.plan import plan_video
from osediff_video.shots.shot_list import read_shot_list

try:
    VideoOptions(made_up=6)
except ValueError as error:
    found["python"] = str(error)
Path("shots.toml").write_text('[[shot]]\nnumber = 2\nmade_up = 0.5\nmood = "wild"')
(shot,) = read_shot_list(Path("shots.toml"))
found["scene"] = [shot.video(VideoOptions()).made_up, shot.images(UpscaleOptions()).mood]

orders = [Order(Path("in.mkv"), Path("out.mkv"), 2, options=VideoOptions(made_up=amount)) for amount in (1.0, 2.0)]
usual, other = (build_manifest(plan_video(order), PlainResize()) for order in orders)
old = dataclasses.replace(usual, settings={k: v for k, v in usual.settings.items() if k not in ("made_up", "mood")})
old = Manifest(**migrate_manifest(old.stored_values(), {}, {})[0])
stored = order_values(orders[1])
found["record"] = [usual.changes(other), old.changes(usual), old.changes(other)]
found["record"].append(job_defaults(VideoOptions(), old)["made_up"])
found["order"] = [order_from(stored, Path("out.mkv")).options.made_up]
del stored["options"]["made_up"]
found["order"].append(order_from(stored, Path("out.mkv")).options.made_up)

from cli.web_ui.form import form

found["web"] = [[one.kind, one.label, one.group] for one in (form()["options.made_up"], form()["options.mood"])]

import make_cli, make_python
found["docs"] = [make_cli.reference(), make_python.reference("python.md")]
print(json.dumps(found))
"""


@pytest.mark.slow
def test_one_field_is_all_that_an_option_needs(tmp_path, monkeypatch):
    write_video(tmp_path / "in.mkv", [0, 512], size=(16, 16))
    monkeypatch.syspath_prepend(ROOT / "docs")
    program = f"import sys; sys.path[:0] = {[str(ROOT), *sys.path]!r}\n{PROGRAM}"
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    assert all("Effects: --made-up FLOAT Amount of glitter. [default: 1.0; 0<=x<=5]" in text for text in found["help"])
    assert "--mood [calm|wild]" in found["image"] and "--made-up" not in found["image"]
    assert found["loaded"] == []
    assert found["flag"] == [[2.5, "wild"]] * 5
    assert "--made-up" in found["range"] and "0<=x<=5" in found["range"]
    assert found["python"] == "made_up must be from 0 to 5, got 6"
    assert found["no effect"] == [2, "calm", "--made-up: without effect, --temporal is off"]
    assert found["preset"] == [3, "wild"] and found["scene"] == [0.5, "wild"]
    assert found["record"] == [["made_up was 1.0, is 2.0"], [], ["made_up was 0.0, is 2.0"], 0]
    assert found["order"] == [2, 0]
    assert found["web"] == [["slider", "Made up", "Effects"], ["select", "Mood", "Picture"]]
    assert "--made-up FLOAT" in found["docs"][0] and "`made_up` (default `1.0`): amount of glitter" in found["docs"][1]


@pytest.mark.parametrize("spec", option_specs(), ids=lambda spec: spec.name)
def test_each_field_agrees_with_itself(spec):
    names = [other.name for other in option_specs()]
    assert names.count(spec.name) == 1 and set(spec.ignored_if) <= set(names)
    assert spec.name == "options" or spec.parse(spec.default) == spec.default
    assert spec.checked(spec.before) == spec.before
    assert not (spec.web and spec.kind == "number" and spec.range is None) or spec.optional, "a slider needs a range"
    is_switch = spec.kind == "bool" or spec.bare is not None
    assert spec.bare is None or (spec.parse(True), spec.parse(False)) == (spec.bare, spec.default)
    for wrong in ([], {}, *([] if is_switch else [True]), *([float("nan")] if spec.range else [])):
        with pytest.raises(ValueError, match=spec.name):
            spec.parse(wrong)
