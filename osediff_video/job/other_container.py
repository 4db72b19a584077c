"""Resume a job under another container: segments that could not be muxed as out.mp4 become out.mkv."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from image_core.errors import OseDiffError, OutputError
from osediff_video.files.suffixes import CONTAINERS, PIPE, ending
from osediff_video.job.folder import Job, job_folder
from osediff_video.job.locks import WholeJob
from osediff_video.job.manifest import Manifest
from osediff_video.job.record import MANIFEST, Record, read_record
from osediff_video.planning.order import Split
from osediff_video.planning.plan import VideoPlan, list_guards
from osediff_video.sources.identity import is_unchanged


def jobs_of_other_containers(target: Path) -> Iterator[tuple[Path, Path]]:
    """Yield each result that differs from `target` by its container, and the folder of its unfinished work.

    There are none where `target` has work of its own.
    """
    if job_folder(target).exists() or not ending(target):
        return
    for other in (target.with_suffix(suffix) for suffix in CONTAINERS):
        folder = job_folder(other)
        if not folder.is_symlink() and (folder / MANIFEST).is_file():
            yield other, folder


def read_unfinished(target: Path, sources: Sequence[Path] = (), now: Manifest | None = None) -> Record | None:
    """Return the record of the job that a result may resume: its own, or one that was begun for another container.

    sources, now: as in `read_record`. Raises MediaError.
    """
    folder = next((folder for _, folder in jobs_of_other_containers(target)), job_folder(target))
    with suppress(OutputError):  # of a newer version, which `Job` reports
        return read_record(folder, sources, now)
    return None


def open_job(plan: VideoPlan, manifest: Manifest) -> Job:
    """Return the job of a plan, to be entered. It takes over the segments that were made for another container."""
    segments, mixed = plan.split or Split()
    restart = plan.restart or plan.path == PIPE  # which is read only once
    if segments is not None:  # other processes may be working on the other segments
        return Job(plan.target, plan.sources, manifest, indices=segments, mixed=mixed)
    job = Job(plan.target, plan.sources, manifest, restart=restart, mixed=mixed, guards=list_guards(plan))
    if not restart and (other := take_over(plan.target, plan.sources, manifest, upgraded=plan.split is None)):
        job.notes.append(f"resuming with the frames that were made for {other.name}")
    return job


def take_over(target: Path, sources: Sequence[Path], manifest: Manifest, upgraded: bool) -> Path | None:
    """Give unfinished work that only lacks its container the name of `target`, which has none; return whose it was.

    Work that another run is at, or that was begun from or with something else, stays where it is. upgraded: as in
    `Manifest.changes`.
    """
    for other, folder in jobs_of_other_containers(target):
        with suppress(OseDiffError, OSError):  # then it is no work for this result
            record = read_record(folder, sources, manifest)
            if record is None or record.manifest.with_bitrate_of(manifest).changes(manifest, upgraded=upgraded):
                continue
            if not is_unchanged(sources, record.source):
                continue
            lock = WholeJob(folder)
            lock.acquire()
            lock.release()
            folder.rename(job_folder(target))
            return other
    return None
