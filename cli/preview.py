"""Define the commands that look at a moment of a video: `osediff-video preview` and `still`."""

import tempfile
from dataclasses import replace
from fractions import Fraction
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from humanize import naturalsize

from cli.flags import flag
from cli.help import MODEL, OUTPUT, SIZE, command, option
from cli.jobs.sources import in_folder, is_video_folder, sources_below
from cli.jobs.typed import names_folder
from cli.jobs.value_types import Time
from cli.model_options import build_upscaler, image_options
from cli.printing import say
from cli.units import clock
from cli.video_options import encoding, job_options, overwrite_option, video_options
from image_core.storage.parts import name_part
from osediff_video.files.privacy import is_private
from osediff_video.files.suffixes import is_photo, split_pattern
from osediff_video.files.target import create_folder
from osediff_video.planning.default_size import fit_factor
from osediff_video.planning.order import Order
from osediff_video.workflow.batch.task import Task

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler
    from osediff_video.planning.plan import VideoPlan
    from osediff_video.workflow.preview.sample import Sample


@command()
@click.argument("source", type=click.Path(path_type=Path))
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    help="Video to write.  [default: NAME_preview.mp4 beside SOURCE]",
)
@overwrite_option
@option(SIZE, "--at", "at_s", type=Time(), help="Time where the sample begins.  [default: after a third]")
@option(
    SIZE,
    "--seconds",
    type=click.FloatRange(0.1, 60),
    default=3.0,
    show_default=True,
    help="Length of the sample in seconds, 0.1 to 60.",
)
@job_options("preview")
def preview(
    source: Path, output: Path | None, overwrite: bool, at_s: Fraction | None, seconds: float, **values: Any
) -> None:  # fmt: skip
    """Upscale a short sample of SOURCE, show it beside the input, and estimate the time for the whole video.

    SOURCE is a video, an image sequence, or a folder of videos, of which the first is taken. The options are those of
    `upscale`.
    """
    has_scale = values["scale"] is not None
    images, how = image_options(values), encoding(values)
    origin = split_pattern(source)[0].resolve()
    target = in_folder(output, origin.with_name(f"{origin.stem}_preview.mp4"))
    options = video_options(values)
    if is_video_folder(source, output):
        source, *others = sources_below(source, target)
        if others:
            say(f"note: previewing {source}, the first of {len(others) + 1} videos; name another to see that one")

    from osediff_video.files.target import check_target
    from osediff_video.sources.open import open_source

    check_target(source, target, overwrite)  # before torch, for which a refusal must not wait
    if is_photo(source):
        open_source(source, options)  # which knows animations, and refuses one image

    from cli.jobs.progress import VideoPrinter
    from osediff_video.planning.plan import plan_opened
    from osediff_video.sources.comparison import WITHOUT_ANALYSIS, open_comparison
    from osediff_video.workflow.batch.videos import describe_plan
    from osediff_video.workflow.preview.sample import make_sample
    from osediff_video.workflow.preview.side_job import run_side_job

    if not (has_scale or options.effective_size):
        images = replace(images, scale=fit_factor(source, images.scale, options))
    upscaler = build_upscaler(images, options, source, **values)
    task = Task(source, target)
    printer = VideoPrinter(source)
    progress = partial(printer.show_progress, task)

    def show_plan(plan: "VideoPlan", model: "Upscaler") -> None:
        printer.print_headline(replace(describe_plan(task, plan), model=model.name))

    part = name_part(split_pattern(target)[0].absolute())
    with tempfile.TemporaryDirectory(dir=part.parent, prefix=part.name) as folder:
        file = Path(folder) / "sample.mkv"
        sample = make_sample(source, file, upscaler, how, options, at_s, Fraction(seconds), progress, show_plan)
        printer.end()
        order = Order(file, target, 1.0, how, WITHOUT_ANALYSIS, overwrite=overwrite, restart=True)
        plan = plan_opened(open_comparison(source, file, "side", sample.part), order, sources=(source,))
        plan = replace(plan, is_private=output is None and is_private(source, target), copies_companions=False)
        result = run_side_job("writing the comparison", plan)
    for note in result.notes[len(plan.notes) :]:
        printer.print_note(note)
    tell_sample(sample, target)


def tell_sample(sample: "Sample", target: Path) -> None:
    begins_s = float(sample.part.start_s or 0)
    say(f"{target}: {sample.result.frames} frames from {clock(begins_s)}, the input on the left")
    if sample.whole_s is not None:
        say(
            f"measured: {1 / sample.frame_s:.2f} fps; the whole video of about {sample.whole_frames} frames would take "
            f"{clock(sample.whole_s)} (h:mm:ss or m:ss) here, file size about {naturalsize(sample.whole_bytes or 0)}"
        )
    else:
        say(f"measured: {1 / sample.frame_s:.2f} fps; the video does not say how many frames it has")


@command()
@click.argument("source", type=click.Path(path_type=Path))
@option(SIZE, "--at", "at_s", type=Time(), required=True, help="The moment, such as 1:23.4.")
@option(
    SIZE,
    "--crop",
    metavar="WxH+X+Y",
    help="Part of the frame, in its pixels: 300x120+640+200 is 300 wide and 120 high, 640 from the left, 200 from the "
    "top.  [default: all]",
)
@flag("aspect")
@option(SIZE, "--scale", type=float, default=4.0, show_default=True, help="Output size / input size, 1 to 8.")
@option(OUTPUT, "-o", "--output", type=click.Path(path_type=Path), help="Image to write.  [default: beside SOURCE]")
@overwrite_option
@option(
    MODEL,
    "--model",
    default="none",
    show_default=True,
    help="Model that sharpens the result, such as lite. none adds nothing that the video does not hold.",
)
def still(source: Path, at_s: Fraction, output: Path | None, overwrite: bool, model: str, **geometry: Any) -> None:
    """Make one image of a moment of SOURCE, a video, from as many frames around it as help."""
    from osediff_video.workflow.preview.still import still as make

    if output is not None and names_folder(output):
        create_folder(output)
    target = output or source.parent
    name = None if model == "none" else model
    try:
        done = make(source, target, at_s=at_s, model=name, overwrite=overwrite, report=say, **geometry)
    except ValueError as error:
        raise click.UsageError(str(error)) from error
    count = "1 frame: no other helped" if done.frames == 1 else f"{done.frames} frames"
    say(f"{done.target}: {done.width}x{done.height}, made of {count}")
