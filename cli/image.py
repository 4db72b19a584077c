"""Define the command `osediff-video image`."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from cli.flags import flag
from cli.help import COMMON, MODEL, OUTPUT, UNCERTAINTY, command, option
from cli.jobs.batch import create_models, select_tasks
from cli.jobs.batch_output import ImagePrinter, PlanPrinter
from cli.jobs.image_sources import expand, names_several
from cli.jobs.sources import told_apart, without_results
from cli.jobs.typed import names_folder
from cli.model_options import image_options, model_options
from cli.presets import preset_option, preset_settings
from cli.printing import say
from cli.video_options import dry_run_option, on_done_option, overwrite_option, threads_option, verbose_option
from image_core.errors import OutputError
from image_core.options.upscale import AsPublished, Draws, UpscaleOptions
from osediff_video.files.suffixes import WRITABLE_IMAGES, is_image
from osediff_video.files.target import check_image_target, check_parent
from osediff_video.options.video import VideoOptions
from osediff_video.sources.names import resolved_label
from osediff_video.workflow.batch.task import Task


@command(common=COMMON | {"--rotate", "--brightness", "--white-balance"})
@click.argument("sources", nargs=-1, required=True, metavar="SOURCE...")
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    help="File or folder to write.  [default: beside SOURCE]",
)
@dry_run_option
@overwrite_option
@verbose_option
@option(
    OUTPUT,
    "--format",
    "kind",
    type=click.Choice([suffix[1:] for suffix in WRITABLE_IMAGES]),
    default=None,
    help="Image format, unless OUTPUT names one.  [default: png; dpx and exr stay]",
)
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Report results as JSON, one object per image.")
@flag("record")
@flag("strict")
@on_done_option
@preset_option
@flag("scale", unset="the model's, 4 for auto")
@flag("size")
@flag("rotate")
@flag("crop")
@model_options
@threads_option
@option(
    MODEL,
    "--as-published",
    is_flag=True,
    help="Make images as the authors' test code does, to compare with their paper; OUTPUT is a folder, names stay.",
)
@option(
    UNCERTAINTY,
    "--uncertainty",
    type=click.Path(path_type=Path),
    metavar="MAP.png",
    help="Map of per-pixel uncertainty to write, with a coloured one beside it; a folder for several images.",
)
@flag("draws")
@flag("seed", help="Random seed for --draws and --as-published.")
def image(sources: tuple[str, ...], output: Path | None, dry_run: bool, as_json: bool, **values: Any) -> None:
    """Upscale each SOURCE: an image, a folder of images or a quoted pattern."""
    settings = read_image_settings(output, values)
    found = expand(sources, output)
    several = len(found) > 1 or any(names_several(source) for source in sources)
    several |= settings.as_published is not None and not is_image(output or Path())
    tasks = list_tasks(found, output, several, settings, values["kind"])
    if (maps := values["uncertainty"]) is not None:
        draws = Draws(values["draws"], values["seed"])
        tasks = [replace(task, uncertainty=(get_map_path(task.target, maps, several), draws)) for task in tasks]
        check_maps(tasks, maps, several)
    models = create_models(values)

    from osediff_video.workflow.batch.runner import Runner

    printer = PlanPrinter(as_json) if dry_run else ImagePrinter(as_json, is_alone=len(tasks) == 1)
    runner = Runner(models, printer, on_done=values["on_done"])
    try:
        if dry_run:
            runner.plan_all(tasks)
        else:
            runner.run_all(select_tasks(runner, tasks))
    except KeyboardInterrupt:
        if dry_run or not several or settings.as_published or maps:
            raise
        printer.end_line()
        say("stopped; finished images are kept. Run the same command again to resume.")
        raise SystemExit(1) from None
    printer.show_summary()
    if printer.failed:
        raise SystemExit(1)


def read_image_settings(output: Path | None, values: dict[str, Any]) -> Task:
    """Return the options as a task without paths. Raises UsageError."""
    options = image_options(values)
    size = values["size"]
    preset = preset_settings().get("from_preset")
    try:
        named = {name: values[name] for name in ("size", "record", "strict", "rotate", "crop")}
        video = VideoOptions(**named, from_preset=preset)
    except ValueError as error:
        raise click.UsageError(str(error)) from error
    task = Task(Path(), Path(), True, values["model"], options, video, overwrite=values["overwrite"])
    if not values["as_published"]:
        return task
    return replace(task, as_published=published_wish(options, output, size, values["uncertainty"], values["seed"]))


def list_tasks(
    found: list[tuple[Path, Path]], output: Path | None, several: bool, settings: Task, kind: str | None
) -> list[Task]:
    """Return a task for each image that `expand` found. Raises UsageError or OutputError."""
    is_folder = output is not None and names_folder(output)
    if several and output is not None and not is_folder:
        if is_image(output):
            raise click.UsageError(f"several images need a folder as output, got {output}")
        check_parent(output)
    label = settings.video.size or f"x{settings.options.scale:g}"
    if settings.as_published:
        label = ""
        kind = "png"
    pairs = [
        (path, image_target(path, output, resolved_label(path, label, settings.video), several, below, kind))
        for path, below in found
    ]
    settings = replace(settings, creates_folder=several or is_folder, keeps_private=output is None)
    pairs = without_results(told_apart(pairs, "images"))
    return [replace(settings, source=path, target=target) for path, target in pairs]


def published_wish(
    options: UpscaleOptions, output: Path | None, size: str | None, uncertainty: Path | None, seed: int
) -> AsPublished:
    """Return what --as-published asks for. Raises UsageError for what contradicts it."""
    wish = AsPublished(seed)
    try:
        wish.check(options)
    except ValueError as error:
        raise click.UsageError(str(error)) from error
    if size is not None:
        raise click.UsageError(
            "--as-published goes by --scale, a whole number, as the published code does; leave --size out"
        )
    if uncertainty is not None:
        raise click.UsageError("--as-published makes one draw; leave --uncertainty out, whose map compares several")
    if output is None or (is_image(output) and output.suffix.lower() != ".png"):
        given = "nothing" if output is None else f"{output}"
        raise click.UsageError(f"--as-published keeps names, as PNG: expected -o FOLDER for the results, got {given}")
    return wish


def get_map_path(target: Path, uncertainty: Path, several: bool) -> Path:
    """Return where the map of the result `target` goes."""
    return uncertainty / f"{target.stem}_map.png" if several or names_folder(uncertainty) else uncertainty


def check_maps(tasks: Sequence[Task], uncertainty: Path, several: bool) -> None:
    """Refuse maps that cannot be written, before the model is loaded. Raises UsageError, ImageError, OutputError."""
    from osediff_video.images.uncertainty_maps import overlay_path

    if not names_folder(uncertainty):
        check_parent(uncertainty)
    seen = {task.target.absolute() for task in tasks}
    for task in tasks:
        path = get_map_path(task.target, uncertainty, several)
        if path.suffix.lower() != ".png":
            raise OutputError(f"{path}: a map of uncertainty is a 16-bit PNG; name it .png, or name a folder")
        for target in (path, overlay_path(path)):
            if target.absolute() in seen:
                raise click.UsageError(f"two images would both be written to {target}; use different names or folders")
            seen.add(target.absolute())
            check_image_target(task.source, target, task.overwrite)
            check_parent(target, creates_folder=True)


def image_target(source: Path, output: Path | None, label: str, several: bool, below: Path, kind: str | None) -> Path:
    """Return where the result goes: beside its source or `below` the output, unless the output's name says otherwise.

    label: "x4" or "1080p", which the name ends in; "" keeps the source's name. kind: its ending, or None.
    """
    from osediff_video.files.target import default_image_suffix, default_image_target

    suffix = f".{kind}" if kind else default_image_suffix(source)
    default = (default_image_target(source, label) if label else source).with_suffix(suffix)
    if output is None:
        return default
    return output / below / default.name if several or names_folder(output) else output
