"""Restore files and folders: plan everything, work through it, and write the report."""

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from image_core.errors import MediaError, OutputError
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import Engine, Precision
from image_core.reporting.activity import doing
from image_core.storage.permissions import restrict
from osediff_video.chain import list_image_stages
from osediff_video.files.privacy import find_guards
from osediff_video.files.suffixes import is_photo, is_video
from osediff_video.files.target import find_existing
from osediff_video.planning.room import measure_free_bytes
from osediff_video.planning.source import judge_source
from osediff_video.types.progress import Progress
from osediff_video.workflow.batch.listener import Listener
from osediff_video.workflow.batch.restore_item import RestoreItem, RestoreResult
from osediff_video.workflow.batch.task import Task
from osediff_video.workflow.restore.files import choose_output, find_sources, list_paths
from osediff_video.workflow.restore.records import find_output
from osediff_video.workflow.restore.restorer import Restorer
from osediff_video.workflow.restore.settings import Settings

MOST_DECODED_PHOTOS = 50  # with more, the plan reads only headers

Updated = Callable[[RestoreItem], None]


@check_arguments
def restore(
    sources: AnyPath | Iterable[AnyPath],
    output: AnyPath | None = None,
    *,
    settings: Mapping[str, Any] | None = None,
    preset: AnyPath | None = None,
    model: AnyPath | None = None,
    dry_run: bool = False,
    overwrite: bool = False,
    restart: bool = False,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    updated: Callable[[RestoreItem], None] | None = None,
    planned: Callable[[RestoreResult], None] | None = None,
    progress: Callable[[RestoreItem, Progress], None] | None = None,
    report: Callable[[str], None] | None = None,
    root: AnyPath | None = None,
    only_below: str | None = None,
    between: str | None = None,
    on_done: Sequence[str] | None = None,
    listener: Listener | None = None,
    format: str | None = None,
) -> RestoreResult:
    """Restore videos and photographs with settings chosen for each, and write an HTML report.

    sources: files and folders, with their subfolders; never changed.
    output: folder of the results; None is NAME_restored beside a single folder, else `restored` beside the first
        source. With one source it may be an earlier result, to redo exactly that one.
    settings: options by the names of `option_specs`, such as `{"stabilize": False}`; they override the choices.
    preset, model: for all files, in place of the chosen ones.
    dry_run: only plan.
    overwrite: replace results that were made with other options; with `restart`, all. An edited result, or a file
        that is no known result, is moved aside.
    restart, device, precision, engine, report: as in `upscale`.
    updated: called for each file when it is planned, and again after its work.
    planned: called with the whole plan before the work.
    progress: called with the file in work, otherwise as in `upscale`.
    root: as in `find_sources`.
    only_below: skip videos of this size or larger, such as "720p".
    between: work only in these hours, such as "22:00-07:00".
    on_done: the words of a command to run on each new result, whose path is added.
    listener: receives what `updated`, `planned`, `progress` and `report` do.
    format: file type of the videos, such as "mkv". None is MP4, unless the preset or the codec needs another.

    Returns every file with its state; one that fails does not stop the others. The same call resumes.
    Raises TypeError or ValueError for a wrong argument, and an `OseDiffError` if there is no source, or the model or
    the output folder cannot be used.
    """
    paths = list_paths(sources)
    named = choose_output(paths, output)
    folder = find_output(named) or named
    listener = listener or Listener()

    def update(item: RestoreItem) -> None:
        listener.show_item(item)
        if updated:
            updated(item)

    check_output(folder, paths)
    found = find_sources(paths, folder, root=root)
    kinds = {item.kind for item in found if item.state == "found"}
    restorer = Restorer(
        folder,
        settings=settings,
        preset=preset,
        model=model,
        overwrite=overwrite,
        restart=restart,
        device=device,
        precision=precision,
        engine=engine,
        report=report,
        only_below=only_below,
        between=between,
        on_done=on_done,
        listener=listener,
        keeps_private=output is None,
        format=format,
        crops_photos="video" not in kinds,
    )
    check_found(found, paths)
    if restorer.asked.video.crop and {"video", "photo"} <= kinds:
        restorer.callbacks.show_message("note: only the videos are cropped; to crop photographs, restore them alone")
    found = list(map(restorer.name_result, found))
    if named != folder:
        found = [name_target(found, named)]
    plan = plan_items(restorer, found, update)
    listener.show_plan(plan)
    if planned:
        planned(plan)
    if dry_run:
        return plan
    guards = [find_guards(path, folder) for path in paths]
    if output is None and all(guards) and not folder.exists():
        folder.mkdir(exist_ok=True)
        restrict(folder, [guard for of_path in guards for guard in of_path])
    return run_plan(restorer, plan, update, progress)


def plan_items(restorer: Restorer, found: Sequence[RestoreItem], updated: Updated) -> RestoreResult:
    # a refusal or a missing model is reported once, not for each file
    asked = restorer.asked
    has_no_video = not any(item.kind == "video" and item.state == "found" for item in found)
    any_size = replace(asked.video, size="auto")
    restorer.runner.verdicts.check(Task(Path(), Path(), has_no_video, asked.model_name, asked.image, any_size))
    if not all(is_refused(item, asked) for item in found if item.state == "found"):
        list_image_stages(restorer.load_model(asked.model_name))
    quick = sum(item.kind == "photo" for item in found) > MOST_DECODED_PHOTOS
    items = []
    for item in found:
        with doing(f"analyzing {item.name}"):
            items.append(restorer.plan(item, quick=quick))
        updated(items[-1])
    return RestoreResult(restorer.output, tuple(items), measure_free_bytes(restorer.output))


def is_refused(item: RestoreItem, asked: Settings) -> bool:
    """Return whether an option does not suit a source, so that it needs no model."""
    video = asked.video if item.kind == "video" else None
    return any(judge_source(item.source, item.target, asked.image, video))


def run_plan(
    restorer: Restorer, plan: RestoreResult, updated: Updated, progress: Callable[[RestoreItem, Progress], None] | None
) -> RestoreResult:
    """Restore the planned items, and write the report even after an interruption."""
    items = {item.source: item for item in plan.items}

    def update(item: RestoreItem) -> None:
        items[item.source] = item
        updated(item)

    try:
        restorer.run_all(plan.items, update, progress)
    except BaseException:
        with suppress(OutputError):  # the first error is the one to read
            restorer.write_page(items.values())
        raise
    with doing("writing the report"):
        page = restorer.write_page(items.values())
    return replace(plan, items=tuple(items.values()), page=page)


def name_target(found: Sequence[RestoreItem], result: Path) -> RestoreItem:
    """Return the only item with an earlier result as its target. Raises OutputError."""
    kind = "video" if is_video(result) else "photo"
    if len(found) > 1 or found[0].kind != kind:
        raise OutputError(f"{result}: is the result of one {kind}; name only its source, or a folder with --output")
    return replace(found[0], target=result, is_named=True)


def check_output(folder: Path, sources: Sequence[Path]) -> None:
    """Raise OutputError for a folder that cannot or must not take the results."""
    existing = find_existing(folder)
    if not existing.is_dir():
        raise OutputError(f"{existing}: exists and is not a folder; choose another with --output")
    if not os.access(existing, os.W_OK):
        raise OutputError(f"{existing}: is read-only; choose a folder for the results with --output")
    if existing != folder and (is_video(folder) or is_photo(folder)):
        raise OutputError(f"{folder}: expected a folder, since results keep their names; upscale and image take a file")
    if existing == folder and len(sources) == 1 and sources[0].is_dir() and folder.samefile(sources[0]):
        raise OutputError(f"{folder}: is the source itself, which is never touched; choose another with --output")


def check_found(items: Sequence[RestoreItem], sources: Sequence[Path]) -> None:
    """Raise MediaError if nothing is left to plan."""
    if not items:
        raise MediaError(f"{sources[0]}: holds no videos or photographs")
    if all(item.state != "found" for item in items):
        more = f" ({len(items) - 1} more are left out too)" if len(items) > 1 else ""
        raise MediaError(f"nothing to restore: {items[0].source}: {items[0].summary}{more}")
