"""Define the command `osediff-video watch`."""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.library import pop_library
from cli.jobs.sources import named_in_full
from cli.model_options import build_upscaler, image_options
from cli.printing import say
from cli.video_options import check_named_files, encoding, job_options, library_options, on_done_option, video_options
from osediff_video.options import Order
from osediff_video.suffixes import is_photo

if TYPE_CHECKING:
    from cli.jobs.progress import Teller
    from image_core.upscalers.interface import Upscaler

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
    images, options, how = image_options(values), video_options(values), encoding(values)
    check_named_files(options)
    size, label = options.size, options.size or f"x{images.scale:g}"

    from cli.jobs.progress import Teller, is_well_done
    from image_core.errors import OseDiffError
    from osediff_video.api import upscale_image
    from osediff_video.job.finished import is_made_of
    from osediff_video.job.resume import resumed_backend
    from osediff_video.run import upscale_video
    from osediff_video.sources.names import resolved_label
    from osediff_video.target import default_image_target, result_name
    from osediff_video.workflow.hours import TimeIsUpError
    from osediff_video.workflow.library import version_in
    from osediff_video.workflow.on_done import run_on_done
    from osediff_video.workflow.watch import check_watched, complete_files, place_in, shares_name

    check_watched(folder, output)
    output.mkdir(exist_ok=True)
    loaded: Upscaler | None = build_upscaler(images, options.effective_size, **values)

    def handle(source: Path, teller: "Teller", upscaler: "Upscaler") -> bool:
        """Upscale one file; return whether it is whole. Raises OseDiffError."""
        if is_photo(source):
            target = place_in(output, source, folder, default_image_target(source, resolved_label(source, label)).name)
            if shares_name(source, lambda path: default_image_target(path, label).name):
                target = named_in_full(source, target)
            if target.exists() and target.stat().st_mtime >= source.stat().st_mtime:
                teller.line(f"{target}: finished by an earlier run; nothing to do")
                return True
            upscale_image(source, target, model=upscaler, size=size, record=options.record, report=teller.line)
            teller.line(f"{source} -> {target}")
            library.done += 1
        else:
            info, reason = library.look(source)
            if reason:
                library.skipped[reason] += 1
                teller.line(f"{source}: left out, {reason}")
                return True

            def target_of(is_taken: bool = False) -> Path:
                """Return where the result goes. is_taken: its usual name is that of another file's."""
                if library.naming == "media-server" and info:
                    place = place_in(output, source, folder, source.name)
                    return version_in(place.parent, source, info, images.scale, options, is_taken)
                place = place_in(output, source, folder, result_name(source, resolved_label(source, label, options)))
                return named_in_full(source, place) if is_taken else place

            target = target_of()
            if shares_name(source, lambda path: result_name(path, label)) and not is_made_of(target, source):
                target = target_of(is_taken=True)
            if backend := resumed_backend(Order(source, target, images.scale), upscaler, values):
                upscaler = build_upscaler(images, options.effective_size, **(values | backend))
            progress, planned = library.watched(teller.progress), partial(teller.planned, upscaler=upscaler)
            result = upscale_video(source, target, upscaler, how, options, progress=progress, planned=planned)
            is_well = is_well_done(teller, result, options.allow_damaged, on_done)
            library.ended(source, target, is_well, result.already_finished)
            return is_well
        if on_done:
            run_on_done(on_done, target)
        return True

    def handle_in_time(source: Path, teller: "Teller") -> bool:
        """Upscale one file in the hours for it, however many nights that takes. Raises OseDiffError."""
        nonlocal loaded
        while True:
            if not library.may_work():
                loaded = None  # others have the memory meanwhile
                library.wait()
            loaded = loaded or build_upscaler(images, options.effective_size, **values)
            try:
                return handle(source, teller, loaded)
            except TimeIsUpError:
                teller.end()

    failed = False
    say(f"{folder}: watched; results go to {output}")
    try:
        for source in complete_files(folder, settle_s, output=output, once=once):
            teller = Teller(source)
            try:
                failed |= not handle_in_time(source, teller)
            except OseDiffError as error:
                failed = True
                library.failed.append(source.name)
                # no option here replaces a result, since the next start would replace all
                advice = "move it away and start this command again"
                teller.failed(str(error).replace("add --overwrite to replace it", advice))
        library.tell()
    except KeyboardInterrupt:
        say(f"{folder}: no longer watched; what is finished is kept. Run the same command again to resume.")
    if failed:
        raise SystemExit(1)
