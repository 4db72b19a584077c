"""Every front end gives the same verdict on a model and its options, before any weights are loaded."""

import re
import shutil
import tempfile
from dataclasses import replace
from fractions import Fraction
from functools import partial
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

import osediff_video
from cli.main import cli
from cli.web_ui.actions import Actions
from cli.web_ui.controls import controls_from
from cli.web_ui.folders import Folders
from cli.web_ui.form import control_name, offered_options
from cli.web_ui.planning import Planner as WebPlanner
from cli.web_ui.queue import Queue
from image_core.bundle import write_config
from image_core.device.memory import Planner
from image_core.kinds import KINDS
from image_core.models.catalogue import resolve_tier
from image_core.upscalers.interface import Prediction, Upscaler
from osediff_video import CheckpointError, OseDiffError, Runner, Task, UpscaleOptions, VideoOptions
from osediff_video.images.png import with_chunks
from osediff_video.options.control_wording import name_controls
from osediff_video.options.model_labels import label_model
from osediff_video.planning.resolve import resolve_job
from tests.osediff_video.media.test_rotation_tag import write_rotated
from tests.support.every_kind import KIND_NAMES, models  # noqa: F401
from tests.support.media_files import write_video
from tests.support.option_trials import SPECS, TRIALS, list_words

JUDGED = [trial for trial in TRIALS if trial.kinds]
CASES = [pytest.param(kind, one.settings, id=f"{one.id}-{kind}") for one in JUDGED for kind in one.kinds.split()]


class Accepted(BaseException):
    """The job has come as far as its weights."""


@pytest.fixture
def job(tmp_path, monkeypatch):
    """A working folder with two sources, in which no model can be loaded and none is installed."""

    def load(*_, **__):
        raise Accepted

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("image_core.models.catalogue.models_folder", lambda: tmp_path / "models")
    monkeypatch.setattr("image_core.upscalers.by_name.load_choice", load)
    monkeypatch.setattr("image_core.upscalers.by_name.load_resize", load)
    monkeypatch.setattr("osediff_video.workflow.cluster.batch.open_pool", load)
    write_video(tmp_path / "in.mkv", [0, 40], time_base=Fraction(1, 1000), last_duration=40)
    Image.fromarray(np.zeros((16, 24, 3), np.uint8)).save(tmp_path / "in.png")
    return tmp_path


def build_options(settings):
    image, video = (
        {name: value for name, value in settings.items() if SPECS[name].owner is owner}
        for owner in (UpscaleOptions, VideoOptions)
    )
    return UpscaleOptions(2, **image), VideoOptions(**video)


def judge(call):
    """Return the refusal of a call, if any, and its notes on options."""
    said = []
    refusal = None
    try:
        call(said.append)
    except Accepted:
        pass
    except OseDiffError as error:
        refusal = str(error)
    except ValueError as error:
        refusal = str(error).partition(" has no effect: ")[2] or repr(error)
    return refusal, [line.removeprefix("note: ") for line in said if "without effect" in line]


def run_command(line, model, settings, report):
    words = list_words(settings)
    if "fast" in settings:  # which has no flag
        Path("fast.toml").write_text("[image]\nfast = true\n")
        words = ["--preset-file", "fast.toml"]
    runner = CliRunner()
    with runner.isolation() as (_, _, output):
        try:
            cli.main([*line.split(), "--scale", "2", "--model", model, *words], standalone_mode=False)
        except Exception as error:
            raise OseDiffError(str(error)) from error
        except SystemExit as error:  # it has reported a file as failed
            raise OseDiffError(output.getvalue().decode()) from error
        finally:
            for said in output.getvalue().decode().splitlines():
                report(said)


def list_commands(settings):
    if "realtime" in settings:
        return ["upscale in.mkv -o -", "upscale in.mkv -o - --dry-run"]
    lines = ["upscale in.mkv", "upscale in.mkv --dry-run", "plan in.mkv"]
    if "uncertainty" not in settings:
        lines += ["probe in.mkv", "preview in.mkv", "restore in.mkv", "restore in.mkv --dry-run", "watch . -o ../out"]
        lines += ["upscale in.mkv --workers 2"]
    if all(SPECS[name].images for name in settings):
        lines += ["image in.png", "image in.png --dry-run", "probe in.png", "restore in.png"]
    return lines


def list_functions(model, settings):
    options, video = build_options(settings)
    target = "-" if video.realtime else "out.mkv"
    given = {"model": model, "options": options}
    calls = {
        "upscale": lambda report: osediff_video.upscale("in.mkv", target, video=video, report=report, **given),
        "probe": lambda report: osediff_video.probe("in.mkv", target, video=video, report=report, **given),
    }
    if not video.realtime:
        frames = [np.zeros((16, 24, 3), np.uint8)]
        calls["frames"] = lambda report: osediff_video.upscale_frames(frames, video=video, report=report, **given)
        calls["preview"] = lambda report: osediff_video.preview("in.mkv", ".", video=video, report=report, **given)
        calls["restore"] = lambda report: osediff_video.restore("in.mkv", model=model, settings=settings, report=report)
    if video == VideoOptions():
        calls["image"] = lambda report: osediff_video.upscale_image("in.png", report=report, **given)
    return calls


def collect_verdicts(model, settings):
    verdicts = {name: judge(call) for name, call in list_functions(model, settings).items()}
    for line in list_commands(settings):
        verdicts[line] = judge(lambda report, line=line: run_command(line, model, settings, report))
    return verdicts


def check_web_ui(model, settings, refusal, notes):
    """The web UI refuses, or disables the control with the same reason and leaves its value out."""
    options, video = build_options(settings)
    chosen = osediff_video.chosen_model(None, options, model=model, video=video)
    assert chosen.refusals[:1] == ((refusal,) if refusal else ())
    assert refusal or list(chosen.ignored) == notes
    if not settings.keys() <= offered_options().keys() - {"temporal"}:  # which only a preset sets
        return
    [(name, value)] = settings.items()
    folders = Folders((Path.cwd(), Path(model).absolute().parent), Path.cwd(), Path.cwd() / "uploads")
    actions = Actions(folders, Queue(Path(tempfile.mkdtemp(dir=".")), print))
    controls = {"model": install(model), "size": "x2", "name": "out.mkv", control_name(name): value}
    file = {"source": "in.mkv", "controls": controls}
    for look in (lambda: actions.look("in.mkv", controls_from(controls)), lambda: WebPlanner(actions).look(file)):
        if name == "strength" and name not in chosen.lacks and value > chosen.max_strength:  # the slider ends there
            assert look().task.options.strength == chosen.max_strength
        elif name in chosen.lacks:
            shown = look().disabled[control_name(name)]
            labelled = (refusal or notes[0]).replace(chosen.name, label_model(chosen.name), 1)
            expected = "this model only resizes" if chosen.name == "none" else name_controls(labelled)
            assert shown.removeprefix("Not available: ").rstrip(".") in expected
        else:
            shown, _ = judge(lambda _, look=look: look())
            assert (shown and shown.removeprefix("in.mkv: ")) == refusal  # a refusal of videos only names the file


def install(model):
    """Return a name by which the web UI takes a model: it opens no bundle outside the models' folder."""
    if not Path(model).is_dir():
        return resolve_tier(model)
    link = Path("models", f"my-{Path(model).name}")
    link.parent.mkdir(exist_ok=True)
    if not link.exists():
        link.symlink_to(model)
    return link.name


def test_every_kind_and_every_option_with_needs_is_tried():
    assert {trial.name for trial in JUDGED} >= {name for name in SPECS if SPECS[name].needs}
    assert {kind for trial in JUDGED for kind in trial.kinds.split()} == set(KIND_NAMES) >= set(KINDS)


@pytest.mark.integration
@pytest.mark.usefixtures("job")
def test_every_verdict_is_tried(models):  # noqa: F811
    def describe_verdict(kind, trial):
        resolved = resolve_job(models[kind], *build_options(trial.settings))
        sentences = [*map(str, resolved.refusals), *resolved.notes]
        name = rf"(?<![\w-]){re.escape(resolved.capabilities.name)} "
        openings = [re.split("[(;]|, which", sentence)[0] for sentence in sentences]
        return tuple(re.sub(name, "", opening) for opening in openings)

    for trial in JUDGED:
        tried = {describe_verdict(kind, trial) for kind in trial.kinds.split()}
        assert {describe_verdict(kind, trial) for kind in KIND_NAMES} == tried, trial.id


@pytest.mark.ci_cases(
    "strength=1.5-cascade",
    "faces=auto-compact",
    "uncertainty=maps-compact",
    "realtime=True-none",
    "realtime=True-compact",
    "realtime=True-seedvr2",
    "reuse=False-distilled",
)
@pytest.mark.integration
@pytest.mark.usefixtures("job")
@pytest.mark.parametrize(("kind", "settings"), CASES)
def test_all_front_ends_agree(models, kind, settings):  # noqa: F811
    verdicts = collect_verdicts(models[kind], settings)
    expected = dict.fromkeys(verdicts, verdicts["probe"])
    if (notes := verdicts["probe"][1]) and "prefilter" not in settings:  # the functions that upscale raise instead
        reason = notes[0].partition("without effect, ")[2]
        expected |= {name: (f"{reason}; leave it out", []) for name in verdicts.keys() & {"upscale", "frames", "image"}}
    if kind == "seedvr2" and "prefilter" in settings:  # which it refuses only for a video
        expected |= {name: (None, []) for name in verdicts if "image" in name or ".png" in name}
    assert verdicts == expected
    check_web_ui(models[kind], settings, *verdicts["probe"])


@pytest.mark.parametrize(
    ("model", "settings", "refusal", "note"),
    [
        ("fast", {"temporal": "latent"}, "does not support --temporal latent", None),
        ("fast", {"fidelity": 0.5}, "has no control --fidelity", None),
        ("fast", {"strength": 1.5}, "takes --strength from 0 to 1, got 1.5", None),
        ("lite", {"prompt": "a cat"}, "accepts only its stored prompts", None),
        ("lite", {"faces": "auto"}, "models pull faces", None),
        ("none", {"prefilter": "lite-x2"}, "restores nothing", None),
        ("none", {"reuse": False}, None, "--no-reuse: without effect"),
        ("lite", {"keep_grid": True}, None, "--keep-grid: without effect"),
        ("lite", {"prefilter": "lite-x2"}, None, "lite includes the restoration"),
        ("lite-x2", {"strength": 0, "denoise": 0.3}, None, "--denoise: without effect, --strength is 0"),
        ("lite", {"strength": 0, "denoise": 0.3}, None, "--denoise: without effect, --strength is 0"),
        ("lite", {"temporal": "off", "cuts": "off"}, None, "--cuts: without effect, --temporal is off"),
        ("lite", {"temporal": "off", "cuts": "off", "dedot": True}, None, None),
        ("lite", {"temporal": "off", "cuts": "off", "color_fix": "adain"}, None, None),
        ("auto", {"prompt_mode": "none"}, None, "lite-x2 reads no prompts"),
        ("auto", {"temporal": "latent", "detail_every": 1}, None, None),
    ],
)
@pytest.mark.usefixtures("job")
def test_verdicts(model, settings, refusal, note):
    resolved = resolve_job(model, *build_options(settings))
    assert [refusal in str(error) for error in resolved.refusals] == [True] * bool(refusal)
    assert [note in sentence for sentence in resolved.notes] == [True] * bool(note)


@pytest.mark.ci_cases("shots")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("model", "settings", "refusal"),
    [
        ("fast", {"shots": "shots.toml"}, "--shots, number 2: lite-x2-small has no control --fidelity"),
        ("fast", {"cuts": "cuts.txt"}, "cuts.txt: no such file"),
        ("fast", {"flow": "raft.pth"}, "raft.pth: no such file"),
        ("best", {}, "models pull best"),
        ("sd21", {}, "models pull sd21"),
        ("lite", {"prefilter": "deh264"}, "models pull deh264"),
    ],
    ids=["shots", "cuts", "flow", "best", "sd21", "deh264"],
)
def test_bad_input_gets_one_verdict(job, model, settings, refusal):
    (job / "shots.toml").write_text("[[shot]]\nnumber = 2\nfidelity = 0.5\n")
    verdicts = collect_verdicts(model, settings)
    for line in ("restore in.mkv", "restore in.mkv --dry-run") if settings.keys() & {"shots", "cuts", "flow"} else ():
        del verdicts[line]  # it has no such flag
    [(given, _)] = {(given, tuple(notes)) for given, notes in verdicts.values()}
    assert refusal in given
    if settings.keys() <= {"prefilter"}:  # the web UI names no files
        actions = Actions(Folders((job,), job, job / "uploads"), None)
        controls = controls_from({"model": model, "size": "x2", **settings})
        assert judge(lambda _: actions.look("in.mkv", controls))[0] == given


def write_hdr_sources(folder):
    write_video(folder / "in.mkv", [0, 40], time_base=Fraction(1, 1000), last_duration=40, tags=(9, 1, 9, 16))
    image = folder / "in.png"
    image.write_bytes(with_chunks(image.read_bytes(), [(b"cICP", bytes([9, 16, 0, 1]))]))


def write_rotated_source(folder):
    write_rotated(folder / "in.mkv", 90)


@pytest.mark.ci_cases("hdr-faces", "rotated-faces")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("write", "settings", "refusal"),
    [
        (write_hdr_sources, {"faces": "auto"}, "--faces is for SDR"),
        (write_hdr_sources, {"restore_color": 1.0}, "--restore-color is for SDR"),
        (write_hdr_sources, {"shots": "shots.toml"}, "--restore-color is for SDR"),
        (write_rotated_source, {"faces": "auto", "keep_rotation": True}, "--faces needs upright frames"),
    ],
    ids=["hdr-faces", "hdr-color", "hdr-shots", "rotated-faces"],
)
def test_what_a_source_rules_out_gets_one_verdict(job, monkeypatch, write, settings, refusal):
    monkeypatch.setattr("image_core.models.download.faces.find_file", Path)
    (job / "shots.toml").write_text("[[shot]]\nnumber = 2\nrestore_color = 1\n")
    write(job)
    options, video = build_options(settings)
    verdicts = {name: given for name, (given, _) in collect_verdicts("fast", settings).items()}
    verdicts["segments"] = judge(partial(run_command, "upscale in.mkv --segments 0", "fast", settings))[0]
    plan = osediff_video.probe("in.mkv", video=replace(video, shots=None))
    [verdicts["web UI"]] = osediff_video.chosen_model(plan, options, model="fast", video=video).refusals
    # restore is asked below; watch loads its model before any file arrives; frames in memory have no tags
    early = {name: given for name, given in verdicts.items() if not name.startswith(("restore", "watch", "frames"))}
    assert {name: refusal in str(given) for name, given in early.items()} == dict.fromkeys(early, True)

    sources = ["in.mkv", "in.png"] if video == VideoOptions() else "in.mkv"
    strict = settings | {"strict": True}  # else it leaves HDR uncorrected
    for planned in osediff_video.restore(sources, "out", model="fast", settings=strict).items:
        assert planned.state == "failed" and refusal in planned.summary


@pytest.mark.integration
def test_faces_are_restored_where_a_rotation_is_not_kept(job, monkeypatch):
    monkeypatch.setattr("image_core.models.download.faces.find_file", Path)
    write_rotated_source(job)
    settings = {"faces": "auto", "keep_rotation": True}
    assert judge(partial(run_command, "upscale in.mkv -o out.gif", "fast", settings))[0] is None


@pytest.mark.integration
@pytest.mark.parametrize("line", ["image in.png", "image in.png --dry-run", "probe in.png"])
def test_what_strict_refuses_of_an_image_is_known_in_advance(job, line):
    Image.new("RGBA", (24, 16), (9, 9, 9, 9)).save(job / "in.png")
    refusal, _ = judge(partial(run_command, f"{line} -o out.jpg", "fast", {"strict": True}))
    assert "with --strict nothing may be lost" in refusal


@pytest.mark.parametrize("line", ["upscale in.mkv", "probe in.mkv", "image in.png --dry-run", "restore in.mkv"])
@pytest.mark.integration
def test_a_preset_is_checked_like_flags(job, line):
    (job / "mine.toml").write_text("[image]\nfidelity = 0.5\n")
    refusal, _ = judge(lambda report: run_command(f"{line} --preset-file mine.toml", "fast", {}, report))
    assert "has no control --fidelity" in refusal


@pytest.mark.integration
@pytest.mark.usefixtures("job")
def test_what_restore_chooses_is_not_checked():
    assert judge(lambda report: run_command("restore in.mkv", "none", {}, report)) == (None, [])
    task = Task(Path("in.mkv"), Path("out.mkv"), model="fast", options=UpscaleOptions(2, fidelity=0.5))
    assert Runner().plan(task, estimate=False).state == "failed"
    assert Runner().plan(replace(task, derived=frozenset({"fidelity"})), estimate=False).state == "planned"


@pytest.mark.slow
@pytest.mark.integration
def test_a_kind_sets_its_own_strength_limit_in_one_entry(job, models, monkeypatch):  # noqa: F811
    monkeypatch.setitem(KINDS, "mine", replace(KINDS["distilled"], max_strength=1.25))
    folder = shutil.copytree(models["distilled"], job / "mine")
    write_config(folder, replace(resolve_job(str(folder)).bundle.config, name="mine", kind="mine"))
    for strength, refusal in ((1.25, None), (1.3, "mine takes --strength from 0 to 1.25, got 1.3")):
        verdicts = collect_verdicts(str(folder), {"strength": strength})
        assert {given and given[: len(refusal)] for given, _ in verdicts.values()} == {refusal}
    assert osediff_video.chosen_model(None, model=str(folder)).max_strength == 1.25


class Nearest(Upscaler):
    def forward(self, batch):
        return [Prediction(image.repeat(2, 0).repeat(2, 1)) for image in batch.images]


@pytest.mark.integration
def test_a_users_upscaler_is_judged_by_its_attributes(job):
    model = Nearest(UpscaleOptions(2), Planner("cpu", 1), "nearest", "nearest 1")
    with pytest.raises(CheckpointError, match="nearest does not support --temporal latent"):
        osediff_video.upscale("in.mkv", model=model, video=VideoOptions(temporal="latent"))
    assert sorted(path.name for path in job.iterdir()) == ["in.mkv", "in.png"]
    with pytest.raises(CheckpointError, match="nearest takes --strength from 0 to 1"):
        model.with_options(UpscaleOptions(2, strength=1.5))
    write_hdr_sources(job)
    faded = model.with_options(UpscaleOptions(2, restore_color=1))
    assert "is for SDR" in Runner().plan(Task(Path("in.mkv"), Path("out.mkv"), model=faded)).reason
    model.has_fidelity = True
    assert model.with_options(UpscaleOptions(2, strength=1.5, fidelity=0.5)).options.strength == 1.5


@pytest.mark.integration
@pytest.mark.parametrize("kind", KIND_NAMES)
def test_a_loaded_model_has_the_capabilities_of_its_bundle(models, kind):  # noqa: F811
    options = UpscaleOptions(2, prefilter="lite-x2" if kind == "community" else None)
    loaded = osediff_video.load_upscaler(models[kind], options, device="cpu")
    assert loaded.capabilities == resolve_job(models[kind], options).capabilities
