"""Check an installed model's files and its result, and remember the verdict."""

import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import platformdirs

from image_core.bundle import verify_bundle
from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.models import catalogue
from image_core.models.download import faces
from image_core.options.arguments import check_arguments
from image_core.reporting.callbacks import passing_errors
from image_core.storage.files import write_whole
from image_core.storage.json_file import read_object


@dataclass(frozen=True)
class ModelVerdict:
    """Hold the result of `verify_model`.

    problems: what is wrong with the files or the result; empty if the model passed.
    run_s: the time that the test picture took; None if it was not upscaled.
    is_on_gpu: it ran on a GPU.
    """

    problems: tuple[str, ...] = ()
    run_s: float | None = None
    is_on_gpu: bool = False


@check_arguments
def verify_model(name: str, report: Callable[[str], None] = lambda _: None) -> ModelVerdict:
    """Check a model as `models verify --run` does. `list_models` gives the verdict from then on.

    name: one that `list_models` gives as installed. A large model can take minutes without a GPU.
    report: called with a few words at the start of each step. What it raises stops the check.

    Raises ModelNotFoundError for any other name.
    """
    is_installed = faces.is_installed() if faces.is_named(name) else name in catalogue.usable_names()
    if not is_installed:
        raise ModelNotFoundError(f"{name}: is not installed; expected one of {', '.join(catalogue.usable_names())}")
    with passing_errors(report) as begin_step:
        verdict = judge_model(name, begin_step)
    store_verdict(name, verdict)
    return verdict


def judge_model(name: str, begin_step: Callable[[str], None]) -> ModelVerdict:
    begin_step("comparing the files with their hashes")
    try:
        verify_hashes(name)
    except CheckpointError as error:
        return ModelVerdict((str(error),))
    if faces.is_named(name):  # no upscaler, so the test picture does not apply
        return ModelVerdict()
    begin_step("loading the model")
    from osediff_video.workflow.models.trial import check_model  # slow to import, and not needed for a list

    check = check_model(name, loaded=lambda: begin_step("upscaling a test picture"))
    return ModelVerdict(tuple(check.problems), check.run_s, check.is_on_gpu)


def verify_hashes(name: str) -> str:
    """Return a line that says what matched. Raises OseDiffError."""
    if faces.is_named(name):
        return f"{faces.verify_files()}: both files match their hashes"
    bundle = catalogue.find_model(name)
    verify_bundle(bundle)
    if not bundle.kind.is_folder:
        return f"{name}: readable; a file from elsewhere brings no hash to compare it with"
    return f"{bundle.path}: all {len(bundle.config.files)} files match their hashes"


def locate_verdict(name: str) -> Path:
    return platformdirs.user_state_path("osediff", appauthor=False) / "checks" / f"{name}.json"


def stamp_model(name: str) -> int:
    """Return a number that changes when a model is installed again. Raises CheckpointError or OSError."""
    if faces.is_named(name):
        return max(faces.find_file(file).stat().st_mtime_ns for file in faces.HASHES)
    return (catalogue.find_model(name).path / "bundle.json").stat().st_mtime_ns


def store_verdict(name: str, verdict: ModelVerdict) -> None:
    path = locate_verdict(name)
    with suppress(CheckpointError, OSError):  # the caller still gets it
        path.parent.mkdir(parents=True, exist_ok=True)
        write_whole(path, json.dumps(vars(verdict) | {"stamp": stamp_model(name)}))


def read_verdict(name: str) -> ModelVerdict | None:
    """Return the last verdict on this installation of a model; None if there is none, or it cannot be read."""
    try:
        stored = read_object(locate_verdict(name), "a verdict")
        if stored["stamp"] != stamp_model(name):
            return None
        run_s = None if stored["run_s"] is None else float(stored["run_s"])
        return ModelVerdict(tuple(map(str, stored["problems"])), run_s, bool(stored["is_on_gpu"]))
    except CheckpointError, OSError, KeyError, TypeError, ValueError:
        return None
