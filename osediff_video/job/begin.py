"""Start every run: refuse what cannot work, and plan the rest, before a model is loaded."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from image_core.storage.sealed import read_sealed
from osediff_video.job.finished import Finished, find_finished
from osediff_video.job.folder import MANIFEST
from osediff_video.job.other_container import resumable_folder
from osediff_video.media.probe import probe
from osediff_video.media.writing.encoder_check import check_memory
from osediff_video.migrations.deinterlace import read_decision, translate_auto
from osediff_video.migrations.first_release import read_manifest
from osediff_video.options import Order
from osediff_video.parsing import AUTO_ASPECT
from osediff_video.plan import VideoPlan, plan_video
from osediff_video.sources.animation import is_animation
from osediff_video.sources.kept_names import resolve_frame_names
from osediff_video.suffixes import job_folder, split_pattern
from osediff_video.target import check_not_in_use, check_target, check_video_name


def check_order(order: Order, creates_folder: bool = False) -> None:
    """Refuse a target as `check_target` does, except one that may be the finished result of the same order."""
    replaceable = order.overwrite or find_earlier(order) is not None
    order, kept = resolve_frame_names(order)
    check_target(order.source, order.target, replaceable, order.encoding.frames, creates_folder, kept)


def plan_run(order: Order) -> tuple[VideoPlan, Finished | None]:
    """Open and plan everything.

    Returns the plan, and what an earlier run finished in the place of the target. Raises MediaError, OutputError or
    OutOfMemoryError.
    """
    finished = find_earlier(order)
    replaceable = order.overwrite or finished is not None
    plan = plan_video(replace(as_released(order, finished), overwrite=replaceable), room=finished is None)
    if finished is None:
        check_not_in_use(plan.target)
        check_memory(plan.encoder, order.encoding, plan.info.frame_count_estimate)
    return plan, finished


def as_released(order: Order, finished: Finished | None = None) -> Order:
    """Return the order with the deinterlacing, the size and the rotation that it meant when its job was started.

    finished: an existing result.
    """
    if order.restart:
        return order
    if finished is None:
        record = read_unfinished(order.target)
    else:
        manifest = finished.manifest
        record = {"settings": {"deinterlace": "auto"} if isinstance(manifest, str) else manifest.settings}
    options = order.options
    if options.deinterlace == "auto":
        options = replace(options, deinterlace=translate_auto(record))
    settings = record.get("settings", {})
    options = replace(options, detection=settings.get("detection", 1)) if record else options
    if options.deinterlace == "auto" and options.detection < 2 and "time_base" in settings and is_video(order.source):
        options = replace(options, deinterlace=read_decision(settings, probe(order.source)))
    if record and "auto_size" not in settings:  # of a release up to 0.4.0
        options = replace(options, auto_size=options.auto_size and not options.from_preset)
    if record and "aspect" not in settings and options.from_preset and options.aspect == AUTO_ASPECT:
        options = replace(options, aspect=None)  # up to 0.5.0 no preset assumed one
    is_own = finished is not None or job_folder(split_pattern(order.target)[0]).exists()  # not of another container
    return replace(order, options=options, began_unrotated=is_own and bool(settings.get("keep_rotation")))


def read_unfinished(target: Path) -> dict[str, Any]:
    """Return the record of the job that a run for this target would resume; empty if there is none."""
    path = resumable_folder(split_pattern(target)[0]) / MANIFEST
    return dict(read_sealed(path) or read_manifest(path) or {})


def is_video(source: Path) -> bool:
    return source.is_file() and not is_animation(source)


def find_earlier(order: Order) -> Finished | None:
    """Return what is finished in the place of the target, where that is not to be replaced. Raises OutputError."""
    folder, _ = split_pattern(order.target)
    check_video_name(folder)  # of one that is too long the system does not say whether it is there
    return None if order.overwrite else find_finished(folder)
