"""Define the command `osediff-video plan`."""

from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.batch import create_models, raise_failure
from cli.jobs.sources import creates_folders, jobs
from cli.verbosity import create_reporter
from cli.video_options import job_options, overwrite_option, read_settings
from osediff_video.workflow.batch.task import Task


@command()
@click.argument("sources", nargs=-1, required=True, type=click.Path(path_type=Path), metavar="SOURCE...")
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    help="File or folder that `upscale` would write.  [default: beside SOURCE]",
)
@overwrite_option
@option(OUTPUT, "--restart", is_flag=True, help="Discard unfinished work and start over.")
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Report as JSON events on standard output.")
@job_options("plan")
def plan(
    sources: tuple[Path, ...], output: Path | None, overwrite: bool, restart: bool, as_json: bool, **values: Any
) -> None:
    """Split the job for each SOURCE into segments that several processes or machines can work on.

    This is not a dry run: to see what a job would do, use `probe` or `upscale --dry-run`.

    The split job is stored beside the output, in a folder ending in .osediff. Run `upscale --segments A-B` with the
    same options on any machine that shares the folder or has a copy of it, then `assemble` once all segments are in
    one folder.
    """
    settings = replace(read_settings(values), overwrite=overwrite, restart=restart)
    pairs = jobs(sources, output, settings.video.size or f"x{settings.options.scale:g}", settings.video)
    tasks = [replace(settings, source=source, target=target) for source, target in pairs]
    check_targets(tasks, creates_folders(pairs, sources, output))
    models = create_models(values)

    from cli.jobs.progress import create_video_printer
    from osediff_video.workflow.batch.runner import try_each
    from osediff_video.workflow.batch.verdicts import Verdicts
    from osediff_video.workflow.batch.videos import announce_split_job, load_job_model
    from osediff_video.workflow.cluster.split import plan_job

    report = create_reporter()
    verdicts = Verdicts(models, report)

    def split(task: Task) -> None:
        verdicts.check_source(task)
        model = load_job_model(task, models, report)
        printer = create_video_printer(task.source, as_json)
        announce = partial(announce_split_job, printer, task, upscaler=model)
        printer.print_split(plan_job(task.order, model, planned=announce))

    has_failed = False
    for failure in try_each(tasks, split, models):
        if len(tasks) == 1:
            raise_failure(failure)
        create_video_printer(failure.task.source, as_json).print_failure(failure.reason)
        has_failed = True
    if has_failed:
        raise SystemExit(1)


def check_targets(tasks: list[Task], creates_folder: bool) -> None:
    """Refuse a target before any job is split. Raises OseDiffError."""
    from osediff_video.files.target import check_target, create_folder
    from osediff_video.planning.kept_names import resolve_frame_names

    for task in tasks:
        if creates_folder:
            create_folder(task.place.parent)
        order, kept = resolve_frame_names(task.order)
        check_target(task.source, task.target, task.overwrite, order.encoding.frames, kept=kept)
