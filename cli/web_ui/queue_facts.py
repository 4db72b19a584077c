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


def count_jobs(queue: Queue) -> dict[str, Any]:
    """Return the totals. `unfinished` has the keys of the requests that will still be done."""
    entries = queue.listed()
    able = [entry for entry in entries if entry.state in OPEN and not queue.find_missing_folder(entry)]
    estimates = [seconds for seconds in map(estimate_rest, able) if seconds is not None]
    counts = Counter(entry.state for entry in entries)
    return {
        "counts": counts,
        "seconds": fmean(estimates) * (counts["waiting"] + counts["running"]) if estimates else None,
        "unfinished": [entry.request.key for entry in able],
    }


def list_rows(queue: Queue, folders: Folders, is_local: bool = True) -> list[dict[str, Any]]:
    """Return the rows of the latest results, and of the first jobs in every other state, in their order."""
    by_state: dict[str, list[Entry]] = {}
    for entry in queue.listed():
        by_state.setdefault(entry.state, []).append(entry)
    shown = by_state.pop("done", [])[-MOST_ROWS:]
    shown += [entry for entries in by_state.values() for entry in entries[:MOST_ROWS]]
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
    actions = {"done": [*of_result, "log"], "failed": of_failure, "paused": ["resume"]}.get(entry.state)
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
        "actions": [*(actions or ["pause"]), "remove"] + ["next"] * (entry.state == "waiting" and not is_next),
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
