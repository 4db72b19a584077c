"""Define the command `osediff-video upscale`."""

from collections import deque
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.interrupt import what_is_kept
from cli.jobs.library import pop_library
from cli.jobs.sources import jobs, make_folders
from cli.model_options import build_upscaler, image_options
from cli.printing import say
from cli.video_options import (
    check_named_files,
    encoding,
    farm_options,
    job_options,
    library_options,
    on_done_option,
    overwrite_option,
    pop_farm,
    video_options,
)
from image_core.device.own_process import setting_up
from image_core.errors import OseDiffError, OutputError
from osediff_video.options import Order, VideoOptions
from osediff_video.suffixes import CONTAINERS, PIPE

if TYPE_CHECKING:
    from cli.jobs.progress import Teller
    from image_core.upscalers.interface import Upscaler

EXAMPLES = {
    "Upscale to the next standard resolution": "in.mp4 --size auto",
    "Restore a DVD, as HEVC": "in.mkv --preset-file dvd --codec x265 -o out.mkv",
    "Try ten seconds at twice the resolution": "in.mp4 --scale 2 --start 1:00 --end 1:10",
}


@command(examples=EXAMPLES)
@click.argument(
    "sources", nargs=-1, required=True, type=click.Path(path_type=Path, allow_dash=True), metavar="SOURCE..."
)
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(path_type=Path, allow_dash=True),
    help="File or folder to write, - for standard output. An image sequence stays one unless this names a video.  "
    "[default: beside SOURCE]",
)
@option(
    OUTPUT,
    "--format",
    "container",
    type=click.Choice([suffix[1:] for suffix in CONTAINERS]),
    metavar="TYPE",
    help="File type, such as mp4 or mkv. Also mov, m4v, webm, ts or gif.  [default: the source's, or mkv]",
)
@overwrite_option
@option(OUTPUT, "--restart", is_flag=True, help="Discard unfinished work and start over.")
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Report progress as JSON events on standard output.")
@on_done_option
@job_options("upscale")
@library_options
@farm_options
def upscale(
    sources: tuple[Path, ...],
    output: Path | None,
    container: str | None,
    overwrite: bool,
    restart: bool,
    as_json: bool,
    on_done: list[str] | None,
    segments: range | None,
    **values: Any,
) -> None:
    """Upscale each SOURCE: a video, a folder of videos, or an image sequence (a folder, or in/%06d.png).

    in.mp4 becomes in_x4.mp4, with its timestamps, audio and subtitles. After an interruption, the same command resumes.
    """
    library = pop_library(values)
    images, options, how = image_options(values), video_options(values), encoding(values)
    pairs = jobs(sources, output, options.size or f"x{images.scale:g}", options, container)
    several = len(pairs) > 1
    if as_json and any(target == PIPE for _, target in pairs):
        raise click.UsageError("--json and --output - would both write to standard output; leave one of them out")
    allow_mixed, farm = values["allow_mixed"], pop_farm(values)
    if segments is not None and farm is not None:
        raise click.UsageError("--segments are made by this process alone; leave out --workers and --cluster")
    if segments is not None and len(pairs) > 1:
        raise click.UsageError("--segments takes one SOURCE: each has segments of its own")
    if segments is not None and restart:
        raise click.UsageError("--segments cannot start over, since others may be at work; use plan --restart")
    if allow_mixed and segments is None and farm is None:
        raise click.UsageError(
            "--allow-mixed concerns work by several processes; add --segments, --workers or --cluster"
        )
    if on_done and (segments is not None or any(target == PIPE for _, target in pairs)):
        raise click.UsageError("--on-done needs a finished file; it goes with neither --segments nor --output -")
    if library.hours and (farm is not None or segments is not None or any(target == PIPE for _, target in pairs)):
        raise click.UsageError("--between stops and resumes one process that writes files; leave out the other way")
    with setting_up():
        from cli.jobs.progress import JsonTeller, Teller, is_well_done
        from osediff_video.job.begin import check_order, plan_run

    pairs = library.chosen(pairs, images.scale, options, output)
    if not pairs:
        library.tell()
        return
    check_extras(options, pairs, overwrite or restart or segments is not None)
    make_folders(pairs, sources, output)
    failed, accepted = 0, []
    for source, target in pairs:
        order = Order(source, target, images.scale, how, options, overwrite, restart)
        try:
            check_order(order)
            accepted.append(order)
        except OseDiffError as error:
            if len(pairs) == 1:
                raise
            failed += 1
            library.failed.append(source.name)
            (JsonTeller if as_json else Teller)(source).failed(str(error))
    if not accepted:
        raise SystemExit(1)
    if farm is not None:
        from cli.jobs.workers import by_workers

        failed += by_workers(accepted, images, farm, as_json, on_done, **values)
        for order in accepted:
            library.keep_subtitles(order.source, order.target)
        if failed:
            raise SystemExit(1)
        return
    upscaler: Upscaler | None = None
    backend: dict[str, str] = {}
    waiting = deque(accepted)
    while waiting:
        order = waiting.popleft()
        if not library.may_work():
            upscaler = None  # others have the memory meanwhile
            library.wait([order, *waiting])
        teller = (JsonTeller if as_json else Teller)(order.source)
        try:
            job = plan_run(order) if segments is None else None
        except OseDiffError as error:
            failed += refused(error, teller, len(pairs) == 1 and not as_json)
            library.failed.append(order.source.name)
            continue
        if job and job[1] is None and not as_json:
            teller.warn_of_size(job[0])  # before anything that loading reports
        if upscaler is None or backend:  # of the job before, and of no other
            upscaler = build_upscaler(images, options.effective_size, **values)

        from osediff_video.farm.segment_range import make_range  # with torch, for which a refusal must not wait
        from osediff_video.job.resume import resumed_backend
        from osediff_video.run import upscale_planned
        from osediff_video.workflow.hours import TimeIsUpError

        backend = resumed_backend(order, upscaler, values)
        try:
            if backend:  # with an engine that may be gone
                upscaler = build_upscaler(images, options.effective_size, **(values | backend))
            progress, planned = library.watched(teller.progress, order), partial(teller.planned, upscaler=upscaler)
            if segments is not None:
                made = make_range(order, upscaler, segments, mixed=allow_mixed, progress=progress, planned=planned)
                teller.range_done(made)
                continue
            assert job is not None
            plan, finished = job
            result = upscale_planned(plan, upscaler, finished, progress=progress, planned=planned)
        except TimeIsUpError:
            teller.end()
            waiting.appendleft(replace(order, restart=False))
            continue
        except OseDiffError as error:
            failed += refused(error, teller, len(pairs) == 1 and not as_json)
            library.failed.append(order.source.name)
            continue
        except KeyboardInterrupt:
            teller.end()
            say(f"{order.source}: stopped{what_is_kept([order])}")
            raise SystemExit(1) from None
        is_well = is_well_done(teller, result, options.allow_damaged, on_done)
        failed += not is_well
        library.ended(order.source, order.target, is_well, result.already_finished)
    if several and not as_json:
        library.tell()
    if failed:
        raise SystemExit(1)


def refused(error: OseDiffError, teller: "Teller", is_all: bool) -> int:
    """Report that one of several sources failed, and return 1; raise the error where it is all there is."""
    if is_all:
        teller.end()
        raise error
    teller.failed(str(error))
    return 1


def check_extras(options: VideoOptions, pairs: list[tuple[Path, Path]], overwrite: bool) -> None:
    """Refuse what cannot work before the model is loaded: files that options name, and the folder for maps.

    Raises OseDiffError or UsageError.
    """
    check_named_files(options)
    if not options.uncertainty:
        return
    if len(pairs) > 1:
        raise click.UsageError("--uncertainty takes one video at a time: the maps of several would have the same names")

    from osediff_video.job.folder import job_folder

    folder, resumed = Path(options.uncertainty), job_folder(pairs[0][1]).is_dir()
    if not folder.parent.is_dir():
        raise OutputError(f"{folder.parent}: no such folder; create it first")
    if folder.exists() and not folder.is_dir():
        raise OutputError(f"{folder}: exists and is not a folder; choose another folder for maps")
    if folder.is_dir() and any(folder.iterdir()) and not (overwrite or resumed):
        raise OutputError(f"{folder}: holds files already; choose an empty folder for maps, or add --overwrite")
    folder.mkdir(exist_ok=True)
