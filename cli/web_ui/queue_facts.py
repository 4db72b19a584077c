"""Describe the queue and its jobs for the web UI, in the types of JSON."""

import os
from collections import Counter
from pathlib import Path
from statistics import fmean
from typing import Any

from humanize import naturalsize

from cli.web_ui.entries import OPEN, Entry
from cli.web_ui.facts import shortened, word_notes
from cli.web_ui.folders import Folders
from cli.web_ui.queue import Queue

MOST_ROWS = 200
"""Of each state; a folder can make tens of thousands of jobs."""

MOST_CANCELLED_ROWS = 20
LATEST_ROWS = 10
"""Of the rows of a state, so many are of its last jobs, so that one that was just added can be reached."""


def count_jobs(queue: Queue) -> dict[str, Any]:
    """Return the totals.

    `unfinished` has the keys of the requests that will still be done, and `sources` the names of their sources by
    folder, which ends with its separator.
    """
    entries = queue.listed()
    able = [entry for entry in entries if entry.state in OPEN and not queue.find_missing_folder(entry)]
    sources: dict[str, list[str]] = {}
    for entry in able:
        folder, separator, name = entry.request.source.rpartition(os.sep)
        sources.setdefault(folder + separator, []).append(name)
    return {
        "counts": Counter(entry.state for entry in entries),
        "seconds": estimate_total([entry for entry in able if entry.state != "paused"]),
        "unfinished": [entry.request.key for entry in able],
        "sources": sources,
        "is_adding": any(not batch.is_cancelled for batch in queue.batches),
        "is_paused": queue.is_paused(),
    }


def estimate_total(entries: list[Entry]) -> float | None:
    """Return the seconds that jobs still take. One without an estimate counts as the others of its kind, if any."""
    total = 0.0
    for is_image in (False, True):
        kind = [entry for entry in entries if entry.request.is_image == is_image]
        rests = [estimate_rest(entry) for entry in kind]
        total += sum(filter(None, rests))
        if unknown := rests.count(None):
            planned = [entry.request.seconds for entry in kind if entry.request.seconds]
            if not planned:
                return None
            total += unknown * fmean(planned)
    return total or None


def list_rows(queue: Queue, folders: Folders, is_local: bool = True) -> list[dict[str, Any]]:
    """Return the rows of the latest results, and of the first and last jobs in every other state, in their order."""
    by_state: dict[str, list[Entry]] = {}
    for entry in queue.listed():
        by_state.setdefault(entry.state, []).append(entry)
    shown = by_state.pop("done", [])[-MOST_ROWS:]
    for state, entries in by_state.items():
        leading = (MOST_CANCELLED_ROWS if state == "cancelled" else MOST_ROWS) - LATEST_ROWS
        shown += entries[:leading] + entries[leading:][-LATEST_ROWS:]
    first = by_state.get("waiting", [None])[0]
    return [
        entry_facts(entry, folders, is_local, entry is first, queue.find_missing_folder(entry))
        for entry in sorted(shown, key=lambda entry: entry.place)
    ]


def entry_facts(
    entry: Entry, folders: Folders, is_local: bool, is_next: bool = False, missing: Path | None = None
) -> dict[str, Any]:
    """Return one row of the queue.

    is_local: the browser runs on this machine. is_next: none waits before it. missing: the folder that it waits for.
    """
    target = Path(entry.request.target)
    of_result = ["compare", "download"] * os.path.isfile(target) + ["reveal"] * is_local if entry.has_result else []  # noqa: PTH113
    of_failure = ["log"] if entry.is_damaged else ["resume", *["restart"] * entry.has_other_job, "log"]
    if entry.has_damaged_source:
        of_failure = [*of_result, "accept", *of_failure]
    actions = {
        "waiting": ["pause", "cancel"] + ["next"] * (not is_next),
        "running": ["pause", "cancel"],
        "paused": ["resume", "cancel"],
        "cancelled": ["resume", "remove"],
        "done": [*of_result, "log", "remove"],
        "failed": [*of_failure, "remove"],
    }
    has_failed = entry.state == "failed" and not entry.is_damaged
    return {
        "id": entry.identity,
        "name": Path(entry.request.source).name if has_failed else target.name,
        "folder": name_folder(entry),
        "place": str(target),
        "source": entry.request.source,
        "state": entry.state,
        "share": compute_share(entry),
        "result_name": target.name,
        "detail": f"{missing} is missing; connect its drive" if missing else shortened(detail_of(entry), folders),
        "lines": word_notes(entry.lines, folders),
        "actions": actions[entry.state],
    }


def compute_share(entry: Entry) -> float | None:
    """Return how far the bar of a job is filled, 0 to 1; None where that is unknown."""
    progress = entry.progress
    if progress is None or not progress.total:
        return entry.kept_share or None
    return min(1.0, (progress.written or progress.frames) / progress.total)


def estimate_rest(entry: Entry) -> float | None:
    """Return the seconds that a job still takes; None if it is not in line, or has no estimate."""
    if entry.state == "running" and entry.progress and entry.progress.eta_s is not None:
        return entry.progress.eta_s
    return entry.planned_s if entry.state in ("waiting", "running") and entry.planned_s else None


def detail_of(entry: Entry) -> str:
    """Return the progress or the outcome of a job in one line."""
    progress = entry.progress
    if entry.state in ("done", "failed"):
        return entry.summary or " ".join(entry.lines[:1])
    if entry.state != "running":
        return f"{entry.frames} frames finished" if entry.frames else ""
    if progress is None:
        return "analyzing the source and loading the model"
    if progress.final_pass:
        return f"final encode, pass {progress.final_pass}: frame {progress.encoded} of {progress.frames}"
    if progress.written:
        return f"writing frame {progress.written} of {progress.frames}"
    if progress.activity and not progress.frames:
        return progress.activity
    if entry.request.is_image:
        return f"{progress.frames}%"
    total = f" of {progress.total}" if progress.total else ""
    if progress.activity:
        return f"frame {progress.frames}{total}, {progress.activity}"
    size = f", output about {naturalsize(progress.estimated_bytes)}" if progress.estimated_bytes else ""
    return f"frame {progress.frames}{total}, {progress.fps:.2f} fps{size}"


def name_folder(entry: Entry) -> str:
    """Return the subfolder of a result, which tells files of one name apart."""
    request = entry.request
    if not request.restore_into:
        return ""
    return "/".join(Path(request.target).parent.parts[len(Path(request.restore_into).parts) :])
