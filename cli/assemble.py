"""Define the command `osediff-video assemble`."""

from functools import partial
from pathlib import Path

import click

from cli.flags import flag
from cli.help import OUTPUT, READING, command, option
from cli.video_options import overwrite_option, verbose_option


@command()
@click.argument("target", type=click.Path(path_type=Path))
@option(
    READING,
    "--source",
    type=click.Path(path_type=Path),
    help="Path of the input on this machine.  [default: the planned one]",
)
@flag("allow_damaged")
@overwrite_option
@verbose_option
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Report as JSON events on standard output.")
def assemble(target: Path, source: Path | None, allow_damaged: bool, overwrite: bool, as_json: bool) -> None:
    """Join the segments of TARGET that `upscale --segments` has encoded.

    All settings are those that `plan` was given; segments that are missing are named.
    """
    from cli.jobs.progress import create_video_printer
    from osediff_video.files.suffixes import job_folder, split_pattern
    from osediff_video.job.first_pass import read_first_pass
    from osediff_video.workflow.batch.task import Outcome, Task
    from osediff_video.workflow.batch.videos import judge_result
    from osediff_video.workflow.cluster.assemble import assemble_job

    planned = read_first_pass(job_folder(split_pattern(target)[0]))
    accepts_damage = allow_damaged or bool(planned and planned.order.options.allow_damaged)
    task = Task(source or target, target, accepts_damage=accepts_damage)
    printer = create_video_printer(task.source, as_json)
    result = assemble_job(target, source=source, overwrite=overwrite, progress=partial(printer.show_progress, task))
    outcome = judge_result(Outcome(task, "planned"), result)
    printer.show_outcome(outcome)
    if outcome.state == "failed":
        raise SystemExit(1)
