"""Track one video of a distributed batch from its plan to its output file, on the driver."""

import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from image_core.errors import OutputError
from image_core.models.download.raft import locate_raft
from image_core.storage.files import sha256
from osediff_video.job.begin import plan_run
from osediff_video.job.ending import confirm_result
from osediff_video.job.finalize import count
from osediff_video.job.first_pass import FirstPass, read_first_pass
from osediff_video.job.folder import Job, job_folder
from osediff_video.job.manifest import Manifest
from osediff_video.job.other_container import open_job
from osediff_video.job.record import read_record
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.resume import recorded_backend
from osediff_video.media.writing.segment import adopt_segment
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order, Split
from osediff_video.planning.plan import VideoPlan, get_detected
from osediff_video.run.video import Result, find_finished, job_result
from osediff_video.types.progress import Progress
from osediff_video.workflow.batch.task import Task
from osediff_video.workflow.cluster.incoming import Incoming
from osediff_video.workflow.cluster.options import FarmOptions
from osediff_video.workflow.cluster.worker import Files, RemoteVideo, files_in


@dataclass
class VideoJob:
    """Hold one video. remote: as workers see it. shipped: files that they are sent, by digest. files: of its plan."""

    task: Task
    plan: VideoPlan
    remote: RemoteVideo
    finished: ResultRecord | None
    shipped: dict[str, Path]
    opened: Job | None = None
    files: Any = None
    resumed: int = 0
    started: float = field(default_factory=time.monotonic)
    is_over: bool = False

    @property
    def job(self) -> Job:
        """Return the job, which is there once `open` was called."""
        assert self.opened is not None
        return self.opened

    @property
    def first_pass(self) -> FirstPass:
        """Return what reading the video once found; it is there once a worker has read it."""
        assert self.job.first_pass is not None
        return self.job.first_pass

    @property
    def total(self) -> int | None:
        """Return how many frames there will be, as far as is known."""
        first_pass = self.opened.first_pass if self.opened else None
        return self.plan.output_frames(first_pass.frames if first_pass else self.plan.info.frame_count_estimate)

    @property
    def done(self) -> int:
        """Return how many frames are in finished segments."""
        return count(self.opened.segments) if self.opened else 0

    def began_with(self) -> Mapping[str, Any]:
        """Return what computed the part that an earlier run has finished; nothing where there is none."""
        record = None if self.plan.restart else read_record(job_folder(self.plan.target))
        return record.manifest.computation if record else {}

    def earlier(self, manifest: Manifest) -> Result | None:
        """Return the result where an earlier run made it. Raises OutputError where it is another one's."""
        if self.finished is None or (result := find_finished(self.plan, self.finished, manifest)) is None:
            return None
        return replace(result, notes=confirm_result(self.finished, self.task.order))

    def open(self, manifest: Manifest) -> Job:
        """Return the job as a context, now that it is known what decides its bits."""
        self.opened = open_job(self.plan, manifest)
        return self.opened

    def take_first_pass(self, files: Files) -> None:
        """Record what a worker found by reading the video once. Raises OSError or OutputError."""
        self.job.begin()
        for name, content in files.items():
            if name != "manifest.json":
                (self.job.folder / name).write_bytes(content)
        self.job.first_pass = read_first_pass(self.job.folder)

    def plan_files(self) -> Files:
        """Return what a worker needs of the job's folder to make any segment."""
        return {name: content for name, content in files_in(self.job.folder).items() if not name[0].isdigit()}

    def missing(self) -> Iterator[tuple[int, float]]:
        """Yield the segments that are still to be made, with their numbers of megapixels."""
        for first, after in self.job.gaps():
            assert after is not None
            for index in range(first, after):
                yield index, self.first_pass.length(index) * self.plan.height * self.plan.width / 1e6

    def adopt(self, index: int, came: Incoming) -> bool:
        """Let a segment that came join the job; return whether it is sound. Raises OSError or OseDiffError."""
        try:
            came.close()
            if any(segment.index == index for segment in self.job.segments):
                return True  # a slow worker, which another one has overtaken
            segment = adopt_segment(self.job.folder, came.part, came.record) if came.record else None
        finally:
            came.discard()
        if segment is not None:
            self.job.add(segment)
        return segment is not None

    def put_together(self, progress: Callable[[Progress], None]) -> Result:
        """Write the result from its segments. Raises OSError or OseDiffError."""
        return job_result(self.plan, self.job, self.resumed, self.started, progress, None)


def plan_video_job(task: Task, settings: FarmOptions) -> VideoJob:
    """Plan a video before anything is started. Raises OSError, MediaError or OutputError where it cannot be made."""
    order = replace(task.order, split=Split(mixed=settings.mixed))
    task.prepare_folder()
    plan, finished = plan_run(order)
    options = replace(plan.options, **named_files(plan.options))
    known = replace(order, source=order.source.absolute(), target=plan.target, encoding=plan.encoding, options=options)
    known = replace(known, detected=get_detected(plan))
    shipped = files_to_ship(known, settings)
    digests = {str(path): digest for digest, path in shipped.items()}
    return VideoJob(task, plan, RemoteVideo(known, digests, settings.mixed, recorded_backend(order)), finished, shipped)


def named_files(options: VideoOptions) -> dict[str, Any]:
    """Return the options that name a file, which is found under the full name from any folder."""
    names = {"cuts": options.cuts, "flow": str(locate_raft(options.flow)), "shots": options.shots}
    return {option: str(Path(name).absolute()) for option, name in names.items() if name and Path(name).is_file()}


def files_to_ship(order: Order, settings: FarmOptions) -> dict[str, Path]:
    """Return the files that workers elsewhere have to be sent, by digest. Raises OSError or OutputError."""
    if settings.cluster is None:
        return {}
    paths = [Path(name) for name in named_files(order.options).values()]
    if settings.ship_input:
        if not order.source.is_file():
            raise OutputError(f"{order.source}: only single files can be shipped; put folders on shared storage")
        paths.append(order.source)
    return {sha256(path): path for path in paths}
