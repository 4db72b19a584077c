"""Define the command `osediff-video watch`."""

from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.batch import create_models
from cli.jobs.batch_output import WatchPrinter
from cli.jobs.library import Library, pop_library
from cli.printing import say
from cli.video_options import job_options, library_options, on_done_option, read_settings
from image_core.errors import OseDiffError
from osediff_video.files.target import create_folder, default_image_target, result_name
from osediff_video.sources.kinds import kind_of
from osediff_video.sources.names import resolved_label
from osediff_video.workflow.batch.default_scale import fit_task
from osediff_video.workflow.batch.naming import add_source_suffix, has_namesake
from osediff_video.workflow.batch.task import Task

WATCHING = "Watching"


@command()
@click.argument("folder", type=click.Path(path_type=Path))
@option(OUTPUT, "-o", "--output", type=click.Path(path_type=Path), required=True, help="Folder for results.")
@option(
    WATCHING,
    "--settle",
    "settle_s",
    type=click.FloatRange(0.1, 3600),
    default=5.0,
    show_default=True,
    help="Seconds, 0.1 to 3600, for which a file must not change before it counts as complete.",
)
@option(WATCHING, "--once", is_flag=True, help="End when everything in FOLDER was handled.")
@on_done_option
@library_options
@job_options("watch")
def watch(
    folder: Path, output: Path, settle_s: float, once: bool, on_done: list[str] | None, **values: Any
) -> None:  # fmt: skip
    """Upscale videos and images that arrive in FOLDER, each when it is complete, until it is interrupted.

    Existing files and subfolders are included, and OUTPUT mirrors the layout of FOLDER. The options are those of
    `upscale`. A file that fails is reported, and retried when it changes. After an interruption, the same command
    resumes.
    """
    library = pop_library(values)
    settings = replace(read_settings(values), creates_folder=True)
    models = create_models(values)

    from osediff_video.workflow.batch.runner import Runner
    from osediff_video.workflow.batch.watch import check_watched, complete_files

    check_watched(folder, output)
    create_folder(output)
    printer = WatchPrinter()
    runner = Runner(models, printer, only_below=library.only_below, between=library.between, on_done=on_done)
    runner.load_model(settings)  # a missing model is reported now, not when a file arrives
    say(f"{folder}: watched; results go to {output}")
    if settings.video.crop:
        say("note: only videos are cropped, since both kinds may arrive; osediff-video image crops images")
    try:
        sources = complete_files(folder, settle_s, output=output, once=once)
        runner.run_all(name_task(one, output / one.relative_to(folder).parent, settings, library) for one in sources)
        printer.show_summary()
    except KeyboardInterrupt:
        printer.end_line()
        say(f"{folder}: no longer watched; what is finished is kept. Run the same command again to resume.")
    if printer.failed:
        raise SystemExit(1)


def name_task(source: Path, folder: Path, settings: Task, library: Library) -> Task:
    """Return the task of a file that has arrived. folder: of its result."""
    return fit_task(settings, partial(name_for_scale, source, folder, library))


def name_for_scale(source: Path, folder: Path, library: Library, settings: Task) -> Task:
    from osediff_video.job.result_store import is_made_of
    from osediff_video.workflow.batch.library import name_version

    is_image = kind_of(source) == "image"
    label = settings.video.size or f"x{settings.options.scale:g}"

    def name_result(path: Path, label: str = label) -> str:
        return default_image_target(path, label).name if is_image else result_name(path, label)

    def is_taken(target: Path) -> bool:
        """Return whether the name may be another file's; a result keeps its name when a namesake arrives."""
        with suppress(OseDiffError, OSError):  # the job names a source that is gone
            if is_made_of(target, source):
                return False
        return has_namesake(source, name_result)

    target = folder / name_result(source, resolved_label(source, label, None if is_image else settings.video))
    video = replace(settings.video, crop=None) if is_image else settings.video
    task = replace(settings, source=source, target=target, is_image=is_image, video=video)
    if library.naming == "media-server" and not is_image:
        return name_version(task, folder, library.only_below, is_taken)
    return replace(task, target=add_source_suffix(source, target)) if is_taken(target) else task
