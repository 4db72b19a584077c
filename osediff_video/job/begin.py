"""Start every run: refuse what cannot work, and plan the rest, before a model is loaded."""

from dataclasses import replace

from image_core.errors import OutputError
from osediff_video.files.suffixes import PIPE, job_folder, split_pattern
from osediff_video.files.target import check_not_in_use, check_target, check_video_name
from osediff_video.job.manifest import describe_options
from osediff_video.job.other_container import read_unfinished
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.result_store import find_record
from osediff_video.media.writing.encoder_check import check_memory
from osediff_video.planning.kept_names import resolve_frame_names
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, plan_video
from osediff_video.planning.room import check_file_size
from osediff_video.sources.identity import is_unchanged

SHAPING = {"deinterlace", "auto_size", "aspect", "keep_names"}
"""Options that the plan needs, and for which a job may have had another default or another value of its preset."""

DETECTING = ("deinterlace", "crop", "start_s", "end_s")
"""Options that decide what is detected in a source."""


def check_order(order: Order, creates_folder: bool = False) -> None:
    """Refuse a target as `check_target` does, except one that may be the finished result of the same order."""
    replaceable = order.overwrite or find_earlier(order) is not None
    order, names = resolve_frame_names(order)
    check_target(order.source, order.target, replaceable, order.encoding.frames, creates_folder, names.replaceable)


def plan_run(
    order: Order, creates_folder: bool = False, thorough: bool = True
) -> tuple[VideoPlan, ResultRecord | None]:
    """Open and plan everything. creates_folder, thorough: as in `plan_video`.

    Returns the plan, and the record of an earlier result at the target. Raises MediaError, OutputError or
    OutOfMemoryError.
    """
    if order.split and PIPE in (order.source, order.target):
        raise OutputError("several processes need a file as input and as output, not a pipe")
    if earlier := find_earlier(order):
        return plan_video(replace(order, overwrite=True), room=False), earlier
    is_whole = order.split is None or order.split.segments is None
    plan = plan_video(as_begun(order), room=is_whole, creates_folder=creates_folder, thorough=thorough)
    check_not_in_use(plan.target)
    check_memory(plan.encoder, order.encoding, plan.info.frame_count_estimate)
    return replace(plan, notes=(*plan.notes, *check_file_size(plan))), None


def as_begun(order: Order) -> Order:
    """Return the order with the size, the deinterlacing and the crop of its unfinished job. Raises MediaError."""
    if order.restart or PIPE in (order.source, order.target):
        return order
    target, _ = split_pattern(order.target)
    asked = describe_options(order.options)
    record = read_unfinished(target, [order.source], asked)
    if record is None:
        return order
    may_be_repaired = not order.source.is_file() and job_folder(target).exists()  # see replaced_frames.py
    if not may_be_repaired and not is_unchanged([order.source], record.source):
        return order
    begun = record.manifest
    left = begun.left_to_preset(asked) | (set(begun.usual) & set(asked.usual))
    kept = {name: begun.settings[name] for name in left & SHAPING}
    is_alike = all(name in kept or str(begun.settings[name]) == str(asked.settings[name]) for name in DETECTING)
    return replace(order, options=replace(order.options, **kept), detected=begun.detected if is_alike else None)


def find_earlier(order: Order) -> ResultRecord | None:
    """Return the record of a result at the target, unless that is to be replaced. Raises OutputError."""
    folder, _ = split_pattern(order.target)
    check_video_name(folder)  # of one that is too long the system does not say whether it is there
    return None if order.overwrite else find_record(folder, [order.source])
