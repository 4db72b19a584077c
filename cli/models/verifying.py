"""Define `models verify`, and the test that ends a pull."""

import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource
from humanize import naturalsize

from cli.help import MODEL, OUTPUT, command, option
from cli.model_options import device_options
from cli.models.options import HERE
from cli.printing import say
from cli.verbosity import print_message
from image_core.errors import OseDiffError, OutputError
from image_core.options.upscale import Engine, Precision
from osediff_video.options.quoting import quote_argument

if TYPE_CHECKING:
    from osediff_video.workflow.models.trial import ModelCheck

RUN_OPTIONS = ("device", "precision", "engine", "output")


@command()
@click.argument("names", nargs=-1, metavar="[NAME]...")
@option(MODEL, "--run", is_flag=True, help="Also upscale a test picture, and compare the result with its original.")
@device_options
@option(OUTPUT, "-o", "--output", type=HERE, help="Folder for the pictures of --run.  [default: in the cache]")
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Print one JSON object per model, for a bug report.")
def verify(
    names: tuple[str, ...],
    run: bool,
    device: str,
    precision: Precision,
    engine: Engine,
    output: Path | None,
    as_json: bool,
) -> None:
    """Compare every file of the models NAME, or of all that are here, with the hashes in their bundles.

    With --run, each upscaler must also give a result that is finite, resembles the original, has its colours and is
    sharper than bicubic. The exit code is 1 if a model fails.
    """
    from image_core.models.catalogue import installed
    from image_core.models.download import faces
    from osediff_video.workflow.models.verdict import verify_hashes

    refuse_unused_options(run)
    present = [*installed(), faces.NAME] if faces.is_installed() else installed()
    has_failed = False
    for name in names or present:
        facts: dict[str, Any] = {"model": name, "problems": []}
        try:
            say(verify_hashes(name))
        except OseDiffError as error:
            say(f"Error: {error}")
            facts["problems"] = [str(error)]
        else:
            if run and should_run(name, is_named=bool(names)):
                facts |= run_check(name, "Error", device, precision, engine, output)
        has_failed |= bool(facts["problems"])
        if as_json:
            click.echo(json.dumps(facts | {"passed": not facts["problems"], "machine": describe_machine()}))
    raise SystemExit(1 if has_failed else 0)


def refuse_unused_options(run: bool) -> None:
    ctx = click.get_current_context()
    for name in RUN_OPTIONS:
        if not run and ctx.get_parameter_source(name) == ParameterSource.COMMANDLINE:
            raise click.UsageError(f"--{name} has no effect without --run; add that")


def should_run(name: str, is_named: bool) -> bool:
    """Return whether --run applies to a model, and say so if it does not."""
    from image_core.models.catalogue import find_model, is_runnable
    from image_core.models.download import faces

    if faces.is_named(name):
        say(f"{name}: not run, as it is no upscaler")
        return False
    if not is_named and not is_runnable(find_model(name)):
        say(f"{name}: not run, as it needs torch")
        return False
    return True


def check_pulled_model(name: str) -> None:
    """Test a model if that is quick, else name the command. The pull has succeeded either way."""
    from osediff_video.workflow.models.trial import is_check_quick

    later = f"osediff-video models verify --run {quote_argument(name)}"
    try:
        if not is_check_quick(name):
            say(f"To test it, which can take minutes without a GPU: {later}")
        elif run_check(name, "warning")["problems"]:
            say("The download is intact, and was kept.")
    except OseDiffError, KeyboardInterrupt:
        say(f"It was not tested. To do that: {later}")


def run_check(
    name: str,
    label: str,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    folder: Path | None = None,
) -> dict[str, Any]:
    """Test a model, print what was found, and return it for JSON. label: precedes the message of a failure."""
    from osediff_video.workflow.models.trial import check_model, write_images

    say(f"{name}: upscaling a test picture")
    check = check_model(name, device, precision, engine, lambda message: print_message(message, verbose=True))
    if check.run_s is not None:
        say(describe_cost(check))
    try:
        paths = write_images(check, Path(name).resolve().name, folder)
    except OutputError as error:
        say(f"note: the pictures were not written: {error}; choose a folder with models verify --run --output")
        paths = {}
    for role, path in paths.items():
        say(f"{role}: {path}")
    if check.problems:
        say(f"{label}: {name} failed the test: {'; '.join(check.problems)}")
        say(advise_retry(name, check, precision))
    else:
        say(f"{name}: passed: {', '.join(f'{key} {value:.2f}' for key, value in check.measures.items())}")
    return vars(check) | {"images": {role: str(path) for role, path in paths.items()}}


def describe_cost(check: "ModelCheck") -> str:
    memory = f"{naturalsize(check.peak_ram_bytes or 0)} of RAM"
    if check.peak_vram_bytes:
        memory += f", {naturalsize(check.peak_vram_bytes)} on the GPU"
    clip = "" if check.frames == 1 else f" a clip of {check.frames} frames"
    return f"loaded in {check.load_s:.1f} s, ran{clip} in {check.run_s:.1f} s; peak memory: {memory}"


def advise_retry(name: str, check: "ModelCheck", precision: Precision) -> str:
    """Return what to try next: the options that rule out half precision, the GPU and our kernel."""
    again = f"osediff-video models verify --run {quote_argument(name)}"
    options = []
    if check.device is not None and precision != "fp32":
        options.append("--precision fp32")
    if check.device is None or check.is_on_gpu:
        options.append("--device cpu")
    if not options:
        return f"The weights may be faulty: use another model, and report the output of {again} --json"
    return (
        f"Try {again} {', then with '.join(options)}; if that passes, use the same option for your files. "
        "For a bug report, add --json."
    )


def describe_machine() -> dict[str, object]:
    """Return the versions and the hardware."""
    import platform
    import sys

    import psutil

    from cli.doctor import gpus
    from image_core.device.installation import record
    from image_core.engines.tuned import machine

    return {
        "osediff-video": record("osediff-video")["Version"],
        "python": platform.python_version(),
        "system": platform.platform(),
        **machine(),
        "ram_bytes": psutil.virtual_memory().total,
        "gpus": gpus() if "torch" in sys.modules else {},  # else the model did not use torch
    }
