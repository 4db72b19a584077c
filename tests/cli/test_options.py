"""Every option of the commands that upscale reaches the library, alone, under the right name and in the right unit.

The library is replaced by recorders; what it does with a value is tested there. A field gets its row by itself.
"""

import json
import re
from contextlib import contextmanager
from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from image_core.options.upscale import UpscaleOptions
from osediff_video import Encoding, VideoOptions
from osediff_video.workflow.batch.videos import VideoWork
from tests.support.option_trials import SPECS, TRIALS, list_words
from tests.support.recorded_calls import OPTIONS, difference, invoke, recorder

CALLS = {UpscaleOptions: "load.options", VideoOptions: "run.options", Encoding: "run.encoding"}


@pytest.fixture(autouse=True)
def _any_model(monkeypatch):
    """The recorders stand for a model that takes every option; test_verdicts.py has the real ones."""
    accepted = SimpleNamespace(accept=lambda *_: None)
    for module in ("api.loading", "workflow.batch.verdicts"):
        monkeypatch.setattr(f"osediff_video.{module}.resolve_job", lambda *_, **__: accepted)


@pytest.fixture
def here(here):
    """The working folder, with the files that the trials name."""
    (here / "SHOTS").rename(here / "shots.toml")
    (here / "cuts.txt").write_text("0.04")
    return here


def make_row(trial):
    """Return the words of a trial, with its flag first, and the values that they must change."""
    words = [*trial.words, *list_words(trial.companions)]
    changes = {f"{CALLS[SPECS[name].owner]}.{name}": value for name, value in trial.settings.items()}
    if trial.name == "keep_grid":
        words += ["--model", "other"]
        changes["load.model"] = "other"
    if trial.name == "size":
        changes["load.any_factor"] = True
    return tuple(words), changes


SHARED = {
    **dict(make_row(trial) for trial in TRIALS if all(SPECS[name].commands != () for name in trial.settings)),
    ("--model", "other"): {"load.model": "other"},
    ("--device", "cuda:1"): {"load.device": "cuda:1"},
    ("--engine", "kernel"): {"load.engine": "kernel"},
    ("--precision", "bf16"): {"load.precision": "bf16"},
    ("--overwrite",): {"run.overwrite": True},
    ("--output", "OTHER.mkv"): {"run.target": Path("OTHER.mkv")},
    ("--restart",): {"run.restart": True},
    ("--at", "0.5"): {"run.at_s": Fraction(1, 2)},
    ("--seconds", "2.5"): {"run.seconds": Fraction(5, 2)},
}

TESTED_ELSEWHERE = {
    *("--json", "--estimate", "--verbose", "--dry-run"),  # with what is printed
    "--threads",  # tests/osediff_video/run/test_processes.py
    "--on-done",  # tests/osediff_video/workflow/test_watch.py
    *("--only-below", "--between", "--background", "--name"),  # test_library.py
    "--preset-file",  # test_presets.py
    "--format",  # test_folders_and_albums.py
    *("--segments", "--allow-mixed", "--workers", "--cluster"),  # below, as the next three
    *("--worker-cores", "--ship-input", "--allow-public"),
}


def list_rows(command, without=()):
    """Return the flag, the words and the changes of each shared row. Every other option must be named in `without`."""
    rows = []
    for words, changes in SHARED.items():
        for flag in {words[0], words[0].replace("--no-", "--")} & OPTIONS[command] - set(without):
            rows.append((flag, words, changes))
    missing = OPTIONS[command] - {flag for flag, _, _ in rows} - set(without)
    assert not missing, f"{command}: no row for {missing}"
    return rows


def record(monkeypatch, *words):
    """Return what the library is called with by a command that upscales, previews or plans."""
    calls = {}
    load = recorder(calls, "load", ("model", "options"), result="the upscaler")
    monkeypatch.setattr("osediff_video.api.loading.load_upscaler", load)
    job = recorder(calls, "run", ("order", "upscaler"), ends=True)
    monkeypatch.setattr(VideoWork, "run", lambda work, _: job(work.task.order, work._load()))
    sample = ("source", "file", "upscaler", "encoding", "options", "at_s", "seconds", "progress")
    monkeypatch.setattr("osediff_video.workflow.preview.sample.make_sample", recorder(calls, "run", sample, ends=True))
    monkeypatch.setattr(
        "image_core.upscalers.choice.choose_model", recorder(calls, "load", ("model", "device", "precision"))
    )
    monkeypatch.setattr("osediff_video.planning.plan.plan_video", recorder(calls, "run", ("order",), ends=True))
    invoke(*words)
    return {key: value for key, value in calls.items() if key != "run.file"}  # of a temporary folder


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("command", ["upscale", "preview", "probe", "plan"])
@pytest.mark.usefixtures("here")
def test_every_shared_option_reaches_the_library(command, monkeypatch):
    before = record(monkeypatch, command, "in.mkv", "--scale", "2")
    own = {"--output", "--overwrite"} if command == "preview" else set()  # see the test of where it writes
    for flag, words, changes in list_rows(command, TESTED_ELSEWHERE | own):
        changed = difference(before, record(monkeypatch, command, "in.mkv", "--scale", "2", *words))
        if command in ("upscale", "plan"):  # what is planned has the same scale
            assert changed.pop("run.scale", None) == changed.get("load.options.scale")
            assert changed.pop("run.keeps_private", True) == (flag != "--output")
        if flag in ("--scale", "--size"):  # part of the default name
            changed.pop("run.target", None)
        if flag == "--size":
            changed.pop("load.options.scale", None)
            changed.pop("run.scale", None)
        assert changed == (select_planned(changes) if command == "probe" else changes), words


def select_planned(changes):
    """Return what `probe` passes on. It loads no model, of whose options only the scale decides the plan."""
    renamed = {key.replace("load.options.scale", "run.scale"): value for key, value in changes.items()}
    return {key: value for key, value in renamed.items() if not key.startswith(("load.options", "load.any_factor"))}


@pytest.mark.usefixtures("here")
def test_options_for_several_processes_reach_the_library(monkeypatch):
    before = record(monkeypatch, "upscale", "in.mkv", "--scale", "2", "--segments", "0-3")
    assert before["run.split"] == (range(4), False) and not before["run.restart"]
    after = record(monkeypatch, "upscale", "in.mkv", "--scale", "2", "--segments", "7", "--allow-mixed")
    assert difference(before, after) == {"run.split": (range(7, 8), True)}
    for words in (
        ["--allow-mixed"],
        ["--segments", "1", "--restart"],
        ["in.png", "--segments", "1"],
        ["--segments", "1", "--workers", "2"],
        ["--worker-cores", "2"],
        ["--workers", "2", "--ship-input"],
        ["--workers", "2", "--allow-public"],
    ):
        assert "Usage:" in invoke("upscale", "in.mkv", *words, code=2)


@pytest.mark.usefixtures("here")
def test_options_for_workers_reach_the_library(monkeypatch):
    def call(*words):
        calls = {}
        record_call = recorder(calls, "run", ("order", "settings", "model", "images"), ends=True)

        def upscale_batch(runner, tasks, settings):
            record_call(tasks[0].order, settings, tasks[0].model, tasks[0].options, **runner.models.backend)

        monkeypatch.setattr("osediff_video.workflow.cluster.batch.upscale_batch", upscale_batch)
        invoke("upscale", "in.mkv", "--scale", "2", *words)
        return calls

    before = call("--cluster", "auto")
    assert before["run.settings.cluster"] == "auto" and before["run.images.scale"] == 2
    for words, changes in (
        (["--workers", "3"], {"run.settings.workers": 3}),
        (["--worker-cores", "2"], {"run.settings.cores": 2}),
        (["--ship-input"], {"run.settings.ship_input": True}),
        (["--allow-public"], {"run.settings.public": True}),
        (["--allow-mixed"], {"run.settings.mixed": True}),
        (["--restart"], {"run.restart": True}),
        (["--overwrite"], {"run.overwrite": True}),
        (["--model", "other"], {"run.model": "other"}),
        (["--device", "cpu"], {"run.device": "cpu"}),
        (["--precision", "bf16"], {"run.precision": "bf16"}),
        (["--engine", "kernel"], {"run.engine": "kernel"}),
        (["--crf", "40"], {"run.encoding.crf": 40.0}),
        (["--temporal", "off"], {"run.options.temporal": "off"}),
    ):
        assert difference(before, call("--cluster", "auto", *words)) == changes
    assert call("--workers", "2")["run.settings.cluster"] is None


def test_preview_writes_where_it_is_told(here, monkeypatch):
    calls = {}
    check = recorder(calls, "check", ("source", "target", "overwrite"), ends=True)
    monkeypatch.setattr("osediff_video.files.target.check_target", check)
    invoke("preview", "in.mkv")
    assert calls["check.target"] == here / "in_preview.mp4" and calls["check.overwrite"] is False
    invoke("preview", "in.mkv", "--output", "OTHER.mkv", "--overwrite")
    assert calls["check.target"] == Path("OTHER.mkv") and calls["check.overwrite"] is True


@pytest.mark.usefixtures("here")
def test_every_option_of_compare_reaches_the_library(monkeypatch):
    def call(*words):
        calls = {}
        monkeypatch.setattr("osediff_video.sources.comparison.open_comparison",
                            recorder(calls, "open", ("first", "second", "layout")))  # fmt: skip
        monkeypatch.setattr(
            "osediff_video.planning.plan.plan_opened", recorder(calls, "run", ("opened", "order"), ends=True)
        )
        invoke("compare", "in.mkv", "in.mkv", *words)
        return calls

    before = call()
    assert before["run.target"] == Path("in_vs_in.mp4")
    assert difference(before, call("--layout", "wipe")) == {"open.layout": "wipe"}
    for _, words, changes in list_rows("compare", {"--layout", "--verbose"}):
        assert difference(before, call(*words)) == changes, words


@pytest.mark.usefixtures("here")
def test_every_option_of_watch_reaches_the_library(monkeypatch):
    def call(*words):
        calls = {}
        files = recorder(calls, "files", ("folder", "settle_s"), result=[Path("IN/in.mkv")])
        monkeypatch.setattr("osediff_video.workflow.batch.watch.complete_files", files)
        return record(monkeypatch, "watch", "IN", "-o", "OUT", "--scale", "2", *words) | calls

    Path("IN").mkdir()
    Path("in.mkv").rename("IN/in.mkv")
    before = call()
    assert before["files.folder"] == Path("IN") and before["run.target"] == Path("OUT/in_x2.mkv")
    own = {"--output", "--settle", "--once", "--verbose", "--threads", "--preset-file", "--on-done"}
    own |= {"--only-below", "--between", "--background", "--name"}
    assert OPTIONS["watch"] >= own
    for flag, words, changes in list_rows("watch", own):
        changed = difference(before, call(*words))
        if flag in ("--scale", "--size"):  # part of the name
            assert changed.pop("run.target") != before["run.target"]
            assert changed.pop("run.scale", None) == changed.get("load.options.scale")
            assert changed.pop("run.keeps_private", True)
        if flag == "--size":
            changed.pop("load.options.scale", None)
        assert changed == changes, words
    assert call("--output", "ELSE")["run.target"] == Path("ELSE/in_x2.mkv")
    assert difference(before, call("--settle", "3")) == {"files.settle_s": 3.0}
    assert difference(before, call("--once")) == {"files.once": True}


@pytest.mark.usefixtures("here")
def test_every_option_of_image_reaches_the_library(monkeypatch):
    def call(*words):
        calls = {}

        class Upscaler:
            has_user_code = False
            is_automatic = False
            identity, progress, generative, options = "lite 0123456789abcdef", None, False, UpscaleOptions()
            prefilter, guarded, name = None, False, "lite"
            report = print

            def with_damage_sample(self, _):
                return self

            def for_factor(self, _):
                return self

            def upscale_arrays(self, _, shape):
                calls["size"] = shape
                return [np.zeros((*shape, 3), np.uint8)]

        load = recorder(calls, "load", ("model", "options"), result=Upscaler())
        monkeypatch.setattr("osediff_video.api.loading.load_upscaler", load)
        spread = recorder(calls, "spread", ("upscaler", "image", "draws"))
        monkeypatch.setattr("image_core.upscalers.uncertainty.measure_spread", spread)
        write_map = recorder(calls, "map", ("path", "result"))
        monkeypatch.setattr("osediff_video.images.uncertainty_maps.write_map", write_map)
        write = recorder(calls, "write", ("target", "image"))

        @contextmanager
        def writing_beside(target, image, *_):
            write(target, image)
            yield target

        def place_result(_part, target, _record, *, overwrite, **_):
            calls["write.overwrite"] = overwrite
            target.write_bytes(b"image")
            written.append(target)
            return []

        written = []
        monkeypatch.setattr("osediff_video.run.image_job.writing_beside", writing_beside)
        monkeypatch.setattr("osediff_video.run.image_job.place_result", place_result)
        said = invoke("image", "in.png", "--scale", "2", *words, code=0)
        calls["said"] = re.sub("^hint: .*\n", "", said)  # tested in test_default_image_model.py
        for target in written:
            target.unlink()
        return {key: value for key, value in calls.items() if not isinstance(value, np.ndarray)}

    before = call()
    own = {"--output", "--overwrite", "--json", "--size", "--uncertainty", "--draws", "--seed", "--record"}
    own |= {"--verbose", "--dry-run", "--threads", "--preset-file", "--on-done", "--format"}  # see TESTED_ELSEWHERE
    own |= {"--as-published", "--strict"}  # in test_as_published.py and tests/osediff_video/metadata
    own |= {"--rotate", "--crop"}  # in test_rotate.py
    for flag, words, changes in list_rows("image", own):
        changed = difference(before, call(*words))
        if flag == "--scale":
            scale = changes["load.options.scale"]
            assert changed.pop("size") == (16 * scale, 24 * scale)
            assert changed.pop("write.target") == Path(f"in_x{scale}.png")
            del changed["said"], changed["write.image.record.text"]
        assert changed == changes, words
    assert call("--output", "a.tif")["write.target"] == Path("a.tif")
    assert call("--overwrite")["write.overwrite"] is True and before["write.overwrite"] is False
    assert json.loads(call("--json")["said"])["target"] == "in_x2.png"
    assert "2x" in before["write.image.record.text"] and "write.image.record.text" not in call("--no-record")
    assert call("--size", "30x20")["size"] == (20, 30)
    drawn = call("--uncertainty", "map.png", "--draws", "3", "--seed", "9")
    assert drawn["map.path"] == Path("map.png")
    assert (drawn["spread.draws.count"], drawn["spread.draws.seed"]) == (3, 9)


def test_no_command_is_left_out():
    here = {"upscale", "preview", "probe", "plan", "compare", "watch", "image"}
    tools = {"assemble", "still", "train", "finetune", "eval", "presets show"}
    tools |= {f"models {word}" for word in ("remove", "pull", "import", "mix", "export", "verify")}
    assert {command for command, options in OPTIONS.items() if options} == here | tools | {"gui", "bench", "restore"}
