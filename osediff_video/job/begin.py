"""Start every run: refuse what cannot work, and plan the rest, before a model is loaded."""

from dataclasses import replace

from osediff_video.files.suffixes import PIPE, job_folder, split_pattern
from osediff_video.files.target import check_not_in_use, check_target, check_video_name
from osediff_video.job.finished import Finished, find_finished
from osediff_video.job.identity import is_unchanged
from osediff_video.job.manifest import describe_options
from osediff_video.job.other_container import read_unfinished
from osediff_video.media.writing.encoder_check import check_memory
from osediff_video.planning.kept_names import resolve_frame_names
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, plan_video

SHAPING = {"deinterlace", "auto_size", "aspect"}
"""Options that the plan needs, and for which a job may have had another default or another value of its preset."""

DETECTING = ("deinterlace", "crop", "start_s", "end_s")
"""Options that decide what is detected in a source."""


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
    order = order if finished else as_begun(order)
    plan = plan_video(replace(order, overwrite=replaceable), room=finished is None)
    if finished is None:
        check_not_in_use(plan.target)
        check_memory(plan.encoder, order.encoding, plan.info.frame_count_estimate)
    return plan, finished


def as_begun(order: Order) -> Order:
    """Return the order with the size, the deinterlacing and the crop of its unfinished job. Raises MediaError."""
    if order.restart or PIPE in (order.source, order.target):
        return order
    target, _ = split_pattern(order.target)
    asked = describe_options(order.options)
    record = read_unfinished(target, [order.source], asked)
    if record is None:
        return order
    if not job_folder(target).exists() and not is_unchanged([order.source], record.source):
        return order  # the job for another container has another source
    begun = record.manifest
    left = begun.left_to_preset(asked) | (set(begun.usual) & set(asked.usual))
    kept = {name: begun.settings[name] for name in left & SHAPING}
    is_alike = all(name in kept or str(begun.settings[name]) == str(asked.settings[name]) for name in DETECTING)
    return replace(order, options=replace(order.options, **kept), detected=begun.detected if is_alike else None)


def find_earlier(order: Order) -> Finished | None:
    """Return what is finished in the place of the target, where that is not to be replaced. Raises OutputError."""
    folder, _ = split_pattern(order.target)
    check_video_name(folder)  # of one that is too long the system does not say whether it is there
    return None if order.overwrite else find_finished(folder)
