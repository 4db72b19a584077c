"""Every option of the commands that upscale reaches the library, alone, under the right name and in the right unit.

The library is replaced by recorders; what it does with a value is tested there. A field gets its row by itself.
"""

import json
import re
from contextlib import contextmanager, suppress
from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from image_core.options.upscale import UpscaleOptions
from osediff_video import Encoding, VideoOptions, option_specs
from osediff_video.workflow.batch.videos import VideoWork
from tests.support.recorded_calls import OPTIONS, Row, difference, invoke, recorder

MODEL_CALL, VIDEO, ENCODING = "load.options", "run.options", "run.encoding"


@pytest.fixture(autouse=True)
def _any_model(monkeypatch):
    """The recorders stand for a model that takes every option; test_verdicts.py has the real ones."""
    accepted = SimpleNamespace(accept=lambda *_: None)
    for module in ("api.loading", "workflow.batch.verdicts"):
        monkeypatch.setattr(f"osediff_video.{module}.resolve_job", lambda *_, **__: accepted)


def model(field, value):
    return {f"{MODEL_CALL}.{field}": value}


def video(field, value):
    return {f"{VIDEO}.{field}": value}


def row_of(spec):
    """Return a row with a valid value that is not the default; None where the field suggests none."""
    call = {UpscaleOptions: MODEL_CALL, VideoOptions: VIDEO, Encoding: ENCODING}[spec.owner]
    least, most = spec.range or (0, 40)
    numbers = [round(least) + 1] if spec.integer else [(least + min(most, least + 40)) / 2, least + 0.125]
    candidates = {"bool": [True, False], "number": numbers}.get(spec.kind, [*spec.choices, "X1"])
    for value in candidates:
        with suppress(ValueError):
            if spec.parse(value) not in (spec.default, "auto"):
                return Row(spec.words(value), {f"{call}.{spec.name}": spec.parse(value)})
    return None


SHARED = {
    **{spec.flag: row for spec in option_specs() if (row := row_of(spec))},
    "--scale": Row(["--scale", "3"], model("scale", 3.0)),
    "--negative-prompt": Row(
        ["--guidance", "3", "--negative-prompt", "blurry"], model("negative_prompt", "blurry") | model("guidance", 3.0)
    ),
    "--keep-grid": Row(["--model", "other", "--keep-grid"], model("keep_grid", True) | {"load.model": "other"}),
    "--chroma-shift": Row(["--chroma-shift", "-2.5,0"], video("chroma_shift", "-2.5,0")),
    "--face-strength": Row(["--faces", "--face-strength", "0.5"], model("face_strength", 0.5) | model("faces", "auto")),
    "--force-color": Row(
        ["--restore-color", "1", "--force-color"], model("force_color", True) | model("restore_color", 1)
    ),
    "--tile": Row(["--tile", "256"], model("tile_px", 256)),
    "--tiny-decoder": Row(["--tiny-decoder", "TINY"], model("tiny_decoder", "TINY")),
    "--crop": Row(["--crop", "16x8+2+2"], video("crop", "16x8+2+2")),
    "--model": Row(["--model", "other"], {"load.model": "other"}),
    "--device": Row(["--device", "cuda:1"], {"load.device": "cuda:1"}),
    "--engine": Row(["--engine", "kernel"], {"load.engine": "kernel"}),
    "--precision": Row(["--precision", "bf16"], {"load.precision": "bf16"}),
    "--size": Row(["--size", "300x100"], video("size", "300x100") | {"load.any_factor": True}),
    "--start": Row(["--start", "1:02.5"], video("start_s", Fraction(125, 2))),
    "--end": Row(["--end", "2:00"], video("end_s", Fraction(120))),
    "--fps": Row(["--fps", "30000/1001"], video("fps", Fraction(30000, 1001))),
    "--flow": Row(["--flow", "weights.pth"], video("flow", "weights.pth")),
    "--shots": Row(["--shots", "SHOTS"], video("shots", "SHOTS")),
    "--latency": Row(["--realtime", "--latency", "2"], video("latency_s", 2.0) | video("realtime", True)),
    "--uncertainty": Row(["--uncertainty", "MAPS"], video("uncertainty", "MAPS")),
    "--codec": Row(["--codec", "x265"], {f"{ENCODING}.codec": "x265"}),
    "--bitrate": Row(["--bitrate", "2M"], {f"{ENCODING}.bitrate": "2M"}),
    "--preset": Row(["--preset", "slow"], {f"{ENCODING}.preset": "slow"}),
    "--pix-fmt": Row(["--pix-fmt", "yuv444p"], {f"{ENCODING}.pix_fmt": "yuv444p"}),
    "--encoder-option": Row(["--encoder-option", "g=2"], {f"{ENCODING}.options": {"g": "2"}}),
    "--overwrite": Row(["--overwrite"], {"run.overwrite": True}),
    "--output": Row(["--output", "OTHER.mkv"], {"run.target": Path("OTHER.mkv")}),
    "--restart": Row(["--restart"], {"run.restart": True}),
    "--at": Row(["--at", "0.5"], {"run.at_s": Fraction(1, 2)}),
    "--seconds": Row(["--seconds", "2.5"], {"run.seconds": Fraction(5, 2)}),
}


PRINTED = {"--json", "--estimate", "--verbose", "--dry-run"}
"""Changes what is said, not what is done; tested with what is said."""


OF_CORES = {"--threads"}
"""Limits the whole process; tests/osediff_video/run/test_processes.py."""


OF_RESULTS = {"--on-done"}
"""Begins when the work has ended; tests/osediff_video/workflow/test_watch.py."""


OF_LIBRARIES = {"--only-below", "--between", "--background", "--name"}
"""Choose files, names and hours; tests/cli/test_library.py."""


OF_FILES = {"--preset-file"}
"""Changes the defaults of all others; tests/cli/test_presets.py."""


OF_A_FARM = {
    "--segments",
    "--allow-mixed",
    "--workers",
    "--cluster",
    "--worker-cores",
    "--ship-input",
    "--allow-public",
}
"""Leave the way of `upscale_video`; tested below."""


NOT_OF_PREVIEW = {"--output", "--overwrite"}


def record_jobs(monkeypatch, calls):
    """End the runner's work on a video once it has its order and its model."""
    job = recorder(calls, "run", ("order", "upscaler"), ends=True)
    monkeypatch.setattr(VideoWork, "run", lambda work, _: job(work.task.order, work._load()))


def record(monkeypatch, *words):
    """Return what the library is called with by a command that upscales, previews or plans."""
    calls = {}
    load = recorder(calls, "load", ("model", "options"), result="the upscaler")
    monkeypatch.setattr("osediff_video.api.loading.load_upscaler", load)
    record_jobs(monkeypatch, calls)
    sample = ("source", "file", "upscaler", "encoding", "options", "at_s", "seconds", "progress")
    monkeypatch.setattr("osediff_video.workflow.preview.sample.make_sample", recorder(calls, "run", sample, ends=True))
    monkeypatch.setattr(
        "image_core.upscalers.choice.choose_model", recorder(calls, "load", ("model", "device", "precision"))
    )
    monkeypatch.setattr("osediff_video.planning.plan.plan_video", recorder(calls, "run", ("order",), ends=True))
    invoke(*words)
    return {key: value for key, value in calls.items() if key != "run.file"}  # of a temporary folder


@pytest.mark.integration
@pytest.mark.parametrize("command", ["upscale", "preview", "probe", "plan"])
@pytest.mark.usefixtures("here")
def test_every_shared_option_reaches_the_library(command, monkeypatch):
    before = record(monkeypatch, command, "in.mkv", "--scale", "2")
    missing = OPTIONS[command] - set(SHARED) - PRINTED - OF_CORES - OF_FILES - OF_A_FARM - OF_RESULTS - OF_LIBRARIES
    missing -= {"--format"}  # tests/cli/test_folders_and_albums.py
    assert not missing, f"{command}: no row for {missing}"
    for option in sorted(OPTIONS[command] & set(SHARED)):
        row = SHARED[option]
        if command == "preview" and option in NOT_OF_PREVIEW:
            continue
        after = record(monkeypatch, command, "in.mkv", "--scale", "2", *row.words)
        changes = dict(row.changes)
        if command == "probe":  # loads no model: of its options only the scale and which one decide the plan
            changes = {"run.scale" if key == f"{MODEL_CALL}.scale" else key: value for key, value in changes.items()}
            changes = {key: value for key, value in changes.items() if not key.startswith(MODEL_CALL)}
            changes.pop("load.any_factor", None)
        changed = difference(before, after)
        if command in ("upscale", "plan"):  # what is planned has the same scale
            assert changed.pop("run.scale", None) == changed.get(f"{MODEL_CALL}.scale")
            assert changed.pop("run.keeps_private", True) == (option != "--output")
        for name in ("scale", "size"):  # part of the default name
            if option == f"--{name}":
                changed.pop("run.target", None)
                changed.pop(f"{MODEL_CALL}.scale", None) if name == "size" else None
                changed.pop("run.scale", None) if name == "size" else None
        assert changed == changes, f"{command} {option}"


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


@pytest.mark.usefixtures("here")
def test_every_option_of_assemble_reaches_the_library(monkeypatch):
    def call(*words):
        calls = {}
        monkeypatch.setattr(
            "osediff_video.workflow.cluster.assemble.assemble_job", recorder(calls, "call", ("target",), ends=True)
        )
        invoke("assemble", "out.mkv", *words)
        return calls

    assert OPTIONS["assemble"] == {"--source", "--allow-damaged", "--overwrite", "--json", "--verbose"}
    before = call()
    assert before == {"call.target": Path("out.mkv"), "call.source": None, "call.overwrite": False}
    assert difference(before, call("--source", "a.mkv")) == {"call.source": Path("a.mkv")}
    assert difference(before, call("--overwrite")) == {"call.overwrite": True}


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
    rows = {option: SHARED[option] for option in OPTIONS["compare"] - {"--layout", "--verbose"}}
    rows["--layout"] = Row(["--layout", "wipe"], {"open.layout": "wipe"})
    for option, row in rows.items():
        assert difference(before, call(*row.words)) == row.changes, option


@pytest.mark.usefixtures("here")
def test_every_option_of_watch_reaches_the_library(monkeypatch):
    def call(*words):
        calls = {}
        load = recorder(calls, "load", ("model", "options"), result="the upscaler")
        monkeypatch.setattr("osediff_video.api.loading.load_upscaler", load)
        record_jobs(monkeypatch, calls)
        files = recorder(calls, "files", ("folder", "settle_s"), result=[Path("IN/in.mkv")])
        monkeypatch.setattr("osediff_video.workflow.batch.watch.complete_files", files)
        invoke("watch", "IN", "-o", "OUT", "--scale", "2", *words)
        return calls

    Path("IN").mkdir()
    Path("in.mkv").rename("IN/in.mkv")
    before = call()
    assert before["files.folder"] == Path("IN") and before["run.target"] == Path("OUT/in_x2.mkv")
    assert (
        OPTIONS["watch"] - set(SHARED) - OF_CORES
        == {"--settle", "--once", "--verbose"} | OF_FILES | OF_RESULTS | OF_LIBRARIES
    )
    for option in sorted(OPTIONS["watch"] & set(SHARED) - {"--output"}):
        changed = difference(before, call(*SHARED[option].words))
        if option in ("--scale", "--size"):  # part of the name
            assert changed.pop("run.target") != before["run.target"]
            assert changed.pop("run.scale", None) == changed.get(f"{MODEL_CALL}.scale")
            assert changed.pop("run.keeps_private", True) == (option != "--output")
            changed.pop(f"{MODEL_CALL}.scale") if option == "--size" and f"{MODEL_CALL}.scale" in changed else None
        assert changed == SHARED[option].changes, option
    assert call("--output", "ELSE")["run.target"] == Path("ELSE/in_x2.mkv")
    assert difference(before, call("--settle", "3")) == {"files.settle_s": 3.0}
    assert difference(before, call("--once")) == {"files.once": True}


def test_every_option_of_still_reaches_the_library(monkeypatch):
    def call(*words):
        calls = {}
        make = recorder(calls, "still", ("source", "target"), ends=True)
        monkeypatch.setattr("osediff_video.workflow.preview.still.still", make)
        invoke("still", "in.mkv", "--at", "2", "-o", "out.png", *words)
        return calls

    before = call()
    assert before["still.source"] == Path("in.mkv") and before["still.at_s"] == 2 and before["still.model"] is None
    rows = {
        "--at": Row(["--at", "1:03"], {"still.at_s": 63}),
        "--crop": Row(["--crop", "30x20+1+2"], {"still.crop": "30x20+1+2"}),
        "--aspect": Row(["--aspect", "4:3"], {"still.aspect": "4:3"}),
        "--scale": Row(["--scale", "2"], {"still.scale": 2.0}),
        "--output": Row(["--output", "b.png"], {"still.target": Path("b.png")}),
        "--overwrite": Row(["--overwrite"], {"still.overwrite": True}),
        "--model": Row(["--model", "lite"], {"still.model": "lite"}),
    }
    assert OPTIONS["still"] == set(rows)
    for option, row in rows.items():
        assert difference(before, call(*row.words)) == row.changes, option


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
    own = {
        "--verbose",
        "--output",
        "--overwrite",
        "--json",
        "--size",
        "--uncertainty",
        "--draws",
        "--seed",
        "--preset-file",
    }
    own |= {"--record", "--as-published", "--on-done", "--format"}  # in test_as_published, test_watch and test_cli
    own |= OF_CORES | {"--dry-run", "--strict"}  # the last in tests/osediff_video/metadata
    own |= {"--rotate", "--crop"}  # in test_rotate.py
    assert OPTIONS["image"] - set(SHARED) - own == set()
    for option in sorted(OPTIONS["image"] - own):
        row = SHARED[option]
        changed = difference(before, call(*row.words))
        if option == "--scale":
            assert changed.pop("size") == (48, 72) and changed.pop("write.target") == Path("in_x3.png")
            del changed["said"], changed["write.image.record.text"]
        assert changed == row.changes, option
    assert call("--output", "a.tif")["write.target"] == Path("a.tif")
    assert call("--overwrite")["write.overwrite"] is True and before["write.overwrite"] is False
    assert json.loads(call("--json")["said"])["target"] == "in_x2.png"
    assert "2x" in before["write.image.record.text"] and "write.image.record.text" not in call("--no-record")
    assert call("--size", "30x20")["size"] == (20, 30)
    drawn = call("--uncertainty", "map.png", "--draws", "3", "--seed", "9")
    assert drawn["map.path"] == Path("map.png")
    assert (drawn["spread.draws.count"], drawn["spread.draws.seed"]) == (3, 9)


def test_no_command_is_left_out():
    here = {"upscale", "preview", "probe", "plan", "assemble", "compare", "watch", "still", "image"}
    tools = {"train", "finetune", "eval", "presets show"}
    tools |= {f"models {word}" for word in ("remove", "pull", "import", "mix", "export", "verify")}
    assert {command for command, options in OPTIONS.items() if options} == here | tools | {"gui", "bench", "restore"}
