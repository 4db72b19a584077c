"""Define the command `osediff-video restore`."""

from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from cli.flags import SPECS, flag, flags
from cli.help import OUTPUT, command, option
from cli.jobs.library import pop_library
from cli.jobs.sources import expanded
from cli.model_options import image_options, model_options
from cli.presets import preset_option
from cli.printing import say
from cli.video_options import (
    encoding,
    night_options,
    on_done_option,
    threads_option,
    verbose_option,
    video_options,
    writing_options,
)
from image_core.device.own_process import setting_up
from image_core.options.spec import specs_of
from osediff_video.files.suffixes import CONTAINERS
from osediff_video.options.video import VideoOptions

EXAMPLES = {
    "Restore a folder into Family_restored": "Family",
    "See the plan and the equivalent commands": "Family -o TV --dry-run",
    "Also correct faded colour, and remove the camera's shake": "Family --restore-color --stabilize",
    "Correct one result; later runs keep that": "Family/a.jpg -o TV --rotate 90 --brightness auto --overwrite",
}
BRIEF_HELP = frozenset({
    "--output", "--format", "--dry-run", "--overwrite", "--model", "--size", "--rotate", "--crop", "--brightness",
    "--white-balance", "--restore-color", "--faces", "--help", "--help-all",
})  # fmt: skip
OWN_OR_ABSENT = ("size", "audio", "keep_date", "fps", "shots")


@command(examples=EXAMPLES, common=BRIEF_HELP)
@click.argument(
    "sources", nargs=-1, required=True, type=click.Path(path_type=Path, readable=False), metavar="SOURCE..."
)
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    metavar="FOLDER",
    help="Folder of the results, or one earlier result to redo.  "
    "[default: SOURCE_restored; for files or several sources, restored]",
)
@option(
    OUTPUT,
    "--format",
    type=click.Choice([suffix[1:] for suffix in CONTAINERS]),
    metavar="TYPE",
    help="File type of the videos, such as mp4, mkv or mov.  [default: mp4, unless the preset or codec needs another]",
)
@option(OUTPUT, "--dry-run", is_flag=True, help="Only print the plan and the equivalent commands.")
@option(
    OUTPUT,
    "--root",
    type=click.Path(path_type=Path),
    metavar="FOLDER",
    help="Folder whose layout the output mirrors, to redo one file of it.  [default: each SOURCE]",
)
@option(
    OUTPUT,
    "--overwrite",
    is_flag=True,
    help="Replace results that were made with other options. With --restart, all. An edited one is moved aside.",
)
@option(OUTPUT, "--restart", is_flag=True, help="Discard unfinished work and start over.")
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Report progress as JSON events on standard output.")
@on_done_option
@night_options
@verbose_option
@preset_option
@flag("scale", unset="chosen for each file")
@flag("size")
@model_options
@writing_options
@flag("audio", default="aac")
@flag("keep_date", default=True, show_default=True)
@flags((spec for spec in specs_of(VideoOptions) if spec.name not in OWN_OR_ABSENT), "watch")  # it takes folders too
@threads_option
def restore(sources: tuple[Path, ...], output: Path | None, dry_run: bool, as_json: bool, **values: Any) -> None:
    """Restore the videos and photographs in each SOURCE, a file or a folder with its subfolders.

    The preset, aspect ratio, size and repairs are chosen for each file; options that you pass override them. Videos
    become MP4 files for a TV. An HTML page shows the results. After an interruption, the same command resumes.
    """
    library = pop_library(values)
    passed_on = {name: values.pop(name) for name in ("root", "format", "overwrite", "restart", "on_done")}
    given = collect_given(values)
    with setting_up():
        from cli.jobs.restore_output import JsonRestorePrinter, RestorePrinter
        from osediff_video.workflow.restore import batch
        from osediff_video.workflow.restore.originals import find_originals, is_below_originals

    if output and len(sources) == 1 and is_below_originals(sources[0]):  # a command of the report
        passed_on["root"] = find_originals(sources[0], output)
        sources = (passed_on["root"].joinpath(*sources[0].parts[1:]),)
    paths = [path for source in sources for path in expanded(source)]
    printer = (JsonRestorePrinter if as_json else RestorePrinter)(dry_run)
    try:
        result = batch.restore(
            paths,
            output,
            dry_run=dry_run,
            only_below=library.only_below,
            between=library.between,
            listener=printer,
            **passed_on,
            **given,
        )
    except KeyboardInterrupt:
        say("stopped; finished work is kept. Run the same command again to resume.")
        raise SystemExit(1) from None
    if not dry_run:
        printer.show_result(result)
    if any(item.state == "failed" for item in result.items):
        raise SystemExit(1)


def collect_given(values: dict[str, Any]) -> dict[str, Any]:
    """Return what was typed, as arguments of the library's `restore`. Raises UsageError."""
    ctx = click.get_current_context()
    typed = [name for name in values if ctx.get_parameter_source(name) == ParameterSource.COMMANDLINE]
    images = image_options(values)
    video = video_options(values)
    checked = vars(images) | vars(video) | vars(encoding(values))
    settings = {name: checked[name] for name in typed if name in SPECS}
    if "encoder_options" in typed:
        settings["options"] = checked["options"]
    loading = {name: value for name, value in values.items() if name in typed}  # the model and where it runs
    preset = ctx.meta["preset"][0] if "preset" in ctx.meta else None
    return {"settings": settings, "preset": preset, **loading}
