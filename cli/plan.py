"""Define the command `osediff-video plan`."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.batch import create_models, select_tasks
from cli.jobs.batch_output import Printer
from cli.upscale import list_tasks, run_tasks
from cli.video_options import job_options, overwrite_option
from osediff_video.planning.order import Split
from osediff_video.workflow.batch.default_scale import fit_named_task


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
def plan(sources: tuple[Path, ...], output: Path | None, as_json: bool, **values: Any) -> None:
    """Split the job for each SOURCE into segments that several processes or machines can work on.

    This is not a dry run: to see what a job would do, use `probe` or `upscale --dry-run`.

    The split job is stored beside the output, in a folder ending in .osediff. Run `upscale --segments A-B` with the
    same options on any machine that shares the folder or has a copy of it, then `assemble` once all segments are in
    one folder.
    """
    listed = list_tasks(sources, output, values | {"container": None})
    tasks = [replace(fit_named_task(task, output), split=Split()) for task in listed]
    models = create_models(values)

    from osediff_video.workflow.batch.runner import Runner

    printer = Printer(as_json, is_alone=len(tasks) == 1)
    runner = Runner(models, printer)
    run_tasks(runner, select_tasks(runner, tasks), printer)
    if printer.failed:
        raise SystemExit(1)
