"""Define the command `osediff-video upscale`."""

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.batch import create_models, select_tasks
from cli.jobs.batch_output import FINISHED, PlanPrinter, Printer
from cli.jobs.interrupt import what_is_kept
from cli.jobs.library import Library, pop_library
from cli.jobs.sources import creates_folders, jobs
from cli.jobs.workers import FarmPrinter, by_workers
from cli.printing import say
from cli.single_images import split_sources, upscale_images
from cli.video_options import (
    dry_run_option,
    farm_options,
    job_options,
    library_options,
    on_done_option,
    overwrite_option,
    pop_farm,
    read_settings,
)
from image_core.errors import OutputError
from osediff_video.files.suffixes import CONTAINERS, PIPE
from osediff_video.files.target import list_content
from osediff_video.planning.order import Split
from osediff_video.workflow.batch.default_scale import fit_named_task
from osediff_video.workflow.batch.task import Task
from osediff_video.workflow.cluster.options import FarmOptions

if TYPE_CHECKING:
    from osediff_video.workflow.batch.runner import Runner

EXAMPLES = {
    "Upscale to the next standard resolution": "in.mp4 --size auto",
    "Restore a DVD, as HEVC": "in.mkv --preset-file dvd --codec x265 -o out.mkv",
    "Try ten seconds at twice the resolution": "in.mp4 --scale 2 --start 1:00 --end 1:10",
}


@command(examples=EXAMPLES)
@click.argument(
    "sources", nargs=-1, required=True, type=click.Path(path_type=Path, allow_dash=True), metavar="SOURCE..."
)
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(path_type=Path, allow_dash=True),
    help="File or folder to write, - for standard output. An image sequence stays one unless this names a video.  "
    "[default: beside SOURCE]",
)
@option(
    OUTPUT,
    "--format",
    "container",
    type=click.Choice([suffix[1:] for suffix in CONTAINERS]),
    metavar="TYPE",
    help="File type, such as mp4 or mkv. Also mov, m4v, webm, ts or gif.  [default: the source's, or mkv]",
)
@dry_run_option
@overwrite_option
@option(OUTPUT, "--restart", is_flag=True, help="Discard unfinished work and start over.")
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Report progress as JSON events on standard output.")
@on_done_option
@job_options("upscale")
@library_options
@farm_options
def upscale(
    sources: tuple[Path, ...], output: Path | None, dry_run: bool, as_json: bool, segments: range | None, **values: Any
) -> None:
    """Upscale each SOURCE: a video, an image, a folder of videos, or an image sequence (a folder, or in/%06d.png).

    in.mp4 becomes in_x4.mp4, with its timestamps, audio and subtitles. After an interruption, the same command resumes.
    """
    library = pop_library(values)
    images, videos = split_sources(sources, output)
    if images and segments is not None:
        raise click.UsageError(f"--segments takes one video, and {images[0]} is an image")
    has_succeeded = not images or upscale_images(images, has_videos=bool(videos))
    if videos:
        has_succeeded &= upscale_videos(videos, output, dry_run, as_json, segments, library, values)
    if not has_succeeded:
        raise SystemExit(1)


def upscale_videos(
    sources: tuple[Path, ...],
    output: Path | None,
    dry_run: bool,
    as_json: bool,
    segments: range | None,
    library: Library,
    values: dict[str, Any],
) -> bool:
    """Plan or run the jobs, and return whether all succeeded."""
    tasks = list_tasks(sources, output, values)
    allow_mixed = values["allow_mixed"]
    farm = pop_farm(values)
    check_processes(tasks, segments, farm, allow_mixed)
    if segments is not None:
        tasks = [replace(tasks[0], split=Split(segments, allow_mixed))]
    on_done = values["on_done"]
    check_streams(tasks, segments, farm, as_json, library, on_done)
    models = create_models(values)

    from osediff_video.workflow.batch.runner import Runner

    tasks = [fit_named_task(task, output) for task in library.name_results(tasks, output)]
    check_maps(tasks, may_exist=segments is not None, creates=not dry_run)
    printer = Printer(as_json, is_alone=len(tasks) == 1) if farm is None else FarmPrinter(as_json, tasks)
    if dry_run:
        printer = PlanPrinter(as_json)
    runner = Runner(models, printer, only_below=library.only_below, between=library.between, on_done=on_done)
    selected = [] if dry_run else select_tasks(runner, tasks)
    if dry_run:
        runner.plan_all(tasks)
    elif selected and farm is not None:
        by_workers(runner, selected, farm)
    else:
        run_tasks(runner, selected, printer)
    is_summed = len(tasks) > 1 or printer.skipped.keys() - {FINISHED}
    if dry_run or (is_summed and not as_json and farm is None):
        printer.show_summary()
    return not printer.failed


def list_tasks(sources: tuple[Path, ...], output: Path | None, values: dict[str, Any]) -> list[Task]:
    """Return a task for each video below what was named. Raises UsageError."""
    settings = replace(read_settings(values), overwrite=values["overwrite"], restart=values["restart"])
    label = settings.video.size or f"x{settings.options.scale:g}"
    pairs = jobs(sources, output, label, settings.video, values["container"])
    settings = replace(settings, creates_folder=creates_folders(pairs, sources, output), keeps_private=output is None)
    return [replace(settings, source=source, target=target) for source, target in pairs]


def run_tasks(runner: "Runner", tasks: list[Task], printer: Printer) -> None:
    try:
        runner.run_all(tasks)
    except KeyboardInterrupt:
        task = printer.task
        printer.end_line()
        say(f"{task.source}: stopped{what_is_kept([task.order])}" if task else "stopped; finished work is kept.")
        raise SystemExit(1) from None


def check_processes(tasks: list[Task], segments: range | None, farm: FarmOptions | None, allow_mixed: bool) -> None:
    """Refuse options for several processes that contradict the others. Raises UsageError."""
    if segments is not None and farm is not None:
        raise click.UsageError("--segments are made by this process alone; leave out --workers and --cluster")
    if segments is not None and len(tasks) > 1:
        raise click.UsageError("--segments takes one SOURCE: each has segments of its own")
    if segments is not None and tasks[0].restart:
        raise click.UsageError("--segments cannot start over, since others may be at work; use plan --restart")
    if allow_mixed and segments is None and farm is None:
        raise click.UsageError(
            "--allow-mixed concerns work by several processes; add --segments, --workers or --cluster"
        )


def check_streams(
    tasks: list[Task],
    segments: range | None,
    farm: FarmOptions | None,
    as_json: bool,
    library: Library,
    on_done: list[str] | None,
) -> None:
    """Refuse options that need a finished file, or standard output for themselves. Raises UsageError."""
    is_piped = any(task.target == PIPE for task in tasks)
    if as_json and is_piped:
        raise click.UsageError("--json and --output - would both write to standard output; leave one of them out")
    if on_done and (segments is not None or is_piped):
        raise click.UsageError("--on-done needs a finished file; it goes with neither --segments nor --output -")
    if library.between and (farm is not None or segments is not None or is_piped):
        raise click.UsageError("--between stops and resumes one process that writes files; leave out the other way")


def check_maps(tasks: list[Task], may_exist: bool, creates: bool) -> None:
    """Refuse a folder for maps that cannot work, before the model is loaded.

    may_exist: other processes write maps too. creates: create that folder. Raises OseDiffError or UsageError.
    """
    first = tasks[0]
    if not first.video.uncertainty:
        return
    if sum(not task.skip for task in tasks) > 1:
        raise click.UsageError("--uncertainty takes one video at a time: the maps of several would have the same names")

    from osediff_video.job.folder import job_folder

    folder = Path(first.video.uncertainty)
    may_exist = may_exist or first.overwrite or first.restart or job_folder(first.target).is_dir()
    if not folder.parent.is_dir():
        raise OutputError(f"{folder.parent}: no such folder; create it first")
    if folder.exists() and not folder.is_dir():
        raise OutputError(f"{folder}: exists and is not a folder; choose another folder for maps")
    if folder.is_dir() and list_content(folder) and not may_exist:
        raise OutputError(f"{folder}: holds files already; choose an empty folder for maps, or add --overwrite")
    if creates:
        folder.mkdir(exist_ok=True)
