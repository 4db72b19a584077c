"""Choose the factor of a video for which neither a scale nor a size was given, so that players take the result."""

from collections.abc import Callable
from contextlib import suppress

from image_core.errors import OseDiffError
from osediff_video.files.suffixes import PIPE, ending, is_pattern, split_pattern
from osediff_video.job.manifest import read_result_manifest
from osediff_video.job.other_container import read_unfinished
from osediff_video.job.result_store import find_record
from osediff_video.migrations.default_scales import list_default_scales
from osediff_video.planning.default_size import fit_factor
from osediff_video.planning.order import Order


def choose_scale(most: float, order_at: Callable[[float], Order]) -> float:
    """Return the factor, up to the model's. Earlier work keeps its own.

    order_at: returns the order for a factor, with the target's name for that.
    """
    order = order_at(most)
    source = order.source
    is_frames = (source.is_dir() or is_pattern(source)) and not ending(order.target)
    if is_frames or order.options.effective_size:
        return most
    with suppress(OseDiffError, OSError):  # the job names the cause
        for earlier in () if order.restart else list_default_scales(source, most, order.options):
            if has_work(order_at(earlier)):
                return earlier
    return fit_factor(source, most, order.options)


def has_work(order: Order) -> bool:
    """Return whether the target has a result or an unfinished job with the order's scale."""
    if order.target == PIPE:
        return False
    target, _ = split_pattern(order.target)
    if unfinished := read_unfinished(target):
        return bool(unfinished.manifest.settings["scale"] == order.scale)
    if (record := find_record(target, [order.source])) is None:
        return False
    manifest = read_result_manifest(record.settings)
    return manifest is None or manifest.settings["scale"] == order.scale  # the oldest records hold only a hash
