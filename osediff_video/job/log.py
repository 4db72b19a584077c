"""Log what a job does, below the logger `osediff_video`."""

import logging
from collections.abc import Callable, Iterable

from image_core.reporting.remarks import Remark

LOG = logging.getLogger("osediff_video.job")
LOG.addHandler(logging.NullHandler())  # front ends show the same themselves, so nothing is printed unasked


def log_plan(source: object, source_size: tuple[int, int], target: object, size: tuple[int, int], model: str) -> None:
    LOG.info("%s: %dx%d to %dx%d with %s, into %s", source, *source_size[::-1], *size[::-1], model, target)


def log_notes(source: object, notes: Iterable[str]) -> None:
    for note in notes:
        LOG.log(logging.INFO if isinstance(note, Remark) else logging.WARNING, "%s: %s", source, note)


def log_reports(report: Callable[[str], None] | None) -> Callable[[str], None]:
    """Return a function that logs each message, and passes it on."""

    def log_and_report(message: str) -> None:
        is_routine = isinstance(message, Remark) or not message.startswith(("note: ", "warning: ", "out of memory"))
        LOG.log(logging.INFO if is_routine else logging.WARNING, "%s", message)
        if report:
            report(message)

    return log_and_report
