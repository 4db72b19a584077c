"""Define the options that say how a video is read and encoded. Shared by every command that handles one."""

import os
from collections.abc import Callable
from dataclasses import fields
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from cli.flags import flags
from cli.help import FARM, LIBRARY, LOADING, OUTPUT, option, together
from cli.jobs.value_types import Segments
from cli.model_options import image_options, model_options, size_options
from cli.presets import preset_settings, without_flag
from cli.verbosity import store_verbose
from image_core.options.spec import specs_of
from osediff_video.options.encoding import Encoding
from osediff_video.options.parsing import parse_size
from osediff_video.options.video import VideoOptions
from osediff_video.workflow.batch.hours import parse_hours
from osediff_video.workflow.batch.task import Task
from osediff_video.workflow.cluster.options import FarmOptions

writing_options = flags(specs_of(Encoding))

verbose_option: Any = option(
    OUTPUT, "-v", "--verbose", is_flag=True, expose_value=False, callback=store_verbose,
    help="Also print the technical details.",
)  # fmt: skip


def limit_threads(_: click.Context, __: click.Parameter, count: int | None) -> None:
    """Set the variables that the kernel, torch, NumPy and OpenCV read."""
    if count:
        os.environ.update(dict.fromkeys(("OMP_NUM_THREADS", "OPENCV_FOR_THREADS_NUM"), str(count)))


threads_option: Any = option(
    LOADING, "--threads", type=click.IntRange(1, 10000), metavar="N", expose_value=False, callback=limit_threads,
    is_eager=True, help="Use about so many cores; decoding and encoding run beside them.  [default: all]",
)  # fmt: skip


def job_options(command: str) -> Any:
    """Return the decorator for all options of the model, the video and the encoder that a command has."""
    of_video = flags((spec for spec in specs_of(VideoOptions) if spec.name != "size"), command)
    return together([verbose_option, size_options, model_options, writing_options, of_video, threads_option])


farm_options = together([
    option(
        FARM, "--segments", type=Segments(), metavar="A-B",
        help="Encode only these segments, counted from 0, of a job that `plan` has split.",
    ),
    option(
        FARM, "--workers", type=click.IntRange(1, 10000), metavar="N",
        help="Number of processes on this machine that encode segments, or the most in a cluster.",
    ),
    option(
        FARM, "--cluster", metavar="ADDRESS",
        help="Ray cluster that encodes segments: HOST:PORT, or auto for the one this machine is part of.",
    ),
    option(
        FARM, "--worker-cores", type=click.IntRange(1, 10000), metavar="N",
        help="Cores of each worker without a GPU.  [default: an even share of this machine, in a cluster 4]",
    ),
    option(FARM, "--ship-input", is_flag=True, help="Send each SOURCE to the machines of the cluster, once."),
    option(FARM, "--allow-public", is_flag=True, help="Accept a cluster at a public address, which is dangerous."),
    option(
        FARM, "--allow-mixed", is_flag=True,
        help="Accept machines with another device, CPU, torch or program version; output may not be bit-exact.",
    ),
])  # fmt: skip

dry_run_option = option(OUTPUT, "--dry-run", is_flag=True, help="Only print the plan, with its time and disk space.")

overwrite_option = option(
    OUTPUT, "--overwrite", is_flag=True, help="Replace an existing output. An edited result is moved aside."
)


def pop_farm(values: dict[str, Any]) -> FarmOptions | None:
    """Take out of `values` what `farm_options` added to it, but for --segments; None where one process does all.

    Raises UsageError.
    """
    workers, cluster, cores = values.pop("workers"), values.pop("cluster"), values.pop("worker_cores")
    ship_input, public, mixed = values.pop("ship_input"), values.pop("allow_public"), values.pop("allow_mixed")
    for name, given in (("--ship-input", ship_input), ("--allow-public", public)):
        if given and cluster is None:
            raise click.UsageError(f"{name} concerns a cluster; add --cluster")
    if workers is None and cluster is None:
        if cores is not None:
            raise click.UsageError("--worker-cores concerns several workers; add --workers or --cluster")
        return None
    return FarmOptions(workers, cluster, cores, ship_input, mixed, public)


def split_command(_: click.Context, __: click.Parameter, words: str | None) -> list[str] | None:
    """Return the words of the command to run on a result. Raises OutputError where there is no such program."""
    if words is None:
        return None

    from osediff_video.workflow.batch.on_done import command_words

    return command_words(words)


on_done_option = option(
    OUTPUT, "--on-done", metavar="COMMAND", callback=split_command,
    help="Command to run on each finished result, whose path is its last argument; no shell reads it.",
)  # fmt: skip


def parsed(parse: Callable[[str], Any]) -> Callable[[click.Context, click.Parameter, str | None], Any]:
    """Return a callback that gives what `parse` makes of the words, and its ValueError as a mistake in typing."""

    def convert(_: click.Context, __: click.Parameter, words: str | None) -> Any:
        try:
            return None if words is None else parse(words)
        except ValueError as error:
            raise click.BadParameter(str(error)) from error

    return convert


night_options = together([
    option(
        LIBRARY, "--only-below", callback=parsed(lambda words: parse_size(words, 9, 16) and words), metavar="SIZE",
        help="Skip videos of this resolution or higher, such as 720p, and earlier outputs of this program.",
    ),
    option(
        LIBRARY, "--between", callback=parsed(lambda words: str(parse_hours(words))), metavar="HH:MM-HH:MM",
        help="Work only during these hours, such as 22:00-07:00, and pause outside them.",
    ),
    option(LIBRARY, "--background", is_flag=True, help="Run at low CPU and disk priority."),
])  # fmt: skip

library_options = together([
    night_options,
    option(
        LIBRARY, "--name", "naming", type=click.Choice(["size", "media-server"]), default="size", show_default=True,
        help="Name of a result: Film_x4.mkv, or as a version that media servers group with its source: "
        "Film - 1080p.mkv.",
    ),
])  # fmt: skip


def video_options(values: dict[str, Any]) -> VideoOptions:
    """Take out of `values` what the options of a video added to it; those a command lacks keep their defaults.

    Raises UsageError.
    """
    names = [field.name for field in fields(VideoOptions) if field.name in values]
    try:
        of_preset = without_flag(VideoOptions) | preset_settings()
        return VideoOptions(**{name: values.pop(name) for name in names}, **of_preset)
    except ValueError as error:
        raise click.UsageError(str(error)) from error


def encoding(values: dict[str, Any]) -> Encoding:
    """Take out of `values` what `writing_options` added to it. Raises UsageError."""
    ctx = click.get_current_context(silent=True)
    typed = {
        name for name in ("crf", "bitrate") if ctx and ctx.get_parameter_source(name) == ParameterSource.COMMANDLINE
    }
    if len(typed) > 1:
        raise click.UsageError("--crf and --bitrate both set the size of the file; leave one of them out")
    named = {name: values.pop(name) for name in Encoding.__dataclass_fields__ if name in values}
    named["bitrate"] = None if "crf" in typed else named["bitrate"]  # a preset's
    try:
        return Encoding(**named, options=dict(values.pop("encoder_options")))
    except ValueError as error:
        raise click.UsageError(str(error)) from error


def read_settings(values: dict[str, Any]) -> Task:
    """Take the options of a video out of `values`, as a task without paths. Raises UsageError."""
    derived = frozenset({"scale"} if values["scale"] is None else ())  # for `fit_task`
    options = image_options(values)
    video = video_options(values)
    return Task(Path(), Path(), False, values["model"], options, video, encoding(values), derived=derived)
