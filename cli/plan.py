"""Define the command `osediff-video plan`."""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.sources import creates_folders, jobs
from cli.model_options import build_upscaler, image_options
from cli.video_options import check_named_files, encoding, job_options, overwrite_option, video_options
from osediff_video.options import Order
from osediff_video.suffixes import split_pattern
from osediff_video.workflow.batch.listener import Listener
from osediff_video.workflow.batch.task import Task

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler
    from osediff_video.plan import VideoPlan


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
    images, options, how = image_options(values), video_options(values), encoding(values)
    pairs = jobs(sources, output, options.size or f"x{images.scale:g}", options)
    check_named_files(options)

    from cli.jobs.progress import create_video_printer
    from image_core.errors import OseDiffError
    from osediff_video.farm.planning import plan_job
    from osediff_video.job.resume import resumed_backend
    from osediff_video.sources.kept_names import resolve_frame_names
    from osediff_video.target import check_target, create_folder

    is_created = creates_folders(pairs, sources, output)
    for source, target in pairs:
        if is_created:
            create_folder(split_pattern(target)[0].parent)
        order, kept = resolve_frame_names(Order(source, target, images.scale, how, options))
        check_target(source, target, overwrite, order.encoding.frames, kept=kept)
    upscaler = build_upscaler(images, options, **values)
    failed = 0
    for source, target in pairs:
        printer = create_video_printer(source, as_json)
        try:
            order = Order(source, target, images.scale, how, options, overwrite, restart)
            backend = resumed_backend(order, upscaler, values)
            chosen = build_upscaler(images, options, **(values | backend)) if backend else upscaler
            printer.print_split(plan_job(order, chosen, planned=partial(show_plan, printer, chosen)))
        except OseDiffError as error:
            if len(pairs) == 1:
                raise
            failed += 1
            printer.print_failure(str(error))
    if failed:
        raise SystemExit(1)


def show_plan(listener: Listener, model: "Upscaler", plan: "VideoPlan") -> None:
    from osediff_video.frame_trial import warn_of_room
    from osediff_video.workflow.batch.videos import describe_plan

    listener.show_start(describe_plan(Task(plan.path, plan.target), plan, model))
    if warning := warn_of_room(plan):  # the other processes do not watch the disk
        listener.show_message(f"warning: {warning}")
