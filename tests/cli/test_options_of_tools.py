"""Every option of `assemble`, `still`, `models`, `train`, `finetune` and `eval` reaches the library."""

from pathlib import Path
from typing import NamedTuple

import pytest
from click.testing import CliRunner

from cli.eval import tell
from cli.main import cli
from image_core.errors import OseDiffError
from osediff_video.metrics.table import Table
from tests.support.recorded_calls import OPTIONS, difference, invoke, recorder


class Command(NamedTuple):
    """Hold a command's arguments, the function that it calls, and the names of that function's positional arguments.

    rows: words to add, with the argument that they change and its value.
    usual: what the function gets without those words. unpassed: options that the function does not get.
    """

    words: str
    function: str
    names: str
    rows: dict
    usual: dict | None = None
    unpassed: tuple = ()


INGREDIENTS = ("base", "weights", "vae", "tokenizer", "tagger", "dape", "tiny-decoder")
OF_BUNDLES = {
    "--output here": ("target", Path("here")),
    "--merge": ("merge", True),
    "--prompt a --prompt b": ("prompts", ("a", "b")),
}
COMMANDS = {
    "assemble": Command(
        "out.mkv",
        "osediff_video.workflow.cluster.assemble.assemble_job",
        "target",
        {"--source a.mkv": ("source", Path("a.mkv")), "--overwrite": ("overwrite", True)},
        usual={"target": Path("out.mkv"), "source": None, "overwrite": False},
        unpassed=("--allow-damaged", "--json", "--verbose"),
    ),
    "still": Command(
        "in.mkv --at 2 -o out.png",
        "osediff_video.workflow.preview.still.still",
        "source target",
        {
            "--at 1:03": ("at_s", 63),
            "--crop 30x20+1+2": ("crop", "30x20+1+2"),
            "--aspect 4:3": ("aspect", "4:3"),
            "--scale 2": ("scale", 2.0),
            "--output b.png": ("target", Path("b.png")),
            "--overwrite": ("overwrite", True),
            "--model lite": ("model", "lite"),
        },
        usual={"source": Path("in.mkv"), "at_s": 2, "model": None},
    ),
    "models pull": Command(
        "sd21",
        "image_core.models.download.pull.pull",
        "name target",
        OF_BUNDLES | {"--tagger": ("tagger", True), "--offline": ("offline", True)},
    ),
    "models import": Command(
        "--base b --weights w",
        "image_core.models.importers.osediff.make_bundle",
        "parts target",
        OF_BUNDLES
        | {"--half": ("half", True)}
        | {f"--{part} X": (f"parts.{part.replace('-', '_')}", Path("X")) for part in INGREDIENTS},
    ),
    "models mix": Command(
        "lite lite --output o",
        "image_core.models.mixing.mix_models",
        "first second share target card",
        {
            "--share 0.25": ("share", 0.25),
            "--card card.json": ("card", {"limits": "none"}),
            "--output here": ("target", Path("here")),
        },
    ),
}


@pytest.mark.parametrize("name", COMMANDS)
@pytest.mark.usefixtures("here")
def test_every_option_reaches_the_library(name, monkeypatch):
    command = COMMANDS[name]
    assert OPTIONS[name] == {words.split()[0] for words in command.rows} | set(command.unpassed)
    monkeypatch.setattr("image_core.models.importers.detect.identify_file", lambda _: ("sd21", "weights"))
    monkeypatch.setattr("image_core.models.importers.detect.is_published", lambda *_: True)

    def call(words=""):
        calls = {}
        monkeypatch.setattr(command.function, recorder(calls, "call", command.names.split(), ends=True))
        invoke(*f"{name} {command.words} {words}".split())
        return {key.removeprefix("call."): value for key, value in calls.items()}

    before = call()
    assert before.items() >= (command.usual or {}).items()
    for words, (argument, value) in command.rows.items():
        assert difference(before, call(words)) == {argument: value}, words


def test_an_exported_model_goes_where_it_is_asked_for(monkeypatch, tmp_path):
    calls = {}
    monkeypatch.setattr("image_core.models.onnx_file.export", recorder(calls, "export", ("bundle", "output")))
    invoke("models", "export", "lite", "--output", tmp_path / "a.onnx", code=0)
    assert calls["export.output"] == tmp_path / "a.onnx"


@pytest.mark.usefixtures("here")
def test_remove_asks_unless_told(monkeypatch):
    assert OPTIONS["models remove"] == {"--yes"}
    calls = {}
    remove = recorder(calls, "call", ("name",), result="gone")
    monkeypatch.setattr("image_core.models.catalogue.remove_model", remove)
    CliRunner().invoke(cli, ["models", "remove", "x"], input="n\n")
    assert not calls
    invoke("models", "remove", "x", "--yes", code=0)
    assert calls == {"call.name": "x"}


def test_every_option_of_train_reaches_the_library(here, monkeypatch):
    recipe = here / "r.toml"
    recipe.write_text('name = "r"\n[data]\nfolder = "."\n[loop]\nsteps = 7\n')

    def call(*words):
        calls = {}

        def train_runs(runs, report, minutes, activity):  # noqa: ARG001
            calls.update(folder=runs[-1].folder, steps=runs[-1].recipe.loop.steps, minutes=minutes)
            return [(run, run.recipe.loop.steps) for run in runs]

        monkeypatch.setattr("train.runs.train_runs", train_runs)
        monkeypatch.setattr("train.check.check", lambda runs, _: [f"checked {len(runs)}"])
        monkeypatch.setattr("train.export.check_export", recorder(calls, "check", ("recipe", "path")))
        export = recorder(calls, "export", ("run", "recipe", "path", "commit", "card"), result="there")
        monkeypatch.setattr("train.export.export_run", export)
        calls["said"] = invoke("train", recipe, *words, code=0)
        return calls

    assert OPTIONS["train"] == {"--output", "--set", "--minutes", "--check", "--export", "--commit", "--card"}
    before = call()
    assert before["steps"] == 7 and before["minutes"] == float("inf") and before["folder"] == Path("runs/r")
    assert call("--set", "loop.steps=9")["steps"] == 9
    assert call("--minutes", "2.5")["minutes"] == 2.5
    assert call("--output", "OUT")["folder"] == Path("OUT")
    checked = call("--check")
    assert "checked 1" in checked["said"] and "steps" not in checked
    exported = call("--export", "B", "--commit", "abc", "--card", "card.json")
    assert exported["check.path"] == exported["export.path"] == Path("B")
    assert exported["export.commit"] == "abc" and exported["export.card"] == {"limits": "none"}
    plain = call("--export", "B")
    assert plain["export.commit"] == "" and plain["export.card"] is None


@pytest.mark.usefixtures("here")
def test_every_option_of_finetune_reaches_the_library(monkeypatch):
    def stop(high, output, **more):
        raise OseDiffError(f"{high} {output} {more['low']} {more['model']} {more['minutes']} {more['device']}")

    monkeypatch.setattr("train.finetune.finetune", stop)
    assert OPTIONS["finetune"] == {"--output", "--low", "--model", "--minutes", "--device"}
    assert "A B None None 10.0 auto" in invoke("finetune", "A", "-o", "B", code=1)
    words = ("--low", "C", "--model", "fast", "--minutes", "2.5", "--device", "mps")
    assert "A B C fast 2.5 mps" in invoke("finetune", "A", "-o", "B", *words, code=1)


def test_no_option_of_eval_is_left_out():
    """tests/osediff_video/metrics/test_evaluation.py and test_metrics.py check what each one does to the scores."""
    scores = {"--paper", "--also", "--lpips", "--niqe", "--flow", "--text", "--metrics"}
    assert OPTIONS["eval"] == scores | {"--json", "--csv", "--overwrite"}


def test_one_reason_is_told_once(capsys):
    why = "pyiqa is not installed"
    missing = {"lpips": "no weights", "niqe": f"the metric niqe: {why}", "fid": f"the metric fid: {why}"}
    tell(Table({}, {}, missing=missing), False)
    assert capsys.readouterr().err.splitlines() == ["without lpips: no weights", f"without niqe, fid: {why}"]
