"""Define the command `osediff-video image`."""

import json
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.flags import flag
from cli.help import MODEL, OUTPUT, UNCERTAINTY, command, option
from cli.jobs.image_size import list_size_warnings
from cli.jobs.image_sources import expand, names_several
from cli.jobs.progress import ImageProgress
from cli.jobs.sources import make_folder, told_apart, without_results
from cli.jobs.typed import names_folder
from cli.model_options import build_upscaler, image_options, model_options, size_options
from cli.presets import preset_settings
from cli.printing import say
from cli.verbosity import create_reporter
from cli.video_options import on_done_option, overwrite_option, threads_option, verbose_option
from image_core.errors import OseDiffError, OutputError
from image_core.options import AsPublished, Draws, UpscaleOptions
from image_core.remarks import add_prefix
from osediff_video.options import parse_size
from osediff_video.suffixes import WRITABLE_IMAGES, is_image

if TYPE_CHECKING:
    from image_core.images import ImageArray
    from image_core.upscalers.interface import Upscaler


@command()
@click.argument("sources", nargs=-1, required=True, metavar="SOURCE...")
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    help="File or folder to write.  [default: a PNG beside SOURCE]",
)
@overwrite_option
@verbose_option
@option(
    OUTPUT,
    "--format",
    "kind",
    type=click.Choice([suffix[1:] for suffix in WRITABLE_IMAGES]),
    default="png",
    show_default=True,
    help="Image format, unless OUTPUT names one.",
)
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Report results as JSON, one object per image.")
@flag("record")
@on_done_option
@size_options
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
def image(
    sources: tuple[str, ...],
    output: Path | None,
    overwrite: bool,
    kind: str,
    as_json: bool,
    record: bool,
    on_done: list[str] | None,
    size: str | None,
    as_published: bool,
    uncertainty: Path | None,
    draws: int,
    seed: int,
    **values: Any,
) -> None:  # fmt: skip
    """Upscale each SOURCE: an image, a folder of images or a quoted pattern."""
    options = image_options(values)
    check_size(size)
    found = expand(sources, output)
    several = len(found) > 1 or any(names_several(source) for source in sources)
    published = published_wish(options, output, size, uncertainty, seed) if as_published else None
    several |= published is not None and not is_image(output or Path())
    if several and output is not None and is_image(output) and not names_folder(output):
        raise click.UsageError(f"several images need a folder as output, got {output}")
    label, kind = ("", "png") if published else (size or f"x{options.scale:g}", kind)
    pairs = [(path, image_target(path, output, label, several, below, kind)) for path, below in found]
    paths, targets = zip(*without_results(told_apart(pairs, "images")), strict=True)
    maps = [get_map_path(target, uncertainty, several) for target in targets]

    from osediff_video.workflow.made_images import Made, settings_of

    is_remembered = several and not (published or uncertainty)
    made_before = Made({target.parent for target in targets} if is_remembered and not overwrite else ())
    new = [job for job in zip(paths, targets, maps, strict=True) if not made_before.holds(job[1])]
    for folder in filter(None, (output, uncertainty)):
        if names_folder(folder) and paths[0].exists():
            make_folder(folder)
    check_outputs(new, overwrite, [output, uncertainty] if several else [])
    if several:
        for folder in {target.parent for target in (*targets, *filter(None, maps))}:
            folder.mkdir(parents=True, exist_ok=True)

    from osediff_video.chain import list_image_stages
    from osediff_video.images.image_file import read_image, write_image
    from osediff_video.images.restore import check_size_fits, restore_file
    from osediff_video.plan import output_size
    from osediff_video.workflow.on_done import run_on_done

    upscaler = build_upscaler(options, size, **values)
    if uncertainty is not None:
        upscaler = upscaler.require_latent("--uncertainty")
    if published:
        from image_core.upscalers.as_published import check_model

        check_model(upscaler)
    stages = list_image_stages(upscaler)
    report = report_json if as_json else report_line
    settings = settings_of(upscaler, size, record, preset_settings().get("from_preset")) if is_remembered else []
    progress = ImageProgress(paths[0])
    failed = finished = 0
    for path, target, map_path in zip(paths, targets, maps, strict=True):
        try:
            if made_before.holds(target):
                made_before.check(target, path, settings)
                finished += 1
                if as_json:
                    report_json(path, target=str(target), already_finished=True)
                continue
            file = read_image(path)
            shape = output_size(file.image.shape[0], file.image.shape[1], options.scale, size)
            check_size_fits(target, shape)
            for warning in list_size_warnings(file.image.shape, shape, size):
                say(f"warning: {path}: {warning}")
            progress = ImageProgress(path)
            upscaler.progress = progress
            made, notes = restore_file(upscaler, file, str(path), shape, published, record, stages)
            progress.end()
            result, lost = made.fitted(target.suffix)
            write_image(target, result, overwrite=overwrite)
            if is_remembered:
                made_before.add(target, path, settings)
            height, width = result.image.shape[:2]
            report(path, target=str(target), width=width, height=height, notes=[*file.notes, *notes, *lost])
            if map_path is not None:
                tell_uncertainty(upscaler, file.model_input, result.image, map_path, Draws(draws, seed))
            if on_done:
                run_on_done(on_done, target)
        except KeyboardInterrupt:
            if not is_remembered:
                raise
            progress.end()
            say("stopped; finished images are kept. Run the same command again to resume.")
            sys.exit(1)
        except OseDiffError as error:
            if len(paths) == 1 and not as_json:
                raise
            failed += 1
            report(path, error=str(error))
        except MemoryError as error:
            failed += 1
            report(path, error=f"{path}: not enough memory for this image ({error})")
    if finished:
        say(f"{finished} of {len(paths)} images were finished by an earlier run")
    if failed:
        say(f"{failed} of {len(paths)} images failed")
        raise SystemExit(1)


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


def report_line(
    source: Path, *, error: str = "", target: str = "", width: int = 0, height: int = 0, notes: Sequence[str] = ()
) -> None:
    """Say on standard error what became of one image."""
    report = create_reporter()
    for note in notes:
        report(add_prefix(f"note: {source}: ", note))
    say(f"Error: {error}" if error else f"{source} -> {target} ({width}x{height})")


def report_json(source: Path, **facts: Any) -> None:
    """Print what became of one image as one JSON object on standard output."""
    click.echo(json.dumps({"source": str(source), **facts}))


def check_size(size: str | None) -> None:
    """Refuse words that are no size. Raises UsageError."""
    try:
        parse_size(size or "100", 100, 100)
    except ValueError as error:
        raise click.UsageError(str(error)) from error


def get_map_path(target: Path, uncertainty: Path | None, several: bool) -> Path | None:
    """Return where the map of the result `target` goes."""
    if uncertainty is None:
        return None
    return uncertainty / f"{target.stem}_map.png" if several or names_folder(uncertainty) else uncertainty


def check_outputs(jobs: Sequence[tuple[Path, Path, Path | None]], overwrite: bool, made: Sequence[Path | None]) -> None:
    """Refuse what cannot be written, before the model is loaded.

    jobs: source, result and map of each image. made: folders that are made where their own folder is there.
    Raises UsageError, ImageError, OutputError.
    """
    from osediff_video.target import check_image_target, check_parent

    for root in filter(None, made):
        if not root.is_dir():
            check_parent(root)

    planned = [(source, target) for source, target, _ in jobs]
    for source, _, path in jobs:
        if path is None:
            continue
        if path.suffix.lower() != ".png":
            raise OutputError(f"{path}: a map of uncertainty is a 16-bit PNG; name it .png, or name a folder")

        from osediff_video.images.uncertainty_maps import overlay_path

        planned += [(source, path), (source, overlay_path(path))]
    seen: set[Path] = set()
    for source, target in planned:
        if target.absolute() in seen:
            raise click.UsageError(f"two images would both be written to {target}; use different names or folders")
        seen.add(target.absolute())
        check_image_target(source, target, overwrite)
        folder = target.absolute().parent
        if folder.exists() or not made:
            check_parent(target)


def tell_uncertainty(upscaler: "Upscaler", image: "ImageArray", result: "ImageArray", path: Path, draws: Draws) -> None:
    """Draw, write the map and its overlay, and say what they show. Raises OutputError or OutOfMemoryError."""
    from image_core.upscalers.interface import Request
    from image_core.upscalers.uncertainty import measure_spread
    from osediff_video.images.uncertainty_maps import overlay_path, write_map

    measured = measure_spread(upscaler, Request(upscaler.prefilter([image])[0] if upscaler.prefilter else image), draws)
    write_map(path, result, measured, draws, upscaler.identity)
    say(f"{path}, {overlay_path(path)}: {measured}")


def image_target(source: Path, output: Path | None, label: str, several: bool, below: Path, kind: str) -> Path:
    """Return where the result goes: beside its source or `below` the output, unless the output's name says otherwise.

    label: "x4" or "1080p", which the name ends in; "" keeps the source's name. kind: ending of the name.
    """
    from osediff_video.sources.names import resolved_label
    from osediff_video.target import default_image_target

    default = (default_image_target(source, resolved_label(source, label)) if label else source).with_suffix(f".{kind}")
    if output is None:
        return default
    return output / below / default.name if several or names_folder(output) else output
