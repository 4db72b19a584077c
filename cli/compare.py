"""Define the command `osediff-video compare`."""

from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.sources import in_folder
from cli.printing import say, write
from cli.video_options import encoding, overwrite_option, verbose_option, writing_options
from osediff_video.files.privacy import find_guards
from osediff_video.options.specs import LAYOUTS, Layout
from osediff_video.planning.order import Order
from osediff_video.workflow.batch.task import Task


@command()
@click.argument("first", type=click.Path(path_type=Path))
@click.argument("second", type=click.Path(path_type=Path))
@option(OUTPUT, "-o", "--output", type=click.Path(path_type=Path), help="File to write.  [default: beside SECOND]")
@overwrite_option
@verbose_option
@option(
    OUTPUT,
    "--layout",
    type=click.Choice(LAYOUTS),
    default="side",
    show_default=True,
    help="Arrangement: side by side, split by a line, or wipe with a moving divider.",
)
@writing_options
def compare(first: Path, second: Path, output: Path | None, layout: Layout, overwrite: bool, **values: Any) -> None:
    """Combine FIRST and SECOND, two videos or two images, into one to compare by eye; `eval` gives scores.

    Frames are paired in order, or by time if SECOND has a higher frame rate. The audio is taken from SECOND.
    """
    how = encoding(values)

    from osediff_video.files.suffixes import is_image

    images = is_image(second) and second.is_file()
    usual = second.with_name(f"{first.stem}_vs_{second.stem}{'.png' if images else '.mp4'}")
    target = in_folder(output, usual)
    guards = [] if output else [*find_guards(first, target), *find_guards(second, target)]

    from osediff_video.files.target import check_image_target, check_target

    if images:
        from osediff_video.images.image_file import ImageFile, read_image
        from osediff_video.job.ending import place_image
        from osediff_video.sources.comparison import compose

        for source in (first, second):
            check_image_target(source, target, overwrite)
        both = compose(read_image(first).flattened, read_image(second).flattened, layout)
        for note in place_image(target, ImageFile(both), overwrite, guards):
            say(f"note: {note}")
        write(target)
        return

    check_target([first, second], target, overwrite)  # before torch, for which a refusal must not wait

    from cli.jobs.progress import VideoPrinter
    from image_core.upscalers.lanczos import Lanczos
    from osediff_video.planning.plan import plan_opened
    from osediff_video.run.video import require_verified, run_plan
    from osediff_video.sources.comparison import WITHOUT_ANALYSIS, open_comparison

    printer = VideoPrinter(second)
    order = Order(second, target, 1.0, how, WITHOUT_ANALYSIS, overwrite=overwrite)
    plan = plan_opened(open_comparison(first, second, layout), order, sources=(first, second))
    plan = replace(plan, is_private=bool(guards), copies_companions=False)
    progress = partial(printer.show_progress, Task(second, target))
    printer.print_result(require_verified(run_plan(plan, Lanczos(), progress)))
